/* consumer/report/reporter.c - the reporter's loop: reads the tally, counts ready messages, and writes the rows. */
#include "consumer/report/reporter.h"

#include <pthread.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/log.h"
#include "base/queue.h"
#include "base/uuid.h"
#include "common/settings/settings.h"
#include "consumer/report/progress.h"
#include "consumer/report/write.h"
#include "db/literal.h"
#include "mq/topology.h"
#include "records/report_read.h"

enum {
	MARKS = 30,             /* `recent` is exact to this fraction of the window, plus one interval */
	LIFETIME_INTERVALS = 4, /* until a report expires */
	LIFETIME_MIN_MS = 2000,
	BROKER_MS = 2000, /* for one answer, and for starting questions: a silent broker must not let reports expire */
	RECONNECT_MS = 1000,
	SHARING_MS = 1000, /* between reports at most, while the processes share partitions by them */
	ROWS_MAX = 100000, /* counted of a queue without a broker */
	STOP_MS = 1000,
	STOP_RETRY_MS = 50,
	LOCK_WAIT_S = 1,
};

typedef struct reported_queue {
	relmq__report_row row;
	relmq__report report;                /* its times are by the monotonic clock */
	relmq__report_counts marks[MARKS];   /* a ring: the totals at the start of each step of the window */
	relmq__report_partitions partitions; /* from the router, under notes_lock */
	relmq__report_wants wants;           /* from the workers, under notes_lock */
	_Atomic unsigned highest;
	relmq__progress progress;
	char inbox[UINT8_MAX + 1];
} reported_queue;

struct relmq__reporter {
	/* Shared with the consumer's threads. */
	relmq__tally *tally;
	relmq__queue *wake, *ended; /* only their wake-ups are used */
	atomic_int owners, workers_down;
	atomic_bool stop, has_ended, wants_session;
	_Atomic int64_t asked_ms; /* when it began the report that it is writing; 0: it writes none */
	pthread_mutex_t log_lock;
	bool abandoned; /* under log_lock: the application's log callback may be gone */
	pthread_t thread;
	bool started;
	pthread_mutex_t notes_lock;
	char refusal[RELMQ_REASON_SIZE]; /* "": none since all threads last had a session */
	char broker_limit[RELMQ_REASON_SIZE];
	_Atomic int64_t at_limit_ms;

	/* The reporter's own. A worker that lends its session uses them while it holds `turn`. */
	pthread_mutex_t turn;
	relmq__settings servers;
	int64_t interval_ms, step_ms, ready_every_ms, retention_ms;
	relmq__heartbeat heartbeat;
	char id[RELMQ__UUID_SIZE];
	relmq__db db;
	relmq__conn conn;
	int64_t step;        /* of the newest mark */
	int64_t ready_at_ms; /* of the next count */
	bool logged, has_rows, without_broker;
	size_t queue_count;
	reported_queue queues[];
};

/* --- gathering ------------------------------------------------------------------------------ */

static relmq__report_sessions read_sessions(relmq__reporter *r)
{
	relmq__report_sessions sessions = { 0 };
	(void) pthread_mutex_lock(&r->notes_lock);
	if (r->refusal[0] != '\0')
		sessions.lacking = atomic_load(&r->workers_down);
	memcpy(sessions.refusal, r->refusal, sizeof(sessions.refusal));
	if ((relmq__now_ms() - atomic_load(&r->at_limit_ms)) / 2 < RELMQ__ASK_BROKER_AGAIN_MS)
		memcpy(sessions.broker_limit, r->broker_limit, sizeof(sessions.broker_limit));
	(void) pthread_mutex_unlock(&r->notes_lock);
	return sessions;
}

