/* admin/health/inspect/deferred.c - counts a queue's rows of message_deferred by their state, and finds the key that
 * is held longest. The table may have millions of rows, so each statement reads a bounded range of an index. */
#include "admin/health/inspect/parts.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "db/literal.h"
#include "db/times.h"
#include "records/waiting/deferred_row.h"
#include "schema/migrate.h"

enum {
	ENTRIES_MAX = 100000,  /* entries of the index `due` that one count reads */
	FIRST_ROWS_MAX = 2000, /* first rows of lists that are read for one queue; all queues share FIRST_ROWS_ALL */
	FIRST_ROWS_LEAST = 100,
	FIRST_ROWS_ALL = 20000,
	FEW_ROWS = 100, /* a queue with fewer rows is counted row by row, however late it is */
	HELD_MAX = 10000,
	SEARCH_FACTOR = 10,   /* a search for one row reads this many times as many first rows as a count */
	FULL_COUNTS_MS = 250, /* after this time the counts end at RELMQ__ROWS_SAMPLED */
	ALL_MS = 2500         /* after this time no further queue is counted */
};

#define ROWS_OF(columns) "SELECT " columns " FROM message_deferred FORCE INDEX (due) WHERE consumer = %s AND "
#define COUNT_OF(rows)   "(SELECT COUNT(*) FROM (" rows ") AS sample)"
#define IS_DUE           "next_attempt_at <= NOW(6)"
#define IS_LATER         "next_attempt_at > NOW(6)"
#define AS_FIRST_ROWS    " s STRAIGHT_JOIN message_deferred f FORCE INDEX (position) ON f.position = s.position"
#define POSITIONS        ROWS_OF("position")
#define PLACEHOLDERS     POSITIONS "next_attempt_at = " RELMQ__SQL_NEVER_DUE
/* Those of a queue's first rows that hold their keys, as `f`. The rows that are due last are read first. */
#define HOLDERS_IN(range) "(" POSITIONS range " ORDER BY next_attempt_at DESC LIMIT %d)" AS_FIRST_ROWS " AND %s"
#define HOLDERS           HOLDERS_IN("next_attempt_at IS NOT NULL")
#define UNPARKED_HOLDERS  HOLDERS_IN("next_attempt_at < " RELMQ__SQL_NEVER_DUE)
/* The other rows of those keys, and since when a key is held. */
#define ROWS_OF_KEY   " message_deferred d FORCE INDEX (PRIMARY) "
#define HAS_ITS_KEY   "d.consumer = f.consumer AND d.business_key = f.business_key"
#define BEHIND_IT     HAS_ITS_KEY " AND d.position > f.position"
#define FIRST_FAILURE "(SELECT first_failed_at FROM message_failure WHERE consumer = f.consumer AND msg_id = f.msg_id)"
#define HELD_SINCE    RELMQ__EPOCH_US("GREATEST(f.created_at, COALESCE(%s, %s, f.created_at))")

typedef struct reading {
	relmq__db *db;
	const relmq__snapshot *s;
	bool is_prepared;  /* the next three members are set */
	bool has_failures; /* message_failure can be read */
	relmq__deferred_sql deferred;
	int first_rows_share, first_rows; /* how many first rows are read for a long queue, and for this one */
	relmq__buf name, sql;
} reading;

/* --- the counts --------------------------------------------------------------------- */

/* The columns for read_states(). The format takes the SQL of the state, of outage_since and of failing_since. */
#define STATE_COLUMNS "SELECT %s, COUNT(*), COUNT(%s), " RELMQ__EPOCH_US("MIN(%s)")

enum { KINDS = RELMQ__DEFERRED_PLACEHOLDER + 1 }; /* of row: the states, and placeholders */

/* Runs r->sql. Adds the count of each state to `n`, and notes in `out` whether rows are in an outage, and since
 * when. */
