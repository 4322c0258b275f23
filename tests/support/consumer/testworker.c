/* support/consumer/testworker.c - builds the parts that a worker borrows, has its handlers, and runs its turns. */
#include "support/consumer/testworker.h"

#include <relmq/step.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "consumer/handlers/callback.h"
#include "consumer/handlers/sql/sql.h"
#include "records/message/repair.h"
#include "support/outbox/testoutbox.h"

#define OK(call) cr_assert_eq(call, RELMQ_OK, "%s", err.text)

enum { MOST = 16, LONG_MS = 600000 };

env e;
relmq__engine engine;
relmq__work_queue queue;
relmq__settings worker_settings;
relmq__worker_context worker;
void (*during_call)(void);
bool attach_fails;

static relmq__worker_env parts;
static relmq__error err;
static relmq_delivery *given[MOST];
static bool is_back[MOST];
static size_t given_count;
static int calls;
static char *last_tables;

/* --- the handlers --------------------------------------------------------------------------- */

static bool says(const relmq_delivery *d, const char *word)
{
	const char *body = d->msg->body.bytes;
	size_t len = strlen(word);
	return d->msg->body.len >= len && memcmp(body, word, len) == 0 && (d->msg->body.len == len || body[len] == '.');
}

static bool write_effect(MYSQL *mysql, const char *id)
{
	char sql[128];
	int n = snprintf(sql, sizeof(sql), "INSERT INTO effects (id) VALUES ('%s')", id);
	return mysql_real_query(mysql, sql, (unsigned long) n) == 0;
}

/* Each statement of a handler has the word "effects", so that a test can tell it from the worker's own. */
static bool control(MYSQL *tx, const char *verb)
{
	char sql[64];
	int n = snprintf(sql, sizeof(sql), "%s /* effects */", verb);
	return mysql_real_query(tx, sql, (unsigned long) n) == 0;
}

static relmq_verdict verdict_of(const relmq_delivery *d)
{
	void (*meanwhile)(void) = during_call;
	bool rejects = says(d, "reject") || (says(d, "reject once") && calls == 0);
	bool retries = says(d, "retry") || says(d, "commit, retry");
	calls++;
	during_call = NULL;
	if (meanwhile != NULL)
		meanwhile();
	if (rejects)
		return RELMQ_REJECT;
	return retries ? RELMQ_RETRY : RELMQ_DONE;
}

static relmq_verdict take_step(MYSQL *tx, void *d)
{
	bool ok = write_effect(tx, "step") && (says(d, "step") || control(tx, "COMMIT"));
	if (ok && says(d, "step commits, retry"))
		ok = control(tx, "SIGNAL SQLSTATE '45000'");
	return ok ? RELMQ_DONE : RELMQ_RETRY;
}

static relmq_verdict in_transaction(relmq_delivery *d, MYSQL *tx, void *arg)
{
	(void) arg;
	bool ok = write_effect(tx, relmq_delivery_id(d));
	if (ok && (says(d, "commit") || says(d, "commit, retry")))
		ok = control(tx, "COMMIT");
	if (ok && (says(d, "rollback") || says(d, "begin anew")))
		ok = control(tx, "ROLLBACK");
	if (ok && says(d, "begin anew"))
		ok = control(tx, "START TRANSACTION") && write_effect(tx, relmq_delivery_id(d));
	if (ok && (says(d, "step") || says(d, "step commits") || says(d, "step commits, retry")))
		return relmq_step(d, NULL, "only", take_step, d);
	if (!ok)
		return RELMQ_RETRY;

	relmq_verdict verdict = verdict_of(d);
	if (verdict == RELMQ_RETRY && mysql_errno(tx) == 0) /* the message is at fault */
		(void) control(tx, "SIGNAL SQLSTATE '45000'");
	return verdict;
}

static relmq_code attach(relmq__handler *h, relmq__calls *c, void **own, relmq__error *why)
{
	(void) h;
	*own = attach_fails ? NULL : c;
	return attach_fails ? relmq__fail(why, RELMQ_EINTERNAL, 0, "cannot be set up") : RELMQ_OK;
}

static bool has_room(void *own)
{
	return ((relmq__calls *) own)->open_count == 0;
}

static void begin_call(void *own, relmq_delivery *d)
{
	(void) own;
	cr_assert(write_effect(e.db.mysql, relmq_delivery_id(d)));
}

