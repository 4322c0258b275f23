/* consumer/held_keys/scheduler_poll.c - chooses the queues that a poll asks for their due times. README.md says what
 * quick and full polls read. Only the full ones are needed to find every row. */
#include <string.h>

#include "base/failpoint.h"
#include "base/minmax.h"
#include "consumer/held_keys/scheduler.h"

enum {
	ARRIVAL_MAX_MS = 100, /* the longest time between two polls without a broker, unless they are costly */
	IDLE_PART = 8,        /* polls are an eighth of the time since the last take apart */
	REST_FACTOR = 10,     /* and at least this multiple of a poll's own time */
	IDLE_FACTOR = 500,    /* full polls are at most this multiple of their own time apart */
	MANY_QUEUES = 16,     /* from this number on, sifting the queues saves more than its statement costs */
	QUIET_MAX_MS = 60000
};

int64_t relmq__scheduler_arrival_poll_ms(const relmq__scheduler *scheduler)
{
	int64_t ms = relmq__min((relmq__now_ms() - scheduler->found_ms) / IDLE_PART, ARRIVAL_MAX_MS);
	int64_t rest_ms = relmq__min(REST_FACTOR * scheduler->poll_cost_us / 1000, POLL_MAX_MS);
	ms = relmq__max(ms, rest_ms);
	return relmq__max(ms, ARRIVAL_MIN_MS);
}

/* A late commit follows another new row, so full polls may become rare while no row comes. */
static bool is_full_poll_due(const relmq__scheduler *scheduler)
{
	int64_t now_ms = relmq__now_ms(), rest_ms = REST_FACTOR * scheduler->full_cost_us / 1000;
	int64_t idle_ms = relmq__min(now_ms - scheduler->found_ms, now_ms - scheduler->newest_ms);
	int64_t ms = relmq__min(idle_ms / IDLE_PART, IDLE_FACTOR * scheduler->full_cost_us / 1000);
	ms = relmq__min(relmq__max(ms, rest_ms), POLL_MAX_MS - ARRIVAL_MAX_MS);
	return now_ms - scheduler->full_poll_ms >= RELMQ_FAIL_NUMBER("consumer.poll_all_ms", ms);
}

static void note_arrival(void *arg, const char *consumer, int64_t due_us)
{
	relmq__scheduler *scheduler = arg;
	for (unsigned i = 0; i < scheduler->env->queue_count; i++) {
		relmq__next_due *due = &scheduler->due[i];
		if (strcmp(scheduler->env->queues[i].consumer, consumer) != 0)
			continue;

		due->rests = false;
		if (due_us == 0 || due->waits_before_us != 0) {
			due->quiet_until_ms = 0;
		} else {
			due->new_us = due->arrived == 0 ? due_us : relmq__min(due->new_us, due_us);
			due->arrived++;
		}
	}
}

/* Counts the new rows of quiet queues. If there are too many, the poll becomes a full one. */
static relmq_code read_arrivals(relmq__scheduler *scheduler, relmq__error *err)
{
	bool any_is_quiet = false;
	int64_t now_ms = relmq__now_ms(), newest = scheduler->newest;

	for (unsigned i = 0; i < scheduler->env->queue_count && !any_is_quiet; i++)
		any_is_quiet = scheduler->due[i].quiet_until_ms > now_ms;
	if (!any_is_quiet)
		return RELMQ_OK;

	relmq_code code = relmq__deferred_keys_newest(
	    &scheduler->keys, &scheduler->newest, &scheduler->poll_is_full, note_arrival, scheduler, err);
	if (scheduler->newest != newest)
		scheduler->newest_ms = now_ms;
	return code;
}

/* Only a resting queue without a row that is due soon stays quiet in a full poll. */
static relmq_code sift_resting(relmq__scheduler *scheduler, relmq__error *err)
{
	size_t count = scheduler->env->queue_count;
	for (size_t i = 0; i < count; i++)
		scheduler->polled[i] = scheduler->due[i].rests ? scheduler->env->queues[i].consumer : NULL;

	relmq_code code = relmq__deferred_keys_sift_due(&scheduler->keys, scheduler->polled, count, err);
	for (size_t i = 0; i < count; i++)
		if (!scheduler->due[i].rests || scheduler->polled[i] != NULL)
			scheduler->due[i].quiet_until_ms = 0;
	return code;
}

