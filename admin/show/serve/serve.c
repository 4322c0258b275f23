/* admin/show/serve/serve.c - `relmq serve`: starts and stops the inspector, the HTTP server and the watcher. The main
 * thread never waits for a server, so slow clients are dropped in time. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "admin/admin.h"
#include "admin/audit/rounds/audit.h"
#include "admin/health/alerts/alerts.h"
#include "admin/show/serve/minutes.h"
#include "admin/show/serve/routes.h"
#include "admin/trace/actions/actions.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/minmax.h"
#include "base/thread.h"
#include "needs/check.h"
#include "program/args.h"
#include "program/program.h"
#include "records/queues/queue_write.h"
#include "records/reports/password_check.h"
#include "settings/renewed.h"

enum { TICK_MS = 100, LOCK_WAIT_S = 1, INSPECTION_WAIT_MS = 600000 };

static atomic_bool stopping;

/* A thread that asks for an inspection every alerts.interval, passes the snapshot to the tickets and the audit, and
 * writes the rows of each minute. */
typedef struct watcher {
	relmq__inspector *inspector;
	relmq__alerts *alerts;
	relmq__minute_writer minutes;
	bool cannot_write, cannot_purge, cannot_count, cannot_audit; /* each failure is logged only once */
	relmq__error refusal; /* the right that the account lacked at the start; read after the thread has ended */
} watcher;

/* Deletes old rows of message_action. A missing table is no failure: an installation need not have it. */
static void purge_actions(watcher *w, relmq__db *db, int64_t retention_ms)
{
	relmq__error err;
	relmq_code code = retention_ms > 0 ? relmq__actions_purge(db, retention_ms, &err) : RELMQ_OK;
	bool failed = code != RELMQ_OK && code != RELMQ_ESCHEMA;
	if (failed && !w->cannot_purge)
		LOG_WARN("serve", "message_action is not purged: %s", err.text);
	w->cannot_purge = failed;
}

static void write_minute(watcher *w, const relmq__snapshot *s)
{
	if (!s->tables.known || s->read_only || relmq__minute_of(s) == w->minutes.minute)
		return;

	relmq__db db;
	relmq__error err = {};
	relmq_code code = relmq__db_open_any(&db, &s->settings->mysql, LOCK_WAIT_S, true, &err);
	if (code == RELMQ_OK)
		code = relmq__minutes_write(&w->minutes, &db, s, &err);

	if (code != RELMQ_OK && !w->cannot_write)
		LOG_WARN("serve", "the charts get no new numbers: %s%s", err.text,
		    (err.flags & RELMQ_F_RETRY) != 0 ? "" : "; run relmq migrate, and check the account's rights");
	w->cannot_write = code != RELMQ_OK;

	if (db.mysql != NULL)
		purge_actions(w, &db, s->settings->serve.action_retention_ms);
	if (db.mysql != NULL && s->settings->serve.actions)
		relmq__actions_follow(&db, s->settings, s->clock_us);
	relmq__db_close(&db);
}

/* Stores a queue's count, or records its loss. An empty queue is only named in *empty. */
static relmq_code write_count(
    relmq__db *db, const relmq__snapshot *s, const relmq__seen_queue *q, const char **empty, relmq__error *err)
{
	bool with_ladder = q->parking.state == RELMQ__QUEUE_MISSING;
	if (q->work.state == RELMQ__QUEUE_MISSING)
		return relmq__loss_of_queue(db, q->name, with_ladder, relmq__now_ms() - s->began_ms,
		    "relmq serve found the queue missing", err);

	if (q->ready < 0 || q->parking.ready < 0)
		return RELMQ_OK;

	if (q->ready != 0 || q->parking.ready != 0)
		return relmq__queues_counted(db, (const char *[]){ q->name }, 1, q->ready, q->parking.ready, err);

	*empty = q->name;
	return RELMQ_OK;
}

