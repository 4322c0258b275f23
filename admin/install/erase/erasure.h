/* admin/install/erase/erasure.h - inside `relmq erase`: what has been found of a key, and the steps that erase it. In a
 * dry run each step only counts. README.md has their order. */
#ifndef RELMQ_ADMIN_INSTALL_ERASE_ERASURE_H
#define RELMQ_ADMIN_INSTALL_ERASE_ERASURE_H

#include <signal.h>

#include "admin/lookup/where.h"
#include "base/hash.h"
#include "base/idset.h"
#include "db/list.h"
#include "program/args.h"
#include "records/actions/action_table.h"
#include "records/message/erased.h"
#include "records/routes/routes.h"

/* Each place's constant, and its words after a count. */
#define RELMQ__ERASE_STORE_LIST(X)                       \
	X(OUTBOX, "row(s) of message_outbox")            \
	X(DEFERRED, "row(s) of message_deferred")        \
	X(PARKING, "message(s) in parking queues")       \
	X(PARKED, "row(s) of message_parked")            \
	X(ACTION, "saved message(s) in message_action")  \
	X(FAILURE, "error text(s) in message_failure")   \
	X(SAGA, "finished saga(s) in message_saga")      \
	X(SOUGHT, "message(s) that the audit seeks")     \
	X(CHECK, "run(s) of checks with the key's data") \
	X(REPORT, "error text(s) in consumers' reports") \
	X(TICKET, "error text(s) in relmq_problem")

typedef enum relmq__erase_store {
#define X(constant, words) RELMQ__IN_##constant,
	RELMQ__ERASE_STORE_LIST(X)
#undef X
	    RELMQ__ERASE_STORES
} relmq__erase_store;

/* A message of the key in one place. An unsent row of the outbox has one such entry for each queue that gets it. */
typedef struct relmq__stored {
	relmq__erase_store store;
	relmq__row_name row; /* zero in the broker, and in a table without a numeric key */
	amqp_bytes_t id;     /* empty: the message has none */
	const char *queue;   /* the work queue; for an unsent row that no known queue gets, its routing key; or "" */
	const char *inbox;   /* the queue's name in message_inbox; NULL: the queue is not known */
	amqp_bytes_t list;   /* in message_deferred */
	bool is_live;        /* the message can still take effect from this place */
} relmq__stored;

typedef struct relmq__erasure {
	const char *key;
	bool changes; /* false: a dry run */
	relmq__db db;
	relmq__record *record;
	const volatile sig_atomic_t *stop;
	relmq__finder finder;
	relmq__routes routes;
	bool has_key_from;              /* a queue finds keys in the messages that have none */
	struct {                        /* see scope.c */
		relmq__idset queues;    /* hashes of the queues whose messages are meant; empty: all */
		relmq__buf sagas;       /* SQL: a condition for the rows of message_saga that are meant; empty: all */
		bool needs_one_queue;   /* the user has not said which queues are meant */
		relmq__idset found;     /* hashes of the queues in which the key occurs */
		relmq__buf found_names; /* their names, for people */
	} scope;

	/* Of one round. The sets have hashes. */
	relmq__msg *pool; /* only holds the texts of `stored` */
	relmq__stored *stored;
	size_t count, room;
	MYSQL_RES *sagas;       /* id and name of each saga of the key */
	relmq__idset saga_keys; /* ID/NAME of these sagas */
	relmq__idset settled;   /* by relmq__stored_name(): live messages that are done, or cancelled */
	relmq__idset running;   /* ids that a handler has now; such a message stays in all places */
	uint64_t left;          /* entries of `stored` that were not erased */
	relmq__error unread;    /* the first failure to read or change a queue of the broker */
	relmq__error failure;   /* in a function that cannot return one */

	/* Of all rounds. */
	relmq__idset ids, reasons;
	relmq__idset recorded, cancelled; /* by relmq__stored_name() */
	uint64_t counts[RELMQ__ERASE_STORES], cancelled_count;
} relmq__erasure;

static inline amqp_bytes_t relmq__id_of(const relmq__msg *msg)
{
	return (msg->props._flags & AMQP_BASIC_MESSAGE_ID_FLAG) != 0 ? msg->props.message_id : amqp_empty_bytes;
}

static inline uint64_t relmq__id_hash(amqp_bytes_t id)
{
	return relmq__hash(id.bytes, id.len);
}

/** Names a message at its queue. */
static inline uint64_t relmq__stored_name(const char *queue, amqp_bytes_t id)
{
	return relmq__id_hash(id) + 31 * relmq__id_hash(amqp_cstring_bytes(queue));
}

static inline bool relmq__stored_runs(const relmq__erasure *e, const relmq__stored *m)
{
	return relmq__idset_has(&e->running, relmq__id_hash(m->id));
}

/* --- erasure.c ------------------------------------------------------------------------------- */

