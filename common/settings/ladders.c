/* settings/ladders.c - gives each queue its ladder in dlx.queues, and checks the ladders. */
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/minmax.h"
#include "settings/config.h"
#include "settings/keys.h"
#include "settings/settings.h"

const relmq__dlx_queue *relmq__settings_dlx(const relmq__settings *s, const char *queue)
{
	for (size_t i = 0; i < s->dlx.queue_count; i++)
		if (strcmp(s->dlx.queues[i].queue, queue) == 0)
			return &s->dlx.queues[i];
	return NULL;
}

/* `list` and `i` name the entry that describes the ladder. */
static relmq_code check_ladder(const relmq__settings *s, const relmq__dlx_queue *d, const char *list, size_t i,
    const char *file, relmq__error *err)
{
	if (s->broker == RELMQ__BROKER_NONE && d->work_queue == RELMQ__QUEUE_FOREIGN)
		return relmq__config_refuse(err, file,
		    "%s.queues[%zu].work_queue: \"foreign\" needs a broker, but broker is \"none\": remove the key",
		    list, i);
	return RELMQ_OK;
}

/* Replaces a list of tiers by a copy of another. False: out of memory. */
static bool copy_tiers(char ***to, size_t *count, char *const *from, size_t from_count)
{
	while (*count > 0)
		free((*to)[--*count]);
	free(*to);

	*to = calloc(from_count, sizeof(**to));
	for (; *to != NULL && *count < from_count; ++*count) {
		(*to)[*count] = strdup(from[*count]);
		if ((*to)[*count] == NULL)
			return false;
	}
	return *count == from_count;
}

relmq__dlx_queue *relmq__settings_add_dlx(relmq__dlx_settings *x, const relmq__consumer_queue *q)
{
	relmq__dlx_queue *all = realloc(x->queues, (x->queue_count + 1) * sizeof(*all));
	if (all == NULL)
		return NULL;
	x->queues = all;

	relmq__dlx_queue *d = memset(&all[x->queue_count++], 0, sizeof(*d));
	if (relmq__config_default(relmq__dlx_queue_keys, d, NULL) != RELMQ_OK)
		return NULL;
	d->queue = strdup(q->queue);
	if (d->queue == NULL)
		return NULL;

	d->work_queue = q->work_queue >= 0 ? q->work_queue : d->work_queue;
	return q->tier_count == 0 || copy_tiers(&d->tiers, &d->tier_count, q->tiers, q->tier_count) ? d : NULL;
}

/* The first key that the queue's entry sets to another value than its ladder has; or NULL. */
static const char *contradiction(const relmq__consumer_queue *q, const relmq__dlx_queue *d)
{
	for (size_t i = 0; i < q->tier_count; i++)
		if (q->tier_count != d->tier_count || strcmp(q->tiers[i], d->tiers[i]) != 0)
			return "tiers";
	return q->work_queue >= 0 && q->work_queue != d->work_queue ? "work_queue" : NULL;
}

/* Gives the queue a ladder, unless dlx.queues has one. The queue's entry then gets the ladder's values, so that
 * --show-config prints those in force, in a form that loads again. */
static relmq_code complete_ladder(relmq__settings *s, size_t i, const char *file, relmq__error *err)
{
	relmq__consumer_queue *q = &s->consumer.queues[i];
	const relmq__dlx_queue *d = relmq__settings_dlx(s, q->queue);

	if (d != NULL && contradiction(q, d) != NULL)
		return relmq__config_refuse(err, file,
		    "consumer.queues[%zu].%s: dlx.queues[%zu] describes this queue differently: move its keys here, and "
		    "remove it",
		    i, contradiction(q, d), (size_t) (d - s->dlx.queues));
	if (d == NULL && s->dlx.queue_count == RELMQ__QUEUES_MAX)
		return relmq__config_refuse(err, file,
		    "dlx.queues: with consumer.queues these are over %d queues; use two files", RELMQ__QUEUES_MAX);

	d = d != NULL ? d : relmq__settings_add_dlx(&s->dlx, q);
	if (d == NULL || !copy_tiers(&q->tiers, &q->tier_count, d->tiers, d->tier_count))
		return relmq__fail_nomem(err);

	q->work_queue = d->work_queue;
	return check_ladder(s, d, "consumer", i, file, err);
}

relmq_code relmq__settings_complete_ladders(relmq__settings *s, const char *file, relmq__error *err)
{
	relmq_code rc = RELMQ_OK;
	for (size_t i = 0; rc == RELMQ_OK && i < s->dlx.queue_count; i++) {
		const relmq__dlx_queue *d = &s->dlx.queues[i];
		if (relmq__settings_dlx(s, d->queue) != d)
			return relmq__config_refuse(
			    err, file, "dlx.queues[%zu].queue: \"%s\" is there twice", i, d->queue);
		rc = check_ladder(s, d, "dlx", i, file, err);
	}

	for (size_t i = 0; rc == RELMQ_OK && i < s->consumer.queue_count; i++)
		rc = complete_ladder(s, i, file, err);
	return rc;
}

/* --- what the inbox remembers ------------------------------------------------------- */

/* The time that a message can spend waiting for retries, unless its handler asks for more. Every retry counts with the
 * longest delay. */
static int64_t ladder_ms(const relmq__dlx_queue *d, int64_t max_attempts)
{
	int64_t longest = 0;
	for (size_t i = 0; i < d->tier_count; i++) {
		int64_t wait = relmq__duration_ms(d->tiers[i]);
		longest = relmq__max(wait, longest);
	}
	/* Avoids an overflow: the options of relmq/consumer.h have no upper bounds. */
	return relmq__min(longest, INT64_MAX / 2 / max_attempts) * (max_attempts - 1);
}

relmq_code relmq__settings_check_retention(const relmq__settings *s, const char *file, relmq__error *err)
{
	const relmq__consumer_settings *c = &s->consumer;
	for (size_t i = 0; i < c->queue_count && c->inbox_retention_ms > 0; i++) {
		const relmq__consumer_queue *q = &c->queues[i];
		int64_t retries_ms = ladder_ms(relmq__settings_dlx(s, q->queue), q->max_attempts);
		char kept[RELMQ__DURATION_SIZE], retries[RELMQ__DURATION_SIZE];
		char parking[RELMQ__DURATION_SIZE];
		if (c->inbox_retention_ms >= retries_ms + c->parking_age_ms)
			continue;

		relmq__duration_text(c->inbox_retention_ms, kept);
		relmq__duration_text(retries_ms, retries);
		relmq__duration_text(c->parking_age_ms, parking);
		return relmq__config_refuse(err, file,
		    "consumer.inbox_retention: %s is too short: a copy of a message of \"%s\" "
		    "can live for %s of retries and %s of consumer.parking_age",
		    kept, q->queue, retries, parking);
	}
	return RELMQ_OK;
}
