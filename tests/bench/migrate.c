/* migrate.c - times the migrations of a large outbox while messages flow through it. With --against, the relay and
 * consumer of that build run beside this build's.
 *
 * A writer commits a row every few milliseconds; its longest commit shows how long a step keeps writers waiting. The
 * table's other rows are ABANDONED, so they stay, and need no index. */
#include <stdio.h>
#include <sys/wait.h>

#include "base/clock.h"
#include "rig/outbox.h"

enum { ROWS_DEFAULT = 10000000, ROWS_MAX = 100000000, WRITE_MS = 5, BEFORE_MS = 3000, ARRIVE_MS = 60000 };

static int64_t written;

/* Returns the milliseconds of the commit. */
static int64_t write_one(bench *b)
{
	char key[16];
	bench_key(b, key, (uint64_t) ++written);
	int64_t began_ms = relmq__now_ms();
	bench_sql(b,
	    "INSERT INTO message_outbox (business_key, routing_key, payload) VALUES ('%s', '" BENCH_QUEUE
	    "', '{\"n\":%lld}')",
	    key, (long long) written);
	int64_t took_ms = relmq__now_ms() - began_ms;
	bench_pause_ms(WRITE_MS);
	return took_ms;
}

static void write_for(bench *b, int64_t ms)
{
	for (int64_t end_ms = relmq__now_ms() + ms; relmq__now_ms() < end_ms;)
		(void) write_one(b);
}

static void step(bench *b, const char *name, char *const *args)
{
	int status = 0;
	write_for(b, BEFORE_MS);
	int64_t began_ms = relmq__now_ms(), longest_ms = 0;
	pid_t pid = bench_launch(b, "relmq", args);
	while (waitpid(pid, &status, WNOHANG) == 0) {
		int64_t ms = write_one(b);
		longest_ms = ms > longest_ms ? ms : longest_ms;
	}
	if (!WIFEXITED(status) || WEXITSTATUS(status) != 0)
		bench_die("%s failed: see the log of relmq in the stack's folder", name);
	double seconds = (double) (relmq__now_ms() - began_ms) / 1000;
	bench_say("%s: %.1f s; the longest commit took %lld ms", name, seconds, (long long) longest_ms);
	(void) printf("\"%s\":{\"seconds\":%.1f,\"longest_commit_ms\":%lld},", name, seconds, (long long) longest_ms);
}

static void check_effects(bench *b)
{
	int64_t end_ms = relmq__now_ms() + ARRIVE_MS;
	while (bench_number(b, "SELECT COUNT(DISTINCT n) FROM bench_effect") < written) {
		if (relmq__now_ms() > end_ms)
			bench_die("an effect is missing");
		bench_pause_ms(100);
	}
	if (bench_number(b, "SELECT COUNT(*) FROM bench_effect") != written)
		bench_die("an effect came twice");
}

int main(int argc, char **argv)
{
	static const char *const daemons[] = { "relmq-publisher", "relmq-consumer" };
	bench b;
	pid_t own[2], other[2] = { 0 };
	const char *against = bench_text_option(&argc, argv, "--against");
	int64_t rows = bench_operand(argc, argv, 1, ROWS_DEFAULT, ROWS_MAX);
	bench_open(&b);
	bench_bulk(&b, rows, "CONCAT('old-', n)", "3", "NULL");
	bench_fresh_queue(&b, true);
	b.programs = against;
	for (int i = 0; i < 2 && against != NULL; i++)
		other[i] = bench_start(&b, daemons[i]);
	b.programs = NULL;
	for (int i = 0; i < 2; i++)
		own[i] = bench_start(&b, daemons[i]);

	(void) printf("{\"rows\":%lld,", (long long) rows);
	step(&b, "drop_msg_id", (char *[]){ "migrate", "--indexes", "needed", NULL });
	step(&b, "version_7", (char *[]){ "migrate", "--to", "7", NULL });
	for (int i = 0; i < 2 && against != NULL; i++)
		bench_stop(other[i], daemons[i]); /* both have worked until now */
	step(&b, "drop_due", (char *[]){ "migrate", "--indexes", "needed", NULL });
	step(&b, "restore_both", (char *[]){ "migrate", "--indexes", "all", NULL });
	check_effects(&b);
	(void) printf("\"messages\":%lld}\n", (long long) written);
	for (int i = 0; i < 2; i++)
		bench_stop(own[i], daemons[i]);
	bench_close(&b);
	return 0;
}
