/* admin/health/inspect/database.c - reads the tables. Uses the database's clock, and short index ranges wherever a
 * table may be large. A part that cannot be read leaves the other parts known. */
#include <stdlib.h>

#include "admin/health/inspect/parts.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "base/minmax.h"
#include "db/literal.h"
#include "db/times.h"
#include "outbox/backlog.h"
#include "outbox/indexes.h"
#include "outbox/status.h"
#include "schema/migrate.h"

#define CREATED_US RELMQ__EPOCH_US("created_at")
#define UPDATED_US RELMQ__EPOCH_US("updated_at")
#define PARKED_US  RELMQ__EPOCH_US("parked_at")

enum {
	LOCK_WAIT_S = 5,
	STATEMENT_MS = 1000,
	TABLE_MS = 1000, /* after this time a table is not asked about further queues */
	DESTINATIONS_MAX = 20,
	OLDEST_ROWS = 100
};

/* --- the outbox --------------------------------------------------------------------- */

/* SQL for the earliest time at which a FAILED row can have been refused first: the last refusal, less the back-off of
 * the row's attempts, with their jitter and the scans' pauses. */
static void add_first_refusal(relmq__buf *sql, const relmq__publisher_settings *p)
{
	relmq__buf_adds(sql, UPDATED_US);
	for (size_t i = 0; i < p->retry_delay_count; i++)
		relmq__buf_addf(sql, " - %lld * LEAST(GREATEST(CAST(retry_count AS SIGNED) - %zu, 0), %lld)",
		    (long long) (p->retry_delays_ms[i] * 6 / 5 + p->poll_max_ms) * 1000, i + 1,
		    i + 1 < p->retry_delay_count ? 1 : (long long) p->max_attempts);
}

/* SQL for the time since which a FAILED row fails. That is the row's creation, unless the first refusal came over a
 * minute later, as for a scheduled message. */
static void add_failing_since(relmq__buf *sql, const relmq__publisher_settings *p)
{
	relmq__buf_adds(sql, "IF(" CREATED_US " + 60000000 < ");
	add_first_refusal(sql, p);
	relmq__buf_adds(sql, ", ");
	add_first_refusal(sql, p);
	relmq__buf_adds(sql, ", " CREATED_US ")");
}

static relmq_code read_rows(relmq__db *db, int status, const char *since, relmq__seen_rows *out, relmq__error *err)
{
	enum { EXCHANGE, ROUTING_KEY, ROWS, SINCE, REASON, HAS_DELAY, MSG_ID };
	MYSQL_RES *res = NULL;

	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT exchange, routing_key, COUNT(*), MIN(since), COALESCE(MAX(last_error), ''), MAX(has_delay),"
	    " MIN(msg_id) FROM (SELECT exchange, routing_key, msg_id, %s AS since, last_error, " RELMQ__ROW_HAS_DELAY
	    " AS has_delay"
	    " FROM message_outbox FORCE INDEX (%s)"
	    " WHERE status = %d ORDER BY next_retry_at LIMIT %d) AS sample"
	    " GROUP BY exchange, routing_key ORDER BY 3 DESC, 1, 2",
	    since, relmq__index_to_force(db, RELMQ__INDEX_DUE), status, RELMQ__ROWS_SAMPLED);
	if (code != RELMQ_OK)
		return code;

	int64_t rows = 0;
	out->items = calloc(DESTINATIONS_MAX, sizeof(*out->items));
	for (MYSQL_ROW row;
	     out->items != NULL && out->count < DESTINATIONS_MAX && (row = mysql_fetch_row(res)) != NULL;) {
		relmq__seen_destination *d = &out->items[out->count++];
		relmq__field_name(&d->exchange, res, row, EXCHANGE);
		relmq__field_name(&d->routing_key, res, row, ROUTING_KEY);
		relmq__field_name(&d->msg_id, res, row, MSG_ID);
		d->rows = relmq__field_number(row[ROWS]);
		d->since_us = relmq__field_number(row[SINCE]);
		relmq__report_copy_text(d->reason, sizeof(d->reason), row[REASON]);
		d->has_delay = relmq__field_number(row[HAS_DELAY]) > 0;
		rows += d->rows;
	}
	out->capped = rows == RELMQ__ROWS_SAMPLED || mysql_num_rows(res) > out->count;

	mysql_free_result(res);
	return out->items != NULL ? RELMQ_OK : relmq__fail_nomem(err);
}

