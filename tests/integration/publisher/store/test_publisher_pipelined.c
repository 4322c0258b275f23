/* test_publisher_pipelined.c - ordering "pipelined": a key has many rows in flight, and only a refusal changes their
 * order. A scripted broker shows each rule, and the real one the promise. */
#include <signal.h>
#include <stdio.h>

#include "integration/admin/health/problems/rig.h"
#include "publisher/store/pipeline.h"
#include "support/fakes/fakebroker.h"
#include "support/fakes/testgate.h"
#include "support/outbox/testrelay.h"

enum { FEW = 10 };

static fake f;
static int64_t real_port;

static void configure(const char *more)
{
	env_config(&e,
	    "\"publisher\":{\"ordering\":\"pipelined\",\"retry_delays\":[\"5ms\"],\"max_attempts\":1000,"
	    "\"breaker_pause\":\"5ms\",\"breaker_pause_max\":\"20ms\"%s}",
	    more);
}

static int64_t stat_of(const char *name)
{
	return env_number(
	    &e, "SELECT COALESCE(MAX(JSON_EXTRACT(report, '$.stats.%s') + 0), -1) FROM outbox_relay", name);
}

/* --- a scripted broker ----------------------------------------------------------------------- */

static void start_scripted(void)
{
	env_open(&e);
	fake_start(&f);
	real_port = e.settings.rabbitmq.port;
	e.settings.rabbitmq.port = f.port;
	configure("");
}

static void stop_scripted(void)
{
	proc_kill(&relay);
	fake_stop(&f);
	env_close(&e);
}

TestSuite(scripted, .init = start_scripted, .fini = stop_scripted, .timeout = 120);

static const fake_publish *next_is(const char *id)
{
	const fake_publish *p = fake_next(&f, (int64_t) SOON_MS * RELMQ_TEST_SLOWER);
	cr_assert_not_null(p, "no publish of %s", id);
	cr_assert_str_eq(p->id, id, "%s instead of %s", p->id, id);
	return p;
}

static const fake_publish *next(int n)
{
	char id[16];
	(void) snprintf(id, sizeof(id), "m-%06d", n);
	return next_is(id);
}

static void ack(const fake_publish *p)
{
	cr_assert(fake_confirm(&f, p, false, true));
}

/* A row that is written now is published next, so the key had nothing more to send. */
static void expect_no_more(void)
{
	outbox_row(&e, "marker", "elsewhere", "business_key", "''");
	ack(next_is("marker"));
}

/* Row 0 goes alone, and its ack lets the next FEW rows go together. */
static void begin_pipeline(const fake_publish **p, const char *fail)
{
	outbox_fill(&e, "q", 0, 1 + FEW, 1);
	relay = relay_start(&e, fail);
	p[0] = next(0);
	expect_no_more();
	ack(p[0]);
	for (int n = 1; n <= FEW; n++)
		p[n] = next(n);
}

/* Each round counts the key's rows that come before a marker, and then confirms them all. */
Test(scripted, a_pipeline_has_a_limit, QUICK)
{
	enum { ROWS = 10 * RELMQ__PIPELINE_MAX };
	int most = 0;
	outbox_fill(&e, "q", 0, ROWS, 1);
	relay = relay_start(&e, FAKE_NEVER_LATE);
	for (int sent = 0; sent < ROWS;) {
		const fake_publish *p = next(sent);
		int count = 0;
		outbox_row(&e, "marker", "elsewhere", "business_key", "''");
		for (; p != NULL && strcmp(p->id, "marker") != 0; p = fake_next(&f, SOON_MS))
			count++;
		cr_assert(p != NULL && fake_confirm(&f, p, true, true)); /* not lost */
		most = count > most ? count : most;
		sent += count;
	}
	cr_expect_eq(most, RELMQ__PIPELINE_MAX, "%d in flight", most);
}

