/* admin/health/rules/partitions.c - the rules about a queue's partitions and their number. */
#include "admin/health/rules/rule.h"
#include "base/minmax.h"
#include "dlx/ladder/ladder.h"

enum { FULL = RELMQ__PARTITION_LENGTH * 9 / 10 }; /* the length of a full partition swings below its limit */

static bool wants_partitions(const relmq__evaluation *e)
{
	bool wanted = e->queue->consumer != NULL && e->queue->consumer->partitions > 1;
	for (const relmq__process_report *p = NULL; (p = relmq__next_consumer(e, p)) != NULL;)
		wanted = wanted || p->report.partitions.wanted > 1;
	return wanted;
}

/* An installation that wants no partitions needs no relmq_layout. */
static bool knows_layout(relmq__evaluation *e)
{
	if (e->snapshot->layouts_unreadable && !wants_partitions(e))
		return false;
	return relmq__evaluation_knows(e, &e->snapshot->layouts);
}

/* Missing reports leave no doubt about a queue that neither has nor wants partitions. */
static bool knows_reports(relmq__evaluation *e)
{
	bool may_have = e->queue->partition_count > 0 || wants_partitions(e) || !e->snapshot->tables.known;
	return may_have ? relmq__evaluation_knows(e, &e->snapshot->reports) : e->snapshot->reports.known;
}

/* A partition beyond the layout's count gets only late copies, so it needs no consumer while it is empty. */
void relmq__find_partition_no_consumer(relmq__evaluation *e)
{
	const relmq__seen_queue *q = e->queue;
	const relmq__broker_queue *first = NULL;
	unsigned count = 0;
	if (!knows_layout(e) || relmq__needs_no_consumer(e))
		return;

	for (unsigned i = 0; i < q->partition_count; i++) {
		const relmq__broker_queue *p = &q->partitions[i].queue;
		(void) relmq__evaluation_knows_queue(e, p);
		if (p->consumers == 0 && (p->ready > 0 || relmq__seen_partition_in_use(q, i))) {
			if (count == 0)
				first = p;
			count++;
		}
	}

	if (first != NULL)
		relmq__evaluation_yes(e, 0,
		    "%u of %u, such as %s with %lld ready; read the consumers' logs, and check their rights on it%s",
		    count, q->partition_count, first->name, (long long) first->ready,
		    first->ready == 0 ? "; or it has lost its leader" : "");
}

/* A partition also counts as full if it refuses messages: only the router notices a length limit that a policy has
 * lowered. */
void relmq__find_partition_full(relmq__evaluation *e)
{
	const relmq__seen_queue *q = e->queue;
	relmq__partition_set refusing = q->router != NULL ? q->router->report.partitions.refusing : 0;
	const relmq__broker_queue *fullest = NULL;
	int64_t all = 0;
	if (!knows_layout(e))
		return;

	(void) knows_reports(e);
	for (unsigned i = 0; i < q->partition_count; i++) {
		const relmq__broker_queue *p = &q->partitions[i].queue;
		(void) relmq__evaluation_knows_queue(e, p);
		all += relmq__max(p->ready, 0);
		if ((p->ready >= FULL || (p->ready >= 0 && refusing >> i & 1)) &&
		    (fullest == NULL || p->ready > fullest->ready))
			fullest = p;
	}

	if (fullest != NULL && fullest->ready == 0 && q->router != NULL)
		relmq__evaluation_yes(
		    e, 0, RELMQ__OWN "; check its policy, and the router's log", q->router->report.partitions.trouble);
	else if (fullest != NULL)
		relmq__evaluation_yes(e, 0, "%s has %lld ready, and the router waits for room there; %s", fullest->name,
		    (long long) fullest->ready,
		    2 * all < fullest->ready * (q->layout.count + 1)
		        ? "the others have far fewer, so look for a busy key or a slow process"
		        : "start more consumers, up to one for each partition, or speed up the handler");
}

