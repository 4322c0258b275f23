/* test_consumer_handlers.c - what a C handler can read of a message, and what it can add to a verdict. */
#include <criterion/criterion.h>
#include <pthread.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/consumer/testapp.h"

enum { PAUSE_MS = 300 };

static pthread_t thread;
static proc relay;

static void *run(void *arg)
{
	relmq_error err = RELMQ_ERROR_INIT;
	(void) arg;
	cr_expect_eq(relmq_consumer_run(consumer, &err), RELMQ_OK, "%s", err.text);
	return NULL;
}

/* `keys` are those of the queue in the configuration. */
static void start_with(
    relmq_consumer_opts o, const char *tiers, const char *keys, relmq_handler_fn fn, relmq_batch_fn batch)
{
	relmq_error err = RELMQ_ERROR_INIT;
	consumer_config(&e, &(setup){ .queue = keys });
	o.config = NULL;
	o.config_file = e.config;
	o.retry_tiers = tiers;
	cr_assert_eq(relmq_consumer_open(&consumer, &o, &err), RELMQ_OK, "%s", err.text);
	relmq_code code = batch != NULL ? relmq_consumer_handle_batch(consumer, e.queue, fn, batch, NULL, &err)
	                                : relmq_consumer_handle(consumer, e.queue, fn, NULL, &err);
	cr_assert_eq(code, RELMQ_OK, "%s", err.text);
	cr_assert_eq(relmq_consumer_declare(consumer, &err), RELMQ_OK, "%s", err.text);
	cr_assert_eq(pthread_create(&thread, NULL, run, NULL), 0);
}

static void start(const char *tiers, const char *keys, relmq_handler_fn fn, relmq_batch_fn batch)
{
	start_with(options(), tiers, keys, fn, batch);
}

static void finish(void)
{
	relmq_consumer_stop(consumer);
	(void) pthread_join(thread, NULL);
	if (relay.pid != 0)
		proc_kill(&relay);
	close_env();
}

TestSuite(consumer_handlers, .init = open_env, .fini = finish, .timeout = 90);

/* --- reading ------------------------------------------------------------------------------- */

static _Atomic int reads;

static relmq_verdict read_all(relmq_delivery *d, MYSQL *tx, void *arg)
{
	char names[64] = "";
	const char *name, *json = relmq_delivery_headers_json(d);
	(void) tx;
	(void) arg;
	cr_expect_str_eq(relmq_delivery_content_type(d), "text/csv");
	cr_expect_str_eq(relmq_delivery_content_encoding(d), "");
	cr_expect_str_eq(relmq_delivery_exchange(d), "amq.direct");
	cr_expect_str_eq(relmq_delivery_routing_key(d), e.name);
	for (size_t i = 0; (name = relmq_delivery_header_name(d, i)) != NULL; i++)
		if (strncmp(name, "x-", 2) != 0)
			(void) snprintf(names + strlen(names), sizeof(names) - strlen(names), "%s", name);
	cr_expect_str_eq(names, "ab");
	cr_expect_not_null(strstr(json, "\"a\":7,\"b\":[true,{\"c\":\"köln\"}]"), "%s", json);
	cr_expect_eq(relmq_delivery_headers_json(d), json);
	return ++reads == 1 ? RELMQ_RETRY : reads == 2 ? RELMQ_REJECT : RELMQ_DONE;
}