static void read_refused_rows(relmq__db *db, relmq__snapshot *s)
{
	relmq__error err = {};
	relmq__buf since = { 0 };

	add_failing_since(&since, &s->settings->publisher);
	relmq_code code =
	    since.failed ? relmq__fail_nomem(&err) : read_rows(db, RELMQ__FAILED, since.data, &s->failed, &err);
	(void) relmq__known_set(&s->failed.part, code, &err);

	code = read_rows(db, RELMQ__ABANDONED, UPDATED_US, &s->abandoned, &err);
	(void) relmq__known_set(&s->abandoned.part, code, &err);

	relmq__buf_free(&since);
}

static bool may_hold_rows(const relmq__snapshot *s)
{
	for (size_t i = 0; i < s->relays.count; i++)
		if (json_array_size(json_object_get(s->relays.items[i].report, "breakers")) > 0)
			return true;
	return s->failed.count > 0 || s->locked_id > 0;
}

/* Finds the lock's holder only for the outbox row that has been locked longest, because each search takes 0.3 s. */
static void find_lock_holder(relmq__db *db, relmq__snapshot *s)
{
	int64_t longest_ms = s->settings->alerts.rows_locked_ms;

	for (size_t i = 0; s->relays.part.known && i < s->relays.count; i++) {
		const relmq__seen_relay *relay = &s->relays.items[i];
		int64_t ms = relmq__seen_relay_number(relay, "locked", "oldest_ms");
		if (relmq__seen_relay_number(relay, "locked", "rows") > 0 && ms >= longest_ms) {
			longest_ms = ms;
			s->locked_id = relmq__seen_relay_number(relay, "locked", "id");
		}
	}

	if (s->locked_id > 0)
		relmq__lock_holder_find(db, (uint64_t) s->locked_id, &s->lock_holder);
}

/* --- the messages of a queue -------------------------------------------------------- */

/* Writes a statement that selects (count, since, msg_id, key, reason), and returns the place for its result. */
typedef relmq__seen_messages *select_fn(relmq__buf *sql, relmq__seen_queue *q, const relmq__settings *settings);

static relmq__seen_messages *select_parked(relmq__buf *sql, relmq__seen_queue *q, const relmq__settings *settings)
{
	int64_t enough = settings->alerts.parked_messages;
	relmq__sql_addf(sql,
	    "SELECT n, " PARKED_US ", msg_id, business_key, reason FROM"
	    " (SELECT COUNT(*) AS n, MIN(id) AS oldest FROM"
	    " (SELECT id FROM message_parked WHERE replayed_at IS NULL AND queue = %s:bytes"
	    " LIMIT %lld) AS sample) AS counted JOIN message_parked ON id = oldest",
	    q->name, (long long) (relmq__max(enough, RELMQ__ROWS_SAMPLED)));
	return &q->parked;
}

/* Selects the queue's oldest row of message_deferred. No index has a queue's rows by age, and other queues may have
 * millions of older ones. So unless the queue has one of the table's oldest rows, its part of the index `due` is read.
 * If that part is long, only the first row of each key counts. */
static relmq__seen_messages *select_held(relmq__buf *sql, relmq__seen_queue *q, const relmq__settings *settings)
{
	(void) settings;
	relmq__sql_addf(sql,
	    "SELECT 1, " CREATED_US ", msg_id, business_key, COALESCE(reason, '')"
	    " FROM message_deferred FORCE INDEX (position) WHERE position = COALESCE((SELECT MIN(position) FROM"
	    " (SELECT position, consumer FROM message_deferred FORCE INDEX (position) ORDER BY position LIMIT %d) oldest"
	    " WHERE consumer = %s:bytes"
	    "), (SELECT MIN(position) FROM message_deferred FORCE INDEX (due) WHERE consumer = %s:bytes%s",
	    OLDEST_ROWS, q->inbox, q->inbox,
	    q->progress.deferred.count < RELMQ__ROWS_SAMPLED ? "))" : " AND next_attempt_at IS NOT NULL))");
	return &q->held;
}

