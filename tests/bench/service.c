/* service.c - measures relmq-consumer with an http handler whose service takes 100 ms for each call.
 *
 * The rate covers the time from the start of the process until the last message is marked as done. Towards the end only
 * the keys with the most messages are left, so the steady rate covers only the middle half of the messages. */
#include "rig/service.h"

#include "base/clock.h"
#include "rig/effects.h"
#include "rig/turns.h"

enum {
	COUNT_DEFAULT = 50000,
	COUNT_MAX = 10000000,
	KEYS_MAX = 1000000,
	PREFETCH_MAX = 65535,
	LARGE_COUNT = 5000,
	LARGE_BYTES = 100000,
	STEADY_US = 1000000, /* answers come in waves, so a shorter time gives no rate */
	TURN_S = 20,
	TURN_S_MAX = 3600
};

#define CONSUMER "relmq-consumer"

/* Of one side, over all rounds. */
typedef struct figures {
	int64_t calls; /* that the configuration allows at once */
	int64_t most_open, most_sessions, reordered, doubled;
	double steady[BENCH_ROUNDS_MAX];
	int steady_rounds;
} figures;

typedef struct job {
	int64_t count, turn_s, concurrency;
	size_t size;
	figures sides[BENCH_SIDES];
} job;

static int64_t larger(int64_t a, int64_t b)
{
	return a > b ? a : b;
}

/* A build that is older than the key `concurrency` runs without it. */
static void configure(bench *b, const job *j, bench_service *service)
{
	b->concurrency = j->concurrency;
	bench_service_configure(b, service);
	if (b->programs != NULL && !bench_succeeds(b, CONSUMER, (char *[]){ "--check-config", NULL })) {
		bench_say("the other build refuses the configuration: trying without concurrency");
		b->concurrency = 0;
		bench_service_configure(b, service);
	}
}

/* Returns the number of messages that were answered. */
static int64_t watch(bench *b, const job *j, bench_service *service, pid_t pid, figures *f)
{
	int64_t until_ms = j->turn_s > 0 ? relmq__now_ms() + j->turn_s * 1000 : 0;
	bench_served from = bench_service_await(b, service, pid, CONSUMER, j->count / 4, until_ms);
	bench_served to = bench_service_await(b, service, pid, CONSUMER, j->count * 3 / 4, until_ms);
	if (to.at_us - from.at_us >= STEADY_US)
		f->steady[f->steady_rounds++] = bench_served_rate(&from, &to);
	int64_t answered = bench_service_await(b, service, pid, CONSUMER, j->count, until_ms).answered;
	if (answered == j->count)
		bench_await_done(b, pid, answered);
	return answered;
}

static void run(bench *b, bench_series *s, bench_side side)
{
	bench_span span;
	job *j = s->arg;
	figures *f = &j->sides[side];
	bench_service *service = bench_service_open(b, j->count);
	configure(b, j, service);
	bench_refill(b, j->count, j->size, NULL);
	bench_begin(b, &span, 0);
	pid_t pid = bench_start(b, CONSUMER);
	bench_end(b, &span, pid, s->name, watch(b, j, service, pid, f));
	bench_stop(pid, CONSUMER);
	bench_add(&s->sides[side], &span);
	bench_served end = bench_service_read(service);
	if (end.answered == 0 || bench_count_done(b) != end.answered)
		bench_fail(CONSUMER, "has not marked as done exactly the messages that the service answered");
	f->calls = b->concurrency > 0 ? b->concurrency : b->settings.consumer.workers;
	f->most_open = larger(f->most_open, end.most_open);
	f->most_sessions = larger(f->most_sessions, end.most_sessions);
	f->reordered += end.reordered + end.overlapped;
	f->doubled += end.doubled;
	bench_service_close(b, service);
}

/* True: no call was out of order, repeated, or one too many. */
static bool print_side(const char *prefix, figures *f, const bench_tally *t)
{
	double possible = (double) f->calls * 1000 / (double) BENCH_SERVICE_MS;
	bench_print(prefix, "calls", 0, (double) f->calls);
	bench_print(prefix, "calls_ratio", 3, bench_rate(t) / possible);
	if (f->steady_rounds > 0) {
		bench_print(prefix, "steady_per_s", 0, bench_median(f->steady, f->steady_rounds));
		bench_print(prefix, "steady_ratio", 3, bench_median(f->steady, f->steady_rounds) / possible);
	}
	bench_print(prefix, "most_open", 0, (double) f->most_open);
	bench_print(prefix, "reordered", 0, (double) f->reordered);
	bench_print(prefix, "doubled", 0, (double) f->doubled);
	bench_print(prefix, "sessions", 0, (double) f->most_sessions);
	bench_print(prefix, "rss_kib", 0, (double) t->peak_kib);
	return f->reordered == 0 && f->doubled == 0 && f->most_open <= f->calls;
}

int main(int argc, char **argv)
{
	bench b;
	bool good = true, large = bench_flag(&argc, argv, "--large");
	bench_plan plan = bench_read_plan(&argc, argv, 1);
	int64_t workers = bench_option(&argc, argv, "--workers", 0, BENCH_WORKERS_MAX);
	int64_t prefetch = bench_option(&argc, argv, "--prefetch", 0, PREFETCH_MAX);
	int64_t keys = bench_option(&argc, argv, "--keys", BENCH_KEYS, KEYS_MAX);
	job j = {
		.concurrency = bench_option(&argc, argv, "--concurrency", BENCH_CALLS, BENCH_CALLS_MAX),
		.turn_s = bench_option(&argc, argv, "--seconds", TURN_S, TURN_S_MAX),
		.size = large ? LARGE_BYTES : BENCH_BODY,
	};
	bench_series series = { .name = "service", .turn = run, .arg = &j };
	j.count = bench_operand(argc, argv, 1, large ? LARGE_COUNT : COUNT_DEFAULT, COUNT_MAX);
	bench_open(&b);
	b.keys = larger(keys, 1);
	b.settings.consumer.prefetch = prefetch;
	if (workers > 0)
		b.settings.consumer.workers = workers;
	for (int round = 0; round < plan.rounds; round++)
		bench_round(&b, &plan, &series);
	bench_close(&b);
	bench_print_series(&series, "");
	for (bench_side side = 0; side < BENCH_SIDES; side++)
		if (series.sides[side].turns > 0)
			good &= print_side(BENCH_PREFIXES[side], &j.sides[side], &series.sides[side]);
	bench_print_end();
	return good ? 0 : 1;
}
