/* admin/health/inspect/snapshot.c - makes a snapshot in which nothing is known yet, and frees a snapshot. */
#include "admin/health/inspect/snapshot.h"

#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/clock.h"
#include "records/queues/ladder_names.h"

static const relmq__broker_queue unasked = { .ready = RELMQ__UNCOUNTED, .consumers = RELMQ__UNCOUNTED };

static void name_queue(relmq__seen_queue *q, const char *name)
{
	q->work = q->parking = unasked;
	q->ready = RELMQ__UNCOUNTED;
	(void) snprintf(q->work.name, sizeof(q->work.name), "%s", name);
	relmq__ladder_parked_name(q->parking.name, name);
}

bool relmq__snapshot_add_other(relmq__snapshot *s, const char *name)
{
	relmq__seen_queue **others = realloc(s->others, (s->other_count + 1) * sizeof(relmq__seen_queue *));
	if (others == NULL)
		return false;
	s->others = others;

	relmq__seen_queue *q = calloc(1, sizeof(*q));
	if (q == NULL)
		return false;
	others[s->other_count++] = q;

	name_queue(q, name);
	q->name = q->inbox = q->work.name;
	return true;
}

relmq__seen_queue *relmq__snapshot_queue(const relmq__snapshot *s, size_t index)
{
	if (index < s->queue_count)
		return &s->queues[index];
	return index - s->queue_count < s->other_count ? s->others[index - s->queue_count] : NULL;
}

static void add_queue(relmq__snapshot *s, const char *name, const relmq__consumer_queue *consumer)
{
	for (size_t i = 0; i < s->queue_count; i++)
		if (strcmp(s->queues[i].name, name) == 0)
			return;

	relmq__seen_queue *q = &s->queues[s->queue_count++];
	name_queue(q, name);
	q->name = name;
	q->inbox = consumer != NULL ? consumer->name : name;
	q->consumer = consumer;
	q->ladder = relmq__settings_dlx(s->settings, name);
}

static bool add_queues(relmq__snapshot *s)
{
	const relmq__consumer_settings *consumer = &s->settings->consumer;
	const relmq__dlx_settings *dlx = &s->settings->dlx;

	s->queues = calloc(consumer->queue_count + dlx->queue_count + 1, sizeof(*s->queues));
	if (s->queues == NULL)
		return false;

	for (size_t i = 0; i < consumer->queue_count; i++)
		add_queue(s, consumer->queues[i].queue, &consumer->queues[i]);
	for (size_t i = 0; i < dlx->queue_count; i++)
		add_queue(s, dlx->queues[i].queue, NULL);
	return true;
}

static bool add_checks(relmq__snapshot *s)
{
	s->checks = calloc(s->settings->check_count + 1, sizeof(*s->checks));
	if (s->checks == NULL)
		return false;

	s->check_count = s->settings->check_count;
	for (size_t i = 0; i < s->check_count; i++) {
		relmq__seen_check *c = &s->checks[i];
		c->settings = &s->settings->checks[i];
		c->ended_us = c->age_us = c->took_us = c->differs_since_us = c->deadline_us = RELMQ__UNCOUNTED;
		c->expected_rows = c->found_rows = c->repaired = RELMQ__UNCOUNTED;
		for (int kind = 0; kind < RELMQ__CHECK_KINDS; kind++)
			c->keys[kind] = RELMQ__UNCOUNTED;
	}
	return true;
}

relmq__snapshot *relmq__snapshot_new(const relmq__settings *s)
{
	enum { U = RELMQ__UNCOUNTED };
	relmq__snapshot *snapshot = calloc(1, sizeof(*snapshot));
	if (snapshot == NULL)
		return NULL;

	struct timespec now;
	(void) clock_gettime(CLOCK_REALTIME, &now);

	snapshot->settings = s;
	snapshot->uses_lists = relmq__without_broker(snapshot);
	snapshot->began_ms = relmq__now_ms();
	snapshot->clock_us = (int64_t) now.tv_sec * 1'000'000 + now.tv_nsec / 1000;
	snapshot->oldest_ready_us = snapshot->oldest_deferred_us = snapshot->oldest_unheld_us = -1;
	snapshot->relays.free_shards = U;
	snapshot->counts = (relmq__counts){ { U, U, U, U, U }, U, { U, U }, U, U, { U, U }, .error = "" };

	if (add_queues(snapshot) && add_checks(snapshot))
		return snapshot;
	relmq__snapshot_free(snapshot);
	return NULL;
}

