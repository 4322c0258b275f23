/* admin/trace/actions/results.c - finds what has become of the messages that an action has sent on their way again, and
 * stores each result that is final. README.md has the rules. */
#include <stdlib.h>
#include <string.h>

#include "admin/health/inspect/parts.h"
#include "admin/lookup/where.h"
#include "admin/trace/actions/actions.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/utf8.h"
#include "db/list.h"
#include "db/times.h"

enum { PAGE_ROWS = 1000, BUDGET_MS = 1000, FOLLOWED_ACTIONS = 200 };

constexpr int64_t followed_us = INT64_C(7) * 86400 * 1'000'000;

typedef struct touch { /* a message of the action that has no stored outcome */
	uint64_t row;
	int64_t
	    earlier_us; /* the start of the last action before this one that has the id, and no outcome for it; or 0 */
	int64_t later_us;    /* the start of the next action that has the id; or 0 */
	bool is_second;      /* the action has sent another copy with this id before */
	bool has_conflict;   /* since the action began, a copy with this id was parked for having another payload */
	int64_t edited_hash; /* of an edit: its new body's, in the form of relmq__where.payload_hash; or 0 */
	relmq__saga_state saga;
} touch;

typedef struct page {
	touch touches[PAGE_ROWS];
	relmq__where places[PAGE_ROWS]; /* one for each touch */
	size_t count;
} page;

/* --- the rules -------------------------------------------------------------------------------- */

static relmq__action_outcome outcome_of_saga(const touch *t)
{
	if (t->later_us != 0)
		return RELMQ__OUTCOME_LEFT;
	if (t->saga == RELMQ__SAGA_STUCK)
		return RELMQ__OUTCOME_FAILED;
	return t->saga > RELMQ__SAGA_STUCK ? RELMQ__OUTCOME_SUCCEEDED : RELMQ__OUTCOME_UNKNOWN;
}

/* An action on the outbox names no queue, so a message that has been sent is found in no table. */
static relmq__action_outcome outcome_of_row(const touch *t, const relmq__where *w)
{
	if (t->later_us != 0)
		return RELMQ__OUTCOME_LEFT;
	if (w->state == RELMQ__IS_UNKNOWN)
		return RELMQ__OUTCOME_SUCCEEDED;
	if (w->state == RELMQ__IS_ABANDONED)
		return RELMQ__OUTCOME_FAILED;
	return w->state == RELMQ__IS_REFUSED ? RELMQ__OUTCOME_RETRYING : RELMQ__OUTCOME_UNKNOWN;
}

/* For a message whose id was finished after the action began, with no parking and no other action in between. */
static relmq__action_outcome outcome_of_finished(const touch *t, const relmq__where *w)
{
	if (w->state != RELMQ__IS_DONE)
		return RELMQ__OUTCOME_LEFT;

	/* Two payloads have had the id, and the one that has run may be the sender's. An edited copy that still waits
	 * is no conflict yet, so the hashes are compared too. */
	const bool has_other_payload = t->edited_hash != 0 && w->payload_hash != 0 && t->edited_hash != w->payload_hash;
	if (t->has_conflict || has_other_payload)
		return RELMQ__OUTCOME_UNKNOWN;
	if (t->is_second)
		return RELMQ__OUTCOME_DONE_BEFORE;

	/* An earlier action has sent the id too, and no failure is recorded since. Either copy may have run. */
	if (w->attempted_us != 0 && t->earlier_us > w->attempted_us && t->earlier_us > w->parked_us)
		return RELMQ__OUTCOME_UNKNOWN;
	return w->is_duplicate ? RELMQ__OUTCOME_DUPLICATE : RELMQ__OUTCOME_SUCCEEDED;
}

