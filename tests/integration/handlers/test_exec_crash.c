/* tests/integration/handlers/test_exec_crash.c - crashes around an external handler: at the claim with its lease, the
 * call, DONE and the ack. The handler may run again under the same id but is never skipped, and a consumer never
 * settles another consumer's claim. */
#include <criterion/criterion.h>
#include <criterion/parameterized.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/fakes/testgate.h"
#include "support/handlers/testexec.h"

enum { KILLED = 128 + SIGKILL };

static env e;

static void close_env(void)
{
	consumer_close(&e);
}

TestSuite(exec_crash, .fini = close_env, .timeout = 120);

/* --- kill -9 between two lines ---------------------------------------------------------------- */

typedef struct crash {
	char fail[48];
	bool ran, done; /* true of some messages before the kill */
} crash;

ParameterizedTestParameters(exec_crash, killed_between_two_lines)
{
	static crash crashes[] = {
		{ "consumer.leased=kill", false, false },
		{ "consumer.external_ran=kill", true, false },
		{ "consumer.before_ack=kill", true, true },
	};
	return cr_make_param_array(crash, crashes, sizeof(crashes) / sizeof(crashes[0]));
}

/* A DONE message does not run again. Every other message runs once more, whether or not it had run. */
ParameterizedTest(crash *b, exec_crash, killed_between_two_lines)
{
	enum { COUNT = 10 };
	int64_t expected[COUNT], ran = 0, done = 0;
	char id[16];
	exec_open(&e, "\"workers\":1,\"lease\":\"1s\"", "\"max_attempts\":1", "");
	put_numbered(&e, e.queue, 1, COUNT, 3, NULL);
	proc p = consumer_start(&e, b->fail);
	cr_assert_eq(proc_wait(&p, SOON_MS), KILLED);
	for (int i = 0; i < COUNT; i++) {
		(void) snprintf(id, sizeof(id), "m-%06d", i + 1);
		int64_t runs = runs_of(&e, id);
		int64_t is_done =
		    env_number(&e, "SELECT COUNT(*) FROM message_inbox WHERE msg_id = '%s' AND state = 1", id);
		ran += runs;
		done += is_done;
		expected[i] = runs + 1 - is_done;
	}
	cr_assert_eq(ran > 0, b->ran);
	cr_assert_eq(done > 0, b->done);
	p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, inbox_done(&e) == COUNT && env_ready(&e, e.queue) == 0);
	put(&e, e.queue, &(note){ .id = "last" }, 1); /* queued after the redelivered DONE messages */
	EVENTUALLY(SOON_MS, inbox_done(&e) == COUNT + 1);
	consumer_stop(&p);
	for (int i = 0; i < COUNT; i++) {
		(void) snprintf(id, sizeof(id), "m-%06d", i + 1);
		cr_expect_eq(runs_of(&e, id), expected[i], "%s", id);
	}
	cr_assert_eq(consumer_total(&p, "duplicates"), done);
	cr_assert_eq(env_ready(&e, parked(&e)), 0, "a neighbour was charged");
}

/* --- another consumer's claim ----------------------------------------------------------------- */

/* Two consumers each get a copy of one message. The first consumer claims the message and holds no other. It gets
 * `signal`, unless that is 0, before the second starts. */
static void two_copies(proc *first, proc *second, const char *order, int signal)
{
	static const char keeps_copy[] = "defer.blocked_ms=600000";
	const note copy = { .id = "one", .order = order };
	exec_open(&e, "\"workers\":1,\"prefetch\":1,\"lease\":\"3s\"", "\"max_attempts\":1," ON_RETRY_PASS, "");
	env_delete_queue(&e, e.queue); /* the declared queue has a single active consumer */
	env_declare(&e, e.queue, NULL);
	put(&e, e.queue, &copy, 1);
	*first = consumer_start(&e, keeps_copy);
	EVENTUALLY(SOON_MS, runs_of(&e, "one") == 1);
	proc_signal(first, signal);
	put(&e, e.queue, &copy, 1);
	*second = consumer_start(&e, keeps_copy);
}

/* The consumer takes one message at a time, so its copy is acked when the next message runs. */
static void expect_duplicate(proc *p)
{
	put(&e, e.queue, &(note){ .id = "next" }, 1);
	EVENTUALLY(SOON_MS, inbox_done(&e) == 2);
	consumer_stop(p);
	cr_assert_eq(consumer_total(p, "effects"), 1);
	cr_assert_eq(consumer_total(p, "duplicates"), 1);
	cr_assert_eq(env_ready(&e, e.queue), 0);
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
}

