/* admin/health/inspect/turns.c - chooses the queues that an inspection spares its costly checks. Asks no server.
 *
 * A queue rests only if it is idle, and if its last checks have found all to be in order. So a problem is never taken
 * over from an earlier inspection: each inspection finds it anew, until it has ended. */
#include "admin/health/inspect/parts.h"
#include "base/failpoint.h"
#include "base/minmax.h"

enum {
	TURNS_MIN = 10,   /* queues that have their turn in each inspection */
	ROUND_MS = 180000 /* all queues have had their turn in the first inspection that begins after this time */
};

static bool is_empty(const relmq__broker_queue *q)
{
	return q->state == RELMQ__QUEUE_COUNTED && q->ready == 0;
}

static bool has_empty_ladder(const relmq__seen_queue *q)
{
	return is_empty(&q->work) && is_empty(&q->parking) && q->ready == 0;
}

static uint64_t count_handled(const relmq__seen_queue *q)
{
	if (q->report == NULL)
		return 0;

	const relmq__report_counts *total = &q->report->sum.total;
	return total->done + total->retried + total->parked + total->duplicates;
}

static size_t count_subscribed(const relmq__seen_queue *q)
{
	return q->report != NULL ? q->report->subscribed : 0;
}

/* A consumer that has come, left or stopped reporting changes the numbers that the management API gave. */
static bool has_same_consumers(const relmq__seen_queue *q, const relmq__seen_queue *before)
{
	return q->work.consumers == before->work.consumers && count_subscribed(q) == count_subscribed(before) &&
	    before->policies.subscribers <= count_subscribed(q);
}

static bool is_idle(const relmq__snapshot *s, const relmq__seen_queue *q, const relmq__seen_queue *before)
{
	return has_empty_ladder(q) && relmq__seen_due(s, q) == 0 && count_handled(q) == count_handled(before) &&
	    has_same_consumers(q, before);
}

static bool has_sound_policies(const relmq__seen_queue *q)
{
	const relmq__policy_check *p = &q->policies;
	return p->state == RELMQ__POLICY_APPLIED && p->is_verified && !p->lacks_nodes && p->other_flaw[0] == '\0' &&
	    p->unacknowledged == 0;
}

static bool has_sound_home(const relmq__seen_home *h)
{
	return h->part.known && h->seen.state <= RELMQ__HOME_HERE && h->seen.other[0] == '\0' && h->strangers <= 0;
}

/* The counts of an empty ladder show that each of its queues had a leader. Without the management API, policies and
 * bindings are never known. */
static bool was_in_order(const relmq__snapshot *before, const relmq__seen_queue *q)
{
	bool has_api = before->settings->rabbitmq.management_url[0] != '\0';
	if (has_api && (!has_sound_policies(q) || !q->bindings.part.known))
		return false;

	return before->broker.known && !q->is_half_checked && has_empty_ladder(q) && has_sound_home(&q->home) &&
	    q->refused_declaration[0] == '\0' && q->bindings.missing == 0 && q->bindings.flaw[0] == '\0';
}

static bool has_same_home(const relmq__seen_home *h, const relmq__seen_home *before)
{
	return h->part.known && strcmp(h->seen.name, before->seen.name) == 0 &&
	    strcmp(h->seen.place, before->seen.place) == 0 && strcmp(h->seen.here, before->seen.here) == 0;
}

/* The audit needs the management API's count of unacknowledged messages from each inspection. */
static bool may_rest(const relmq__snapshot *s, const relmq__snapshot *before, size_t index)
{
	const relmq__seen_queue *q = &s->queues[index], *earlier = &before->queues[index];
	return !relmq__is_audited(s, q) && is_idle(s, q, earlier) && was_in_order(before, earlier) &&
	    has_same_home(&q->home, &earlier->home);
}

static void let_rest(relmq__seen_queue *q, const relmq__seen_queue *before)
{
	q->rests = true;
	q->policies = before->policies;
	q->bindings = before->bindings;
	q->home.seen.state = before->home.seen.state;
}

/* The turns follow the clock, so the length of a round does not depend on how often inspections are made. */
static size_t count_turns(const relmq__snapshot *s, const relmq__snapshot *before)
{
	int64_t passed_ms = s->began_ms - before->began_ms;
	size_t due = (size_t) (((int64_t) s->queue_count * passed_ms + ROUND_MS - 1) / ROUND_MS);
	size_t least = (size_t) RELMQ_FAIL_NUMBER("inspection.turns", TURNS_MIN);
	return relmq__max(due, least);
}

void relmq__turns_choose(relmq__snapshot *s, const relmq__snapshot *before)
{
	if (before == NULL || s->queue_count == 0)
		return;

	size_t turns = count_turns(s, before);
	s->next_turn = (before->next_turn + turns) % s->queue_count;
	if (!s->broker.known || !s->reports.known || s->broker_version != before->broker_version)
		return;

	for (size_t n = turns; n < s->queue_count; n++) {
		size_t index = (before->next_turn + n) % s->queue_count;
		if (may_rest(s, before, index))
			let_rest(&s->queues[index], &before->queues[index]);
	}
}