static void read_tally(relmq__reporter *r)
{
	int64_t step = relmq__now_ms() / r->step_ms;
	relmq__report_sessions sessions = read_sessions(r);
	for (size_t i = 0; i < r->queue_count; i++) {
		reported_queue *q = &r->queues[i];
		for (int64_t s = step; s > r->step && s > step - MARKS; s--)
			q->marks[s % MARKS] = q->report.total;
		relmq__tally_read(r->tally, i, &q->report);
		q->report.sessions = sessions;
		(void) pthread_mutex_lock(&r->notes_lock);
		q->report.partitions = q->partitions;
		q->report.wants = q->wants;
		(void) pthread_mutex_unlock(&r->notes_lock);
		bool router_waits = q->report.partitions.trouble[0] != '\0' && q->report.wants.in_hand > 0;
		q->progress.has_work = q->report.longest_ms > 0 || router_waits;
		q->report.recent = q->report.total;
		relmq__report_counts_subtract(&q->report.recent, &q->marks[(step + 1) % MARKS]);
	}
	r->step = step;
}

/* A quorum queue without a leader answers with no messages and no consumers. */
static int64_t ask_ready(relmq__conn *conn, const char *queue, int64_t if_missing)
{
	relmq_error err;
	relmq__queue_info info;
	if (conn->state == NULL)
		return -1;
	if (relmq__queue_inspect(conn, queue, &info, &err) == RELMQ_OK)
		return info.ready > 0 || info.consumers > 0 ? (int64_t) info.ready : -1;
	if (err.native != AMQP_NOT_FOUND && err.native != AMQP_ACCESS_REFUSED)
		relmq__conn_close(conn, false);
	return err.native == AMQP_NOT_FOUND ? if_missing : -1;
}

static int64_t ask_with_partitions(relmq__reporter *r, const reported_queue *q, int64_t end_ms)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	int64_t sum = q->report.subscribed ? ask_ready(&r->conn, q->row.queue, -1) : -1;
	for (unsigned i = 0; sum >= 0 && i < atomic_load(&q->highest); i++) {
		relmq__partition_name(name, q->row.queue, i);
		int64_t ready = relmq__now_ms() < end_ms ? ask_ready(&r->conn, name, 0) : -1;
		sum = ready >= 0 ? sum + ready : -1;
	}
	return sum;
}

/* Without a broker. A queue whose lists all wait for a retry has nothing ready. */
static int64_t count_rows(relmq__reporter *r, const reported_queue *q)
{
	relmq_error ignored; /* the next report fails too */
	relmq__buf sql = { 0 };
	int64_t rows = -1;
	relmq__buf_addf(&sql,
	    "SELECT IF(%d OR EXISTS (SELECT 1 FROM message_deferred FORCE INDEX (due) WHERE next_attempt_at <= NOW(6)"
	    " AND consumer = ",
	    q->progress.has_work);
	relmq__sql_bytes(&sql, q->inbox, strlen(q->inbox));
	relmq__buf_adds(
	    &sql, "), COUNT(*), 0) FROM (SELECT 1 FROM message_deferred FORCE INDEX (due) WHERE consumer = ");
	relmq__sql_bytes(&sql, q->inbox, strlen(q->inbox));
	relmq__buf_addf(&sql, " LIMIT %d) d", ROWS_MAX);
	if (r->db.mysql == NULL || sql.failed || relmq__db_number(&r->db, sql.data, -1, &rows, &ignored) != RELMQ_OK)
		rows = -1;
	relmq__buf_free(&sql);
	return rows;
}

static int64_t count_queue(relmq__reporter *r, const reported_queue *q, int64_t end_ms)
{
	if (relmq__now_ms() >= end_ms || atomic_load(&r->stop))
		return -1;
	return r->without_broker ? count_rows(r, q) : ask_with_partitions(r, q, end_ms);
}

static void add_ready(relmq__report *report, int64_t ready)
{
	if (report->ready_count == RELMQ__READY_SAMPLES)
		memmove(report->ready, report->ready + 1, --report->ready_count * sizeof(report->ready[0]));
	report->ready[report->ready_count++] = ready;
}

/* Uses a short connection of its own: on the receiver's channel a slow answer would delay deliveries and acks. */
static void count_ready(relmq__reporter *r)
{
	relmq_error ignored; /* the receiver logs an outage */
	bool subscribed = false;
	r->ready_at_ms = relmq__now_ms() + r->ready_every_ms;
	for (size_t i = 0; i < r->queue_count; i++)
		subscribed = subscribed || r->queues[i].report.subscribed;
	if (subscribed && !r->without_broker)
		(void) !relmq__conn_open(&r->conn, &r->servers.rabbitmq, "relmq-consumer reporter", &ignored);
	int64_t end_ms = relmq__now_ms() + BROKER_MS;
	for (size_t i = 0; i < r->queue_count; i++) {
		add_ready(&r->queues[i].report, count_queue(r, &r->queues[i], end_ms));
		r->queues[i].progress.counted = true;
	}
	relmq__conn_close(&r->conn, true);
}

