/* test_throttle.c - who is blamed for a failed call, and how many calls a service gets. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "consumer/queue/throttle.h"

enum { CALLS = 200, LIMIT_MS = 3600000, SOME_SECONDS_MS = 6000, MESSAGES = 4096 };

static relmq__throttle throttle;
static relmq_delivery *made[MESSAGES];
static size_t made_count, open_count;
static int64_t now_ms = 1;

static void set_up(void)
{
	relmq__throttle_init(&throttle, CALLS, LIMIT_MS);
}

static void tear_down(void)
{
	for (size_t i = 0; i < made_count; i++)
		relmq__delivery_free(made[i]);
	relmq__throttle_free(&throttle);
}

TestSuite(throttle, .init = set_up, .fini = tear_down);

static relmq_delivery *again(relmq_delivery *d)
{
	relmq__throttle_begin(&throttle, &d, 1);
	open_count++;
	return d;
}

static relmq_delivery *begin(void)
{
	char id[24];
	relmq__msg *msg = relmq__msg_new();
	cr_assert(msg != NULL && made_count < MESSAGES);
	(void) snprintf(id, sizeof(id), "%zu", made_count);
	msg->props.message_id = relmq__msg_text(msg, id);
	msg->props._flags = AMQP_BASIC_MESSAGE_ID_FLAG;
	made[made_count] = relmq__delivery_new(msg);
	cr_assert_not_null(made[made_count]);
	return again(made[made_count++]);
}

/* Gives the verdict that a handler gives with this end. */
static relmq__service_state end(relmq_delivery *d, relmq__call_end how)
{
	if (how == RELMQ__CALL_ANSWERED)
		relmq__delivery_answer(d, RELMQ_DONE);
	else if (how == RELMQ__CALL_FAILED)
		relmq__delivery_answer(d, RELMQ_RETRY);
	else if (how == RELMQ__CALL_REFUSED || how == RELMQ__CALL_DENIED || how == RELMQ__CALL_PROXY_DENIED)
		relmq__delivery_answer(d, RELMQ_REJECT);
	return relmq__throttle_end(&throttle, d, how, --open_count, now_ms);
}

/* `n` new calls at once, which all end alike. Returns how many keep their verdict. */
static size_t round_of(size_t n, relmq__call_end how)
{
	size_t first = made_count, kept = 0;
	for (size_t i = 0; i < n; i++)
		(void) begin();
	for (size_t i = first; i < first + n; i++) {
		(void) end(made[i], how);
		kept += made[i]->verdict != 0;
	}
	return kept;
}

static const relmq__call_end doubtful[] = { RELMQ__CALL_FAILED, RELMQ__CALL_REFUSED, RELMQ__CALL_DENIED };

/* Runs a case for each end that may be the service's fault, with and without `concurrency`. */
static void for_each_end(void (*run)(relmq__call_end how))
{
	for (size_t i = 0; i < 6; i++) {
		relmq__throttle_free(&throttle);
		relmq__throttle_init(&throttle, i < 3 ? CALLS : 0, LIMIT_MS);
		run(doubtful[i % 3]);
	}
}

/* --- the window ------------------------------------------------------------------------------- */

Test(throttle, a_round_of_failures_halves_once_and_costs_no_attempt)
{
	(void) begin(); /* stays open, so the queue does not pause */
	cr_expect_eq(round_of(CALLS, RELMQ__CALL_FAILED), 0);
	cr_expect_eq(throttle.allowed, CALLS / 2);
	cr_expect_eq(round_of(CALLS / 2, RELMQ__CALL_FAILED), 0);
	cr_expect_eq(throttle.allowed, CALLS / 4);
}

Test(throttle, an_outage_gets_single_probes_and_the_calls_grow_back)
{
	int rounds = 0;
	for (int i = 0; i < 20; i++) {
		cr_assert_eq(round_of(throttle.allowed, RELMQ__CALL_FAILED), 0);
		cr_assert_eq(throttle.allowed, 1);
	}
	for (; throttle.allowed < CALLS; rounds++)
		(void) round_of(throttle.allowed, RELMQ__CALL_ANSWERED);
	cr_expect(rounds > 8 && rounds < 16, "%d rounds", rounds);
	(void) round_of(CALLS, RELMQ__CALL_ANSWERED);
	cr_expect_eq(throttle.allowed, CALLS);
}

Test(throttle, one_bad_message_on_a_quiet_queue_shrinks_nothing)
{
	relmq_delivery *bad = begin();
	cr_expect_eq(end(bad, RELMQ__CALL_FAILED), RELMQ__SERVICE_UP);
	for (int i = 0; i < 20; i++)
		cr_expect_eq(end(again(bad), RELMQ__CALL_FAILED), RELMQ__SERVICE_DOWN);
	cr_expect_eq(throttle.allowed, CALLS);
}

