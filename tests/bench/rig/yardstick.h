/* yardstick.h - Spring AMQP listeners with an inbox, which run the UPDATE and the INSERT of BENCH_TOTALS_HANDLER: one
 * near to the servers and, if the plan has a delay, one far from them. Each has a queue of its own, and keeps running
 * between its turns, so that its JVM stays warm while short turns of all programs alternate. */
#ifndef RELMQ_BENCH_YARDSTICK_H
#define RELMQ_BENCH_YARDSTICK_H

#include "turns.h"

/* Zero: no listener runs. */
typedef struct bench_yardstick {
	struct bench_listener {
		const char *queue;
		bool far;
		pid_t pid;
		bench_tally sum;
	} listeners[2];
	size_t count;
} bench_yardstick;

/** Installs and starts the listeners, and warms them up. Call before the plan's first round. */
void bench_yardstick_start(bench *b, bench_yardstick *y, const bench_plan *plan, int64_t sessions);
/** Gives each listener one turn. */
void bench_yardstick_round(bench *b, bench_yardstick *y, int64_t count);
/** Stops the listeners. Prints their rates, and the median of relmq's rate relative to each. */
void bench_yardstick_end(bench_yardstick *y, const bench_series *relmq);

#endif
