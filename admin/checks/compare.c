/* admin/checks/compare.c - merges the two sorted lists of each look with the findings of the look before. */
#include <inttypes.h>
#include <poll.h>
#include <string.h>

#include "admin/checks/findings.h"
#include "admin/checks/form.h"
#include "admin/checks/parts.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/minmax.h"

enum { POLL_MS = 100, KEYS_PER_TICK = 4096, LOOKS_MAX = 5 };
enum { WITHDRAWN_MAX = 10 }; /* so many differences may end in normal use, by the deletion of their rows */

/* The rows of one side that have the same key. */
typedef struct group {
	uint64_t count;
	relmq__check_row first; /* the first of the rows, stored in `packed`; zero without a row */
	char packed[RELMQ__CHECK_ROW_MAX];
} group;

typedef struct merge {
	relmq__look look;
	relmq__check_result *run;
	relmq__check_findings *earlier;    /* the findings of the previous look; NULL during the first */
	const relmq__check_finding *ahead; /* the next entry of `earlier`; NULL: none is left */
	group expected, found;
} merge;

/* --- the phases of a difference -------------------------------------------------------------- */

/* What the looks so far say about a key that has differed. No I/O.
 *
 * A difference is a finding when it stands still from one look to the next. A difference of the first two looks is also
 * watched: it is a finding unless a look shows the sides agreeing, or two looks in a row show no such difference. Each
 * function leaves in `kind` what holds if no further look follows. */

/* Only differences that begin in the first two looks count as findings while they keep changing: every look at a busy
 * system meets new messages on their way. The second look is included, because a side that lost rows after the first
 * look shows that there. */
enum { WATCHED_LOOKS = 2 };

static relmq__check_kind phase_kind(uint64_t expected_rows, uint64_t found_rows)
{
	if (expected_rows > 1 || found_rows > 1)
		return RELMQ__CHECK_TWICE;
	if (found_rows == 0)
		return RELMQ__CHECK_MISSING;
	return expected_rows == 0 ? RELMQ__CHECK_EXTRA : RELMQ__CHECK_DIFFERENT;
}

/* Is the difference the same in both looks? A key that stays missing, extra or doubled is, however its value
 * changes. */
static bool is_unchanged(const relmq__normal_form *form, const relmq__check_finding *a, const relmq__check_finding *b)
{
	relmq__check_kind kind = phase_kind(a->expected_rows, a->found_rows);
	if (kind != phase_kind(b->expected_rows, b->found_rows))
		return false;
	return kind != RELMQ__CHECK_DIFFERENT ||
	    (relmq__normal_form_equal(form, &a->expected, &b->expected) &&
	        relmq__normal_form_equal(form, &a->found, &b->found) && relmq__check_same(&a->msg_id, &b->msg_id));
}

static void enter(relmq__check_finding *f, relmq__check_phase phase, bool watched)
{
	bool counts = watched && phase != RELMQ__CHECK_OVER;
	f->phase = phase;
	f->watched = watched;
	f->kind = counts ? phase_kind(f->expected_rows, f->found_rows) : RELMQ__CHECK_MOVING;
}

/* The key differs in the look with this number. `before` is NULL for a key that has not differed yet. */
static void phase_differs(
    relmq__check_finding *now, const relmq__check_finding *before, const relmq__normal_form *form, int look)
{
	if (before != NULL && before->phase != RELMQ__CHECK_OVER && is_unchanged(form, before, now))
		enter(now, RELMQ__CHECK_STILL, true);
	else
		enter(now, RELMQ__CHECK_CHANGED, look <= WATCHED_LOOKS || (before != NULL && before->watched));
}

/* Neither side has the key, or the check does not count the way in which the key differs. */
static void phase_unseen(relmq__check_finding *f)
{
	bool first_time = f->phase == RELMQ__CHECK_STILL || f->phase == RELMQ__CHECK_CHANGED;
	enter(f, first_time ? RELMQ__CHECK_UNSEEN : RELMQ__CHECK_OVER, f->watched);
}

/* --- the comparison -------------------------------------------------------------------------- */

static relmq_code take_group(relmq__sorter *list, bool has_key, group *g, relmq__error *err)
{
	const relmq__check_row *row = relmq__sorter_top(list);
	relmq_code rc;

	g->count = 0;
	if (!has_key) {
		g->first = (relmq__check_row){ 0 };
		return RELMQ_OK;
	}

	relmq__check_row_pack(row, g->packed);
	(void) relmq__check_row_unpack(g->packed, &g->first);

	do {
		g->count++;
		rc = relmq__sorter_pop(list, err);
		row = relmq__sorter_top(list);
	} while (rc == RELMQ_OK && row != NULL && relmq__check_same(&row->key, &g->first.key));
	return rc;
}

