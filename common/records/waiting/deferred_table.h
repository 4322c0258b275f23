/* records/waiting/deferred_table.h - the statements that add rows to message_deferred, and those of operators'
 * commands. Only the key scheduler (consumer/held_keys/) has other statements that write the table. One thread. */
#ifndef RELMQ_RECORDS_WAITING_DEFERRED_TABLE_H
#define RELMQ_RECORDS_WAITING_DEFERRED_TABLE_H

#include "db/list.h"
#include "db/multi_query.h"
#include "mq/message.h"

enum { RELMQ__DEFERRED_NAME_BYTES = 255 }; /* of a business key, and of a message id */

typedef struct relmq__deferred_history { /* three columns of message_deferred; each is NULL if its member is 0 */
	uint64_t judged_ago_us, failing_ago_us;
	uint64_t failures; /* 1 more than `strikes` */
} relmq__deferred_history;

typedef struct relmq__deferred_tries { /* what a consumer has done with the message so far */
	unsigned attempts, starts;
	const char *reason;                     /* of the last failure, or NULL */
	const relmq__deferred_history *history; /* may be NULL. In one INSERT, all rows have this or none. */
} relmq__deferred_tries;

typedef struct relmq__deferred_row { /* borrows all that it points to */
	const char *consumer;
	amqp_bytes_t key, id, body;
	const amqp_basic_properties_t *props;
	int64_t due_in_ms;                  /* below 0: the row has no due time, and waits behind its list */
	bool is_other_payload;              /* the id has a row with another payload, so this row's id gets a suffix */
	const relmq__deferred_tries *tries; /* NULL: the message is new. In one INSERT, all rows have this or none. */
} relmq__deferred_row;

typedef struct relmq__deferred_table { /* zero at first */
	relmq__buf sql;                /* the statement that is being built */
	relmq__buf properties, headers;
} relmq__deferred_table;

void relmq__deferred_table_free(relmq__deferred_table *t);

/** Adds a row to the INSERT in t->sql, and begins that INSERT if t->sql is empty. The INSERT fails with a duplicate key
 *  if the consumer has a row with the id already. */
void relmq__deferred_table_add(relmq__deferred_table *t, const relmq__deferred_row *row);
/** Ends the INSERT in t->sql so that a message whose id has a row only raises `copies` of that row. The server counts
 *  such a message as two affected rows. If that row has another payload, the statement fails with ER_DATA_OUT_OF_RANGE,
 *  and changes nothing. */
void relmq__deferred_table_or_join(relmq__deferred_table *t);
/** Adds statements to `multi` that insert the row, or raise `copies` of the row with the same id and payload. Another
 *  payload under the same id gets a row of its own, with a suffix to the id. `row` is made of `msg`. */
void relmq__deferred_table_add_or_join(
    relmq__deferred_table *t, relmq__multi_query *multi, const relmq__deferred_row *row, const relmq__msg *msg);
/** Adds `msg` to the list `copies`, as a copy of the row at `position`. */
void relmq__deferred_table_list_copy(relmq__buf *copies, uint64_t position, const relmq__msg *msg);
/** Adds a statement to `multi` that raises `copies` of the listed rows. The transaction must have locked those rows. */
void relmq__deferred_table_join(relmq__deferred_table *t, relmq__multi_query *multi, const relmq__buf *copies);
/** When the latest copy was written that the row at `position` has counted, by its x-relmq-created-us. INT64_MAX: that
 *  is not known. */
int64_t relmq__deferred_table_last_copy_us(relmq__db *db, uint64_t position);

/** Deletes the consumer's `rows`, in one transaction; their positions ascend. The next row of each key's list becomes
 *  due. */
[[nodiscard]] relmq_code relmq__deferred_table_remove(
    relmq__db *db, const char *consumer, const relmq__row_name *rows, size_t count, relmq__error *err);
/** Deletes all rows of the consumer, in short transactions. */
[[nodiscard]] relmq_code relmq__deferred_table_clear(
    relmq__db *db, const char *consumer, uint64_t *count, relmq__error *err);

/* For `relmq waiting`. Each runs in the caller's transaction, which has locked the row at `position`. */

/** Makes the row due as a new one, unless it is leased, is a placeholder, or waits behind another. */
[[nodiscard]] relmq_code relmq__deferred_table_retry(
    relmq__db *db, uint64_t position, bool *changed, relmq__error *err);
/** Locks the first row of a list, so that no key scheduler takes the list. *leased: one has the list already. */
[[nodiscard]] relmq_code relmq__deferred_table_lock_list(
    relmq__db *db, const char *consumer, amqp_bytes_t key, bool *leased, relmq__error *err);
/** Deletes a row of a locked list. Call relmq__deferred_table_resume_list() before the COMMIT. */
[[nodiscard]] relmq_code relmq__deferred_table_delete(relmq__db *db, uint64_t position, relmq__error *err);
/** Makes the list's first row due, if that row has no time. */
[[nodiscard]] relmq_code relmq__deferred_table_resume_list(
    relmq__db *db, const char *consumer, amqp_bytes_t key, relmq__error *err);

/* For placeholders (deferred_row.h). Each runs in the caller's transaction, which has locked the list. */

/** Makes the row at `position` the placeholder of the row `parked_id` of message_parked. */
[[nodiscard]] relmq_code relmq__deferred_table_keep_place(
    relmq__db *db, uint64_t position, uint64_t parked_id, relmq__error *err);
/** Gives the row at `position` the contents of `msg` and fresh attempts. Unless it waits behind another row, it is due
 *  at once. */
[[nodiscard]] relmq_code relmq__deferred_table_renew(
    relmq__db *db, uint64_t position, const relmq__msg *msg, relmq__error *err);

/** Gives the row of row->id the headers of row->props, if it has this payload, and is left to another queue than
 *  `queue`. Waits at most a second for a lock. */
[[nodiscard]] relmq_code relmq__deferred_table_share(
    relmq__db *db, const relmq__deferred_row *row, uint64_t payload_hash, const char *queue, relmq__error *err);

#endif
