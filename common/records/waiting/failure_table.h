/* records/waiting/failure_table.h - the statements that change message_failure. Consumers write the rows, and so does
 * each command that parks or drops a message. `relmq parked` updates them, and `relmq trace` reads them.
 * overtaking.h has the statements that keep the order of a dead letter's key. */
#ifndef RELMQ_RECORDS_WAITING_FAILURE_TABLE_H
#define RELMQ_RECORDS_WAITING_FAILURE_TABLE_H

#include "db/session.h"
#include "mq/amqp.h"

typedef enum relmq__failure_state {
	RELMQ__FAILURE_RETRYING = 1, /* the message waits until state_at, and holds no key */
	RELMQ__FAILURE_PARKED,
	RELMQ__FAILURE_DONE, /* a later attempt succeeded */
	RELMQ__FAILURE_REPLAYED,
	RELMQ__FAILURE_DROPPED,
	RELMQ__FAILURE_HELD,    /* the message waits until state_at, and holds its key */
	RELMQ__FAILURE_ANSWERED /* a saga's command was answered `failed`, and not parked */
} relmq__failure_state;

/* Values of relmq__failure_state as text, for SQL statements. */
#define RELMQ__SQL_FAILURE_RETRYING "1"
#define RELMQ__SQL_FAILURE_PARKED   "2"
#define RELMQ__SQL_FAILURE_DONE     "3"
#define RELMQ__SQL_FAILURE_REPLAYED "4"
#define RELMQ__SQL_FAILURE_DROPPED  "5"
#define RELMQ__SQL_FAILURE_HELD     "6"
#define RELMQ__SQL_FAILURE_ANSWERED "7"

/* A consumer's list of parked ids is at most so old when it runs a message. */
enum { RELMQ__PARKED_IDS_MS = 250 };

/* The earliest TIMESTAMP, as the parked_at of a replay whose parking has no known time. */
constexpr int64_t RELMQ__PARKED_LONG_AGO_US = 1'000'000;

typedef struct relmq__failure {
	const char *consumer, *queue, *reason;
	amqp_bytes_t id, key;
	unsigned attempt;
	relmq__failure_state state;
	int64_t delay_ms;       /* until the next attempt; 0 for a parked message */
	int64_t created_us;     /* tells this copy of the message from others; 0: not known */
	uint64_t payload_hash;  /* 0: not known */
	uint32_t type_hash;     /* 0: the message has no type */
	uint64_t order_hash;    /* not 0: the message is parked now, and its key is watched: see overtaking.h */
	unsigned parked_before; /* with order_hash: how many messages the same transaction has parked before */
	bool is_replay;         /* it was parked before this failure */
	bool is_unwatched;      /* with order_hash: a later message could pass unnoted, so only the time is recorded */
} relmq__failure;

/* A list of messages whose rows get a new state together. A zeroed struct is an empty list. */
typedef struct relmq__failure_list {
	relmq__buf json;
	size_t count;
} relmq__failure_list;

void relmq__failure_list_add(relmq__failure_list *list, amqp_bytes_t queue, amqp_bytes_t id);
void relmq__failure_list_free(relmq__failure_list *list);

/* relmq__failure_write() and relmq__failure_move() run outside a transaction, and wait at most a second for a lock. */

/** Inserts each message's row, or updates it. `count` is 1 or more. */
[[nodiscard]] relmq_code relmq__failure_write(
    relmq__db *db, const relmq__failure *failures, size_t count, relmq__error *err);
/** Sets the state of the listed messages as of `at`, an SQL expression for a time. Leaves out rows that are DONE, or
 *  have failed again since `at`. The list must not be empty. */
[[nodiscard]] relmq_code relmq__failure_move(
    relmq__db *db, const relmq__failure_list *list, relmq__failure_state to, const char *at, relmq__error *err);
/** Ends the watch for the listed messages, whose replays are done. The list must not be empty. */
[[nodiscard]] relmq_code relmq__failure_unwatch(relmq__db *db, const relmq__failure_list *list, relmq__error *err);
/** Gives rows of a queue that is removed to `heir`, whose name in the inbox is `inbox`: those of its parked messages,
 *  and all others if both queues have that name. A message that awaited its retry counts as replayed. */
[[nodiscard]] relmq_code relmq__failures_hand_over(
    relmq__db *db, const char *queue, const char *heir, const char *inbox, relmq__error *err);
/** Adds a message that a command has parked or dropped to `rows`, which starts as zero. Without `consumer`, the row
 *  gets the name that relmq_layout has for the queue. No I/O. */
void relmq__failure_add_moved(relmq__buf *rows, const relmq__failure *f);
/** Inserts the rows, which all have `state`, with 0 failures, and empties `rows`. An existing row changes only for a
 *  parked message, and not if it is DONE. Waits for a lock at most a second, or in a transaction as long as the session
 *  does. A missing table, column or right is no error. */
[[nodiscard]] relmq_code relmq__failure_write_moved(
    relmq__db *db, relmq__buf *rows, relmq__failure_state state, bool in_transaction, relmq__error *err);
/** Deletes the rows of a queue that is removed. */
[[nodiscard]] relmq_code relmq__failures_delete(relmq__db *db, const char *queue, relmq__error *err);

/** Appends the word SELECT, for a statement that waits at most a second for a locked table. */
void relmq__failure_begin_select(const relmq__db *db, relmq__buf *sql);
/** Reads which copy has failed last, for each id in `ids` whose failed copy is parked, still awaits its retry, or was
 *  dropped. `ids` is a list (db/list.h) of a number, an id, and 1 if only a row of message_parked counts. Each result
 *  row has the number, created_us, payload_hash, type_hash, the work queue if its parking queue should have the copy by
 *  now or else NULL, the time of its drop or else NULL, its work queue, and whether it is parked. Waits at most a
 *  second for a locked table. */
[[nodiscard]] relmq_code relmq__failure_read_waiting(
    relmq__db *db, const char *consumer, const relmq__buf *ids, bool any_in_table, MYSQL_RES **rows, relmq__error *err);
/** Reads whether the message has a row, in any state. Waits at most a second for a locked table. */
[[nodiscard]] relmq_code relmq__failure_exists(
    relmq__db *db, const char *consumer, amqp_bytes_t id, bool *exists, relmq__error *err);
enum { RELMQ__PARKED_ID, RELMQ__PARKED_ORDER_HASH, RELMQ__PARKED_LAST_DROP_US };
/** Reads up to `most` ids of the queue's parked messages, up to `most` hashes of its watched keys, and the time at
 *  which a message of the queue was last dropped, in microseconds since 1970. Each row has one of these, and NULL in
 *  the other columns. Waits at most a second for a locked table. */
[[nodiscard]] relmq_code relmq__failure_read_parked(
    relmq__db *db, const char *queue, const char *consumer, int most, MYSQL_RES **rows, relmq__error *err);
/** Counts, up to `most`, the messages that should be in the queue's parking queue by now. */
[[nodiscard]] relmq_code relmq__failure_count_parked(
    relmq__db *db, const char *queue, int64_t most, int64_t *count, relmq__error *err);

typedef enum relmq__retries { RELMQ__RETRIES_DELAYED, RELMQ__RETRIES_DUE } relmq__retries;
/** Counts the queue's unfinished retries that have no row in message_deferred. A consumer of 0.7.0 has left them to the
 *  broker. */
[[nodiscard]] relmq_code relmq__failure_count_in_broker(
    relmq__db *db, const char *queue, relmq__retries which, int64_t *count, relmq__error *err);

#endif
