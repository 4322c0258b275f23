/* admin/health/inspect/versions.c - lists the running processes with their versions.
 * The reports of relays, consumers and `relmq serve` all have "version", "additions", "log_dropped" and "fallbacks". */
#include <relmq/version.h>

#include "admin/health/inspect/parts.h"
#include "base/error.h"
#include "records/reports/fallbacks.h"
#include "records/reports/watch_row.h"
#include "schema/migrate.h"

static void copy_member(char *to, size_t size, const json_t *report, const char *name)
{
	const char *text = json_string_value(json_object_get(report, name));
	relmq__report_copy_text(to, size, text != NULL ? text : "");
}

static relmq__seen_process from_json(const char *role, const json_t *report)
{
	relmq__seen_process p = { role, .has_report = report != NULL,
		.pid = json_integer_value(json_object_get(report, "pid")),
		.additions = json_integer_value(json_object_get(report, "additions")),
		.log_dropped = json_integer_value(json_object_get(report, "log_dropped")) };
	copy_member(p.host, sizeof(p.host), report, "host");
	copy_member(p.version, sizeof(p.version), report, "version");
	relmq__fallbacks_from_report(&p.fallbacks, report);
	return p;
}

/* A relay's name is HOST:PID:DIGITS. */
static relmq__seen_process from_relay(const relmq__seen_relay *relay)
{
	relmq__seen_process p = from_json("relay", relay->report);

	relmq__report_copy_text(p.host, sizeof(p.host), relay->owner.text);
	char *colon = strchr(p.host, ':');
	if (colon != NULL) {
		*colon = '\0';
		p.pid = strtoll(colon + 1, NULL, 10);
	}
	return p;
}

static relmq__seen_process from_consumer(const relmq__report *r)
{
	relmq__seen_process p = { "consumer", .has_report = true, .pid = r->pid, .additions = r->additions,
		.log_dropped = r->log_dropped, .fallbacks = r->fallbacks };
	memcpy(p.host, r->host, sizeof(p.host));
	memcpy(p.version, r->version, sizeof(p.version));
	return p;
}

static int in_order(const void *left, const void *right)
{
	const relmq__seen_process *a = left, *b = right;
	int order = strcmp(a->role, b->role);
	order = order != 0 ? order : strcmp(relmq__seen_version(a), relmq__seen_version(b));
	order = order != 0 ? order : strcmp(a->host, b->host);
	return order != 0 ? order : (a->pid > b->pid) - (a->pid < b->pid);
}

/* Returns the new count. A consumer has a report for each of its queues. Two relays can look alike, because the host in
 * a relay's name is cut short. */
static size_t sort_and_merge(relmq__seen_process *all, size_t count)
{
	size_t kept = 0;
	qsort(all, count, sizeof(*all), in_order);
	for (size_t i = 0; i < count; i++)
		if (kept == 0 || strcmp(all[i].role, "consumer") != 0 || in_order(&all[kept - 1], &all[i]) != 0)
			all[kept++] = all[i];
	return kept;
}

/* *out stays NULL without the table or the right to read it: no instance of serve is then listed. */
static relmq_code select_serve(relmq__db *db, MYSQL_RES **out, relmq__error *err)
{
	bool has_reports = false, has_table = true;

	relmq_code code = relmq__schema_has(db, "relmq_watch", "report", &has_reports, err);
	if (code == RELMQ_OK && !has_reports)
		code = relmq__schema_has(db, "relmq_watch", "id", &has_table, err);
	if (code != RELMQ_OK || !has_table)
		return code;

	return relmq__db_askf(db, out, err,
	    "SELECT %s FROM relmq_watch WHERE id <> " RELMQ__WATCH_LOCK
	    " AND overdue_at > NOW(3) AND overdue_at > last_at AND last_at < NOW(3) + INTERVAL 2 SECOND",
	    has_reports ? "report" : "NULL");
}

static relmq_code list_processes(relmq__snapshot *s, MYSQL_RES *serve, relmq__error *err)
{
	size_t n = 0, most = s->relays.count + s->consumers.process_count + (serve != NULL ? mysql_num_rows(serve) : 0);
	relmq__seen_process *all = s->processes.items = calloc(most + 1, sizeof(*all));
	if (all == NULL)
		return relmq__fail_nomem(err);

	for (size_t i = 0; i < s->relays.count; i++)
		all[n++] = from_relay(&s->relays.items[i]);
	for (size_t i = 0; i < s->consumers.process_count; i++)
		if (s->consumers.processes[i].live)
			all[n++] = from_consumer(&s->consumers.processes[i].report);
	for (MYSQL_ROW row; serve != NULL && (row = mysql_fetch_row(serve)) != NULL;) {
		json_t *report = row[0] != NULL ? json_loads(row[0], 0, NULL) : NULL;
		all[n++] = from_json("serve", report);
		json_decref(report);
	}

	s->processes.count = sort_and_merge(all, n);
	return RELMQ_OK;
}

void relmq__inspect_processes(relmq__db *db, relmq__snapshot *s)
{
	relmq__error err = {};
	MYSQL_RES *serve = NULL;

	s->processes.part = s->reports;
	if (s->read_only)
		return;

	relmq_code code = select_serve(db, &serve, &err);
	if (code == RELMQ_OK)
		code = list_processes(s, serve, &err);
	if (code != RELMQ_OK)
		(void) relmq__known_set(&s->processes.part, code, &err);

	mysql_free_result(serve);
}
