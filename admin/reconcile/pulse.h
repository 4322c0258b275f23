/* admin/reconcile/pulse.h - what the main thread attends to during long work: signals, the progress line, and the
 * session that holds the check's lock. */
#ifndef RELMQ_ADMIN_RECONCILE_PULSE_H
#define RELMQ_ADMIN_RECONCILE_PULSE_H

#include <signal.h>

#include "db/session.h"
#include "program/progress.h"

typedef struct relmq__pulse {
	const char *name; /* of the check */
	const volatile sig_atomic_t *stop;
	relmq__db *db;
	relmq__progress progress;
} relmq__pulse;

/** The text is the progress, which only a terminal gets. Fails when the run must end. */
RELMQ_CHECK relmq_code relmq__pulse_beat(relmq__pulse *p, relmq_error *err, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

#endif
