/* admin/reconcile/look.h - one look: reads both sides at the same time, each in a thread, into sorted lists. */
#ifndef RELMQ_ADMIN_RECONCILE_LOOK_H
#define RELMQ_ADMIN_RECONCILE_LOOK_H

#include "admin/reconcile/form.h"
#include "admin/reconcile/pulse.h"
#include "admin/reconcile/result.h"
#include "admin/reconcile/sorter.h"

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
