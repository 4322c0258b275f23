/* dlx.c - measures the time and memory that relmq parked needs to list parked messages, and its replay rate. For
 * comparison a relay sends as many messages of the same kind.
 *
 * relmq-consumer parks the messages, because its handler asks for a missing field. So they carry all headers of a
 * parked message. Times run from the start of a process to its end. --large measures memory with large messages. */
#include <stdio.h>

#include "mq/topology.h"
#include "rig/outbox.h"

enum { COUNT_DEFAULT = 100000, COUNT_MAX = 10000000, LARGE_COUNT = 20000, LARGE_BYTES = 20000, LOOK_MS = 100 };

#define REJECT "{\"kind\":\"sql\",\"missing\":\"reject\",\"statements\":[\"DO :payload.nothing\"]}"

typedef struct command {
	const char *name;
	char *args[4];
	double seconds;
	int64_t peak_kib;
} command;

static uint32_t parked(bench *b)
{
	relmq__error err;
	relmq__conn mq;
	relmq__queue_info info = { 0 };
	bench_connect(b, &mq, "bench");
	if (relmq__queue_inspect(&mq, BENCH_QUEUE ".parked", &info, &err) != RELMQ_OK)
		bench_die("%s", err.text);
	relmq__conn_close(&mq, true);
	return info.ready;
}

static void park(bench *b, int64_t count, size_t size)
{
	bench_fresh_queue(b, true);
	bench_publish(b, count, size);
	pid_t pid = bench_start(b, "relmq-consumer");
	while (parked(b) < count) {
		bench_pause_ms(LOOK_MS);
		bench_check_alive(pid, "relmq-consumer");
		(void) bench_number(b, "SELECT 1"); /* keeps the session alive */
	}
	bench_stop(pid, "relmq-consumer");
	bench_wait_quiet(b);
}

static void run(bench *b, command *c, int64_t count)
{
	bench_span span;
	bench_begin(b, &span, 0);
	int64_t kib = bench_run(b, "relmq", c->args);
	bench_measure(b, &span, 0);
	bench_say("%s: %lld in %.2f s, %.0f/s, %lld KiB", c->name, (long long) count, span.seconds,
	    (double) count / span.seconds, (long long) kib);
	c->seconds += span.seconds;
	c->peak_kib = kib > c->peak_kib ? kib : c->peak_kib;
}

static void run_both(bench *b, command *list, command *replay, int64_t count)
{
	run(b, list, count);
	run(b, replay, count);
	if (parked(b) != 0 || bench_queue_depth(b) != count)
		bench_die("replay has left something behind, or sent it twice");
}

int main(int argc, char **argv)
{
	bench b;
	bench_tally relay = { 0 };
	command list = { .name = "list", .args = { "parked", "list" } };
	command replay = { .name = "replay", .args = { "parked", "replay", "--yes" } };
	bool large = bench_flag(&argc, argv, "--large");
	int64_t count = bench_operand(argc, argv, 1, large ? LARGE_COUNT : COUNT_DEFAULT, COUNT_MAX);
	bench_open(&b);
	b.handler = REJECT;
	bench_configure(&b, "", 0);
	for (int round = 0; round < (large ? 1 : BENCH_ROUNDS); round++) {
		if (!large) {
			bench_empty_tables(&b);
			bench_fill(&b, count, false);
			bench_drain(&b, "relay", 0, count, &relay);
		}
		park(&b, count, large ? LARGE_BYTES : BENCH_BODY);
		run_both(&b, &list, &replay, count);
	}
	bench_close(&b);
	if (!large)
		(void) printf("{\"relay_per_s\":%.0f,\"replay_per_s\":%.0f,\"ratio\":%.3f,",
		    (double) (count * BENCH_ROUNDS) / relay.seconds, (double) (count * BENCH_ROUNDS) / replay.seconds,
		    relay.seconds / replay.seconds);
	(void) printf("%s\"list_s\":%.2f,\"list_rss_kib\":%lld,\"replay_rss_kib\":%lld}\n", large ? "{" : "",
	    list.seconds / (large ? 1 : BENCH_ROUNDS), (long long) list.peak_kib, (long long) replay.peak_kib);
	return 0;
}
