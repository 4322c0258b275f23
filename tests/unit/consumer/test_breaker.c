/* test_breaker.c - the parts of the rule for outages, one by one. test_outage_rule.c has what follows from them. */
#include <criterion/criterion.h>

#include "consumer/queue/breaker.h"

enum { CALLS = 200, LIMIT_MS = 3600000, SECOND = 1000000, MESSAGES = 4096 };

typedef struct message {
	relmq__failure_history history;
	relmq__call_start start;
} message;

static relmq__breaker breaker;
static message made[MESSAGES];
static size_t made_count, open_count;
static int64_t now_us = 1;

static void set_up(void)
{
	relmq__breaker_init(&breaker, CALLS, LIMIT_MS);
}

static void tear_down(void)
{
	relmq__breaker_free(&breaker);
}

TestSuite(breaker, .init = set_up, .fini = tear_down);

static bool passes(const message *m)
{
	const relmq__gate gate = relmq__breaker_gate(&breaker);
	return relmq__gate_passes(&gate, &m->history);
}

/* Waits until the gate opens for the message. */
static message *again(message *m)
{
	const relmq__gate gate = relmq__breaker_gate(&breaker);
	int64_t opens_us = relmq__gate_opens_us(&gate, &m->history);
	cr_assert_lt(opens_us, INT64_MAX, "a probe is open");
	now_us = 1 + (opens_us > now_us ? opens_us : now_us);
	cr_assert(relmq__breaker_begin(&breaker, &m->history, now_us, &m->start));
	open_count++;
	return m;
}

static message *begin(void)
{
	cr_assert_lt(made_count, MESSAGES);
	return again(&made[made_count++]);
}

static relmq__judgement end(message *m, relmq__call_end how)
{
	const relmq__ended_call call = { m->start, how, (uint64_t) (m - made), 1, --open_count, 0 };
	return relmq__breaker_end(&breaker, &call, &m->history, ++now_us);
}

/* `n` new calls at once, which all end alike. Returns how many of them count. */
static size_t round_of(size_t n, relmq__call_end how)
{
	size_t first = made_count, counted = 0;
	for (size_t i = 0; i < n; i++)
		(void) begin();
	for (size_t i = first; i < first + n; i++)
		counted += end(&made[i], how).cost != RELMQ__COSTS_NOTHING;
	return counted;
}

static void accept_one(void)
{
	(void) round_of(1, RELMQ__CALL_SUCCEEDED);
}

/* Runs a case for each end that may be the service's fault, with and without `concurrency`. */
static void for_each_end(void (*run)(relmq__call_end how))
{
	for (relmq__call_end how = RELMQ__CALL_FAILED; how <= RELMQ__CALL_REFUSED; how++) {
		for (size_t concurrency = 0; concurrency <= CALLS; concurrency += CALLS) {
			relmq__breaker_free(&breaker);
			relmq__breaker_init(&breaker, concurrency, LIMIT_MS);
			run(how);
		}
	}
}

/* --- the window and the gate ------------------------------------------------------------------ */

Test(breaker, a_round_of_failures_halves_once_and_costs_no_attempt)
{
	cr_expect_eq(round_of(CALLS, RELMQ__CALL_FAILED), 0);
	cr_expect_eq(breaker.allowed, CALLS / 2);
}

Test(breaker, a_program_that_exits_with_many_messages_has_failed_once)
{
	cr_expect_eq(round_of(CALLS, RELMQ__CALL_LOST), 0);
	cr_expect_leq(relmq__breaker_gate(&breaker).probe_at_us - now_us, SECOND / 5);
}

Test(breaker, an_outage_gets_single_probes_and_the_calls_grow_back)
{
	int rounds = 0;
	relmq__call_start second;
	(void) round_of(CALLS, RELMQ__CALL_FAILED);
	for (int i = 0; i < 20; i++) {
		int64_t failed_us = now_us;
		message *probe = begin();
		cr_assert(
		    probe->start.is_probe && now_us - failed_us > 4 * SECOND && now_us - failed_us <= 5 * SECOND + 1);
		cr_assert_not(
		    relmq__breaker_begin(&breaker, &(relmq__failure_history){ 0 }, now_us + 60 * SECOND, &second));
		cr_assert(end(probe, RELMQ__CALL_FAILED).defers_earlier);
	}
	cr_assert_eq(breaker.allowed, 1);
	for (; breaker.allowed < CALLS; rounds++)
		(void) round_of(breaker.allowed, RELMQ__CALL_SUCCEEDED);
	cr_expect(rounds > 8 && rounds < 16, "%d rounds", rounds);
	(void) round_of(CALLS, RELMQ__CALL_SUCCEEDED);
	cr_expect_eq(breaker.allowed, CALLS);
}