static relmq_code read_states(reading *r, int64_t n[KINDS], relmq__deferred_counts *out, relmq__error *err)
{
	enum { STATE, COUNT, IN_OUTAGE, FAILING_US };
	MYSQL_RES *res = NULL;
	relmq_code code = relmq__db_ask(r->db, &r->sql, &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		uint64_t state = (uint64_t) relmq__field_number(row[STATE]) % KINDS;
		n[state] += relmq__field_number(row[COUNT]);

		if (relmq__field_number(row[IN_OUTAGE]) > 0) {
			out->in_outage = true;
			if (state != RELMQ__DEFERRED_RETRYING && state != RELMQ__DEFERRED_HELD)
				out->waits_at_no_cost = true;
		}

		int64_t failing_us = relmq__field_number(row[FAILING_US]);
		if (failing_us != 0 && (out->failing_us == 0 || failing_us < out->failing_us))
			out->failing_us = failing_us;
	}
	mysql_free_result(res);
	return code;
}

static relmq_code count_each_row(reading *r, relmq__deferred_counts *out, relmq__error *err)
{
	int64_t n[KINDS] = { 0 };

	relmq__buf_reset(&r->sql);
	relmq__buf_addf(&r->sql,
	    STATE_COLUMNS " FROM (SELECT MIN(position) AS position FROM message_deferred FORCE INDEX (due)"
	                  " WHERE consumer = %s GROUP BY business_key)" AS_FIRST_ROWS " STRAIGHT_JOIN" ROWS_OF_KEY
	                  "ON " HAS_ITS_KEY "%s WHERE " RELMQ__SQL_IS_COUNTED " GROUP BY 1",
	    r->deferred.state, r->deferred.outage_since, r->deferred.failing_since, r->name.data,
	    RELMQ__SQL_JOIN_INBOX);

	relmq_code code = read_states(r, n, out, err);
	for (int state = 0; state < KINDS; state++)
		out->of[state] = (relmq__amount){ .count = n[state] };
	return code;
}

enum { DUE, LATER, BEHIND, HELD, RANGES };

/* Counts the three ranges of the index `due`, and the held rows. Only a list's first row has a time. */
static relmq_code count_ranges(reading *r, int most, int64_t n[RANGES], relmq__error *err)
{
	MYSQL_RES *res = NULL;
	const char *name = r->name.data;

	relmq__buf_reset(&r->sql);
	relmq__buf_addf(&r->sql, "SELECT " COUNT_OF(POSITIONS IS_DUE " LIMIT %d"), name, most);
	relmq__buf_addf(&r->sql, ", " COUNT_OF(POSITIONS IS_LATER " LIMIT %d"), name, most);
	relmq__buf_addf(&r->sql, ", " COUNT_OF(POSITIONS "next_attempt_at IS NULL LIMIT %d"), name, most);
	relmq__buf_addf(&r->sql,
	    ", " COUNT_OF("SELECT 1 FROM " HOLDERS " STRAIGHT_JOIN" ROWS_OF_KEY "ON " BEHIND_IT " LIMIT %d"), name,
	    r->first_rows, r->deferred.holds_key, relmq__min(most, HELD_MAX));

	relmq_code code = relmq__db_ask(r->db, &r->sql, &res, err);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	for (int i = 0; i < RANGES; i++)
		n[i] = row != NULL ? relmq__field_number(row[i]) : 0;
	mysql_free_result(res);
	return code;
}

static void select_first_rows(reading *r, const char *range, const char *direction, int64_t limit)
{
	relmq__buf_addf(&r->sql,
	    STATE_COLUMNS " FROM (" POSITIONS "%s ORDER BY next_attempt_at %s LIMIT %lld)" AS_FIRST_ROWS " GROUP BY 1",
	    r->deferred.first_state, r->deferred.outage_since, r->deferred.failing_since, r->name.data, range,
	    direction, (long long) limit);
}

/* Adds the `rows` of a range of first rows to the counts. Of a long range only the two ends are read, where consumers
 * take rows and put them back. The rows between count as the state that most of those have. */
static relmq_code count_first_rows(
    reading *r, const char *range, relmq__amount rows, relmq__deferred_counts *out, relmq__error *err)
{
	int64_t n[KINDS] = { 0 }, read = relmq__min(rows.count, r->first_rows);
	int commonest = RELMQ__DEFERRED_WAITING;

	if (rows.count == 0)
		return RELMQ_OK;

	relmq__buf_reset(&r->sql);
	select_first_rows(r, range, "ASC", read - read / 2);
	relmq__buf_adds(&r->sql, " UNION ALL ");
	select_first_rows(r, range, "DESC", read / 2);

	relmq_code code = read_states(r, n, out, err);
	for (int state = 0; state < KINDS; state++) {
		out->of[state].count += n[state];
		commonest = n[state] > n[commonest] ? state : commonest;
	}

	out->of[commonest].count += rows.count - read;
	out->of[commonest].cut |= rows.cut;
	return code;
}

