/* turns.h - runs one job in turns on up to four sides: this build and another, each near to the servers and far from
 * them. Also prints the JSON object that ends a benchmark's output. */
#ifndef RELMQ_BENCH_TURNS_H
#define RELMQ_BENCH_TURNS_H

#include "bench.h"

/* Two bits: the build, and the distance. */
typedef enum bench_side { BENCH_OWN, BENCH_OTHER, BENCH_FAR, BENCH_FAR_OTHER, BENCH_SIDES } bench_side;
/* What the names of a side's figures begin with. */
extern const char *const BENCH_PREFIXES[BENCH_SIDES];

typedef struct bench_plan {
	int64_t rounds;
	int64_t delay_ms;    /* 0: no far sides */
	const char *against; /* NULL: no other build */
	bool spans; /* this build sends spans; the other side is the same build without, unless `against` is set */
} bench_plan;

typedef struct bench_series {
	const char *name;
	/* Runs the job once, and adds it to sides[side]. Programs and configuration are already the side's. */
	void (*turn)(bench *b, struct bench_series *s, bench_side side);
	void *arg;
	bench_tally sides[BENCH_SIDES];
} bench_series;

/** Takes --rounds out of argv. */
int64_t bench_rounds(int *argc, char **argv, int64_t otherwise);
/** Takes --rounds, --delay and --against out of argv. */
bench_plan bench_read_plan(int *argc, char **argv, int64_t rounds);
/** One turn for each side of the plan. The order changes, because a turn inherits work from the turn before it. */
void bench_round(bench *b, const bench_plan *plan, bench_series *s);
/** The messages of a turn: `count` near to the servers, and fewer far from them, where each takes longer. */
int64_t bench_turn_size(const bench *b, int64_t count);
/** Leads the programs that start from now on, and that take the servers' ports from the environment, through the proxy
 *  or past it. */
void bench_export_ports(const bench *b, bool far);
/** The median over the rounds of one rate relative to the other. */
double bench_median_ratio(const bench_tally *t, const bench_tally *to);

/** The member PREFIXNAME of the result. */
void bench_print(const char *prefix, const char *name, int decimals, double value);
void bench_print_end(void);
/* Each of these prints nothing for a sum without turns. */
void bench_print_rate(const char *name, const bench_tally *t);
/** The yardstick's rate, and the rate of `t` relative to that. */
void bench_print_yardstick(const char *name, const bench_tally *yardstick, const char *ratio, const bench_tally *t);
/** The database round trips a message, and their mean delay. */
void bench_print_delay(const char *prefix, const bench_tally *t);
/** This build's rate as NAME_per_s. Then, with the prefix: the other sides' rates, far / near, and the gains. */
void bench_print_series(const bench_series *s, const char *prefix);

#endif
