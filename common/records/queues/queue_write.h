/* records/queues/queue_write.h - every change to a queue's row in relmq_layout. queue_row.h and layout.h read the row.
 *
 * The functions for a consumer's periodic work wait at most a second for a lock; the comments call them "short".
 * In an array `queues`, NULL is no queue. */
#ifndef RELMQ_RECORDS_QUEUES_QUEUE_WRITE_H
#define RELMQ_RECORDS_QUEUES_QUEUE_WRITE_H

#include "records/queues/queue_row.h"
#include "records/queues/replies.h"

/* --- the row's life --------------------------------------------------------------------------- */

/** Inserts the queue's row, unless it exists. A row without a virtual host gets `vhost`, which may be NULL. */
[[nodiscard]] relmq_code relmq__queue_row_add(relmq__db *db, const char *vhost, const char *queue, relmq__error *err);
/** Inserts the queue's row when there is no broker. The row gets no virtual host: the first virtual host that uses the
 *  queue will own it. An existing row gets `inbox` as its name only if it has none. */
[[nodiscard]] relmq_code relmq__queue_row_add_named(
    relmq__db *db, const char *queue, const char *inbox, relmq__error *err);
/** Call when the retry tiers that the row names are deleted; short. */
[[nodiscard]] relmq_code relmq__queue_row_forget_tiers(relmq__db *db, const char *queue, relmq__error *err);
/** Stores the entry's key_from for relays without a broker. Does nothing while the table lacks that column. */
[[nodiscard]] relmq_code relmq__queue_row_set_key_from(
    relmq__db *db, const relmq__consumer_queue *entry, relmq__error *err);
[[nodiscard]] relmq_code relmq__queue_row_set_vhost(
    relmq__db *db, const char *queue, const char *vhost, relmq__error *err);
/** For a move: also clears what was known of the queue in the old virtual host. */
[[nodiscard]] relmq_code relmq__queue_change_vhost(
    relmq__db *db, const char *queue, const char *vhost, relmq__error *err);
/** Clears the virtual host, the counts and the partitions of all queues, so that a later broker does not seem to have
 *  lost them. */
[[nodiscard]] relmq_code relmq__queue_rows_leave_broker(relmq__db *db, relmq__error *err);
/** Raises forgotten_until to this time since 1970. */
[[nodiscard]] relmq_code relmq__queue_forget_ids(relmq__db *db, const char *queue, int64_t until_us, relmq__error *err);
[[nodiscard]] relmq_code relmq__queue_row_delete(relmq__db *db, const char *queue, relmq__error *err);

/** Stores whether RabbitMQ may lack one of the queue's bindings. If so, the outbox does not change to RabbitMQ. */
[[nodiscard]] relmq_code relmq__queue_lacks_bindings(relmq__db *db, const char *queue, bool lacks, relmq__error *err);

/* --- the queue's home (home.h); all short ----------------------------------------------------- */

/** Stores the name of the queue's home. An existing name stays, unless `replaces`. A NULL `name` clears the name, if
 *  the row has no home_place yet. */
[[nodiscard]] relmq_code relmq__queue_name_home(
    relmq__db *db, const char *queue, const char *name, bool replaces, relmq__error *err);
[[nodiscard]] relmq_code relmq__queue_place_home(
    relmq__db *db, const char *queue, const char *place, relmq__error *err);
/** For a copy of a database: clears the name of each queue's home, its virtual host and its counts. */
[[nodiscard]] relmq_code relmq__queue_rows_forget_home(relmq__db *db, uint64_t *changed, relmq__error *err);
/** Clears the virtual host and the counts, so that another virtual host can have the row. */
[[nodiscard]] relmq_code relmq__queue_leave_vhost(relmq__db *db, const char *queue, relmq__error *err);

/* --- a pause by hand -------------------------------------------------------------------------- */

/** `*changed` is false if the queue is paused already, or has no row. */
[[nodiscard]] relmq_code relmq__queue_row_pause(
    relmq__db *db, const char *queue, const char *who, const char *why, bool *changed, relmq__error *err);
