/* spring.c - measures relmq-consumer beside a Spring AMQP listener (peers/spring), with the same messages, the same
 * slow service and as many calls at once. Prints a Markdown table.
 *
 * The first half of a turn warms the program up. The rate is measured from there until kill -9, after which a new
 * process handles the last eighth. */
#include <stdio.h>

#include "base/clock.h"
#include "rig/effects.h"
#include "rig/listener.h"
#include "rig/service.h"
#include "rig/turns.h"

enum { COUNT_DEFAULT = 64000, COUNT_MAX = 10000000, LOOK_MS = 300, TEXT_MAX = 700 };

typedef enum program { RELMQ, PLAIN, WITH_INBOX, PROGRAMS } program;
static const char *const TITLES[PROGRAMS] = { "relmq", "Spring", "Spring with an inbox" };
static const char *const PREFIXES[PROGRAMS] = { "relmq_", "spring_", "spring_inbox_" };

#define MEASURES(X)                                                                     \
	X(RATE, "per_s", 0, "messages a second")                                        \
	X(OWN_US, "own_us", 0, "CPU a message: consumer, us")                           \
	X(DATABASE_US, "database_us", 0, "database, us")                                \
	X(BROKER_US, "broker_us", 0, "broker, us")                                      \
	X(MOST_OPEN, "most_open", 0, "most calls at once")                              \
	X(REORDERED, "reordered", 1, "calls after a later one of their key, %")         \
	X(OVERLAPPED, "overlapped", 1, "calls while another of their key was open, %")  \
	X(SESSIONS, "sessions", 0, "database sessions")                                 \
	X(MEMORY, "rss_mib", 0, "peak resident memory, MiB")                            \
	X(DOUBLED, "doubled", 0, "kill -9: calls repeated")                             \
	X(LATE, "reordered_after_kill", 0, "then calls after a later one of their key") \
	X(RESTART, "restart_s", 1, "restart to the next answer, s")                     \
	X(REST, "rest_s", 1, "restart to the last answer, s")

#define AS_ENUM(id, name, decimals, title) id,
#define AS_ROW(id, name, decimals, title)  { name, decimals, title },
enum { MEASURES(AS_ENUM) ROWS };
static const struct {
	const char *name;
	int decimals;
	const char *title;
} TABLE[ROWS] = { MEASURES(AS_ROW) };

typedef struct turn {
	program program;
	int64_t count;
	bench_service *service;
	pid_t pid;
	const char *name; /* of the process */
	double figures[ROWS];
} turn;

static void start(const bench *b, turn *t)
{
	char url[TEXT_MAX], *inbox = t->program == WITH_INBOX ? "--inbox=true" : "--inbox=false";
	(void) snprintf(url, sizeof(url), "--url=%s", bench_service_url(t->service));
	t->name = t->program == RELMQ ? "relmq-consumer" : "java";
	t->pid = t->program == RELMQ ? bench_start(b, t->name)
	                             : bench_listener_start(b, "Listener", b->concurrency, url, inbox);
}

static bench_served await(bench *b, const turn *t, int64_t answered)
{
	return bench_service_await(b, t->service, t->pid, t->name, answered, 0);
}

/* The listeners need a queue without a single active consumer. */
static void refill(bench *b, const turn *t)
{
	bench_service_configure(b, t->service);
	bench_empty_tables(b);
	bench_sql(b, "TRUNCATE TABLE bench_inbox");
	bench_fresh_queue(b, t->program == RELMQ);
	bench_publish(b, t->count, BENCH_BODY);
	bench_wait_quiet(b);
}