static const char *number_of(const relmq__report *r, char text[32])
{
	(void) snprintf(text, 32, "wants %lld", (long long) r->partitions.wanted);
	return r->partitions.wanted > 0 ? text : "knows no partitions";
}

/* Finds subscribers that write no report, and so are another program's. */
static void check_unreported(relmq__evaluation *e)
{
	const relmq__seen_queue *q = e->queue;
	long long reporting = q->report != NULL ? (long long) q->report->live : 0,
	          listed = (long long) q->policies.subscribers;
	long long subscribers = relmq__max(listed, q->work.consumers);

	if (!knows_layout(e) || q->layout.count <= 1)
		return;

	(void) relmq__evaluation_knows_queue(e, &q->work);
	if (subscribers > reporting)
		relmq__evaluation_yes(e, 0,
		    "the broker counts %lld consumer(s), and only %lld report; another program can run a key out of"
		    " order: stop it",
		    subscribers, reporting);
}

void relmq__find_partitions_differ(relmq__evaluation *e)
{
	const relmq__report *least = NULL, *most = NULL;
	char a[32], b[32];
	if (!knows_reports(e))
		return;

	for (const relmq__process_report *p = NULL; (p = relmq__next_consumer(e, p)) != NULL;) {
		least = least == NULL || p->report.partitions.wanted < least->partitions.wanted ? &p->report : least;
		most = most == NULL || p->report.partitions.wanted > most->partitions.wanted ? &p->report : most;
	}

	if (most != NULL && most->partitions.wanted > 1 && least->partitions.wanted != most->partitions.wanted)
		relmq__evaluation_yes(e, 0, "process %lld on %s %s, and process %lld on %s %s; %s",
		    (long long) most->pid, most->host, number_of(most, a), (long long) least->pid, least->host,
		    number_of(least, b),
		    least->partitions.wanted > 0
		        ? "the number stays as it is until all have the same key \"partitions\""
		        : "one process does all the work until you upgrade that one, or let it read relmq_layout");

	check_unreported(e);
}

static void say_late_resize(relmq__evaluation *e)
{
	const relmq__seen_queue *q = e->queue;
	const relmq__layout *l = &q->layout;
	const relmq__broker_queue *longest = NULL;
	int64_t since_us = e->snapshot->clock_us - l->age_ms * 1000;

	for (unsigned i = 0; i < q->partition_count; i++)
		if (relmq__layout_undrained(l) >> i & 1 &&
		    (longest == NULL || q->partitions[i].queue.ready > longest->ready))
			longest = &q->partitions[i].queue;

	if (longest == NULL)
		relmq__evaluation_yes(e, since_us,
		    "from %u to %u partitions; no consumer finishes it: read the consumers' logs, or restart them",
		    l->count, l->wanted);
	else
		relmq__evaluation_yes(e, since_us,
		    "from %u to %u; new messages wait until the partitions are empty, such as %s with %lld ready; if that "
		    "number does not fall, read the log of its consumer",
		    l->count, l->wanted, longest->name, (long long) (relmq__max(longest->ready, 0)));
}

/* Leaves out a router whose partition is full or missing: partition-full and queue-missing report that. */
void relmq__find_resize_stuck(relmq__evaluation *e)
{
	bool known = knows_reports(e);

	for (const relmq__process_report *p = NULL; known && (p = relmq__next_consumer(e, p)) != NULL;) {
		const relmq__report_partitions *r = &p->report.partitions;
		if (r->trouble[0] != '\0' && r->refusing == 0)
			relmq__evaluation_yes(e, (p->reported_at_ms - r->trouble_ms) * 1000,
			    "process %lld on %s says: " RELMQ__OWN, (long long) p->report.pid, p->report.host,
			    r->trouble);
	}

	int64_t now_us = e->snapshot->clock_us, began_us = now_us - e->queue->layout.age_ms * 1000;
	if (knows_layout(e) && relmq__layout_resizes(&e->queue->layout) &&
	    now_us - relmq__seen_unpaused_us(e->queue, began_us) >= e->limits->message_stuck_ms * 1000)
		say_late_resize(e);
}
