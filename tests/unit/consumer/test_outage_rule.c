/* test_outage_rule.c - what the rule for outages promises, in simulated hours. Each scenario runs with one to three
 * consumers, and with and without restarts, unless it says otherwise. RELMQ_SEED chooses other seeds, and
 * RELMQ_SHOW=1 prints the worst figures of each scenario. */
#include <criterion/criterion.h>
#include <math.h>
#include <stdio.h>
#include <stdlib.h>

#include "outage_world.h"

#define MINUTE 60.0
#define HOUR   3600.0
#define ANY    INFINITY
#define EACH(name, ...)                                                          \
	for (const answer all[] = { __VA_ARGS__, OK }, *name = all; *name != OK; \
	     name++) /* NOLINT(bugprone-macro-parentheses) */

typedef struct bounds {
	double good_parked, good_delay, dead_calls, bad_life, bad_calls;
} bounds;

static const char *const names[] = { "200", "refused", "time-out", "401", "404", "500", "503", "slow 503", "bad data",
	"no table" };

TestSuite(outage_rule, .timeout = 300);

/* `b.dead_calls` is for each consumer. A restart forgets the pause before the next probe, so it may add calls. */
static result expect_once(const char *what, answer a, const scenario *s, bounds b)
{
	const char *given = getenv("RELMQ_SEED");
	unsigned seed = (given != NULL ? (unsigned) strtoul(given, NULL, 10) : 0) * 8 + (unsigned) s->consumers;
	double restarts = s->restart > 0 ? 5 : 1;
	char run[200];
	result r = simulate(s, seed);
	(void) snprintf(run, sizeof(run),
	    "%s, %s, %zu consumers%s: %zu parked, delay %.1f s, %zu dead calls; bad: %.0f s, %zu calls", what, names[a],
	    s->consumers, s->restart > 0 ? ", restarts" : "", r.good_parked, r.good_delay, r.dead_calls, r.bad_life,
	    r.bad_calls);
	if (getenv("RELMQ_SHOW") != NULL)
		(void) fprintf(stderr, "%s\n", run);
	cr_expect((double) r.good_parked <= b.good_parked, "good messages are parked: %s", run);
	cr_expect(r.good_delay <= b.good_delay, "a good message is late: %s", run);
	cr_expect((double) r.dead_calls <= b.dead_calls * (double) s->consumers * restarts, "too many calls: %s", run);
	cr_expect(r.bad_life <= b.bad_life, "a bad message is parked late: %s", run);
	cr_expect((double) r.bad_calls <= b.bad_calls * (double) s->consumers * restarts,
	    "a bad message is called often: %s", run);
	return r;
}

enum { RUNS = 5 };

static scenario variant(scenario s, size_t run)
{
	s.consumers = 1 + run % 3;
	s.restart = run < 3 ? 0 : 20;
	return s;
}

static void expect(const char *what, answer a, scenario s, bounds b)
{
	for (size_t run = 0; run < RUNS; run++) {
		const scenario each = variant(s, run);
		expect_once(what, a, &each, b);
	}
}

/* One probe in 4 to 5 s, and one call for each message that arrives, if the answer does not pause the queue. */
static double dead_calls(answer a, double seconds, double messages)
{
	return 30 + seconds / 4.4 + (a == HTTP_404 || a == HTTP_500 ? messages : 0);
}

/* After a probe that timed out, a queue without new messages rests for ten times as long. */
static double recovery(answer a)
{
	return a == TIME_OUT ? 6.5 * MINUTE : 20;
}

/* --- the service is down ---------------------------------------------------------------------- */

