/* consumer/worker/agreement_outage.c - what a queue's consumers do together while their handler's service fails. */
#include "base/clock.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/worker/agreement_parts.h"

enum {
	FAILING_ROUNDS = 5,  /* rounds of failing calls until a process steps down */
	FORGET_ROUNDS = 30,  /* rounds without a call, after which a failing process offers to work again */
	FORGET_DOUBLINGS = 4 /* of FORGET_ROUNDS, one each time, so that a long outage moves the queue seldom */
};

/* Only first failures count, or two consumers would hand one bad message back and forth. */
static bool fails(const relmq__service_health *h)
{
	return h->first_failures > 1;
}

/* Keeps the start of an outage in the queue's row, for `relmq status`. If another process has stopped that
 * clock, the service works, and this process has only probed a bad message. */
static void keep_outage_clock(relmq__agreement_step *s)
{
	bool succeeded = s->health.successes != s->state->successes, runs = s->row->failing_ms > 0;

	if (s->row->failing_ms < s->state->failing_ms && !fails(&s->health))
		relmq__tally_failure_over(relmq__reporter_tally(s->a->sessions->reporter), s->q->index);

	bool has_failed_lately = s->health.reached_us != 0 && s->health.reached_us / 1000 >= s->a->last_ms;
	if (succeeded && runs)
		s->change.failing = RELMQ__TURN_OFF;
	else if (!succeeded && !runs && has_failed_lately)
		s->change.failing = RELMQ__TURN_ON;

	bool starts = s->change.failing == RELMQ__TURN_ON;
	if (succeeded)
		s->state->failing_ms = 0;
	else
		s->state->failing_ms = starts ? 1 : s->row->failing_ms;
}

/* Counts the refused messages of all processes in the queue's row. Otherwise each restart in an outage could park two
 * more. Without that column, or the right to write it, each process counts alone. */
relmq_code relmq__agreement_share_refusals(relmq__agreement_step *s, relmq__error *err)
{
	int64_t total = 0;
	if (s->state->failing_ms == 0 || s->health.refused == 0)
		return RELMQ_OK;
	if (s->health.refused == RELMQ__SEVERAL && s->health.new_refusals == 0)
		return RELMQ_OK;

	relmq_code code = relmq__queue_add_refusals(s->db, s->q->settings->queue, s->health.new_refusals, &total, err);
	if (code == RELMQ_OK)
		relmq__breaker_share_refusals(&s->q->breaker, &s->health, (unsigned) relmq__min(total, RELMQ__SEVERAL));
	return relmq__only_lost_session(s->db, code);
}

/* Forgets old failures: a process that has stepped down gets no messages, and so cannot learn that its service is
 * back. */
static void forget_old_failures(relmq__agreement_step *s)
{
	int64_t after_ms = (FORGET_ROUNDS * s->a->round_ms) << s->state->forgotten;

	if (s->health.successes != s->state->successes)
		s->state->forgotten = 0;
	if (s->health.failures < 2 || s->state->wants.unacked_count > 0 ||
	    relmq__now_ms() - s->health.failed_us / 1000 < after_ms)
		return;

	relmq__breaker_forget(&s->q->breaker);
	s->health.failures = s->health.first_failures = 0;
	if (s->state->forgotten < FORGET_DOUBLINGS)
		s->state->forgotten++;
}

/* Steps down only after a failure at a time when another process could work: at the end of an outage, one process
 * always notices first. Does not step down if the service has asked for a long pause, which is meant for all
 * processes. */
static void decide_to_step_down(relmq__agreement_step *s)
{
	const relmq__service_health *h = &s->health;
	int64_t now_ms = relmq__now_ms(), after_ms = FAILING_ROUNDS * s->a->round_ms;
	int64_t since_ms = h->since_us / 1000, failed_ms = h->failed_us / 1000;

	if (!s->peers->can_work || s->state->peer_works_ms == 0)
		s->state->peer_works_ms = s->peers->can_work ? now_ms : 0;

	bool fails_for_long = fails(h) && now_ms - since_ms >= after_ms;
	bool peer_does_better = s->peers->can_work && failed_ms > s->state->peer_works_ms;
	bool is_asked_to_wait = atomic_load(&s->q->breaker.retry_after_until_ms) >= failed_ms + after_ms;
	bool goes = fails_for_long && peer_does_better && !is_asked_to_wait;
	if (goes)
		RELMQ__EXPLAIN(s, "its handler fails, so it has left the queue to the other consumers");
	if (goes && !s->state->steps_down)
		LOG_WARN("worker",
		    "queue %s: the handler has failed for %lld s, so this process steps down for another",
		    s->q->settings->queue, (long long) (now_ms - since_ms) / 1000);

	s->state->steps_down = goes;
	s->state->wants.failing = h->failures > 1;
	atomic_store(&s->q->agreed.leaves, goes || atomic_load(&s->q->agreed.paused));
}

void relmq__agree_on_outage(relmq__agreement_step *s, bool is_own)
{
	if (is_own && !atomic_load(&s->q->agreed.paused))
		keep_outage_clock(s);
	forget_old_failures(s);
	decide_to_step_down(s);
	s->state->successes = s->health.successes;
}