static const relmq__sought_rows parked_rows = { "message_parked USE INDEX (queue)", "queue", "TRUE" };

/* A queue that has none of `rows` is not asked for. */
static void read_for_each_queue(
    relmq__db *db, relmq__snapshot *s, const char *table, const relmq__sought_rows *rows, select_fn *write_select)
{
	int64_t deadline_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(TABLE_MS);
	const char **with_rows = relmq__inspect_sift(db, s, rows);
	size_t count = s->queue_count + (write_select == select_parked ? s->other_count : 0);

	for (size_t i = 0; i < count; i++) {
		relmq__error err = {};
		relmq__buf sql = { 0 };
		relmq__seen_queue *q = relmq__snapshot_queue(s, i);
		relmq__seen_messages *out = write_select(&sql, q, s->settings);
		relmq_code code;

		if (with_rows != NULL && with_rows[i] == NULL)
			code = RELMQ_OK;
		else if (relmq__now_ms() >= deadline_ms)
			code = relmq__fail(&err, RELMQ_EDB, 0, "reading %s took too long", table);
		else
			code = relmq__inspect_messages(db, &sql, out, &err);

		if (code != RELMQ_OK && relmq__reports_remedy(&err) != NULL)
			code = relmq__fail(&err, RELMQ_ESCHEMA, 0,
			    "%s cannot be read: run `relmq migrate`, and check the account's rights", table);
		(void) relmq__known_set(&out->part, code, &err);
		relmq__buf_free(&sql);
	}

	free(with_rows);
}

/* --- the whole ---------------------------------------------------------------------- */

static relmq_code read_basics(relmq__db *db, relmq__snapshot *s, relmq__error *err)
{
	static const char deferred[] =
	    "SELECT " RELMQ__AGE_US("created_at") " FROM message_deferred ORDER BY position LIMIT 1";

	relmq_code code = relmq__schema_check_version(db, false, err);
	s->wrong_schema = code == RELMQ_ESCHEMA;
	if (code == RELMQ_OK)
		code = relmq__backlog_measure(db, &s->oldest_ready_us, &s->clock_us, err);
	if (code == RELMQ_OK)
		code = relmq__inspect_relays(db, s, err);
	if (code == RELMQ_OK)
		code = relmq__db_number(db, -1, &s->oldest_deferred_us, err, "%s", deferred);
	return code == RELMQ_OK ? relmq__inspect_limit(db, RELMQ_FAIL_PATIENT(STATEMENT_MS), err) : code;
}

/* Compares the tables with the schema. `basics` is why read_basics() failed, if it did. Unless the schema may be the
 * cause, the comparison would only fail in the same way. */
static void read_schema(relmq__db *db, relmq__snapshot *s, const relmq__error *basics)
{
	relmq__error err = {};
	bool schema_differs = basics->native == ER_NO_SUCH_TABLE || basics->native == ER_BAD_FIELD_ERROR ||
	    basics->native == RELMQ__ER_NO_SUCH_INDEX;

	s->schema = s->tables;
	if (!s->tables.known && !s->wrong_schema && !schema_differs)
		return;

	(void) relmq__known_set(&s->schema, relmq__schema_compare(db, &relmq__versions, &s->differences, &err), &err);
	s->tables_differ = !s->tables.known &&
	    (schema_differs ? s->differences.count > 0 : relmq__differences_foreign(&s->differences) != NULL);
}

static void read_server_settings(relmq__db *db, relmq__snapshot *s)
{
	relmq__error err = {};

	relmq_code code = relmq__server_verify(db, &err);
	if (code == RELMQ_ESCHEMA)
		(void) relmq__fit_text(s->durability.unfit, sizeof(s->durability.unfit), "%s", err.text);

	if (code == RELMQ_OK || code == RELMQ_ESCHEMA)
		code = relmq__unsafe_settings_read(db, &s->durability.unsafe, &err);
	(void) relmq__known_set(&s->durability.part, code, &err);
}