Test(scripted, another_destination_waits_for_all_confirms_and_goes_alone, QUICK)
{
	outbox_fill(&e, "q", 0, 3, 1);
	outbox_fill(&e, "other", 3, 3, 1);
	relay = relay_start(&e, FAKE_NEVER_LATE);
	ack(next(0));
	const fake_publish *first = next(1);
	ack(next(2));
	expect_no_more();
	ack(first);
	first = next(3);
	expect_no_more();
	ack(first);
	(void) next(4);
	(void) next(5);
}

Test(scripted, a_refusal_is_overtaken_charged_once_and_told)
{
	const fake_publish *p[1 + FEW];
	begin_pipeline(p, FAKE_NEVER_LATE);
	for (int n = 1; n <= FEW; n++) /* 2 and 3 are overtaken by 4; nothing passes the rows after it */
		cr_assert(fake_confirm(&f, p[n], false, n == 1 || n == 4));
	const fake_publish *again = next(2);
	cr_expect_eq(env_number(&e, "SELECT SUM(retry_count) FROM message_outbox"), 1);
	ack(again);
	ack(next(3));
	(void) next(5);
	expect_no_more(); /* the destination is back at one row */
	EVENTUALLY(SOON_MS, stat_of("overtaken") == 2);
	cr_expect(proc_said(&relay, "\"m-000002\" to exchange \"\" routing key \"q\" was overtaken by row 5"));
	cr_expect_eq(proc_said_times(&relay, " overtaken by "), 2);

	e.settings.rabbitmq.port = real_port; /* for the inspection */
	configure("");
	cr_expect_eq(problem_answer(&e, "rows-overtaken", NULL), YES, "%s", problem_output);
	problem_says("2 so far");
	env_config(&e, "\"alerts\":{\"window\":\"100ms\"}");
	problem_ends(&e, "rows-overtaken", NULL);
	char *said = NULL;
	(void) env_run(&e, &said, "relmq", (char *[]){ "status", NULL });
	cr_expect_not_null(strstr(said, ", 2 overtaken"), "%s", said);
	free(said);
}

Test(scripted, a_destination_is_trusted_again_after_its_time)
{
	const fake_publish *p[1 + FEW];
	begin_pipeline(p, FAKE_NEVER_LATE ",publisher.no_pipeline_ms=0");
	cr_assert(fake_confirm(&f, p[FEW], true, false));
	ack(next(1));
	ack(next(2));
	for (int n = 3; n <= FEW; n++)
		(void) next(n);
	cr_expect_not(proc_said(&relay, " overtaken by "));
}

/* The key is free only when its whole pipeline is back, and then begins with one row again. */
Test(scripted, a_lost_channel_or_connection_sends_the_rest_again_in_order)
{
	const fake_publish *p[1 + FEW];
	begin_pipeline(p, FAKE_NEVER_LATE);
	for (int first = 1; first <= 3; first += 2) {
		ack(p[first]);
		if (first == 1)
			fake_hang_up(&f);
		else
			cr_assert(fake_close_channel(&f, 541, "an outage"));
		p[first + 1] = next(first + 1);
		expect_no_more();
		ack(p[first + 1]);
		for (int n = first + 2; n <= FEW; n++)
			p[n] = next(n);
	}
	cr_expect_eq(env_number(&e, "SELECT SUM(retry_count) FROM message_outbox"), 0);
	cr_expect_not(proc_said(&relay, " overtaken by "));
}

Test(scripted, an_overtaking_that_a_lost_connection_hides_is_counted, QUICK)
{
	const fake_publish *p[1 + FEW];
	begin_pipeline(p, FAKE_NEVER_LATE);
	ack(p[2]);                                       /* the answer for 1 is lost */
	cr_assert(fake_confirm(&f, p[3], false, false)); /* 4 may have arrived */
	fake_hang_up(&f);
	EVENTUALLY(SOON_MS, stat_of("overtaken") == 2);
	cr_expect_eq(proc_said_times(&relay, "may have been overtaken"), 2);
}

