/* effects.h - fills the queue for a benchmark, runs a consumer that empties it, and checks the rows of bench_effect. */
#ifndef RELMQ_BENCH_EFFECTS_H
#define RELMQ_BENCH_EFFECTS_H

#include "bench.h"

/** Empties the tables, and fills a fresh queue of relmq setup as bench_publish_as() does. */
void bench_refill(bench *b, int64_t count, size_t size, const bench_id *ids);
/** The ids that the inbox has as DONE. */
int64_t bench_count_done(bench *b);
/** For an external handler that has answered all: waits until the inbox says so. */
void bench_await_done(bench *b, pid_t consumer, int64_t count);
/** Waits for `count` effects, but at most `seconds` (0: as long as new ones come). Returns the number of effects. Ends
 *  the benchmark if the consumer or the relay (0: none) has ended. */
int64_t bench_await_effects(bench *b, pid_t consumer, pid_t relay, int64_t count, int64_t seconds);
/** Ends the benchmark unless at least `count` messages had their effect, each once, and each key's in order. */
void bench_check_effects(bench *b, int64_t count);
/** Runs relmq-consumer from its start until bench_await_effects() returns, checks the effects, and adds to `sum`. */
void bench_handle(bench *b, const char *what, int64_t count, int64_t seconds, bench_tally *sum);
/** Measures a running program from a fifth of `count` effects to nine tenths, and adds that to `sum`. No transaction
 *  of the program may roll back. `name` is that of its process, and `what` stands in the printed line. */
void bench_measure_effects(bench *b, pid_t pid, const char *name, const char *what, int64_t count, bench_tally *sum);
/** Waits until that program has had all `count` effects. */
void bench_finish_effects(bench *b, pid_t pid, const char *name, int64_t count);

/* A handler that counts a message in its key's row of bench_total, and then inserts the effect. */
#define BENCH_TOTALS_UPDATE "UPDATE bench_total SET total = total + 1 WHERE name = "
#define BENCH_TOTALS_HANDLER \
	"{\"kind\":\"sql\",\"statements\":[\"" BENCH_TOTALS_UPDATE ":business_key\",\"" BENCH_STATEMENT "\"]}"

/** Makes bench_total anew, with a row for each key. */
void bench_fresh_totals(bench *b);
/** Ends the benchmark unless the totals add up to the number of effects. */
void bench_check_totals(bench *b);

#endif