/* For a long queue. Reads no row of message_inbox, so one row counts as running for each key that a consumer has taken.
 * If too few first rows were read to tell which rows are held, no row behind any first row counts as waiting. */
static relmq_code count_by_index(reading *r, relmq__deferred_counts *out, int most, relmq__error *err)
{
	int64_t n[RANGES], seen = relmq__min(most, r->first_rows);

	memset(out->of, 0, sizeof(out->of));
	relmq_code code = count_ranges(r, most, n, err);
	const relmq__amount due = { n[DUE], n[DUE] >= most }, later = { n[LATER], n[LATER] >= most };

	if (code == RELMQ_OK)
		code = count_first_rows(r, IS_DUE, due, out, err);
	if (code == RELMQ_OK)
		code = count_first_rows(r, IS_LATER, later, out, err);

	out->estimated = n[DUE] + n[LATER] >= seen;
	bool missed_holders = n[LATER] >= seen || out->of[RELMQ__DEFERRED_SERVICE].count >= seen;
	bool cut = n[HELD] >= relmq__min(most, HELD_MAX) || (n[BEHIND] > n[HELD] && missed_holders);

	out->of[RELMQ__DEFERRED_HELD] = (relmq__amount){ n[HELD], cut };
	out->of[RELMQ__DEFERRED_WAITING].count += cut || n[BEHIND] < n[HELD] ? 0 : n[BEHIND] - n[HELD];
	out->of[RELMQ__DEFERRED_WAITING].cut |= cut || n[BEHIND] >= most;
	return code;
}

static relmq_code count_behind_parked(reading *r, relmq__deferred_counts *out, int most, relmq__error *err)
{
	int64_t n = 0;
	relmq_code code = relmq__db_number(r->db, 0, &n, err,
	    "SELECT " COUNT_OF(
	        "SELECT 1 FROM message_deferred f FORCE INDEX (due) STRAIGHT_JOIN" ROWS_OF_KEY "ON " BEHIND_IT
	        " WHERE f.consumer = %s AND " RELMQ__SQL_IS_PLACEHOLDER("f") " LIMIT %d"),
	    r->name.data, most);

	out->behind_parked = (relmq__amount){ n, n >= most };
	return code;
}

static relmq_code count(reading *r, relmq__seen_queue *q, bool has_time, relmq__error *err)
{
	const bool is_short = q->progress.deferred.count < (has_time ? RELMQ__ROWS_SAMPLED : FEW_ROWS);
	r->first_rows = is_short ? RELMQ__ROWS_SAMPLED : r->first_rows_share;
	relmq_code code = is_short ? count_each_row(r, &q->deferred, err)
	                           : count_by_index(r, &q->deferred, has_time ? ENTRIES_MAX : RELMQ__ROWS_SAMPLED, err);
	if (code != RELMQ_OK && (relmq__db_took_too_long(err) || err->native == ER_TABLEACCESS_DENIED_ERROR))
		code = count_by_index(r, &q->deferred, RELMQ__ROWS_SAMPLED, err);

	if (code == RELMQ_OK && q->deferred.of[RELMQ__DEFERRED_PLACEHOLDER].count > 0)
		code = count_behind_parked(r, &q->deferred, has_time ? HELD_MAX : RELMQ__ROWS_SAMPLED, err);
	return code;
}

/* --- leased rows -------------------------------------------------------------------- */

/* A process has a row in relmq_lease before it takes a long lease, and a kill leaves that row. Short leases end within
 * seconds, so their rows are due soon in any case. */
static bool may_have_long_leases(reading *r)
{
	relmq__error ignored;
	int64_t any = 0;
	relmq_code code = relmq__db_number(r->db, 0, &any, &ignored, "SELECT 1 FROM relmq_lease LIMIT 1");
	return code != RELMQ_OK || any != 0;
}

/* A leased row needs a consumer: its owner, or the next one if the owner was killed. The counts miss such a row if its
 * message is done, or if it lies among many retries, because no index tells a lease from a retry's delay. */