static relmq_code write_all_counts(relmq__db *db, const relmq__snapshot *s, relmq__error *err)
{
	const relmq__seen_queue *q;
	size_t count = s->queue_count + s->other_count;
	const char **empty = calloc(count + 1, sizeof(*empty));
	if (empty == NULL)
		return relmq__fail_nomem(err);

	relmq_code code = RELMQ_OK;
	for (size_t i = 0; code == RELMQ_OK && (q = relmq__snapshot_queue(s, i)) != NULL; i++)
		if (q->row != NULL)
			code = write_count(db, s, q, &empty[i], err);
	if (code == RELMQ_OK)
		code = relmq__queues_counted(db, empty, count, 0, 0, err);

	free(empty);
	return code;
}

/* Stores each queue's count of messages, so that after a loss of the queue relmq can say how many were lost. */
static void write_counts(watcher *w, const relmq__snapshot *s)
{
	if (!s->all_losses.known || !s->broker.known || relmq__without_broker(s) || s->read_only || s->rows.count == 0)
		return;

	relmq__db db;
	relmq__error err = {};
	relmq_code code = relmq__db_open_any(&db, &s->settings->mysql, LOCK_WAIT_S, true, &err);
	if (code == RELMQ_OK)
		code = write_all_counts(&db, s, &err);

	if (code != RELMQ_OK && !w->cannot_count)
		LOG_INFO(
		    "serve", "the counts of the queues are not kept, so a lost queue may go unnoticed: %s", err.text);
	w->cannot_count = code != RELMQ_OK;
	relmq__db_note_right(code, &err, "a lost queue may go unnoticed");
	relmq__db_close(&db);
}

/* A round may take as long as the pause between two inspections, but no more, because alerts wait for it. */
static void audit(watcher *w, const relmq__snapshot *s)
{
	enum { ROUND_MS = 10000 };
	if (!s->settings->audit || !s->tables.known || s->read_only)
		return;

	relmq__error err = {};
	relmq__round round = { .budget_ms = relmq__min(s->settings->alerts.interval_ms, ROUND_MS),
		.patience_ms = relmq__audit_patience_ms(s) };
	bool failed = relmq__audit_round(s, &round, &err) != RELMQ_OK;

	if (failed && !w->cannot_audit)
		LOG_WARN("serve", "the audit does not move on: %s", err.text);
	w->cannot_audit = failed;
}

/* Each reading of a secret notes a file that is unusable, or ends that note. */
static void check_secrets(const relmq__settings *s, int64_t *passwords_due_ms)
{
	relmq__passwords_check(s, passwords_due_ms);
	relmq__secret_free(relmq__serve_password_now(&s->serve));
	relmq__secret_free(relmq__serve_secret_now(&s->serve));
	relmq__secret_free(relmq__alerts_secret_now(&s->alerts));
	relmq__secret_free(relmq__alerts_url_now(&s->alerts));
}

/* Only the start is refused. A database that is down then, or a right that is revoked later, must not end the program
 * that sends the alerts. A replica's account need not write. */
static bool lacks_rights(watcher *w, const relmq__snapshot *s)
{
	if (!s->database.known || s->read_only)
		return false;

	relmq__db db;
	relmq__error err = {};
	relmq_code code = relmq__db_open_any(&db, &s->settings->mysql, LOCK_WAIT_S, true, &err);
	if (code == RELMQ_OK && relmq__rights_check(RELMQ__FOR_SERVE, &db, s->settings, &err) == RELMQ_ESCHEMA)
		w->refusal = err;

	relmq__db_close(&db);
	return w->refusal.code != RELMQ_OK;
}

static void *watch(void *arg)
{
	watcher *w = arg;
	int64_t passwords_due_ms = 0;
	bool is_first = true;

	relmq__loop_begin("watcher");
	for (int64_t next_ms = 0; relmq__inspector_idle(w->inspector, next_ms);) {
		relmq__loop_turn();
		next_ms = relmq__now_ms() + w->inspector->settings->alerts.interval_ms;
		relmq__inspection *in = relmq__inspector_get(w->inspector, 0, INSPECTION_WAIT_MS);
		if (in == NULL)
			continue;

		if (is_first && lacks_rights(w, in->snapshot)) {
			relmq__inspection_release(in);
			relmq__serve_stop();
			break;
		}
		is_first = false;

		relmq__alerts_note(w->alerts, in->snapshot);
		check_secrets(w->inspector->settings, &passwords_due_ms);
		write_minute(w, in->snapshot);
		write_counts(w, in->snapshot);
		audit(w, in->snapshot);
		relmq__inspection_release(in);
	}

	relmq__minute_writer_free(&w->minutes);
	relmq__loop_end();
	mysql_thread_end();
	return NULL;
}

