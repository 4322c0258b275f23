/* crowd.c - measures how rows that must not be sent affect the relay's rate and the cost of a scan.
 *
 * plain: the table holds only rows to send. crowded: the table also holds 2 million SENT and 1 million scheduled rows.
 * held: 400,000 rows of one key wait behind a FAILED row, in front of all others. snapshot: a reader keeps a snapshot
 * open, as a dump does, while as many rows are sent; the deleted rows stay in the indexes, and the relay scans past
 * them for a minute. */
#include <stdio.h>

#include "rig/outbox.h"
#include "rig/turns.h"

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

static void send_once(bench *b, bench_series *s, bench_side side)
{
	int64_t above = bench_top_id(b);
	bench_fill(b, ROWS, false);
	bench_drain(b, s->name, above, ROWS, &s->sides[side]);
}

/* Returns this build's sum. */
static const bench_tally *send_rows(bench *b, const bench_plan *plan, bench_series *s)
{
	for (int round = 0; round < plan->rounds; round++)
		bench_round(b, plan, s);
	return &s->sides[BENCH_OWN];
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
	relmq__error err;
	bench_begin(b, &span, pid);
	for (int64_t i = 0; i < seconds; i++) {
		bench_pause_ms(1000);
		bench_check_alive(pid, "relmq-publisher");
		/* The server drops idle sessions. */
		(void) bench_number(b, "SELECT 1");
		if (relmq__db_runf(other, NULL, &err, "DO 1") != RELMQ_OK)
			bench_die("%s", err.text);
	}
	bench_measure(b, &span, pid);
	return (polls){ (double) span.cpu_us[0] / 1e4 / span.seconds, (double) span.cpu_us[1] / 1e4 / span.seconds };
}

static void begin_snapshot(bench *b, relmq__db *other)
{
	relmq__error err;
	if (relmq__db_open(other, &b->settings.mysql, LOCK_WAIT_S, &err) != RELMQ_OK ||
	    relmq__db_runf(other, NULL, &err, "SET SESSION TRANSACTION ISOLATION LEVEL REPEATABLE READ") != RELMQ_OK ||
	    relmq__db_runf(other, NULL, &err, "START TRANSACTION WITH CONSISTENT SNAPSHOT") != RELMQ_OK)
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
	bench_series series[] = { { .name = "plain", .turn = send_once }, { .name = "crowded", .turn = send_once },
		{ .name = "held", .turn = send_once } };
	double snapshot_per_s;
	polls quiet, snapshot;
	bench_plan plan = bench_read_plan(&argc, argv, BENCH_ROUNDS);
	int64_t percent = bench_operand(argc, argv, 1, PERCENT_DEFAULT, PERCENT_DEFAULT);
	bench_open(&b);
	const bench_tally *plain = send_rows(&b, &plan, &series[0]);
	fill_crowd(&b, percent);
	const bench_tally *crowded = send_rows(&b, &plan, &series[1]);
	fill_held(&b, percent);
	const bench_tally *held = send_rows(&b, &plan, &series[2]);
	run_snapshot(&b, percent, &snapshot_per_s, &quiet, &snapshot);
	bench_close(&b);
	bench_say("database us a row: plain %.1f, crowded %.1f, held %.1f", plain->cpu_us[1] / plain->count,
	    crowded->cpu_us[1] / crowded->count, held->cpu_us[1] / held->count);
	bench_print_series(&series[0], "plain_");
	bench_print_series(&series[1], "crowded_");
	bench_print("", "crowded_ratio", 3, bench_rate(crowded) / bench_rate(plain));
	bench_print_series(&series[2], "held_");
	bench_print("", "held_ratio", 3, bench_rate(held) / bench_rate(plain));
	bench_print("", "snapshot_per_s", 0, snapshot_per_s);
	bench_print("", "polls_database_percent", 2, quiet.database);
	bench_print("", "polls_snapshot_database_percent", 2, snapshot.database);
	bench_print("", "rss_kib", 0, (double) held->peak_kib);
	bench_print_end();
	return 0;
}
