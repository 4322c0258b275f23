/* test_trace_consumer.c - what a running consumer and relmq parked leave for a trace: rows of message_failure, the
 * ids of written messages, and a short log. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "consumer/delivery/delivery.h"
#include "consumer/delivery/emit.h"
#include "consumer/handlers/callback.h"
#include "outbox/parent.h"
#include "support/consumer/testconsumer.h"

static env e;

static void close_env(void)
{
	consumer_close(&e);
}

TestSuite(trace_consumer, .fini = close_env, .timeout = 120);

static bool says(const char *id, const char *text)
{
	char *said;
	(void) env_run(&e, &said, "relmq", (char *[]){ (char *) "trace", (char *) id, NULL });
	bool found = strstr(said, text) != NULL;
	free(said);
	return found;
}

static int64_t failures(const char *where)
{
	return env_number(&e, "SELECT COUNT(*) FROM message_failure WHERE %s", where);
}

#define DLX(...)                                                                \
	do {                                                                    \
		char *said;                                                     \
		cr_assert_eq(dlx(&e, &said, __VA_ARGS__, NULL), 0, "%s", said); \
		free(said);                                                     \
	} while (0)

Test(trace_consumer, a_retry_is_found_and_done_counts_more, QUICK)
{
	const note notes[] = { { .id = "fine" }, { .id = "second", .order = "until:2" },
		{ .id = "never", .key = "k", .order = "retry" } };
	consumer_open(&e, &(setup){ .tiers = "\"200ms\",\"1h\"", .queue = ON_RETRY_PASS });
	env_sql(&e,
	    "INSERT INTO message_failure (consumer, msg_id, queue, state, failed_at)"
	    " VALUES ('%s', 'old', 'q', 2, NOW() - INTERVAL 1 YEAR)",
	    e.queue);
	put(&e, e.queue, notes, 3);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, attempts_in_row(&e, "never") == 2 && says("never", "first of 2 failures"));
	cr_expect(says("--key=k", "waits for a retry; the next attempt is due in "));
	EVENTUALLY(SOON_MS, effects(&e) == 2 && failures("msg_id = 'second' AND state = 3") == 1);
	cr_expect(says("second", ") was done "));
	EVENTUALLY(SOON_MS, failures("msg_id IN ('old', 'fine')") == 0);
	consumer_stop(&p);
}

Test(trace_consumer, a_held_key_names_its_first_message, QUICK)
{
	consumer_open(&e, &(setup){ .tiers = "\"1h\"", .queue = "\"on_retry\":\"hold_key\"" });
	put(&e, e.queue, (note[]){ { .id = "a", .key = "k", .order = "retry" }, { .id = "b", .key = "k" } }, 2);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_deferred") == 2);
	consumer_stop(&p);
	cr_expect(says("a", "holds its key k; the next attempt is due in "));
	cr_expect(says("b", "is held behind message a of key k"));
	cr_expect_eq(failures("state = 6"), 1);
}

Test(trace_consumer, drop_import_and_replay_are_followed, GATE)
{
	char file[256];
	consumer_open(&e, &(setup){ 0 });
	(void) snprintf(file, sizeof(file), "%s/%s.jsonl", e.dir, e.name);
	put(&e, e.queue, &(note){ .id = "m", .order = "reject" }, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	DLX("replay", "--yes");
	EVENTUALLY(SOON_MS, failures("failures = 2") == 1 && env_ready(&e, parked(&e)) == 1);
	consumer_stop(&p);
	DLX("replay");
	cr_expect(says("m", ") is parked in "));
	DLX("drop", "--yes", "1", "--save", file, "m");
	cr_expect(says("m", ") was dropped"));
	DLX("import", "--yes", file);
	cr_expect_eq(remove(file), 0);
	cr_expect(says("m", ") is parked in "));
	DLX("replay", "--yes");
	cr_expect(says("m", ") was replayed "));
}

Test(trace_consumer, a_locked_row_stops_neither_worker_nor_replay, QUICK)
{
	char *said;
	consumer_open(&e, &(setup){ 0 });
	env_sql(&e, "BEGIN");
	env_sql(
	    &e, "INSERT INTO message_failure SET consumer = '%s', msg_id = 'm', queue = consumer, state = 2", e.queue);
	put(&e, e.queue, &(note){ .id = "m", .order = "reject" }, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	consumer_stop(&p);
	EVENTUALLY(SOON_MS, proc_said(&p, "relmq trace will miss failures"));
	cr_expect_eq(dlx(&e, &said, "replay", "--yes", NULL), 0);
	cr_expect_not_null(strstr(said, "warning: relmq trace will not know"), "%s", said);
	free(said);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 1);
	env_sql(&e, "ROLLBACK");
}

Test(trace_consumer, two_hundred_messages_fail_in_few_lines, GATE)
{
	consumer_open(&e, &(setup){ .queue = "\"max_attempts\":2" });
	put_numbered(&e, e.queue, 0, 200, 200, "retry");
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 200);
	consumer_stop(&p);
	cr_expect_eq(proc_said_times(&p, "tries again in"), 2);
	cr_expect_eq(proc_said_times(&p, "is parked after"), 2);
	cr_expect_eq(proc_said_times(&p, "199 more in"), 2);
}

/* --- ids of written messages -------------------------------------------------------------- */

