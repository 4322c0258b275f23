/* test_worker_exec.c - which message is charged when the program of an `exec` handler cannot start, ends, or leaves
 * messages unanswered. The tests move the clock of the calls themselves. */
#include <stdio.h>
#include <sys/resource.h>
#include <sys/stat.h>
#include <unistd.h>

#include "consumer/handlers/exec/protocol.h"
#include "consumer/handlers/factory.h"
#include "support/consumer/testworker.h"

enum { TIMEOUT_MS = 600000, CONCURRENCY = 2 };

static relmq__calls *calls;
static char directory[160];

/* The program never answers the body "hang", and exits after it has answered "last". */
static void begin(void)
{
	static char shell[] = "/bin/sh", option[] = "-c",
	            script[] = "while read -r line; do"
	                       " case $line in *'\"body\":\"hang\"'*) continue;; esac;"
	                       " echo \"${line%%,*},\\\"verdict\\\":\\\"done\\\"}\";"
	                       " case $line in *'\"body\":\"last\"'*) exit;; esac; done";
	static char *command[] = { shell, option, script };
	static const relmq__consumer_queue settings = {
		.handler = { .command = command, .command_count = 3, .directory = directory }
	};
	relmq__error err;
	worker_open(EXTERNAL_HANDLER, "");
	worker_settings.consumer.queues[0].handler_timeout_ms = TIMEOUT_MS;
	(void) snprintf(directory, sizeof(directory), "%s/program", e.dir);
	cr_assert_eq(mkdir(directory, 0700), 0);
	calls = &worker.external.queues[0].calls;
	cr_assert_eq(relmq__exec_factory.open(&calls->handler, NULL, &settings, &err), RELMQ_OK, "%s", err.text);
}

static void end(void)
{
	relmq__calls_free(calls);
	relmq__handler_close(calls->handler);
	(void) rmdir(directory);
	worker_close();
}

TestSuite(worker_exec, .init = begin, .fini = end, .timeout = 120);

/* Makes message_deferred count as full. Otherwise the messages would wait there, and need the key scheduler. */
static void keep_waiting_messages(void)
{
	atomic_store(&queue.agreed.holds_keys, false);
	worker.deferrals[0] = (relmq__deferral_state){ .rows = INT32_MAX, .lists = INT32_MAX, .until_ms = INT64_MAX };
}

static void expect_end_after_pause(const char *expected_states, const char *expected_tables)
{
	cr_expect(calls->outage.down);
	calls->paused_until_ms = 0;
	expect_end(expected_states, expected_tables);
}

Test(worker_exec, a_program_that_cannot_start_costs_no_attempt, QUICK)
{
	keep_waiting_messages();
	cr_assert_eq(rmdir(directory), 0);
	(void) give("a1", "");
	(void) run_turns(3);
	expect_now("kept", "");
	cr_assert_eq(mkdir(directory, 0700), 0);
	expect_end_after_pause("done", "done=a1");
}

Test(worker_exec, a_program_that_gets_no_pipes_costs_no_attempt)
{
	struct rlimit usual;
	keep_waiting_messages();
	cr_assert_eq(getrlimit(RLIMIT_NOFILE, &usual), 0);
	(void) give("a1", "");
	cr_assert_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){ 8, usual.rlim_max }), 0);
	(void) run_turns(1);
	cr_assert_eq(setrlimit(RLIMIT_NOFILE, &usual), 0);
	expect_now("kept", "");
	expect_end_after_pause("done", "done=a1");
}

Test(worker_exec, a_program_that_ends_between_two_messages_costs_no_attempt)
{
	keep_waiting_messages();
	const relmq_delivery *last = give("a1", "last");
	run_to_end();
	struct pollfd output = { .fd = ((relmq__protocol *) last->call.with)->from, .events = POLLIN };
	EVENTUALLY(SOON_MS, poll(&output, 1, 0) == 1);
	(void) give("a2", "");
	(void) run_turns(1);
	expect_now("done kept", "done=a1");
	expect_end_after_pause("done done", "done=a1,a2");
}

Test(worker_exec, a_message_too_large_for_a_line_fails_alone)
{
	const relmq_delivery *first = give("a1", "");
	run_to_end();
	((relmq__protocol *) first->call.with)->out.max = LARGE_BYTES;
	const relmq_delivery *d = give("b1", large(""));
	(void) give("c1", "");
	expect_end("done DEFERRED done", "done=a1,c1 waiting=b1");
	expect_reason(d, "too large for one line of JSON");
}

/* --- with `concurrency` --------------------------------------------------------------------- */

static relmq_delivery *call(const char *id, const char *body)
{
	relmq__error err;
	relmq_delivery *d = give(id, body);
	queue.breaker.concurrency = CONCURRENCY;
	atomic_store(&queue.breaker.allowed, CONCURRENCY);
	cr_assert_eq(relmq__calls_attach(calls, &err), RELMQ_OK, "%s", err.text);
	relmq__calls_add(calls, d, true);
	relmq__calls_step(calls);
	return d;
}

/* A call hangs for its whole time-out, while the program answers another one after `answer_ms`. */
static const relmq_delivery *time_out(const char *id, int64_t answer_ms)
{
	const relmq_delivery *hangs = call(id, "hang");
	calls->now_ms += answer_ms;
	const relmq_delivery *answered = call("z1", "");
	EVENTUALLY(SOON_MS, (relmq__calls_step(calls), answered->state == RELMQ__DELIVERY_DONE));
	calls->now_ms += TIMEOUT_MS - answer_ms;
	relmq__calls_step(calls);
	cr_assert_eq(calls->open_count, 0);
	cr_expect(hangs->state == RELMQ__DELIVERY_CLAIMED && hangs->call.failed, "%s is not simply tried again", id);
	return hangs;
}

Test(worker_exec, an_overdue_call_ends_a_program_that_has_long_been_silent, QUICK)
{
	expect_reason(time_out("a1", TIMEOUT_MS / 4), "gave no answer within");
	cr_expect(calls->outage.down);
}

Test(worker_exec, a_program_that_answers_others_is_ended_after_too_many_overdue_calls, QUICK)
{
	expect_reason(time_out("a1", TIMEOUT_MS * 3 / 4), "gave no answer within");
	expect_reason(time_out("b1", TIMEOUT_MS * 3 / 4), "gave no answer within");
	cr_expect_not(calls->outage.down);
	expect_reason(time_out("c1", TIMEOUT_MS * 3 / 4), "left 3 messages unanswered");
	cr_expect(calls->outage.down);
}
