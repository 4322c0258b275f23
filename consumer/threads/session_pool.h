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

enum { RELMQ__LOCK_WAIT_S = 10 }; /* for a row, in a worker's session */

typedef struct relmq__session_pool { /* any thread */
	/* Set by the owner. The other members are zero at first. */
	const relmq__mysql_settings *mysql;
	const relmq__worker *workers;
	size_t worker_count;
	relmq__reporter *reporter;

	/* Written by the workers. */
	_Atomic unsigned workers_up;   /* with a session */
	_Atomic int64_t answered_ms;   /* when the database last did some work for one of them */
	_Atomic unsigned recoveries;   /* how often a worker has got a session after an outage */
	_Atomic unsigned failovers;    /* how often a worker has left a server that became read-only */
	_Atomic size_t server_at;      /* in mysql.hosts, of the newest session of a worker */
	atomic_bool checking, checked; /* the check of the handlers runs; it has succeeded */

	/* At the server's limit. A time of 0 means never. */
	_Atomic int64_t log_limit_at_ms;           /* when the lack of sessions is logged again */
	_Atomic int64_t wanted_ms;                 /* since when a request is open */
	_Atomic int64_t requested_ms, released_ms; /* the last request, and the last release */
} relmq__session_pool;

typedef struct relmq__session_slot { /* one thread's part; zero at first */
	int64_t opened_ms;
	int64_t refused_ms; /* 0: the thread does not wait for the server's limit */
} relmq__session_slot;

/** A thread that has work was refused because of the server's limit. */
void relmq__session_pool_request(relmq__session_pool *pool, int64_t now_ms);
/** Has a thread released its session lately? Then a refusal is no outage, even if no worker has a session. */
bool relmq__session_pool_rotates(const relmq__session_pool *pool, int64_t now_ms);

/** The time until the thread may try to open its session; 0: now. */
int64_t relmq__session_wait_ms(
    const relmq__session_slot *slot, const relmq__session_pool *pool, bool has_work, int64_t now_ms);
void relmq__session_opened(relmq__session_slot *slot, relmq__session_pool *pool, int64_t now_ms);
/** Call outside a transaction. True: close the session now. Only one thread is told so for a request. */
bool relmq__session_should_release(relmq__session_slot *slot, relmq__session_pool *pool, bool has_work, int64_t now_ms);

/** True if the handlers are checked, a worker has a session, and all other workers have tried to get one. */
bool relmq__session_pool_ready(const relmq__session_pool *pool);
/** Call when a thread could not open its session. True: the server's limit is the reason, and the consumer works on
 *  with fewer sessions; that is logged and reported, and `db` will try the workers' server again.
 *  False: an outage. */
bool relmq__session_pool_at_limit(
    relmq__session_pool *pool, relmq__db *db, relmq__session_slot *slot, bool has_work, const relmq_error *err);
/** For the key scheduler and the router: opens the thread's session if that is due. The thread keeps it against a
 *  request, unless the workers have none left. `waiting` is false at first. False: there is no session now. */
bool relmq__session_pool_open(
    relmq__session_pool *pool, relmq__db *db, relmq__session_slot *slot, relmq__outage *outage, bool *waiting);

#endif
