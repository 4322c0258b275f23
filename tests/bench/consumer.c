/* consumer.c - measures the rate of relmq-consumer (sql handler, one INSERT) beside a bare consumer. The bare consumer
 * has the same prefetch, acknowledges many messages at once, and does nothing else.
 *
 * The consumer's time runs from the start of its process until the last message is marked as done. The variants take
 * turns; rates and ratio cover all rounds. --statements and --shared give the handler an UPDATE and a second INSERT.
 * --large measures memory instead, while large messages wait for a slow handler. */
#include <stdio.h>
#include <stdlib.h>
#include <unistd.h>

#include "base/clock.h"
#include "rig/baseline.h"
#include "rig/collector.h"
#include "rig/effects.h"
#include "rig/turns.h"

enum {
	COUNT_DEFAULT = 100000,
	COUNT_MAX = 10000000,
	PREFETCH_MAX = 2000,
	LOOK_MS = 50,
	ANSWER_S = 30,
	TURN_S = 5, /* with three statements, of which a far server may take only hundreds a second */
	TURN_S_MAX = 3600,
	BASELINE_PART = 20, /* of the messages */
	LARGE_COUNT = 300000,
	LARGE_BYTES = 20000,
	LARGE_S = 30
};

#define PLUGIN "{\"kind\":\"plugin\",\"path\":\"" RELMQ_BENCH_PLUGIN "\"}"
#define EXEC                                                                                          \
	"{\"kind\":\"exec\",\"command\":[\"python3\",\"" RELMQ_SOURCE_DIR "/examples/exec/sink.py\"," \
	"\"%s/sink.db\"]}"
#define CALL "{\"kind\":\"sql\",\"statements\":[\"CALL bench_take(:payload.n, :business_key)\"]}"
#define SLOW "{\"kind\":\"sql\",\"statements\":[\"DO SLEEP(0.02)\",\"" BENCH_STATEMENT "\"]}"

/* In a batch, the messages of different keys reach the few shared rows in any order. */
#define SHARED_ROWS "8"
#define STATEMENTS(row)                                                                                        \
	"{\"kind\":\"sql\",\"statements\":[\"UPDATE bench_total SET total = total + 1 WHERE name = " row "\"," \
	"\"" BENCH_STATEMENT "\",\"INSERT INTO bench_audit (n, msg_id) VALUES (:payload.n, :msg_id)\"]}"
#define OWN_ROW    STATEMENTS(":business_key")
#define SHARED_ROW STATEMENTS("CONCAT('key-00', CRC32(:msg_id) MOD " SHARED_ROWS ")")
#define DEADLOCKS  "SELECT `count` FROM information_schema.INNODB_METRICS WHERE name = 'lock_deadlocks'"

