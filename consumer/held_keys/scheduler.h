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
#include "consumer/held_keys/deferred_keys.h"
#include "consumer/threads/control.h"
#include "consumer/threads/session_pool.h"
#include "records/waiting/arrivals.h"

/* What the key scheduler thread borrows until it ends. */
typedef struct relmq__scheduler_env {
	int64_t lease_ms;
	bool without_broker;
	relmq__work_queue *queues;
	size_t queue_count;
	relmq__control *control;
	relmq__mailboxes *mailboxes;
	relmq__session_pool *sessions;
	relmq__totals *stats;
	relmq__recorder recorder; /* to be copied; the thread sets the copy's `db` */
} relmq__scheduler_env;

void *relmq__scheduler_main(void *arg); /* `arg` is a relmq__scheduler_env * */

/* --- for the scheduler*.c files only ------------------------------------------------------ */

enum {
	POLL_MIN_MS = 20,
	POLL_MAX_MS = 1000, /* between two polls: another process may have postponed a message */
	ARRIVAL_MIN_MS = 2, /* the shortest time between two turns at message_deferred, without a broker */
	LOCKED_MS = 100     /* between tries at rows that other sessions have locked, at most */
};

/* The search for rows that are leased in vain. Its first pass finds all leases that were never renewed. */
typedef struct relmq__dead_search {
	int64_t checksum; /* of the dead processes, at the last check */
	int64_t check_at_ms, page_at_ms;
	const char **consumers; /* by index of the queue; NULL: this pass leaves it out */
	relmq__lease_search page;
	unsigned queue; /* of the next page */
	bool runs;
	bool is_wanted; /* whether a process has died or not */
	bool wants_all; /* a second pass is to read all rows that are due later */
} relmq__dead_search;

typedef struct relmq__scheduler {
	const relmq__scheduler_env *env;
	relmq__db db;
	relmq__deferred_keys keys;
	relmq__recorder recorder;
	relmq__outage outage;      /* no database session can be opened */
	relmq__outage work_outage; /* a session opens, but its statements fail */
	relmq__session_slot slot;
	struct relmq__key_batch_list in_flight, ended;
	relmq__next_due *due;           /* by index of the queue */
	relmq__take_size *sizes;        /* by index of the queue */
	const char **polled, **to_wake; /* by index of the queue, for relmq__sift() */
	relmq__dead_search dead;
	relmq__listener listener;
	int64_t found_ms, poll_cost_us;     /* when a take last found rows; what a quick poll costs */
	int64_t full_poll_ms, full_cost_us; /* when the last full poll ended, and what it cost */
	int64_t newest, newest_ms;          /* the highest position that a poll has seen, and when */
	int64_t locked_ms;                  /* the current pause before locked rows are tried again */
	int64_t poll_ms, renew_at_ms, wake_at_ms;
	int64_t locked_at_ms;   /* when key batches with locked rows are tried again */
	int64_t isolated_at_ms; /* when key batches that waited for a lock are tried again */
	int64_t log_at_ms, work_at_ms, tidy_at_ms;
	int64_t took_ms;        /* the last try to take rows */
	int64_t opened_ms;      /* when the session that took the named lock was opened */
	int64_t clock_ahead_us; /* the database's clock minus the monotonic clock, at the last turn */
	unsigned wake_queue;    /* the queue that is searched next for stalled lists */
	bool poll_is_full;      /* of the current or last poll */
	bool waiting;           /* the thread waits for a database session */
	bool holds;             /* has_deferred_keys() is true for some queue */
	bool leftovers;         /* a queue for which has_deferred_keys() is false has rows all the same */
} relmq__scheduler;

/* Whether the queue routinely has lists in message_deferred, so that the key scheduler polls for them. */
static inline bool has_deferred_keys(const relmq__scheduler *scheduler, size_t queue_index)
{
	const relmq__work_queue *q = &scheduler->env->queues[queue_index];
	return q->without_broker || atomic_load(&q->agreed.holds_keys) || atomic_load(&q->agreed.gets_appends);
}

static inline bool is_locked_out(const relmq__scheduler *scheduler, unsigned queue_index)
{
	return relmq__now_ms() < scheduler->env->queues[queue_index].locked_until_ms;
}

/** Gives a key batch that was just taken to a worker. */
void relmq__scheduler_hand_over(relmq__scheduler *scheduler, relmq__key_batch *batch, unsigned queue_index);
/** Moves the key batches whose deliveries have all come back from `in_flight` to `ended`. */
void relmq__scheduler_take_back(relmq__scheduler *scheduler);
/** Writes the outcomes of the key batches in `ended` to message_deferred, and frees those key batches. */
[[nodiscard]] relmq_code relmq__scheduler_settle(relmq__scheduler *scheduler, relmq__error *err);
/** Renews the process's lease, and those of rows that need it. Ends the lease if it is no longer needed. */
[[nodiscard]] relmq_code relmq__scheduler_renew(relmq__scheduler *scheduler, relmq__error *err);
/** Frees the key batches without writing their outcomes. */
void relmq__scheduler_free_batches(relmq__scheduler *scheduler, struct relmq__key_batch_list *list);
/** Returns `code`, except after a wait for a lock: then the queue is left alone for a time, and the result is
 *  RELMQ_OK. */
relmq_code relmq__scheduler_pause_if_locked(
    relmq__scheduler *scheduler, unsigned queue_index, relmq_code code, const relmq__error *err);

/** Goes on freeing the rows of dead processes. Lowers *wait_ms to the time until the next page. */
[[nodiscard]] relmq_code relmq__scheduler_end_dead_leases(
    relmq__scheduler *scheduler, int64_t *wait_ms, relmq__error *err);
/** Begins the search for such rows anew, and among all rows: the database or its clock may have gone back. */
void relmq__scheduler_doubt_leases(relmq__scheduler *scheduler);
/** Searches the next page for stalled lists, and sets wake_at_ms. */
[[nodiscard]] relmq_code relmq__scheduler_wake(relmq__scheduler *scheduler, relmq__error *err);

/** Brings `due` up to date. `all`: the poll is full, and includes the queues that do not routinely have lists. */
[[nodiscard]] relmq_code relmq__scheduler_poll(relmq__scheduler *scheduler, bool all, relmq__error *err);
/** Call after the takes of a queue that the poll has asked. `due_ms` is the time until its next take. */
void relmq__scheduler_note_quiet(relmq__scheduler *scheduler, unsigned queue_index, bool was_due, int64_t due_ms);
/** The bounds of the queue's next take. With 0 rows it gets nothing now; a finished delivery wakes this thread. */
relmq__take relmq__scheduler_bounds(relmq__scheduler *scheduler, unsigned queue_index);
/** Takes the due messages, and hands them to workers. Lowers *wait_ms to the time until the next key is due. */
[[nodiscard]] relmq_code relmq__scheduler_scan(relmq__scheduler *scheduler, int64_t *wait_ms, relmq__error *err);
/** The time between two polls without a broker, where only a poll finds the rows that another process has appended. */
int64_t relmq__scheduler_arrival_poll_ms(const relmq__scheduler *scheduler);

#endif
