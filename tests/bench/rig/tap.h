/* tap.h - a proxy between a publisher and the broker that reports when each confirm passes.
 *
 * The tap reads the frames of both directions, for one connection at a time. The tap numbers publishes as the broker
 * does, and identifies a message by the n of bench_body(). Measured times include one more hop over loopback in each
 * direction. */
#ifndef RELMQ_BENCH_TAP_H
#define RELMQ_BENCH_TAP_H

#include "bench.h"

typedef struct bench_tap bench_tap;
/** Called by the tap's thread, once a message; `wall_us` is of the wall clock. */
typedef void (*bench_tap_fn)(void *arg, uint64_t n, int64_t wall_us);

/** At most `max` publishes a connection. */
bench_tap *bench_tap_open(const bench *b, uint64_t max, bench_tap_fn confirmed, void *arg);
int64_t bench_tap_port(const bench_tap *t);
/** Ends the tap's thread. The callback is not called afterwards. */
void bench_tap_close(bench_tap *t);

#endif
