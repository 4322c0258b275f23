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

static const char *const names[] = { "200", "refused", "time-out", "401", "404", "500", "503", "slow 503" };

TestSuite(outage_rule, .timeout = 300);

/* `b.dead_calls` is for each consumer. A restart forgets the pause before the next probe, so it may add calls. */
static void expect_once(const char *what, answer a, const scenario *s, bounds b)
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
}

static void expect(const char *what, answer a, scenario s, bounds b)
{
	for (size_t run = 0; run < 5; run++) {
		s.consumers = 1 + run % 3;
		s.restart = run < 3 ? 0 : 20;
		expect_once(what, a, &s, b);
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
