/* single.c - measures relmq-consumer with "defaults": "0.6" and a handler of an UPDATE and an INSERT, so that each
 * message has a transaction of its own. The yardsticks have as many sessions as relmq has workers:
 * - a bare client without a broker, which sends the claim and the two statements one by one;
 * - the same client with everything but the COMMIT in one round trip;
 * - with --spring, a Spring AMQP listener with an inbox.
 *
 * Each program warms up, and is then measured for three seconds or until it nears the last message. */
#include <pthread.h>
#include <stdatomic.h>
#include <unistd.h>

#include "rig/effects.h"
#include "rig/listener.h"
#include "rig/turns.h"

enum {
	COUNT_DEFAULT = 20000,
	COUNT_MAX = 10000000,
	LOOK_MS = 100,
	WARM_S = 1,
	TURN_S = 3,
	SPRING_WARM_MESSAGES = 50000,
	LOCK_WAIT_S = 10
};

#define LAST_EFFECT "SELECT MAX(id) FROM bench_effect"

/* Call when the program is warm. No transaction rolls back, so the last id counts the effects. */
static void measure(bench *b, pid_t pid, const char *what, int64_t count, bench_tally *sum)
{
	bench_span span;
	int64_t from = bench_number(b, LAST_EFFECT);
	bench_begin(b, &span, pid);
	int64_t to = from;
	for (int looks = 0; looks < TURN_S * 1000 / LOOK_MS && to < count - count / 10; looks++) {
		bench_pause_ms(LOOK_MS);
		to = bench_number(b, LAST_EFFECT);
	}
	bench_end(b, &span, pid, what, to - from);
	bench_add(sum, &span);
}

static void run_relmq(bench *b, bench_series *s, bench_side side)
{
	int64_t count = *(const int64_t *) s->arg;
	bench_fresh_totals(b);
	bench_refill(b, count, BENCH_BODY, NULL);
	pid_t pid = bench_start(b, "relmq-consumer");
	(void) bench_await_effects(b, pid, 0, 1, 0);
	(void) bench_await_effects(b, pid, 0, count / 4, WARM_S);
	measure(b, pid, s->name, count, &s->sides[side]);
	bench_stop(pid, "relmq-consumer");
	bench_check_effects(b, 1);
	bench_check_totals(b);
}

/* A pool without autocommit spares each transaction two round trips. The prefetch is Spring's default. */
static void run_spring(bench *b, int64_t count, bench_tally *sum)
{
	bench_fresh_totals(b);
	bench_empty_tables(b);
	bench_sql(b, "TRUNCATE TABLE bench_inbox");
	bench_fresh_queue(b, false);
	bench_publish(b, SPRING_WARM_MESSAGES + count, BENCH_BODY);
	pid_t pid = bench_listener_start(b, "TransactionListener", b->settings.consumer.workers,
	    "--spring.datasource.hikari.auto-commit=false", "--spring.rabbitmq.listener.simple.prefetch=250");
	(void) bench_await_effects(b, pid, 0, SPRING_WARM_MESSAGES, 0);
	measure(b, pid, "Spring with an inbox", SPRING_WARM_MESSAGES + count, sum);
	bench_kill(pid);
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
	relmq_error err;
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

int main(int argc, char **argv)
{
	bench b;
	bench_tally bare = { 0 }, joined = { 0 }, spring = { 0 };
	bench_plan plan = bench_read_plan(&argc, argv, BENCH_ROUNDS);
	bool with_spring = bench_flag(&argc, argv, "--spring");
	int64_t workers = bench_option(&argc, argv, "--workers", 0, BENCH_WORKERS_MAX);
	int64_t count = bench_operand(argc, argv, 1, COUNT_DEFAULT, COUNT_MAX);
	bench_series relmq = { .name = "consumer", .turn = run_relmq, .arg = &count };
	bench_open(&b);
	b.handler = BENCH_TOTALS_HANDLER;
	if (workers > 0)
		b.settings.consumer.workers = workers;
	if (with_spring)
		bench_listener_install(&b);
	for (int round = 0; round < plan.rounds; round++) {
		if (plan.delay_ms == 0) {
			run_bare(&b, true, &joined);
			run_bare(&b, false, &bare);
		}
		bench_round(&b, &plan, &relmq);
		if (with_spring)
			run_spring(&b, count, &spring);
	}
	bench_close(&b);
	bench_print_series(&relmq, "");
	bench_print_yardstick("bare_per_s", &bare, "ratio", &relmq.sides[BENCH_OWN]);
	bench_print_yardstick("joined_per_s", &joined, "joined_ratio", &relmq.sides[BENCH_OWN]);
	bench_print_yardstick("spring_per_s", &spring, "spring_ratio", &relmq.sides[BENCH_OWN]);
	for (bench_side side = BENCH_OWN; side <= BENCH_OTHER && relmq.sides[side].turns > 0; side++)
		bench_print(BENCH_PREFIXES[side], "rss_kib", 0, (double) relmq.sides[side].peak_kib);
	bench_print_end();
	return 0;
}
