/* test_throttle.c - who is blamed for a failed call, and how many calls a service gets. */
#include <criterion/criterion.h>
#include <stdio.h>

#include "consumer/queue/throttle.h"

enum { CALLS = 200, TIMEOUT_MS = 1000, MESSAGES = 4096 };

static relmq__throttle throttle;
static relmq_delivery *made[MESSAGES];
static size_t made_count, open_count;
static int64_t now_ms;

static void set_up(void)
{
	relmq__throttle_init(&throttle, CALLS, TIMEOUT_MS);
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
	d->call.begun_ms = now_ms;
	relmq__throttle_begin(&throttle, d);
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
	else if (how == RELMQ__CALL_FAILED || how == RELMQ__CALL_TIMED_OUT)
		relmq__delivery_answer(d, RELMQ_RETRY);
	else if (how == RELMQ__CALL_DENIED || how == RELMQ__CALL_PROXY_DENIED)
		relmq__delivery_answer(d, RELMQ_REJECT);
	return relmq__throttle_end(&throttle, d, how, --open_count);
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

/* --- overload --------------------------------------------------------------------------------- */

Test(throttle, a_round_of_failures_halves_once_and_costs_no_attempt)
{
	cr_expect_eq(round_of(CALLS, RELMQ__CALL_FAILED), 0);
	cr_expect_eq(throttle.allowed, CALLS / 2);
	cr_expect_eq(round_of(CALLS / 2, RELMQ__CALL_TIMED_OUT), 0);
	cr_expect_eq(throttle.allowed, CALLS / 4);
}

Test(throttle, the_calls_grow_back_after_an_outage)
{
	int rounds = 0;
	while (throttle.allowed > 1)
		cr_assert_eq(round_of(throttle.allowed, RELMQ__CALL_FAILED), 0);
	cr_expect_eq(round_of(1, RELMQ__CALL_FAILED), 0, "a probe was charged");
	for (; throttle.allowed < CALLS; rounds++)
		(void) round_of(throttle.allowed, RELMQ__CALL_ANSWERED);
	cr_expect(rounds > 8 && rounds < 16, "%d rounds", rounds);
	(void) round_of(CALLS, RELMQ__CALL_ANSWERED);
	cr_expect_eq(throttle.allowed, CALLS);
}

Test(throttle, a_message_that_fails_among_successes_is_charged_and_halves_once)
{
	(void) begin(); /* stays open */
	relmq_delivery *bad = begin();
	(void) end(bad, RELMQ__CALL_FAILED);
	for (int i = 0; i < 3; i++) {
		cr_assert_eq(bad->verdict, 0);
		(void) round_of(20, RELMQ__CALL_ANSWERED);
		size_t allowed = throttle.allowed;
		(void) end(again(bad), RELMQ__CALL_FAILED);
		cr_expect_eq(throttle.allowed, allowed);
	}
	cr_expect_eq(bad->verdict, RELMQ_RETRY);
}

Test(throttle, a_call_that_hangs_while_later_ones_succeed_is_charged_at_once)
{
	relmq_delivery *slow = begin();
	now_ms = TIMEOUT_MS - 1;
	(void) round_of(1, RELMQ__CALL_ANSWERED);
	(void) begin();
	(void) end(slow, RELMQ__CALL_TIMED_OUT);
	cr_expect_eq(slow->verdict, RELMQ_RETRY);
	cr_expect_eq(throttle.allowed, CALLS);
}

Test(throttle, a_lone_failure_is_charged_and_shrinks_nothing)
{
	cr_expect_eq(round_of(1, RELMQ__CALL_TIMED_OUT), 1);
	cr_expect_eq(throttle.allowed, CALLS);
}

Test(throttle, messages_that_always_fail_together_are_charged_or_isolated_in_the_end)
{
	relmq_delivery *failing = begin(), *lost = begin();
	(void) begin();
	(void) end(failing, RELMQ__CALL_FAILED);
	(void) end(lost, RELMQ__CALL_LOST);
	cr_expect_not(lost->isolated);
	for (int i = 0; i < 20 && failing->verdict == 0; i++)
		(void) end(again(failing), RELMQ__CALL_FAILED);
	for (int i = 0; i < 3; i++)
		(void) end(again(lost), RELMQ__CALL_LOST);
	cr_expect_eq(failing->verdict, RELMQ_RETRY);
	cr_expect(lost->isolated);
}

/* --- refusals --------------------------------------------------------------------------------- */

/* Calls that were open when the token expired still succeed, and are no evidence. */
Test(throttle, an_expired_token_rejects_nothing)
{
	relmq_delivery *ds[] = { begin(), begin(), begin() }, *slow = begin();
	cr_expect_eq(end(ds[0], RELMQ__CALL_DENIED), RELMQ__SERVICE_UP);
	cr_expect_eq(end(ds[1], RELMQ__CALL_DENIED), RELMQ__SERVICE_UP);
	cr_expect_eq(end(ds[2], RELMQ__CALL_DENIED), RELMQ__SERVICE_REFUSES);
	cr_expect_eq(throttle.allowed, 1);
	(void) end(slow, RELMQ__CALL_ANSWERED);
	for (size_t i = 0; i < 30; i++) {
		cr_assert_eq(ds[i % 3]->verdict, 0);
		(void) end(again(ds[i % 3]), RELMQ__CALL_DENIED);
	}
	(void) end(again(ds[0]), RELMQ__CALL_ANSWERED);
	cr_expect_eq(throttle.allowed, CALLS);
}

Test(throttle, a_message_that_is_refused_before_and_after_a_success_is_rejected)
{
	size_t first = made_count;
	cr_assert_eq(round_of(5, RELMQ__CALL_DENIED), 0);
	(void) round_of(1, RELMQ__CALL_ANSWERED);
	for (size_t i = first; i < first + 5; i++) {
		cr_expect_eq(end(again(made[i]), RELMQ__CALL_DENIED), RELMQ__SERVICE_UP);
		cr_expect_eq(made[i]->verdict, RELMQ_REJECT);
	}
}

Test(throttle, the_only_refused_message_of_a_burst_is_rejected)
{
	relmq_delivery *bad = begin();
	(void) round_of(5, RELMQ__CALL_ANSWERED);
	(void) end(bad, RELMQ__CALL_DENIED);
	(void) end(again(bad), RELMQ__CALL_DENIED);
	cr_expect_eq(bad->verdict, RELMQ_REJECT);
}

Test(throttle, a_refused_message_without_evidence_is_retried)
{
	relmq_delivery *lone = begin();
	(void) end(lone, RELMQ__CALL_DENIED);
	cr_expect_eq(end(again(lone), RELMQ__CALL_DENIED), RELMQ__SERVICE_UP);
	cr_expect_eq(lone->verdict, RELMQ_RETRY);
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
