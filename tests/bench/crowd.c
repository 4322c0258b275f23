/* crowd.c - measures how rows that must not be sent affect the relay's rate and the cost of a scan.
 *
 * plain: the table holds only rows to send. crowded: the table also holds 2 million SENT and 1 million scheduled rows.
 * held: 400,000 rows of one key wait behind a FAILED row, in front of all others. snapshot: a reader keeps a snapshot
 * open, as a dump does, while as many rows are sent; the deleted rows stay in the indexes, and the relay scans past
 * them for a minute. */
#include <stdio.h>

#include "rig/outbox.h"

enum {
	PERCENT_DEFAULT = 100,
	ROWS = 100000,
	SENT_ROWS = 2000000,
	SCHEDULED_ROWS = 1000000,
	HELD_ROWS = 400000,
	SNAPSHOT_S = 60,
	QUIET_S = 10,
	LOCK_WAIT_S = 10
};

typedef struct polls { /* percent of a core, while nothing is to be sent */
	double relay, database;
} polls;

static int64_t scaled(int64_t rows, int64_t percent)
{
	int64_t n = rows * percent / 100;
	return n > 0 ? n : 1;
}

static void send_once(bench *b, const char *programs, const char *what, bench_drained *sum)
{
	int64_t above = bench_top_id(b);
	bench_fill(b, ROWS, false);
	b->programs = programs;
	bench_drain(b, what, above, ROWS, sum);
	b->programs = NULL;
}

/* Returns this build's gain over the build in `against`, if there is one. The two go first in turn. */
static double send_rows(bench *b, const char *against, const char *what, bench_drained *sum)
{
	bench_drained other = { 0 };
	for (int round = 0; round < BENCH_ROUNDS; round++) {
		if (against != NULL && round % 2 == 0)
			send_once(b, against, "the other relay", &other);
		send_once(b, NULL, what, sum);
		if (against != NULL && round % 2 != 0)
			send_once(b, against, "the other relay", &other);
	}
	return other.seconds / sum->seconds;
}

static void fill_crowd(bench *b, int64_t percent)
{
	bench_empty_tables(b);
	bench_bulk(b, scaled(SENT_ROWS, percent), "CONCAT('key-', n MOD 1000)", "1", "NULL");
	bench_bulk(b, scaled(SCHEDULED_ROWS, percent), "CONCAT('key-', n MOD 1000)", "4",
	    "NOW(6) + INTERVAL 30 + n MOD 300 DAY");
}

static void fill_held(bench *b, int64_t percent)
{
	bench_empty_tables(b);
	bench_sql(b,
	    "INSERT INTO message_outbox (business_key, routing_key, payload, status,"
	    " retry_count, next_retry_at)"
	    " VALUES ('held', '" BENCH_QUEUE "', 'x', 2, 1, NOW(6) + INTERVAL 1 DAY)");
	bench_bulk(b, scaled(HELD_ROWS, percent), "'held'", "0", "NULL");
}

/* Measures the cost of an idle relay. */
static polls watch(bench *b, relmq__db *other, pid_t pid, int64_t seconds)
{
	bench_span span;
	relmq_error err;
	bench_begin(b, &span, pid);
	for (int64_t i = 0; i < seconds; i++) {
		bench_pause_ms(1000);
		bench_check_alive(pid, "relmq-publisher");
		/* The server drops idle sessions. */
		(void) bench_number(b, "SELECT 1");
		if (relmq__db_execf(other, NULL, &err, "DO 1") != RELMQ_OK)
			bench_die("%s", err.text);
	}
	bench_measure(b, &span, pid);
	return (polls){ (double) span.cpu_us[0] / 1e4 / span.seconds, (double) span.cpu_us[1] / 1e4 / span.seconds };
}

static void begin_snapshot(bench *b, relmq__db *other)
{
	relmq_error err;
	if (relmq__db_open(other, &b->settings.mysql, LOCK_WAIT_S, &err) != RELMQ_OK ||
	    relmq__db_execf(other, NULL, &err, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ") != RELMQ_OK ||
	    relmq__db_execf(other, NULL, &err, "START TRANSACTION WITH CONSISTENT SNAPSHOT") != RELMQ_OK)
		bench_die("%s", err.text);
}

static void run_snapshot(bench *b, int64_t percent, double *per_s, polls *quiet, polls *snapshot)
{
	relmq__db other;
	bench_span span;
	int64_t rows = scaled(HELD_ROWS, percent);
	bench_empty_tables(b);
	bench_fresh_queue(b, false);
	bench_wait_quiet(b);
	begin_snapshot(b, &other);
	pid_t pid = bench_start(b, "relmq-publisher");
	*quiet = watch(b, &other, pid, QUIET_S);
	bench_begin(b, &span, pid);
	bench_fill(b, rows, false);
	bench_await_sent(b, pid, 0);
	bench_end(b, &span, pid, "written and sent under a snapshot", rows);
	*per_s = (double) rows / span.seconds;
	*snapshot = watch(b, &other, pid, scaled(SNAPSHOT_S, percent));
	bench_stop(pid, "relmq-publisher");
	relmq__db_close(&other);
}

int main(int argc, char **argv)
{
	bench b;
	bench_drained plain = { 0 }, crowded = { 0 }, held = { 0 };
	double snapshot_per_s;
	polls quiet, snapshot;
	const char *against = bench_text_option(&argc, argv, "--against");
	int64_t percent = bench_operand(argc, argv, 1, PERCENT_DEFAULT, PERCENT_DEFAULT);
	bench_open(&b);
	double plain_gain = send_rows(&b, against, "plain", &plain);
	fill_crowd(&b, percent);
	double crowded_gain = send_rows(&b, against, "crowded", &crowded);
	fill_held(&b, percent);
	double held_gain = send_rows(&b, against, "held", &held);
	run_snapshot(&b, percent, &snapshot_per_s, &quiet, &snapshot);
	bench_close(&b);
	bench_say("database us a row: plain %.1f, crowded %.1f, held %.1f", plain.us[1] / BENCH_ROUNDS,
	    crowded.us[1] / BENCH_ROUNDS, held.us[1] / BENCH_ROUNDS);
	double rows = (double) ROWS * BENCH_ROUNDS;
	(void) printf("{\"plain_per_s\":%.0f,\"crowded_per_s\":%.0f,\"crowded_ratio\":%.3f,"
	              "\"held_per_s\":%.0f,\"held_ratio\":%.3f,\"snapshot_per_s\":%.0f,"
	              "\"polls_database_percent\":%.2f,\"polls_snapshot_database_percent\":%.2f,"
	              "\"rss_kib\":%lld",
	    rows / plain.seconds, rows / crowded.seconds, plain.seconds / crowded.seconds, rows / held.seconds,
	    plain.seconds / held.seconds, snapshot_per_s, quiet.database, snapshot.database, (long long) held.peak_kib);
	if (against != NULL)
		(void) printf(",\"plain_gain\":%.3f,\"crowded_gain\":%.3f,\"held_gain\":%.3f", plain_gain, crowded_gain,
		    held_gain);
	(void) printf("}\n");
	return 0;
}