/* The rate limit keeps the rest of the pipeline with the wire thread. */
Test(scripted, rows_that_are_not_sent_yet_stay_behind_a_refusal)
{
	configure(",\"rate_limit\":2,\"breaker_after\":0");
	outbox_fill(&e, "q", 0, FEW, 1);
	relay = relay_start(&e, FAKE_NEVER_LATE);
	ack(next(0));
	cr_assert(fake_confirm(&f, next(1), false, false));
	const fake_publish *p;
	while ((p = fake_next(&f, SOON_MS)) != NULL && strcmp(p->id, "m-000001") != 0)
		cr_assert(fake_confirm(&f, p, false, false)); /* sent before the refusal was read */
	cr_expect_lt(fake_published(&f), FEW - 2);
}

/* The relay itself refuses row 2, which is abandoned in its turn. Row 5 is too large to be read ahead. */
Test(scripted, rows_that_cannot_join_keep_their_place)
{
	outbox_fill(&e, "q", 0, 8, 1);
	env_sql(&e, "UPDATE message_outbox SET properties = '{\"priority\":1000}' WHERE msg_id = 'm-000002'");
	env_sql(&e, "UPDATE message_outbox SET payload = REPEAT('x', 50000) WHERE msg_id = 'm-000005'");
	relay = relay_start(&e, FAKE_NEVER_LATE);
	for (int n = 0; n < 8; n += n == 1 ? 2 : 1)
		ack(next(n));
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 1);
}

Test(scripted, a_stop_waits_for_the_pipeline)
{
	const fake_publish *p[1 + FEW];
	begin_pipeline(p, FAKE_NEVER_LATE);
	outbox_fill(&e, "q", 1 + FEW, FEW, 1);
	proc_signal(&relay, SIGTERM);
	EVENTUALLY(SOON_MS, proc_said(&relay, "stopping:"));
	for (int n = FEW; n > 0; n--)
		ack(p[n]);
	cr_expect_eq(proc_wait(&relay, SOON_MS), 0);
	cr_expect_eq(outbox_rows(&e), FEW);
}

/* --- the real broker ------------------------------------------------------------------------- */

static void start_real(void)
{
	env_open(&e);
	configure("");
}

static void stop_real(void)
{
	relay_teardown();
}

TestSuite(real, .init = start_real, .fini = stop_real, .timeout = 120);

static void expect_all_in_order(int rows)
{
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, rows, 1, SIZE_MAX);
	arrived_in_order(&got);
}

Test(real, kills_change_no_order)
{
	enum { ROWS = 3000 };
	static const char *const fails[] = { "publisher.sent=kill@150", "publisher.confirmed=kill@333",
		"publisher.settled=kill@2", "publisher.acked=kill@2", "publisher.read=kill@250" };
	env_declare(&e, e.queue, NULL);
	for (size_t i = 0; i < 5; i++) {
		outbox_fill(&e, e.queue, (int) i * (ROWS / 5), ROWS / 5, 2);
		relay = relay_start(&e, fails[i]);
		cr_assert_eq(proc_wait(&relay, SOON_MS), 128 + SIGKILL, "%s", fails[i]);
	}
	relay = relay_start(&e, NULL);
	expect_all_in_order(ROWS);
}