Test(outage_rule, an_outage_parks_nothing_and_gets_few_calls)
{
	EACH (a, HTTP_503, REFUSED, TIME_OUT, HTTP_404, HTTP_401, HTTP_500) {
		for (int length = 5; length < 3 * HOUR; length *= 40) {
			scenario s = { .flows = { { .count = 1000, .gap = (length + 20) / 1000.0 } },
				.fault = { .answer = *a, .from = 10, .until = 10 + length } };
			expect("steady", *a, s,
			    (bounds){ length < HOUR ? 0 : 2, recovery(*a), dead_calls(*a, length, 1000), 0, 0 });
		}
		scenario backlog = { .flows = { { .count = 20000 } },
			.fault = { .answer = *a, .from = 1, .until = 600 },
			.concurrency = 100 };
		double windows = 600; /* each new process begins with a whole window of calls */
		expect("backlog", *a, backlog,
		    (bounds){ 0, recovery(*a) + 20, dead_calls(*a, 600, 20000) + windows, 0, 0 });
		scenario keys = { .flows = { { .count = 1000, .gap = 1, .keys = 20 } },
			.fault = { .answer = *a, .from = 10, .until = 900 } };
		expect("20 keys", *a, keys, (bounds){ 0, recovery(*a), dead_calls(*a, 900, 20), 0, 0 });
	}
}

/* Nothing tells the first two refusals from those of bad messages. Restarts do not add to them. */
Test(outage_rule, in_a_quiet_queue_at_most_two_refused_messages_are_parked)
{
	EACH (a, HTTP_503, REFUSED, TIME_OUT, HTTP_404, HTTP_401, HTTP_500) {
		scenario s = { .flows = { { .count = 30, .gap = 60 } },
			.fault = { .answer = *a, .from = 10, .until = 1200 } };
		double parked = *a == HTTP_404 ? 2 : 0, retry = *a == HTTP_401 || *a == HTTP_500 ? 5 * MINUTE : 0;
		expect("quiet", *a, s, (bounds){ parked, recovery(*a) + retry, dead_calls(*a, 1200, 30), 0, 0 });
	}
}

Test(outage_rule, a_failure_to_connect_never_counts)
{
	scenario s = { .flows = { { .count = 1000, .gap = 30, .keys = 20 } },
		.fault = { .answer = REFUSED, .from = 10, .until = 8 * HOUR } };
	expect("8 hours", REFUSED, s, (bounds){ 0, 20, dead_calls(REFUSED, 8 * HOUR, 0), 0, 0 });
}

Test(outage_rule, a_service_that_flaps_or_sheds_load_parks_nothing)
{
	EACH (a, HTTP_503, HTTP_404, HTTP_500, TIME_OUT) {
		double last = *a == HTTP_404 ? 2 : 0; /* the last messages of a backlog may fail alone for 6 s */
		scenario stream = { .flows = { { .count = 3000, .gap = 0.2 } },
			.fault = { .answer = *a, .from = 10, .until = 20, .period = 20 } };
		expect("flaps", *a, stream, (bounds){ 0, *a == TIME_OUT ? 20 * MINUTE : MINUTE, ANY, 0, 0 });
		scenario slow = { .flows = { { .count = 8000 } },
			.fault = { .answer = *a, .from = 5, .until = 15, .period = 15 } };
		expect("flaps under a backlog", *a, slow,
		    (bounds){ 0, *a == TIME_OUT ? 3 * HOUR : 10 * MINUTE, ANY, 0, 0 });
		scenario quick = { .flows = { { .count = 8000 } },
			.fault = { .answer = *a, .from = 0.3, .until = 5, .period = 5 },
			.concurrency = 500 };
		if (*a != TIME_OUT) /* so few probes would succeed that the backlog outlasts outage_limit */
			expect("flaps quickly", *a, quick, (bounds){ last, 5 * HOUR, ANY, 0, 0 });
		scenario busy = { .flows = { { .count = 12000, .gap = 0.01 } },
			.fault = { .answer = *a, .from = 5, .until = 15, .period = 15 } };
		expect("flaps under load", *a, busy, (bounds){ 0, *a == TIME_OUT ? 3 * HOUR : 10 * MINUTE, ANY, 0, 0 });
	}
	for (size_t concurrency = 1; concurrency < 1000; concurrency *= 22) {
		scenario s = { .flows = { { .count = 5000, .gap = 0.2, .keys = 200 } },
			.fault = { .answer = HTTP_503, .from = 0, .until = ANY, .chance = 0.3 },
			.concurrency = concurrency };
		expect("sheds 30%", HTTP_503, s, (bounds){ 0, 7 * MINUTE, ANY, 0, 0 });
	}
}