/* --- writing -------------------------------------------------------------------------------- */

static relmq_code open_session(relmq__reporter *r, relmq_error *err)
{
	relmq__db_close_if_dropped(&r->db);
	if (r->db.mysql != NULL)
		return RELMQ_OK;
	relmq__last_effect_doubt(relmq__tally_last_effect(r->tally));
	return relmq__db_open(&r->db, &r->servers.mysql, LOCK_WAIT_S, err);
}

static relmq_code write_rows(relmq__reporter *r, relmq__db *db, int64_t lifetime_ms, relmq_error *err)
{
	int64_t clock_ms = 0;
	relmq_code code =
	    relmq__db_number(db, "SELECT TIMESTAMPDIFF(MICROSECOND, '1970-01-01', NOW(6)) DIV 1000", 0, &clock_ms, err);
	int64_t ahead_ms = clock_ms - relmq__now_ms();
	for (size_t i = 0; i < r->queue_count && code == RELMQ_OK; i++) {
		relmq__report dated = r->queues[i].report;
		dated.started_at_ms += ahead_ms;
		if (dated.overtaken.at_ms != 0)
			dated.overtaken.at_ms += ahead_ms;
		if (dated.failure.at_ms != 0)
			dated.failure.at_ms += ahead_ms;
		if (dated.reuse.at_ms != 0)
			dated.reuse.at_ms += ahead_ms;
		if (dated.ended.at_ms != 0)
			dated.ended.at_ms += ahead_ms;
		for (size_t k = 0; k < RELMQ__REPORT_REPEATS && dated.repeats[k].at_ms != 0; k++)
			dated.repeats[k].at_ms += ahead_ms;
		code = relmq__report_write(db, &r->queues[i].row, &dated, lifetime_ms, err);
		r->has_rows = r->has_rows || code == RELMQ_OK;
	}
	return code;
}

static void log_once(relmq__reporter *r, const relmq_error *err)
{
	const char *remedy = relmq__reports_remedy(err);
	(void) pthread_mutex_lock(&r->log_lock);
	if (!r->logged && !r->abandoned)
		LOG_INFO("reporter", "the consumer works, but cannot keep its reports for `relmq status`: %s",
		    remedy != NULL ? remedy : err->text);
	(void) pthread_mutex_unlock(&r->log_lock);
	r->logged = true;
}

static int64_t lifetime_of(const relmq__reporter *r)
{
	int64_t ms = LIFETIME_INTERVALS * r->interval_ms;
	return ms > LIFETIME_MIN_MS ? ms : LIFETIME_MIN_MS;
}

/* The heartbeat, and the clocks of the queues. */
static relmq_code write_progress(relmq__reporter *r, relmq__db *db, bool stops, relmq_error *err)
{
	relmq_code code = relmq__last_effect_beat(
	    relmq__tally_last_effect(r->tally), &r->heartbeat, db, stops ? 0 : r->interval_ms, r->retention_ms, err);
	(void) pthread_mutex_lock(&r->log_lock);
	if (r->heartbeat.went_back && !r->abandoned)
		LOG_WARN("reporter", RELMQ__WENT_BACK);
	(void) pthread_mutex_unlock(&r->log_lock);
	r->heartbeat.went_back = false;
	for (reported_queue *q = r->queues; code == RELMQ_OK && q < r->queues + r->queue_count; q++)
		code = relmq__progress_write(&q->progress, db, q->row.queue, &q->report, lifetime_of(r), err);
	return code;
}

