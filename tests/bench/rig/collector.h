/* collector.h - a collector of spans on loopback for one program at a time. It accepts every request, and counts the
 * spans of the benchmark's traces. */
#ifndef RELMQ_BENCH_COLLECTOR_H
#define RELMQ_BENCH_COLLECTOR_H

#include <stdint.h>

enum { BENCH_TRACEPARENT_SIZE = 56 };

/** A sampled trace for the message `n`. */
void bench_traceparent(char out[BENCH_TRACEPARENT_SIZE], uint64_t n);
/** Whether the programs that start from now on get the collector's address. */
void bench_collect(bool on);
int64_t bench_collected(void);

#endif