Test(outage_rule, a_consumer_whose_own_service_is_dead_steps_down)
{
	EACH (a, HTTP_503, HTTP_404, TIME_OUT, REFUSED) {
		scenario s = { .flows = { { .count = 3000, .gap = 0.1 } },
			.fault = { .answer = *a, .from = 10, .until = ANY, .only_first = 1 },
			.consumers = 2 };
		expect_once("sidecar", *a, &s, (bounds){ 0, *a == TIME_OUT ? 2 * MINUTE : 15, 200, 0, 0 });
	}
}

/* --- messages are bad -------------------------------------------------------------------------- */

Test(outage_rule, good_messages_pass_a_burst_of_bad_ones)
{
	EACH (a, HTTP_404, SLOW_503, TIME_OUT)
		for (size_t concurrency = 1; concurrency < 1000; concurrency *= 22) {
			double delay = *a == HTTP_404 ? 12 : *a == SLOW_503 ? 2 * MINUTE : 15 * MINUTE;
			scenario s = { .flows = { { .count = 2000, .bad = *a }, { .count = 20, .start = 1 } },
				.concurrency = concurrency };
			s.consumers = 1;
			expect_once("burst", *a, &s, (bounds){ 0, delay, 0, ANY, ANY });
		}
}

Test(outage_rule, uncalled_messages_wait_about_one_time_out_for_each_bad_one)
{
	scenario s = { .flows = { { .count = 60, .gap = 3, .bad = TIME_OUT, .good_every = 4 } }, .concurrency = 20 };
	expect("deferred by a probe", TIME_OUT, s, (bounds){ 0, 45 * MINUTE, 0, ANY, ANY });
}

Test(outage_rule, steady_good_messages_get_a_burst_of_bad_ones_parked)
{
	EACH (a, HTTP_404, HTTP_500, SLOW_503) {
		scenario s = { .flows = { { .count = 300, .bad = *a }, { .count = 7200, .gap = 1, .start = 1 } } };
		s.consumers = 1;
		expect_once("traffic", *a, &s, (bounds){ 0, MINUTE, 0, HOUR, 30 });
		/* A new process tries the oldest messages first, and so takes longer to reach the good ones. */
		expect("traffic", *a, s, (bounds){ 0, *a == SLOW_503 ? 8 * MINUTE : 1, 0, HOUR, 30 });
		scenario busy = { .flows = {
			              { .count = 300, .bad = *a }, { .count = 30000, .gap = 0.05, .start = 1 } } };
		expect("busy", *a, busy,
		    (bounds){ 0, *a == SLOW_503 ? 15 * MINUTE : 1, 0, *a == SLOW_503 ? ANY : HOUR, 40 });
	}
}

Test(outage_rule, a_bad_message_in_a_quiet_queue_is_parked_by_any_number_of_consumers)
{
	EACH (a, HTTP_404, HTTP_500, HTTP_503, SLOW_503) {
		scenario s = { .flows = { { .count = 1, .bad = *a }, { .count = 800, .gap = 35, .start = 5 } } };
		expect("quiet", *a, s, (bounds){ 0, 3, 0, 40 * MINUTE, 200 });
	}
}

Test(outage_rule, a_job_that_always_times_out_runs_seldom)
{
	scenario s = { .flows = { { .count = 1, .bad = TIME_OUT } }, .consumers = 1 };
	expect_once("lone", TIME_OUT, &s, (bounds){ 0, 0, 0, 7 * HOUR, 6 * HOUR / 300 + 5 });
}

