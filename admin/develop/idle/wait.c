/* admin/develop/idle/wait.c - looks again and again, until nothing is due or the time is over. README.md says why no
 * message is missed. */
#include <poll.h>

#include "admin/develop/idle/parts.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/minmax.h"
#include "db/lock.h"
#include "db/times.h"
#include "program/program.h"
#include "records/homes/vhost.h"
#include "schema/migrate.h"

enum {
	LOCK_WAIT_S = 1,
	PAUSE_MS = 10, /* between two looks, beyond the time that the last one took */
	OUTAGE_MS = 200,
	STOP_MS = 2000,
	REPORT_SLACK_MS = 1000,
	FAILING_MS = 3000
};

static void lower(int64_t *ms, int64_t most_ms)
{
	*ms = relmq__min(*ms, most_ms);
}

relmq__settings relmq__idle_settings(const relmq__settings *s, const relmq__idle_options *options)
{
	relmq__settings bounded = *s;

	lower(&bounded.publisher.shutdown_timeout_ms, STOP_MS);
	lower(&bounded.consumer.shutdown_timeout_ms, STOP_MS);
	lower(&bounded.mysql.connect_timeout_ms, options->timeout_ms + STOP_MS);
	lower(&bounded.mysql.read_timeout_ms, options->timeout_ms + STOP_MS);
	lower(&bounded.rabbitmq.connect_timeout_ms, options->timeout_ms + STOP_MS);
	lower(&bounded.rabbitmq.send_timeout_ms, options->timeout_ms + STOP_MS);

	return bounded;
}

static bool has_broker(const relmq__idle *idle)
{
	return idle->settings->broker != RELMQ__BROKER_NONE;
}

static relmq_code read_clock(relmq__idle *idle, int64_t *us)
{
	return relmq__db_number(&idle->servers.db, 0, us, &idle->servers.err, "SELECT " RELMQ__EPOCH_US("NOW(6)"));
}

/* --- the servers ----------------------------------------------------------------------------- */

/* Writes the rows without which nothing starts, if a suite has emptied their tables. */
static relmq_code refill(relmq__idle *idle)
{
	relmq__remover *r = &idle->servers;
	int64_t has_rows = 0;
	relmq_code code =
	    relmq__db_number(&r->db, 0, &has_rows, &r->err, "SELECT 1 FROM outbox_lease, relmq_schema LIMIT 1");

	if (code == RELMQ_OK && has_rows == 0) {
		LOG_INFO("relmq", "relmq's tables were emptied, so only this file's queues and bindings are known");
		code = has_broker(idle) ? RELMQ_OK : relmq__broker_row_refill(&r->db, &r->err);
		if (code == RELMQ_OK)
			code = relmq__vhost_refill_leases(&r->db, &(relmq__vhost_record){ 0 }, &r->err);
	}

	if (code == RELMQ_OK)
		code = relmq__migrate_refill(&r->db, &r->err);
	return code == RELMQ_EDB && r->db.class == RELMQ__DB_PERMANENT ? RELMQ_OK : code; /* the next checks tell */
}

static relmq_code open_database(relmq__idle *idle)
{
	relmq__remover *r = &idle->servers;
	relmq_code code = relmq__db_open(&r->db, &idle->settings->mysql, LOCK_WAIT_S, &r->err);

	if (code == RELMQ_OK)
		code = refill(idle);
	if (code == RELMQ_OK)
		code = relmq__schema_check(&r->db, &r->err);
	if (code == RELMQ_OK && !has_broker(idle))
		code = relmq__broker_row_require_none(&r->db, &r->err);

	if (code == RELMQ_OK && idle->began_us == 0)
		code = relmq__idle_read_old_probes(idle);

	idle->trusts_locks = false;
	if (code == RELMQ_OK && has_broker(idle))
		idle->trusts_locks = relmq__db_locks_show_liveness(&r->db);

	return code == RELMQ_OK && idle->began_us == 0 ? read_clock(idle, &idle->began_us) : code;
}

/* Another run may hold the lock, which serves as well. It may end first, so each look tries again. */
static relmq_code open_servers(relmq__idle *idle)
{
	relmq__remover *r = &idle->servers;
	relmq_code code = r->db.mysql == NULL ? open_database(idle) : RELMQ_OK;
	if (code != RELMQ_OK || !has_broker(idle))
		return code;

	code = relmq__db_runf(
	    &r->db, NULL, &r->err, "DO IF(IS_FREE_LOCK(" RELMQ__IDLE_LOCK "), GET_LOCK(" RELMQ__IDLE_LOCK ", 0), 0)");
	relmq__conn_renew_or_close(&r->conn);
	if (code == RELMQ_OK && r->conn.state == NULL)
		code = relmq__conn_open_idle(&r->conn, &idle->settings->rabbitmq, "relmq until-idle", &r->err);
	return code;
}

