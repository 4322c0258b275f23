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
static void check_ladder(
    const relmq__settings *s, const relmq__dlx_queue *d, const char *list, size_t i, relmq__faults *f)
{
	if (s->broker == RELMQ__BROKER_NONE && d->work_queue == RELMQ__QUEUE_FOREIGN)
		relmq__faults_refuse(f,
		    "%s.queues[%zu].work_queue: \"foreign\" needs a broker, but broker is \"none\": remove the key",
		    list, i);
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
static void complete_ladder(relmq__settings *s, size_t i, relmq__faults *f)
{
	relmq__consumer_queue *q = &s->consumer.queues[i];
	const relmq__dlx_queue *d = relmq__settings_dlx(s, q->queue);

	if (d == NULL && s->dlx.queue_count == RELMQ__QUEUES_MAX) {
		if (!relmq__faults_touch(f, "sagas"))
			relmq__faults_refuse(f,
			    "dlx.queues: with consumer.queues these are over %d queues; use two files",
			    RELMQ__QUEUES_MAX);
		return;
	}

	if (d == NULL) {
		d = relmq__settings_add_dlx(&s->dlx, q);
		if (d != NULL)
			check_ladder(s, d, "consumer", i, f);
	} else if (contradiction(q, d) != NULL) {
		size_t j = (size_t) (d - s->dlx.queues);
		if (!relmq__faults_touch(f, "dlx.queues[%zu] consumer.queues[%zu].queue", j, i))
			relmq__faults_refuse(f,
			    "consumer.queues[%zu].%s: dlx.queues[%zu] describes this queue differently: move its keys "
			    "here, and remove it",
			    i, contradiction(q, d), j);
	}

	if (d != NULL && copy_tiers(&q->tiers, &q->tier_count, d->tiers, d->tier_count))
		q->work_queue = d->work_queue;
	else
		f->lacks_memory = true;
}

void relmq__settings_complete_ladders(relmq__settings *s, relmq__faults *f)
{
	for (size_t i = 0; i < s->dlx.queue_count; i++) {
		const relmq__dlx_queue *d = &s->dlx.queues[i];
		if (relmq__settings_dlx(s, d->queue) != d)
			relmq__faults_refuse(f, "dlx.queues[%zu].queue: \"%s\" is there twice", i, d->queue);
		check_ladder(s, d, "dlx", i, f);
	}

	for (size_t i = 0; !f->lacks_memory && i < s->consumer.queue_count; i++)
		complete_ladder(s, i, f);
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

void relmq__settings_check_retention(const relmq__settings *s, relmq__faults *f)
{
	const relmq__consumer_settings *c = &s->consumer;
	if (relmq__faults_touch(f, "consumer.parking_age dlx.queues"))
		return;

	for (size_t i = 0; i < c->queue_count && c->inbox_retention_ms > 0; i++) {
		const relmq__consumer_queue *q = &c->queues[i];
		const relmq__dlx_queue *d = relmq__settings_dlx(s, q->queue);
		if (d == NULL ||
		    relmq__faults_touch(f,
		        "consumer.queues[%zu].queue consumer.queues[%zu].tiers consumer.queues[%zu].max_attempts", i, i,
		        i))
			continue;

		int64_t retries_ms = ladder_ms(d, q->max_attempts);
		char kept[RELMQ__DURATION_SIZE], retries[RELMQ__DURATION_SIZE];
		char parking[RELMQ__DURATION_SIZE];
		if (c->inbox_retention_ms >= retries_ms + c->parking_age_ms)
			continue;

		relmq__duration_text(c->inbox_retention_ms, kept);
		relmq__duration_text(retries_ms, retries);
		relmq__duration_text(c->parking_age_ms, parking);
		relmq__faults_refuse(f,
		    "consumer.inbox_retention: %s is too short: a copy of a message of \"%s\" "
		    "can live for %s of retries and %s of consumer.parking_age",
		    kept, q->queue, retries, parking);
	}
}
