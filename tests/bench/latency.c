/* latency.c - measures the time from commit to effect at a steady rate, through relmq/outbox.h, relmq-publisher and
 * relmq-consumer with an sql handler. --confirm measures up to the broker's confirm, without a consumer.
 * --doorbell runs the relay with publisher.doorbell too, in turns with the polling one.
 *
 * A message's time begins just before its COMMIT is sent and ends with NOW(6) of the handler's statement. So the
 * writer's COMMIT is included in place of the handler's, which no clock of the database shows. A tap between broker and
 * relay times the confirm, because the relay settles rows later, in batches. All times come from one machine's
 * clock. */
#include <stdatomic.h>
#include <stdlib.h>
#include <time.h>

#include <relmq/outbox.h>

#include "base/clock.h"
#include "mq/topology.h"
#include "rig/tap.h"
#include "rig/turns.h"

enum {
	RATE_DEFAULT = 500,
	RATE_MAX = 10000,
	SECONDS_DEFAULT = 20,
	SECONDS_MAX = 3600,
	READY_MS = 30000,
	ARRIVE_MS = 30000,
	LOCK_WAIT_S = 10
};

typedef struct sample {
	int64_t committing_us, committed_us; /* of the wall clock */
	int64_t end_us;                      /* of the effect, or of the confirm; 0: none */
} sample;

/* The confirms that the tap saw. Until the tap ends, main reads only the count. */
typedef struct confirms {
	sample *samples;
	uint64_t count;
	int64_t doubled;
	_Atomic int64_t seen;
} confirms;

static bool ready(bench *b, relmq__conn *mq, bool consumer)
{
	relmq__error err;
	relmq__queue_info info = { 0 };
	if (relmq__queue_inspect(mq, BENCH_QUEUE, &info, &err) != RELMQ_OK)
		bench_die("%s", err.text);
	return (!consumer || info.consumers > 0) &&
	    bench_number(b, "SELECT COUNT(*) FROM outbox_lease WHERE expires_at > NOW(6)") == RELMQ__SHARDS;
}

static bool doorbell_works(bench *b)
{
	return bench_number(b, "SELECT COUNT(*) FROM outbox_relay WHERE report LIKE '%\"doorbell\":1%'") > 0;
}

static void await_ready(bench *b, bool consumer, bool doorbell)
{
	relmq__conn mq;
	int64_t end = relmq__now_ms() + READY_MS;
	bench_connect(b, &mq, "bench");
	while (!ready(b, &mq, consumer) || (doorbell && !doorbell_works(b))) {
		if (relmq__now_ms() > end)
			bench_die("the programs are not ready: see their logs");
		bench_pause_ms(20);
	}
	relmq__conn_close(&mq, true);
}

static void write_one(bench *b, relmq_outbox *outbox, uint64_t n, sample *s)
{
	relmq_error err;
	char body[BENCH_BODY];
	char key[16];
	relmq_msg m = RELMQ_MSG_INIT;
	bench_body(body, n);
	bench_key(b, key, n);
	m.routing_key = BENCH_QUEUE;
	m.business_key = key;
	m.body = body;
	m.body_len = sizeof(body);
	bench_sql(b, "START TRANSACTION");
	if (relmq_outbox_add(outbox, &m, NULL, &err) != RELMQ_OK)
		bench_die("%s", err.text);
	s->committing_us = bench_wall_us();
	bench_sql(b, "COMMIT");
	s->committed_us = bench_wall_us();
}

/* Writes on a fixed schedule, however long the previous write took. */
static void write_all(bench *b, sample *samples, int64_t count, int64_t rate)
{
	relmq_error err;
	relmq_outbox *outbox = NULL;
	if (relmq_outbox_open(&outbox, b->db.mysql, NULL, &err) != RELMQ_OK)
		bench_die("%s", err.text);
	int64_t began = relmq__now_us();
	for (int64_t i = 0; i < count; i++) {
		int64_t due = began + i * 1000000 / rate;
		struct timespec at = { due / 1000000, due % 1000000 * 1000 };
		(void) clock_nanosleep(CLOCK_MONOTONIC, TIMER_ABSTIME, &at, NULL);
		write_one(b, outbox, (uint64_t) i, &samples[i]);
	}
	bench_say("%lld transactions in %.2f s", (long long) count, (double) (relmq__now_us() - began) / 1e6);
	relmq_outbox_close(outbox);
}