/* Closes the connections after a failure. False: another try would fail too. */
static bool recover(relmq__idle *idle, relmq_code code)
{
	relmq__remover *r = &idle->servers;
	bool may_pass =
	    code == RELMQ_EDB ? r->db.class != RELMQ__DB_PERMANENT : code == RELMQ_EBROKER || code == RELMQ_ETIMEDOUT;
	relmq__db_close(&r->db);
	relmq__conn_close(&r->conn, false);
	idle->calm_us = 0;
	return may_pass && (r->err.flags & RELMQ_F_FATAL) == 0;
}

/* --- one look -------------------------------------------------------------------------------- */

/* A failing queue tries one message at a time, with growing pauses. With a broker the others are deferred as failed;
 * without one their rows stay due. */
static bool keeps_failing(const relmq__idle *idle, const char *queue)
{
	for (size_t i = 0; !has_broker(idle) && i < idle->reports.process_count; i++) {
		const relmq__process_report *p = &idle->reports.processes[i];
		const relmq__report_bottleneck *b = &p->report.bottleneck;
		int64_t in_this_run_ms = relmq__min(b->for_ms, p->reported_at_ms - idle->began_us / 1000);
		if (p->live && strcmp(p->queue, queue) == 0 &&
		    (b->cause == RELMQ__CAUSE_PAUSE || b->cause == RELMQ__CAUSE_REFUSAL) &&
		    in_this_run_ms >= idle->options->within_ms + FAILING_MS)
			return true;
	}
	return false;
}

/* The application's consumer gets one interval to show itself, because a suite may have deleted its report. */
static relmq__idle_queue describe(const relmq__idle *idle, const char *name)
{
	const relmq__consumer_queue *entry = relmq__settings_consumed(idle->settings, name);
	const relmq__queue_row *row = relmq__queue_rows_find(&idle->servers.rows, name);
	const relmq__queue_report *report = relmq__reports_find(&idle->reports, name);
	bool is_live = report != NULL && report->live > 0;
	bool may_report =
	    (idle->now_us - idle->began_us) / 1000 < idle->settings->consumer.report_interval_ms + REPORT_SLACK_MS;
	relmq__idle_queue q = { name, entry != NULL ? entry->name : name, .is_reported = entry != NULL || is_live };

	if (row != NULL && row->inbox[0] != '\0')
		q.inbox = row->inbox;

	if (row != NULL && row->pause.since_us != 0)
		q.obstacle = "the queue is paused";
	else if (keeps_failing(idle, name))
		q.obstacle = "the handler keeps failing";
	else if (entry != NULL && entry->handler.kind != RELMQ__HANDLER_EMBEDDED)
		q.is_own = true;
	else if (!is_live && !(entry != NULL && may_report))
		q.obstacle = entry != NULL ? "the application's consumer does not run" : "no consumer runs";
	return q;
}

/* Visits the file's queues, and those that other files have recorded in this virtual host. */
static relmq_code each_queue(relmq__idle *idle, relmq_code (*visit)(relmq__idle *idle, const relmq__idle_queue *q))
{
	const relmq__settings *s = idle->settings;
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; code == RELMQ_OK && i < s->dlx.queue_count; i++) {
		const relmq__idle_queue q = describe(idle, s->dlx.queues[i].queue);
		code = visit(idle, &q);
	}

	for (size_t i = 0; code == RELMQ_OK && i < idle->servers.rows.count; i++) {
		const relmq__queue_row *row = &idle->servers.rows.all[i];
		const relmq__idle_queue q = describe(idle, row->queue);
		bool is_here = !has_broker(idle) || row->vhost[0] == '\0' || strcmp(row->vhost, s->rabbitmq.vhost) == 0;
		if (is_here && relmq__settings_dlx(s, row->queue) == NULL)
			code = visit(idle, &q);
	}
	return code;
}

