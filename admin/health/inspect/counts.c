/* admin/health/inspect/counts.c - counts whole tables, as far as half a second allows.
 *
 * Sent rows and finished ids are kept for days, and monitoring asks every few seconds. So only a short history is
 * counted, and the size of a long one comes from InnoDB's statistics. */
#include <strings.h>

#include "admin/health/inspect/parts.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "base/minmax.h"
#include "db/literal.h"
#include "outbox/status.h"
#include "records/message/inbox.h"

enum { BUDGET_MS = 500, SAGAS_MS = 250 /* the sagas' share of BUDGET_MS */, SAMPLED_MANY = 100 * RELMQ__ROWS_SAMPLED };
enum : int64_t { SHORT_HISTORY = 20000 /* rows, which are counted in about 10 ms */, NEWEST_IDS = 100 };
enum { SIFTED_LEAST = 4 /* queues */ };

#define IS_PROCESSING "state = " RELMQ__SQL_INBOX_PROCESSING
#define OUTBOX_ROWS   "SELECT COUNT(*) FROM message_outbox WHERE status = "

relmq_code relmq__inspect_limit(relmq__db *db, int64_t ms, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    db->is_mariadb ? "SET SESSION max_statement_time = %lld / 1000" : "SET SESSION max_execution_time = %lld",
	    (long long) ms);
}

const char **relmq__inspect_sift(relmq__db *db, const relmq__snapshot *s, const relmq__sought_rows *rows)
{
	relmq__error ignored;
	const relmq__seen_queue *q;
	size_t count = s->queue_count + s->other_count;
	const char **names = count >= SIFTED_LEAST ? calloc(count, sizeof(*names)) : NULL;
	if (names == NULL)
		return NULL;

	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++)
		names[i] = strcmp(rows->column, "consumer") == 0 ? q->inbox : q->name;

	if (relmq__sift(db, rows, names, count, &ignored) == RELMQ_OK)
		return names;
	free(names);
	return NULL;
}

relmq_code relmq__inspect_messages(relmq__db *db, const relmq__buf *sql, relmq__seen_messages *out, relmq__error *err)
{
	enum { COUNT, SINCE, MSG_ID, KEY, REASON };
	MYSQL_RES *res = NULL;

	relmq_code code = relmq__db_ask(db, sql, &res, err);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	if (row != NULL) {
		out->count = relmq__field_number(row[COUNT]);
		out->since_us = relmq__field_number(row[SINCE]);
		relmq__field_name(&out->msg_id, res, row, MSG_ID);
		relmq__field_name(&out->key, res, row, KEY);
		relmq__report_copy_text(out->reason, sizeof(out->reason), row[REASON]);
	}

	mysql_free_result(res);
	return code;
}

/* The result of a statement; NULL: it failed, or took too long. */
static MYSQL_RES *ask_before(relmq__db *db, const char *sql, int64_t deadline_ms, relmq__counts *counts)
{
	MYSQL_RES *res = NULL;
	relmq__error err = {};
	int64_t limit_ms = (deadline_ms - relmq__now_ms()) * 3 / 4;
	if (limit_ms <= 0)
		return NULL;

	relmq_code code = relmq__inspect_limit(db, limit_ms, &err);
	if (code == RELMQ_OK)
		code = relmq__db_askf(db, &res, &err, "%s", sql);

	if (code != RELMQ_OK && !relmq__db_took_too_long(&err) && counts->error[0] == '\0')
		(void) relmq__fit_text(counts->error, sizeof(counts->error), "%s", err.text);
	return res;
}

/* `out` has room for each column of the result. */
static void count_before(relmq__db *db, const char *sql, int64_t deadline_ms, int64_t *out, relmq__counts *counts)
{
	MYSQL_RES *res = ask_before(db, sql, deadline_ms, counts);
	MYSQL_ROW row = res != NULL ? mysql_fetch_row(res) : NULL;
	for (unsigned i = 0; row != NULL && i < mysql_num_fields(res); i++)
		out[i] = relmq__field_number(row[i]);
	mysql_free_result(res);
}

/* --- the history -------------------------------------------------------------------- */

/* Counts the rows that `select` gives, up to `most`, and adds to *ones those whose value is 1. COUNT() over a LIMIT
 * would copy each row into a temporary table, and read it again. */
static int64_t sample(
    relmq__db *db, const char *select, int64_t most, int64_t deadline_ms, int64_t *ones, relmq__counts *counts)
{
	relmq__buf sql = { 0 };

	relmq__buf_addf(&sql, "%s LIMIT %lld", select, (long long) most);
	MYSQL_RES *res = sql.failed ? NULL : ask_before(db, sql.data, deadline_ms, counts);
	int64_t rows = res != NULL ? (int64_t) mysql_num_rows(res) : RELMQ__UNCOUNTED;

	for (MYSQL_ROW row; res != NULL && (row = mysql_fetch_row(res)) != NULL;)
		*ones += relmq__field_number(row[0]);

	mysql_free_result(res);
	relmq__buf_free(&sql);
	return rows;
}