static void await_effects(bench *b, int64_t count)
{
	int64_t end = relmq__now_ms() + ARRIVE_MS;
	while (bench_number(b, "SELECT COUNT(*) FROM bench_effect") < count && relmq__now_ms() < end)
		bench_pause_ms(50);
}

/* Returns the number of duplicate effects. */
static int64_t read_effects(bench *b, sample *samples, int64_t count)
{
	static const char sql[] = "SELECT n, CAST(UNIX_TIMESTAMP(at) * 1000000 AS UNSIGNED)"
	                          " FROM bench_effect";
	relmq__error err;
	MYSQL_RES *res;
	int64_t again = 0;
	if (relmq__db_askf(&b->db, &res, &err, "%s", sql) != RELMQ_OK)
		bench_die("%s", err.text);
	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;) {
		int64_t n = strtoll(row[0], NULL, 10);
		if (n >= count)
			bench_die("an effect of no message: %lld", (long long) n);
		again += samples[n].end_us != 0;
		samples[n].end_us = strtoll(row[1], NULL, 10);
	}
	mysql_free_result(res);
	return again;
}

static int by_value(const void *a, const void *b)
{
	int64_t x = *(const int64_t *) a;
	int64_t y = *(const int64_t *) b;
	return x < y ? -1 : x > y;
}

static double percentile_ms(const int64_t *sorted_us, int64_t count, int percent)
{
	int64_t rank = (count - 1) * percent / 100;
	return count > 0 ? (double) sorted_us[rank] / 1000 : 0;
}

/* The figures of one side, for each round. */
typedef struct figures {
	double p50_ms[BENCH_ROUNDS_MAX], p99_ms[BENCH_ROUNDS_MAX];
	int64_t rounds, lost, doubled;
} figures;

static void note(figures *f, const sample *samples, int64_t count, int64_t doubled)
{
	int64_t *took = bench_alloc((size_t) count, sizeof(*took));
	int64_t *commit = bench_alloc((size_t) count, sizeof(*commit));
	int64_t n = 0;
	for (int64_t i = 0; i < count; i++) {
		if (samples[i].end_us == 0)
			continue;
		commit[n] = samples[i].committed_us - samples[i].committing_us;
		took[n++] = samples[i].end_us - samples[i].committing_us;
	}
	qsort(took, (size_t) n, sizeof(*took), by_value);
	qsort(commit, (size_t) n, sizeof(*commit), by_value);
	bench_say("of that the writer's COMMIT: median %.2f ms, 99th percentile %.2f ms; slowest"
	          " message %.2f ms; what came twice: %lld",
	    percentile_ms(commit, n, 50), percentile_ms(commit, n, 99), percentile_ms(took, n, 100),
	    (long long) doubled);
	f->p50_ms[f->rounds] = percentile_ms(took, n, 50);
	f->p99_ms[f->rounds++] = percentile_ms(took, n, 99);
	f->lost += count - n;
	f->doubled += doubled;
	free(took);
	free(commit);
}

static void on_confirm(void *arg, uint64_t n, int64_t wall_us)
{
	confirms *c = arg;
	if (n >= c->count)
		bench_die("a confirm of no message: %llu", (unsigned long long) n);
	c->doubled += c->samples[n].end_us != 0;
	c->samples[n].end_us = wall_us;
	c->seen++;
}

static int64_t to_effect(bench *b, const char *keys, sample *samples, int64_t count, int64_t rate, bench_tally *sum)
{
	bench_span span;
	bench_configure(b, keys, 0);
	bench_fresh_queue(b, true);
	pid_t publisher = bench_start(b, "relmq-publisher");
	pid_t consumer = bench_start(b, "relmq-consumer");
	await_ready(b, true, keys[0] != '\0');
	bench_begin(b, &span, publisher);
	write_all(b, samples, count, rate);
	await_effects(b, count);
	bench_end(b, &span, publisher, "publisher", count);
	bench_add(sum, &span);
	bench_stop(publisher, "relmq-publisher");
	bench_stop(consumer, "relmq-consumer");
	return read_effects(b, samples, count);
}