static void end_call(void *own)
{
	relmq_delivery *d = TAILQ_FIRST(&((relmq__calls *) own)->open);
	if (d == NULL)
		return;
	if (says(d, "emit")) {
		json_t *list = json_pack("[{ssssss}]", "routing_key", "next", "id", "out", "body", "x");
		OK(relmq__delivery_take_emit(d, list, &err));
		json_decref(list);
	}
	relmq__delivery_answer(d, verdict_of(d));
	relmq__calls_end(own, d, RELMQ__CALL_ANSWERED);
}

static void detach(void *own)
{
	(void) own;
}

static int64_t watch(void *own, struct pollfd *fds, size_t *count) /* NOLINT(readability-non-const-parameter) */
{
	(void) own, (void) fds, (void) count;
	return 0;
}

static relmq__handler *open_handler(handler_kind kind)
{
	static const relmq__external_ops ops = { { .external = true }, attach, has_room, begin_call, end_call, watch,
		detach };
	static relmq__handler external = { .ops = &ops.base };
	relmq__handler *h = &external;
	if (kind == C_HANDLER)
		OK(relmq__handler_callback_open(&h, in_transaction, NULL, NULL, &err));
	if (kind == SQL_HANDLER)
		OK(relmq__handler_sql_open(&h, &queue.settings->handler, &err));
	return h;
}

/* --- the worker ----------------------------------------------------------------------------- */

static void open_parts(void)
{
	relmq__mailboxes *m = &engine.mailboxes;
	relmq__work_queue_begin(&queue, 0, &worker_settings.consumer);
	cr_assert(relmq__mailboxes_open(m, &worker_settings.consumer, &queue, 1));
	atomic_store(&m->main_channel.generation, 1);
	relmq__reporter *reporter = relmq__reporter_new(&worker_settings, &engine.stats, 1, 1);
	relmq__reporter_name_queue(reporter, 0, queue.settings);
	m->tally = relmq__reporter_tally(reporter);
	engine.sessions.mysql = &worker_settings.mysql;
	engine.sessions.workers = m->workers;
	engine.sessions.worker_count = 1;
	engine.sessions.reporter = reporter;
	parts = (relmq__worker_env){ .self = m->workers,
		.settings = &worker_settings,
		.queues = &queue,
		.queue_count = 1,
		.control = &engine.control,
		.mailboxes = m,
		.sessions = &engine.sessions,
		.reporter = reporter,
		.stats = &engine.stats,
		.agreement = relmq__agreement_new(&worker_settings, &queue, 1, &engine.sessions),
		.recorder = { .mysql = &worker_settings.mysql, .error_logged = &engine.recorder_error_logged } };
}

void worker_open(handler_kind kind, const char *keys)
{
	static const char handler[] =
	    "\"handler\":{\"kind\":\"sql\",\"statements\":[\"INSERT INTO effects (id) VALUES (:msg_id)\"]}";
	env_open(&e);
	env_sql(&e, "CREATE TABLE effects (seq SERIAL PRIMARY KEY, id VARBINARY(255))");
	env_config(&e,
	    "\"consumer\":{\"workers\":1,\"queues\":[{\"queue\":\"q\",\"undoes\":\"commands\",\"batch_max\":100,%s%s},"
	    "{\"queue\":\"commands\",%s}]}",
	    keys, handler, handler);
	OK(relmq__settings_load(&worker_settings, e.config, &err));
	worker_settings.consumer.batch_time_ms = worker_settings.consumer.lease_ms = LONG_MS;
	worker_settings.mysql.read_timeout_ms = LONG_MS;
	OK(relmq__work_queue_configure(&queue, &worker_settings, worker_settings.consumer.queues, &err));
	queue.handler = open_handler(kind);
	open_parts();
	cr_assert(relmq__worker_init(&worker, &parts));
	(void) relmq__worker_run_next(&worker);
	cr_assert(worker.up, "the worker has no session: %s", engine.control.fatal_error.text);
}

/* Takes the deliveries that the worker has passed on. */
static void collect(void)
{
	relmq__mailboxes *m = &engine.mailboxes;
	relmq__queue *const boxes[] = { m->to_receiver, m->to_failure_publisher };
	for (size_t box = 0; box < sizeof(boxes) / sizeof(boxes[0]); box++)
		for (const relmq_delivery *d; (d = relmq__queue_pop(boxes[box])) != NULL;)
			for (size_t i = 0; i < given_count; i++)
				is_back[i] = is_back[i] || given[i] == d;
}

static void forget_deliveries(void)
{
	collect();
	while (given_count > 0)
		relmq__mailboxes_free_delivery(&engine.mailboxes, given[--given_count]);
	memset(is_back, 0, sizeof(is_back));
}

