/* test_batches.c - what a batch of saga messages, of `emit` or of held keys does, and how many round trips it takes.
 * The tests call the worker's parts themselves, so they choose the batch, and nothing else uses the counted session. */
#include <criterion/criterion.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "consumer/admission/admission.h"
#include "consumer/admission/deferred.h"
#include "consumer/delivery/emit.h"
#include "consumer/delivery/saga_answer.h"
#include "consumer/handlers/saga/coordinator.h"
#include "consumer/held_keys/deferred_keys.h"
#include "consumer/inbox/preempt.h"
#include "support/env/testenv.h"
#include "support/fakes/testgate.h"

#define OK(call)     cr_assert_eq(call, RELMQ_OK, "%s", err.text)
#define EACH_SIZE(n) for (int n = 2; n <= 120; n *= 60)

enum { MOST = 1000, SEVEN_DAYS_S = 7 * 86400 };

static env e;
static gate proxy;
static relmq__mysql_settings far;
static relmq__db db; /* through the proxy */
static relmq__buf sql;
static relmq__error err;
static relmq_delivery *made[MOST], *ds[MOST];
static size_t made_count, count;

static void begin(void)
{
	relmq__multi_query first = { 0 };
	env_open(&e);
	gate_start(&proxy, e.settings.mysql.port);
	gate_set(&proxy, true);
	far = e.settings.mysql;
	far.port = proxy.port;
	OK(relmq__db_open(&db, &far, 1, &err));
	db.writable.watched = false; /* its question comes once a second */
	(void) relmq__multi_query_say(&first, "DO 0");
	(void) relmq__multi_query_say(&first, "DO 0");
	OK(relmq__multi_query_run(&db, &first, &err)); /* switches multi-statements on */
	relmq__multi_query_free(&first);
}

static void end(void)
{
	while (made_count > 0)
		relmq__delivery_free(made[--made_count]);
	relmq__buf_free(&sql);
	relmq__db_close(&db);
	gate_stop(&proxy);
	env_close(&e);
}

TestSuite(batches, .init = begin, .fini = end, .timeout = 120);

/* Since the last call. */
static void expect_trips(int expected)
{
	int seen = atomic_exchange(&proxy.trips, 0);
	cr_expect_eq(seen, expected, "%d round trips for %zu deliveries, not %d", seen, count, expected);
}

static void new_batch(void)
{
	count = 0;
	atomic_store(&proxy.trips, 0);
}

static const char *text(const char *format, ...) __attribute__((format(printf, 1, 2)));
static const char *text(const char *format, ...)
{
	static char ring[8][128];
	static unsigned next;
	char *out = ring[next++ % 8];
	va_list args;
	va_start(args, format);
	(void) vsnprintf(out, sizeof(ring[0]), format, args);
	va_end(args);
	return out;
}

/* Appends a delivery to the batch. `headers` has names and values in turn, and ends with NULL. */
static relmq_delivery *add(const char *id, const char *const *headers)
{
	amqp_table_entry_t entries[8];
	amqp_basic_properties_t props = { .message_id = amqp_cstring_bytes(id),
		._flags = AMQP_BASIC_MESSAGE_ID_FLAG | AMQP_BASIC_HEADERS_FLAG | AMQP_BASIC_REPLY_TO_FLAG,
		.reply_to = amqp_cstring_bytes("order.saga"),
		.headers.entries = entries };
	for (; headers != NULL && *headers != NULL; headers += 2)
		entries[props.headers.num_entries++] = (amqp_table_entry_t){ amqp_cstring_bytes(headers[0]),
			{ .kind = AMQP_FIELD_KIND_UTF8, .value.bytes = amqp_cstring_bytes(headers[1]) } };
	relmq__msg *msg = relmq__msg_new();
	cr_assert(relmq__msg_set_props(msg, &props) && relmq__msg_set_body(msg, "{}", 2));
	relmq_delivery *d = made[made_count++] = ds[count++] = relmq__delivery_new(msg);
	d->queue = d->consumer = "undo";
	d->attempt = 1;
	d->key.order = relmq__delivery_hash(d);
	d->saga.role = relmq__participant_role(d);
	return d;
}

static void expect_text(const char *query, const char *expected)
{
	char *seen = env_text(&e, "%s", query);
	cr_expect_str_eq(seen, expected, "%s: \"%s\", not \"%s\"", query, seen, expected);
	free(seen);
}

