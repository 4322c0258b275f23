/* dlx/table/parked_rows.h - walks the waiting rows of a queue in message_parked as parking/walk.h does a parking queue,
 * through a session of its own. For the commands and relmq/dlx.h. One thread. */
#ifndef RELMQ_DLX_TABLE_PARKED_ROWS_H
#define RELMQ_DLX_TABLE_PARKED_ROWS_H

#include "db/session.h"
#include "dlx/parking/walk.h"

typedef struct relmq__parked_rows {
	/* set by the owner */
	const relmq__settings *settings;
	bool changes;     /* rows may be added, replayed or dropped */
	bool hurried;     /* the owner can do without the database, and waits only seconds for it */
	char *const *ids; /* only rows with one of these message ids are read; the others count as seen */
	size_t id_count;  /* 0: all rows */
	/* results */
	uint64_t damaged; /* rows that could not be read */
	/* private; the owner may use `db` while the session is open */
	relmq__db db;
	relmq__mysql_settings mysql;
	const char *locked; /* the queue whose named lock the running walk needs; NULL: none */
} relmq__parked_rows;

/** Opens the session, unless it is open and the server still has it. */
[[nodiscard]] relmq_code relmq__parked_rows_open(relmq__parked_rows *p, relmq__error *err);
/** Walks the rows that w->queue has now, lowest id first, and needs 16 bytes of memory for each. A walk that changes
 *  rows holds the queue's named lock until the session is closed, so that no two actions have the same row.
 *  @retval RELMQ_EDB native RELMQ__PARKING_BUSY: another action has kept that lock for some seconds */
[[nodiscard]] relmq_code relmq__parked_rows_walk(relmq__parked_rows *p, relmq__walk *w, relmq__error *err);
/** Sets `*any` if relmq__parked_rows_walk() would read a row of `queue`. */
[[nodiscard]] relmq_code relmq__parked_rows_any(relmq__parked_rows *p, const char *queue, bool *any, relmq__error *err);
void relmq__parked_rows_close(relmq__parked_rows *p); /* idempotent */

#endif
