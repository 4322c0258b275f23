/* saga.c - measures sagas of three sql steps beside the same messages without a coordinator.
 *
 * Both sides send eight messages an order through one relay and one consumer: the start, three commands, three answers
 * and the final message. Without a coordinator, each handler writes the next message to the outbox by SQL, so there is
 * no state, no time-out and no undo. The time runs from the start of the programs to the last effect. */
#include <jansson.h>
#include <stdio.h>

#include "rig/effects.h"
#include "rig/outbox.h"
#include "rig/turns.h"

enum { COUNT_DEFAULT = 3000, COUNT_MAX = 1000000, STEPS = 3, EFFECTS = STEPS + 1 };

#define SEND(queue, type)                                                                                \
	"INSERT INTO message_outbox (routing_key, type, business_key, payload) VALUES (" queue ", " type \
	", :business_key, :payload)"

/* The commands, then the final message. */
static const char *const QUEUES[EFFECTS] = { "stock", "payment", "shipping", "done" };

/* The result is borrowed from `queues`. */
static json_t *add_queue(json_t *queues, const char *name, const char *statement)
{
	json_t *queue = json_pack("{ss s{ss s[s]}}", "queue", name, "handler", "kind", "sql", "statements", statement);
	if (json_array_append_new(queues, queue) != 0)
		bench_die("out of memory");
	return queue;
}

static void add_saga(json_t *config, json_t *queues)
{
	json_t *steps = json_array();
	for (int i = 0; i < STEPS; i++) {
		char undo[32];
		(void) snprintf(undo, sizeof(undo), "%s.undo", QUEUES[i]);
		(void) add_queue(queues, QUEUES[i], BENCH_STATEMENT);
		(void) json_object_set_new(add_queue(queues, undo, "DO 0"), "undoes", json_string(QUEUES[i]));
		(void) json_array_append_new(
		    steps, json_pack("{ss ss ss}", "name", QUEUES[i], "command", QUEUES[i], "undo", undo));
	}
	(void) json_object_set_new(config, "sagas",
	    json_pack("[{ss ss ss ss so}]", "name", "order", "queue", BENCH_QUEUE, "within", "1h", "done",
	        QUEUES[STEPS], "steps", steps));
}

/* An answer's type names the next queue. The start has no type. A step writes only its answer: a second statement
 * would keep the consumer from merging the INSERTs of a batch, and so flatter the sagas. */
static void add_chain(json_t *queues)
{
	char sql[256];
	(void) snprintf(sql, sizeof(sql), SEND("IF(:type > '', :type, '%s')", "''"), QUEUES[0]);
	(void) add_queue(queues, BENCH_QUEUE, sql);
	for (int i = 0; i < STEPS; i++) {
		(void) snprintf(sql, sizeof(sql), SEND("'" BENCH_QUEUE "'", "'%s'"), QUEUES[i + 1]);
		(void) add_queue(queues, QUEUES[i], sql);
	}
}

static void configure(bench *b, bool saga)
{
	bench_configure(b, "", 0);
	json_t *config = json_load_file(b->config, 0, NULL);
	json_t *queues = json_object_get(json_object_get(config, "consumer"), "queues");
	if (json_array_clear(queues) != 0)
		bench_die("%s cannot be read", b->config);
	if (saga)
		add_saga(config, queues);
	else
		add_chain(queues);
	(void) add_queue(queues, QUEUES[STEPS], BENCH_STATEMENT);
	if (json_dump_file(config, b->config, 0) != 0)
		bench_die("%s cannot be written", b->config);
	json_decref(config);
}

static void check_result(bench *b, bool saga, int64_t count)
{
	char whole[128];
	(void) snprintf(whole, sizeof(whole),
	    "SELECT COUNT(*) FROM (SELECT n FROM bench_effect GROUP BY n HAVING COUNT(*) = %d) AS whole",
	    saga ? EFFECTS : 1);
	if (bench_number(b, whole) != count)
		bench_die("an effect is missing or came twice");
	if (saga && bench_number(b, "SELECT COUNT(*) FROM message_saga WHERE state = 4") != count)
		bench_die("a saga is not DONE");
}

static void run(bench *b, bool saga, int64_t count, bench_tally *sum)
{
	bench_span span;
	bench_empty_tables(b);
	bench_sql(b, "TRUNCATE TABLE message_saga");
	configure(b, saga);
	(void) bench_run(b, "relmq", (char *[]){ "setup", NULL });
	bench_fill(b, count, false);
	bench_wait_quiet(b);
	bench_begin(b, &span, 0);
	pid_t consumer = bench_start(b, "relmq-consumer");
	pid_t relay = bench_start(b, "relmq-publisher");
	(void) bench_await_effects(b, consumer, relay, saga ? EFFECTS * count : count, 0);
	bench_end(b, &span, consumer, saga ? "sagas" : "without a coordinator", count);
	bench_stop(relay, "relmq-publisher");
	bench_stop(consumer, "relmq-consumer");
	check_result(b, saga, count);
	bench_add(sum, &span);
}

static void run_sagas(bench *b, bench_series *s, bench_side side)
{
	run(b, true, *(const int64_t *) s->arg, &s->sides[side]);
}

int main(int argc, char **argv)
{
	bench b;
	bench_tally plain = { 0 };
	bench_plan plan = bench_read_plan(&argc, argv, BENCH_ROUNDS);
	int64_t count = bench_operand(argc, argv, 1, COUNT_DEFAULT, COUNT_MAX);
	bench_series sagas = { .name = "sagas", .turn = run_sagas, .arg = &count };
	bench_open(&b);
	for (int round = 0; round < plan.rounds; round++) {
		if (plan.delay_ms == 0)
			run(&b, false, count, &plain);
		bench_round(&b, &plan, &sagas);
	}
	bench_close(&b);
	bench_print_series(&sagas, "");
	bench_print_yardstick("plain_per_s", &plain, "ratio", &sagas.sides[BENCH_OWN]);
	bench_print_end();
	return 0;
}
