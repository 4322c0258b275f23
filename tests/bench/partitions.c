/* partitions.c - measures a queue with 8 partitions beside a queue without any.
 *
 * By default: how the rate grows with the processes, each with one worker and a handler that takes 10 ms. A turn begins
 * when each partition is with its owner, and lasts from the first effect to the last. The partition with the most
 * messages ends last, so the steady rate covers only the middle half of the messages.
 * --kill: the longest time from commit to effect after kill -9 of a process, and of the process that routes.
 * --router: the rate of the router alone; the rate of a quick handler; the time from commit to effect. */
#include <stdio.h>

#include "base/clock.h"
#include "mq/topology.h"
#include "records/queues/ladder_names.h"
#include "rig/effects.h"
#include "rig/turns.h"

enum {
	PARTITIONS = 8,
	EACH_DEFAULT = 500, /* messages for each process */
	BACKLOG_DEFAULT = 30000,
	COUNT_MAX = 60000, /* that the partitions have room for */
	WARM_UP = 64,
	READY_MS = 60000,
	LOOK_MS = 10,
	KILL_PROCESSES = 4,
	KILL_RATE = 100,
	KILL_S = 7, /* until the others have shared the dead process's partitions anew */
	LATENCY_RATE = 500,
	LATENCY_S = 3
};

#define CONSUMER  "relmq-consumer"
#define RELAY     "relmq-publisher"
#define SLOW      "{\"kind\":\"sql\",\"statements\":[\"DO SLEEP(0.01)\",\"" BENCH_STATEMENT "\"]}"
#define AT_US     "CAST(UNIX_TIMESTAMP(at) * 1000000 AS SIGNED)"
#define SET(name) "JSON_EXTRACT(report, '$.partitions." name "')"

typedef struct group {
	pid_t pids[PARTITIONS]; /* 0: killed */
	int count;
} group;

/* --- the processes --------------------------------------------------------------------------- */

static void make_queue(bench *b, int64_t partitions, const char *handler)
{
	relmq__conn mq;
	char name[RELMQ__QUEUE_NAME_SIZE];
	bench_connect(b, &mq, "bench");
	for (unsigned i = 0; i < PARTITIONS; i++) {
		relmq__partition_name(name, BENCH_QUEUE, i);
		(void) amqp_queue_delete(mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(name), 0, 0);
	}
	relmq__conn_close(&mq, true);
	bench_empty_tables(b);
	bench_sql(b, "DELETE FROM relmq_layout");
	bench_sql(b, "DELETE FROM relmq_consumer");
	b->partitions = partitions;
	b->handler = handler;
	bench_configure(b, "", 0);
	bench_fresh_queue(b, true);
}

/* An owner takes a partition over from its backup only when messages come. */
static bool is_shared(bench *b, const group *g)
{
	static const char sql[] = "SELECT COUNT(*) * (SUM(JSON_LENGTH(" SET(
	    "owned") ")) = 8) FROM relmq_consumer"
	             " WHERE JSON_LENGTH(" SET("owned") ") > 0 AND " SET("owned") " = " SET("active");
	return b->partitions == 1 || bench_number(b, sql) == g->count;
}

static group start(bench *b, int processes)
{
	group g = { .count = processes };
	int64_t sent = 0, end_ms = relmq__now_ms() + READY_MS;
	for (int i = 0; i < g.count; i++)
		g.pids[i] = bench_start(b, CONSUMER);
	do {
		if (relmq__now_ms() > end_ms)
			bench_fail(CONSUMER, "has not shared the partitions within a minute");
		bench_publish(b, WARM_UP, BENCH_BODY);
		sent += WARM_UP;
		(void) bench_await_effects(b, g.pids[0], 0, sent, 0);
		bench_pause_ms(10 * LOOK_MS);
	} while (!is_shared(b, &g));
	bench_sql(b, "TRUNCATE TABLE bench_effect");
	return g;
}

static void stop(const group *g)
{
	for (int i = 0; i < g->count; i++)
		if (g->pids[i] != 0)
			bench_stop(g->pids[i], CONSUMER);
}

/* The value that `percent` of the effects do not exceed. */
static double percentile(bench *b, const char *value, const char *which, int percent)
{
	char sql[512];
	(void) snprintf(sql, sizeof(sql), "SELECT COUNT(*) FROM bench_effect WHERE %s", which);
	long long rank = (bench_number(b, sql) - 1) * percent / 100;
	(void) snprintf(
	    sql, sizeof(sql), "SELECT %s FROM bench_effect WHERE %s ORDER BY 1 LIMIT %lld, 1", value, which, rank);
	return (double) bench_number(b, sql);
}

/* --- more processes -------------------------------------------------------------------------- */

typedef struct rates {
	double whole, steady;
} rates;