/* InnoDB's estimate of a table's rows. EXPLAIN has the current one; MySQL caches information_schema for a day. */
static int64_t estimate(relmq__db *db, const char *table, int64_t deadline_ms, relmq__counts *counts)
{
	char sql[96];
	int64_t rows = RELMQ__UNCOUNTED;

	(void) snprintf(sql, sizeof(sql), "EXPLAIN FORMAT=TRADITIONAL SELECT 1 FROM %s", table);
	MYSQL_RES *res = ask_before(db, sql, deadline_ms, counts);
	MYSQL_ROW row = res != NULL ? mysql_fetch_row(res) : NULL;

	for (unsigned i = 0; row != NULL && i < mysql_num_fields(res); i++)
		if (row[i] != NULL && strcasecmp(mysql_fetch_field_direct(res, i)->name, "rows") == 0)
			rows = relmq__field_number(row[i]);

	mysql_free_result(res);
	return rows;
}

typedef struct history {
	const char *table, *select;
	int64_t other_rows; /* of the table, which `select` does not give */
	int64_t rows, ones; /* as sample() finds them */
	bool is_estimated;  /* then `ones` is a lower bound */
} history;

/* The first rows are always read, because the statistics lag behind a table that has been emptied. */
static void measure(relmq__db *db, history *h, int64_t deadline_ms, relmq__counts *counts)
{
	h->rows = sample(db, h->select, RELMQ__ROWS_SAMPLED + 1, deadline_ms, &h->ones, counts);
	if (h->rows <= RELMQ__ROWS_SAMPLED)
		return;

	int64_t all = h->other_rows < 0 ? RELMQ__UNCOUNTED : estimate(db, h->table, deadline_ms, counts);
	if (all < 0) {
		h->rows = RELMQ__UNCOUNTED;
		return;
	}

	int64_t guess = all - h->other_rows, most = 2 * SHORT_HISTORY; /* the guess can be off by half */
	if (guess <= SHORT_HISTORY) {
		h->ones = 0;
		h->rows = sample(db, h->select, most + 1, deadline_ms, &h->ones, counts);
	}

	h->is_estimated = guess > SHORT_HISTORY || h->rows > most;
	h->rows = h->is_estimated && guess > h->rows ? guess : h->rows;
}

/* Call after the other states are counted: many SENT rows are estimated as the rest of the table. */
static void count_sent(relmq__db *db, int64_t deadline_ms, relmq__counts *counts)
{
	history h = { .table = "message_outbox",
		.select = "SELECT 1 FROM message_outbox WHERE status = " RELMQ__SQL_SENT };

	for (int status = RELMQ__PENDING; status <= RELMQ__SCHEDULED && h.other_rows >= 0; status++)
		if (status != RELMQ__SENT)
			h.other_rows =
			    counts->outbox[status] < 0 ? RELMQ__UNCOUNTED : h.other_rows + counts->outbox[status];

	measure(db, &h, deadline_ms, counts);
	counts->outbox[RELMQ__SENT] = h.rows;
	counts->sent_is_estimated = h.is_estimated;
}

/* No index has the inbox's rows by state. An id in process has no time yet, or is among its queue's newest. */
static int64_t find_processing(relmq__db *db, relmq__snapshot *s, int64_t deadline_ms)
{
	static const char *const ends[] = { "IS NULL", "IS NOT NULL ORDER BY processed_at DESC" };
	int64_t found = 0;
	const relmq__seen_queue *q;

	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++) {
		bool is_first = true; /* queues can share a name in the inbox */
		for (size_t earlier = 0; earlier < i; earlier++)
			is_first = is_first && strcmp(relmq__snapshot_queue(s, earlier)->inbox, q->inbox) != 0;

		for (size_t end = 0; is_first && end < sizeof(ends) / sizeof(ends[0]); end++) {
			relmq__buf sql = { 0 };
			relmq__sql_addf(&sql,
			    "SELECT " IS_PROCESSING
			    " FROM message_inbox IGNORE INDEX (PRIMARY) WHERE consumer = %s:bytes"
			    " AND processed_at %s",
			    q->inbox, ends[end]);
			if (!sql.failed)
				(void) sample(db, sql.data, NEWEST_IDS, deadline_ms, &found, &s->counts);
			relmq__buf_free(&sql);
		}
	}

	return found;
}

