/* yardstick.c - see yardstick.h. */
#include "yardstick.h"

#include <stdlib.h>

#include "effects.h"
#include "listener.h"
#include "mq/topology.h"

enum { WARM_MESSAGES = 50000 };

typedef struct bench_listener listener;

static void declare_queue(bench *b, const char *queue)
{
	relmq__error err;
	relmq__conn mq;
	amqp_table_entry_t type = { .key = amqp_cstring_bytes("x-queue-type"),
		.value = { .kind = AMQP_FIELD_KIND_UTF8, .value.bytes = amqp_cstring_bytes("quorum") } };

	bench_connect(b, &mq, "bench");
	if (relmq__queue_declare(&mq, queue, (amqp_table_t){ 1, &type }, &err) != RELMQ_OK)
		bench_die("%s", err.text);
	relmq__conn_close(&mq, true);
}

/* Until the queue is full, a lock on the listener's inbox keeps it from working. */
static void refill(bench *b, const listener *l, int64_t count)
{
	bench_fresh_totals(b);
	bench_empty_tables(b);
	bench_sql(b, "TRUNCATE TABLE bench_inbox");

	bench_sql(b, "LOCK TABLES bench_inbox WRITE");
	bench_publish_to(b, l->queue, count, BENCH_BODY, NULL);
	bench_wait_quiet(b);
	bench_sql(b, "UNLOCK TABLES");
}

/* The listener keeps no order, so only the number of effects is checked. */
static void finish(bench *b, const listener *l, int64_t count)
{
	bench_finish_effects(b, l->pid, "java", count);

	if (bench_number(b, "SELECT COUNT(*) - COUNT(DISTINCT n) FROM bench_effect") != 0)
		bench_fail("java", "has had an effect twice");
	bench_check_totals(b);
}

/* A pool without autocommit spares each transaction two round trips. The prefetch is Spring's default. */
static void start(bench *b, listener *l, int64_t sessions)
{
	declare_queue(b, l->queue);
	(void) setenv("RELMQ_BENCH_QUEUE", l->queue, 1);
	bench_export_ports(b, l->far);

	l->pid = bench_listener_start(b, "TransactionListener", sessions,
	    "--spring.datasource.hikari.auto-commit=false", "--spring.rabbitmq.listener.simple.prefetch=250");

	bench_export_ports(b, false);
	(void) unsetenv("RELMQ_BENCH_QUEUE");
}

/* A JVM needs many messages to compile its code. They would take minutes with the delay and with durable commits. */
void bench_yardstick_start(bench *b, bench_yardstick *y, const bench_plan *plan, int64_t sessions)
{
	const int64_t ports[BENCH_ROUTES] = { b->settings.mysql.port, b->settings.rabbitmq.port };
	*y = (bench_yardstick){ { { .queue = "spring.near" }, { .queue = "spring.far", .far = true } }, 1 };
	if (plan->delay_ms > 0) {
		b->delay = bench_delay_open(ports, 0);
		y->count = 2;
	}

	bench_listener_install(b);
	bench_sql(b, "SET @flush = @@GLOBAL.innodb_flush_log_at_trx_commit, @sync = @@GLOBAL.sync_binlog");
	bench_sql(b, "SET GLOBAL innodb_flush_log_at_trx_commit = 0, GLOBAL sync_binlog = 0");

	for (listener *l = y->listeners; l < y->listeners + y->count; l++) {
		bench_say("warming a listener up");
		start(b, l, sessions);
		refill(b, l, WARM_MESSAGES);
		finish(b, l, WARM_MESSAGES);
	}

	bench_sql(b, "SET GLOBAL innodb_flush_log_at_trx_commit = @flush, GLOBAL sync_binlog = @sync");
	if (plan->delay_ms > 0)
		bench_delay_change(b->delay, plan->delay_ms);
}

void bench_yardstick_round(bench *b, bench_yardstick *y, int64_t count)
{
	for (listener *l = y->listeners; l < y->listeners + y->count; l++) {
		b->far = l->far;
		int64_t messages = bench_turn_size(b, count);

		refill(b, l, messages);
		bench_measure_effects(b, l->pid, "java", "Spring with an inbox", messages, &l->sum);
		finish(b, l, messages);
	}
	b->far = false;
}

void bench_yardstick_end(bench_yardstick *y, const bench_series *relmq)
{
	for (const listener *l = y->listeners; l < y->listeners + y->count; l++) {
		bench_side side = l->far ? BENCH_FAR : BENCH_OWN;
		bench_kill(l->pid);
		bench_print(BENCH_PREFIXES[side], "spring_per_s", 0, bench_rate(&l->sum));
		bench_print(BENCH_PREFIXES[side], "spring_ratio", 3, bench_median_ratio(&relmq->sides[side], &l->sum));
	}
}
