/* publisher/reader/parts.h - what the files of the reader share. */
#ifndef RELMQ_PUBLISHER_READER_PARTS_H
#define RELMQ_PUBLISHER_READER_PARTS_H

#include <stdatomic.h>

#include "db/session.h"
#include "records/adoption.h"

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
	relmq_error refusal;  /* why the server refused the first row that it refused */
} relmq__move_result;

/** Lists unsent rows and moves them. `out` starts as zero, and is valid after a failure too. */
RELMQ_CHECK relmq_code relmq__reader_move(
    const atomic_bool *stop, relmq__db *db, const relmq__adopted *t, relmq__move_result *out, relmq_error *err);
/** Appends to `name` the name of a renamed table that still has unsent rows of `t`, if there is one. */
RELMQ_CHECK relmq_code relmq__reader_find_swapped(
    relmq__db *db, const relmq__adopted *t, relmq__buf *name, relmq_error *err);

#endif
