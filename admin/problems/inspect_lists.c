/* admin/problems/inspect_lists.c - counts a queue's messages in message_deferred. Without a broker, these counts take
 * the place of the broker's. The table may have millions of rows, so each statement reads a bounded range of an
 * index. */
#include "admin/problems/parts.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "db/literal.h"
#include "records/deferred_row.h"
#include "schema/migrate.h"

enum {
	ENTRIES_MAX = 100000,  /* entries of the index `due` that one count reads */
	FIRST_ROWS_MAX = 2000, /* first rows of lists that are read for one queue; all queues share FIRST_ROWS_ALL */
	FIRST_ROWS_LEAST = 100,
	FIRST_ROWS_ALL = 20000,
	HELD_MAX = 10000,
	FULL_COUNTS_MS = 250, /* after this time the counts end at RELMQ__ROWS_SAMPLED */
	ALL_MS = 2500         /* after this time no further queue is counted */
};

#define ROWS_OF(columns) "SELECT " columns " FROM message_deferred FORCE INDEX (due) WHERE consumer = %s AND "
#define COUNT_OF(rows)   "(SELECT COUNT(*) FROM (" rows ") AS sample)"
/* The failed ones among the first rows of a queue's lists, as `f`. The rows that are due last are read first. */
#define FIRST_ROWS                                                                                   \
	"(" ROWS_OF("position, attempts") "next_attempt_at IS NOT NULL"                              \
	                                  " ORDER BY next_attempt_at DESC LIMIT %d) s"               \
	                                  " STRAIGHT_JOIN message_deferred f FORCE INDEX (position)" \
	                                  " ON s.attempts > 0 AND f.position = s.position"
#define BEHIND_IT     "b.consumer = f.consumer AND b.business_key = f.business_key AND b.position > f.position"
#define FIRST_FAILURE "(SELECT first_failed_at FROM message_failure WHERE consumer = f.consumer AND msg_id = f.msg_id)"
#define HAS_EXCHANGE  RELMQ__SQL_DEFERRED_HAS_EXCHANGE("headers")
#define HELD_SINCE    RELMQ__EPOCH_US("GREATEST(f.created_at, COALESCE(%s, f.created_at))")

typedef struct reading {
	relmq__db *db;
	const relmq__snapshot *s;
	bool has_failures; /* message_failure can be read */
	int first_rows;    /* how many lists' first rows are read for each queue */
	relmq__buf name, sql;
} reading;

/* --- which broker ------------------------------------------------------------------- */

/* Whether the oldest row of message_deferred is left from a time without a broker. Only an append without a broker adds
 * the header with the message's exchange. */
static const char select_left[] = "SELECT created_at <= (SELECT changed_at FROM relmq_broker WHERE id = 1)"
                                  " AND " HAS_EXCHANGE " FROM message_deferred ORDER BY position LIMIT 1";

static relmq_code read_choice(relmq__db *db, relmq__snapshot *s, int64_t *left, relmq_error *err)
{
	relmq_code code = relmq__broker_row_read(db, &s->choice.row, err);
	if (code != RELMQ_OK || !s->choice.row.chosen)
		return code;
	code = relmq__db_number(
	    db, 0, &s->choice.changed_us, err, "SELECT " RELMQ__EPOCH_US("changed_at") " FROM relmq_broker");
	return code == RELMQ_OK ? relmq__db_number(db, 0, left, err, "%s", select_left) : code;
}

void relmq__inspect_choice(relmq__db *db, relmq__snapshot *s)
{
	relmq_error err = RELMQ_ERROR_INIT;
	int64_t left = 0;
	(void) relmq__known_set(&s->choice.part, read_choice(db, s, &left, &err), &err);
	s->uses_lists =
	    s->uses_lists || left != 0 || (s->choice.row.chosen && s->choice.row.broker == RELMQ__BROKER_NONE);
}

/* --- the counts --------------------------------------------------------------------- */

enum { DUE, LATER, BEHIND, RUNNING, HELD, COUNTS };