static rates share(bench *b, int64_t partitions, int processes, int64_t count)
{
	bench_span span;
	make_queue(b, partitions, SLOW);
	group g = start(b, processes);
	bench_begin(b, &span, g.pids[0]);
	bench_publish(b, count, BENCH_BODY);
	(void) bench_await_effects(b, g.pids[0], 0, count, 0);
	bench_end(b, &span, g.pids[0], "the first process", count);
	stop(&g);
	bench_check_effects(b, count);
	double all_us = percentile(b, AT_US, "TRUE", 100) - percentile(b, AT_US, "TRUE", 0);
	double half_us = percentile(b, AT_US, "TRUE", 75) - percentile(b, AT_US, "TRUE", 25);
	rates r = { (double) (count - 1) * 1e6 / all_us, (double) count / 2 * 1e6 / half_us };
	bench_say("%d processes, %lld partitions: %.0f/s, steady %.0f/s", processes, (long long) partitions, r.whole,
	    r.steady);
	return r;
}

static void measure_processes(bench *b, int64_t each)
{
	char prefix[32];
	b->settings.consumer.workers = 1;
	rates plain = share(b, 1, 1, each / 2 + 2);
	bench_print("", "plain_per_s", 1, plain.whole);
	for (int n = 1; n <= PARTITIONS; n *= 2) {
		rates r = share(b, PARTITIONS, n, n == 1 ? each / 2 + 2 : n * each);
		(void) snprintf(prefix, sizeof(prefix), "processes_%d_", n);
		bench_print(prefix, "per_s", 1, r.whole);
		bench_print(prefix, "ratio", 3, r.whole / plain.whole / n);
		bench_print(prefix, "steady_ratio", 3, r.steady / plain.steady / n);
	}
}

/* --- from commit to effect ------------------------------------------------------------------- */

#define TOOK_US AT_US " - CAST(n AS SIGNED)"

static pid_t start_relay(bench *b)
{
	pid_t pid = bench_start(b, RELAY);
	int64_t end_ms = relmq__now_ms() + READY_MS;
	while (bench_number(b, "SELECT COUNT(*) FROM outbox_lease WHERE expires_at > NOW(6)") < RELMQ__SHARDS) {
		if (relmq__now_ms() > end_ms)
			bench_fail(RELAY, "has not taken all shards within a minute");
		bench_pause_ms(LOOK_MS);
	}
	return pid;
}

/* Commits messages on a fixed schedule. The number of each is the time just before its commit. */
static int64_t write_for(bench *b, int64_t rate, int64_t seconds)
{
	char body[BENCH_BODY], key[16];
	int64_t began_ms = relmq__now_ms();
	for (int64_t i = 0; i < rate * seconds; i++) {
		int64_t early_ms = began_ms + i * 1000 / rate - relmq__now_ms();
		if (early_ms > 0)
			bench_pause_ms((int) early_ms);
		uint64_t n = (uint64_t) bench_wall_us();
		bench_body(body, n);
		bench_key(b, key, n);
		bench_sql(b,
		    "INSERT INTO message_outbox (routing_key, business_key, payload)"
		    " VALUES ('" BENCH_QUEUE "', '%s', '%.*s')",
		    key, BENCH_BODY, body);
	}
	return rate * seconds;
}

static void kill_one(bench *b, group *g, bool router)
{
	pid_t routes = (pid_t) bench_number(b,
	    "SELECT JSON_EXTRACT(report, '$.pid') FROM relmq_consumer"
	    " WHERE expires_at > UTC_TIMESTAMP(6) AND report LIKE '%\"routes\":true%'");
	for (int i = 0; i < g->count; i++) {
		if (g->pids[i] != 0 && (g->pids[i] == routes) == router) {
			bench_kill(g->pids[i]);
			g->pids[i] = 0;
			return;
		}
	}
	bench_die("no consumer reports that it routes");
}

static void measure_kills(bench *b)
{
	static const char *const names[] = { "before_", "kill_", "router_kill_" };
	char which[3][64];
	int64_t count = 0;
	b->settings.consumer.workers = 1;
	make_queue(b, PARTITIONS, SLOW);
	group g = start(b, KILL_PROCESSES);
	pid_t relay = start_relay(b);
	for (int i = 0; i < 3; i++) {
		long long from_us = bench_wall_us();
		count += write_for(b, KILL_RATE, 1);
		if (i > 0) {
			kill_one(b, &g, i == 2);
			count += write_for(b, KILL_RATE, KILL_S);
		}
		(void) snprintf(
		    which[i], sizeof(which[i]), "n BETWEEN %lld AND %lld", from_us, (long long) bench_wall_us());
	}
	(void) bench_await_effects(b, relay, relay, count, 0);
	bench_stop(relay, RELAY);
	stop(&g);
	bench_check_effects(b, count);
	for (int i = 0; i < 3; i++)
		bench_print(names[i], "longest_ms", 0, percentile(b, TOOK_US, which[i], 100) / 1000);
}