/* Each cut meets a full pipeline, whose rows the broker has in part. */
Test(real, cut_connections_and_lost_leases_change_no_order)
{
	enum { CUTS = 3, ROWS = 800 };
	static gate g;
	env_declare(&e, e.queue, NULL);
	gate_start(&g, e.settings.rabbitmq.port);
	gate_set(&g, true);
	e.settings.rabbitmq.port = g.port;
	configure("," SHORT_LEASE ",\"rate_limit\":2000");
	relay = relay_start(&e, NULL);
	for (int i = 0; i < CUTS; i++) {
		int callers = g.callers;
		outbox_fill(&e, e.queue, i * ROWS, ROWS, 1);
		EVENTUALLY(SOON_MS, outbox_rows(&e) < ROWS * 3 / 4);
		gate_misbehave(&g, GATE_CUT);
		EVENTUALLY(SOON_MS, g.callers > callers);
		if (i == 1)
			env_sql(&e, "UPDATE outbox_lease SET owner = 'other', epoch = epoch + 1, expires_at = NOW(6)");
	}
	expect_all_in_order(CUTS * ROWS);
	gate_stop(&g);
}

/* Every message that arrived after a later one of its key is named in the log. */
static void expect_overtakings_told(int rows)
{
	long highest = -1;
	int late = 0;
	arrived_check(&got, 0, rows, 1, 1);
	for (size_t i = 0; i < got.count; i++) {
		char id[32], quoted[48];
		long n = strtol(relmq__bytes_text(got.msgs[i]->props.message_id, id, sizeof(id)) + 2, NULL, 10);
		(void) snprintf(quoted, sizeof(quoted), "message \"%s\"", id);
		cr_expect(n > highest || proc_said(&relay, quoted), "%s was overtaken in silence", id);
		late += n < highest;
		highest = n > highest ? n : highest;
	}
	cr_expect_eq(proc_said_times(&relay, "was overtaken"), late);
	cr_log_info("%d of %d were overtaken", late, rows);
}

static bool sips_all(int rows)
{
	queue_sip(&e, e.queue, &got);
	return got.count >= (size_t) rows;
}

Test(real, a_full_queue_loses_nothing_and_each_overtaking_is_told)
{
	enum { ROWS = 400 };
	env_declare(&e, e.queue, &(queue_args){ .max_length = 20 });
	outbox_fill(&e, e.queue, 0, ROWS, 1);
	relay = relay_start(&e, "publisher.no_pipeline_ms=0");
	EVENTUALLY(SOON_MS, proc_said(&relay, "nack"));
	EVENTUALLY(3 * SOON_MS, sips_all(ROWS));
	expect_stopped(SOON_MS);
	expect_overtakings_told(ROWS);
}

/* The header has the test's name, because the bindings of earlier runs stay. */
static void bind_kind(const char *kind)
{
	amqp_table_entry_t entry = { amqp_cstring_bytes(e.name), { .kind = AMQP_FIELD_KIND_UTF8 } };
	entry.value.value.bytes = amqp_cstring_bytes(kind);
	cr_assert(amqp_queue_bind(e.mq.state, RELMQ__CHANNEL, amqp_cstring_bytes(e.queue),
	    amqp_cstring_bytes("amq.match"), amqp_empty_bytes, (amqp_table_t){ 1, &entry }));
}

/* A headers exchange returns one row from the middle of a destination's pipeline. */
Test(real, a_row_whose_binding_is_missing_arrives_late_and_is_told)
{
	enum { ROWS = RELMQ__PIPELINE_MAX + 200 };
	configure("," UNROUTABLE_WAITS);
	env_declare(&e, e.queue, NULL);
	outbox_fill(&e, e.queue, 0, ROWS, 1);
	env_sql(&e,
	    "UPDATE message_outbox SET exchange = 'amq.match',"
	    " headers = JSON_OBJECT('%s', IF(msg_id = 'm-000005', 'rare', 'usual'))",
	    e.name);
	bind_kind("usual");
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT MAX(retry_count) FROM message_outbox") >= 2);
	cr_expect_gt(outbox_rows(&e), ROWS - 6 - RELMQ__PIPELINE_MAX, "the FAILED row holds the rest");
	bind_kind("rare");
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	expect_stopped(SOON_MS);
	queue_take(&e, e.queue, &got);
	expect_overtakings_told(ROWS);
	cr_expect(proc_said(&relay, "was overtaken by row 7 of its key: returned: 312"));
}