/* Only a list's first row has a time: that of its next attempt, or the end of its lease. */
static void write_counts(reading *r, int most)
{
	const char *name = r->name.data;
	relmq__buf_reset(&r->sql);
	relmq__buf_addf(&r->sql, "SELECT " COUNT_OF(ROWS_OF("1") "next_attempt_at <= NOW(6) LIMIT %d"), name, most);
	relmq__buf_addf(&r->sql, ", " COUNT_OF(ROWS_OF("1") "next_attempt_at > NOW(6) LIMIT %d"), name, most);
	relmq__buf_addf(&r->sql, ", " COUNT_OF(ROWS_OF("1") "next_attempt_at IS NULL LIMIT %d"), name, most);
	relmq__buf_addf(&r->sql,
	    ", (SELECT SUM(starts > 0) FROM (" ROWS_OF("starts") "next_attempt_at > NOW(6)"
	                                                         " ORDER BY next_attempt_at LIMIT %d) AS sample)",
	    name, r->first_rows);
	relmq__buf_addf(&r->sql,
	    ", " COUNT_OF("SELECT 1 FROM " FIRST_ROWS " STRAIGHT_JOIN message_deferred b FORCE INDEX (PRIMARY)"
	                  " ON " BEHIND_IT " LIMIT %d"),
	    name, r->first_rows, most < HELD_MAX ? most : HELD_MAX);
}

/* Turns the sampled counts `n` into amounts. If the sample is too small to tell which rows are held behind a failed
 * first row, no row behind any first row counts as waiting. */
static void take_counts(relmq__seen_lists *out, const int64_t n[COUNTS], int most, int first_rows)
{
	int64_t seen = relmq__earlier(most, first_rows);
	bool cut = n[HELD] >= (most < HELD_MAX ? most : HELD_MAX) || (n[BEHIND] > n[HELD] && n[LATER] >= seen);
	int64_t next_in_line = cut || n[BEHIND] < n[HELD] ? 0 : n[BEHIND] - n[HELD];
	out->waiting = (relmq__amount){ n[DUE] + next_in_line, cut || n[DUE] >= most || n[BEHIND] >= most };
	out->running = (relmq__amount){ n[RUNNING], n[RUNNING] >= first_rows };
	out->retrying = (relmq__amount){ n[LATER] > n[RUNNING] ? n[LATER] - n[RUNNING] : 0, n[LATER] >= most };
	out->held = (relmq__amount){ n[HELD], cut };
	out->all_first_rows = n[DUE] + n[LATER] < seen;
}

static relmq_code count(reading *r, relmq__seen_lists *out, int most, relmq_error *err)
{
	MYSQL_RES *res = NULL;
	int64_t numbers[COUNTS] = { 0 };
	write_counts(r, most);
	relmq_code code = relmq__db_ask(r->db, &r->sql, &res, err);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	for (int i = 0; row != NULL && i < COUNTS; i++)
		numbers[i] = relmq__field_number(row[i]);
	mysql_free_result(res);
	take_counts(out, numbers, most, r->first_rows);
	return code;
}

/* A key is held from the first failure of its first row, which may have waited long before that. A failed message in a
 * list of its own holds no key. */
static relmq_code find_held_key(reading *r, relmq__seen_queue *q, relmq_error *err)
{
	bool holds_keys =
	    q->consumer != NULL ? q->consumer->on_retry == RELMQ__RETRY_HOLD_KEY : q->row != NULL && q->row->holds_keys;
	relmq__buf_reset(&r->sql);
	relmq__buf_addf(&r->sql,
	    "SELECT 1, " HELD_SINCE " AS since, f.msg_id, f.business_key, COALESCE(f.reason, 'no reason given')"
	    " FROM " FIRST_ROWS " WHERE (%d AND f.business_key <> f.msg_id)"
	    " OR (SELECT 1 FROM message_deferred b FORCE INDEX (PRIMARY) WHERE " BEHIND_IT " LIMIT 1)"
	    " ORDER BY since LIMIT 1",
	    r->has_failures ? FIRST_FAILURE : "NULL", r->name.data, r->first_rows, holds_keys);
	return relmq__inspect_messages(r->db, &r->sql, &q->held, err);
}

/* Finds a message that failed before "hold_key" was set, and so has left its key's list. The header x-relmq-key is
 * looked for as AMQP encodes it. */
static relmq_code find_passed_retry(reading *r, relmq__seen_queue *q, relmq_error *err)
{
	if (r->s->settings->broker != RELMQ__BROKER_NONE || q->row == NULL || !q->row->holds_keys)
		return RELMQ_OK;
	relmq__buf_reset(&r->sql);
	relmq__buf_addf(&r->sql,
	    "SELECT 1, 0, f.msg_id, f.business_key, '' FROM " FIRST_ROWS
	    " WHERE f.business_key IN (f.msg_id, CONCAT(LEFT(f.msg_id, 254), '" RELMQ__DEFERRED_OWN_LIST "'))"
	    " AND LOCATE('x-relmq-key', f.headers) > 0"
	    " AND LOCATE(CONCAT('x-relmq-keyS', X'000000', CHAR(LENGTH(f.business_key)), f.business_key), f.headers) = 0"
	    " LIMIT 1",
	    r->name.data, r->first_rows);
	return relmq__inspect_messages(r->db, &r->sql, &q->retrying, err);
}

