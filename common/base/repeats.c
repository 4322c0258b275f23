/* base/repeats.c - counts failures under a lock. The log callback is the user's code, so it is never called with the
 * lock held. */
#include "base/repeats.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/fit.h"
#include "base/log.h"

typedef struct summary {
	uint64_t count; /* 0: no line is due */
	int64_t span_ms;
	char newest[RELMQ__REPEATS_TEXT_SIZE];
} summary;

void relmq__repeats_init(relmq__repeats *r, relmq_log_level level, const char *subject)
{
	*r = (relmq__repeats){ .level = level, .subject = subject, .every_ms = RELMQ__REPEATS_MS };
	(void) pthread_mutex_init(&r->lock, NULL);
}

/* Logs the count if the last line is at least `after_ms` old. */
static void log_summary(relmq__repeats *r, int64_t after_ms)
{
	if (atomic_load(&r->unlogged) == 0)
		return;

	summary s = { 0 };
	const relmq__log_about outer = *relmq__log_context();

	(void) pthread_mutex_lock(&r->lock);
	s.span_ms = relmq__now_ms() - r->logged_ms;
	if (s.span_ms >= after_ms) {
		s.count = atomic_exchange(&r->unlogged, 0);
		memcpy(s.newest, r->newest, sizeof(s.newest));
		*relmq__log_context() = r->newest_about;
		r->logged_ms += s.span_ms;
	}
	(void) pthread_mutex_unlock(&r->lock);

	if (s.count > 0)
		RELMQ_LOG(r->level, r->subject, "%llu more in %lld s, the newest: %s", (unsigned long long) s.count,
		    (long long) (s.span_ms < 1000 ? 1 : s.span_ms / 1000), s.newest);
	*relmq__log_context() = outer;
}

void relmq__repeats_tick(relmq__repeats *r)
{
	log_summary(r, r->every_ms);
}

void relmq__repeats_end(relmq__repeats *r)
{
	if (r->subject == NULL)
		return;
	log_summary(r, 0);
	(void) pthread_mutex_destroy(&r->lock);
	r->subject = NULL;
}

void relmq__repeats_log(relmq__repeats *r, const char *fmt, ...)
{
	char text[RELMQ__REPEATS_TEXT_SIZE] = "";
	va_list args;
	va_start(args, fmt);
	(void) relmq__fit_vtext(text, sizeof(text), fmt, args);
	va_end(args);

	(void) pthread_mutex_lock(&r->lock);
	int64_t now = relmq__now_ms();
	bool first = r->unlogged == 0 && (r->logged_ms == 0 || now - r->logged_ms >= r->every_ms);
	if (first) {
		r->logged_ms = now;
	} else {
		r->unlogged++;
		memcpy(r->newest, text, sizeof(text));
		r->newest_about = *relmq__log_context();
	}
	(void) pthread_mutex_unlock(&r->lock);

	RELMQ_LOG(first ? r->level : RELMQ_LOG_DEBUG, r->subject, "%s", text);
	relmq__repeats_tick(r);
}
