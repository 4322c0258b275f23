/* dlx/table/parked_table.h - the table message_parked: stores parked messages, and reads the rows that a person has
 * marked for replay. One thread. Knows no broker. */
#ifndef RELMQ_DLX_TABLE_PARKED_TABLE_H
#define RELMQ_DLX_TABLE_PARKED_TABLE_H

#include "db/list.h"
#include "db/session.h"
#include "mq/message.h"

#define RELMQ__PARKED_BORN_US RELMQ__BORN_US("parked_at") /* for a row's relmq__row_name */

enum { RELMQ__TAKE_MAX = 500 };

typedef struct relmq__parked_table {
	relmq__db *db;
	relmq__buf sql; /* the growing INSERT, or another statement between two INSERTs */
	relmq__buf row, properties, headers;
	uint64_t placeholder; /* only during relmq__parked_table_insert() */
} relmq__parked_table;

void relmq__parked_table_free(relmq__parked_table *t);

/** Adds a message to the INSERT, which is sent when it is long. An exact copy of a stored message that is not yet
 *  replayed makes no second row.
 *  @retval RELMQ_ETOOBIG the server takes no statement of that length; the message is left out */
[[nodiscard]] relmq_code relmq__parked_table_add(
    relmq__parked_table *t, const relmq__msg *msg, const char *queue, relmq__error *err);
/** Commits the added messages. After a failure none of them may count as written. */
[[nodiscard]] relmq_code relmq__parked_table_write(relmq__parked_table *t, relmq__error *err);

/** Stores one message, like the two functions above. `placeholder` is the position of the row of message_deferred that
 *  keeps the message's place, or 0. With a placeholder, *id becomes the id of the message's row. */
[[nodiscard]] relmq_code relmq__parked_table_insert(
    relmq__db *db, const relmq__msg *msg, const char *queue, uint64_t placeholder, uint64_t *id, relmq__error *err);

typedef struct relmq__parked_row {
	relmq__row_name name;
	relmq__msg *msg;   /* the caller frees the message */
	const char *queue; /* the work queue; points into the message */
} relmq__parked_row;

/** Leases the rows whose replay_at has come, earliest first, for one minute. A row that is not marked as replayed by
 *  then is due again. An unreadable row is logged and waits for a person. After a failure `*count` is 0. */
[[nodiscard]] relmq_code relmq__parked_table_take(
    relmq__parked_table *t, relmq__parked_row rows[RELMQ__TAKE_MAX], size_t *count, relmq__error *err);
/** Reads up to RELMQ__TAKE_MAX named rows, lowest id first, and changes nothing. Leaves out rows that are gone or
 *  replayed, and with `unleased` those that are leased. An unreadable row is logged, and counted in `*damaged`. */
[[nodiscard]] relmq_code relmq__parked_table_read(relmq__parked_table *t, const relmq__row_name *names,
    size_t name_count, bool unleased, relmq__parked_row rows[RELMQ__TAKE_MAX], size_t *count, size_t *damaged,
    relmq__error *err);
/** Call before rows that were read are replayed or dropped. The ids ascend. Sets `claimed[i]`, unless the row is gone,
 *  replayed or leased by now. */
[[nodiscard]] relmq_code relmq__parked_table_claim(
    relmq__parked_table *t, const relmq__row_name *names, size_t count, bool *claimed, relmq__error *err);
[[nodiscard]] relmq_code relmq__parked_table_delete(
    relmq__parked_table *t, const relmq__row_name *names, size_t count, relmq__error *err);
/** Sets replayed_at for the rows whose messages were confirmed. */
[[nodiscard]] relmq_code relmq__parked_table_replayed(
    relmq__parked_table *t, const relmq__row_name *names, size_t count, relmq__error *err);
/** Gives the rows of the work queue `from` that are not yet replayed to the work queue `to`. */
[[nodiscard]] relmq_code relmq__parked_table_move(relmq__db *db, const char *from, const char *to, relmq__error *err);

#endif
