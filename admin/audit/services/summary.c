/* admin/audit/services/summary.c - writes the summary of this service. Nothing in it comes from another service, so two
 * services that list each other cause no loop. */
#include "admin/audit/services/summary.h"

#include <string.h>

#include "admin/health/inspect/parts.h"
#include "base/failpoint.h"
#include "outbox/status.h"
#include "json/write.h"

enum { ROWS = 5000, NEWEST_ROWS = 1000 /* read in each inspection, also at rest */, STATEMENT_MS = 1000 };

static const char *vhost_of(const relmq__settings *s)
{
	return s->broker == RELMQ__BROKER_NONE ? "" : s->rabbitmq.vhost;
}

/* A name in the outbox may be any bytes, which JSON would lengthen. */
static void add_name(relmq__buf *out, const char *member, const char *bytes)
{
	char name[256];
	relmq__report_copy_text(name, sizeof(name), bytes);
	relmq__json_string(out, member, name);
}

static void add_problems(relmq__buf *out, const relmq__snapshot *s, const relmq__findings *findings)
{
	size_t count = 0;
	bool all_known = true;

	relmq__json_array(out, "problems");
	for (const relmq__finding *f = findings->items; f < findings->items + findings->count; f++) {
		all_known = all_known && f->answer != RELMQ__NOT_KNOWN;
		if (!relmq__finding_is_problem(f))
			continue;
		count++;
		if (count > RELMQ__ANSWER_PROBLEMS)
			continue;

		relmq__json_object(out, NULL);
		relmq__json_string(out, "name", f->name);
		relmq__json_string(out, "sentence", f->sentence);
		relmq__json_bool(out, "stands_still", f->stands_still);
		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);

	relmq__json_uint(out, "problem_count", count);
	relmq__json_uint(out, "failing_count", relmq__failing_count(s, findings));
	relmq__json_bool(out, "all_known", all_known);
}

static int64_t sum(int64_t a, int64_t b)
{
	return a < 0 || b < 0 ? RELMQ__UNCOUNTED : a + b;
}

/* Without a broker, `ready` is the count of the lists that wait. */
static int64_t count_waiting(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	int64_t count = sum(q->ready, relmq__without_broker(s) ? 0 : q->deferred.of[RELMQ__DEFERRED_WAITING].count);
	return sum(count, relmq__seen_delayed(q).count);
}

static void add_queues(relmq__buf *out, const relmq__snapshot *s)
{
	const relmq__seen_queue *q;
	size_t count = 0;

	relmq__json_array(out, "queues");
	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++) {
		if (!relmq__is_consumed_here(q))
			continue;
		count++;
		if (count > RELMQ__ANSWER_QUEUES)
			continue;

		relmq__json_object(out, NULL);
		add_name(out, "queue", q->name);
		relmq__json_count(out, "waiting", count_waiting(s, q));
		relmq__json_count(out, "parked", sum(q->parking.ready, relmq__seen_parked(q).count));
		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);

	relmq__json_bool(out, "all_queues", s->all_queues.known && s->reports.known && count <= RELMQ__ANSWER_QUEUES);
}

static void add_bindings(relmq__buf *out, const relmq__bindings *bindings)
{
	relmq__json_array(out, "bindings");
	for (size_t i = 0; i < bindings->count && i < RELMQ__ANSWER_BINDINGS; i++) {
		relmq__json_object(out, NULL);
		add_name(out, "queue", bindings->all[i].queue);
		add_name(out, "exchange", bindings->all[i].exchange);
		add_name(out, "routing_key", bindings->all[i].routing_key);
		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);
}

static relmq_code read_sends(relmq__db *db, MYSQL_RES **rows)
{
	relmq__error ignored;
	relmq_code code = relmq__inspect_limit(db, RELMQ_FAIL_PATIENT(STATEMENT_MS), &ignored);
	if (code != RELMQ_OK)
		return code;

	return relmq__db_askf(db, rows, &ignored,
	    "SELECT exchange, routing_key, SUM(unsent) FROM ((SELECT exchange, routing_key, 1 AS unsent"
	    " FROM message_outbox FORCE INDEX (ready) WHERE status IN (%d, %d) LIMIT %d) UNION ALL"
	    " (SELECT exchange, routing_key, 0 FROM message_outbox FORCE INDEX (PRIMARY) ORDER BY id DESC LIMIT %d))"
	    " few GROUP BY exchange, routing_key ORDER BY 3 DESC, COUNT(*) DESC, 1, 2 LIMIT %d",
	    RELMQ__PENDING, RELMQ__FAILED, ROWS, NEWEST_ROWS, RELMQ__ANSWER_SENDS);
}

/* The destinations of the rows that wait, and of the newest rows. */
static void add_sends(relmq__buf *out, relmq__db *db)
{
	MYSQL_RES *rows = NULL;
	bool is_read = false;
	if (db != NULL)
		is_read = read_sends(db, &rows) == RELMQ_OK;

	int64_t unsent = 0, last = 0;
	relmq__json_array(out, "sends");
	for (MYSQL_ROW row; is_read && (row = mysql_fetch_row(rows)) != NULL; unsent += last) {
		relmq__json_object(out, NULL);
		add_name(out, "exchange", row[0]);
		add_name(out, "routing_key", row[1]);
		last = relmq__field_number(row[2]);
		relmq__json_int(out, "unsent", last);
		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);

	relmq__json_bool(out, "more_unsent",
	    !is_read || unsent >= ROWS || (last > 0 && mysql_num_rows(rows) == RELMQ__ANSWER_SENDS));
	mysql_free_result(rows);
}

void relmq__summary_write(relmq__buf *out, relmq__db *db, const relmq__snapshot *s, const relmq__findings *findings)
{
	relmq__error ignored;
	relmq__home home = { .queue = "" };
	if (db != NULL)
		(void) relmq__home_read(&home, db, s->settings, &ignored);

	relmq__answer_begin(out);
	add_name(out, "database", s->settings->mysql.database);
	add_name(out, "place", home.here);
	add_name(out, "vhost", vhost_of(s->settings));

	add_problems(out, s, findings);
	add_queues(out, s);
	add_bindings(out, &s->bindings);
	add_sends(out, db != NULL && db->mysql != NULL ? db : NULL);
	relmq__json_end_object(out);
}

bool relmq__summary_shares_broker(const json_t *summary, const relmq__settings *s)
{
	return vhost_of(s)[0] != '\0' && strcmp(relmq__answer_text(summary, "vhost"), vhost_of(s)) == 0;
}

int relmq__summary_queue(const json_t *summary, const char *queue)
{
	const json_t *q;
	for (size_t i = 0; (q = relmq__answer_item(summary, "queues", i)) != NULL; i++)
		if (strcmp(relmq__answer_text(q, "queue"), queue) == 0)
			return (int) i;
	return -1;
}
