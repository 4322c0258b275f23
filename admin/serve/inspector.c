/* admin/serve/inspector.c - see inspector.h. */
#include "admin/serve/inspector.h"

#include <time.h>

#include "base/clock.h"
#include "base/contact.h"
#include "base/loops.h"
#include "db/session.h"

static void note_contact(relmq__contact with, const relmq__known *part)
{
	if (part->known)
		relmq__contact_made(with);
	else
		relmq__contact_lost(with, part->why);
}

static relmq__inspection *inspect(const relmq__settings *s)
{
	relmq__loop_turn();
	relmq__inspection *fresh = relmq__inspection_new(s);
	if (fresh != NULL) {
		note_contact(RELMQ__WITH_DATABASE, &fresh->snapshot->tables);
		note_contact(RELMQ__WITH_BROKER, &fresh->snapshot->broker);
	}
	return fresh;
}

static void *inspect_on_demand(void *arg)
{
	relmq__inspector *in = arg;
	relmq__loop_begin("inspector");
	(void) pthread_mutex_lock(&in->lock);
	while (!in->stopping) {
		if (!in->wanted) {
			relmq__loop_away(true);
			(void) pthread_cond_wait(&in->changed, &in->lock);
			relmq__loop_away(false);
			continue;
		}
		(void) pthread_mutex_unlock(&in->lock);
		relmq__inspection *fresh = inspect(in->settings);
		(void) pthread_mutex_lock(&in->lock);
		relmq__inspection_release(in->newest);
		in->newest = fresh;
		in->ended_ms = relmq__now_ms();
		in->rounds++;
		in->wanted = false;
		(void) pthread_cond_broadcast(&in->changed);
	}
	(void) pthread_mutex_unlock(&in->lock);
	relmq__loop_end();
	mysql_thread_end();
	return NULL;
}

int relmq__inspector_start(relmq__inspector *in, const relmq__settings *s)
{
	*in = (relmq__inspector){ .settings = s };
	pthread_condattr_t attr;
	(void) pthread_condattr_init(&attr);
	(void) pthread_condattr_setclock(&attr, CLOCK_MONOTONIC);
	(void) pthread_cond_init(&in->changed, &attr);
	(void) pthread_condattr_destroy(&attr);
	(void) pthread_mutex_init(&in->lock, NULL);
	return pthread_create(&in->thread, NULL, inspect_on_demand, in);
}

/* False: the time has come, or the inspector is stopping. */
static bool await_change(relmq__inspector *in, int64_t until_ms)
{
	const struct timespec until = { until_ms / 1000, until_ms % 1000 * 1000000 };
	relmq__loop_wait(until_ms - relmq__now_ms());
	bool changed = !in->stopping && pthread_cond_timedwait(&in->changed, &in->lock, &until) == 0;
	relmq__loop_resume();
	return changed;
}

static bool await_next(relmq__inspector *in, int64_t until_ms)
{
	uint64_t before = in->rounds;
	if (!in->wanted)
		(void) pthread_cond_broadcast(&in->changed);
	in->wanted = true;
	while (in->rounds == before && await_change(in, until_ms))
		continue;
	return in->rounds != before;
}

relmq__inspection *relmq__inspector_get(relmq__inspector *in, int64_t max_age_ms, int64_t wait_ms)
{
	(void) pthread_mutex_lock(&in->lock);
	int64_t now = relmq__now_ms();
	bool fresh = (in->newest != NULL && now - in->ended_ms < max_age_ms) || await_next(in, now + wait_ms);
	relmq__inspection *result = fresh ? in->newest : NULL;
	if (result != NULL)
		atomic_fetch_add(&result->holders, 1);
	(void) pthread_mutex_unlock(&in->lock);
	return result;
}

bool relmq__inspector_idle(relmq__inspector *in, int64_t until_ms)
{
	(void) pthread_mutex_lock(&in->lock);
	while (await_change(in, until_ms))
		continue;
	bool running = !in->stopping;
	(void) pthread_mutex_unlock(&in->lock);
	return running;
}

void relmq__inspector_stop(relmq__inspector *in)
{
	(void) pthread_mutex_lock(&in->lock);
	in->stopping = true;
	(void) pthread_cond_broadcast(&in->changed);
	(void) pthread_mutex_unlock(&in->lock);
}

void relmq__inspector_end(relmq__inspector *in)
{
	(void) pthread_join(in->thread, NULL);
	relmq__inspection_release(in->newest);
	(void) pthread_cond_destroy(&in->changed);
	(void) pthread_mutex_destroy(&in->lock);
}
