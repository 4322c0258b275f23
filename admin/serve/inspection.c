/* admin/serve/inspection.c - see inspection.h. */
#include "admin/serve/inspection.h"

#include <stdlib.h>
#include <string.h>

#include "admin/page/reasons.h"
#include "admin/problems/inspect.h"
#include "admin/serve/minutes.h"
#include "base/clock.h"
#include "base/log.h"
#include "program/reload.h"

enum { LOCK_WAIT_S = 1 };

/* One snapshot cannot tell when some problems began, such as broker-down. Their tickets can. */
static relmq_code read_since(relmq__db *db, relmq__inspection *in, relmq_error *err)
{
	static const char sql[] = "SELECT name, subject, TIMESTAMPDIFF(MICROSECOND, '1970-01-01', since)"
	                          " FROM relmq_problem WHERE closed_at IS NULL";
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_query(db, sql, sizeof(sql) - 1, &rows, err);
	if (code != RELMQ_OK)
		return code;
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;)
		for (size_t i = 0; row[2] != NULL && i < in->findings.count; i++) {
			relmq__finding *f = &in->findings.items[i];
			if (f->since_us == 0 && strcmp(f->name, row[0]) == 0 && strcmp(f->subject, row[1]) == 0)
				f->since_us = strtoll(row[2], NULL, 10);
		}
	mysql_free_result(rows);
	return RELMQ_OK;
}

/* Each table may be missing. The page then lacks that part, and the table's writer logs a warning. */
static void read_for_page(relmq__inspection *in)
{
	relmq__db db;
	relmq_error err = RELMQ_ERROR_INIT;
	if (!in->snapshot->tables.known ||
	    relmq__db_open_any(&db, &in->view.settings->mysql, LOCK_WAIT_S, false, &err) != RELMQ_OK)
		return;
	in->view.reasons = in->reasons = relmq__reasons_new(&db, in->snapshot);
	if (db.mysql != NULL &&
	    relmq__minutes_read(&db, in->snapshot, &in->series, &in->view.series_count, &err) != RELMQ_OK)
		LOG_DEBUG("serve", "no charts: %s", err.text);
	in->view.series = in->series;
	if (db.mysql != NULL && read_since(&db, in, &err) != RELMQ_OK)
		LOG_DEBUG("serve", "no tickets: %s", err.text);
	relmq__db_close(&db);
}

relmq__inspection *relmq__inspection_new(const relmq__settings *s)
{
	int64_t began_us = relmq__now_us();
	relmq__inspection *in = calloc(1, sizeof(*in));
	if (in == NULL)
		return NULL;
	atomic_init(&in->holders, 1);
	in->settings = *s;
	relmq__reload_thresholds(&in->settings.alerts);
	in->snapshot = relmq__snapshot_take(&in->settings, true);
	if (in->snapshot == NULL || !relmq__findings_make(in->snapshot, &in->findings)) {
		relmq__inspection_release(in);
		return NULL;
	}
	in->view = (relmq__view){ .settings = &in->settings, .snapshot = in->snapshot, .findings = &in->findings };
	read_for_page(in);
	in->view.took_us = relmq__now_us() - began_us;
	return in;
}

void relmq__inspection_release(relmq__inspection *inspection)
{
	if (inspection == NULL || atomic_fetch_sub(&inspection->holders, 1) > 1)
		return;
	free(inspection->reasons);
	free(inspection->series);
	relmq__findings_free(&inspection->findings);
	relmq__snapshot_free(inspection->snapshot);
	free(inspection);
}
