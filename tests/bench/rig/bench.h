/* bench.h - what the benchmarks share: their own database and queue on a private stack, uniform messages, and functions
 * that start and measure programs.
 *
 * The stack's variables come from the environment (run.sh). Any failure ends the benchmark with one line on stderr.
 * Progress goes to stderr; stdout carries only the result. */
#ifndef RELMQ_BENCH_H
#define RELMQ_BENCH_H

#include <stddef.h>
#include <stdint.h>
#include <sys/types.h>

#include "base/uuid.h"
#include "basics.h"
#include "db/session.h"
#include "delay.h"
#include "mq/connection.h"
#include "settings/settings.h"

enum { BENCH_BODY = 512, BENCH_KEYS = 1000, BENCH_ROUNDS = 2, BENCH_ROUNDS_MAX = 100, BENCH_WORKERS_MAX = 64 };

#define BENCH_QUEUE "relmq.bench"
/* What relmq-consumer does for a message; the table is there after bench_open(). */
#define BENCH_STATEMENT                                  \
	"INSERT INTO bench_effect (n, business_key, at)" \
	" VALUES (:payload.n, :business_key, NOW(6))"

typedef struct bench {
	relmq__settings settings; /* defaults, and the stack's mysql and rabbitmq */
	relmq__mysql_settings admin;
	relmq__db db;         /* as the administrator, so every session of settings.mysql.user is a program's */
	char dir[256];        /* scratch: configuration, logs */
	char config[300];     /* path of the configuration    */
	const char *handler;  /* of the consumer, as JSON; NULL: sql, with BENCH_STATEMENT */
	const char *tier;     /* the queue's one retry delay, with which it holds keys; NULL: the defaults */
	const char *once_per; /* of the queue; NULL: the key is left out */
	const char *programs; /* the folder from which programs start; NULL: this build's */
	int64_t concurrency;  /* of the queue; 0: the key is left out */
	int64_t partitions;   /* the same */
	int64_t keys;         /* of the messages; at first BENCH_KEYS */
	bench_delay *delay;   /* NULL until the first far turn */
	bool batches;         /* the queue has batches, whatever its handler */
	bool far;             /* bench_configure() leads programs through `delay` */
	bool traced;          /* each message has a sampled traceparent */
	pid_t database, broker;
} bench;

/** A fresh database with the schema and bench_effect, a session on it, and a configuration
 *  file with one consumer queue. */
void bench_open(bench *b);
void bench_close(bench *b);
/** Rewrites the configuration file with the contents of the publisher section and the broker's port (0:
 *  bench_broker_port()). */
void bench_configure(bench *b, const char *publisher, int64_t amqp_port);
int64_t bench_broker_port(const bench *b);

/* --- database and broker --- */
void bench_sql(bench *b, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
int64_t bench_number(bench *b, const char *sql);
/** A number of SHOW GLOBAL STATUS. */
int64_t bench_status(bench *b, const char *name);
void bench_empty_tables(bench *b);
/** Recreates BENCH_QUEUE: as a plain quorum queue, or with everything that relmq declares. */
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
/** A number without a pattern. */
uint64_t bench_mix(uint64_t x);
/** One of b->keys keys, spread evenly and without a pattern. */
uint64_t bench_key_number(const bench *b, uint64_t n);
void bench_key(const bench *b, char key[16], uint64_t n);
/** The bare confirmed publisher, plain rabbitmq-c: `count` messages to BENCH_QUEUE, mandatory
 *  and persistent, at most publisher.window of them unconfirmed, of `size` bytes (BENCH_BODY or more). */
void bench_publish(bench *b, int64_t count, size_t size);
typedef struct bench_id {
	char text[RELMQ__UUID_SIZE];
} bench_id;
/** The same with these message ids; NULL: new ones, of version 7. */
void bench_publish_as(bench *b, int64_t count, size_t size, const bench_id *ids);
/** The same to another queue. */
void bench_publish_to(bench *b, const char *queue, int64_t count, size_t size, const bench_id *ids);

/* --- time and cost --- */
typedef struct bench_span {
	int64_t began_us;
	int64_t cpu_us[3]; /* of the program measured, the database, the broker */
	double seconds;
	int64_t count, peak_kib;
	bench_delayed delayed;
} bench_span;

/* The sum of several turns; zero at first. */
typedef struct bench_tally {
	double count, seconds, cpu_us[3];
	int64_t peak_kib;
	bench_delayed delayed;
	int turns;
	double rates[BENCH_ROUNDS_MAX];
} bench_tally;

/** User and system time of a process; 0 when there is none. */
int64_t bench_cpu_us(pid_t pid);
/** `pid`: the program measured; 0: not started yet. */
void bench_begin(const bench *b, bench_span *s, pid_t pid);
/** Sets the seconds and the processor time of each process since bench_begin(), and the program's peak memory. */
void bench_measure(const bench *b, bench_span *s, pid_t pid);
/** Like bench_measure(); also prints the rate and the processor time a message, which varies less on a busy machine. */
void bench_end(const bench *b, bench_span *s, pid_t pid, const char *what, int64_t count);
/** Adds a span that bench_end() has ended. */
void bench_add(bench_tally *t, const bench_span *s);
double bench_rate(const bench_tally *t);
/** Sorts the values. A busy neighbour spoils single rounds, so gains are medians of the rounds' ratios. */
double bench_median(double *values, int64_t count);
/** Wait until neither server has anything left to do, at most 20 s. */
void bench_wait_quiet(const bench *b);

/* --- programs of the build folder --- */
/** Starts a program with --config. Its output goes to a log in the scratch folder. */
pid_t bench_start(const bench *b, const char *name);
/** The same with these operands (NULL-ended). */
pid_t bench_launch(const bench *b, const char *name, char *const *args);
/** Starts any command (NULL-ended). `name` names its log. */
pid_t bench_spawn(const char *name, char *const *argv);
/** Ends the benchmark with the end of the program's log, and the line "NAME WHAT". */
_Noreturn void bench_fail(const char *name, const char *what);
/** The peak resident memory of a process, in KiB. */
int64_t bench_peak_kib(pid_t pid);
/** Ends the benchmark if the program has ended. */
void bench_check_alive(pid_t pid, const char *name);
/** SIGTERM, and wait for a clean end. */
void bench_stop(pid_t pid, const char *name);
/** SIGKILL, and wait for the end. */
void bench_kill(pid_t pid);
/** Waits for a program to end with status 0. Returns its peak resident memory, in KiB. */
int64_t bench_await(bench *b, pid_t pid, const char *name);
/** Runs a program that ends at once. True: its status was 0. */
bool bench_succeeds(const bench *b, const char *name, char *const *args);
/** bench_launch() and bench_await(). */
int64_t bench_run(bench *b, const char *name, char *const *args);

#endif