/* --- the coordinator ---------------------------------------------------------------------- */

static void add_answer(const char *saga, const char *step, const char *word)
{
	(void) add(text("%s-%s-%s", saga, step, word),
	    (const char *[]){ "saga-id", saga, "saga-name", "order", "saga-step", step, "saga-answer", word, NULL });
}

/* Leaves the transaction open. */
static relmq_verdict coordinate(relmq_delivery **batch, size_t n)
{
	static relmq__saga_step steps[] = { { "stock", "stock", "stock.undo", 0, false },
		{ "ship", "ship", "ship.undo", 0, false } };
	static const relmq__saga_settings kind = { "order", "order.saga", "", "done", 3600000, 60000, 0, steps, 2 };
	relmq__handler *h;
	size_t ran = 0;
	OK(relmq__handler_saga_open(&h, &kind, &err));
	OK(relmq__db_begin(&db, &err));
	atomic_store(&proxy.trips, 0);
	relmq_verdict verdict = h->ops->run_batch(h, batch, n, &ran, &db, &sql, INT64_MAX);
	cr_assert(verdict != RELMQ_DONE || ran == n, "%zu of %zu ran", ran, n);
	relmq__handler_close(h);
	return verdict;
}

static void coordinate_and_commit(relmq_delivery **batch, size_t n, int trips)
{
	cr_assert_eq(coordinate(batch, n), RELMQ_DONE, "%s", batch[0]->reason);
	expect_trips(trips);
	OK(relmq__db_finish(&db, RELMQ_OK, &err));
}

Test(batches, starts_and_answers_take_two_round_trips, QUICK)
{
	EACH_SIZE (n) {
		new_batch();
		for (int i = 0; i < n; i++)
			(void) add(text("old-%d-%d", n, i), NULL);
		coordinate_and_commit(ds, count, 2);
		new_batch();
		for (int i = 0; i < n; i++) {
			add_answer(text("old-%d-%d", n, i), "stock", "done");
			(void) add(text("new-%d-%d", n, i), NULL);
		}
		coordinate_and_commit(ds, count, 2);
	}
	expect_text("SELECT GROUP_CONCAT(step, n ORDER BY step) FROM (SELECT step, COUNT(*) n FROM message_saga"
	            " GROUP BY step) steps",
	    "ship122,stock122");
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE status = 4"), 244);
	cr_expect_eq(
	    env_number(&e, "SELECT COUNT(*) FROM message_outbox JOIN message_saga ON msg_id = timeout_id"), 244);
}

/* What the saga's row and its messages hold, without times and ids. Free the result. */
static char *traces(const char *saga)
{
	env_sql(&e, "SET SESSION group_concat_max_len = 1000000");
	return env_text(&e,
	    "SELECT REGEXP_REPLACE(REPLACE(CONVERT(CONCAT_WS(' ', state, step, reason, due_at IS NULL, progress, history,"
	    " (SELECT GROUP_CONCAT(CONCAT_WS(' ', IF(status = 4, msg_id = timeout_id, msg_id), routing_key, business_key,"
	    " CAST(headers AS BINARY), payload) ORDER BY id) FROM (SELECT * FROM message_outbox) o"
	    " WHERE headers LIKE '%%\"%s\"%%')) USING utf8mb4), '%s', 'ID'), '[0-9]{16}', 'TIME')"
	    " FROM (SELECT state, step, reason, due_at, progress, history, timeout_id FROM message_saga"
	    " WHERE id = '%s') s",
	    saga, saga, saga);
}

