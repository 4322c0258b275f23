/* dlx/table/row_walk.h - a walk (parking/walk.h) over chosen rows of message_parked instead of a queue. A replayed row
 * is marked after the confirm, and a dropped one is deleted after save(). It needs no `relmq parked watch`. */
#ifndef RELMQ_DLX_TABLE_ROW_WALK_H
#define RELMQ_DLX_TABLE_ROW_WALK_H

#include "dlx/parking/walk.h"
#include "records/actions/selection.h"

typedef struct relmq__row_source {
	const relmq__settings *settings;
	relmq__db *db;
	bool changes; /* messages may be replayed or dropped, so `db` holds the queue's named lock */
	/** Called before `db` is used, because the server drops a session that has idled. May be NULL. */
	relmq_code (*revive)(void *arg, relmq__error *err);
	void *arg;
	uint64_t damaged; /* result: rows that cannot be read; each is logged, and counts as seen */
} relmq__row_source;

/** Walks the rows, and adds their number to w->there. With from->changes, a row that `watch` is replaying is left
 *  out. */
[[nodiscard]] relmq_code relmq__row_walk_run(
    relmq__walk *w, relmq__row_source *from, const relmq__chosen *rows, size_t count, relmq__error *err);

#endif
