/* single.c - measures relmq-consumer with a handler of an UPDATE and an INSERT, so that each message has a transaction
 * of its own. The yardsticks have as many sessions as relmq has workers:
 * - a bare client without a broker, which sends the claim and the two statements one by one;
 * - the same client with everything but the COMMIT in one round trip;
 * - with --spring, a Spring AMQP listener with an inbox, which also takes the far turns.
 *
 * A turn of relmq or Spring handles all its messages, and is measured from a fifth of them to nine tenths. A bare
 * client warms up, and is then measured for two seconds. */
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "rig/effects.h"
#include "rig/yardstick.h"

enum { COUNT_DEFAULT = 9000, COUNT_MIN = 2000, COUNT_MAX = 10000000, WARM_S = 1, TURN_S = 2, LOCK_WAIT_S = 10 };

static void run_relmq(bench *b, bench_series *s, bench_side side)
{
	int64_t count = bench_turn_size(b, *(const int64_t *) s->arg);
	bench_fresh_totals(b);
	bench_refill(b, count, BENCH_BODY, NULL);

	pid_t pid = bench_start(b, "relmq-consumer");
	bench_measure_effects(b, pid, "relmq-consumer", s->name, count, &s->sides[side]);
	bench_finish_effects(b, pid, "relmq-consumer", count);
	bench_stop(pid, "relmq-consumer");

	bench_check_effects(b, count);
	bench_check_totals(b);
}

/* --- the bare client ------------------------------------------------------------------------- */

typedef struct client {
	const bench *bench;
	bool joins; /* the statements before the COMMIT share a round trip */
	atomic_bool stops;
	atomic_llong begun;
} client;

static void send_all(MYSQL *mysql, relmq__buf *sql)
{
	int more = mysql_real_query(mysql, sql->data, sql->len);
	while (more == 0)
		more = mysql_next_result(mysql);
	if (mysql_errno(mysql) != 0)
		bench_die("the bare client: %s", mysql_error(mysql));
	relmq__buf_reset(sql);
}

static void end_statement(const client *c, MYSQL *mysql, relmq__buf *sql)
{
	if (c->joins)
		relmq__buf_adds(sql, ";");
	else
		send_all(mysql, sql);
}

static void run_transaction(client *c, MYSQL *mysql, relmq__buf *sql)
{
	char key[16];
	long long n = ++c->begun;
	bench_key(c->bench, key, (uint64_t) n);
	relmq__buf_adds(sql, "START TRANSACTION");
	end_statement(c, mysql, sql);
	relmq__buf_addf(sql, "INSERT INTO message_inbox (consumer, msg_id) VALUES ('" BENCH_QUEUE "', '%036lld')", n);
	end_statement(c, mysql, sql);
	relmq__buf_addf(sql, BENCH_TOTALS_UPDATE "'%s'", key);
	end_statement(c, mysql, sql);
	relmq__buf_addf(sql, "INSERT INTO bench_effect (n, business_key, at) VALUES (%lld, '%s', NOW(6))", n, key);
	send_all(mysql, sql);
	relmq__buf_adds(sql, "COMMIT");
	send_all(mysql, sql);
}

static void *session_main(void *arg)
{
	client *c = arg;
	relmq__db db;
	relmq__buf sql = { 0 };
	relmq__error err;
	if (relmq__db_open(&db, &c->bench->settings.mysql, LOCK_WAIT_S, &err) != RELMQ_OK ||
	    relmq__db_hold_level(&db, RELMQ__LEVEL_REPEATABLE_READ, &err) != RELMQ_OK)
		bench_die("%s", err.text);
	(void) mysql_set_server_option(db.mysql, MYSQL_OPTION_MULTI_STATEMENTS_ON);
	while (!c->stops)
		run_transaction(c, db.mysql, &sql);
	relmq__buf_free(&sql);
	relmq__db_close(&db);
	mysql_thread_end();
	return NULL;
}

static void run_bare(bench *b, bool joins, bench_tally *sum)
{
	client c = { .bench = b, .joins = joins };
	pthread_t threads[BENCH_WORKERS_MAX];
	const int64_t sessions = b->settings.consumer.workers;
	bench_span span;
	bench_fresh_totals(b);
	bench_empty_tables(b);
	bench_wait_quiet(b);
	for (int64_t i = 0; i < sessions; i++)
		if (pthread_create(&threads[i], NULL, session_main, &c) != 0)
			bench_die("no thread for the bare client");
	bench_pause_ms(WARM_S * 1000);
	int64_t from = c.begun;
	bench_begin(b, &span, getpid());
	bench_pause_ms(TURN_S * 1000);
	bench_end(b, &span, getpid(), joins ? "bare, in two round trips" : "bare", c.begun - from);
	bench_add(sum, &span);
	c.stops = true;
	for (int64_t i = 0; i < sessions; i++)
		(void) pthread_join(threads[i], NULL);
	bench_check_totals(b);
}

static void print_bare(const char *name, const char *ratio, const bench_tally *bare, const bench_series *relmq)
{
	bench_print_rate(name, bare);
	bench_print("", ratio, 3, bench_median_ratio(&relmq->sides[BENCH_OWN], bare));
}

int main(int argc, char **argv)
{
	bench b;
	bench_tally bare = { 0 }, joined = { 0 };
	bench_yardstick spring = { 0 };

	bench_plan plan = bench_read_plan(&argc, argv, BENCH_ROUNDS);
	bool with_spring = bench_flag(&argc, argv, "--spring");
	int64_t workers = bench_option(&argc, argv, "--workers", 0, BENCH_WORKERS_MAX);
	int64_t count = bench_operand(argc, argv, 1, COUNT_DEFAULT, COUNT_MAX);
	if (count < COUNT_MIN)
		bench_die("MESSAGES must be at least %d", COUNT_MIN);

	bench_open(&b);
	b.handler = BENCH_TOTALS_HANDLER;
	if (workers > 0)
		b.settings.consumer.workers = workers;
	if (with_spring)
		bench_yardstick_start(&b, &spring, &plan, b.settings.consumer.workers);

	bench_series relmq = { .name = "consumer", .turn = run_relmq, .arg = &count };
	for (int round = 0; round < plan.rounds; round++) {
		run_bare(&b, true, &joined);
		run_bare(&b, false, &bare);
		bench_round(&b, &plan, &relmq);
		bench_yardstick_round(&b, &spring, count);
	}

	bench_print_series(&relmq, "");
	print_bare("bare_per_s", "ratio", &bare, &relmq);
	print_bare("joined_per_s", "joined_ratio", &joined, &relmq);
	bench_yardstick_end(&spring, &relmq);
	for (bench_side side = BENCH_OWN; side <= BENCH_OTHER && relmq.sides[side].turns > 0; side++)
		bench_print(BENCH_PREFIXES[side], "rss_kib", 0, (double) relmq.sides[side].peak_kib);
	bench_print_end();
	bench_close(&b);
	return 0;
}