/* Otherwise another consumer would start the same message. */
Test(exec_crash, a_claim_outlives_its_session)
{
	static gate door;
	char handler[1024];
	const setup s = { .consumer = "\"workers\":1,\"lease\":\"1s\"", .handler = handler };
	exec_open(&e, s.consumer, NULL, "");
	gate_start(&door, e.settings.mysql.port);
	gate_set(&door, true);
	e.settings.mysql.port = door.port;
	exec_handler(&e, handler, sizeof(handler), "");
	consumer_config(&e, &s);
	put(&e, e.queue, &(note){ .id = "one", .order = "sleep:8000" }, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, runs_of(&e, "one") == 1);
	gate_set(&door, false);
	EVENTUALLY(5000, atomic_load(&door.inside) == 0);
	gate_set(&door, true);
	env_sql(&e, "CREATE TABLE cut SELECT NOW(6) AS at");
	EVENTUALLY(6000,
	    env_number(&e, "SELECT COUNT(*) FROM message_inbox, cut WHERE lease_until > at + INTERVAL 2 SECOND") == 1);
	EVENTUALLY(SOON_MS, inbox_done(&e) == 1);
	consumer_stop(&p);
	gate_stop(&door);
	cr_expect_eq(runs_of(&e, "one"), 1);
}

/* A message with a live claim is neither run again nor acked as a duplicate. */
Test(exec_crash, a_live_claim_is_waited_for)
{
	proc first, second;
	two_copies(&first, &second, "sleep:9000", 0);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 0); /* the second has the other copy */
	cr_assert_eq(inbox_done(&e), 0);
	EVENTUALLY(SOON_MS, inbox_done(&e) == 1);
	consumer_stop(&first);
	cr_assert_eq(consumer_total(&first, "effects"), 1);
	expect_duplicate(&second);
	cr_assert_eq(runs_of(&e, "one"), 1, "it had outlived the lease by far");
}

/* The first consumer sleeps past its lease. Its child has an answer, but the second consumer now owns the claim. */
Test(exec_crash, a_sleeper_ends_nothing_that_was_taken_over)
{
	proc first, second;
	two_copies(&first, &second, "sleep:3000", SIGSTOP);
	EVENTUALLY(SOON_MS, runs_of(&e, "one") == 2);
	proc_signal(&first, SIGCONT);
	EVENTUALLY(SOON_MS, inbox_done(&e) == 1);
	consumer_stop(&second);
	cr_assert_eq(consumer_total(&second, "effects"), 1);
	expect_duplicate(&first);
	cr_assert_eq(runs_of(&e, "one"), 2);
	cr_assert_eq(env_number(&e, "SELECT epoch FROM message_inbox WHERE msg_id = 'one'"), 2);
}

/* --- outages ---------------------------------------------------------------------------------- */

/* An answer given during a database outage is recorded afterwards, even if the message's channel is gone. The messages
 * of the batch that did not run are redelivered. */
Test(exec_crash, an_answer_outlives_the_database)
{
	exec_open(&e, "\"workers\":1,\"lease\":\"1s\"", "\"max_attempts\":1", "");
	env_sql(&e,
	    "INSERT INTO message_inbox (consumer, msg_id, state, epoch, lease_owner, lease_until)"
	    " VALUES ('%s', 'others', 2, 1, 'somebody', NOW(6) + INTERVAL 8 SECOND)",
	    e.queue);
	note notes[] = { { .id = "slow", .order = "sleep:1500" }, { .id = "others" }, { .id = "more" } };
	put(&e, e.queue, notes, 3);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, runs_of(&e, "slow") == 1);
	env_stack("kill-db");
	cr_assert_eq(env_ctl("close_all_connections test"), 0);
	EVENTUALLY(SOON_MS, proc_said(&p, "warn worker: ")); /* the worker has the answer */
	env_stack("start-db");
	env_reopen_db(&e);
	env_reopen_mq(&e);
	EVENTUALLY(30000, inbox_done(&e) == 3);
	EVENTUALLY(SOON_MS, env_ready(&e, e.queue) == 0);
	consumer_stop(&p);
	cr_assert_eq(runs_of(&e, "slow"), 1);
	cr_assert_eq(runs_of(&e, "more"), 1);
	cr_assert_eq(runs_of(&e, "others"), 1);
	cr_assert_eq(env_ready(&e, e.queue), 0);
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
}