Test(batches, several_messages_of_one_saga_end_as_they_do_one_by_one)
{
	static const char *const answers[][2] = { { "stock", "done" }, { "stock", "failed" }, { "ship", "failed" },
		{ "ship", "undone" }, { "stock", "undone" } };
	for (size_t total = 2; total <= 6; total++) {
		char *seen[3];
		for (size_t way = 0; way < 3; way++) { /* one by one; all together; all but the start together */
			char saga[32];
			(void) snprintf(saga, sizeof(saga), "saga-%zu-%zu", total, way);
			new_batch();
			(void) add(saga, (const char *[]){ "x-relmq-key", "customer", NULL });
			for (size_t i = 1; i < total; i++)
				add_answer(saga, answers[i - 1][0], answers[i - 1][1]);
			for (size_t at = 0, n; at < total; at += n) {
				n = way == 0 || (way == 2 && at == 0) ? 1 : total - at;
				coordinate_and_commit(ds + at, n, 2);
			}
			seen[way] = traces(saga);
		}
		cr_expect_not_null(strstr(seen[0], "ID/order/ship ship customer"), "%s", seen[0]);
		for (size_t way = 1; way < 3; way++) {
			cr_expect_str_eq(seen[way], seen[0], "\n%s\n%s", seen[way], seen[0]);
			free(seen[way]);
		}
		free(seen[0]);
	}
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_saga WHERE state = 5"), 3);
}

Test(batches, the_answer_without_a_saga_gets_the_reason)
{
	(void) add("b", NULL);
	add_answer("a", "stock", "done"); /* before its start */
	(void) add("a", NULL);
	cr_assert_eq(coordinate(ds, count), RELMQ_REJECT);
	cr_expect(ds[0]->reason[0] == '\0' && strstr(ds[1]->reason, "unknown") != NULL && ds[2]->reason[0] == '\0');
	(void) relmq__db_give_up(&db, RELMQ_OK);
}

Test(batches, sagas_are_locked_in_the_order_of_their_ids)
{
	for (const char *id = "cba"; *id != '\0'; id++)
		(void) add(text("%c", *id), NULL);
	coordinate_and_commit(ds, count, 2);
	env_sql(&e, "START TRANSACTION");
	env_sql(&e, "UPDATE message_saga SET reason = 'mine' WHERE id = 'b' AND name = 'order'");
	cr_assert_eq(coordinate(ds, count), RELMQ_RETRY); /* the statement ends after a second, and keeps its locks */
	expect_text("SELECT GROUP_CONCAT(id ORDER BY id) FROM message_saga FOR UPDATE SKIP LOCKED", "b,c");
	env_sql(&e, "ROLLBACK");
	(void) relmq__db_give_up(&db, RELMQ_OK);
}

/* --- undos -------------------------------------------------------------------------------- */

static relmq_delivery *add_undo(const char *saga, const char *header, const char *value)
{
	return add(text("%s/order/stock/undo", saga),
	    (const char *[]){ "saga-id", saga, "saga-name", "order", "saga-step", "stock", header, value, NULL });
}

static void command_is(const char *saga, const char *state_and_lease)
{
	env_sql(&e,
	    "REPLACE INTO message_inbox (consumer, msg_id, state, lease_until) VALUES ('do', '%s/order/stock', %s)",
	    saga, state_and_lease);
}

/* For a `sql` handler. Returns the number of deliveries that it gets. */
static relmq__consumer_queue queues[] = { { .queue = "undo", .name = "", .undoes = "do" },
	{ .queue = "do", .name = "", .undoes = "" } };
static relmq__work_queue undo_queue = { .settings = queues };
static bool finished; /* the last admit() has finished a delivery */

static size_t admit(void)
{
	static const relmq__handler_ops ops = { 0 };
	static relmq__handler handler = { .ops = &ops };
	static relmq__settings settings = {
		.consumer = { .queues = queues, .queue_count = 2, .inbox_retention_ms = SEVEN_DAYS_S * INT64_C(1000) }
	};
	relmq__participant participant = { .settings = &settings.consumer, .queue = &undo_queue };
	size_t n = count;

	undo_queue.handler = &handler;
	participant.clock_ahead_us = env_number(&e, "SELECT UNIX_TIMESTAMP() * 1000000") - now_ms() * 1000;
	OK(relmq__participant_admit(&participant, &db, &sql, ds, &n, &finished, &err));
	return n;
}

Test(batches, undos_of_commands_that_were_done_take_one_round_trip, QUICK)
{
	EACH_SIZE (n) {
		new_batch();
		env_sql(&e, "START TRANSACTION");
		for (int i = 0; i < n; i++) {
			command_is(text("%d-%d", n, i), "1, NULL");
			(void) add_undo(text("%d-%d", n, i), NULL, NULL);
		}
		env_sql(&e, "COMMIT");
		cr_expect_eq(admit(), count);
		expect_trips(1);
	}
}