static void measure_rate(bench *b, turn *t)
{
	bench_span span;
	start(b, t);
	bench_served from = await(b, t, t->count / 2);
	bench_begin(b, &span, t->pid);
	bench_served to = await(b, t, t->count * 7 / 8);
	double n = (double) (to.answered - from.answered);
	bench_end(b, &span, t->pid, TITLES[t->program], to.answered - from.answered);
	t->figures[RATE] = bench_served_rate(&from, &to);
	for (int i = 0; i < 3; i++)
		t->figures[OWN_US + i] = (double) span.cpu_us[i] / n;
	t->figures[MOST_OPEN] = (double) to.most_open;
	t->figures[REORDERED] = 100 * (double) (to.reordered - from.reordered) / n;
	t->figures[OVERLAPPED] = 100 * (double) (to.overlapped - from.overlapped) / n;
	t->figures[SESSIONS] = (double) to.most_sessions;
	t->figures[MEMORY] = (double) span.peak_kib / 1024;
	if (to.doubled != 0 || (t->program == RELMQ && to.reordered + to.overlapped != 0))
		bench_fail(t->name, "has repeated or reordered calls without any failure");
}

/* Repeated calls may still come after every message has had its answer. */
static void await_end(bench *b, const turn *t)
{
	if (t->program == RELMQ)
		bench_await_done(b, t->pid, t->count);
	do
		bench_pause_ms(LOOK_MS);
	while (bench_queue_depth(b) > 0 || bench_service_read(t->service).open > 0);
	if (t->program == WITH_INBOX && bench_number(b, "SELECT COUNT(*) FROM bench_inbox") != t->count)
		bench_fail(t->name, "has not written every id to its inbox");
}

static void measure_kill(bench *b, turn *t)
{
	bench_kill(t->pid);
	bench_served killed = bench_service_read(t->service);
	start(b, t);
	t->figures[RESTART] = (double) (await(b, t, killed.answered + 1).at_us - killed.at_us) / 1e6;
	t->figures[REST] = (double) (await(b, t, t->count).at_us - killed.at_us) / 1e6;
	await_end(b, t);
	bench_kill(t->pid);
	bench_served end = bench_service_read(t->service);
	t->figures[DOUBLED] = (double) end.doubled;
	t->figures[LATE] = (double) (end.reordered - killed.reordered);
}

static void report(double figures[PROGRAMS][ROWS][BENCH_ROUNDS_MAX], int64_t rounds)
{
	(void) printf("| Measure | %s | %s | %s |\n|---|--:|--:|--:|\n", TITLES[0], TITLES[1], TITLES[2]);
	for (int row = 0; row < ROWS; row++) {
		(void) printf("| %s |", TABLE[row].title);
		for (program p = 0; p < PROGRAMS; p++)
			(void) printf(" %.*f |", TABLE[row].decimals, bench_median(figures[p][row], rounds));
		(void) puts("");
	}
	for (program p = 0; p < PROGRAMS; p++)
		for (int row = 0; row < ROWS; row++)
			bench_print(
			    PREFIXES[p], TABLE[row].name, TABLE[row].decimals, bench_median(figures[p][row], rounds));
	bench_print_end();
}

int main(int argc, char **argv)
{
	static double figures[PROGRAMS][ROWS][BENCH_ROUNDS_MAX];
	bench b;
	bool good = true;
	int64_t rounds = bench_rounds(&argc, argv, 1);
	int64_t calls = bench_option(&argc, argv, "--concurrency", BENCH_CALLS, BENCH_KEYS);
	int64_t count = bench_operand(argc, argv, 1, COUNT_DEFAULT, COUNT_MAX);
	if (calls == 0 || count < 16 * calls)
		bench_die("--concurrency must be 1 or more, and MESSAGES at least 16 times that");
	bench_open(&b);
	b.concurrency = calls;
	bench_listener_install(&b);
	for (int64_t i = 0; i < rounds * PROGRAMS; i++) {
		int64_t round = i / PROGRAMS;
		turn t = { (program) ((i + round) % PROGRAMS), count, .service = bench_service_open(&b, count) };
		refill(&b, &t);
		measure_rate(&b, &t);
		measure_kill(&b, &t);
		bench_service_close(&b, t.service);
		good &= t.program != RELMQ || (t.figures[LATE] == 0 && t.figures[DOUBLED] <= (double) calls);
		for (int row = 0; row < ROWS; row++)
			figures[t.program][row][round] = t.figures[row];
	}
	bench_close(&b);
	report(figures, rounds);
	if (!good)
		bench_say("after the kill, relmq reordered calls, or repeated more than were open");
	return good ? 0 : 1;
}
