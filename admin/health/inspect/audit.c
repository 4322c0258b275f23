/* admin/health/inspect/audit.c - reads what the audit has found. */
#include "admin/health/inspect/obstacles.h"
#include "admin/health/inspect/parts.h"
#include "base/error.h"
#include "base/minmax.h"
#include "db/times.h"
#include "program/proposal.h"

enum { QUEUE, BEGAN, UNTIL, LOOKED, OBSTACLE, MISSING, FIRST, LAST, EXAMPLES, UNJUDGED, SERVICE, STALLED };
enum { STALE_MS = 60000, STALE_INTERVALS = 4 };

static void take_row(const relmq__snapshot *s, relmq__seen_audit *a, MYSQL_ROW row)
{
	int64_t stale_us = (STALE_MS + STALE_INTERVALS * s->settings->alerts.interval_ms) * 1000;

	*a = (relmq__seen_audit){ .began_us = relmq__field_number(row[BEGAN]),
		.until_us = relmq__field_number(row[UNTIL]),
		.missing = relmq__field_number(row[MISSING]),
		.first_us = relmq__field_number(row[FIRST]),
		.last_us = relmq__field_number(row[LAST]),
		.unjudged = relmq__field_number(row[UNJUDGED]),
		.looked_us = relmq__field_number(row[row[LOOKED] != NULL ? LOOKED : BEGAN]),
		.is_running = s->clock_us - relmq__field_number(row[LOOKED]) <= stale_us };

	int64_t stalled_us = relmq__field_number(row[STALLED]);
	if (stalled_us != 0 && row[OBSTACLE][0] != '\0')
		a->stalled_us = relmq__max(stalled_us, a->until_us);

	relmq__report_copy_text(a->obstacle, sizeof(a->obstacle), row[OBSTACLE]);
	relmq__report_copy_text(a->examples, sizeof(a->examples), row[EXAMPLES] != NULL ? row[EXAMPLES] : "");

	const char *why = row[OBSTACLE];
	if (!a->is_running)
		why = RELMQ__NO_AUDIT_RUNS;
	else if (why[0] == '\0' && a->until_us == 0)
		why = "the audit has only just begun";
	a->part.known = why[0] == '\0';
	relmq__report_copy_text(a->part.why, sizeof(a->part.why), why);
}

/* The obstacle of another service's queue may be that service's own sentence. */
static void omit_commands(relmq__seen_audit *a)
{
	relmq__buf text = { 0 };
	bool is_why = strcmp(a->part.why, a->obstacle) == 0;
	if (a->obstacle[0] == '\0' || strcmp(a->obstacle, RELMQ__OBSTACLE_OWN_TABLES) == 0)
		return;

	relmq__proposal_omit(&text, a->obstacle, RELMQ__ASK_THAT_SERVICE);
	relmq__report_copy_text(
	    a->obstacle, sizeof(a->obstacle), text.failed ? "out of memory" : relmq__buf_text(&text));
	if (is_why)
		relmq__report_copy_text(a->part.why, sizeof(a->part.why), a->obstacle);
	relmq__buf_free(&text);
}

/* The row of a service that is not listed here counts only while it has missing messages, or while the rounds of
 * another configuration meet an obstacle. */
static bool take_remote_rows(relmq__snapshot *s, MYSQL_RES *rows)
{
	s->remote.items = calloc((size_t) mysql_num_rows(rows) + 1, sizeof(*s->remote.items));

	mysql_data_seek(rows, 0);
	for (MYSQL_ROW row; s->remote.items != NULL && (row = mysql_fetch_row(rows)) != NULL;) {
		relmq__seen_queue *q = &s->remote.items[s->remote.count];
		take_row(s, &q->audit, row);

		bool counts = row[SERVICE][0] != '\0' &&
		    (q->audit.missing > 0 || (q->audit.is_running && q->audit.stalled_us != 0));
		for (size_t i = 0; s->settings->audit && i < s->settings->service_count; i++)
			counts = counts || strcmp(s->settings->services[i].name, row[SERVICE]) == 0;
		if (!counts || relmq__consumed_queue(s, row[QUEUE]) != NULL)
			continue;

		s->remote.count++;
		relmq__report_copy_text(q->work.name, sizeof(q->work.name), row[QUEUE]);
		q->name = q->work.name;
		omit_commands(&q->audit);
		relmq__report_copy_text(q->audit.service, sizeof(q->audit.service), row[SERVICE]);
	}

	return s->remote.items != NULL;
}

/* A database that was not migrated lacks stalled_at. */
static bool read_rows(relmq__db *db, MYSQL_RES **rows, relmq__error *err)
{
	char columns[512];
	(void) snprintf(columns, sizeof(columns),
	    "queue, %s, %s, %s, obstacle, missing, %s, %s, examples, unjudged, service", RELMQ__EPOCH_US("began_at"),
	    RELMQ__EPOCH_US("accounted_at"), RELMQ__EPOCH_US("looked_at"), RELMQ__EPOCH_US("first_sent_at"),
	    RELMQ__EPOCH_US("last_sent_at"));

	relmq_code code =
	    relmq__db_askf(db, rows, err, "SELECT %s, %s FROM relmq_audit", columns, RELMQ__EPOCH_US("stalled_at"));
	if (code == RELMQ_EDB && err->native == ER_BAD_FIELD_ERROR) {
		*err = (relmq__error){};
		code = relmq__db_askf(db, rows, err, "SELECT %s, NULL FROM relmq_audit", columns);
	}
	return code == RELMQ_OK;
}

/* Reads the table also without the key `audit`, or one service's `relmq serve` would close another's tickets. */
void relmq__inspect_audit(relmq__db *db, relmq__snapshot *s)
{
	relmq__error err = {};
	MYSQL_RES *rows = NULL;
	relmq__seen_queue *q;

	bool is_read = false;
	if (db != NULL)
		is_read = read_rows(db, &rows, &err);

	s->audit_unreadable = relmq__reports_remedy(&err) != NULL;
	if (s->audit_unreadable)
		(void) relmq__fail(&err, RELMQ_ESCHEMA, 0, "%s", RELMQ__AUDIT_UNREADABLE);
	else if (db == NULL || is_read)
		(void) relmq__fail(&err, RELMQ_EDB, 0, "%s", is_read ? RELMQ__NO_AUDIT_RUNS : s->tables.why);

	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++) {
		q->audit.missing = RELMQ__UNCOUNTED;
		(void) relmq__known_set(&q->audit.part, err.code, &err);

		if (is_read)
			mysql_data_seek(rows, 0);
		for (MYSQL_ROW row; is_read && (row = mysql_fetch_row(rows)) != NULL;)
			if (strcmp(q->name, row[QUEUE]) == 0)
				take_row(s, &q->audit, row);

		if ((is_read || s->audit_unreadable) && !relmq__is_audited(s, q))
			q->audit.part.known = true;
	}

	if (is_read)
		err.code = take_remote_rows(s, rows) ? RELMQ_OK : relmq__fail_nomem(&err);
	(void) relmq__known_set(&s->remote.part, err.code, &err);
	mysql_free_result(rows);
}
