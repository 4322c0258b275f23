/* dlx/commands/select.c - matches messages against the filters, walks queue after queue, and reports what was not
 * found. */
#include "dlx/commands/select.h"

#include <stdio.h>
#include <string.h>

#include "program/program.h"
#include "records/ladder_names.h"

void relmq__select_wrong_queue(const relmq__settings *settings, const char *queue, char why[RELMQ__SELECT_WHY_SIZE])
{
	const relmq__dlx_settings *d = &settings->dlx;
	const size_t size = RELMQ__SELECT_WHY_SIZE, tail = sizeof(",  and 256 more");
	size_t i = 0;
	size_t n = (size_t) snprintf(why, size, "queue %.200s is not in dlx.queues; known: ", queue);
	for (; i < d->queue_count && n + strlen(d->queues[i].queue) + tail < size; i++)
		n += (size_t) snprintf(why + n, size - n, "%s%s", i > 0 ? ", " : "", d->queues[i].queue);
	if (i < d->queue_count)
		(void) snprintf(why + n, size - n, " and %zu more", d->queue_count - i);
}

int relmq__select_check_queue(const relmq__settings *settings, const char *queue)
{
	if (settings->dlx.queue_count == 0)
		return relmq__program_fail(
		    "no queue is configured: name the file that does with --config or RELMQ_CONFIG");
	if (queue == NULL || relmq__settings_dlx(settings, queue) != NULL)
		return RELMQ__EXIT_OK;
	char why[RELMQ__SELECT_WHY_SIZE];
	relmq__select_wrong_queue(settings, queue, why);
	return relmq__program_fail("%s", why);
}

int relmq__select_init(relmq__select *s, const relmq__settings *settings, const relmq__args *a)
{
	if (a->operand_count > RELMQ__SELECT_IDS_MAX)
		return relmq__program_misuse("more than %d ids", RELMQ__SELECT_IDS_MAX);
	*s = (relmq__select){ .queue = relmq__args_text(a, "--queue"),
		.key = relmq__args_text(a, "--key"),
		.type = relmq__args_text(a, "--type"),
		.reason = relmq__args_text(a, "--reason"),
		.older_ms = relmq__args_number(a, "--older", 0),
		.newer_ms = relmq__args_number(a, "--newer", 0),
		.attempts = relmq__args_number(a, "--attempts", 0),
		.limit = (uint64_t) relmq__args_number(a, "--limit", 0),
		.ids = a->operands,
		.id_count = (int) a->operand_count };
	return relmq__select_check_queue(settings, s->queue);
}

/* --- messages ------------------------------------------------------------------------------- */

bool relmq__select_is_empty(const relmq__select *s)
{
	return s->key == NULL && s->type == NULL && s->reason == NULL && s->older_ms == 0 && s->newer_ms == 0 &&
	    s->attempts == 0 && s->limit == 0 && s->id_count == 0;
}

static bool is_named(relmq__select *s, const char *id)
{
	bool named = s->id_count == 0;
	for (int i = 0; i < s->id_count; i++)
		if (strcmp(id, s->ids[i]) == 0)
			named = s->found[i] = true;
	return named;
}

/* A message of unknown age matches neither --older nor --newer. */
static bool fits_age(const relmq__select *s, int64_t age_s)
{
	return (s->older_ms == 0 || age_s * 1000 > s->older_ms) &&
	    (s->newer_ms == 0 || (age_s >= 0 && age_s * 1000 < s->newer_ms));
}

bool relmq__select_is_over(const relmq__select *s)
{
	return s->limit > 0 && s->taken == s->limit;
}

bool relmq__select_takes(relmq__select *s, const relmq__parked *m)
{
	if (relmq__select_is_over(s) || !is_named(s, m->id) || !fits_age(s, m->age_s) || m->attempts < s->attempts ||
	    (s->key != NULL && strcmp(s->key, m->key) != 0) || (s->type != NULL && strcmp(s->type, m->type) != 0) ||
	    (s->reason != NULL && strstr(m->reason, s->reason) == NULL))
		return false;
	s->taken++;
	return true;
}

static relmq_code count_parked(relmq__walk *w, relmq_error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	uint64_t ready;
	if (*w->stop)
		return RELMQ_OK;
	relmq__ladder_parked_name(name, w->queue);
	relmq_code code = relmq__parking_count(w->settings, name, &ready, err);
	if (code != RELMQ_OK)
		return err->native == AMQP_NOT_FOUND ? RELMQ_OK : code;
	w->there += ready;
	return RELMQ_OK;
}

/* The other queues are still walked when one is missing, cannot be counted, or refuses replays. */
relmq_code relmq__select_walk(const relmq__select *s, const relmq__settings *settings, relmq__walk *w, relmq_error *err)
{
	relmq_code first = RELMQ_OK;
	relmq_error now;
	w->settings = &settings->rabbitmq;
	for (size_t i = 0; i < settings->dlx.queue_count; i++) {
		w->queue = settings->dlx.queues[i].queue;
		if (s->queue != NULL && strcmp(s->queue, w->queue) != 0)
			continue;
		relmq_code code = w->enough ? count_parked(w, &now) : relmq__walk_run(w, &now);
		if (code == RELMQ_OK)
			continue;
		bool goes_on = w->refusals || now.native == AMQP_NOT_FOUND || now.native == RELMQ__PARKING_BUSY ||
		    now.native == RELMQ__PARKING_UNANSWERED;
		if (first == RELMQ_OK || !goes_on) {
			first = code;
			*err = now;
		}
		if (!goes_on)
			break;
	}
	return first;
}

void relmq__select_report(const relmq__walk *w, relmq__progress *p)
{
	char done[64] = "";
	uint64_t gone = w->replayed + w->dropped;
	if (!relmq__progress_is_due(p))
		return;
	if (gone > 0)
		(void) snprintf(done, sizeof(done), ", %llu %s", (unsigned long long) gone,
		    w->replayed > 0 ? "replayed" : "dropped");
	relmq__progress_say(p, "%llu of %llu parked message(s) seen%s", (unsigned long long) w->seen,
	    (unsigned long long) w->there, done);
}

/* An id counts as missing only if the walk has seen all messages. */
int relmq__select_tell_missing(const relmq__select *s, const relmq__walk *w)
{
	int status = RELMQ__EXIT_OK;
	if (w->seen < w->there && !w->enough)
		return relmq__program_fail(
		    "%llu message(s) were not seen: another reader has taken them or holds them; run it again",
		    (unsigned long long) (w->there - w->seen));
	if (w->shared)
		(void) relmq__program_fail(
		    "warning: a parking queue has another reader; messages that it holds were not seen");
	for (int i = 0; i < s->id_count && !w->enough; i++)
		if (!s->found[i])
			status = relmq__program_fail("no parked message has id %s", s->ids[i]);
	return status;
}