/* After the last key both groups are empty. */
static relmq_code take_lowest_key(merge *m, relmq__error *err)
{
	const relmq__check_row *e = relmq__sorter_top(m->look.expected), *f = relmq__sorter_top(m->look.found);
	int order = e != NULL && f != NULL ? relmq__check_order(&e->key, &f->key) : 0;
	relmq_code rc = take_group(m->look.expected, e != NULL && order <= 0, &m->expected, err);
	return rc == RELMQ_OK ? take_group(m->look.found, f != NULL && order >= 0, &m->found, err) : rc;
}

/* Does the check's option `only` ask for this difference? That is decided by the row counts and not by the kind, so
 * that a key that is there twice cannot hide a wanted finding. */
static bool is_wanted(int only, uint64_t expected, uint64_t found)
{
	switch (only) {
	case RELMQ__ONLY_MISSING:
		return found == 0;
	case RELMQ__ONLY_DIFFERENT:
		return expected > 0 && found > 0;
	case RELMQ__ONLY_EXTRA:
		return expected == 0;
	case RELMQ__ONLY_TWICE:
		return expected > 1 || found > 1;
	case RELMQ__ONLY_EXPECTED:
		return expected > 0;
	default:
		return true;
	}
}

static relmq_code note(merge *m, const relmq__check_finding *f, relmq__error *err)
{
	m->run->counts[f->kind]++;
	m->run->changing += relmq__check_is_changing(f);
	return relmq__check_findings_add(m->run->findings, f, err);
}

/* Notes `f` in place of the earlier look's entry for the same key. */
static relmq_code replace_ahead(merge *m, const relmq__check_finding *f, relmq__error *err)
{
	relmq_code rc = note(m, f, err);
	return rc == RELMQ_OK ? relmq__check_findings_next(m->earlier, &m->ahead, err) : rc;
}

/* Notes the previous look's differences before `key` (NULL: all that are left) as unseen, because this look has not met
 * them. */
static relmq_code note_unseen(merge *m, const relmq__check_value *key, relmq__error *err)
{
	relmq_code rc = RELMQ_OK;
	while (
	    rc == RELMQ_OK && m->ahead != NULL && (key == NULL || relmq__check_order(&m->ahead->sort_key, key) < 0)) {
		relmq__check_finding f = *m->ahead;
		phase_unseen(&f);
		rc = replace_ahead(m, &f, err);
	}
	return rc;
}

/* Both sides have the key once, with equal values. */
static relmq_code note_agreement(merge *m, relmq__error *err)
{
	relmq__check_finding f = *m->ahead;
	enter(&f, RELMQ__CHECK_OVER, false);
	return replace_ahead(m, &f, err);
}

static relmq_code note_difference(merge *m, const relmq__check_row *row, bool known, relmq__error *err)
{
	const group *e = &m->expected, *f = &m->found;
	relmq__check_finding now = { .key = relmq__check_row_key(row),
		.sort_key = row->key,
		.expected = e->first.value,
		.found = f->first.value,
		.msg_id = e->first.msg_id,
		.expected_rows = e->count,
		.found_rows = f->count };

	if (phase_kind(e->count, f->count) == RELMQ__CHECK_DIFFERENT && m->look.keys_only != NULL)
		return relmq__fail(err, RELMQ_ECONFIG, 0,
		    "%s: has only keys, but the other side has values; give values to both sides or to neither",
		    m->look.keys_only);
	phase_differs(&now, known ? m->ahead : NULL, &m->look.value_form, m->look.number);
	return known ? replace_ahead(m, &now, err) : note(m, &now, err);
}

static relmq_code compare_key(merge *m, relmq__error *err)
{
	const group *e = &m->expected, *f = &m->found;
	const relmq__check_row *row = e->count > 0 ? &e->first : &f->first;

	relmq_code rc = note_unseen(m, &row->key, err);
	if (rc != RELMQ_OK)
		return rc;

	bool known = m->ahead != NULL && relmq__check_same(&m->ahead->sort_key, &row->key);
	if (e->count == 1 && f->count == 1 &&
	    relmq__normal_form_equal(&m->look.value_form, &e->first.value, &f->first.value))
		return known ? note_agreement(m, err) : RELMQ_OK;
	return is_wanted(m->run->check->only, e->count, f->count) ? note_difference(m, row, known, err) : RELMQ_OK;
}

