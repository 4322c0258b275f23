/* admin/reconcile/compare.h - finds where the sides of a check differ, in up to five looks. */
#ifndef RELMQ_ADMIN_RECONCILE_COMPARE_H
#define RELMQ_ADMIN_RECONCILE_COMPARE_H

#include "admin/reconcile/look.h"
#include "admin/reconcile/result.h"

/** Takes `check` and `started_us` from `run`, and sets outcome, rows, counts and findings. A look follows as long as
 *  a finding is new or changing. The caller has entered the check's zone, and frees the findings in any case. */
RELMQ_CHECK relmq_code relmq__check_compare(
    const relmq__settings *s, relmq__check_result *run, relmq__pulse *pulse, relmq_error *err);

#endif
