/* admin/health/inspect/latest.c - reads the end of the inbox for each queue, as far as its time allows. */
#include "admin/health/inspect/latest.h"

#include "admin/health/inspect/parts.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "db/times.h"
#include "outbox/indexes.h"
#include "outbox/status.h"
#include "schema/migrate.h"

enum { BUDGET_MS = 500 };

static_assert((int) RELMQ__LATEST_MAX <= (int) RELMQ__REPORT_SUCCESSES, "a report can fill the list");
static_assert((int) RELMQ__REPORT_NAME_SIZE <= (int) RELMQ__INBOX_TEXT_SIZE, "the list holds a report's id");

/* Adds the facts that `from` has, which is a FROM with a WHERE. False: that table cannot be read. */
static bool add_facts(relmq__db *db, relmq__latest *l, const char *columns, const char *from, const char *inbox)
{
	enum { ID, KEY, TYPE, REASON, FAILURES, WRITTEN };
	relmq__buf sql = { 0 };
	relmq__error ignored;
	MYSQL_RES *res = NULL;

	relmq__sql_addf(&sql, "SELECT msg_id, business_key, %s FROM %s", columns, from);
	if (inbox != NULL)
		relmq__sql_addf(&sql, " = %s:bytes", inbox);
	for (size_t i = 0; i < l->count; i++)
		relmq__sql_addf(
		    &sql, "%s%.*s:bytes", i == 0 ? " AND msg_id IN (" : ",", (int) l->items[i].id_len, l->items[i].id);
	relmq__buf_adds(&sql, ") LIMIT 100");

	const bool read = relmq__db_ask(db, &sql, &res, &ignored) == RELMQ_OK;
	for (MYSQL_ROW row; read && (row = mysql_fetch_row(res)) != NULL;) {
		for (size_t i = 0; i < l->count; i++) {
			struct relmq__success_facts *f = &l->facts[i];
			if (strcmp(row[ID], l->items[i].id) != 0)
				continue;

			relmq__report_copy_text(f->key, sizeof(f->key), row[KEY]);
			if (row[TYPE] != NULL)
				relmq__report_copy_text(f->type, sizeof(f->type), row[TYPE]);
			if (row[REASON] != NULL)
				relmq__report_copy_text(f->reason, sizeof(f->reason), row[REASON]);
			f->failures += relmq__field_number(row[FAILURES]);
			f->written_us = relmq__field_number(row[WRITTEN]);
		}
	}

	mysql_free_result(res);
	relmq__buf_free(&sql);
	return read;
}

static const relmq__report_success *reported(const relmq__report *sum, const relmq__success *success)
{
	for (size_t i = 0; i < RELMQ__REPORT_SUCCESSES && sum->successes[i].at_ms != 0; i++)
		if (strcmp(sum->successes[i].msg_id, success->id) == 0)
			return &sum->successes[i];
	return NULL;
}

/* The end of a busy queue's inbox is always ahead of the reports, so its messages would never show a key. */
static bool is_busy(const relmq__latest *l, const relmq__report *sum, int64_t report_interval_ms)
{
	bool knows_all = true;
	for (size_t i = 0; i < l->count; i++)
		knows_all = knows_all && reported(sum, &l->items[i]) != NULL;

	bool is_full = sum->successes[RELMQ__LATEST_MAX - 1].at_ms != 0;
	int64_t lag_ms = l->items[0].at_us / 1000 - sum->successes[0].at_ms;
	return !knows_all && is_full && llabs(lag_ms) <= 2 * report_interval_ms;
}

static void list_reported(relmq__latest *l, const relmq__report *sum)
{
	l->count = RELMQ__LATEST_MAX;
	for (size_t i = 0; i < l->count; i++) {
		const relmq__report_success *s = &sum->successes[i];
		l->items[i] = (relmq__success){ .id_len = strlen(s->msg_id), .at_us = s->at_ms * 1000 };
		memcpy(l->items[i].id, s->msg_id, l->items[i].id_len);
	}
}

static void add_reported(relmq__latest *l, const relmq__report *sum)
{
	for (size_t i = 0; i < l->count; i++) {
		const relmq__report_success *s = reported(sum, &l->items[i]);
		if (s == NULL)
			continue;

		relmq__report_copy_text(l->facts[i].key, sizeof(l->facts[i].key), s->key);
		relmq__report_copy_text(l->facts[i].type, sizeof(l->facts[i].type), s->type);
	}
}

relmq__latest *relmq__latest_new(relmq__db *db, const relmq__snapshot *snapshot)
{
	relmq__latest *all = calloc(snapshot->queue_count + 1, sizeof(*all));
	relmq__error err = {};
	relmq_code code = relmq__inspect_limit(db, RELMQ_FAIL_PATIENT(BUDGET_MS), &err);

	bool marks_duplicates = false;
	if (code == RELMQ_OK)
		code = relmq__schema_has(db, "message_inbox", "duplicate_of", &marks_duplicates, &err);

	bool keeps_rows = false;
	if (snapshot->settings->publisher.keep_sent)
		keeps_rows = strcmp(relmq__index_to_force(db, RELMQ__INDEX_MSG_ID), "msg_id") == 0;
	int64_t deadline_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(BUDGET_MS);

	for (size_t i = 0; all != NULL && i < snapshot->queue_count; i++) {
		if (code == RELMQ_OK && relmq__now_ms() >= deadline_ms)
			code = relmq__fail(&err, RELMQ_EDB, 0, "reading message_inbox took too long");

		if (code == RELMQ_OK)
			code = relmq__successes_read(db, snapshot->queues[i].inbox, marks_duplicates, all[i].items,
			    RELMQ__LATEST_MAX, &all[i].count, &err);
		if (!relmq__known_set(&all[i].part, code, &err) || all[i].count == 0)
			continue;

		const relmq__queue_report *report = snapshot->queues[i].report;
		if (report != NULL && is_busy(&all[i], &report->sum, snapshot->settings->consumer.report_interval_ms))
			list_reported(&all[i], &report->sum);

		all[i].knows_failures = add_facts(db, &all[i], "NULL, reason, failures, 0",
		    "message_failure WHERE consumer", snapshot->queues[i].inbox);
		if (keeps_rows)
			(void) add_facts(db, &all[i], "type, NULL, 0, " RELMQ__EPOCH_US("created_at"),
			    "message_outbox FORCE INDEX (msg_id) WHERE status = " RELMQ__SQL_SENT, NULL);
		if (report != NULL)
			add_reported(&all[i], &report->sum);
	}
	return all;
}
