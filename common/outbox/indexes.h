/* outbox/indexes.h - the optional indexes of message_outbox. Each index adds about a tenth to the database's work for a
 * row, and many outboxes need neither. Every statement gives the same answer with and without them. */
#ifndef RELMQ_OUTBOX_INDEXES_H
#define RELMQ_OUTBOX_INDEXES_H

#include "schema/migrate.h"

typedef enum relmq__index {
	RELMQ__INDEX_DUE,    /* without `due`, a scan passes every SCHEDULED row in the index `ready` */
	RELMQ__INDEX_MSG_ID, /* without `msg_id`, a search for a message id reads the table */
	RELMQ__INDEXES
} relmq__index;

typedef enum relmq__index_choice {
	RELMQ__INDEXES_ALL,
	RELMQ__INDEXES_NEEDED,
	RELMQ__INDEXES_AT_LEAST_NEEDED /* adds the needed indexes, and drops none */
} relmq__index_choice;

enum { RELMQ__OUTBOX_KEYS_SIZE = 256 };
enum { RELMQ__FEW_SCHEDULED = 1000 }; /* up to so many SCHEDULED rows, scans cost less than the index `due` */

const char *relmq__index_name(relmq__index index);

/** One round trip that reads no row. The answer may change at any time: a statement that forces a dropped index fails
 *  with RELMQ__ER_NO_SUCH_INDEX. */
[[nodiscard]] relmq_code relmq__index_exists(relmq__db *db, relmq__index index, bool *exists, relmq__error *err);
/** The name for FORCE INDEX: that of `index` if it exists, else that of its stand-in. Takes one round trip. If that
 *  fails, returns the name of `index`, and the caller's statement meets the error. */
const char *relmq__index_to_force(relmq__db *db, relmq__index index);

/** The SCHEDULED rows, counted up to `most`. */
[[nodiscard]] relmq_code relmq__count_scheduled(relmq__db *db, int64_t most, int64_t *count, relmq__error *err);

typedef struct relmq__index_plan {
	const char *reason; /* why the index is wanted; NULL: it is not */
	bool existed;
	bool is_rebuilt; /* it existed, but without the columns that the audit needs */
} relmq__index_plan;

/** Changes nothing. Appends to `sql` the statement that relmq__indexes_set() would run, if there is one. */
[[nodiscard]] relmq_code relmq__indexes_plan(relmq__db *db, const relmq__settings *settings, relmq__index_choice choice,
    relmq__index_plan plan[RELMQ__INDEXES], relmq__buf *sql, relmq__error *err);
/** Adds and drops indexes in one statement, under the lock of migrations. The server does that online. An index is
 *  needed if the settings, the rows or the schema's version call for it. */
[[nodiscard]] relmq_code relmq__indexes_set(relmq__db *db, const relmq__settings *settings, relmq__index_choice choice,
    relmq__index_plan plan[RELMQ__INDEXES], relmq__error *err);
/** Writes the secondary keys of a new outbox: those that relmq__indexes_set() would give it. */
void relmq__indexes_of_new_outbox(
    const relmq__settings *settings, relmq__index_choice choice, char keys[RELMQ__OUTBOX_KEYS_SIZE]);
/** Migrates as relmq__migrate_to() does. If that creates the outbox, it has those keys at once. */
[[nodiscard]] relmq_code relmq__migrate_with_indexes(relmq__db *db, const relmq__settings *settings, int target,
    relmq__index_choice choice, relmq__fix_note *note, relmq__migrated *done, relmq__error *err);
/** The choice for a name: "all"; for any other name, and for NULL, "needed". */
relmq__index_choice relmq__index_choice_of(const char *name);

#endif