static int64_t to_confirm(bench *b, const char *keys, sample *samples, int64_t count, int64_t rate, bench_tally *sum)
{
	bench_span span;
	confirms c = { .samples = samples, .count = (uint64_t) count };
	bench_fresh_queue(b, false);
	bench_tap *tap = bench_tap_open(b, c.count, on_confirm, &c);
	bench_configure(b, keys, bench_tap_port(tap));
	pid_t publisher = bench_start(b, "relmq-publisher");
	await_ready(b, false, keys[0] != '\0');
	bench_begin(b, &span, publisher);
	write_all(b, samples, count, rate);
	int64_t end = relmq__now_ms() + ARRIVE_MS;
	while (c.seen < count && relmq__now_ms() < end)
		bench_pause_ms(50);
	bench_end(b, &span, publisher, "publisher", count);
	bench_add(sum, &span);
	bench_stop(publisher, "relmq-publisher");
	bench_tap_close(tap);
	return c.doubled;
}

typedef struct job {
	bool confirm;
	const char *keys; /* of the section publisher */
	int64_t count, rate;
	figures sides[BENCH_SIDES];
} job;

static void run(bench *b, bench_series *s, bench_side side)
{
	job *j = s->arg;
	sample *samples = bench_alloc((size_t) j->count, sizeof(*samples));
	bench_empty_tables(b);
	int64_t doubled =
	    (j->confirm ? to_confirm : to_effect)(b, j->keys, samples, j->count, j->rate, &s->sides[side]);
	note(&j->sides[side], samples, j->count, doubled);
	free(samples);
}

/* Returns the number of messages that were lost or came twice. */
static int64_t report(job *j, const bench_series *s, figures *bell)
{
	double p50_ms[BENCH_SIDES] = { 0 };
	int64_t lost = bell->lost, doubled = bell->doubled;
	for (bench_side side = 0; side < BENCH_SIDES; side++) {
		figures *f = &j->sides[side];
		if (f->rounds == 0)
			continue;
		p50_ms[side] = bench_median(f->p50_ms, f->rounds);
		bench_print(BENCH_PREFIXES[side], "p50_ms", 2, p50_ms[side]);
		bench_print(BENCH_PREFIXES[side], "p99_ms", 2, bench_median(f->p99_ms, f->rounds));
		if (side & BENCH_FAR) {
			bench_print(BENCH_PREFIXES[side], "p50_ratio", 3, p50_ms[side] / p50_ms[side & BENCH_OTHER]);
			bench_print_delay(BENCH_PREFIXES[side], &s->sides[side]);
		}
		lost += f->lost;
		doubled += f->doubled;
	}
	if (bell->rounds > 0) {
		double bell_ms = bench_median(bell->p50_ms, bell->rounds);
		bench_print("doorbell_", "p50_ms", 2, bell_ms);
		bench_print("doorbell_", "p99_ms", 2, bench_median(bell->p99_ms, bell->rounds));
		bench_print("doorbell_", "p50_ratio", 3, bell_ms / p50_ms[BENCH_OWN]);
	}
	bench_print("", "lost", 0, (double) lost);
	bench_print_end();
	return lost + doubled;
}

int main(int argc, char **argv)
{
	bench b;
	job j = { .confirm = bench_flag(&argc, argv, "--confirm"), .keys = "" };
	bool doorbell = bench_flag(&argc, argv, "--doorbell");
	bench_series series = { .turn = run, .arg = &j };
	bench_plan plan = bench_read_plan(&argc, argv, 1);
	j.rate = bench_operand(argc, argv, 1, RATE_DEFAULT, RATE_MAX);
	j.count = j.rate * bench_operand(argc, argv, 2, SECONDS_DEFAULT, SECONDS_MAX);
	job bell = j;
	bell.keys = "\"doorbell\":true";
	bench_series bell_series = { .turn = run, .arg = &bell };
	bench_open(&b);
	if (doorbell)
		bench_sql(&b, "GRANT REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO %s", b.settings.mysql.user);
	for (int round = 0; round < plan.rounds; round++) {
		if (doorbell && round % 2 != 0)
			run(&b, &bell_series, BENCH_OWN);
		bench_round(&b, &plan, &series);
		if (doorbell && round % 2 == 0)
			run(&b, &bell_series, BENCH_OWN);
	}
	bench_close(&b);
	return report(&j, &series, &bell.sides[BENCH_OWN]) == 0 ? 0 : 1;
}