static relmq_code merge_lists(merge *m, relmq__supervision *supervision, relmq__error *err)
{
	relmq_code rc = take_lowest_key(m, err);
	for (uint64_t keys = 1; rc == RELMQ_OK && m->expected.count + m->found.count > 0; keys++) {
		rc = compare_key(m, err);
		if (rc == RELMQ_OK && keys % KEYS_PER_TICK == 0)
			rc = relmq__supervision_tick(
			    supervision, err, "look %d: %" PRIu64 " keys compared", m->look.number, keys);
		if (rc == RELMQ_OK)
			rc = take_lowest_key(m, err);
	}
	return rc == RELMQ_OK ? note_unseen(m, NULL, err) : rc;
}

/* Reads both sides once, and replaces the findings of `run`. */
static relmq_code take_look(
    const relmq__settings *s, relmq__check_result *run, relmq__supervision *supervision, relmq__error *err)
{
	merge m = { .look.number = ++run->looks, .run = run, .earlier = run->findings };

	memset(run->counts, 0, sizeof(run->counts));
	run->changing = 0;

	relmq_code rc = relmq__check_findings_new(&run->findings, s->reconcile.spill_directory, err);
	if (rc == RELMQ_OK && m.earlier != NULL)
		rc = relmq__check_findings_next(m.earlier, &m.ahead, err);
	if (rc == RELMQ_OK)
		rc = relmq__look_read(&m.look, s, run, supervision, err);
	if (rc == RELMQ_OK)
		rc = merge_lists(&m, supervision, err);

	relmq__look_free(&m.look);
	relmq__check_findings_free(m.earlier);
	return rc == RELMQ_OK ? relmq__check_findings_rewind(run->findings, err) : rc;
}

static uint64_t count_findings(const relmq__check_result *run)
{
	uint64_t sum = 0;
	for (int kind = 0; kind < RELMQ__CHECK_MOVING; kind++)
		sum += run->counts[kind];
	return sum;
}

static relmq_code wait_grace(const relmq__check_result *run, relmq__supervision *supervision, relmq__error *err)
{
	int64_t end_ms = relmq__now_ms() + run->check->grace_ms;
	relmq_code rc = RELMQ_OK;
	while (rc == RELMQ_OK) {
		int64_t left_ms = end_ms - relmq__now_ms();
		if (left_ms <= 0)
			break;

		(void) poll(NULL, 0, (int) relmq__min(left_ms, POLL_MS));
		rc = relmq__supervision_tick(supervision, err, "differences: %" PRIu64 "; %s look in %" PRId64 " s",
		    count_findings(run), run->looks == 1 ? "second" : "next", (left_ms + 999) / 1000);
	}
	return rc;
}

/* Marks a side as shrunk if it has lost over half of its rows since the first look, which saw `first`; `leaving` rows
 * may go in normal use. Differences may have gone with the lost rows. *usual is raised if the side would not count as
 * shrunk otherwise. */
static void note_loss(relmq__check_result *run, uint64_t first, uint64_t leaving, uint64_t now, uint64_t *usual)
{
	if (first <= leaving || 2 * now >= first - leaving)
		return;
	run->lost_rows = true;
	if (2 * now >= *usual)
		*usual = first;
}

relmq_code relmq__check_compare(
    const relmq__settings *s, relmq__check_result *run, relmq__supervision *supervision, relmq__error *err)
{
	relmq_code rc = take_look(s, run, supervision, err);

	const uint64_t expected = run->expected_rows, found = run->found_rows;
	const uint64_t withdrawn = relmq__min(run->changing, WITHDRAWN_MAX);
	const uint64_t surplus = run->counts[RELMQ__CHECK_EXTRA] + run->counts[RELMQ__CHECK_TWICE];

	while (rc == RELMQ_OK && run->changing > 0 && run->looks < LOOKS_MAX) {
		rc = wait_grace(run, supervision, err);
		if (rc == RELMQ_OK)
			rc = take_look(s, run, supervision, err);
	}
	relmq__progress_line_clear(&supervision->progress);

	if (rc != RELMQ_OK)
		return rc;

	note_loss(run, expected, withdrawn, run->expected_rows, &run->usual_expected);
	note_loss(run, found, withdrawn + surplus, run->found_rows, &run->usual_found);
	run->outcome = count_findings(run) > 0 ? RELMQ__CHECK_DIFFERS : RELMQ__CHECK_EQUAL;
	return RELMQ_OK;
}