static relmq__action_outcome outcome_of_message(const relmq__seen_action *a, const touch *t, const relmq__where *w)
{
	const bool is_finished = w->state >= RELMQ__IS_REPLACED;
	const int64_t finished_us = is_finished ? w->at_us : INT64_MAX;
	if (finished_us < a->began_us)
		return RELMQ__OUTCOME_DONE_BEFORE;

	/* Only what has happened between the action and the message's end counts. */
	const bool has_failed = w->attempted_us >= a->began_us;
	const bool was_parked = w->parked_us >= a->began_us && w->parked_us < finished_us;
	const bool was_taken_over = t->later_us != 0 && t->later_us < finished_us;
	const bool is_one_attempt = a->kind == RELMQ__ACT_RETRY_NOW;

	/* A failure is recorded for the id, so it proves only that one of the action's copies has failed. */
	if (t->is_second && (has_failed || was_parked))
		return RELMQ__OUTCOME_UNKNOWN;
	if (has_failed && (was_parked || was_taken_over || is_one_attempt))
		return RELMQ__OUTCOME_FAILED;
	if (was_taken_over) /* without a sign of this copy, the later action may have had another copy of the id */
		return was_parked || is_one_attempt ? RELMQ__OUTCOME_LEFT : RELMQ__OUTCOME_UNKNOWN;
	if (was_parked)
		return RELMQ__OUTCOME_FAILED;
	if (is_finished)
		return outcome_of_finished(t, w);
	return has_failed ? RELMQ__OUTCOME_RETRYING : RELMQ__OUTCOME_UNKNOWN;
}

static relmq__action_outcome outcome_of(const relmq__seen_action *a, const touch *t, const relmq__where *w)
{
	if (a->kind >= RELMQ__ACT_SAGA_RETRY)
		return outcome_of_saga(t);
	return a->kind >= RELMQ__ACT_RETRY ? outcome_of_row(t, w) : outcome_of_message(a, t, w);
}

/* --- reading ---------------------------------------------------------------------------------- */

enum { ROW, OUTCOME, SUBJECT, ID, EARLIER, LATER, IS_SECOND, EDITED_HASH, SAGA_STATE };

/* The other rows `o` that have the id of the row `t`, with their actions `a`. */
#define FROM_OTHERS                                                                                        \
	" FROM message_action o FORCE INDEX (msg_id) STRAIGHT_JOIN message_action a FORCE INDEX (PRIMARY)" \
	" ON a.id = o.action_id WHERE o.msg_id = t.msg_id AND o.subject = t.subject"
#define IF_OPEN(select) "IF(t.outcome IS NULL AND t.msg_id <> '', (" select "), NULL)"
#define BEGAN_US        RELMQ__TIMESTAMP_US("a.created_at")

/* The SQL condition for an action `a` that takes the same thing on as one of this kind. A resend is recorded as a
 * retry, and has only rows that were sent. */
static const char *rivals_of(relmq__action_kind kind)
{
	if (kind >= RELMQ__ACT_SAGA_RETRY)
		return "a.kind IN ('saga-retry', 'saga-skip', 'saga-undo')";
	if (kind >= RELMQ__ACT_RETRY)
		return "a.kind IN ('retry', 'redirect', 'skip') AND LOCATE('relmq resend', a.what) <> 1";
	return "a.kind IN ('replay', 'edit', 'drop', 'retry-now', 'park')";
}

static relmq_code select_page(
    relmq__db *db, const relmq__seen_action *a, int64_t limit, MYSQL_RES **rows, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__buf_adds(&sql, "SELECT t.id, t.outcome, t.subject, t.msg_id, ");
	relmq__buf_adds(&sql,
	    IF_OPEN("SELECT MAX(" BEGAN_US ")" FROM_OTHERS
	            " AND a.id < t.action_id AND a.kind IN ('replay', 'edit') AND o.outcome IS NULL") ", ");
	relmq__buf_addf(&sql,
	    IF_OPEN("SELECT MIN(%s)" FROM_OTHERS " AND a.id > t.action_id AND a.done > 0 AND %s") ", ", BEGAN_US,
	    rivals_of(a->kind));
	relmq__buf_adds(&sql, IF_OPEN("SELECT 1" FROM_OTHERS " AND a.id = t.action_id AND o.id < t.id LIMIT 1") ", ");
	relmq__buf_adds(&sql,
	    a->kind == RELMQ__ACT_EDIT ? "CAST(CONV(LEFT(SHA2(t.new_body, 256), 16), 16, 10) AS UNSIGNED) >> 1, "
	                               : "NULL, ");
	relmq__buf_adds(&sql,
	    a->kind >= RELMQ__ACT_SAGA_RETRY
	        ? "(SELECT state FROM message_saga s WHERE s.id = t.msg_id AND s.name = t.subject)"
	        : "NULL");
	relmq__buf_addf(&sql,
	    " FROM message_action t FORCE INDEX (action_id) WHERE t.action_id = %llu AND t.id > %lld"
	    " ORDER BY t.id LIMIT %lld",
	    (unsigned long long) a->id, (long long) a->since.read_to, (long long) limit);

	relmq_code code = relmq__db_ask(db, &sql, rows, err);
	relmq__buf_free(&sql);
	return code;
}