void worker_close(void)
{
	relmq__worker_free(&worker);
	forget_deliveries();
	relmq__reporter_release(parts.reporter);
	free(parts.agreement);
	if (!relmq__handler_is_external(queue.handler))
		relmq__handler_close(queue.handler);
	relmq__work_queue_end(&queue);
	relmq__mailboxes_close(&engine.mailboxes);
	relmq__queue_free(engine.mailboxes.to_receiver);
	relmq__settings_free(&worker_settings);
	free(last_tables);
	env_close(&e);
}

void worker_reset(void)
{
	static const char *const names[] = { "effects", "message_inbox", "message_deferred", "message_parked",
		"message_outbox", "message_step", "message_failure" };
	forget_deliveries();
	for (size_t i = 0; i < sizeof(names) / sizeof(names[0]); i++)
		env_sql(&e, "DELETE FROM %s", names[i]);
	calls = 0;
	worker.failures = worker.transaction.read_first_batches = worker.external.claimer.upsert_batches = 0;
	worker.deferrals[0] = (relmq__deferral_state){ 0 };
	worker.queue.queues[0].batch_size = worker.external.queues[0].batch_size = MOST;
	atomic_store(&queue.single_runs, 0);
	atomic_store(&queue.partitioning.direct_until_ms, 0);
}

bool run_turns(int most)
{
	relmq__worker_take_new(&worker);
	for (int turn = 0; turn < most && worker.queue.count > 0; turn++) {
		worker.outage.retry_at_ms = worker.work_outage.retry_at_ms = 0;
		queue.breaker.gate.probe_at_us = queue.breaker.gate.waiting_probe_at_us = RELMQ__AT_ONCE;
		for (relmq_delivery *d = TAILQ_FIRST(&worker.queue.all); d != NULL; d = TAILQ_NEXT(d, link))
			d->not_before_ms = 0;
		(void) relmq__worker_run_next(&worker);
		relmq__outcomes_flush(&worker.outcomes);
	}
	collect();
	return worker.queue.count == 0;
}

void run_to_end(void)
{
	cr_assert(run_turns(100), "the worker keeps deliveries: %s", states());
}

/* --- messages ------------------------------------------------------------------------------- */

static void add_headers(amqp_table_t *table, const char *const *headers)
{
	for (; headers != NULL && *headers != NULL; headers += 2)
		table->entries[table->num_entries++] = (amqp_table_entry_t){ amqp_cstring_bytes(headers[0]),
			{ .kind = AMQP_FIELD_KIND_UTF8, .value.bytes = amqp_cstring_bytes(headers[1]) } };
}

static relmq_delivery *new_delivery(const char *id, const char *body, const char *const *headers)
{
	amqp_table_entry_t entries[MOST];
	const char key[] = { id[0], '\0' };
	amqp_basic_properties_t props = { .message_id = amqp_cstring_bytes(id),
		._flags = AMQP_BASIC_MESSAGE_ID_FLAG | AMQP_BASIC_HEADERS_FLAG | AMQP_BASIC_REPLY_TO_FLAG,
		.reply_to = amqp_cstring_bytes("order.saga"),
		.headers.entries = entries };
	add_headers(&props.headers,
	    (const char *[]){ "x-relmq-key", key, "saga-id", key, "saga-name", "order", "saga-step", "pay", NULL });
	add_headers(&props.headers, headers);
	relmq__msg *msg = relmq__msg_new();
	cr_assert(relmq__msg_set_props(msg, &props) && relmq__msg_set_body(msg, body, strlen(body)));
	relmq_delivery *d = relmq__delivery_new(msg);
	d->broker.channel = &engine.mailboxes.main_channel;
	d->broker.generation = atomic_load(&d->broker.channel->generation);
	relmq__work_queue_assign(&queue, d);
	return d;
}

relmq_delivery *give_with(const char *id, const char *body, const char *const *headers)
{
	relmq_delivery *d = given[given_count++] = new_delivery(id, body, headers);
	relmq__worker_put(worker.self, d);
	return d;
}

relmq_delivery *give(const char *id, const char *body)
{
	return give_with(id, body, NULL);
}

void give_repair(const char *original, const char *earlier)
{
	const char *const headers[] = { RELMQ__REPAIR_H_ID, REPAIR, RELMQ__REPAIR_H_ORIGINAL, original,
		RELMQ__REPAIR_H_EARLIER, earlier, NULL };
	const amqp_table_entry_t settled = { amqp_cstring_bytes(RELMQ__REPAIR_H_SETTLED_US),
		{ AMQP_FIELD_KIND_I64, { .i64 = 1 } } };
	cr_assert(relmq__msg_edit_headers(give_with(REPAIR, "", headers)->msg, NULL, 0, &settled, 1));
}