static relmq_code read_all(relmq__idle *idle)
{
	relmq__remover *r = &idle->servers;

	relmq__reports_free(&idle->reports);
	relmq__queue_rows_free(&r->rows);

	relmq_code code = relmq__reports_read(&r->db, &idle->reports, &r->err);
	if (code == RELMQ_OK)
		code = read_clock(idle, &idle->now_us);
	if (code == RELMQ_OK)
		code = relmq__queue_rows_read(&r->db, &r->rows, &r->err);
	if (code == RELMQ_OK)
		code = relmq__idle_read_tables(idle);
	if (code == RELMQ_OK)
		code = each_queue(idle, relmq__idle_read_deferred);
	if (code != RELMQ_OK || !has_broker(idle))
		return code;

	code = relmq__layouts_read(&r->db, &r->layouts, &r->err);
	if (code == RELMQ_OK)
		code = relmq__idle_read_consumers(idle);
	return code == RELMQ_OK ? each_queue(idle, relmq__idle_read_broker) : code;
}

static relmq_code look(relmq__idle *idle, bool *is_idle)
{
	relmq__remover *r = &idle->servers;
	relmq__left before = idle->left;
	idle->left = (relmq__left){ 0 };

	relmq_code code = relmq__db_begin_snapshot(&r->db, true, &r->err);
	code = relmq__db_finish(&r->db, code == RELMQ_OK ? read_all(idle) : code, &r->err);

	bool is_same = !before.activity.failed && !idle->left.activity.failed &&
	    strcmp(relmq__buf_text(&before.activity), relmq__buf_text(&idle->left.activity)) == 0;
	relmq__left_free(&before);

	if (code != RELMQ_OK || relmq__left_status(&idle->left) == RELMQ__LEFT_DUE) {
		idle->calm_us = 0;
		return code;
	}

	if (has_broker(idle) && (idle->calm_us == 0 || !is_same))
		return read_clock(idle, &idle->calm_us);
	*is_idle = !idle->left.is_unconfirmed;
	return RELMQ_OK;
}

/* --- the run --------------------------------------------------------------------------------- */

static void note_unconfirmed(relmq__idle *idle)
{
	bool is_explained = false;

	for (size_t i = 0; has_broker(idle) && i < idle->reports.process_count; i++) {
		const relmq__process_report *p = &idle->reports.processes[i];
		if (!p->live || p->report.longest_ms == 0)
			continue;
		relmq__left_add(&idle->left, RELMQ__LEFT_DUE, "message %s in %s is with its handler",
		    p->report.longest_id, p->queue);
		is_explained = true;
	}

	if (!is_explained && idle->left.is_unconfirmed)
		relmq__left_add(&idle->left, RELMQ__LEFT_DUE, "a consumer has not reported that it is idle");
}

static int conclude(relmq__idle *idle, relmq_code code, bool is_idle)
{
	bool is_stopped = atomic_load(idle->options->stop);
	if (code != RELMQ_OK) {
		(void) relmq__program_fail("run: %s", idle->servers.err.text);
		if (code == RELMQ_ECONFIG)
			return RELMQ__EXIT_USAGE;
		return is_stopped ? RELMQ__EXIT_STOPPED : RELMQ__EXIT_FAILED;
	}

	if (!is_idle) {
		note_unconfirmed(idle);
		relmq__left_add(
		    &idle->left, RELMQ__LEFT_DUE, "%s", is_stopped ? "the run was stopped" : "the time is over");
	}

	relmq__left_print(&idle->left);
	return relmq__left_status(&idle->left);
}

int relmq__idle_run(const relmq__settings *s, const relmq__idle_options *options, int (*start)(void))
{
	relmq__idle idle = { s, options, .servers = { .settings = s, .err = {} } };
	int64_t end_ms = relmq__now_ms() + options->timeout_ms;
	relmq_code code;
	bool has_started = false, is_idle = false;

	do {
		code = open_servers(&idle);
		int error = code == RELMQ_OK && !has_started ? start() : 0;
		if (error != 0)
			code = relmq__fail(
			    &idle.servers.err, RELMQ_EINTERNAL, 0, "cannot start a thread: %s", strerror(error));
		has_started = has_started || code == RELMQ_OK;

		int64_t began_ms = relmq__now_ms();
		if (code == RELMQ_OK)
			code = look(&idle, &is_idle);
		if (is_idle)
			break;
		if (code != RELMQ_OK) {
			bool may_pass = recover(&idle, code);
			if (!may_pass)
				break;
		}

		int64_t pause_ms = code != RELMQ_OK ? OUTAGE_MS : PAUSE_MS + relmq__now_ms() - began_ms;
		lower(&pause_ms, end_ms - relmq__now_ms());
		(void) poll(NULL, 0, pause_ms > 0 ? (int) pause_ms : 0);
	} while (relmq__now_ms() < end_ms && !atomic_load(options->stop));

	int status = conclude(&idle, code, is_idle);

	relmq__left_free(&idle.left);
	relmq__reports_free(&idle.reports);
	relmq__remover_free(&idle.servers);
	return status;
}