static int no_thread(int error)
{
	return relmq__program_fail("cannot start a thread: %s", strerror(error));
}

static int run_until_stop(relmq__inspector *inspector, relmq__alerts *alerts, relmq__web *web, const sigset_t *signals)
{
	watcher w = { .inspector = inspector, .alerts = alerts };
	pthread_t thread;
	int error = relmq__thread_start(&thread, "watcher", watch, &w);
	if (error != 0)
		return no_thread(error);

	(void) pthread_sigmask(SIG_UNBLOCK, signals, NULL);
	LOG_INFO("serve", "listening on http://%s/", web->where);
	if (!relmq__access_has_password(&web->settings->serve))
		LOG_INFO("serve", "only /metrics and /health answer: to open the page, set serve.password_file");

	relmq__loop_begin("serve");
	while (!stopping) {
		relmq__loop_turn();
		(void) poll(NULL, 0, TICK_MS);
		relmq__web_tick(web);
	}
	relmq__loop_end();

	LOG_INFO("serve", "stopping");
	relmq__inspector_stop(inspector);
	relmq__web_routes_stop(web->arg);
	relmq__web_stop(web);
	(void) pthread_join(thread, NULL);
	return w.refusal.code != RELMQ_OK ? relmq__program_fail("serve: %s", w.refusal.text) : RELMQ__EXIT_OK;
}

static int serve(relmq__inspector *inspector, int (*start_others)(void), const sigset_t *signals)
{
	relmq__web_routes routes;
	relmq__web web = { .settings = inspector->settings, .route = relmq__web_routes_answer, .arg = &routes };
	relmq__error err = {};
	relmq__alerts *alerts = NULL;

	relmq_code code = relmq__web_routes_init(&routes, inspector, &err);
	if (code == RELMQ_OK)
		code = relmq__alerts_start(inspector->settings, &alerts, &err);
	if (code == RELMQ_OK)
		code = relmq__web_start(&web, &err);

	int error = code == RELMQ_OK ? relmq__askers_start(&routes.askers, inspector) : 0;
	if (code == RELMQ_OK && error == 0 && start_others != NULL)
		error = start_others();

	int status;
	if (code != RELMQ_OK)
		status = relmq__program_fail("%s", err.text);
	else if (error != 0)
		status = no_thread(error);
	else
		status = run_until_stop(inspector, alerts, &web, signals);

	relmq__web_stop(&web);
	relmq__inspector_stop(inspector);
	relmq__web_routes_end(&routes);
	relmq__alerts_stop(alerts);
	return code == RELMQ_ECONFIG ? RELMQ__EXIT_USAGE : status;
}

int relmq__serve_run(const relmq__settings *s, int (*start_others)(void))
{
	/* New threads inherit the mask, so these signals interrupt only the main thread. */
	sigset_t signals;
	(void) sigemptyset(&signals);
	(void) sigaddset(&signals, SIGTERM);
	(void) sigaddset(&signals, SIGINT);
	(void) pthread_sigmask(SIG_BLOCK, &signals, NULL);

	relmq__inspector inspector;
	int error = relmq__inspector_start(&inspector, s, start_others == NULL);
	if (error != 0)
		return no_thread(error);

	int status = serve(&inspector, start_others, &signals);
	relmq__inspector_end(&inspector);
	return status;
}

void relmq__serve_stop(void)
{
	stopping = true;
}

int relmq__admin_serve(const relmq__settings *s, const relmq__args *a)
{
	if (a->operand_count > 0)
		return relmq__program_misuse(
		    "serve does not take %s: set serve.host and serve.port in the configuration", a->operands[0]);
	return relmq__serve_run(s, NULL);
}