const char *large(const char *body)
{
	static char padded[LARGE_BYTES + 1];
	memset(padded, '.', LARGE_BYTES);
	for (size_t i = 0; body[i] != '\0'; i++)
		padded[i] = body[i];
	return padded;
}

void lose_body(relmq_delivery *d)
{
	relmq__bodies *bodies = &engine.mailboxes.bodies;
	bodies->max_bytes = 0;
	bodies->directory = e.dir;
	relmq__bodies_store(bodies, d);
	cr_assert_eq(ftruncate(bodies->fd, 0), 0);
}

void add_to_list(const char *id, const char *body, bool leads)
{
	relmq__deferred table = { .db = &e.db };
	relmq_delivery *d = new_delivery(id, body, NULL);
	d->deferral.leads = leads;
	OK(relmq__deferred_prepare(&table, d, &err));
	OK(relmq__deferred_write(&table, &d, 1, &err));
	relmq__delivery_free(d);
	relmq__deferred_free(&table);
}

void add_to_inbox(const char *id, const char *set)
{
	env_sql(&e, "INSERT INTO message_inbox SET consumer = 'q', msg_id = '%s', %s", id, set);
}

/* With a binary log, MySQL asks for SUPER. */
void create_trigger(const char *fmt, ...)
{
	char sql[512] = "CREATE TRIGGER ";
	size_t len = strlen(sql);
	va_list args;
	va_start(args, fmt);
	(void) vsnprintf(sql + len, sizeof(sql) - len, fmt, args);
	va_end(args);
	admin_sql(&e, sql);
}

/* --- what became of them -------------------------------------------------------------------- */

const char *states(void)
{
	static char text[MOST * 16];
	int len = 0;
	text[0] = '\0';
	for (size_t i = 0; i < given_count; i++) {
		relmq__delivery_state state = given[i]->state;
		bool done = state == RELMQ__DELIVERY_COMMITTED || state == RELMQ__DELIVERY_DUPLICATE;
		const char *name = done ? "done" : relmq__state_name(state);
		len += snprintf(
		    text + len, sizeof(text) - (size_t) len, "%s%s", i > 0 ? " " : "", is_back[i] ? name : "kept");
	}
	return text;
}

/* A message may be parked twice, and a saga may be answered twice: both are harmless. */
const char *tables(void)
{
	free(last_tables);
	last_tables = env_text(&e,
	    "SELECT CONCAT_WS(' ',"
	    " (SELECT CONCAT('effects=', GROUP_CONCAT(id ORDER BY LEFT(id, 1), seq)) FROM effects),"
	    " (SELECT CONCAT('done=', GROUP_CONCAT(msg_id ORDER BY msg_id)) FROM message_inbox"
	    "  WHERE state = 1 AND consumer IN ('q', 'commands')),"
	    " (SELECT CONCAT('waiting=', GROUP_CONCAT(msg_id ORDER BY business_key, position)) FROM message_deferred),"
	    " (SELECT CONCAT('parked=', GROUP_CONCAT(DISTINCT CAST(msg_id AS BINARY))) FROM message_parked),"
	    " (SELECT CONCAT('sent=', GROUP_CONCAT(msg_id)) FROM message_outbox WHERE routing_key = 'next'),"
	    " (SELECT CONCAT('answers=', GROUP_CONCAT(DISTINCT word ORDER BY word)) FROM (SELECT"
	    "  CAST(JSON_UNQUOTE(JSON_EXTRACT(headers, '$.\"saga-answer\"')) AS CHAR(16)) AS word"
	    "  FROM message_outbox) a))");
	return last_tables;
}

void expect_now(const char *expected_states, const char *expected_tables)
{
	const char *seen = tables();
	cr_assert(strcmp(states(), expected_states) == 0 && strcmp(seen, expected_tables) == 0,
	    "\"%s\" and \"%s\", not \"%s\" and \"%s\"", states(), seen, expected_states, expected_tables);
}

void expect_end(const char *expected_states, const char *expected_tables)
{
	run_to_end();
	expect_now(expected_states, expected_tables);
}

void expect_reason(const relmq_delivery *d, const char *part)
{
	cr_expect(strstr(d->reason, part) != NULL, "\"%s\" lacks \"%s\"", d->reason, part);
}