/* A queue that can take no message now is not asked for, and counts as having a list that is due at the next poll. */
static relmq_code ask_queues(relmq__scheduler *scheduler, bool all, relmq__error *err)
{
	int64_t now_ms = relmq__now_ms();

	for (unsigned i = 0; i < scheduler->env->queue_count; i++) {
		relmq__next_due *due = &scheduler->due[i];
		int64_t quiet_ms = due->quiet_until_ms - now_ms;
		bool wanted = all || has_deferred_keys(scheduler, i) || scheduler->leftovers;
		bool asks = wanted && quiet_ms <= 0 && relmq__scheduler_bounds(scheduler, i).rows > 0;

		due->consumer = asks ? scheduler->env->queues[i].consumer : NULL;
		due->waiting_ms = INT64_MAX;
		if (quiet_ms > 0) {
			due->new_ms = quiet_ms;
		} else {
			due->new_ms = wanted ? scheduler->poll_ms : INT64_MAX;
			due->rests = false;
			due->arrived = 0;
		}
	}

	return relmq__deferred_keys_due(
	    &scheduler->keys, scheduler->due, scheduler->env->queue_count, !scheduler->poll_is_full, err);
}

relmq_code relmq__scheduler_poll(relmq__scheduler *scheduler, bool all, relmq__error *err)
{
	int64_t began_us = relmq__now_us();
	for (unsigned i = 0; i < scheduler->env->queue_count; i++)
		scheduler->due[i].arrived = 0;

	scheduler->poll_is_full = all || !scheduler->env->without_broker || is_full_poll_due(scheduler);
	relmq_code code = scheduler->poll_is_full ? RELMQ_OK : read_arrivals(scheduler, err);
	if (code == RELMQ_OK && scheduler->poll_is_full)
		code = sift_resting(scheduler, err);
	if (code == RELMQ_OK)
		code = ask_queues(scheduler, all, err);

	for (unsigned i = 0; i < scheduler->env->queue_count; i++) {
		if (scheduler->due[i].arrived == 0)
			continue;
		scheduler->due[i].consumer = scheduler->env->queues[i].consumer;
		scheduler->due[i].new_ms = 0;
	}

	int64_t cost_us = relmq__now_us() - began_us;
	if (scheduler->poll_is_full) {
		scheduler->full_poll_ms = relmq__now_ms();
		scheduler->full_cost_us = cost_us;
	}

	/* After one slow quick poll, the pause may be so long that only full polls follow. */
	scheduler->poll_cost_us = scheduler->poll_is_full ? relmq__min(cost_us, scheduler->poll_cost_us) : cost_us;
	return code;
}

/* A finished delivery makes room and may open the gate. So a queue with deliveries is quiet only if no row is due. A
 * queue whose service fails does not rest, because its report must show when the last row has gone. */
void relmq__scheduler_note_quiet(relmq__scheduler *scheduler, unsigned queue_index, bool was_due, int64_t due_ms)
{
	relmq__work_queue *q = &scheduler->env->queues[queue_index];
	relmq__next_due *due = &scheduler->due[queue_index];
	bool is_idle = q->held_in_flight == 0, has_no_work = !was_due && due->waits_before_us == 0;
	bool is_quiet = due->arrived == 0 && (is_idle || has_no_work);

	if (due_ms == INT64_MAX && atomic_load(&q->unacked) == 0)
		relmq__tally_nothing_waits(relmq__reporter_tally(scheduler->env->sessions->reporter), queue_index);

	due->quiet_until_ms = is_quiet ? relmq__now_ms() + relmq__min(due_ms, QUIET_MAX_MS) : 0;
	bool may_rest = scheduler->poll_is_full && scheduler->env->queue_count >= MANY_QUEUES;
	due->rests = false;
	if (may_rest && is_idle && has_no_work)
		due->rests =
		    has_deferred_keys(scheduler, queue_index) && relmq__breaker_health(&q->breaker).failures == 0;
}
