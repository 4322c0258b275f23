/* admin/reconcile/look.h - one look: reads both sides at the same time, each in a thread, into sorted lists. */
#ifndef RELMQ_ADMIN_RECONCILE_LOOK_H
#define RELMQ_ADMIN_RECONCILE_LOOK_H

#include <signal.h>

#include "admin/reconcile/form.h"
#include "admin/reconcile/result.h"
#include "admin/reconcile/sorter.h"
#include "db/session.h"
#include "program/progress.h"

/** What the main thread attends to during long work: signals, the progress line, and the session that holds the check's
 *  lock. */
typedef struct relmq__pulse {
	const char *name; /* of the check */
	const volatile sig_atomic_t *stop;
	relmq__db *db;
	relmq__progress progress;
} relmq__pulse;

/** The text is the progress, which only a terminal gets. Fails when the run must end. */
RELMQ_CHECK relmq_code relmq__pulse_beat(relmq__pulse *p, relmq_error *err, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));

typedef struct relmq__look {
	int number; /* from 1, set by the caller */
	relmq__sorter *expected, *found;
	relmq__form value_form;
	const char *keys_only; /* the name of a side without values, or NULL */
} relmq__look;

/** Sets the rows and `has_msg_ids` of `run`. When a side fails, the other is cancelled. Free `look` in any case. */
RELMQ_CHECK relmq_code relmq__look_read(
    relmq__look *look, const relmq__settings *s, relmq__check_result *run, relmq__pulse *pulse, relmq_error *err);
void relmq__look_free(relmq__look *look);

#endif
