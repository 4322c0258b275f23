/* admin/alerts/alerts.h - turns inspections into tickets, and tickets into alerts, on threads of its own. */
#ifndef RELMQ_ADMIN_ALERTS_ALERTS_H
#define RELMQ_ADMIN_ALERTS_ALERTS_H

#include "admin/problems/snapshot.h"

typedef struct relmq__alerts relmq__alerts;

/** Needs no server. Call before other threads use libcurl. `s` must outlive the result. RELMQ_ECONFIG: alerts.command
 *  or alerts.url cannot work. */
RELMQ_CHECK relmq_code relmq__alerts_start(const relmq__settings *s, relmq__alerts **out, relmq_error *err);
/** Call after each inspection, from any thread. Never waits for a server, and keeps no pointer into the snapshot. */
void relmq__alerts_note(relmq__alerts *alerts, const relmq__snapshot *snapshot);
/** Gives alerts in flight a second, writes their outcome and frees `alerts`. NULL is allowed. */
void relmq__alerts_stop(relmq__alerts *alerts);

#endif
