/* outbox.h - fills the outbox for a benchmark, and runs a relay that empties the outbox. */
#ifndef RELMQ_BENCH_OUTBOX_H
#define RELMQ_BENCH_OUTBOX_H

#include "bench.h"

/** The highest id there is; 0: none. */
int64_t bench_top_id(bench *b);
/** `rows` messages to BENCH_QUEUE, ready to go: of b->keys keys, or all of one. */
void bench_fill(bench *b, int64_t rows, bool hot_key);
/** Many rows, made by the server itself. `key` may use n, a number from 0; `status` and
 *  `next_retry_at` are SQL. They are not for a relay to send. */
void bench_bulk(bench *b, int64_t rows, const char *key, const char *status, const char *next_retry_at);
/** True if no row above this id is left. Reads only one index entry while a row is left. */
bool bench_is_sent(bench *b, int64_t above);
/** Waits for bench_is_sent(). Ends the benchmark if the program has ended. */
void bench_await_sent(bench *b, pid_t pid, int64_t above);

/** Run relmq-publisher into a fresh queue from its start until the `rows` above that id are
 *  gone; adds to `sum`, so that rounds come together. */
void bench_drain(bench *b, const char *what, int64_t above, int64_t rows, bench_tally *sum);

/** Leaves the outbox only the index `ready`, or goes back to what the first release can use. */
void bench_one_index(bench *b, bool on);

#endif
