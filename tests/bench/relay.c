/* relay.c - measures how fast relmq-publisher empties an outbox. For comparison a bare publisher with confirms sends as
 * many messages of the same kind, with the same window, to the same kind of queue.
 *
 * The relay's time runs from the start of its process until the outbox is empty. It runs with all indexes, and with
 * one. All take turns; rates and ratios cover all rounds. Options add: no ordering, one key for
 * all rows, several relays, and the row-at-a-time design. The last three get as many rows as they can send in a
 * similar time. */
#include <stdio.h>
#include <unistd.h>

#include "mq/topology.h"
#include "rig/baseline.h"
#include "rig/collector.h"
#include "rig/outbox.h"
#include "rig/turns.h"

enum {
	ROWS_DEFAULT = 100000,
	ROWS_MAX = 10000000,
	RELAYS_MAX = 16,
	HOT_PART = 10,      /* of the rows */
	BASELINE_PART = 50, /* of the rows */
	READY_MS = 60000,
	ARRIVE_MS = 5000
};

static int64_t part(int64_t rows, int64_t of)
{
	return rows < of ? 1 : rows / of;
}

static void run_bare(bench *b, int64_t rows, bench_tally *sum)
{
	bench_span span;
	bench_fresh_queue(b, false);
	bench_wait_quiet(b);
	bench_begin(b, &span, getpid());
	bench_publish(b, rows, BENCH_BODY);
	bench_end(b, &span, getpid(), "bare", rows);
	bench_add(sum, &span);
}

static void run_relay(bench *b, const char *what, int64_t rows, bool hot_key, bench_tally *sum)
{
	bench_empty_tables(b);
	bench_fill(b, rows, hot_key);
	bench_drain(b, what, 0, rows, sum);
}

static void run_baseline(bench *b, int64_t rows, bench_tally *sum)
{
	bench_span span;
	bench_empty_tables(b);
	bench_fill(b, rows, false);
	bench_fresh_queue(b, false);
	bench_wait_quiet(b);
	bench_begin(b, &span, getpid());
	bench_baseline(b, rows);
	bench_end(b, &span, getpid(), "row at a time", rows);
	bench_add(sum, &span);
}

static void await_shares(bench *b, int64_t relays)
{
	char sql[256];
	(void) snprintf(sql, sizeof(sql),
	    "SELECT COUNT(*) = %lld AND SUM(shards) = %d AND MAX(shards) <= %lld FROM"
	    " (SELECT COUNT(*) AS shards FROM outbox_lease WHERE expires_at > NOW(6)"
	    " GROUP BY owner) owners",
	    (long long) relays, RELMQ__SHARDS, (long long) (RELMQ__SHARDS + relays - 1) / relays);
	for (int waited = 0; bench_number(b, sql) != 1; waited += 100) {
		if (waited >= READY_MS)
			bench_die("the relays do not come to fair shares: see their log");
		bench_pause_ms(100);
	}
}

/* Counts the duplicates in the queue. */
static int64_t count_doubled(bench *b, int64_t rows)
{
	for (int waited = 0; bench_queue_depth(b) < rows && waited < ARRIVE_MS; waited += 50)
		bench_pause_ms(50);
	bench_wait_quiet(b);
	return (int64_t) bench_queue_depth(b) - rows;
}

typedef struct team {
	int64_t rows, relays, doubled;
} team;

/* The relays share the shards first. Then all rows are committed at once. The commit takes time, and the servers are
 * not at rest, so several relays are compared with one that is measured in the same way. */
static void run_relays(bench *b, bench_series *s, bench_side side)
{
	team *t = s->arg;
	int64_t rows = t->rows, relays = t->relays;
	bench_span span;
	pid_t pids[RELAYS_MAX];
	int64_t own_us = 0;
	bench_empty_tables(b);
	bench_fresh_queue(b, false);
	for (int64_t i = 0; i < relays; i++)
		pids[i] = bench_start(b, "relmq-publisher");
	await_shares(b, relays);
	bench_sql(b, "START TRANSACTION");
	bench_fill(b, rows, false);
	for (int64_t i = 0; i < relays; i++)
		own_us -= bench_cpu_us(pids[i]);
	bench_begin(b, &span, pids[0]);
	bench_sql(b, "COMMIT");
	bench_await_sent(b, pids[0], 0);
	bench_end(b, &span, pids[0], relays > 1 ? "relays together, the first one" : "a relay that waited", rows);
	for (int64_t i = 0; i < relays; i++)
		own_us += bench_cpu_us(pids[i]);
	if (relays > 1)
		bench_say("all %lld relays themselves: %.1f us a message", (long long) relays,
		    (double) own_us / (double) rows);
	for (int64_t i = 0; i < relays; i++)
		bench_stop(pids[i], "relmq-publisher");
	t->doubled += count_doubled(b, rows);
	bench_add(&s->sides[side], &span);
}

typedef struct asked {
	bench_plan plan;
	int64_t rows, relays;
	bool baseline, hot_key, none;
} asked;

typedef struct sums {
	bench_series relay, hot, pipelined, relays, alone;
	bench_tally bare, one_index, none, baseline;
	team many, one;
} sums;

static void run_many_keys(bench *b, bench_series *s, bench_side side)
{
	const asked *a = s->arg;
	run_relay(b, s->name, a->rows, false, &s->sides[side]);
}