static relmq_code find_leased_row(reading *r, relmq__deferred_counts *out, bool has_time, relmq__error *err)
{
	if (out->of[RELMQ__DEFERRED_WAITING].count > 0 || out->of[RELMQ__DEFERRED_RUNNING].count > 0)
		return RELMQ_OK;
	if (out->estimated && !may_have_long_leases(r))
		return RELMQ_OK;

	int64_t found = 1;
	int most = has_time ? r->first_rows * SEARCH_FACTOR : r->first_rows;
	relmq_code code = relmq__db_number(r->db, 0, &found, err,
	    "SELECT MAX(starts) > 0 OR COUNT(*) > %d FROM (" ROWS_OF("starts") IS_LATER
	    " AND next_attempt_at < " RELMQ__SQL_NEVER_DUE " LIMIT %d) AS sample",
	    most, r->name.data, most + 1);

	out->may_hide_work = code != RELMQ_OK || found != 0;
	return code != RELMQ_OK && relmq__db_took_too_long(err) ? RELMQ_OK : code;
}

/* --- single messages ---------------------------------------------------------------- */

/* A key is held from the first failure of its first row, which may have waited long before that. A failed message in a
 * list of its own holds no key. A key that a parked message holds belongs to the problem `parked`. */
static relmq_code find_held_key(reading *r, relmq__seen_queue *q, relmq__error *err)
{
	bool holds_keys =
	    q->consumer != NULL ? q->consumer->on_retry == RELMQ__RETRY_HOLD_KEY : q->row != NULL && q->row->holds_keys;

	relmq__buf_reset(&r->sql);
	relmq__buf_addf(&r->sql,
	    "SELECT 1, " HELD_SINCE " AS since, f.msg_id, f.business_key, COALESCE(f.reason, 'not tried yet')"
	    " FROM " UNPARKED_HOLDERS " AND (f.attempts > 0 OR %s IS NOT NULL)"
	    " WHERE (%d AND NOT " RELMQ__SQL_IN_OWN_LIST ")"
	    " OR (SELECT 1 FROM" ROWS_OF_KEY "WHERE " BEHIND_IT " LIMIT 1)"
	    " ORDER BY since LIMIT 1",
	    r->has_failures ? FIRST_FAILURE : "NULL", r->deferred.outage_since, r->name.data, r->first_rows,
	    r->deferred.holds_key, r->deferred.outage_since, holds_keys);

	return relmq__inspect_messages(r->db, &r->sql, &q->held, err);
}

/* Finds a placeholder whose parked message a DELETE has taken away. The problem `parked` no longer covers its key. A
 * consumer frees that key, so one is needed if
 * there is such a placeholder, or if there are too many placeholders to compare. */
static relmq_code find_left_placeholder(reading *r, relmq__seen_queue *q, relmq__error *err)
{
	int most = r->first_rows * SEARCH_FACTOR;
	int64_t unread = 0;

	relmq__buf_reset(&r->sql);
	relmq__buf_addf(&r->sql,
	    "SELECT 1, %s, f.msg_id, f.business_key,"
	    " 'it is no longer parked, and only a consumer lets its key go on'"
	    " FROM (" PLACEHOLDERS " LIMIT %d)" AS_FIRST_ROWS
	    " WHERE (SELECT 1 FROM message_parked p WHERE p.id = f.parked_id AND p.placeholder = f.position"
	    " AND p.replayed_at IS NULL) IS NULL LIMIT 1",
	    RELMQ__EPOCH_US("f.created_at"), r->name.data, most);

	relmq_code code = relmq__inspect_messages(r->db, &r->sql, &q->held, err);
	if (code == RELMQ_OK)
		code = relmq__db_number(r->db, 0, &unread, err, PLACEHOLDERS " LIMIT 1 OFFSET %d", r->name.data, most);

	if (q->held.count > 0 || unread != 0)
		q->deferred.may_hide_work = true;
	return code;
}