/** Appends `m` to e->stored, with copies of its texts. A lack of memory becomes e->failure. */
void relmq__erasure_add(relmq__erasure *e, relmq__stored m);
/** Call between two statements, and during a wait: keeps the session and the record alive. Fails after e->failure, a
 *  signal, or a failure of the record. */
[[nodiscard]] relmq_code relmq__erasure_tick(relmq__erasure *e, relmq__error *err);

/** Whether the message is one of the key, or of one of its sagas. `queue` has it, and may be NULL. Changes which
 *  queues of e->routes are chosen. */
bool relmq__erasure_covers(relmq__erasure *e, relmq__msg *msg, const relmq__route_queue *queue);
/** For an unfinished message of the key. Sets e->failure if it is a step of a saga that this database does not have.
 *  That saga may be open, and a cancelled undo would be answered as if it had run. */
void relmq__erasure_check_saga(relmq__erasure *e, relmq__msg *msg);
/** Notes an error text of the key, so that relmq__erasure_quotes() recognizes it. */
void relmq__erasure_note_reason(relmq__erasure *e, const char *reason);
/** Whether `text` begins like an error text of the key. */
bool relmq__erasure_quotes(const relmq__erasure *e, const char *text);

/** Gets a row of a result. Must not use the session. */
typedef void (*relmq__erasure_row_fn)(relmq__erasure *e, MYSQL_ROW row, const unsigned long *lengths, void *arg);
/** Calls `fn` for the rows of `table` that meet the SQL `condition`. Takes no lock, and reads at most a page of rows in
 *  each statement, by the table's unique number `id`. Rows that are inserted meanwhile are left out. */
[[nodiscard]] relmq_code relmq__erasure_scan(relmq__erasure *e, const char *table, const char *id, const char *columns,
    const char *condition, relmq__erasure_row_fn fn, void *arg, relmq__error *err);

/** Lists up to a page of e->stored from *at on, with id and queue in hex, without running ones, and moves *at on. */
void relmq__erasure_list_ids(const relmq__erasure *e, size_t *at, relmq__buf *list);
#define RELMQ__ERASURE_ID_COLUMNS "id VARCHAR(510), queue VARCHAR(510), born_us BIGINT UNSIGNED"

/** Reads a queue's parking queue, and drops the messages for which `drops` returns true. A failure
 *  becomes e->unread, so that the database is erased all the same. Does nothing without a broker. */
void relmq__erasure_walk(relmq__erasure *e, const relmq__route_queue *queue,
    bool (*drops)(relmq__erasure *e, const relmq__route_queue *queue, relmq__msg *msg));

/* --- scope.c --------------------------------------------------------------------------------- */

/** Adds a hash to a set. A lack of memory becomes e->failure. True: the hash is new. */
bool relmq__erasure_note(relmq__erasure *e, relmq__idset *set, uint64_t hash);
/** Takes --queue and --all-queues. Call when e->routes are read. */
[[nodiscard]] relmq_code relmq__scope_read(
    relmq__erasure *e, const relmq__settings *s, const relmq__args *a, relmq__error *err);
/** Whether the key's messages for this queue are meant. */
bool relmq__scope_has(const relmq__erasure *e, const char *queue);
/** Notes that the key occurs in this queue; "" is no queue. */
void relmq__scope_note(relmq__erasure *e, const char *queue);
/** @retval RELMQ_EINVAL the key occurs in several queues, and the user must say which are meant */
[[nodiscard]] relmq_code relmq__scope_check(const relmq__erasure *e, relmq__error *err);

/* --- the steps ------------------------------------------------------------------------------- */

/** Sets e->sagas. @retval RELMQ_EINVAL a saga of the key is open */
[[nodiscard]] relmq_code relmq__erase_find_sagas(relmq__erasure *e, relmq__error *err);
/** Sets e->stored. Changes nothing. */
[[nodiscard]] relmq_code relmq__erase_find(relmq__erasure *e, relmq__error *err);
/** Records the messages, and claims the ids of the live ones in message_inbox. Prints each that is cancelled. */
[[nodiscard]] relmq_code relmq__erase_cancel(relmq__erasure *e, relmq__error *err);
/** Erases what checks, reports and tickets quote of the messages. */
[[nodiscard]] relmq_code relmq__erase_quotes(relmq__erasure *e, relmq__error *err);
/** Erases the messages of e->stored, and sets e->left. */
[[nodiscard]] relmq_code relmq__erase_remove(relmq__erasure *e, relmq__error *err);
[[nodiscard]] relmq_code relmq__erase_sagas(relmq__erasure *e, relmq__error *err);

/** Waits until no work queue of the scope can have a message that it has now, in RabbitMQ or in a consumer.
 *  @retval RELMQ_ETIMEDOUT one still can after `wait_ms` */
[[nodiscard]] relmq_code relmq__erase_await_work_queues(relmq__erasure *e, int64_t wait_ms, relmq__error *err);

#endif