static relmq_code read_queue(reading *r, relmq__seen_queue *q, int64_t spent_ms, relmq_error *err)
{
	if (!r->s->progress.known)
		return relmq__fail(err, RELMQ_EDB, 0, "%s", r->s->progress.why);
	if (q->progress.deferred.count == 0) {
		q->lists.all_first_rows = true;
		return RELMQ_OK;
	}
	if (spent_ms >= RELMQ_FAIL_PATIENT(ALL_MS))
		return relmq__fail(err, RELMQ_EDB, 0, "reading message_deferred took too long");
	relmq__buf_reset(&r->name);
	relmq__sql_bytes(&r->name, q->inbox, strlen(q->inbox));
	if (r->name.failed)
		return relmq__fail_nomem(err);
	relmq_code code =
	    count(r, &q->lists, spent_ms < RELMQ_FAIL_PATIENT(FULL_COUNTS_MS) ? ENTRIES_MAX : RELMQ__ROWS_SAMPLED, err);
	if (code != RELMQ_OK && relmq__db_took_too_long(err))
		code = count(r, &q->lists, RELMQ__ROWS_SAMPLED, err);
	if (code != RELMQ_OK || !r->s->uses_lists)
		return code;
	code = find_passed_retry(r, q, err);
	return code == RELMQ_OK ? find_held_key(r, q, err) : code;
}

static int first_rows_of_each(const relmq__snapshot *s)
{
	const relmq__seen_queue *q;
	int with_many = 0;
	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++)
		with_many += q->progress.deferred.count >= RELMQ__ROWS_SAMPLED;
	int share = with_many > 0 ? FIRST_ROWS_ALL / with_many : FIRST_ROWS_MAX;
	return share > FIRST_ROWS_MAX ? FIRST_ROWS_MAX : share > FIRST_ROWS_LEAST ? share : FIRST_ROWS_LEAST;
}

void relmq__inspect_lists(relmq__db *db, relmq__snapshot *s)
{
	relmq_error err = RELMQ_ERROR_INIT;
	reading r = { .db = db, .s = s, .first_rows = first_rows_of_each(s) };
	relmq__seen_queue *q;
	int64_t began_ms = relmq__now_ms();
	if (s->uses_lists && s->oldest_deferred_us != -1 &&
	    relmq__schema_has(db, "message_failure", "state", &r.has_failures, &err) != RELMQ_OK)
		r.has_failures = false;
	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++) {
		(void) relmq__known_set(&q->lists.part, read_queue(&r, q, relmq__now_ms() - began_ms, &err), &err);
		if (s->uses_lists)
			q->held.part = q->lists.part;
	}
	relmq__buf_free(&r.name);
	relmq__buf_free(&r.sql);
}

/* --- in the place of a broker ------------------------------------------------------- */

/* Fills in the broker's facts when there is no broker. Each process that reports a queue is its consumer. There are no
 * tiers and no partitions, and nothing is parked outside message_parked. */
static void stand_in(const relmq__snapshot *s, relmq__seen_queue *q)
{
	const relmq__known *part = !s->reports.known ? &s->reports : &q->lists.part;
	q->work.exists = true;
	q->work.state = part->known ? RELMQ__QUEUE_COUNTED : RELMQ__QUEUE_UNKNOWN;
	(void) snprintf(q->work.why, sizeof(q->work.why), "%s", part->why);
	if (q->lists.part.known)
		q->ready = q->work.ready = q->lists.waiting.count;
	if (s->reports.known)
		q->work.consumers = q->report != NULL ? (int64_t) q->report->live : 0;
	q->consumers = q->work.consumers;
	q->parking.state = RELMQ__QUEUE_COUNTED;
	q->parking.ready = q->parking.consumers = 0;
	q->tier_count = 0;
	q->layout = (relmq__layout){ .count = 1, .wanted = 1 };
	q->late.part = q->retrying.part = s->tables;
}

void relmq__inspect_without_broker(relmq__snapshot *s)
{
	relmq__seen_queue *q;
	s->broker.known = true;
	s->layouts = s->tables;
	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++)
		stand_in(s, q);
}