Test(batches, undos_of_every_kind_share_one_transaction)
{
	EACH_SIZE (n) {
		relmq_delivery **first = made + made_count;
		new_batch();
		env_sql(&e, "START TRANSACTION");
		for (int i = 0; i < n; i++) {
			command_is(text("begun-%d-%d", n, i), "2, NOW(6) - INTERVAL 1 SECOND");
			(void) add_undo(text("begun-%d-%d", n, i), NULL, NULL);
			(void) add_undo(text("unknown-%d-%d", n, i), NULL, NULL);
			(void) add_undo(text("forgotten-%d-%d", n, i), "saga-done", "true");
		}
		env_sql(&e, "COMMIT");
		cr_expect_eq(admit(), (size_t) n);
		expect_trips(5); /* read; begin; insert; update; answers and commit */
		for (int i = 0; i < n; i++) {
			cr_expect(first[3 * i]->state == RELMQ__DELIVERY_COMMITTED);
			cr_expect(first[3 * i + 1]->state == RELMQ__DELIVERY_COMMITTED);
			cr_expect(ds[i] == first[3 * i + 2] && ds[i]->state == RELMQ__DELIVERY_QUEUED);
		}
	}
	expect_text(
	    "SELECT GROUP_CONCAT(line, ' ', n ORDER BY line) FROM (SELECT CONCAT_WS(' ', consumer, LEFT(msg_id, 5),"
	    " state, lease_owner) line, COUNT(*) n FROM message_inbox GROUP BY 1) kinds",
	    "do begun 1 preempted 122,do forgo 1  122,do unkno 1 preempted 122,"
	    "undo begun 1 preempted 122,undo unkno 1 preempted 122");
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE headers LIKE '%%\"undone\"%%'"), 244);
}

Test(batches, an_undo_runs_after_an_earlier_service_and_is_refused_after_a_procedure_that_has_committed, QUICK)
{
	env_sql(&e,
	    "INSERT INTO message_inbox (consumer, msg_id, state, epoch, lease_owner) VALUES"
	    " ('do', 'a/order/stock', 2, 0, 'running 7'), ('do', 'b/order/stock', 2, 1, ''),"
	    " ('do/relmq-handler', 'b/order/stock', 1, 0, ''), ('do', 'c/order/stock', 2, 1, '')");
	relmq_delivery *a = add_undo("a", NULL, NULL), *b = add_undo("b", NULL, NULL), *c = add_undo("c", NULL, NULL);
	cr_expect(admit() == 1 && ds[0] == b);
	cr_expect(a->state == RELMQ__DELIVERY_REJECT && c->state == RELMQ__DELIVERY_COMMITTED);
}

Test(batches, an_undo_that_waits_or_is_refused_holds_back_only_its_key_and_claims_nothing, QUICK)
{
	command_is("leased", "2, NOW(6) + INTERVAL 1 HOUR");
	relmq_delivery *waits = add_undo("leased", NULL, NULL), *old = add_undo("old", "saga-command-us", "1");
	relmq_delivery *behind = add_undo("behind", NULL, NULL), *plain = add("plain", NULL);
	behind->key.order = waits->key.order;
	add("plain-behind", NULL)->key.order = old->key.order;
	cr_expect(admit() == 1 && ds[0] == plain);
	cr_expect(waits->state == RELMQ__DELIVERY_QUEUED && waits->not_before_ms > 0);
	cr_expect(old->state == RELMQ__DELIVERY_REJECT && behind->state == RELMQ__DELIVERY_QUEUED); /* not overtaken */
	expect_text("SELECT GROUP_CONCAT(msg_id, ' ', state) FROM message_inbox", "leased/order/stock 2");
}

Test(batches, the_copy_of_a_finished_undo_is_a_duplicate_and_is_answered_again, QUICK)
{
	const relmq_delivery *first = add_undo("a", NULL, NULL), *plain = add("plain", NULL);
	cr_expect(admit() == 1 && ds[0] == plain && finished);
	cr_expect_eq(first->state, RELMQ__DELIVERY_COMMITTED);

	new_batch();
	const relmq_delivery *copy = add_undo("a", NULL, NULL);
	cr_expect(admit() == 0 && finished);
	cr_expect_eq(copy->state, RELMQ__DELIVERY_DUPLICATE);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox WHERE headers LIKE '%%\"undone\"%%'"), 2);
}