/* Counts the stored outcomes, and puts the other messages into `p`, which borrows from `rows`. */
static void take_rows(relmq__seen_action *a, MYSQL_RES *rows, page *p)
{
	p->count = 0;
	for (MYSQL_ROW row; p->count < PAGE_ROWS && (row = mysql_fetch_row(rows)) != NULL;) {
		const int64_t stored = relmq__field_number(row[OUTCOME]);
		const size_t id_len = mysql_fetch_lengths(rows)[ID];
		a->since.read_to = relmq__field_number(row[ROW]);

		if (stored > 0 && stored < RELMQ__OUTCOME_RETRYING)
			a->since.of[stored]++;
		if (stored > 0 || id_len == 0)
			continue;

		p->touches[p->count] = (touch){ .row = (uint64_t) a->since.read_to,
			.earlier_us = relmq__field_number(row[EARLIER]),
			.later_us = relmq__field_number(row[LATER]),
			.is_second = row[IS_SECOND] != NULL,
			.edited_hash = relmq__field_number(row[EDITED_HASH]),
			.saga = (relmq__saga_state) relmq__field_number(row[SAGA_STATE]) };
		p->places[p->count++] = (relmq__where){ .id = row[ID], .id_len = id_len, .queue = row[SUBJECT] };
	}
}

/* A conflict is recorded under the id ID/conflict-HASH, in which a long ID is cut: see records/message/conflict.c. */
#define CONFLICT_MARK "/conflict-"
enum { CONFLICT_SUFFIX_BYTES = sizeof(CONFLICT_MARK) - 1 + 16, CONFLICT_STEM_MAX = 255 - CONFLICT_SUFFIX_BYTES };

static size_t conflict_stem_length(const relmq__where *w)
{
	return relmq__utf8_cut(w->id, w->id_len, CONFLICT_STEM_MAX);
}

/* Sets `has_conflict` for the page's messages that are done. Each id is one range of the index. */
static relmq_code find_conflicts(relmq__db *db, const relmq__seen_action *a, page *p, relmq__error *err)
{
	relmq__buf sql = { 0 }, bound = { 0 };
	MYSQL_RES *rows = NULL;

	relmq__buf_addf(&sql,
	    "SELECT msg_id, queue FROM message_failure FORCE INDEX (msg_id) WHERE %s >= %lld AND (FALSE",
	    RELMQ__TIMESTAMP_US("failed_at"), (long long) a->began_us);
	for (const relmq__where *w = p->places; w < p->places + p->count; w++) {
		if (w->state != RELMQ__IS_DONE)
			continue;

		relmq__buf_reset(&bound);
		relmq__buf_add(&bound, w->id, conflict_stem_length(w));
		relmq__buf_adds(&bound, CONFLICT_MARK "g"); /* sorts behind every hex digit */
		if (bound.failed)
			break;
		relmq__buf_adds(&sql, " OR msg_id BETWEEN ");
		relmq__sql_bytes(&sql, bound.data, bound.len - 1);
		relmq__buf_adds(&sql, " AND ");
		relmq__sql_bytes(&sql, bound.data, bound.len);
	}
	relmq__buf_addf(&sql, ") AND LENGTH(msg_id) > %d", CONFLICT_SUFFIX_BYTES);
	sql.failed = sql.failed || bound.failed;

	relmq_code code = relmq__db_ask(db, &sql, &rows, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		const size_t stem_len = mysql_fetch_lengths(rows)[0] - CONFLICT_SUFFIX_BYTES;
		for (size_t i = 0; i < p->count; i++) {
			const relmq__where *w = &p->places[i];
			const bool is_its_id =
			    conflict_stem_length(w) == stem_len && memcmp(w->id, row[0], stem_len) == 0;
			if (is_its_id && row[1] != NULL && strcmp(w->queue, row[1]) == 0)
				p->touches[i].has_conflict = true;
		}
	}

	mysql_free_result(rows);
	relmq__buf_free(&bound);
	relmq__buf_free(&sql);
	return code;
}