static int64_t ids_like(const char *pattern)
{
	return env_number(&e, "SELECT COUNT(DISTINCT msg_id) FROM message_outbox WHERE msg_id LIKE '%s'", pattern);
}

static relmq_verdict write_two(relmq_delivery *d, MYSQL *tx, void *writer)
{
	char id[RELMQ_ID_SIZE];
	relmq_msg m = RELMQ_MSG_INIT;
	(void) d;
	(void) tx;
	m.routing_key = "q";
	cr_assert_eq(relmq_outbox_add(writer, &m, NULL, NULL), RELMQ_OK);
	cr_assert_eq(relmq_outbox_add(writer, &m, id, NULL), RELMQ_OK);
	cr_expect_eq(strlen(id), 36, "an id that is asked for is a UUID");
	return RELMQ_DONE;
}

/* An external handler and a C handler get the same message. Equal ids would lose a message in the next inbox. */
Test(trace_consumer, written_messages_carry_the_id_of_their_parent_and_differ, QUICK)
{
	char long_id[251] = "";
	relmq_outbox *writer;
	relmq__emit *emit;
	relmq__msg msg = { .props = { ._flags = AMQP_BASIC_MESSAGE_ID_FLAG, .message_id = amqp_cstring_bytes("m") } };
	json_t *list = json_pack(
	    "[{s:s},{s:s,s:s},{s:s}]", "routing_key", "q", "routing_key", "q", "id", "own", "routing_key", "q");
	consumer_open(&e, &(setup){ .undeclared = true });
	cr_assert_eq(relmq_outbox_open(&writer, e.db.mysql, NULL, NULL), RELMQ_OK);
	cr_assert_eq(relmq__emit_parse(&emit, list, NULL), RELMQ_OK);
	relmq__callback handler = { .fn = write_two, .arg = writer };
	relmq__outbox_derive_ids(true);
	env_sql(&e, "BEGIN");
	cr_assert_eq(relmq__emit_gather(emit, "m", writer, NULL), RELMQ_OK);
	cr_assert_eq(relmq__emit_gather(emit, memset(long_id, 'x', 250), writer, NULL), RELMQ_OK);
	cr_assert_eq(relmq__outbox_flush(writer, NULL), RELMQ_OK);
	cr_assert_eq(relmq__callback_run(&handler.base, &(relmq_delivery){ .msg = &msg }, &e.db, NULL), RELMQ_DONE);
	(void) write_two(NULL, NULL, writer); /* outside a handler */
	env_sql(&e, "COMMIT");
	cr_expect_eq(ids_like("m/1.____________"), 2);
	cr_expect_eq(ids_like("m/2.____________"), 1);
	cr_expect_eq(ids_like("own"), 1);
	cr_expect_eq(ids_like("________-____-7%"), 5);
	cr_expect(says("m", "now: m/2."));
	relmq__emit_free(emit);
	json_decref(list);
	relmq_outbox_close(writer);
}
