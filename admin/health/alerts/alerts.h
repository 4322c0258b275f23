/* admin/health/alerts/alerts.h - turns inspections into tickets, and tickets into alerts, on threads of its own; prints
 * past tickets. */
#ifndef RELMQ_ADMIN_HEALTH_ALERTS_ALERTS_H
#define RELMQ_ADMIN_HEALTH_ALERTS_ALERTS_H

#include <stdio.h>

#include "admin/health/inspect/snapshot.h"
#include "db/session.h"

typedef struct relmq__alerts relmq__alerts;

/** Needs no server. Call before other threads use libcurl. `s` must outlive the result. RELMQ_ECONFIG: alerts.command
 *  or alerts.url cannot work. */
[[nodiscard]] relmq_code relmq__alerts_start(const relmq__settings *s, relmq__alerts **out, relmq__error *err);
/** Call after each inspection, from any thread. Never waits for a server, and keeps no pointer into the snapshot. */
void relmq__alerts_note(relmq__alerts *alerts, const relmq__snapshot *snapshot);
/** Gives alerts in flight a second, writes their outcome and frees `alerts`. NULL is allowed. */
void relmq__alerts_stop(relmq__alerts *alerts);

/* --- history.c ------------------------------------------------------------------------------- */

/** For `relmq status --history`: prints the tickets of the last `span_ms`, and the times at which no `relmq serve`
 *  watched, as text or as one JSON object. `db` is open and may be read-only. After a failure nothing was printed. */
[[nodiscard]] relmq_code relmq__history_print(relmq__db *db, int64_t span_ms, bool json, FILE *out, relmq__error *err);

#endif