static void run_hot_key(bench *b, bench_series *s, bench_side side)
{
	const asked *a = s->arg;
	run_relay(b, "relay, one hot key", part(a->rows, HOT_PART), true, &s->sides[side]);
}

static void run_pipelined(bench *b, bench_series *s, bench_side side)
{
	const asked *a = s->arg;
	bench_configure(b, "\"ordering\":\"pipelined\"", 0);
	run_relay(b, "relay, one hot key, pipelined", a->rows, true, &s->sides[side]);
}

static void run_round(bench *b, const asked *a, sums *s)
{
	bool yardsticks = a->plan.delay_ms == 0 && !a->plan.spans;
	if (yardsticks)
		run_bare(b, a->rows, &s->bare);
	bench_round(b, &a->plan, &s->relay);
	if (yardsticks) {
		bench_one_index(b, true);
		run_relay(b, "relay, one index", a->rows, false, &s->one_index);
		bench_one_index(b, false);
	}
	if (a->none) {
		bench_configure(b, "\"ordering\":\"none\"", 0);
		run_relay(b, "relay without order", a->rows, false, &s->none);
		bench_configure(b, "", 0);
	}
	if (a->hot_key) {
		bench_round(b, &a->plan, &s->hot);
		bench_round(b, &a->plan, &s->pipelined);
	}
	if (a->relays > 0) {
		bench_round(b, &a->plan, &s->alone);
		bench_round(b, &a->plan, &s->relays);
	}
	if (a->baseline)
		run_baseline(b, part(a->rows, BASELINE_PART), &s->baseline);
}

static void print_cost(const char *prefix, const bench_tally *t)
{
	static const char *const names[] = { "relay_us", "database_us", "broker_us" };
	for (int i = 0; i < 3 && t->turns > 0; i++)
		bench_print(prefix, names[i], 1, t->cpu_us[i] / t->count);
}

static void report(const asked *a, const sums *s)
{
	const bench_tally *relay = &s->relay.sides[BENCH_OWN];
	bench_print_series(&s->relay, "");
	bench_print_yardstick("bare_per_s", &s->bare, "ratio", relay);
	bench_print("", "rss_kib", 0, (double) relay->peak_kib);
	print_cost("", relay);
	print_cost("against_", &s->relay.sides[BENCH_OTHER]);
	if (a->plan.spans)
		bench_print("", "spans", 3, (double) bench_collected() / relay->count);
	bench_print_rate("one_index_per_s", &s->one_index);
	if (s->one_index.turns > 0)
		bench_print("", "one_index_ratio", 3, bench_rate(&s->one_index) / bench_rate(&s->bare));
	print_cost("one_index_", &s->one_index);
	bench_print_rate("none_per_s", &s->none);
	bench_print_series(&s->hot, "hot_key_");
	bench_print_series(&s->pipelined, "pipelined_");
	for (bench_side side = BENCH_OWN; side <= BENCH_FAR; side += BENCH_FAR)
		if (s->pipelined.sides[side].turns > 0)
			bench_print(BENCH_PREFIXES[side], "pipelined_times", 1,
			    bench_median_ratio(&s->pipelined.sides[side], &s->hot.sides[side]));
	if (a->relays > 0) {
		bench_print("", "relays", 0, (double) a->relays);
		bench_print_series(&s->relays, "relays_");
		bench_print_series(&s->alone, "alone_");
		for (bench_side side = BENCH_OWN; side < BENCH_SIDES; side++)
			if (s->relays.sides[side].turns > 0)
				bench_print(BENCH_PREFIXES[side], "relays_ratio", 3,
				    bench_median_ratio(&s->relays.sides[side], &s->alone.sides[side]));
		bench_print("", "doubled", 0, (double) (s->many.doubled + s->one.doubled));
	}
	bench_print_yardstick("baseline_per_s", &s->baseline, "times", relay);
	bench_print_end();
}

int main(int argc, char **argv)
{
	bench b;
	asked a = {
		.plan = bench_read_plan(&argc, argv, BENCH_ROUNDS),
		.baseline = bench_flag(&argc, argv, "--baseline"),
		.hot_key = bench_flag(&argc, argv, "--hot-key"),
		.none = bench_flag(&argc, argv, "--none"),
		.relays = bench_option(&argc, argv, "--relays", 0, RELAYS_MAX),
	};
	sums s = {
		.relay = { .name = "relay", .turn = run_many_keys, .arg = &a },
		.hot = { .name = "hot_key", .turn = run_hot_key, .arg = &a },
		.pipelined = { .name = "pipelined", .turn = run_pipelined, .arg = &a },
		.relays = { .name = "relays", .turn = run_relays, .arg = &s.many },
		.alone = { .name = "alone", .turn = run_relays, .arg = &s.one },
	};
	a.plan.spans = bench_flag(&argc, argv, "--spans");
	a.rows = bench_operand(argc, argv, 1, ROWS_DEFAULT, ROWS_MAX);
	s.many = (team){ .rows = a.rows, .relays = a.relays };
	s.one = (team){ .rows = a.rows, .relays = 1 };
	bench_open(&b);
	for (int round = 0; round < a.plan.rounds; round++)
		run_round(&b, &a, &s);
	bench_close(&b);
	report(&a, &s);
	return s.many.doubled + s.one.doubled == 0 ? 0 : 1;
}