/* --- the router ------------------------------------------------------------------------------ */

/* Leaves the queue with its layout, a backlog and no consumer. */
static void fill(bench *b, int64_t partitions, const char *handler, int64_t count)
{
	make_queue(b, partitions, handler);
	group g = start(b, 1);
	stop(&g);
	bench_publish(b, count, BENCH_BODY);
	bench_wait_quiet(b);
}

/* Returns the number of messages that are left. */
static int64_t await_depth(relmq__conn *mq, pid_t pid, int64_t most)
{
	relmq__error err;
	relmq__queue_info info = { 0 };
	for (int64_t end_ms = relmq__now_ms() + READY_MS; relmq__now_ms() < end_ms; bench_pause_ms(LOOK_MS)) {
		bench_check_alive(pid, CONSUMER);
		if (relmq__queue_inspect(mq, BENCH_QUEUE, &info, &err) != RELMQ_OK)
			bench_die("%s", err.text);
		if (info.ready <= most)
			return info.ready;
	}
	bench_fail(CONSUMER, "has not routed the backlog within a minute");
}

/* The handler is so slow that it takes next to nothing from the router. */
static void route(bench *b, int64_t count, bench_tally *sum)
{
	bench_span span;
	relmq__conn mq;
	fill(b, PARTITIONS, SLOW, count);
	bench_connect(b, &mq, "bench");
	pid_t pid = bench_start(b, CONSUMER);
	int64_t left = await_depth(&mq, pid, count * 9 / 10);
	bench_begin(b, &span, pid);
	left -= await_depth(&mq, pid, 0);
	bench_end(b, &span, pid, "router", left);
	bench_add(sum, &span);
	bench_kill(pid);
	relmq__conn_close(&mq, true);
}

typedef struct side {
	int64_t partitions;
	const char *name, *prefix;
	bench_tally backlog;
	double p50_ms[BENCH_ROUNDS_MAX], p99_ms[BENCH_ROUNDS_MAX];
} side;

static void run_side(bench *b, side *s, int64_t count)
{
	int round = s->backlog.turns;
	fill(b, s->partitions, NULL, count);
	bench_handle(b, s->name, count, 0, &s->backlog);
	bench_sql(b, "TRUNCATE TABLE bench_effect");
	group g = start(b, 1);
	pid_t relay = start_relay(b);
	int64_t written = write_for(b, LATENCY_RATE, LATENCY_S);
	(void) bench_await_effects(b, g.pids[0], relay, written, 0);
	bench_stop(relay, RELAY);
	stop(&g);
	bench_check_effects(b, written);
	s->p50_ms[round] = percentile(b, TOOK_US, "TRUE", 50) / 1000;
	s->p99_ms[round] = percentile(b, TOOK_US, "TRUE", 99) / 1000;
}

static void measure_router(bench *b, int64_t count, int64_t rounds)
{
	bench_tally router = { 0 };
	side sides[] = { { .partitions = 1, .name = "no partitions", .prefix = "plain_" },
		{ .partitions = PARTITIONS, .name = "partitions", .prefix = "partitions_" } };
	for (int round = 0; round < rounds; round++) {
		route(b, count, &router);
		run_side(b, &sides[round % 2], count);
		run_side(b, &sides[1 - round % 2], count);
	}
	bench_print_rate("router_per_s", &router);
	for (int i = 0; i < 2; i++) {
		bench_print(sides[i].prefix, "per_s", 0, bench_rate(&sides[i].backlog));
		bench_print(sides[i].prefix, "p50_ms", 2, bench_median(sides[i].p50_ms, rounds));
		bench_print(sides[i].prefix, "p99_ms", 2, bench_median(sides[i].p99_ms, rounds));
	}
	bench_print("", "ratio", 3, bench_median_ratio(&sides[1].backlog, &sides[0].backlog));
}

int main(int argc, char **argv)
{
	bench b;
	bool kills = bench_flag(&argc, argv, "--kill"), router = bench_flag(&argc, argv, "--router");
	int64_t rounds = bench_rounds(&argc, argv, 1);
	int64_t prefetch = bench_option(&argc, argv, "--prefetch", 0, UINT16_MAX);
	int64_t count = bench_operand(argc, argv, 1, router ? BACKLOG_DEFAULT : EACH_DEFAULT, COUNT_MAX);
	bench_open(&b);
	b.settings.consumer.prefetch = prefetch;
	if (kills)
		measure_kills(&b);
	else if (router)
		measure_router(&b, count, rounds);
	else
		measure_processes(&b, count);
	bench_close(&b);
	bench_print_end();
	return 0;
}
