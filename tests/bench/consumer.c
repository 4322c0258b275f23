/* consumer.c - measures the rate of relmq-consumer (sql handler, one INSERT) beside a bare consumer. The bare consumer
 * has the same prefetch, acknowledges many messages at once, and does nothing else.
 *
 * The consumer's time runs from the start of its process until the last message is marked as done. The variants take
 * turns; rates and ratio cover all rounds. --large measures memory instead, while large messages wait for a slow
 * handler. */
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "base/clock.h"
#include "rig/baseline.h"
#include "rig/bench.h"

enum {
	COUNT_DEFAULT = 100000,
	COUNT_MAX = 10000000,
	PREFETCH_MAX = 2000,
	LOOK_MS = 5,
	ANSWER_S = 30,
	STANDSTILL_MS = 60000,
	BASELINE_PART = 20, /* of the messages */
	LARGE_COUNT = 300000,
	LARGE_BYTES = 20000,
	LARGE_S = 30
};

#define PLUGIN "{\"kind\":\"plugin\",\"path\":\"" RELMQ_BENCH_PLUGIN "\"}"
#define EXEC                                                                                          \
	"{\"kind\":\"exec\",\"command\":[\"python3\",\"" RELMQ_SOURCE_DIR "/examples/exec/sink.py\"," \
	"\"%s/sink.db\"]}"
#define SLOW "{\"kind\":\"sql\",\"statements\":[\"DO SLEEP(0.02)\",\"" BENCH_STATEMENT "\"]}"

/* The prefetch of relmq-consumer. */
static uint16_t prefetch(const bench *b)
{
	const relmq__consumer_settings *s = &b->settings.consumer;
	return (uint16_t) (s->prefetch != 0 ? s->prefetch : 2 * s->workers * s->batch_max);
}

static void refill(bench *b, int64_t count)
{
	bench_empty_tables(b);
	bench_fresh_queue(b, true);
	bench_publish(b, count, BENCH_BODY);
	bench_wait_quiet(b);
}

static void take(amqp_connection_state_t state, int64_t count, int64_t ack_every)
{
	for (int64_t n = 1; n <= count; n++) {
		amqp_envelope_t message;
		struct timeval wait = { ANSWER_S, 0 };
		amqp_maybe_release_buffers(state);
		amqp_rpc_reply_t reply = amqp_consume_message(state, &message, &wait, 0);
		if (reply.reply_type != AMQP_RESPONSE_NORMAL)
			bench_die("consume: no message, after %lld", (long long) n - 1);
		uint64_t tag = message.delivery_tag;
		amqp_destroy_envelope(&message);
		if ((n % ack_every == 0 || n == count) &&
		    amqp_basic_ack(state, RELMQ__CHANNEL, tag, 1) != AMQP_STATUS_OK)
			bench_die("ack failed");
	}
}

static double run_bare(bench *b, int64_t count)
{
	bench_span span;
	relmq__conn conn;
	refill(b, count);
	bench_begin(b, &span, getpid());
	bench_consume(b, &conn, prefetch(b));
	take(conn.state, count, b->settings.consumer.batch_max);
	bench_end(b, &span, getpid(), "bare", count);
	relmq__conn_close(&conn, true);
	return span.seconds;
}

static double run_baseline(bench *b, int64_t count)
{
	bench_span span;
	refill(b, count);
	bench_begin(b, &span, getpid());
	bench_baseline_consumer(b, count);
	bench_end(b, &span, getpid(), "one transaction a message", count);
	return span.seconds;
}

/* --- relmq-consumer ---------------------------------------------------------------------- */

typedef struct kind {
	const char *name, *handler, *programs;
	bool wanted, elsewhere;       /* its effects are not in bench_effect */
	double seconds, last_seconds; /* of all rounds, and of the last */
	int64_t peak_kib;
} kind;

/* Reads the highest number first, which costs one index entry. Counts rows only when that number is high enough. */
static bool all_done(bench *b, const kind *k, int64_t count)
{
	static const char done[] = "SELECT COUNT(*) FROM message_inbox WHERE state = 1";
	if (k->elsewhere)
		return bench_queue_depth(b) == 0 && bench_number(b, done) >= count;
	return bench_number(b, "SELECT MAX(id) FROM bench_effect") >= count && bench_number(b, done) >= count;
}

static void run_kind(bench *b, kind *k, int64_t count)
{
	bench_span span;
	refill(b, count);
	b->handler = k->handler;
	bench_configure(b, "", 0);
	bench_begin(b, &span, 0);
	b->programs = k->programs;
	pid_t pid = bench_start(b, "relmq-consumer");
	b->programs = NULL;
	do {
		bench_pause_ms(k->elsewhere ? 10 * LOOK_MS : LOOK_MS);
		bench_check_alive(pid, "relmq-consumer");
	} while (!all_done(b, k, count));
	bench_end(b, &span, pid, k->name, count);
	int64_t kib = bench_peak_kib(pid);
	k->peak_kib = kib > k->peak_kib ? kib : k->peak_kib;
	bench_stop(pid, "relmq-consumer");
	if (!k->elsewhere && bench_number(b, "SELECT COUNT(DISTINCT n) FROM bench_effect") != count)
		bench_die("an effect is missing or came twice");
	k->seconds += span.seconds;
	k->last_seconds = span.seconds;
}