/* --- who is charged --------------------------------------------------------------------------- */

static void three_proofs(relmq__call_end how)
{
	relmq_delivery *bad = begin();
	(void) end(bad, how);
	for (int i = 0; i < 3; i++) {
		cr_assert_eq(bad->verdict, 0);
		(void) end(again(bad), how); /* no proof */
		cr_assert_eq(bad->verdict, 0);
		(void) round_of(1, RELMQ__CALL_ANSWERED);
		cr_expect_eq(end(again(bad), how), RELMQ__SERVICE_UP);
	}
	cr_expect_eq(bad->verdict, how == RELMQ__CALL_FAILED ? RELMQ_RETRY : RELMQ_REJECT);
}

Test(throttle, the_third_proof_is_charged)
{
	for_each_end(three_proofs);
}

/* A call that was open when the outage began still succeeds, and is no evidence. */
static void outage(relmq__call_end how)
{
	relmq_delivery *slow = begin(), *ds[3];
	for (size_t i = 0; i < 3; i++)
		(void) end(ds[i] = begin(), how);
	now_ms += SOME_SECONDS_MS;
	(void) end(slow, RELMQ__CALL_ANSWERED);
	for (size_t i = 0; i < 30; i++, now_ms += LIMIT_MS / 30) {
		cr_assert_eq(end(again(ds[i % 3]), how) == RELMQ__SERVICE_UP, i == 0);
		cr_assert_eq(ds[i % 3]->verdict, 0);
	}
	cr_expect_neq(end(again(ds[0]), how), RELMQ__SERVICE_UP);
	cr_expect_eq(ds[0]->verdict, RELMQ_RETRY);
	(void) round_of(1, RELMQ__CALL_ANSWERED);
	(void) end(again(ds[1]), how);
	cr_expect_eq(ds[1]->verdict, 0, "an acceptance starts the clock anew");
}

Test(throttle, an_outage_costs_nothing_until_its_limit)
{
	for_each_end(outage);
}

static void lone(relmq__call_end how)
{
	relmq_delivery *d = begin();
	(void) end(d, how);
	now_ms += SOME_SECONDS_MS - 1;
	(void) end(again(d), how);
	cr_assert_eq(d->verdict, 0);
	now_ms++;
	(void) end(again(d), how);
	cr_expect_eq(d->verdict,
	    how == RELMQ__CALL_REFUSED      ? RELMQ_REJECT
	        : how == RELMQ__CALL_DENIED ? RELMQ_RETRY
	                                    : 0);
}

Test(throttle, only_a_lone_refusal_is_charged_after_some_seconds)
{
	for_each_end(lone);
}

Test(throttle, refusals_at_the_end_of_a_backlog_need_no_further_traffic)
{
	cr_assert_eq(round_of(5, RELMQ__CALL_DENIED), 0);
	(void) round_of(1, RELMQ__CALL_ANSWERED);
	(void) end(again(made[0]), RELMQ__CALL_DENIED);
	now_ms += SOME_SECONDS_MS;
	for (size_t i = 0; i < 5; i++) {
		cr_expect_eq(end(again(made[i]), RELMQ__CALL_DENIED), RELMQ__SERVICE_UP);
		cr_expect_eq(made[i]->verdict, RELMQ_REJECT);
	}
}

Test(throttle, the_clock_of_another_process_counts_unless_it_is_out_of_date)
{
	relmq__service_health seen = relmq__throttle_health(&throttle);
	now_ms += LIMIT_MS;
	relmq__throttle_set_outage(&throttle, &seen, 1);
	cr_expect_eq(round_of(1, RELMQ__CALL_FAILED), 1);
	(void) round_of(1, RELMQ__CALL_ANSWERED);
	relmq__throttle_set_outage(&throttle, &seen, 1);
	cr_expect_eq(round_of(1, RELMQ__CALL_FAILED), 0);
}

Test(throttle, a_message_whose_calls_are_lost_runs_alone_in_the_end)
{
	relmq_delivery *lost = begin();
	(void) end(lost, RELMQ__CALL_LOST);
	for (int i = 0; i < 3; i++) {
		cr_expect_not(lost->isolated);
		(void) end(again(lost), RELMQ__CALL_LOST);
	}
	cr_expect(lost->isolated);
}

Test(throttle, a_proxy_never_rejects_a_message)
{
	relmq_delivery *d = begin();
	for (int i = 0; i < 3; i++) {
		cr_expect_eq(end(d, RELMQ__CALL_PROXY_DENIED), RELMQ__SERVICE_REFUSES);
		cr_assert_eq(d->verdict, 0);
		(void) round_of(1, RELMQ__CALL_ANSWERED);
		(void) again(d);
	}
}
