/* turns.c - see turns.h. */
#include "turns.h"

#include <stdio.h>
#include <stdlib.h>

#include "collector.h"

enum { DELAY_MS_MAX = 1000, FAR_DIVISOR = 3 };

const char *const BENCH_PREFIXES[BENCH_SIDES] = { "", "against_", "far_", "against_far_" };

int64_t bench_rounds(int *argc, char **argv, int64_t otherwise)
{
	int64_t rounds = bench_option(argc, argv, "--rounds", otherwise, BENCH_ROUNDS_MAX);
	if (rounds == 0)
		bench_die("--rounds must be 1 or more");
	return rounds;
}

bench_plan bench_read_plan(int *argc, char **argv, int64_t rounds)
{
	bench_plan plan = { .rounds = bench_rounds(argc, argv, rounds) };
	plan.delay_ms = bench_option(argc, argv, "--delay", 0, DELAY_MS_MAX);
	plan.against = bench_text_option(argc, argv, "--against");
	return plan;
}

static void change_side(bench *b, const bench_plan *plan, bench_side side)
{
	const int64_t ports[BENCH_ROUTES] = { b->settings.mysql.port, b->settings.rabbitmq.port };
	b->programs = side & BENCH_OTHER ? plan->against : NULL;
	b->far = side & BENCH_FAR;
	b->traced = plan->spans;
	if (b->far && b->delay == NULL)
		b->delay = bench_delay_open(ports, plan->delay_ms);
	bench_configure(b, "", 0);
}

void bench_round(bench *b, const bench_plan *plan, bench_series *s)
{
	bool backwards = s->sides[BENCH_OWN].turns % 2 != 0;
	for (bench_side i = 0; i < BENCH_SIDES; i++) {
		bench_side side = backwards ? BENCH_SIDES - 1 - i : i;
		if ((side & BENCH_OTHER && plan->against == NULL && !plan->spans) ||
		    (side & BENCH_FAR && plan->delay_ms == 0))
			continue;
		change_side(b, plan, side);
		bench_collect(plan->spans && !(side & BENCH_OTHER));
		s->turn(b, s, side);
	}
	bench_collect(false);
	change_side(b, plan, BENCH_OWN);
}

int64_t bench_turn_size(const bench *b, int64_t count)
{
	return b->far ? count / FAR_DIVISOR : count;
}

void bench_export_ports(const bench *b, bool far)
{
	const char *const names[BENCH_ROUTES] = { "RELMQ_MYSQL_PORT", "RELMQ_AMQP_PORT" };
	const int64_t near_ports[BENCH_ROUTES] = { b->settings.mysql.port, b->settings.rabbitmq.port };
	char text[24];

	for (bench_route route = 0; route < BENCH_ROUTES; route++) {
		int64_t port = far ? bench_delay_port(b->delay, route) : near_ports[route];
		(void) snprintf(text, sizeof(text), "%lld", (long long) port);
		(void) setenv(names[route], text, 1);
	}
}

void bench_print(const char *prefix, const char *name, int decimals, double value)
{
	static bool begun;
	(void) printf("%c\"%s%s\":%.*f", begun ? ',' : '{', prefix, name, decimals, value);
	begun = true;
}

void bench_print_end(void)
{
	(void) puts("}");
}

void bench_print_rate(const char *name, const bench_tally *t)
{
	if (t->turns > 0)
		bench_print("", name, 0, bench_rate(t));
}

void bench_print_yardstick(const char *name, const bench_tally *yardstick, const char *ratio, const bench_tally *t)
{
	bench_print_rate(name, yardstick);
	if (yardstick->turns > 0)
		bench_print("", ratio, 3, bench_rate(t) / bench_rate(yardstick));
}

void bench_print_delay(const char *prefix, const bench_tally *t)
{
	bench_print(prefix, "round_trips", 3, (double) t->delayed.round_trips / t->count);
	bench_print(prefix, "delay_ms", 2, bench_delay_ms(&t->delayed));
}

double bench_median_ratio(const bench_tally *t, const bench_tally *to)
{
	double ratios[BENCH_ROUNDS_MAX];
	for (int i = 0; i < t->turns; i++)
		ratios[i] = t->rates[i] / to->rates[i];
	return bench_median(ratios, t->turns);
}

void bench_print_series(const bench_series *s, const char *prefix)
{
	char name[64];
	if (s->sides[BENCH_OWN].turns > 0)
		bench_print(s->name, "_per_s", 0, bench_rate(&s->sides[BENCH_OWN]));
	for (bench_side side = BENCH_OTHER; side < BENCH_SIDES; side++) {
		const bench_tally *t = &s->sides[side];
		if (t->turns == 0)
			continue;
		(void) snprintf(name, sizeof(name), "%s%s", prefix, BENCH_PREFIXES[side]);
		bench_print(name, "per_s", 0, bench_rate(t));
		if (side & BENCH_FAR) {
			bench_print(name, "ratio", 3, bench_median_ratio(t, &s->sides[side & BENCH_OTHER]));
			bench_print_delay(name, t);
		}
		if (side & BENCH_OTHER)
			bench_print(prefix, side & BENCH_FAR ? "far_gain" : "gain", 3,
			    bench_median_ratio(&s->sides[side & BENCH_FAR], t));
	}
}
