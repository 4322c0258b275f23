/* held.c - measures the retries of held keys. The messages have 1,000 keys, and each message fails four times before it
 * takes effect. The delay is so short that some key is always due.
 *
 * The time runs from the start of the consumer's process until the last effect. */
#include "rig/effects.h"
#include "rig/turns.h"

enum { COUNT_DEFAULT = 2000, COUNT_MAX = 1000000, RETRIES = 4 };

/* The column n refuses NULL. */
#define FAILS_AT_FIRST                                                                   \
	"{\"kind\":\"sql\",\"statements\":[\"INSERT INTO bench_effect (n, business_key)" \
	" VALUES (IF(:attempt > 4, :payload.n, NULL), :business_key)\"]}"

static void run(bench *b, bench_series *s, bench_side side)
{
	bench_span span;
	int64_t count = *(const int64_t *) s->arg;
	bench_refill(b, count, BENCH_BODY, NULL);
	bench_begin(b, &span, 0);
	pid_t pid = bench_start(b, "relmq-consumer");
	(void) bench_await_effects(b, pid, 0, count, 0);
	bench_end(b, &span, pid, s->name, count * RETRIES);
	bench_stop(pid, "relmq-consumer");
	bench_check_effects(b, count);
	bench_add(&s->sides[side], &span);
}

int main(int argc, char **argv)
{
	bench b;
	bench_plan plan = bench_read_plan(&argc, argv, BENCH_ROUNDS);
	int64_t count = bench_operand(argc, argv, 1, COUNT_DEFAULT, COUNT_MAX);
	bench_series retries = { .name = "retries", .turn = run, .arg = &count };
	bench_open(&b);
	b.handler = FAILS_AT_FIRST;
	b.tier = "10ms";
	for (int round = 0; round < plan.rounds; round++)
		bench_round(&b, &plan, &retries);
	bench_close(&b);
	bench_print_series(&retries, "");
	bench_print_end();
	return 0;
}