/* Returns the time until the next report. */
static int64_t write_report(relmq__reporter *r)
{
	relmq_error err;
	int64_t soon_ms = relmq__earlier(r->interval_ms, RECONNECT_MS);
	if (read_sessions(r).lacking > 0)
		relmq__db_close(&r->db);
	if (r->db.mysql == NULL && atomic_load(&r->workers_down) > 0) {
		atomic_store(&r->wants_session, true);
		return soon_ms;
	}
	relmq_code code = open_session(r, &err);
	atomic_store(&r->wants_session, code != RELMQ_OK);
	if (code == RELMQ_OK)
		code = write_rows(r, &r->db, lifetime_of(r), &err);
	if (code == RELMQ_OK)
		code = write_progress(r, &r->db, false, &err);
	if (code == RELMQ_OK)
		code = relmq__report_purge(&r->db, &err);
	if (code == RELMQ_OK) {
		r->logged = false;
		bool asks =
		    r->heartbeat.beats > 0 && relmq__last_effect_is_in_doubt(relmq__tally_last_effect(r->tally));
		return asks || r->heartbeat.doubts ? soon_ms : r->interval_ms;
	}
	relmq__db_close(&r->db);
	if (r->db.class == RELMQ__DB_RECONNECT || r->db.class == RELMQ__DB_FAIL_OVER)
		return soon_ms; /* the workers log an outage */
	if (!atomic_load(&r->wants_session))
		log_once(r, &err);
	return r->interval_ms;
}

/* A server that allowed no session for the reporter has room once the workers have closed theirs. */
static bool open_last_session(relmq__reporter *r)
{
	relmq_error ignored;
	int64_t end_ms = relmq__now_ms() + STOP_MS;
	while (open_session(r, &ignored) != RELMQ_OK) {
		if (!relmq__db_too_many_sessions(&ignored) || relmq__now_ms() >= end_ms)
			return false;
		relmq__queue_wait(r->wake, STOP_RETRY_MS);
	}
	return true;
}

/* The last reports share one commit and expire at once. If they cannot be retired, another consumer does that later. */
static void write_last_report(relmq__reporter *r)
{
	relmq_error ignored;
	bool has_counts = false;
	read_tally(r);
	for (size_t i = 0; i < r->queue_count; i++) {
		const relmq__report_counts *c = &r->queues[i].report.total;
		has_counts = has_counts || c->done + c->retried + c->parked + c->duplicates > 0;
		/* In a loop of restarts, no process lives until its second report. */
		r->queues[i].progress.has_work =
		    c->done + c->parked + c->duplicates == 0 && relmq__tally_had_work(r->tally, i);
	}
	if (!r->has_rows && (!has_counts || r->logged))
		return;
	if (open_last_session(r) && relmq__db_begin(&r->db, &ignored) == RELMQ_OK &&
	    relmq__db_finish(&r->db, write_rows(r, &r->db, 0, &ignored), &ignored) == RELMQ_OK)
		(void) !relmq__report_retire(&r->db, r->id, &ignored);
	if (r->db.mysql != NULL)
		(void) !write_progress(r, &r->db, true, &ignored);
}

/* --- the thread ----------------------------------------------------------------------------- */

static bool shares_partitions(const relmq__reporter *r)
{
	for (size_t i = 0; i < r->queue_count; i++)
		if (atomic_load(&r->queues[i].highest) > 0)
			return true;
	return false;
}

static void *reporter_main(void *arg)
{
	relmq__reporter *r = arg;
	r->ready_at_ms = relmq__now_ms() + r->ready_every_ms;
	relmq__queue_wait(r->wake, (int) r->interval_ms);
	while (!atomic_load(&r->stop)) {
		(void) pthread_mutex_lock(&r->turn);
		read_tally(r);
		if (relmq__now_ms() >= r->ready_at_ms)
			count_ready(r);
		atomic_store(&r->asked_ms, relmq__now_ms());
		int64_t wait_ms = relmq__earlier(write_report(r), shares_partitions(r) ? SHARING_MS : INT64_MAX);
		atomic_store(&r->asked_ms, 0);
		(void) pthread_mutex_unlock(&r->turn);
		wait_ms = relmq__earlier(wait_ms, r->ready_at_ms - relmq__now_ms());
		relmq__queue_wait(r->wake, wait_ms > 0 ? (int) wait_ms : 0);
	}
	(void) pthread_mutex_lock(&r->turn);
	atomic_store(&r->wants_session, false);
	write_last_report(r);
	(void) pthread_mutex_unlock(&r->turn);
	relmq__db_close(&r->db);
	mysql_thread_end();
	atomic_store(&r->has_ended, true);
	relmq__queue_wake(r->ended);
	relmq__reporter_release(r);
	return NULL;
}