Test(outage_rule, the_messages_of_a_key_share_the_clock_of_the_limit)
{
	EACH (a, HTTP_404, HTTP_503) {
		scenario s = { .flows = { { .count = 20, .bad = *a, .keys = 1 } } };
		expect("one key", *a, s, (bounds){ 0, 0, 0, 10 * HOUR, dead_calls(*a, 6 * HOUR, 0) });
	}
}

/* --- the cause of a SQL error is known ---------------------------------------------------------- */

#define ATTEMPTS 5
#define TIERS    (5.0 + 30 + 300 + 300) /* from a message's first attempt to its last */
#define REPAIR   36.0                   /* a message's longest pause, and then that of the probes */

/* As expect(). Also, no bad message is parked before its tiers are over, and no spared one waits for long. */
static void expect_by_cause(const char *what, answer a, scenario s, bounds b, double spared_delay)
{
	for (size_t run = 0; run < RUNS; run++) {
		const scenario each = variant(s, run);
		const result r = expect_once(what, a, &each, b);
		cr_expect_geq(r.bad_life_least, TIERS, "a bad message is parked early: %s, run %zu: %.1f s", what, run,
		    r.bad_life_least);
		cr_expect_leq(r.spared_delay, spared_delay, "a message of another type is late: %s, run %zu: %.1f s",
		    what, run, r.spared_delay);
	}
}

/* No success tells these failures from an outage, so with a guess they would wait for outage_limit. */
Test(outage_rule, bad_data_in_a_quiet_queue_is_parked_when_its_tiers_are_over)
{
	for (size_t count = 1; count <= 125; count *= 5) {
		scenario s = { .flows = { { .count = count, .gap = 2, .bad = BAD_DATA } } };
		expect_by_cause("quiet", BAD_DATA, s, (bounds){ 0, 0, 0, TIERS + 0.1, ATTEMPTS }, 0);
	}

	scenario one_key = { .flows = { { .count = 3, .bad = BAD_DATA, .keys = 1 } } };
	expect_by_cause("one key", BAD_DATA, one_key, (bounds){ 0, 0, 0, 3 * TIERS + 0.1, ATTEMPTS }, 0);
}

Test(outage_rule, bad_data_does_not_pause_the_queue)
{
	scenario s = { .flows = { { .count = 300, .bad = BAD_DATA }, { .count = 700, .gap = 1 } } };
	expect_by_cause("burst", BAD_DATA, s, (bounds){ 0, 0.3, 0, TIERS + 1, ATTEMPTS }, 0);
}

/* A plain error would count here after 6 s, because so few messages fail. */
Test(outage_rule, a_missing_table_parks_nothing_if_only_one_key_waits)
{
	for (size_t count = 1; count <= 20; count *= 20) {
		scenario s = { .flows = { { .count = count, .gap = 1, .keys = 1 } },
			.fault = { .answer = NO_TABLE, .until = 5 * HOUR } };
		expect("one key", NO_TABLE, s, (bounds){ 0, REPAIR, 60 + 5 * HOUR / 30, 0, 0 });
	}
}

Test(outage_rule, a_missing_table_gets_few_calls_and_all_run_soon_after_its_repair)
{
	for (int length = 5; length < 3 * HOUR; length *= 40) {
		scenario s = { .flows = { { .count = 1000, .gap = (length + 20) / 1000.0 } },
			.fault = { .answer = NO_TABLE, .from = 10, .until = 10 + length } };
		double delay = length < 10 ? 6 + 5 : REPAIR; /* 1000 messages take 5 s */
		expect("steady", NO_TABLE, s, (bounds){ 0, delay, 1000 + dead_calls(NO_TABLE, length, 0), 0, 0 });
	}
}

