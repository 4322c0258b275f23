/* admin/reconcile/course.h - what the looks so far say about a key that has differed. No I/O.
 *
 * A difference is a finding when it stands still from one look to the next. A difference of the first two looks is also
 * watched: it is a finding unless a look shows the sides agreeing, or two looks in a row show no such difference. Each
 * function leaves in `kind` what holds if no further look follows. */
#ifndef RELMQ_ADMIN_RECONCILE_COURSE_H
#define RELMQ_ADMIN_RECONCILE_COURSE_H

#include "admin/reconcile/findings.h"
#include "admin/reconcile/form.h"

relmq__check_kind relmq__course_kind(uint64_t expected_rows, uint64_t found_rows);

/** The key differs in the look with this number. `before` is NULL for a key that has not differed yet. */
void relmq__course_differs(
    relmq__check_finding *now, const relmq__check_finding *before, const relmq__form *form, int look);
/** Both sides have the key once, with equal values. */
void relmq__course_agrees(relmq__check_finding *f);
/** Neither side has the key, or the check does not count the way in which the key differs. */
void relmq__course_unseen(relmq__check_finding *f);

#endif