static void reads_the_same_in_a_retry_and_a_replay(const char *keys)
{
	char *output;
	cr_assert_not_null(amqp_queue_bind(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(e.queue),
	    amqp_cstring_bytes("amq.direct"), amqp_cstring_bytes(e.name), amqp_empty_table));
	env_sql(&e,
	    "INSERT INTO message_outbox (exchange, routing_key, business_key, content_type, headers, payload)"
	    " VALUES ('amq.direct', '%s', 'anna', 'text/csv', '{\"a\":7,\"b\":[true,{\"c\":\"köln\"}]}', '')",
	    e.name);
	start("200ms", keys, read_all, NULL);
	relay = env_start(&e, "relmq-publisher", NULL, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	cr_assert_eq(dlx(&e, &output, "replay", "--yes", NULL), 0, "%s", output);
	EVENTUALLY(SOON_MS, reads == 3); /* no call is lost */
	free(output);
}

Test(consumer_handlers, reads_through_a_retry_that_holds_no_key, QUICK)
{
	reads_the_same_in_a_retry_and_a_replay(ON_RETRY_PASS);
}

Test(consumer_handlers, reads_through_a_held_key)
{
	reads_the_same_in_a_retry_and_a_replay(NULL);
}

/* --- a delay ------------------------------------------------------------------------------- */

/* The body is the delay. */
static relmq_verdict ask_for_delay(relmq_delivery *d, MYSQL *tx, void *arg)
{
	size_t len;
	(void) arg;
	relmq_delivery_retry_after(d, strtoll(relmq_delivery_body(d, &len), NULL, 10));
	return retry_bad_message(tx);
}

static void put_delay(const char *ms, const char *key)
{
	put(&e, e.queue, &(note){ .id = ms, .key = key, .body = amqp_cstring_bytes(ms) }, 1);
}

/* The whole minutes from each retry's failure to its `time`, in rising order. */
static void expect_minutes(const char *time, const char *expected)
{
	char *minutes = env_text(&e,
	    "SELECT GROUP_CONCAT(ROUND(TIMESTAMPDIFF(SECOND, f.failed_at, %s) / 60) ORDER BY d.next_attempt_at)"
	    " FROM message_deferred d JOIN message_failure f USING (consumer, msg_id)",
	    time);
	cr_expect_str_eq(minutes, expected, "%s: %s", time, minutes);
	free(minutes);
}

/* A handler's delay is not rounded to an entry of `tiers`, and never shortens the usual delay. */
Test(consumer_handlers, a_retry_without_a_key_waits_for_the_delay_itself)
{
	put_delay("-1", NULL);
	put_delay("60000", NULL);
	put_delay("1020000", NULL);
	put_delay("7200000", NULL);
	put_delay("9223372036854775807", NULL);
	start("10m,1h", NULL, ask_for_delay, NULL);
	EVENTUALLY(SOON_MS, retries_waiting(&e) == 5 && env_number(&e, "SELECT COUNT(*) FROM message_failure") == 5);

	expect_minutes("d.next_attempt_at", "10,10,17,120,43200");
	expect_minutes("f.state_at", "10,10,17,120,43200");
}

/* Equal delays have counters of their own, the last counter takes all further retries, and a handler's delay does not
 * choose the counter. */
Test(consumer_handlers, retries_are_counted_by_the_position_of_their_delay, QUICK)
{
	relmq_consumer_stats stats = RELMQ_CONSUMER_STATS_INIT;
	put_delay("0", NULL);
	put_delay("-1", "a");
	put_delay("7200000", NULL);
	start("10ms,10ms,20ms", "\"max_attempts\":5", ask_for_delay, NULL);
	EVENTUALLY(SOON_MS, (relmq_consumer_stats_get(consumer, &stats), stats.parked == 2 && stats.retried == 9));

	cr_expect_eq(stats.retried_by_tier[0], 3);
	cr_expect_eq(stats.retried_by_tier[1], 2);
	cr_expect_eq(stats.retried_by_tier[2], 4);
	cr_expect_eq(stats.retried_by_tier[3], 0);
}

Test(consumer_handlers, a_held_key_waits_for_the_delay_itself, QUICK)
{
	put_delay("7200000", "a");
	put_delay("9223372036854775807", "b");
	start("200ms", NULL, ask_for_delay, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_deferred") == 2);
	char *hours = env_text(&e,
	    "SELECT GROUP_CONCAT(ROUND(TIMESTAMPDIFF(MINUTE, NOW(6), next_attempt_at) / 60) ORDER BY next_attempt_at)"
	    " FROM message_deferred");
	cr_expect_str_eq(hours, "2,720");
	free(hours);
}

/* --- a pause ------------------------------------------------------------------------------- */

static _Atomic bool is_down = true;
static _Atomic int refusals;

/* A pause is always asked for, and must count only with RETRY. */
static relmq_verdict call_service(relmq_delivery *d, MYSQL *tx, void *arg)
{
	static app a;
	bool down = is_down;
	relmq_verdict verdict = write_effect(d, tx, &a);
	(void) arg;
	relmq_delivery_pause_queue(d, down ? PAUSE_MS : 3600000);
	refusals += down;
	return down ? RELMQ_RETRY : verdict;
}

static relmq_verdict call_service_together(relmq_delivery *const *ds, size_t n, MYSQL *tx, void *arg)
{
	relmq_verdict verdict = RELMQ_DONE;
	for (size_t i = 0; i < n && verdict == RELMQ_DONE; i++)
		verdict = call_service(ds[i], tx, arg);
	return verdict;
}

/* Each of the four workers can begin once in a pause. */
static void pauses(int count, const char *keys, relmq_batch_fn batch)
{
	int64_t from_ms = now_ms();
	put_numbered(&e, e.queue, 1, count, 4, NULL);
	start("200ms", keys, call_service, batch);
	EVENTUALLY(SOON_MS, refusals >= 5);
	int seen = refusals;
	cr_expect_leq(seen, 4 * ((now_ms() - from_ms) / PAUSE_MS + 1));
	cr_expect_eq(effects(&e), 0);
	is_down = false;
	EVENTUALLY(SOON_MS, effects(&e) == count);
	effects_are(&e, 1, count);
	effects_in_order(&e);
	cr_expect_eq(env_number(&e, "SELECT MAX(attempt) FROM effects"), 1);
	put(&e, e.queue, &(note){ .id = "bad", .type = amqp_cstring_bytes("bad") }, 1);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
}

Test(consumer_handlers, a_pause_costs_no_attempt)
{
	pauses(1, "\"max_attempts\":1", NULL);
}

Test(consumer_handlers, a_pause_keeps_the_order_of_a_batch)
{
	pauses(40, "\"max_attempts\":1," IN_BATCHES, NULL);
}

Test(consumer_handlers, a_batch_function_pauses)
{
	pauses(40, "\"max_attempts\":1", call_service_together);
}

static relmq_verdict pause_for_bad(relmq_delivery *d, MYSQL *tx, void *arg)
{
	static app a;
	(void) arg;
	if (strcmp(relmq_delivery_id(d), "bad") != 0)
		return write_effect(d, tx, &a);
	relmq_delivery_pause_queue(d, PAUSE_MS);
	refusals++;
	return RELMQ_RETRY;
}

/* A success gives no strike if it overlaps a failure, and with one worker none does. */
Test(consumer_handlers, a_message_that_pauses_while_others_succeed_is_parked)
{
	relmq_consumer_opts o = options();
	o.workers = 1;
	put(&e, e.queue, &(note){ .id = "bad" }, 1);
	start_with(o, "200ms", "\"max_attempts\":1", pause_for_bad, NULL);
	for (int n = 1; n <= 3; n++) {
		int before = refusals;
		EVENTUALLY(SOON_MS, refusals > before + 1);
		cr_assert_eq(env_ready(&e, parked(&e)), 0);
		put_numbered(&e, e.queue, n, 1, 1, NULL);
		EVENTUALLY(SOON_MS, effects(&e) == n);
	}
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
}

/* Each stop redelivers the message, and from the second time on its starts are recorded. With room in
 * message_deferred, the message would wait there. */
Test(consumer_handlers, a_paused_start_is_no_crash, GATE)
{
	cr_assert_eq(setenv("RELMQ_FAIL", "defer.rows_max=0", 1), 0);
	put_numbered(&e, e.queue, 1, 1, 1, NULL);
	for (int i = 0; i < 4; i++) {
		int before = refusals;
		start("200ms", "\"max_attempts\":1", call_service, NULL);
		EVENTUALLY(SOON_MS, refusals > before);
		relmq_consumer_stop(consumer);
		(void) pthread_join(thread, NULL);
		relmq_consumer_close(consumer);
	}
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE attempts = 0"), 1);
	is_down = false;
	start("200ms", "\"max_attempts\":1", call_service, NULL);
	EVENTUALLY(SOON_MS, effects(&e) == 1);
}
