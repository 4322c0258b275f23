/* admin/health/inspect/inspect.c - counts the broker's queues in a thread while the caller's thread reads the database.
 * The costly checks follow, because only both parts together show which queues are idle. */
#include <pthread.h>

#include "admin/health/inspect/parts.h"
#include "admin/health/inspect/pausing.h"
#include "base/loops.h"
#include "base/thread.h"

/* The broker counts only the active one of a queue's consumers. The reports know those that stand by. */
static void count_consumers(relmq__snapshot *s)
{
	for (relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++) {
		int64_t subscribed = s->reports.known && q->report != NULL ? (int64_t) q->report->subscribed : 0;
		q->consumers = q->work.consumers > 0 && subscribed > q->work.consumers ? subscribed : q->work.consumers;
	}
}

static void *run_broker_step(void *arg)
{
	relmq__policy_job *policies = arg;

	relmq__loop_begin("broker inspector");
	relmq__inspect_broker(policies->snapshot, policies);
	relmq__loop_end();
	return NULL;
}

static bool inspect_servers(relmq__snapshot *s, relmq__counting counting, const relmq__snapshot *before)
{
	if (relmq__without_broker(s)) {
		relmq__inspect_database(s, counting);
		relmq__inspect_without_broker(s);
		return true;
	}

	pthread_t thread;
	relmq__policy_job policies = { .snapshot = s };
	bool started = relmq__thread_start(&thread, "broker", run_broker_step, &policies) == 0;
	relmq__inspect_database(s, counting);

	relmq__loop_unwatched(true);
	if (started)
		(void) pthread_join(thread, NULL);
	else
		relmq__inspect_broker(s, &policies);
	relmq__loop_unwatched(false);

	count_consumers(s);
	bool ok = relmq__inspect_partitions(s);
	if (ok)
		relmq__inspect_further(s, before, &policies);

	relmq__policies_end(&policies.facts);
	return ok;
}

static void find_pausing(relmq__snapshot *s)
{
	for (relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		q->is_pausing = relmq__seen_pause(q) != NULL && !relmq__pause_of_snapshot(s, q->row).has_stopped;
}

relmq__snapshot *relmq__snapshot_take(const relmq__settings *s, relmq__counting counting, const relmq__snapshot *before)
{
	relmq__snapshot *snapshot = relmq__snapshot_new(s);
	bool ok = snapshot != NULL;
	if (ok)
		ok = inspect_servers(snapshot, counting, before);
	if (ok)
		ok = relmq__inspect_routes(snapshot);
	if (ok)
		ok = relmq__inspect_bindings(snapshot);
	if (ok) {
		find_pausing(snapshot);
		return snapshot;
	}

	relmq__snapshot_free(snapshot);
	return NULL;
}
