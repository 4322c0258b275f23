/* held.c - measures the retries of held keys. The messages have 1,000 keys, and each message fails four times before it
 * takes effect. The delay is so short that some key is always due.
 *
 * The time runs from the start of the consumer's process until the last effect. */
#include <stdio.h>

#include "rig/bench.h"

enum { COUNT_DEFAULT = 2000, COUNT_MAX = 1000000, RETRIES = 4, LOOK_MS = 50 };

/* The column n refuses NULL. */
#define FAILS_AT_FIRST                                                                   \
	"{\"kind\":\"sql\",\"statements\":[\"INSERT INTO bench_effect (n, business_key)" \
	" VALUES (IF(:attempt > 4, :payload.n, NULL), :business_key)\"]}"

static void check_effects(bench *b, int64_t count)
{
	if (bench_number(b, "SELECT COUNT(DISTINCT n) FROM bench_effect") != count)
		bench_die("an effect is missing or came twice");
	if (bench_number(b,
	        "SELECT SUM(n < earlier) FROM (SELECT n, LAG(n) OVER (PARTITION BY business_key ORDER BY id) AS earlier"
	        " FROM bench_effect) effects") != 0)
		bench_die("the effects of a key are out of order");
}

static double run(bench *b, const char *what, const char *programs, int64_t count)
{
	bench_span span;
	bench_empty_tables(b);
	bench_fresh_queue(b, true);
	bench_publish(b, count, BENCH_BODY);
	bench_wait_quiet(b);
	bench_begin(b, &span, 0);
	b->programs = programs;
	pid_t pid = bench_start(b, "relmq-consumer");
	b->programs = NULL;
	do {
		bench_pause_ms(LOOK_MS);
		bench_check_alive(pid, "relmq-consumer");
	} while (bench_number(b, "SELECT COUNT(*) FROM bench_effect") < count);
	bench_end(b, &span, pid, what, count * RETRIES);
	bench_stop(pid, "relmq-consumer");
	check_effects(b, count);
	return span.seconds;
}

int main(int argc, char **argv)
{
	bench b;
	double seconds = 0, against_seconds = 0, gains[BENCH_ROUNDS_MAX];
	int64_t rounds = bench_option(&argc, argv, "--rounds", BENCH_ROUNDS, BENCH_ROUNDS_MAX);
	const char *against = bench_text_option(&argc, argv, "--against");
	int64_t count = bench_operand(argc, argv, 1, COUNT_DEFAULT, COUNT_MAX);
	bench_open(&b);
	b.handler = FAILS_AT_FIRST;
	b.tier = "10ms";
	bench_configure(&b, "", 0);
	for (int round = 0; round < rounds; round++) {
		double own = run(&b, "retries", NULL, count);
		double other = against != NULL ? run(&b, "the other consumer's retries", against, count) : 0;
		seconds += own;
		against_seconds += other;
		gains[round] = other / own;
	}
	bench_close(&b);
	double retries = (double) (count * RETRIES * rounds);
	(void) printf("{\"retries_per_s\":%.0f", retries / seconds);
	if (against != NULL)
		(void) printf(
		    ",\"against_per_s\":%.0f,\"gain\":%.3f", retries / against_seconds, bench_median(gains, rounds));
	(void) printf("}\n");
	return 0;
}