static void count_inbox(relmq__db *db, relmq__snapshot *s, int64_t deadline_ms)
{
	history h = { .table = "message_inbox", .select = "SELECT " IS_PROCESSING " FROM message_inbox" };
	measure(db, &h, deadline_ms, &s->counts);
	if (h.rows < 0)
		return;

	int64_t newest = h.is_estimated ? find_processing(db, s, deadline_ms) : 0;
	int64_t processing = relmq__max(newest, h.ones);
	s->counts.inbox[0] = h.rows > processing ? h.rows - processing : 0;
	s->counts.inbox[1] = processing;
	s->counts.inbox_is_estimated = h.is_estimated;
}

/* --- the whole ---------------------------------------------------------------------- */

static void count_sagas(relmq__db *db, relmq__snapshot *s, relmq__saga_state state, int64_t deadline_ms)
{
	for (size_t i = 0; i < s->sagas.count; i++) {
		relmq__seen_kind *kind = &s->sagas.items[i];
		relmq__buf sql = { 0 };

		relmq__sql_addf(&sql,
		    "SELECT COUNT(*) FROM message_saga FORCE INDEX (state) WHERE state = %d AND name = %s:bytes",
		    (int) state, kind->name);
		if (state >= RELMQ__SAGA_DONE)
			relmq__buf_adds(&sql, " AND state_at > NOW(6) - INTERVAL 1 HOUR");

		if (!sql.failed)
			count_before(db, sql.data, deadline_ms, &kind->counts[state], &s->counts);
		relmq__buf_free(&sql);
	}
}

/* Whether message_deferred is so long that counting it would only use up the time of the other counts. */
static bool has_long_lists(const relmq__snapshot *s)
{
	const relmq__seen_queue *q;
	int64_t sampled = 0;

	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++) {
		sampled += q->progress.deferred.count;
		if ((s->uses_lists &&
		        (q->deferred.of[RELMQ__DEFERRED_WAITING].cut || q->deferred.of[RELMQ__DEFERRED_RETRYING].cut ||
		            q->deferred.of[RELMQ__DEFERRED_SERVICE].cut)) ||
		    sampled >= SAMPLED_MANY)
			return true;
	}
	return false;
}

void relmq__inspect_counts(relmq__db *db, relmq__snapshot *s, relmq__counting counting)
{
	relmq__counts *counts = &s->counts;
	/* The counts that are usually small come first, and each count leaves time for those after it. */
	static const relmq__saga_state saga_states[] = { RELMQ__SAGA_STUCK, RELMQ__SAGA_UNDOING, RELMQ__SAGA_UNDONE,
		RELMQ__SAGA_RUNNING, RELMQ__SAGA_DONE };
	const struct {
		const char *sql;
		int64_t *out;
	} all[] = {
		{ OUTBOX_ROWS RELMQ__SQL_FAILED, &counts->outbox[RELMQ__FAILED] },
		{ OUTBOX_ROWS RELMQ__SQL_ABANDONED, &counts->outbox[RELMQ__ABANDONED] },
		{ "SELECT COUNT(DISTINCT business_key) FROM message_outbox WHERE status = " RELMQ__SQL_FAILED
		  " AND OCTET_LENGTH(business_key) > 0",
		    &counts->held_keys },
		{ "SELECT SUM(replay_at IS NULL), COUNT(replay_at) FROM message_parked WHERE replayed_at IS NULL",
		    counts->parked },
		{ "SELECT COUNT(*) FROM message_deferred", &counts->deferred },
		{ "SELECT COUNT(DISTINCT consumer, business_key) FROM message_deferred", &counts->deferred_keys },
		{ OUTBOX_ROWS RELMQ__SQL_SCHEDULED, &counts->outbox[RELMQ__SCHEDULED] },
		{ OUTBOX_ROWS RELMQ__SQL_PENDING, &counts->outbox[RELMQ__PENDING] },
	};

	int64_t deadline_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(BUDGET_MS);
	int64_t sagas_deadline_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(SAGAS_MS);

	for (size_t i = 0; i < sizeof(saga_states) / sizeof(saga_states[0]) && s->sagas.part.known; i++)
		count_sagas(db, s, saga_states[i], sagas_deadline_ms);

	bool counts_rows = !has_long_lists(s), counts_lists = counts_rows && counting == RELMQ__COUNT_ALL;
	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
		if ((counts_rows || all[i].out != &counts->deferred) &&
		    (counts_lists || all[i].out != &counts->deferred_keys))
			count_before(db, all[i].sql, deadline_ms, all[i].out, counts);

	count_sent(db, deadline_ms, counts);
	if (counting != RELMQ__COUNT_ALL)
		return;

	count_inbox(db, s, deadline_ms);
}
