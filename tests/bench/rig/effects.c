/* effects.c - see effects.h. */
#include "effects.h"

#include "base/clock.h"

enum { LOOK_MS = 5, MEASURING_LOOK_MS = 20, COUNT_AGAIN_MS = 50, STANDSTILL_MS = 60000 };

#define COUNT_EFFECTS "SELECT COUNT(*) FROM bench_effect"

void bench_refill(bench *b, int64_t count, size_t size, const bench_id *ids)
{
	bench_empty_tables(b);
	bench_fresh_queue(b, true);
	bench_publish_as(b, count, size, ids);
	bench_wait_quiet(b);
}

int64_t bench_count_done(bench *b)
{
	return bench_number(b, "SELECT COUNT(*) FROM message_inbox WHERE state = 1");
}

void bench_await_done(bench *b, pid_t consumer, int64_t count)
{
	for (int64_t end_ms = relmq__now_ms() + STANDSTILL_MS; bench_count_done(b) < count; bench_pause_ms(LOOK_MS)) {
		bench_check_alive(consumer, "relmq-consumer");
		if (relmq__now_ms() > end_ms)
			bench_fail("relmq-consumer", "has not marked all messages as done within a minute");
	}
}

/* Reads the highest id, which costs one index entry, and counts rows only when that id is high enough. Rollbacks use up
 * ids, so the end may still be far off. */
int64_t bench_await_effects(bench *b, pid_t consumer, pid_t relay, int64_t count, int64_t seconds)
{
	int64_t top = 0, began_ms = relmq__now_ms(), moved_ms = began_ms;
	while (seconds == 0 || relmq__now_ms() - began_ms < seconds * 1000) {
		bench_pause_ms(LOOK_MS);
		bench_check_alive(consumer, "relmq-consumer");
		if (relay != 0)
			bench_check_alive(relay, "relmq-publisher");
		int64_t before = top;
		top = bench_number(b, "SELECT MAX(id) FROM bench_effect");
		if (top != before)
			moved_ms = relmq__now_ms();
		if (relmq__now_ms() - moved_ms > STANDSTILL_MS)
			bench_fail("relmq-consumer", "has had no new effect for a minute");
		if (top < count)
			continue;
		int64_t done = bench_number(b, COUNT_EFFECTS);
		if (done >= count)
			return done;
		if (count - done > count / 50)
			bench_pause_ms(COUNT_AGAIN_MS);
	}
	return bench_number(b, COUNT_EFFECTS);
}

void bench_check_effects(bench *b, int64_t count)
{
	int64_t distinct = bench_number(b, "SELECT COUNT(DISTINCT n) FROM bench_effect");
	if (distinct == 0 || distinct < count || distinct != bench_number(b, COUNT_EFFECTS))
		bench_fail("relmq-consumer", "has left an effect out, or had one twice");
	if (bench_number(b,
	        "SELECT SUM(n < earlier) FROM (SELECT n, LAG(n) OVER (PARTITION BY business_key ORDER BY id) AS earlier"
	        " FROM bench_effect) effects") != 0)
		bench_fail("relmq-consumer", "has had the effects of a key out of order");
}

void bench_handle(bench *b, const char *what, int64_t count, int64_t seconds, bench_tally *sum)
{
	bench_span span;
	bench_begin(b, &span, 0);
	pid_t pid = bench_start(b, "relmq-consumer");
	int64_t done = bench_await_effects(b, pid, 0, count, seconds);
	bench_end(b, &span, pid, what, done);
	bench_stop(pid, "relmq-consumer");
	bench_check_effects(b, done);
	bench_add(sum, &span);
}

/* Returns the number of effects when there are at least `count`. No transaction rolls back, so the last id counts
 * them. */
static int64_t await_last_id(bench *b, pid_t pid, const char *name, int64_t count)
{
	int64_t effects = 0;
	int64_t moved_ms = relmq__now_ms();

	while (effects < count) {
		bench_pause_ms(MEASURING_LOOK_MS);
		bench_check_alive(pid, name);

		int64_t before = effects;
		effects = bench_number(b, "SELECT MAX(id) FROM bench_effect");
		if (effects > before)
			moved_ms = relmq__now_ms();
		if (relmq__now_ms() - moved_ms > STANDSTILL_MS)
			bench_fail(name, "has had no new effect for a minute");
	}
	return effects;
}

void bench_measure_effects(bench *b, pid_t pid, const char *name, const char *what, int64_t count, bench_tally *sum)
{
	bench_span span;
	int64_t from = await_last_id(b, pid, name, count / 5);
	bench_begin(b, &span, pid);

	int64_t to = await_last_id(b, pid, name, count - count / 10);
	bench_end(b, &span, pid, what, to - from);
	bench_add(sum, &span);
}

void bench_finish_effects(bench *b, pid_t pid, const char *name, int64_t count)
{
	(void) await_last_id(b, pid, name, count);
	(void) bench_await_effects(b, pid, 0, count, 0);
}

void bench_fresh_totals(bench *b)
{
	bench_sql(b, "DROP TABLE IF EXISTS bench_total");
	bench_sql(b, "CREATE TABLE bench_total (name VARBINARY(255) PRIMARY KEY, total BIGINT NOT NULL DEFAULT 0)");
	bench_sql(b, "START TRANSACTION");
	for (int i = 0; i < BENCH_KEYS; i++)
		bench_sql(b, "INSERT INTO bench_total (name) VALUES ('key-%03d')", i);
	bench_sql(b, "COMMIT");
}

void bench_check_totals(bench *b)
{
	if (bench_number(b, "SELECT SUM(total) - (" COUNT_EFFECTS ") FROM bench_total") != 0)
		bench_die("the UPDATE and the INSERT did not run equally often");
}