relmq__reporter *relmq__reporter_new(
    const relmq__settings *settings, relmq__totals *stats, size_t queues, size_t workers)
{
	relmq__reporter *r = calloc(1, sizeof(*r) + queues * sizeof(r->queues[0]));
	if (r == NULL)
		return NULL;
	(void) pthread_mutex_init(&r->log_lock, NULL);
	(void) pthread_mutex_init(&r->notes_lock, NULL);
	(void) pthread_mutex_init(&r->turn, NULL);
	r->owners = 1;
	r->workers_down = (int) workers;
	r->queue_count = queues;
	r->without_broker = settings->broker == RELMQ__BROKER_NONE;
	r->interval_ms = settings->consumer.report_interval_ms;
	r->retention_ms = settings->consumer.inbox_retention_ms;
	r->step_ms = settings->alerts.window_ms / MARKS;
	r->ready_every_ms = settings->alerts.growing_interval_ms;
	r->tally = relmq__tally_new(stats, queues, workers, settings->alerts.growing_interval_ms);
	r->wake = relmq__queue_new(1);
	r->ended = relmq__queue_new(1);
	if (r->tally == NULL || r->wake == NULL || r->ended == NULL || relmq__uuid7(r->id) != 0 ||
	    !relmq__settings_copy_servers(&r->servers, settings)) {
		relmq__reporter_release(r);
		return NULL;
	}
	relmq__rabbitmq_settings *broker = &r->servers.rabbitmq;
	broker->connect_timeout_ms = relmq__earlier(broker->connect_timeout_ms, BROKER_MS);
	broker->send_timeout_ms = relmq__earlier(broker->send_timeout_ms, BROKER_MS);
	return r;
}

void relmq__reporter_name_queue(relmq__reporter *r, size_t queue, const relmq__consumer_queue *settings)
{
	char host[RELMQ__REPORT_NAME_SIZE] = "";
	reported_queue *q = &r->queues[queue];
	q->row.id = r->id;
	relmq__report_copy_text(q->row.queue, sizeof(q->row.queue), settings->queue);
	(void) snprintf(q->inbox, sizeof(q->inbox), "%s", settings->name);
	q->partitions.wanted = settings->partitions;
	(void) gethostname(host, sizeof(host) - 1);
	relmq__report_copy_text(q->report.host, sizeof(q->report.host), host);
	q->report.timeout_ms =
	    relmq__handler_kind_is_external(settings->handler.kind) ? settings->handler_timeout_ms : 0;
	q->report.pid = getpid();
	q->report.started_at_ms = relmq__now_ms();
}

const char *relmq__reporter_id(const relmq__reporter *r)
{
	return r->id;
}

relmq__tally *relmq__reporter_tally(relmq__reporter *r)
{
	return r->tally;
}

bool relmq__reporter_start(relmq__reporter *r)
{
	r->owners++;
	r->started = pthread_create(&r->thread, NULL, reporter_main, r) == 0;
	if (!r->started)
		r->owners--;
	return r->started;
}

void relmq__reporter_worker_up(relmq__reporter *r, bool up)
{
	if (!up)
		relmq__last_effect_doubt(relmq__tally_last_effect(r->tally));
	(void) pthread_mutex_lock(&r->notes_lock);
	r->workers_down += up ? -1 : 1;
	if (r->workers_down == 0)
		r->refusal[0] = '\0';
	(void) pthread_mutex_unlock(&r->notes_lock);
	if (up && relmq__last_effect_is_in_doubt(relmq__tally_last_effect(r->tally)))
		relmq__queue_wake(r->wake);
}

void relmq__reporter_broker_failed(relmq__reporter *r, const relmq_error *err)
{
	if (!relmq__conn_at_limit(err))
		return;
	(void) pthread_mutex_lock(&r->notes_lock);
	relmq__report_copy_text(r->broker_limit, sizeof(r->broker_limit), err->text);
	atomic_store(&r->at_limit_ms, relmq__now_ms());
	(void) pthread_mutex_unlock(&r->notes_lock);
}

