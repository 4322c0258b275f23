/* settings/sharing.c - checks `consumers`, `partitions` and `on_park` against the other keys, and copies the first two
 * to the ladders. */
#include <string.h>

#include "settings/config.h"
#include "settings/settings.h"

int64_t relmq__partition_number(const char *name, const char *queue)
{
	size_t len = strlen(queue);
	if (strncmp(name, queue, len) != 0 || strncmp(name + len, ".p", 2) != 0 || name[len + 2] == '\0')
		return -1;

	int64_t number = 0;
	for (const char *digit = name + len + 2; *digit != '\0'; digit++) {
		if (*digit < '0' || *digit > '9')
			return -1;
		number = number < RELMQ__PARTITIONS_MAX ? 10 * number + (*digit - '0') : number;
	}
	return number;
}

static const char *conflict(const relmq__consumer_queue *q, const relmq__dlx_queue *ladder)
{
	if (q->consumers == RELMQ__CONSUMERS_ALL && q->on_retry == RELMQ__RETRY_HOLD_KEY)
		return "consumers: \"all\" keeps no order, which on_retry \"hold_key\" needs: set \"partitions\" instead";
	if (q->consumers == RELMQ__CONSUMERS_ALL && q->partitions > 1)
		return "consumers: \"all\" keeps no order, which \"partitions\" is for: remove one of the two keys";
	if (q->consumers == RELMQ__CONSUMERS_ALL && q->key_from != NULL && q->key_from[0] != '\0')
		return "consumers: \"all\" keeps no order, which \"key_from\" is for: set \"partitions\" instead";
	if (q->partitions > 1 && ladder->work_queue == RELMQ__QUEUE_FOREIGN)
		return "partitions: a foreign queue might lack a single active consumer, which the order needs: "
		       "remove the key, or let relmq declare the queue";
	return NULL;
}

static bool is_of_saga(const relmq__settings *s, const relmq__consumer_queue *q)
{
	bool is_used = q->handler.kind == RELMQ__HANDLER_SAGA || (q->undoes != NULL && q->undoes[0] != '\0');

	for (const relmq__consumer_queue *other = s->consumer.queues;
	     other < s->consumer.queues + s->consumer.queue_count; other++)
		is_used = is_used || (other->undoes != NULL && strcmp(other->undoes, q->queue) == 0);

	for (const relmq__saga_settings *saga = s->sagas; saga < s->sagas + s->saga_count; saga++) {
		is_used = is_used || strcmp(saga->undo, q->queue) == 0;
		for (const relmq__saga_step *step = saga->steps; step < saga->steps + saga->step_count; step++)
			is_used = is_used || strcmp(step->command, q->queue) == 0 || strcmp(step->undo, q->queue) == 0;
	}
	return is_used;
}

/* Why a parked message of the queue cannot hold its key; NULL: it can. */
static const char *obstacle_to_holding(const relmq__settings *s, const relmq__consumer_queue *q)
{
	if (is_of_saga(s, q))
		return "a saga's undo or answer would wait behind a parked message: remove the key from a saga's queues";
	if (q->consumers == RELMQ__CONSUMERS_ALL)
		return "\"consumers\": \"all\" keeps no order that a parked message could hold: set \"partitions\" instead";
	if (s->publisher.ordering == RELMQ__ORDER_NONE)
		return "publisher.ordering \"none\" keeps no order that a parked message could hold: remove one of them";
	if (q->on_retry != RELMQ__RETRY_HOLD_KEY)
		return "later messages would pass a message during its retries: also set \"on_retry\": \"hold_key\"";
	return NULL;
}

/* Is a key in doubt that decides about the queue's order? */
static bool is_order_in_doubt(const relmq__faults *f, size_t i)
{
	static const char *const keys[] = { "queue", "consumers", "partitions", "on_retry", "work_queue" };
	for (size_t k = 0; k < sizeof(keys) / sizeof(keys[0]); k++)
		if (relmq__faults_touch(f, "consumer.queues[%zu].%s", i, keys[k]))
			return true;
	return relmq__faults_touch(f, "broker publisher.ordering");
}

void relmq__settings_share(relmq__settings *s, relmq__faults *f)
{
	relmq__settings_apply_defaults(s); /* here, because on_retry depends on `consumers` */

	for (size_t i = 0; i < s->consumer.queue_count; i++) {
		relmq__consumer_queue *q = &s->consumer.queues[i];
		if (s->broker == RELMQ__BROKER_NONE) /* all processes share the keys of every queue anyway */
			q->partitions = 1;
		if (is_order_in_doubt(f, i))
			continue;

		const char *obstacle = q->on_park == RELMQ__PARK_HOLD_KEY ? obstacle_to_holding(s, q) : NULL;
		if (obstacle != NULL) {
			relmq__faults_refuse(f, "consumer.queues[%zu].on_park: %s", i, obstacle);
			continue;
		}

		for (relmq__dlx_queue *d = s->dlx.queues; d < s->dlx.queues + s->dlx.queue_count; d++) {
			if (q->partitions > 1 && relmq__partition_number(d->queue, q->queue) >= 0)
				relmq__faults_refuse(f,
				    "consumer.queues[%zu].partitions: the work queue \"%s\" is named like one of "
				    "them: rename a queue",
				    i, d->queue);

			if (strcmp(d->queue, q->queue) != 0)
				continue;
			if (conflict(q, d) != NULL)
				relmq__faults_refuse(f, "consumer.queues[%zu].%s", i, conflict(q, d));
			d->consumers = q->consumers;
			d->partitions = q->partitions;
		}
	}
}
