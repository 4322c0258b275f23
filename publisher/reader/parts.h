/* publisher/reader/parts.h - what the files of the reader share. */
#ifndef RELMQ_PUBLISHER_READER_PARTS_H
#define RELMQ_PUBLISHER_READER_PARTS_H

#include <stdatomic.h>

#include "db/session.h"
#include "records/reports/adoption.h"

/** A row of relmq_adoption. `table` is quoted, with its database. */
typedef struct relmq__adopted {
	const char *id, *database, *name, *row_id, *row_index, *row_key, *row_order, *unsent, *payload, *message;
	const char *set_sent; /* the column `mark`: the assignments that make a row sent; NULL: sent rows are deleted */
	const char *unknown, *table;
} relmq__adopted;

typedef struct relmq__move_result {
	size_t moved;
	bool more;            /* the list was full */
	bool taken;           /* another relay is moving rows, or the mapping is gone */
	int64_t overhead_us;  /* time spent on listing rows and on failed batches */
	char oldest_row[256]; /* id of the first row that could not be moved; or "" */
	relmq__error refusal; /* why the server refused the first row that it refused */
} relmq__move_result;

/** Lists unsent rows and moves them. `out` starts as zero, and is valid after a failure too. */
[[nodiscard]] relmq_code relmq__reader_move(
    const atomic_bool *stop, relmq__db *db, const relmq__adopted *adopted, relmq__move_result *out, relmq__error *err);
/** Appends to `name` the name of a renamed table that still has unsent rows of `adopted`, if there is one. */
[[nodiscard]] relmq_code relmq__reader_find_swapped(
    relmq__db *db, const relmq__adopted *adopted, relmq__buf *name, relmq__error *err);

/* --- reused.c -------------------------------------------------------------------------------- */

/* SQL for what tells a row from another with the same id. The format takes `row_key` and `payload`. */
#define RELMQ__ROW_CHECKSUM "COALESCE(%s, 0) ^ COALESCE(CRC32(%s), 0)"

enum { RELMQ__HIGHEST_ROWS = 8 }; /* several, because a rollback may leave out any one id of a new table */

typedef struct relmq__taken_row {
	int64_t id;
	uint32_t checksum;
} relmq__taken_row;

/** The columns highest_taken and reused_up_to of relmq_adoption. Use them while the table's row there is locked. */
typedef struct relmq__taken_ids {
	relmq__taken_row rows[RELMQ__HIGHEST_ROWS]; /* the highest id first */
	size_t count;
	bool reused;
	int64_t reused_up_to;
} relmq__taken_ids;

/** Is the row id the only column of which the message id is made? */
bool relmq__reader_ids_are_row_ids(const relmq__adopted *adopted);
[[nodiscard]] relmq_code relmq__taken_ids_read(
    relmq__db *db, const relmq__adopted *adopted, relmq__taken_ids *ids, relmq__error *err);
/** Sets `*stops` if a batch whose lowest row id is `lowest` may repeat ids, and records that. */
[[nodiscard]] relmq_code relmq__taken_ids_check(relmq__db *db, const relmq__adopted *adopted, relmq__taken_ids *ids,
    int64_t lowest, bool *stops, relmq__error *err);
/** Keeps the row in memory, if it is among the highest. */
void relmq__taken_ids_add(relmq__taken_ids *ids, relmq__taken_row row);
/** In reader.c, with the relay's other writes to relmq_adoption. */
[[nodiscard]] relmq_code relmq__taken_ids_write(
    relmq__db *db, const relmq__adopted *adopted, const relmq__taken_ids *ids, relmq__error *err);

#endif
