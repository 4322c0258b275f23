/* service.h - an HTTP service on loopback that answers each call after BENCH_SERVICE_MS, however many are open. One
 * thread serves all connections, and keeps them alive. It knows a message by the n of bench_body(). */
#ifndef RELMQ_BENCH_SERVICE_H
#define RELMQ_BENCH_SERVICE_H

#include "bench.h"

enum { BENCH_SERVICE_MS = 100, BENCH_CALLS = 500, BENCH_CALLS_MAX = 10000 };

typedef struct bench_service bench_service;

typedef struct bench_served {
	int64_t at_us;
	int64_t answered;        /* different messages */
	int64_t open, most_open; /* calls */
	int64_t doubled;         /* calls of a message that had been called before */
	int64_t reordered;       /* calls that came after the call of a later message of their key */
	int64_t overlapped;      /* calls that came while another call of their key was open */
	int64_t most_sessions;   /* that programs had in the database, during bench_service_await() */
} bench_served;

/** For the messages 1 to `count`. */
bench_service *bench_service_open(const bench *b, int64_t count);
const char *bench_service_url(const bench_service *s);
/** Rewrites the configuration file, with the service as the queue's handler. */
void bench_service_configure(bench *b, bench_service *s);
bench_served bench_service_read(bench_service *s);
/** Waits until so many messages are answered, but not beyond `until_ms` (0: as long as answers come). Ends the
 *  benchmark if the program has ended. */
bench_served bench_service_await(
    bench *b, bench_service *s, pid_t pid, const char *name, int64_t answered, int64_t until_ms);
/** The messages a second between two readings. */
double bench_served_rate(const bench_served *from, const bench_served *to);
void bench_service_close(bench *b, bench_service *s);

#endif
