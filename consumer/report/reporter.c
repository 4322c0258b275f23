/* consumer/report/reporter.c - the reporter's thread, from its start to its end. */
#include "consumer/report/reporter.h"

#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "base/thread.h"
#include "consumer/report/state.h"
#include "records/routes/bindings.h"

enum { SHARING_MS = 1000 }; /* the most between two reports, while processes share partitions by their reports */

static bool shares_partitions(const relmq__reporter *r)
{
	for (size_t i = 0; i < r->queue_count; i++)
		if (atomic_load(&r->queues[i].highest) > 0)
			return true;
	return false;
}

/* Writes the reports that are due; those of all queues at *all_at_ms. Returns the time until the next are. */
static int64_t report(relmq__reporter *r, int64_t *all_at_ms)
{
	bool counts = relmq__now_ms() >= r->ready_at_ms;
	r->only_shared = !atomic_exchange(&r->has_news, false) && !counts && !atomic_load(&r->is_awaited) &&
	    r->db.mysql != NULL && relmq__now_ms() < *all_at_ms && shares_partitions(r);

	relmq__reporter_gather(r);
	if (counts)
		relmq__reporter_count_ready(r);

	atomic_store(&r->asked_ms, relmq__now_ms());
	int64_t wait_ms = relmq__reporter_store(r), now_ms = relmq__now_ms();
	atomic_store(&r->asked_ms, 0);

	*all_at_ms = relmq__min(now_ms + wait_ms, r->only_shared ? *all_at_ms : INT64_MAX);
	r->only_shared = false;
	return relmq__min(*all_at_ms - now_ms, shares_partitions(r) ? SHARING_MS : INT64_MAX);
}

static void *reporter_main(void *arg)
{
	int64_t all_at_ms = 0;
	relmq__reporter *r = arg;

	r->ready_at_ms = relmq__now_ms() + r->ready_every_ms;
	relmq__queue_wait(r->wake, (int) r->interval_ms);

	while (!atomic_load(&r->stop)) {
		(void) pthread_mutex_lock(&r->turn);
		int64_t wait_ms = report(r, &all_at_ms);
		(void) pthread_mutex_unlock(&r->turn);

		wait_ms = relmq__min(wait_ms, r->ready_at_ms - relmq__now_ms());
		if (atomic_load(&r->is_awaited))
			wait_ms = relmq__min(wait_ms, RELMQ__IDLE_REPORT_MS);
		relmq__queue_wait(r->wake, wait_ms > 0 ? (int) wait_ms : 0);
	}

	(void) pthread_mutex_lock(&r->turn);
	atomic_store(&r->wants_session, false);
	relmq__reporter_store_last(r);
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
	r->step_ms = settings->alerts.window_ms / RELMQ__REPORT_STEPS;
	r->ready_every_ms = settings->alerts.growing_interval_ms;

	r->tally = relmq__tally_new(stats, queues, workers, settings->alerts.growing_interval_ms);
	r->wake = relmq__queue_new(1);
	r->ended = relmq__queue_new(1);
	r->rows = calloc(queues + 1, sizeof(*r->rows));
	r->names = calloc(queues + 1, sizeof(*r->names));
	if (r->rows == NULL || r->names == NULL || r->tally == NULL || r->wake == NULL || r->ended == NULL ||
	    relmq__uuid7(r->id) != 0 || !relmq__settings_copy_servers(&r->servers, settings)) {
		relmq__reporter_release(r);
		return NULL;
	}

	r->servers.broker = settings->broker;
	relmq__rabbitmq_settings *broker = &r->servers.rabbitmq;
	broker->connect_timeout_ms = relmq__min(broker->connect_timeout_ms, RELMQ__REPORTER_BROKER_MS);
	broker->send_timeout_ms = relmq__min(broker->send_timeout_ms, RELMQ__REPORTER_BROKER_MS);
	return r;
}

void relmq__reporter_name_queue(relmq__reporter *r, size_t queue, const relmq__consumer_queue *settings)
{
	enum { DEFAULT_TIMEOUT_MS = 30000 };
	char host[RELMQ__REPORT_NAME_SIZE] = "";
	relmq__reported_queue *q = &r->queues[queue];

	q->name = r->rows[queue].queue;
	relmq__report_copy_text(r->rows[queue].queue, sizeof(r->rows[queue].queue), settings->queue);
	(void) snprintf(q->inbox, sizeof(q->inbox), "%s", settings->name);
	q->partitions.wanted = settings->partitions;

	(void) gethostname(host, sizeof(host) - 1);
	relmq__report_copy_text(q->report.host, sizeof(q->report.host), host);

	/* At its default, handler_timeout is no promise that a `sql` or C handler returns. */
	bool is_bounded = relmq__handler_kind_is_external(settings->handler.kind) ||
	    (settings->handler.kind != RELMQ__HANDLER_SAGA && settings->handler_timeout_ms != DEFAULT_TIMEOUT_MS);
	q->report.timeout_ms = is_bounded ? settings->handler_timeout_ms : 0;
	q->report.rate = settings->rate;
	q->report.heeds_pauses = settings->handler.kind == RELMQ__HANDLER_SAGA;

	for (size_t i = 0; i < settings->binding_count && i < RELMQ__BINDINGS_MAX; i++)
		q->report.bindings[q->report.binding_count++] =
		    relmq__binding_checksum(settings->bindings[i].exchange, settings->bindings[i].routing_key);

	relmq__settings_fingerprint(settings, q->report.config);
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
	r->started = relmq__thread_start(&r->thread, "reporter", reporter_main, r) == 0;
	if (!r->started)
		r->owners--;
	return r->started;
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
	int64_t left = RELMQ_FAIL_NUMBER("reporter.stop_ms", RELMQ_FAIL_PATIENT(RELMQ__REPORTER_STOP_MS));
	int64_t end_ms = relmq__now_ms() + left;
	if (!r->started)
		return;

	for (; left > 0 && !atomic_load(&r->has_ended); left = end_ms - relmq__now_ms())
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

	free(r->rows);
	free(r->names);
	free(r);
}