void relmq__snapshot_free(relmq__snapshot *snapshot)
{
	if (snapshot == NULL)
		return;

	for (size_t i = 0; i < snapshot->relays.count; i++)
		json_decref(snapshot->relays.items[i].report);

	relmq__seen_queue *q;
	for (size_t i = 0; (q = relmq__snapshot_queue(snapshot, i)) != NULL; i++)
		free(q->partitions);
	for (size_t i = 0; i < snapshot->other_count; i++)
		free(snapshot->others[i]);

	free(snapshot->others);
	free(snapshot->remote.items);
	free(snapshot->losses.items);
	relmq__queue_rows_free(&snapshot->rows);
	relmq__bindings_free(&snapshot->bindings);

	for (size_t i = 0; i < snapshot->sagas.count; i++)
		relmq__sagas_free(&snapshot->sagas.items[i].examples);
	free(snapshot->sagas.items);

	free(snapshot->checks);
	free(snapshot->processes.items);
	free(snapshot->relays.items);
	free(snapshot->failed.items);
	free(snapshot->routes.items);
	free(snapshot->holders.items);
	free(snapshot->abandoned.items);
	free(snapshot->queues);
	relmq__differences_free(&snapshot->differences);
	relmq__reports_free(&snapshot->consumers);
	free(snapshot);
}

/* --- processes ---------------------------------------------------------------------- */

const char *relmq__seen_version(const relmq__seen_process *p)
{
	if (p->version[0] != '\0')
		return p->version;
	return p->has_report ? "before 0.6.0" : "not known";
}

size_t relmq__seen_alike(const relmq__snapshot *s, size_t first)
{
	const relmq__seen_process *all = s->processes.items;
	size_t end = first;
	while (end < s->processes.count && strcmp(all[end].role, all[first].role) == 0 &&
	    strcmp(relmq__seen_version(&all[end]), relmq__seen_version(&all[first])) == 0)
		end++;
	return end - first;
}

/* --- partitions --------------------------------------------------------------------- */

bool relmq__seen_partition_matters(const relmq__seen_queue *q, unsigned partition)
{
	return q->layout.count == 0 || relmq__seen_partition_in_use(q, partition) ||
	    q->partitions[partition].queue.ready > 0;
}

bool relmq__seen_partitioned(const relmq__seen_queue *q)
{
	bool any = relmq__layout_resizes(&q->layout);
	for (unsigned i = 0; i < q->partition_count; i++)
		any = any || relmq__seen_partition_matters(q, i);
	return any;
}

relmq__layout_text relmq__seen_layout(const relmq__seen_queue *q)
{
	relmq__layout_text t = { "number of partitions not known" };
	if (relmq__layout_resizes(&q->layout))
		(void) snprintf(
		    t.text, sizeof(t.text), "resizing from %u to %u partitions", q->layout.count, q->layout.wanted);
	else if (q->layout.count == 1)
		(void) snprintf(t.text, sizeof(t.text), "partitions no longer in use");
	else if (q->layout.count > 1)
		(void) snprintf(t.text, sizeof(t.text), "%u partitions", q->layout.count);
	return t;
}

const relmq__broker_route *relmq__snapshot_route(
    const relmq__snapshot *s, const char *exchange, const char *routing_key)
{
	for (size_t i = 0; i < s->routes.count; i++) {
		const relmq__seen_route *seen = &s->routes.items[i];
		if (strcmp(seen->exchange.text, exchange) != 0 || seen->any_key != (routing_key == NULL))
			continue;
		if (seen->any_key || strcmp(seen->routing_key.text, routing_key) == 0)
			return &seen->route;
	}
	return NULL;
}

const relmq__seen_queue *relmq__consumed_queue(const relmq__snapshot *s, const char *name)
{
	const relmq__seen_queue *q;
	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++)
		if (relmq__is_consumed_here(q) && strcmp(q->name, name) == 0)
			break;
	return q;
}

const relmq__seen_queue *relmq__own_or_remote_queue(const relmq__snapshot *s, size_t index)
{
	size_t own = s->queue_count + s->other_count;
	if (index < own)
		return relmq__snapshot_queue(s, index);
	return index - own < s->remote.count ? &s->remote.items[index - own] : NULL;
}

const relmq__seen_queue *relmq__next_audited(const relmq__snapshot *s, size_t *at)
{
	for (;;) {
		const relmq__seen_queue *q = relmq__own_or_remote_queue(s, (*at)++);
		if (q == NULL || q->audit.service[0] != '\0' || relmq__is_audited(s, q))
			return q;
	}
}