/* The prefetch of relmq-consumer. */
static uint16_t prefetch(const bench *b)
{
	return (uint16_t) relmq__settings_prefetch(&b->settings.consumer, 0);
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

static void run_bare(bench *b, int64_t count, bench_tally *sum)
{
	bench_span span;
	relmq__conn conn;
	bench_refill(b, count, BENCH_BODY, NULL);
	bench_begin(b, &span, getpid());
	bench_consume(b, &conn, prefetch(b));
	take(conn.state, count, b->settings.consumer.batch_max);
	bench_end(b, &span, getpid(), "bare", count);
	relmq__conn_close(&conn, true);
	bench_add(sum, &span);
}

static void run_baseline(bench *b, int64_t count, bench_tally *sum)
{
	bench_span span;
	bench_refill(b, count, BENCH_BODY, NULL);
	bench_begin(b, &span, getpid());
	bench_baseline_consumer(b, count);
	bench_end(b, &span, getpid(), "one transaction a message", count);
	bench_add(sum, &span);
}

/* --- relmq-consumer ---------------------------------------------------------------------- */

typedef struct job {
	bench_plan plan;
	int64_t count, turn_s;
	bool statements, plugin, exec, baseline;
	int64_t deadlocks[BENCH_SIDES];
} job;

static void make_tables(bench *b)
{
	bench_fresh_totals(b);
	bench_sql(b, "DROP TABLE IF EXISTS bench_audit");
	bench_sql(b,
	    "CREATE TABLE bench_audit (id BIGINT UNSIGNED NOT NULL AUTO_INCREMENT PRIMARY KEY,"
	    " n BIGINT UNSIGNED NOT NULL, msg_id VARBINARY(255) NOT NULL)");
}

static void check_tables(bench *b)
{
	bench_check_totals(b);
	if (bench_number(b, "SELECT COUNT(*) FROM bench_audit") != bench_number(b, "SELECT COUNT(*) FROM bench_effect"))
		bench_die("the two INSERTs did not run equally often");
}

static void run_sql(bench *b, bench_series *s, bench_side side)
{
	job *j = s->arg;
	if (j->statements)
		make_tables(b);
	bench_refill(b, j->count, BENCH_BODY, NULL);
	j->deadlocks[side] -= bench_number(b, DEADLOCKS);
	bench_handle(b, s->name, j->count, j->turn_s, &s->sides[side]);
	j->deadlocks[side] += bench_number(b, DEADLOCKS);
	if (j->statements)
		check_tables(b);
}

static void run_plugin(bench *b, const job *j, bench_tally *sum)
{
	b->handler = PLUGIN;
	bench_configure(b, "", 0);
	bench_refill(b, j->count, BENCH_BODY, NULL);
	bench_handle(b, "plugin", j->count, j->turn_s, sum);
}

/* Its effects are not in bench_effect. */
static void run_exec(bench *b, int64_t count, bench_tally *sum)
{
	bench_span span;
	char handler[600];
	(void) snprintf(handler, sizeof(handler), EXEC, b->dir);
	b->handler = handler;
	bench_configure(b, "", 0);
	b->handler = NULL;
	bench_refill(b, count, BENCH_BODY, NULL);
	bench_begin(b, &span, 0);
	pid_t pid = bench_start(b, "relmq-consumer");
	do {
		bench_pause_ms(LOOK_MS);
		bench_check_alive(pid, "relmq-consumer");
	} while (bench_queue_depth(b) != 0 || bench_count_done(b) < count);
	bench_end(b, &span, pid, "exec", count);
	bench_stop(pid, "relmq-consumer");
	bench_add(sum, &span);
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

static void compare(bench *b, job *j, const char *handler)
{
	bench_series sql = { .name = "consumer", .turn = run_sql, .arg = j };
	bench_tally bare = { 0 }, plugin = { 0 }, exec = { 0 }, baseline = { 0 };
	for (int round = 0; round < j->plan.rounds; round++) {
		if (j->plan.delay_ms == 0 && !j->statements && !j->plan.spans)
			run_bare(b, j->count, &bare);
		b->handler = handler;
		bench_round(b, &j->plan, &sql);
		if (j->plugin)
			run_plugin(b, j, &plugin);
		if (j->exec)
			run_exec(b, j->count, &exec);
		if (j->baseline)
			run_baseline(b, j->count / BASELINE_PART, &baseline);
	}
	bench_print_series(&sql, "");
	bench_print_yardstick("bare_per_s", &bare, "ratio", &sql.sides[BENCH_OWN]);
	for (bench_side side = 0; j->statements && side < BENCH_SIDES; side++)
		if (sql.sides[side].turns > 0)
			bench_print(BENCH_PREFIXES[side], "deadlocks", 0, (double) j->deadlocks[side]);
	bench_print("", "rss_kib", 0, (double) sql.sides[BENCH_OWN].peak_kib);
	if (j->plan.spans)
		bench_print("", "spans", 3, (double) bench_collected() / sql.sides[BENCH_OWN].count);
	bench_print_rate("plugin_per_s", &plugin);
	bench_print_rate("exec_per_s", &exec);
	bench_print_yardstick("baseline_per_s", &baseline, "times", &sql.sides[BENCH_OWN]);
	bench_print_end();
}

int main(int argc, char **argv)
{
	bench b;
	int status = 0;
	bool large = bench_flag(&argc, argv, "--large");
	bool shared = bench_flag(&argc, argv, "--shared");
	bool call = bench_flag(&argc, argv, "--call"), c_function = bench_flag(&argc, argv, "--c-function");
	const char *handler = bench_flag(&argc, argv, "--c-batch") || c_function ? PLUGIN : call ? CALL : NULL;
	int64_t asked_prefetch = bench_option(&argc, argv, "--prefetch", 0, PREFETCH_MAX);
	int64_t workers = bench_option(&argc, argv, "--workers", 0, BENCH_WORKERS_MAX);
	job j = {
		.plan = bench_read_plan(&argc, argv, BENCH_ROUNDS),
		.statements = bench_flag(&argc, argv, "--statements") || shared,
		.plugin = bench_flag(&argc, argv, "--plugin"),
		.exec = bench_flag(&argc, argv, "--exec"),
		.baseline = bench_flag(&argc, argv, "--baseline"),
	};
	j.plan.spans = bench_flag(&argc, argv, "--spans");
	j.turn_s = bench_option(&argc, argv, "--seconds", j.statements ? TURN_S : 0, TURN_S_MAX);
	j.count = bench_operand(argc, argv, 1, large ? LARGE_COUNT : COUNT_DEFAULT, COUNT_MAX);
	bench_open(&b);
	b.batches = j.statements;
	b.settings.consumer.prefetch = asked_prefetch;
	if (workers > 0)
		b.settings.consumer.workers = workers;
	if (c_function)
		(void) setenv("BENCH_PLUGIN_SINGLY", "yes", 1);
	if (call)
		bench_sql(&b,
		    "CREATE PROCEDURE bench_take (number BIGINT, name VARBINARY(255))"
		    " INSERT INTO bench_effect (n, business_key, at) VALUES (number, name, NOW(6))");
	if (large)
		status = report_large(&b, j.count);
	else
		compare(&b, &j, shared ? SHARED_ROW : j.statements ? OWN_ROW : handler);
	bench_close(&b);
	return status;
}