/* --- memory -------------------------------------------------------------------------------- */

static int report_large(bench *b, int64_t count)
{
	bench_fresh_queue(b, true);
	b->handler = SLOW;
	bench_configure(b, "", 0);
	bench_publish(b, count, LARGE_BYTES);
	pid_t pid = bench_start(b, "relmq-consumer");
	int64_t end = relmq__now_ms() + INT64_C(1000) * LARGE_S;
	while (relmq__now_ms() < end) {
		bench_pause_ms(1000);
		bench_check_alive(pid, "relmq-consumer");
		(void) bench_number(b, "SELECT 1"); /* keeps the session alive */
	}
	int64_t done = bench_number(b, "SELECT COUNT(*) FROM bench_effect");
	int64_t kib = bench_peak_kib(pid);
	bench_stop(pid, "relmq-consumer");
	(void) printf("{\"waiting\":%lld,\"bytes\":%d,\"done\":%lld,\"rss_kib\":%lld}\n", (long long) count,
	    LARGE_BYTES, (long long) done, (long long) kib);
	return done > 0 ? 0 : 1;
}

/* --- the answer ------------------------------------------------------------------------------ */

static double rate(int64_t count, double seconds)
{
	return (double) count / seconds;
}

/* `count` and the seconds are sums over all rounds. */
static void report(int64_t count, double bare, double baseline, double gain, const kind *kinds, size_t n)
{
	double sql = rate(count, kinds[0].seconds);
	(void) printf("{\"bare_per_s\":%.0f,\"consumer_per_s\":%.0f,\"ratio\":%.3f,\"rss_kib\":%lld", rate(count, bare),
	    sql, bare / kinds[0].seconds, (long long) kinds[0].peak_kib);
	for (size_t i = 1; i < n; i++)
		if (kinds[i].wanted)
			(void) printf(",\"%s_per_s\":%.0f", kinds[i].name, rate(count, kinds[i].seconds));
	if (gain > 0)
		(void) printf(",\"gain\":%.3f", gain);
	if (baseline > 0)
		(void) printf(",\"baseline_per_s\":%.0f,\"times\":%.1f", rate(count / BASELINE_PART, baseline),
		    sql / rate(count / BASELINE_PART, baseline));
	(void) printf("}\n");
}

int main(int argc, char **argv)
{
	bench b;
	char exec[600];
	double bare = 0, baseline = 0, gains[BENCH_ROUNDS_MAX];
	bool large = bench_flag(&argc, argv, "--large");
	bool singly = bench_flag(&argc, argv, "--baseline");
	int64_t rounds = bench_option(&argc, argv, "--rounds", BENCH_ROUNDS, BENCH_ROUNDS_MAX);
	int64_t asked_prefetch = bench_option(&argc, argv, "--prefetch", 0, PREFETCH_MAX);
	const char *against = bench_text_option(&argc, argv, "--against");
	kind kinds[] = {
		{ .name = "sql", .wanted = true },
		{ .name = "against", .programs = against, .wanted = against != NULL },
		{ .name = "plugin", .handler = PLUGIN, .wanted = bench_flag(&argc, argv, "--plugin") },
		{ .name = "exec", .handler = exec, .wanted = bench_flag(&argc, argv, "--exec"), .elsewhere = true },
	};
	const size_t n = sizeof(kinds) / sizeof(kinds[0]);
	int64_t count = bench_operand(argc, argv, 1, large ? LARGE_COUNT : COUNT_DEFAULT, COUNT_MAX);
	bench_open(&b);
	b.settings.consumer.prefetch = asked_prefetch;
	(void) snprintf(exec, sizeof(exec), EXEC, b.dir);
	if (large) {
		int status = report_large(&b, count);
		bench_close(&b);
		return status;
	}
	for (int round = 0; round < rounds; round++) {
		bare += run_bare(&b, count);
		for (size_t i = 0; i < n; i++) { /* in changing order: a turn inherits work from the turn before it */
			kind *k = &kinds[round % 2 == 0 ? i : n - 1 - i];
			if (k->wanted)
				run_kind(&b, k, count);
		}
		gains[round] = kinds[1].last_seconds / kinds[0].last_seconds;
		if (singly)
			baseline += run_baseline(&b, count / BASELINE_PART);
	}
	bench_close(&b);
	report(count * rounds, bare, baseline, bench_median(gains, rounds), kinds, n);
	return 0;
}
