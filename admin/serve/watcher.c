/* admin/serve/watcher.c - see watcher.h. */
#include "admin/serve/watcher.h"

#include "admin/serve/minutes.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/loops.h"

enum { LOCK_WAIT_S = 1, INSPECTION_WAIT_MS = 600000 };

static void write_minute(relmq__watcher *w, const relmq__snapshot *s)
{
	if (!s->tables.known || s->read_only || relmq__minute_of(s) == w->written_minute)
		return;
	relmq__db db;
	relmq_error err = RELMQ_ERROR_INIT;
	relmq_code code = relmq__db_open_any(&db, &s->settings->mysql, LOCK_WAIT_S, true, &err);
	if (code == RELMQ_OK)
		code = relmq__minutes_write(&db, s, &err);
	if (code == RELMQ_OK)
		w->written_minute = relmq__minute_of(s);
	else if (!w->cannot_write)
		LOG_WARN("serve", "the charts get no new numbers: %s%s", err.text,
		    (err.flags & RELMQ_F_RETRY) != 0 ? "" : "; run relmq migrate, and check the account's rights");
	w->cannot_write = code != RELMQ_OK;
	relmq__db_close(&db);
}

static void *watch(void *arg)
{
	relmq__watcher *w = arg;
	relmq__loop_begin("watcher");
	for (int64_t next_ms = 0; relmq__inspector_idle(w->inspector, next_ms);) {
		relmq__loop_turn();
		next_ms = relmq__now_ms() + w->inspector->settings->alerts.interval_ms;
		relmq__inspection *in = relmq__inspector_get(w->inspector, 0, INSPECTION_WAIT_MS);
		if (in == NULL)
			continue;
		relmq__alerts_note(w->alerts, in->snapshot);
		write_minute(w, in->snapshot);
		relmq__inspection_release(in);
	}
	relmq__loop_end();
	mysql_thread_end();
	return NULL;
}

int relmq__watcher_start(relmq__watcher *w, relmq__inspector *inspector, relmq__alerts *alerts)
{
	*w = (relmq__watcher){ .inspector = inspector, .alerts = alerts };
	return pthread_create(&w->thread, NULL, watch, w);
}

void relmq__watcher_end(relmq__watcher *w)
{
	(void) pthread_join(w->thread, NULL);
}