int64_t relmq__reporter_at_limit_ms(const relmq__reporter *r)
{
	return atomic_load(&r->at_limit_ms);
}

void relmq__reporter_refused(relmq__reporter *r, const relmq_error *err)
{
	if (!relmq__db_too_many_sessions(err))
		return;
	(void) pthread_mutex_lock(&r->notes_lock);
	relmq__report_copy_text(r->refusal, sizeof(r->refusal), err->text);
	(void) pthread_mutex_unlock(&r->notes_lock);
}

void relmq__reporter_lend(relmq__reporter *r, relmq__db *db)
{
	relmq_error err;
	if (!atomic_load(&r->wants_session) || db->mysql == NULL || pthread_mutex_trylock(&r->turn) != 0)
		return;
	if (atomic_exchange(&r->wants_session, false) &&
	    (write_rows(r, db, lifetime_of(r), &err) != RELMQ_OK || write_progress(r, db, false, &err) != RELMQ_OK) &&
	    db->class == RELMQ__DB_PERMANENT)
		log_once(r, &err);
	(void) pthread_mutex_unlock(&r->turn);
}

void relmq__reporter_subscribed(relmq__reporter *r, size_t queue, bool subscribed)
{
	if (relmq__tally_subscribed(r->tally, queue, subscribed))
		relmq__queue_wake(r->wake);
}

void relmq__reporter_partitions(relmq__reporter *r, size_t queue, const relmq__report_partitions *now, unsigned highest)
{
	relmq__report_partitions *was = &r->queues[queue].partitions;
	(void) pthread_mutex_lock(&r->notes_lock);
	bool news = now->wanted != was->wanted || now->routes != was->routes || now->subscribed != was->subscribed ||
	    now->active != was->active;
	*was = *now;
	(void) pthread_mutex_unlock(&r->notes_lock);
	if (atomic_exchange(&r->queues[queue].highest, highest) != highest || news)
		relmq__queue_wake(r->wake);
}

void relmq__reporter_wants(relmq__reporter *r, size_t queue, const relmq__report_wants *now)
{
	relmq__report_wants *was = &r->queues[queue].wants;
	(void) pthread_mutex_lock(&r->notes_lock);
	bool news = now->failing != was->failing;
	*was = *now;
	(void) pthread_mutex_unlock(&r->notes_lock);
	if (news)
		relmq__queue_wake(r->wake);
}

int64_t relmq__reporter_waits_ms(const relmq__reporter *r)
{
	int64_t asked_ms = atomic_load(&r->asked_ms);
	return asked_ms != 0 ? relmq__now_ms() - asked_ms : 0;
}

void relmq__reporter_stop(relmq__reporter *r)
{
	atomic_store(&r->stop, true);
	relmq__queue_wake(r->wake);
}

void relmq__reporter_await(relmq__reporter *r)
{
	int64_t end_ms = relmq__now_ms() + STOP_MS;
	if (!r->started)
		return;
	for (int64_t left = STOP_MS; left > 0 && !atomic_load(&r->has_ended); left = end_ms - relmq__now_ms())
		relmq__queue_wait(r->ended, (int) left);
	if (atomic_load(&r->has_ended)) {
		(void) pthread_join(r->thread, NULL);
		return;
	}
	(void) pthread_mutex_lock(&r->log_lock);
	r->abandoned = true;
	(void) pthread_mutex_unlock(&r->log_lock);
	(void) pthread_detach(r->thread);
}

void relmq__reporter_release(relmq__reporter *r)
{
	if (r == NULL || atomic_fetch_sub(&r->owners, 1) > 1)
		return;
	relmq__tally_free(r->tally);
	relmq__queue_free(r->wake);
	relmq__queue_free(r->ended);
	relmq__settings_free(&r->servers);
	(void) pthread_mutex_destroy(&r->log_lock);
	(void) pthread_mutex_destroy(&r->notes_lock);
	(void) pthread_mutex_destroy(&r->turn);
	free(r);
}