/** Also clears failing_since and waiting_since, or the pause would count as outage or standstill. */
[[nodiscard]] relmq_code relmq__queue_row_resume(relmq__db *db, const char *queue, bool *changed, relmq__error *err);

/* --- what consumers share; all short ---------------------------------------------------------- */

typedef enum relmq__switch { RELMQ__UNCHANGED, RELMQ__TURN_ON, RELMQ__TURN_OFF } relmq__switch;

typedef struct relmq__queue_change {    /* a member that is zero changes nothing */
	const char *inbox;              /* is written only if the row has no name yet */
	int64_t prefetch, prefetch_was; /* if the row's prefetch has risen above prefetch_was, it does not fall */
	relmq__switch holds_keys, failing;
	relmq__takes_replies takes_replies;
} relmq__queue_change;

[[nodiscard]] relmq_code relmq__queue_row_agree(
    relmq__db *db, const char *queue, const relmq__queue_change *change, relmq__error *err);
/** Adds to the messages that the service has refused since failing_since, and reads their number in all processes. */
[[nodiscard]] relmq_code relmq__queue_add_refusals(
    relmq__db *db, const char *queue, unsigned added, int64_t *total, relmq__error *err);
/** Moves the time of the queue's next call, unless it is no longer `from_us`. `moved` may be NULL. */
[[nodiscard]] relmq_code relmq__queue_move_next_call(
    relmq__db *db, const char *queue, int64_t from_us, int64_t to_us, uint64_t *moved, relmq__error *err);
/** Stores the retention, and raises forgotten_until to `forgotten_us` and to nine tenths of the retention ago. */
[[nodiscard]] relmq_code relmq__queues_set_retention(
    relmq__db *db, const char *const *queues, size_t count, int64_t ms, int64_t forgotten_us, relmq__error *err);

/* Set the queue's clock of progress. _finished(): a message was finished, and `records_retention` says whether this
 * process records its retention. _waits(): work waits, which counts as known for `lifetime_ms`. _idle(): this process
 * sees no work, which stops the clock unless another process has seen work. It changes the array. */
[[nodiscard]] relmq_code relmq__queue_finished(relmq__db *db, const char *queue, relmq__error *err);
[[nodiscard]] relmq_code relmq__queue_waits(relmq__db *db, const char *queue, int64_t lifetime_ms, relmq__error *err);
[[nodiscard]] relmq_code relmq__queues_idle(relmq__db *db, const char **queues, size_t count, relmq__error *err);

/* --- the broker's counts, which reveal a lost queue ------------------------------------------- */

/** Stores the counts; short. `in_ladder` below 0: not counted. */
[[nodiscard]] relmq_code relmq__queues_counted(
    relmq__db *db, const char *const *queues, size_t count, int64_t ready, int64_t in_ladder, relmq__error *err);
/** Clears the counts: the queue is no longer known to exist. */
[[nodiscard]] relmq_code relmq__queue_clear_counts(relmq__db *db, const char *queue, relmq__error *err);
/** Notes that the queue is being removed on purpose, so that its absence is no loss. */
[[nodiscard]] relmq_code relmq__queue_retiring(relmq__db *db, const char *queue, relmq__error *err);

/* --- partitions: a resize changes the row only if it still has the epoch of `read` ------------- */

/** Begins a resize to `wanted` partitions, or turns a running one to that number. */
[[nodiscard]] relmq_code relmq__layout_begin_resize(
    relmq__db *db, const char *queue, const relmq__layout *read, unsigned wanted, relmq__error *err);
[[nodiscard]] relmq_code relmq__layout_add_drained(
    relmq__db *db, const relmq__layout *read, relmq__partition_set drained, relmq__error *err);
[[nodiscard]] relmq_code relmq__layout_end_resize(relmq__db *db, const relmq__layout *read, relmq__error *err);
/** Records that the partitions from `highest` on are deleted. */
[[nodiscard]] relmq_code relmq__layout_trim(
    relmq__db *db, const relmq__layout *read, unsigned highest, relmq__error *err);
/** Stores which partitions refuse messages; short. */
[[nodiscard]] relmq_code relmq__layout_set_refusing(
    relmq__db *db, const char *queue, relmq__partition_set refusing, relmq__error *err);

#endif