Test(breaker, one_bad_message_shrinks_and_pauses_nothing)
{
	message *bad = begin();
	for (int i = 0; i < 20; i++, again(bad))
		cr_expect_not(end(bad, RELMQ__CALL_FAILED).defers_earlier);
	cr_expect_eq(breaker.allowed, CALLS);
	cr_expect(passes(&(message){ 0 }));
	cr_expect_eq(relmq__breaker_health(&breaker).first_failures, 1);
}

Test(breaker, refusals_do_not_pause_unless_they_are_about_the_client)
{
	(void) round_of(CALLS, RELMQ__CALL_REFUSED);
	cr_expect(end(begin(), RELMQ__CALL_FORBIDDEN).refuses_client);
	cr_expect(passes(&(message){ 0 }) && breaker.allowed == CALLS);
	cr_expect(end(begin(), RELMQ__CALL_UNAUTHORIZED).refuses_client);
	cr_expect_not(passes(&(message){ 0 }));
}

Test(breaker, a_probe_without_a_judgement_makes_room_for_the_next)
{
	message *m = begin();
	(void) end(m, RELMQ__CALL_FAILED);
	relmq__breaker_release(&breaker, &again(m)->start);
	cr_expect(again(m)->start.is_probe);
}

/* --- who is charged --------------------------------------------------------------------------- */

static void three_strikes(relmq__call_end how)
{
	message *bad = begin();
	relmq__cost cost = end(bad, how).cost;
	for (unsigned i = 0; i < 3; i++) {
		cr_assert_eq(cost, RELMQ__COSTS_NOTHING);
		cr_assert_not(passes(bad));
		cr_assert_eq(end(again(bad), how).cost, RELMQ__COSTS_NOTHING);
		(void) round_of(1, RELMQ__CALL_ANSWERED); /* lets the message run, but is no success */
		cr_assert(passes(bad));
		cr_assert_eq(end(again(bad), how).cost, RELMQ__COSTS_NOTHING);
		cr_assert_eq(bad->history.strikes, i);
		accept_one();
		cost = end(again(bad), how).cost;
	}
	cr_expect_eq(cost, RELMQ__COSTS_VERDICT);
	cr_expect_eq(bad->history.strikes, 0);
}

Test(breaker, the_third_strike_counts)
{
	for_each_end(three_strikes);
}

Test(breaker, a_success_gives_no_strike_once_another_call_has_failed)
{
	(void) round_of(2, RELMQ__CALL_REFUSED);
	accept_one();
	(void) end(again(&made[0]), RELMQ__CALL_REFUSED);
	(void) end(again(&made[1]), RELMQ__CALL_REFUSED);
	cr_expect(made[0].history.strikes == 1 && made[1].history.strikes == 0);
}

Test(breaker, soon_after_the_success_of_a_failed_message_there_is_no_strike)
{
	(void) round_of(2, RELMQ__CALL_REFUSED);
	(void) end(again(&made[0]), RELMQ__CALL_SUCCEEDED);
	for (int i = 0; i < 5; i++, accept_one()) {
		(void) end(again(&made[1]), RELMQ__CALL_REFUSED);
		cr_expect_eq(made[1].history.strikes, i == 4);
	}
}

Test(breaker, a_slow_success_does_not_outweigh_a_later_failure)
{
	(void) round_of(2, RELMQ__CALL_REFUSED);
	accept_one();
	message *slow = begin();
	(void) end(again(&made[0]), RELMQ__CALL_REFUSED);
	(void) end(slow, RELMQ__CALL_SUCCEEDED);
	cr_expect_not(passes(&made[1]));
}

/* A call that was open when the outage began still succeeds, and is no evidence. */
static void outage(relmq__call_end how)
{
	message *slow = begin(), *first = &made[made_count];
	(void) round_of(3, how);
	(void) end(slow, RELMQ__CALL_SUCCEEDED);
	for (size_t i = 0; i < 29; i++, now_us += LIMIT_MS * INT64_C(1000) / 30)
		cr_assert_eq(end(again(first + i % 3), how).cost, RELMQ__COSTS_NOTHING);
	now_us += LIMIT_MS * INT64_C(1000) / 30;
	relmq__judgement j = end(again(first), how);
	cr_expect(j.cost == RELMQ__COSTS_ATTEMPT && j.exceeds_limit && first->history.strikes == 0);
	cr_expect_eq(round_of(1, how), 0, "each message has its own clock");
	relmq__breaker_resume(&breaker, now_us);
	cr_expect_eq(end(again(first), how).cost, RELMQ__COSTS_NOTHING, "a pause by hand starts the clock anew");
}

Test(breaker, an_outage_costs_nothing_until_its_limit)
{
	for_each_end(outage);
}