static void read_parts(relmq__db *db, relmq__snapshot *s)
{
	relmq__error err = {};

	s->relays.part.known = true;
	(void) relmq__known_set(&s->reports, relmq__reports_read(db, &s->consumers, &err), &err);

	if (s->read_only)
		s->durability.part = s->relays.part = s->reports =
		    (relmq__known){ .why = "no program can report to a read-only database" };
	else
		read_server_settings(db, s);

	(void) relmq__known_set(&s->all_queues, relmq__inspect_others(db, s, &err), &err);
	relmq__seen_queue *q;
	for (size_t n = 0; (q = relmq__snapshot_queue(s, n)) != NULL; n++)
		q->report = relmq__reports_find(&s->consumers, q->name);

	(void) relmq__known_set(&s->progress, relmq__inspect_progress(db, s, &err), &err);
	(void) relmq__known_set(&s->all_losses, relmq__losses_read(db, &s->losses, &err), &err);
	relmq_code code = relmq__bindings_read(db, s->settings, &s->bindings, &err);
	(void) relmq__known_set(&s->all_bindings, s->bindings.unreadable ? RELMQ_OK : code, &err);
	relmq__inspect_choice(db, s);
	read_refused_rows(db, s);

	read_for_each_queue(db, s, "message_parked", &parked_rows, select_parked);
	if (!s->uses_lists)
		read_for_each_queue(db, s, "message_deferred", &relmq__any_deferred_row, select_held);
	relmq__inspect_deferred(db, s);

	if (!relmq__without_broker(s)) {
		relmq__inspect_layouts(db, s);
		relmq__inspect_homes(db, s);
	}

	(void) relmq__known_set(&s->sagas.part, relmq__inspect_sagas(db, s, &err), &err);
	relmq__inspect_audit(db, s);
	relmq__inspect_adoptions(db, s);
	relmq__inspect_actions(db, s);
	relmq__inspect_alerts(db, s);
	relmq__inspect_processes(db, s);
	relmq__inspect_checks(db, s);

	if (may_hold_rows(s))
		relmq__inspect_holders(db, s);
	find_lock_holder(db, s);
	if (s->oldest_ready_us >= s->settings->alerts.rows_old_ms * 1000 && may_hold_rows(s))
		s->oldest_unheld_us = relmq__inspect_oldest_unheld(db, s);
}

void relmq__inspect_database(relmq__snapshot *s, relmq__counting counting)
{
	relmq__db db;
	relmq__error err = {};

	relmq_code code = relmq__db_open_any(&db, &s->settings->mysql, LOCK_WAIT_S, false, &err);
	s->database_at = db.hosts;
	s->read_only = db.read_only;
	s->no_session = code != RELMQ_OK && relmq__db_too_many_sessions(&err);
	if (code != RELMQ_OK && relmq__db_refuses_login(&err))
		s->database_login = relmq__inspect_refusal(
		    relmq__db_refuses_password(&err), s->settings->mysql.password_file, s->settings->mysql.credential);

	if (relmq__known_set(&s->database, code, &err))
		code = read_basics(&db, s, &err);
	(void) relmq__known_set(&s->tables, code, &err);

	read_schema(&db, s, &err);
	if (s->tables.known) {
		read_parts(&db, s);
		if (counting != RELMQ__COUNT_NOTHING)
			relmq__inspect_counts(&db, s, counting);
	} else {
		s->relays.part = s->reports = s->failed.part = s->abandoned.part = s->sagas.part = s->tables;
		s->all_queues = s->progress = s->all_losses = s->all_bindings = s->choice.part = s->tables;
		s->undelivered.part = s->processes.part = s->durability.part = s->tables;
		relmq__inspect_audit(NULL, s);
		s->cut_short.part = s->unfinished.part = s->broken.part = s->stalled.part = s->layouts = s->tables;
		for (size_t i = 0; i < s->queue_count; i++)
			s->queues[i].parked.part = s->queues[i].held.part = s->queues[i].deferred.part = s->tables;
		for (size_t i = 0; i < s->check_count; i++)
			s->checks[i].part = s->tables;
	}

	relmq__db_close(&db);
}