/* Finds a message that failed before "hold_key" was set, and so is not in its key's list. */
static relmq_code find_passed_retry(reading *r, relmq__seen_queue *q, relmq__error *err)
{
	if (q->row == NULL || !q->row->holds_keys)
		return RELMQ_OK;

	relmq__buf_reset(&r->sql);
	relmq__buf_addf(&r->sql,
	    "SELECT 1, 0, f.msg_id, f.business_key, '' FROM " HOLDERS " WHERE " RELMQ__SQL_IN_OWN_LIST
	    " AND LOCATE('x-relmq-key', f.headers) > 0 LIMIT 1",
	    r->name.data, r->first_rows, r->deferred.holds_key);

	return relmq__inspect_messages(r->db, &r->sql, &q->passed_retry, err);
}

/* --- all queues --------------------------------------------------------------------- */

static relmq_code prepare(reading *r, relmq__error *err)
{
	relmq_code code = relmq__deferred_sql_make(r->db, &r->deferred, err);

	if (code == RELMQ_OK && r->s->uses_lists)
		code = relmq__schema_has(r->db, "message_failure", "state", &r->has_failures, err);
	r->is_prepared = code == RELMQ_OK;
	return code;
}

/* False also for a message that has no key, and has not failed. */
static bool is_in_own_list(const relmq__seen_messages *m)
{
	return m->key.len > 0 && m->key.text[m->key.len - 1] == RELMQ__DEFERRED_OWN_LIST[0] &&
	    m->key.len <= m->msg_id.len + 1 && memcmp(m->key.text, m->msg_id.text, m->key.len - 1) == 0;
}

static relmq_code read_queue(reading *r, relmq__seen_queue *q, int64_t spent_ms, relmq__error *err)
{
	if (!r->s->progress.known)
		return relmq__fail(err, RELMQ_EDB, 0, "%s", r->s->progress.why);
	if (q->progress.deferred.count == 0)
		return RELMQ_OK;
	if (spent_ms >= RELMQ_FAIL_PATIENT(ALL_MS))
		return relmq__fail(err, RELMQ_EDB, 0, "reading message_deferred took too long");

	relmq__buf_reset(&r->name);
	relmq__sql_bytes(&r->name, q->inbox, strlen(q->inbox));
	if (r->name.failed)
		return relmq__fail_nomem(err);

	bool has_time = spent_ms < RELMQ_FAIL_PATIENT(FULL_COUNTS_MS);
	relmq_code code = r->is_prepared ? RELMQ_OK : prepare(r, err);
	if (code == RELMQ_OK)
		code = count(r, q, has_time, err);
	if (code == RELMQ_OK)
		code = find_leased_row(r, &q->deferred, has_time, err);
	if (code == RELMQ_OK)
		code = find_passed_retry(r, q, err);

	/* With a broker, the queue's oldest row stands for the held keys, unless that may wait for a parked message, or
	 * is a retry that holds no key. */
	bool has_placeholders = q->deferred.of[RELMQ__DEFERRED_PLACEHOLDER].count > 0;
	if (code != RELMQ_OK || (!r->s->uses_lists && !has_placeholders && !is_in_own_list(&q->held)))
		return code;

	q->held = (relmq__seen_messages){ .part = q->held.part };
	if (has_placeholders)
		code = find_left_placeholder(r, q, err);
	if (code == RELMQ_OK && q->held.count == 0)
		code = find_held_key(r, q, err);
	return code;
}

static int first_rows_of_each(const relmq__snapshot *s)
{
	const relmq__seen_queue *q;
	int with_many = 0;
	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++)
		with_many += q->progress.deferred.count >= RELMQ__ROWS_SAMPLED;

	int share = with_many > 0 ? FIRST_ROWS_ALL / with_many : FIRST_ROWS_MAX;
	if (share > FIRST_ROWS_MAX)
		return FIRST_ROWS_MAX;
	return relmq__max(share, FIRST_ROWS_LEAST);
}

void relmq__inspect_deferred(relmq__db *db, relmq__snapshot *s)
{
	relmq__error err = {};
	reading r = { .db = db, .s = s, .first_rows_share = first_rows_of_each(s) };
	relmq__seen_queue *q;
	int64_t began_ms = relmq__now_ms();

	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++) {
		(void) relmq__known_set(&q->deferred.part, read_queue(&r, q, relmq__now_ms() - began_ms, &err), &err);
		if (s->uses_lists)
			q->held.part = q->deferred.part;
	}

	relmq__buf_free(&r.name);
	relmq__buf_free(&r.sql);
}