static void lone(relmq__call_end how)
{
	message *m = begin();
	bool denies = how == RELMQ__CALL_UNAUTHORIZED || how == RELMQ__CALL_FORBIDDEN;
	(void) end(m, how);
	now_us += 6 * SECOND - 3;
	cr_assert_eq(end(again(m), how).cost, RELMQ__COSTS_NOTHING);
	cr_expect_eq(end(again(m), how).cost,
	    how < RELMQ__CALL_CRASHED ? RELMQ__COSTS_NOTHING
	        : denies              ? RELMQ__COSTS_ATTEMPT
	                              : RELMQ__COSTS_VERDICT);
}

Test(breaker, only_a_lone_refusal_counts_after_some_seconds)
{
	for_each_end(lone);
}

Test(breaker, the_refusals_of_other_processes_count_until_a_success)
{
	message *m = begin();
	(void) end(m, RELMQ__CALL_REFUSED);
	const relmq__service_health seen = relmq__breaker_health(&breaker);
	cr_expect_eq(seen.new_refusals, 1);
	relmq__breaker_share_refusals(&breaker, &seen, 3);
	now_us += 6 * SECOND;
	cr_expect_eq(end(again(m), RELMQ__CALL_REFUSED).cost, RELMQ__COSTS_NOTHING);
	accept_one();
	relmq__breaker_share_refusals(&breaker, &seen, 3); /* out of date */
	(void) end(again(m), RELMQ__CALL_REFUSED);
	now_us += 6 * SECOND;
	cr_expect_eq(end(again(m), RELMQ__CALL_REFUSED).cost, RELMQ__COSTS_VERDICT);
}

static void every_failure(relmq__call_end how)
{
	breaker.outage_limit_us = 0;
	for (int i = 0; i < 5; i++) {
		cr_expect_eq(round_of(1, how), 1);
		cr_expect_not(made[made_count - 1].history.waits);
	}
}

Test(breaker, with_a_limit_of_0_every_failure_counts)
{
	for_each_end(every_failure);
}

Test(breaker, a_call_that_did_not_reach_the_service_never_counts)
{
	breaker.outage_limit_us = 0;
	for (relmq__call_end how = RELMQ__CALL_UNSENT; how <= RELMQ__CALL_DENIED; how++) {
		message *m = begin();
		for (int i = 0; i < 5; i++) {
			relmq__judgement j = end(m, how);
			cr_assert(j.cost == RELMQ__COSTS_NOTHING && j.refuses_client == (how == RELMQ__CALL_DENIED));
			accept_one();
			(void) again(m);
		}
		(void) end(m, RELMQ__CALL_SUCCEEDED);
	}
}

/* --- a fault of the database ------------------------------------------------------------------ */

Test(breaker, a_database_fault_gets_no_strike_and_costs_nothing_until_the_limit)
{
	message *m = begin();
	relmq__judgement j = end(m, RELMQ__CALL_DATABASE_FAULT);
	const int64_t limit_at_us = now_us + LIMIT_MS * INT64_C(1000);
	cr_expect(j.cost == RELMQ__COSTS_NOTHING && !j.is_repeated);

	for (int i = 0; i < 10; i++, now_us += 60 * SECOND) {
		accept_one();
		j = end(again(m), RELMQ__CALL_DATABASE_FAULT);
		cr_assert(j.cost == RELMQ__COSTS_NOTHING && j.is_repeated && j.limit_at_us == limit_at_us);
		cr_assert_eq(m->history.strikes, 0);
	}

	now_us = limit_at_us;
	j = end(again(m), RELMQ__CALL_DATABASE_FAULT);
	cr_expect(j.cost == RELMQ__COSTS_ATTEMPT && j.exceeds_limit);
}

Test(breaker, database_faults_neither_pause_the_queue_nor_shrink_its_window)
{
	const message new = { 0 };
	cr_expect_eq(round_of(CALLS, RELMQ__CALL_DATABASE_FAULT), 0);
	cr_expect(passes(&new));
	cr_expect_eq(atomic_load(&breaker.allowed), CALLS);
}

Test(breaker, the_pause_after_a_database_fault_is_a_tenth_of_the_wait_within_bounds)
{
	message *m = begin();
	cr_expect_eq(end(m, RELMQ__CALL_DATABASE_FAULT).pause_ms, 400);
	now_us += 100 * SECOND;
	cr_expect_eq(end(again(m), RELMQ__CALL_DATABASE_FAULT).pause_ms, 10000);
	now_us += 1000 * SECOND;
	cr_expect_eq(end(again(m), RELMQ__CALL_DATABASE_FAULT).pause_ms, 30000);
}

Test(breaker, with_a_limit_of_0_a_database_fault_counts)
{
	every_failure(RELMQ__CALL_DATABASE_FAULT);
}