/* Counts the outcomes of the next page of the action's messages or sagas, and stores those that are final. */
static void read_page(const relmq__finder *f, relmq__seen_action *a, page *p)
{
	relmq__error ignored; /* what cannot be read stays unknown, and a read-only database stores nothing */
	MYSQL_RES *rows = NULL;
	relmq__buf final = { 0 };
	const int64_t limit = RELMQ_FAIL_NUMBER("action.result_rows", PAGE_ROWS);

	relmq_code code = select_page(f->db, a, limit, &rows, &ignored);
	if (code == RELMQ_OK)
		take_rows(a, rows, p);
	if (code == RELMQ_OK && a->kind < RELMQ__ACT_SAGA_RETRY)
		code = relmq__where_find(f, p->places, p->count, a->kind >= RELMQ__ACT_RETRY, &ignored);
	if (code == RELMQ_OK && a->kind < RELMQ__ACT_RETRY && p->count > 0)
		code = find_conflicts(f->db, a, p, &ignored);

	for (size_t i = 0; code == RELMQ_OK && i < p->count; i++) {
		const relmq__action_outcome outcome = outcome_of(a, &p->touches[i], &p->places[i]);
		if (outcome == RELMQ__OUTCOME_UNKNOWN)
			continue;

		a->since.of[outcome]++;
		if (outcome != RELMQ__OUTCOME_RETRYING) {
			relmq__list_row(&final);
			relmq__list_number(&final, p->touches[i].row);
			relmq__list_number(&final, outcome);
		}
	}

	if (code != RELMQ_OK || (int64_t) mysql_num_rows(rows) < limit)
		a->since.read_to = -1;
	if (final.len > 0 && !f->db->read_only)
		(void) relmq__action_store_outcomes(f->db, a->id, &final, &ignored);

	relmq__buf_free(&final);
	mysql_free_result(rows);
}

/* What became of a message at another destination is not in the rows of its queue. An action that was not
 * completed has results only if it records a message after sending it. An edit records it before. */
static bool has_results(const relmq__seen_action *a)
{
	const bool is_elsewhere = a->kind <= RELMQ__ACT_EDIT && strstr(a->what, " --to ") != NULL;
	if (a->state == RELMQ__ACTION_RUNNING || !relmq__action_sends(a->kind) || is_elsewhere)
		return false;
	return a->state == RELMQ__ACTION_DONE || a->kind == RELMQ__ACT_REPLAY || a->kind == RELMQ__ACT_RETRY_NOW;
}

/* The actions take turns, so that a large one does not use up the time of the others. */
void relmq__actions_read_results(relmq__db *db, const relmq__settings *s, relmq__seen_action *actions, size_t count)
{
	relmq__error ignored;
	int64_t deadline_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(BUDGET_MS);
	if (relmq__inspect_limit(db, RELMQ_FAIL_PATIENT(BUDGET_MS), &ignored) != RELMQ_OK)
		return;

	/* With a table left out, a wrong outcome could be stored. */
	relmq__finder finder;
	page *p = calloc(1, sizeof(*p));
	relmq_code code = relmq__finder_open(&finder, db, s, &ignored);
	if (code == RELMQ_OK)
		code = relmq__finder_require_all(&finder, &ignored);

	for (bool more = code == RELMQ_OK && p != NULL; more;) {
		more = false;
		for (relmq__seen_action *a = actions; a < actions + count && relmq__now_ms() < deadline_ms; a++) {
			if (!has_results(a) || a->since.read_to < 0)
				continue;
			read_page(&finder, a, p);
			more = true;
		}
	}

	free(p);
	relmq__finder_free(&finder);
	(void) relmq__inspect_limit(db, 0, &ignored);
}

void relmq__actions_follow(relmq__db *db, const relmq__settings *s, int64_t clock_us)
{
	relmq__error ignored;
	size_t count = 0;
	relmq__seen_action *newest = calloc(FOLLOWED_ACTIONS, sizeof(*newest));
	if (newest == NULL)
		return;

	if (relmq__actions_read(db, INT64_MAX, newest, FOLLOWED_ACTIONS, &count, &ignored) != RELMQ_OK)
		count = 0;
	while (count > 0 && clock_us - newest[count - 1].seen_us > followed_us)
		count--;

	if (count > 0)
		relmq__actions_read_results(db, s, newest, count);
	free(newest);
}
