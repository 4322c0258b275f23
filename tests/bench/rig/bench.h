/* bench.h - what the benchmarks share: their own database and queue on a private stack, uniform messages, and functions
 * that start and measure programs.
 *
 * The stack's variables come from the environment (run.sh). Any failure ends the benchmark with one line on stderr.
 * Progress goes to stderr; stdout carries only the result. */
#ifndef RELMQ_BENCH_H
#define RELMQ_BENCH_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "db/session.h"
#include "mq/connection.h"
#include "settings/settings.h"

enum { BENCH_BODY = 512, BENCH_KEYS = 1000, BENCH_ROUNDS = 2, BENCH_ROUNDS_MAX = 100 };

#define BENCH_QUEUE "relmq.bench"
/* What relmq-consumer does for a message; the table is there after bench_open(). */
#define BENCH_STATEMENT                                  \
	"INSERT INTO bench_effect (n, business_key, at)" \
	" VALUES (:payload.n, :business_key, NOW(6))"

typedef struct bench {
	relmq__settings settings; /* defaults, and the stack's mysql and rabbitmq */
	relmq__db db;
	char dir[256];        /* scratch: configuration, logs */
	char config[300];     /* path of the configuration    */
	const char *handler;  /* of the consumer, as JSON; NULL: sql, with BENCH_STATEMENT */
	const char *tier;     /* the queue's one retry tier, with which it holds keys; NULL: the defaults */
	const char *programs; /* the folder from which programs start; NULL: this build's */
	pid_t database, broker;
} bench;

/** A fresh database with the schema and bench_effect, a session on it, and a configuration
 *  file with one consumer queue. */
void bench_open(bench *b);
void bench_close(bench *b);
/** Rewrites the configuration file with the contents of the publisher section and the broker's port (0: the real
 * port). */
void bench_configure(bench *b, const char *publisher, int64_t amqp_port);

_Noreturn void bench_die(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
void bench_say(const char *fmt, ...) __attribute__((format(printf, 1, 2)));
/** An operand that is a number from 1 to `max`; `otherwise` when there are fewer operands. */
int64_t bench_operand(int argc, char **argv, int which, int64_t otherwise, int64_t max);
/** Options stand anywhere and are taken out of argv. */
bool bench_flag(int *argc, char **argv, const char *name);
/** `name NUMBER`, from 1 to `max`. */
int64_t bench_option(int *argc, char **argv, const char *name, int64_t otherwise, int64_t max);
/** `name TEXT`; NULL when the option is absent. */
const char *bench_text_option(int *argc, char **argv, const char *name);
void bench_pause_ms(int ms);

/* --- database and broker --- */
void bench_sql(bench *b, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
int64_t bench_number(bench *b, const char *sql);
void bench_empty_tables(bench *b);
/** Recreates BENCH_QUEUE: as a plain quorum queue, or with everything that relmq-dlx declares. */
void bench_fresh_queue(bench *b, bool by_dlx);
/** Messages in BENCH_QUEUE. */
uint32_t bench_queue_depth(bench *b);
/** Opens a connection for short use: no thread reads its heartbeats during a long wait. */
void bench_connect(bench *b, relmq__conn *conn, const char *name);

/** The same, and consume BENCH_QUEUE with this prefetch. */
void bench_consume(bench *b, relmq__conn *conn, uint16_t prefetch);

/* --- messages --- */
/** {"n":N,"pad":"..."} of exactly BENCH_BODY bytes. */
void bench_body(char body[BENCH_BODY], uint64_t n);
/** One of BENCH_KEYS keys, spread evenly and without a pattern. */
void bench_key(char key[16], uint64_t n);
/** The bare confirmed publisher, plain rabbitmq-c: `count` messages to BENCH_QUEUE, mandatory
 *  and persistent, at most publisher.window of them unconfirmed, of `size` bytes (BENCH_BODY or more). */
void bench_publish(bench *b, int64_t count, size_t size);

/* --- time and cost --- */
typedef struct bench_span {
	int64_t began_us;
	int64_t cpu_us[3]; /* of the program measured, the database, the broker */
	double seconds;
} bench_span;

/** User and system time of a process; 0 when there is none. */
int64_t bench_cpu_us(pid_t pid);
/** `pid`: the program measured; 0: not started yet. */
void bench_begin(const bench *b, bench_span *s, pid_t pid);
/** Sets the seconds, and the processor time of each process, since bench_begin(). */
void bench_measure(const bench *b, bench_span *s, pid_t pid);
/** Like bench_measure(); also prints the rate and the processor time a message, which varies less on a busy machine. */
void bench_end(const bench *b, bench_span *s, pid_t pid, const char *what, int64_t count);
/** Sorts the values. A busy neighbour spoils single rounds, so gains are medians of the rounds' ratios. */
double bench_median(double *values, int64_t count);
/** Wait until neither server has anything left to do, at most 20 s. */
void bench_wait_quiet(const bench *b);

/* --- programs of the build folder --- */
/** Starts a program with --config. Its output goes to a log in the scratch folder. */
pid_t bench_start(const bench *b, const char *name);
/** The same with these operands (NULL-ended). */
pid_t bench_launch(const bench *b, const char *name, char *const *args);
/** The peak resident memory of a process, in KiB. */
int64_t bench_peak_kib(pid_t pid);
/** Ends the benchmark if the program has ended. */
void bench_check_alive(pid_t pid, const char *name);
/** SIGTERM, and wait for a clean end. */
void bench_stop(pid_t pid, const char *name);
/** Runs a program to its end with these operands (NULL-ended). Returns its peak resident memory, in KiB. */
int64_t bench_run(bench *b, const char *name, char *const *args);

#endif
