/* consumer/threads/session_pool.h - the database sessions of a consumer's threads: how many workers have one, and who
 * gets one when the server allows fewer than the threads want. Each thread owns its session.
 *
 * New keys go to workers that have a session, so mostly the others just wait. But a thread without a session may have
 * work: a worker that lost its session, the key scheduler, a handler's step. That thread makes a request, and a thread
 * with a session releases it: an idle one at once, a busy one after its turn. No delivery changes its worker, so each
 * key stays in order. */
#ifndef RELMQ_CONSUMER_THREADS_SESSION_POOL_H
#define RELMQ_CONSUMER_THREADS_SESSION_POOL_H

#include "base/outage.h"
#include "consumer/report/reporter.h"
#include "consumer/threads/mailboxes.h"
#include "needs/check.h"

enum { RELMQ__LOCK_WAIT_S = 10 }; /* how long a worker's session waits for a locked row */

typedef struct relmq__session_pool { /* any thread may use it */
	/* Set by the engine. All other members start as zero. */
	const relmq__mysql_settings *mysql;
	const relmq__worker *workers;
	size_t worker_count;
	int64_t lease_ms;
	relmq__reporter *reporter;

	/* Written by the workers. */
	_Atomic unsigned workers_up;   /* workers that have a session */
	_Atomic int64_t answered_ms;   /* when the database last did some work for a worker */
	_Atomic unsigned recoveries;   /* how often a worker has got a session after an outage */
	_Atomic unsigned failovers;    /* how often a worker has left a server that became read-only */
	_Atomic size_t server_at;      /* the index in mysql.hosts of the workers' newest session */
	atomic_bool checking, checked; /* a worker is checking the handlers; that check has succeeded */

	/* Written by the key scheduler and the workers. */
	relmq__needs needs;             /* the tables and rights */
	_Atomic int64_t grace_until_ms; /* until then no other's lease counts as ended; 0: no session was opened yet */

	/* For the time when the server allows no more sessions. A time of 0 means never. */
	_Atomic int64_t log_limit_at_ms;           /* when the lack of sessions may be logged again */
	_Atomic int64_t wanted_ms;                 /* since when a thread has been asking for a session */
	_Atomic int64_t requested_ms, released_ms; /* when a session was last asked for, and last given up */
} relmq__session_pool;

typedef struct relmq__session_slot { /* one thread's place in the pool; zero at first */
	int64_t opened_ms;
	int64_t refused_ms; /* when the server's limit last refused the thread; 0: it is not waiting */
} relmq__session_slot;

/** Asks another thread to release its session. Call when the server's limit has refused a thread that has work. */
void relmq__session_pool_request(relmq__session_pool *pool, int64_t now_ms);
/** Has a thread released its session lately? Then a refused session is no outage, even if no worker has one. */
bool relmq__session_pool_rotates(const relmq__session_pool *pool, int64_t now_ms);

/** The time until the thread may try to open its session; 0: now. */
int64_t relmq__session_wait_ms(
    const relmq__session_slot *slot, const relmq__session_pool *pool, bool has_work, int64_t now_ms);
/** The same for a worker's second session, which its steps need. */
int64_t relmq__session_second_wait_ms(const relmq__session_slot *slot, int64_t now_ms);
void relmq__session_opened(relmq__session_slot *slot, relmq__session_pool *pool, int64_t now_ms);
/** Call outside a transaction. True: close the session now, for a thread that asked. One request closes one session. */
bool relmq__session_should_release(relmq__session_slot *slot, relmq__session_pool *pool, bool has_work, int64_t now_ms);

/** Call for each new session. If the database `was_away`, or has just started, the owners of leases could not renew
 *  them, and get one lease's time to do so. */
void relmq__session_pool_note_outage(relmq__session_pool *pool, relmq__db *db, bool was_away);
/** Gives owners that time too if the database has been silent for most of a lease, since `asked_ms`. */
void relmq__session_pool_note_stall(relmq__session_pool *pool, int64_t asked_ms);

/** True if the handlers are checked, a worker has a session, and all other workers have tried to get one. */
bool relmq__session_pool_ready(const relmq__session_pool *pool);
/** Call when a thread could not open its session. True: the server's limit is the reason, and the consumer works on
 *  with fewer sessions; that is logged and reported, and `db` will try the workers' server again.
 *  False: an outage. */
bool relmq__session_pool_at_limit(
    relmq__session_pool *pool, relmq__db *db, relmq__session_slot *slot, bool has_work, const relmq__error *err);
/** For the key scheduler and the router: opens the thread's session if that is due. The thread releases its session on
 *  request only if no worker has all the sessions that it needs. `*waiting` starts as false. Returns false if there is
 *  no session now. */
bool relmq__session_pool_open(
    relmq__session_pool *pool, relmq__db *db, relmq__session_slot *slot, relmq__outage *outage, bool *waiting);

#endif
