/* admin/reconcile/course.c - the phases of a key that has differed: changed, still, unseen, over. */
#include "admin/reconcile/course.h"

/* Every look at a busy system meets new messages on their way, so watching has to end somewhere. The second look is
 * included, because a side that was cut after the first look shows there. */
enum { WATCHED_LOOKS = 2 };

relmq__check_kind relmq__course_kind(uint64_t expected_rows, uint64_t found_rows)
{
	if (expected_rows > 1 || found_rows > 1)
		return RELMQ__CHECK_TWICE;
	if (found_rows == 0)
		return RELMQ__CHECK_MISSING;
	return expected_rows == 0 ? RELMQ__CHECK_EXTRA : RELMQ__CHECK_DIFFERENT;
}

/* A row that stays absent or doubled stands still however its value changes. */
static bool stood_still(const relmq__form *form, const relmq__check_finding *a, const relmq__check_finding *b)
{
	relmq__check_kind kind = relmq__course_kind(a->expected_rows, a->found_rows);
	if (kind != relmq__course_kind(b->expected_rows, b->found_rows))
		return false;
	return kind != RELMQ__CHECK_DIFFERENT ||
	    (relmq__form_equal(form, &a->expected, &b->expected) && relmq__form_equal(form, &a->found, &b->found) &&
	        relmq__check_same(&a->msg_id, &b->msg_id));
}

static void enter(relmq__check_finding *f, relmq__check_phase phase, bool watched)
{
	bool counts = watched && phase != RELMQ__CHECK_OVER;
	f->phase = phase;
	f->watched = watched;
	f->kind = counts ? relmq__course_kind(f->expected_rows, f->found_rows) : RELMQ__CHECK_MOVING;
}

void relmq__course_differs(
    relmq__check_finding *now, const relmq__check_finding *before, const relmq__form *form, int look)
{
	if (before != NULL && before->phase != RELMQ__CHECK_OVER && stood_still(form, before, now))
		enter(now, RELMQ__CHECK_STILL, true);
	else
		enter(now, RELMQ__CHECK_CHANGED, look <= WATCHED_LOOKS || (before != NULL && before->watched));
}

void relmq__course_agrees(relmq__check_finding *f)
{
	enter(f, RELMQ__CHECK_OVER, false);
}

void relmq__course_unseen(relmq__check_finding *f)
{
	bool first_time = f->phase == RELMQ__CHECK_STILL || f->phase == RELMQ__CHECK_CHANGED;
	enter(f, first_time ? RELMQ__CHECK_UNSEEN : RELMQ__CHECK_OVER, f->watched);
}
