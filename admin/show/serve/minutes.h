/* admin/show/serve/minutes.h - the table relmq_minute: one row a minute for the outbox and for each queue. */
#ifndef RELMQ_ADMIN_SHOW_SERVE_MINUTES_H
#define RELMQ_ADMIN_SHOW_SERVE_MINUTES_H

#include "admin/health/inspect/snapshot.h"
#include "admin/show/page/view.h"
#include "db/session.h"

#define RELMQ__MINUTES_OUTBOX "" /* relmq_minute.queue in the outbox's rows */

/** The minute of a snapshot, counted from 1970. */
int64_t relmq__minute_of(const relmq__snapshot *s);
/** Writes the rows of the snapshot's minute that no other instance has written, and deletes expired rows. */
[[nodiscard]] relmq_code relmq__minutes_write(relmq__db *db, const relmq__snapshot *s, relmq__error *err);
/** One series for the outbox, then one for each queue of the snapshot. The caller frees *series. */
[[nodiscard]] relmq_code relmq__minutes_read(
    relmq__db *db, const relmq__snapshot *s, relmq__time_series **series, size_t *count, relmq__error *err);
/** The series of one queue, or of RELMQ__MINUTES_OUTBOX, over any range. */
[[nodiscard]] relmq_code relmq__minutes_read_range(relmq__db *db, const relmq__snapshot *s, const char *queue,
    const relmq__range *range, relmq__time_series *series, relmq__error *err);

#endif