/* Each success lets the waiting messages run. A message gets about 55 calls while its pause grows to 30 s. */
Test(outage_rule, a_table_that_only_one_type_needs_parks_nothing_and_delays_no_other_type)
{
	for (size_t concurrency = 1; concurrency <= 10; concurrency *= 10)
		for (size_t count = 1; count <= 900; count *= 30) {
			scenario s = { .flows = { { .count = count, .gap = 0.2 },
				           { .count = 20000, .gap = 0.1, .spared = 1 } },
				.fault = { .answer = NO_TABLE, .until = 30 * MINUTE },
				.concurrency = concurrency };
			double calls = (double) count * (60 + 30 * MINUTE / 30);
			double backlog = (double) count * 0.1 / (double) concurrency; /* in turns with the other type */
			expect_by_cause("one type", NO_TABLE, s, (bounds){ 0, REPAIR + backlog, calls, 0, 0 }, 1);
		}
}

/* The first failure after the limit costs the first attempt. Without successes, each further one waits for a probe. */
Test(outage_rule, after_the_limit_a_missing_table_costs_attempts)
{
	for (size_t others = 0; others <= 5000; others += 5000)
		for (size_t run = 0; run < RUNS; run++) {
			scenario s = { .flows = { { .count = 3, .gap = 1 },
				           { .count = others, .gap = 1, .spared = 1 } },
				.fault = { .answer = NO_TABLE, .until = 24 * HOUR },
				.limit = HOUR };
			s = variant(s, run);
			const result r =
			    expect_once("limit", NO_TABLE, &s, (bounds){ 3, 1, 3 * (65 + HOUR / 30), 0, 0 });

			cr_expect_eq(r.good_parked, 3);
			cr_expect_geq(r.good_life_least, HOUR + TIERS, "parked after %.0f s", r.good_life_least);
			cr_expect_leq(r.good_life, HOUR + TIERS + 2 * REPAIR, "parked after %.0f s", r.good_life);
		}
}

/* The database's answers to the bad data are no evidence against the messages that lack their table. */
Test(outage_rule, bad_data_is_parked_in_time_while_another_type_lacks_its_table)
{
	scenario s = { .flows = { { .count = 50, .gap = 1 },
		           { .count = 100, .gap = 10, .bad = BAD_DATA, .spared = 1 } },
		.fault = { .answer = NO_TABLE, .until = HOUR } };
	expect_by_cause(
	    "two causes", NO_TABLE, s, (bounds){ 0, REPAIR, 50 * (60 + HOUR / 30), TIERS + 0.1, ATTEMPTS }, 0);
}

/* As when a C handler writes to the database, and then calls a service. While the queue is paused, each attempt of a
 * bad message waits for a probe, and the other bad ones need probes too. */
Test(outage_rule, bad_data_gives_no_strike_to_the_messages_of_an_outage)
{
	EACH (a, HTTP_503, HTTP_500, REFUSED) {
		scenario s = { .flows = { { .count = 50, .gap = 1 },
			           { .count = 100, .gap = 10, .start = 5, .bad = BAD_DATA, .spared = 1 } },
			.fault = { .answer = *a, .until = HOUR } };
		expect_by_cause("two causes", *a, s, (bounds){ 0, 20, ANY, TIERS + 2 * MINUTE, ATTEMPTS }, 0);
	}
}

Test(outage_rule, bad_data_gets_all_its_attempts_after_an_outage_that_hid_it)
{
	EACH (a, NO_TABLE, HTTP_503) {
		scenario s = { .flows = { { .count = 40, .gap = 1, .bad = BAD_DATA, .good_every = 4 } },
			.fault = { .answer = *a, .until = HOUR } };
		for (size_t run = 0; run < RUNS; run++) {
			const scenario each = variant(s, run);
			const bounds b = { 0, REPAIR, 40 + dead_calls(*a, HOUR, 0), HOUR + REPAIR + TIERS, ANY };
			const result r = expect_once("hidden", *a, &each, b);
			cr_expect_geq(r.bad_life_least, HOUR - 40 + TIERS, "parked after %.0f s", r.bad_life_least);
		}
	}
}