Test(batches, an_undo_that_cannot_be_answered_waits_and_is_reported, QUICK)
{
	int64_t began_ms = now_ms();
	const relmq_delivery *undo = add_undo("a", NULL, NULL), *plain = add("plain", NULL);

	atomic_store(&undo_queue.agreed.cannot_answer, true);
	cr_expect(admit() == 1 && ds[0] == plain && !finished);
	atomic_store(&undo_queue.agreed.cannot_answer, false);

	cr_expect(undo->state == RELMQ__DELIVERY_QUEUED && undo->not_before_ms > began_ms); /* not acked */
	cr_expect_gt(atomic_load(&undo_queue.holds_commands_until_ms), began_ms);
	expect_text("SELECT COUNT(*) FROM message_outbox", "0");
}

Test(batches, a_row_that_has_changed_since_the_read_is_not_claimed)
{
	static const char *const changes[][2] = { { NULL, "1, NULL" }, { NULL, "2, NOW(6) + INTERVAL 1 HOUR" },
		{ "2, NULL", "1, NULL" }, { "2, NULL", "2, NOW(6) + INTERVAL 1 HOUR" } };
	for (size_t i = 0; i < sizeof(changes) / sizeof(changes[0]); i++) {
		relmq__preemption command = { { .consumer = "do", .id = amqp_cstring_bytes("a/order/stock") },
			.wanted = true };
		relmq__preemption *all = &command;
		env_sql(&e, "DELETE FROM message_inbox");
		if (changes[i][0] != NULL)
			command_is("a", changes[i][0]);
		OK(relmq__preempt_read(&db, &sql, &all, 1, &err));
		cr_assert(relmq__preempt_claims(&command));
		command_is("a", changes[i][1]);
		OK(relmq__db_begin(&db, &err));
		cr_expect_eq(relmq__db_finish(&db, relmq__preempt_write(&db, &sql, &all, 1, &err), &err), RELMQ_EDB);
		cr_expect_eq(db.class, RELMQ__DB_RETRY_TX);
		expect_text("SELECT lease_owner FROM message_inbox", "");
	}
}

/* --- emit --------------------------------------------------------------------------------- */

static void add_emitter(const char *id, const char *body, json_int_t delay_ms)
{
	json_t *list = json_pack("[{ss ss ss} {ss ss sI s{ss}}]", "routing_key", "now", "key", id, "body", body,
	    "routing_key", "later", "key", id, "delay_ms", delay_ms, "headers", "from", id);
	OK(relmq__emit_parse(&add(id, NULL)->handler.emit, list, &err));
	json_decref(list);
}

static relmq_code emit(void)
{
	relmq_outbox *writer;
	relmq_code code = RELMQ_OK;
	OK(relmq__outbox_open(&writer, db.mysql, NULL, &err));
	OK(relmq__db_begin(&db, &err));
	atomic_store(&proxy.trips, 0);
	for (size_t i = 0; i < count && code == RELMQ_OK; i++)
		code = relmq__emit_gather(ds[i]->handler.emit, relmq_delivery_id(ds[i]), writer, &err);
	if (code == RELMQ_OK)
		code = relmq__outbox_flush(writer, &err);
	relmq_outbox_close(writer);
	return code;
}

Test(batches, emits_take_two_round_trips_and_keep_their_order, GATE)
{
	EACH_SIZE (n) {
		new_batch();
		for (int i = 0; i < n; i++)
			add_emitter(text("%03d-%03d", n, i), "body", 3600000);
		OK(emit());
		OK(relmq__db_finish(&db, RELMQ_OK, &err));
		expect_trips(3); /* with the COMMIT, which the unanswered closing of the statement precedes */
	}
	expect_text("SELECT GROUP_CONCAT(DISTINCT CONCAT_WS(' ', routing_key, status, payload, next_retry_at > NOW(),"
	            " LOCATE(business_key, CAST(headers AS BINARY)) > 0) ORDER BY routing_key) FROM message_outbox",
	    "later 4  1 1,now 0 body");
	cr_expect_eq(env_number(&e,
	                 "SELECT COUNT(DISTINCT msg_id) FROM (SELECT msg_id, ROW_NUMBER() OVER (ORDER BY id) a,"
	                 " ROW_NUMBER() OVER (ORDER BY business_key, status) b FROM message_outbox) o WHERE a = b"),
	    244);
}

