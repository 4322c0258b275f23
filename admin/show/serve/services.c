/* admin/show/serve/services.c - the threads that ask other services. */
#include "admin/show/serve/services.h"

#include "admin/audit/rounds/audit.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/minmax.h"
#include "base/thread.h"

enum { ROUND_MS = 10000, PATIENCE_MS = 60000, INSPECTION_WAIT_MS = 60000 };

int64_t relmq__audit_patience_ms(const relmq__snapshot *s)
{
	return relmq__min(s->settings->alerts.message_stuck_ms, PATIENCE_MS);
}

static bool audit(relmq__inspector *inspector, relmq__service_answer *summary, relmq__error *err)
{
	int64_t interval_ms = inspector->settings->alerts.interval_ms;
	relmq__inspection *in = relmq__inspector_get(inspector, interval_ms, INSPECTION_WAIT_MS);
	relmq__round round = { relmq__min(interval_ms, ROUND_MS),
		in != NULL ? relmq__audit_patience_ms(in->snapshot) : 0, .service = summary };

	relmq_code code = RELMQ_OK;
	if (in != NULL && in->snapshot->tables.known && !in->snapshot->read_only)
		code = relmq__audit_round(in->snapshot, &round, err);

	relmq__inspection_release(in);
	return code == RELMQ_OK;
}

/* Only this thread writes `newest`, so it reads that without the lock. */
static void *ask(void *arg)
{
	relmq__asker *a = arg;
	const relmq__settings *s = a->inspector->settings;
	bool was_silent = false, audit_failed = false; /* each failure is logged only once */

	for (int64_t next_ms = 0; relmq__inspector_idle(a->inspector, next_ms);) {
		relmq__error err = {};
		relmq__service_answer fresh = { .service = a->newest.service };
		next_ms = relmq__now_ms() + s->alerts.interval_ms;
		relmq__services_ask(&fresh, 1, RELMQ__ASK_STATUS, NULL);

		if (!relmq__inspector_idle(a->inspector, 0)) {
			json_decref(fresh.json);
			break;
		}

		(void) pthread_mutex_lock(&a->lock);
		json_decref(a->newest.json);
		a->newest = fresh;
		(void) pthread_mutex_unlock(&a->lock);
		relmq__inspector_note_service(a->inspector, &fresh);

		if (fresh.json == NULL && !was_silent)
			LOG_WARN("serve", "service %s %s", fresh.service->name, fresh.why);
		else if (fresh.json != NULL && was_silent)
			LOG_INFO("serve", "service %s answers again", fresh.service->name);
		was_silent = fresh.json == NULL;

		bool failed = false;
		if (s->audit)
			failed = !audit(a->inspector, &fresh, &err);
		if (failed && !audit_failed)
			LOG_WARN(
			    "serve", "the audit of service %s does not move on: %s", fresh.service->name, err.text);
		audit_failed = failed;
	}

	mysql_thread_end();
	return NULL;
}

int relmq__askers_start(relmq__askers *askers, relmq__inspector *inspector)
{
	for (; askers->count < inspector->settings->service_count; askers->count++) {
		relmq__asker *a = &askers->all[askers->count];
		*a = (relmq__asker){ inspector, .lock = PTHREAD_MUTEX_INITIALIZER,
			.newest = { &inspector->settings->services[askers->count], .why = "has not answered yet" } };
		int error = relmq__thread_start(&a->thread, "services", ask, a);
		if (error != 0)
			return error;
	}
	return 0;
}

void relmq__askers_read(relmq__askers *askers, relmq__service_answer out[RELMQ__SERVICES_MAX])
{
	for (size_t i = 0; i < askers->count; i++) {
		(void) pthread_mutex_lock(&askers->all[i].lock);
		out[i] = askers->all[i].newest;
		(void) json_incref(out[i].json);
		(void) pthread_mutex_unlock(&askers->all[i].lock);
	}
}

void relmq__askers_end(relmq__askers *askers)
{
	for (size_t i = 0; i < askers->count; i++) {
		(void) pthread_join(askers->all[i].thread, NULL);
		json_decref(askers->all[i].newest.json);
	}
}
