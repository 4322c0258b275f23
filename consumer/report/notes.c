/* consumer/report/notes.c - takes what other threads tell the reporter, and gathers that and the tally into reports. */
#include <string.h>

#include "base/clock.h"
#include "base/fit.h"
#include "base/utf8.h"
#include "consumer/report/reporter.h"
#include "consumer/report/state.h"

static void report_now(relmq__reporter *r)
{
	atomic_store(&r->has_news, true);
	relmq__queue_wake(r->wake);
}

/* A report has more room than an error's record, and must be UTF-8. */
static void copy_error(char *to, size_t size, const relmq__error *err)
{
	size_t len = relmq__fit_text(to, size, "%s", err->text);
	relmq__utf8_sanitize(to, len);
}

void relmq__reporter_worker_up(relmq__reporter *r, bool up)
{
	if (!up)
		relmq__last_effect_session_ended(relmq__tally_last_effect(r->tally));

	(void) pthread_mutex_lock(&r->notes_lock);
	r->workers_down += up ? -1 : 1;
	if (r->workers_down == 0)
		r->refusal[0] = '\0';
	(void) pthread_mutex_unlock(&r->notes_lock);

	bool may_open = r->workers_down == 0 && atomic_exchange(&r->awaits_workers, false);
	if (may_open || (up && relmq__last_effect_is_unverified(relmq__tally_last_effect(r->tally))))
		report_now(r);
}

void relmq__reporter_broker_failed(relmq__reporter *r, const relmq__error *err)
{
	if (!relmq__conn_at_limit(err))
		return;
	(void) pthread_mutex_lock(&r->notes_lock);
	copy_error(r->broker_limit, sizeof(r->broker_limit), err);
	atomic_store(&r->at_limit_ms, relmq__now_ms());
	(void) pthread_mutex_unlock(&r->notes_lock);
}

void relmq__reporter_sender_failed(relmq__reporter *r, const relmq__error *err)
{
	relmq__reporter_broker_failed(r, err);
	if (err->origin != RELMQ_FROM_AMQP || err->native != AMQP_ACCESS_REFUSED)
		return;
	(void) pthread_mutex_lock(&r->notes_lock);
	copy_error(r->broker_denial, sizeof(r->broker_denial), err);
	r->denied_ms = relmq__now_ms();
	(void) pthread_mutex_unlock(&r->notes_lock);
}

int64_t relmq__reporter_at_limit_ms(const relmq__reporter *r)
{
	return atomic_load(&r->at_limit_ms);
}

void relmq__reporter_refused(relmq__reporter *r, const relmq__error *err)
{
	if (!relmq__db_too_many_sessions(err))
		return;
	(void) pthread_mutex_lock(&r->notes_lock);
	copy_error(r->refusal, sizeof(r->refusal), err);
	(void) pthread_mutex_unlock(&r->notes_lock);
}

void relmq__reporter_subscribed(relmq__reporter *r, size_t queue, bool subscribed)
{
	if (relmq__tally_subscribed(r->tally, queue, subscribed))
		report_now(r);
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
		report_now(r);
}

void relmq__reporter_wants(relmq__reporter *r, size_t queue, const relmq__report_wants *now)
{
	relmq__report_wants *was = &r->queues[queue].wants;
	(void) pthread_mutex_lock(&r->notes_lock);
	bool news = now->failing != was->failing || now->stopped_for_us != was->stopped_for_us;
	*was = *now;
	(void) pthread_mutex_unlock(&r->notes_lock);
	if (news)
		report_now(r);
}

void relmq__reporter_unacked(relmq__reporter *r, size_t queue, relmq__report_unacked now)
{
	(void) pthread_mutex_lock(&r->notes_lock);
	r->queues[queue].unacked = now;
	(void) pthread_mutex_unlock(&r->notes_lock);
}

bool relmq__reporter_is_awaited(const relmq__reporter *r)
{
	return atomic_load(&r->is_awaited);
}

relmq__report_sessions relmq__reporter_sessions(relmq__reporter *r)
{
	relmq__report_sessions sessions = { 0 };

	(void) pthread_mutex_lock(&r->notes_lock);
	if (r->refusal[0] != '\0')
		sessions.lacking = atomic_load(&r->workers_down);
	memcpy(sessions.refusal, r->refusal, sizeof(sessions.refusal));
	if ((relmq__now_ms() - atomic_load(&r->at_limit_ms)) / 2 < RELMQ__ASK_BROKER_AGAIN_MS)
		memcpy(sessions.broker_limit, r->broker_limit, sizeof(sessions.broker_limit));
	if (relmq__now_ms() - r->denied_ms < RELMQ__ASK_BROKER_AGAIN_MS)
		memcpy(sessions.broker_denial, r->broker_denial, sizeof(sessions.broker_denial));
	(void) pthread_mutex_unlock(&r->notes_lock);

	return sessions;
}

void relmq__reporter_gather(relmq__reporter *r)
{
	int64_t step = relmq__now_ms() / r->step_ms;
	relmq__report_sessions sessions = relmq__reporter_sessions(r);

	for (size_t i = 0; i < r->queue_count; i++) {
		relmq__reported_queue *q = &r->queues[i];
		for (int64_t s = step; s > r->step && s > step - RELMQ__REPORT_STEPS; s--)
			q->totals_at[s % RELMQ__REPORT_STEPS] = q->report.total;

		relmq__tally_read(r->tally, i, &q->report);
		q->report.sessions = sessions;

		(void) pthread_mutex_lock(&r->notes_lock);
		q->report.partitions = q->partitions;
		q->report.wants = q->wants;
		q->report.unacked = q->unacked;
		(void) pthread_mutex_unlock(&r->notes_lock);

		bool router_waits = q->report.partitions.trouble[0] != '\0' && q->report.wants.unacked_count > 0;
		q->progress.has_work = q->report.longest_ms > 0 || router_waits;
		q->report.recent = q->report.total;
		relmq__report_counts_subtract(&q->report.recent, &q->totals_at[(step + 1) % RELMQ__REPORT_STEPS]);
	}
	r->step = step;
}