Test(batches, large_emits_are_split_and_a_refused_one_fails_them_all)
{
	enum { LARGE = 100000 };
	char *body = calloc(1, LARGE + 1);
	for (int i = 0; i < 7; i++)
		add_emitter(text("%d", i), memset(body, 'a' + i, LARGE), 1);
	free(body);
	OK(relmq__db_finish(&db, emit(), &err));
	expect_text("SELECT GROUP_CONCAT(business_key, RIGHT(payload, 1) ORDER BY id) FROM message_outbox",
	    "0a,0,1b,1,2c,2,3d,3,4e,4,5f,5,6g,6");
	env_sql(&e, "ALTER TABLE message_outbox ADD CONSTRAINT refuses CHECK (business_key <> 'last')");
	add_emitter("last", "", 1);
	cr_expect_eq(relmq__db_finish(&db, emit(), &err), RELMQ_EDB);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_outbox"), 14);
}

/* --- held keys ---------------------------------------------------------------------------- */

static relmq_delivery *add_keyed(const char *id, const char *key)
{
	relmq_delivery *d = add(id, (const char *[]){ "x-relmq-key", key, NULL });
	d->key.on_retry = RELMQ__WAITS_WITH_KEY;
	return d;
}

static void hold_keys(int n)
{
	env_sql(&e, "DELETE FROM message_deferred");
	env_sql(&e,
	    "INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload, next_attempt_at)"
	    " WITH RECURSIVE n AS (SELECT 0 AS i UNION ALL SELECT i + 1 FROM n WHERE i < %d)"
	    " SELECT 'undo', CONCAT('key-', i), CONCAT('first-', i), '', '', '', NOW(6) FROM n",
	    n - 1);
}

Test(batches, joining_lists_takes_seven_round_trips_also_beside_a_locked_list, GATE)
{
	relmq__deferred t = { .db = &db };
	EACH_SIZE (n) {
		size_t settled, unheld;
		new_batch();
		hold_keys(n + 1);
		for (int i = 0; i < 2 * (n + 1); i++)
			(void) add_keyed(text("%d", i), text("key-%d", i % (n + 1)));
		relmq_delivery *unrelated = add_keyed("free", "free");
		env_sql(&e, "START TRANSACTION");
		env_sql(
		    &e, "UPDATE message_deferred SET reason = 'mine' WHERE consumer = 'undo' AND msg_id = 'first-1'");
		OK(relmq__deferred_follow(&t, ds, count, &settled, &unheld, &err));
		expect_trips(7);
		env_sql(&e, "ROLLBACK");
		cr_expect(settled == 2 * (size_t) n && unheld == 1 && ds[settled] == unrelated);
		cr_expect(ds[count - 2]->not_before_ms > 0 && ds[count - 1]->not_before_ms > 0);
		expect_text("SELECT GROUP_CONCAT(msg_id ORDER BY position) FROM message_deferred"
		            " WHERE business_key IN ('key-0', 'key-1')",
		    text("first-0,first-1,0,%d", n + 1));
	}
	relmq__deferred_free(&t);
}

Test(batches, taking_lists_takes_four_round_trips_and_settling_them_two, GATE)
{
	relmq__deferred_keys h = { .db = &db, .lease_ms = 60000 };
	for (int n = 2; n <= 100; n *= 50) {
		struct relmq__key_batch_list taken = TAILQ_HEAD_INITIALIZER(taken),
		                             locked = TAILQ_HEAD_INITIALIZER(locked);
		hold_keys(n);
		new_batch();
		OK(relmq__deferred_keys_take(&h, &(relmq__next_due){ .consumer = "undo" },
		    &(relmq__take){ MOST, 100, MOST, RELMQ__TAKE_NEW }, &taken, &err));
		expect_trips(4);
		OK(relmq__deferred_keys_settle(&h, &taken, &locked, &err));
		expect_trips(2);
		cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_deferred"), 0);
		for (relmq__key_batch *s = TAILQ_FIRST(&taken), *next; s != NULL; s = next) {
			next = TAILQ_NEXT(s, link);
			relmq__key_batch_free(s);
		}
	}
	relmq__deferred_keys_free(&h);
}
