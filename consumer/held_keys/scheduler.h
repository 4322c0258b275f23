/* consumer/held_keys/scheduler.h - the key scheduler thread. It takes due messages from message_deferred as from a
 * second broker, hands them to workers, renews their leases, and records their outcomes. Owns a database session; knows
 * no AMQP.
 *
 * Without a broker, the thread is the source of all messages. With one, and if no queue holds keys, it has a session
 * only while a queue has lists, and for a scan each minute. */
#ifndef RELMQ_CONSUMER_HELD_KEYS_SCHEDULER_H
#define RELMQ_CONSUMER_HELD_KEYS_SCHEDULER_H

#include "base/clock.h"
#include "base/outage.h"
#include "consumer/failure/recorder.h"
#include "consumer/held_keys/lists.h"
#include "consumer/threads/control.h"
#include "consumer/threads/session_pool.h"
#include "records/arrivals.h"

/* What the thread borrows until its end. */
typedef struct relmq__scheduler_env {
	int64_t lease_ms;
	bool without_broker;
	relmq__work_queue *queues;
	size_t queue_count;
	relmq__control *control;
	relmq__mailboxes *mailboxes;
	relmq__session_pool *sessions;
	relmq__totals *stats;
	relmq__recorder recorder; /* without its `db` */
} relmq__scheduler_env;

void *relmq__scheduler_main(void *arg); /* relmq__scheduler_env * */

/* --- for the scheduler*.c files only ------------------------------------------------------ */

enum {
	POLL_MIN_MS = 20,
	POLL_MAX_MS = 1000, /* another process may have put something off */
	ARRIVAL_MIN_MS = 2, /* between two turns at the table, without a broker */
	LOCKED_MS = 100     /* between tries at rows that other sessions have locked, at most */
};

typedef struct relmq__scheduler {
	const relmq__scheduler_env *env;
	relmq__db db;
	relmq__lists lists;
	relmq__recorder recorder;
	relmq__outage outage;      /* no session can be opened */
	relmq__outage work_outage; /* a session opens, but fails at work */
	relmq__session_slot slot;
	struct relmq__series_list in_flight, ended;
	relmq__next_due *due;    /* by index of the queue */
	relmq__take_size *sizes; /* the same */
	relmq__listener listener;
	int64_t found_ms, poll_cost_us; /* of the last take; of the last poll */
	int64_t locked_ms;              /* the last wait for locked rows */
	int64_t poll_ms, renew_at_ms, wake_at_ms;
	int64_t locked_at_ms;   /* when what could not be settled is tried again */
	int64_t isolated_at_ms; /* the same for series that waited for a lock */
	int64_t log_at_ms, work_at_ms, dead_at_ms;
	int64_t opened_ms;      /* of the session that has taken its lock */
	int64_t clock_ahead_us; /* of the database, at the last turn */
	unsigned wake_queue;    /* the queue whose lists are scanned next */
	bool waiting;           /* for a session */
	bool holds;             /* some queue always has_lists() */
	bool leftovers;         /* another queue has rows */
} relmq__scheduler;

/* Whether lists are part of the queue's ordinary work. */
static inline bool has_lists(const relmq__scheduler *k, size_t queue_index)
{
	const relmq__work_queue *q = &k->env->queues[queue_index];
	return q->without_broker || atomic_load(&q->agreed.holds_keys) || atomic_load(&q->agreed.gets_appends);
}

static inline bool is_locked_out(const relmq__scheduler *k, unsigned queue_index)
{
	return relmq__now_ms() < k->env->queues[queue_index].locked_until_ms;
}

/** Gives a series that was just taken to a worker. */
void relmq__scheduler_hand_over(relmq__scheduler *k, relmq__series *s, unsigned queue_index);
/** Moves the series whose deliveries have all come back from `in_flight` to `ended`. */
void relmq__scheduler_take_back(relmq__scheduler *k);
/** Records and frees the series that have ended. */
RELMQ_CHECK relmq_code relmq__scheduler_settle(relmq__scheduler *k, relmq_error *err);
RELMQ_CHECK relmq_code relmq__scheduler_renew(relmq__scheduler *k, relmq_error *err);
/** Frees the series without recording them. */
void relmq__scheduler_forget(relmq__scheduler *k, struct relmq__series_list *list);
/** Turns a wait for a lock into RELMQ_OK, and leaves that queue alone for a time. */
relmq_code relmq__scheduler_pause_if_locked(
    relmq__scheduler *k, unsigned queue_index, relmq_code code, const relmq_error *err);

/** Takes what is due. `wait_ms` is lowered to the time until the next key is due. */
RELMQ_CHECK relmq_code relmq__scheduler_scan(relmq__scheduler *k, int64_t *wait_ms, relmq_error *err);
/** Without a broker, only a poll finds what another process has appended. */
int64_t relmq__scheduler_arrival_poll_ms(const relmq__scheduler *k);

#endif
