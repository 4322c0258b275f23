/* admin/show/serve/minutes.h - the table relmq_minute: one row a minute for the outbox and for each queue. */
#ifndef RELMQ_ADMIN_SHOW_SERVE_MINUTES_H
#define RELMQ_ADMIN_SHOW_SERVE_MINUTES_H

#include "admin/health/inspect/snapshot.h"
#include "admin/show/page/view.h"
#include "db/session.h"

#define RELMQ__MINUTES_OUTBOX "" /* relmq_minute.queue in the outbox's rows */

/** The minute of a snapshot, counted from 1970. */
int64_t relmq__minute_of(const relmq__snapshot *s);

/** What an instance saw when it last wrote. Starts as zeros. */
typedef struct relmq__minute_writer {
	int64_t minute, taken_ms;
	json_t *relays, *consumers; /* objects, whose keys name the programs that were live */
} relmq__minute_writer;

/** Writes the rows of the snapshot's minute that no other instance has written, and deletes expired rows. A total that
 *  cannot be compared with that of the minute before is written as not known. */
[[nodiscard]] relmq_code relmq__minutes_write(
    relmq__minute_writer *w, relmq__db *db, const relmq__snapshot *s, relmq__error *err);
void relmq__minute_writer_free(relmq__minute_writer *w);

/** One series for the outbox, then one for each queue of the snapshot. The caller frees *series. */
[[nodiscard]] relmq_code relmq__minutes_read(
    relmq__db *db, const relmq__snapshot *s, relmq__time_series **series, size_t *count, relmq__error *err);
/** The series of one queue, or of RELMQ__MINUTES_OUTBOX, over any range. */
[[nodiscard]] relmq_code relmq__minutes_read_range(relmq__db *db, const relmq__snapshot *s, const char *queue,
    const relmq__range *range, relmq__time_series *series, relmq__error *err);

#endif
