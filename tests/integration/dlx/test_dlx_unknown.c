/* test_dlx_unknown.c - the broker counts 0 messages in a parking queue that has seven: no command believes it. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include <relmq/dlx.h>

#include "support/consumer/testdlx.h"

enum { COUNT = 7 };

static env e;
static proc other;
static char file[300];
static bool stopped, silent;

static void stop_leader(bool stop)
{
	char command[300];
	(void) snprintf(command, sizeof(command),
	    "eval 'ra:%s_server(quorum_queues, {list_to_atom(\"%%2F_%s\"), node()}).'", stop ? "stop" : "restart",
	    parked(&e));
	cr_assert_eq(env_ctl(command), 0);
	stopped = stop;
}

static void open_env(void)
{
	consumer_open(&e, &(setup){ 0 });
	put_numbered(&e, parked(&e), 1, COUNT, 1, NULL);
	(void) snprintf(file, sizeof(file), "%s/%s.jsonl", e.dir, e.name);
	RUN(0, "export", "--save", file);
}

static void close_env(void)
{
	proc_kill(&other);
	if (stopped)
		stop_leader(false);
	if (silent)
		env_silence(parked(&e), false);
	(void) unlink(file);
	free(output);
	consumer_close(&e);
}

TestSuite(dlx_unknown, .init = open_env, .fini = close_env, .timeout = 120);

static void expect_unknown(const char *why)
{
	cr_expect(printed(why) && printed(parked(&e)) && !printed("parked message"), "%s", output);
}

static relmq_code walk_by_library(relmq_parked_fn fn, relmq_error *err)
{
	char uri[256];
	relmq_dlx *parking = NULL;
	relmq_dlx_opts o = RELMQ_DLX_OPTS_INIT;
	const relmq__rabbitmq_settings *r = &e.settings.rabbitmq;
	(void) snprintf(
	    uri, sizeof(uri), "amqp://%s:%s@%s:%lld/%%2F", r->user, r->password, r->host, (long long) r->port);
	o.amqp_uri = uri;
	cr_assert_eq(relmq_dlx_open(&parking, &o, err), RELMQ_OK, "%s", err->text);
	relmq_code code = relmq_dlx_each(parking, e.queue, fn, NULL, NULL, err);
	relmq_dlx_close(parking);
	return code;
}

static relmq_fate list_meanwhile(const relmq_parked *m, void *arg)
{
	(void) arg;
	if (strcmp(relmq_parked_id(m), "m-000007") != 0)
		return RELMQ_KEEP;
	RUN(1, "list");
	expect_unknown("has another reader");
	put(&e, parked(&e), &(note){ .id = "late" }, 1);
	RUN(0, "list");
	cr_expect(printed("late ") && printed("warning: "), "%s", output);
	RUN(1, "import", "--yes", file);
	return RELMQ_KEEP;
}

Test(dlx_unknown, another_reader_holds_the_messages, QUICK)
{
	relmq_error err = RELMQ_ERROR_INIT;
	cr_assert_eq(walk_by_library(list_meanwhile, &err), RELMQ_OK, "%s", err.text);
	expect_unknown("has another reader");
}

Test(dlx_unknown, a_queue_without_a_leader)
{
	relmq_error err = RELMQ_ERROR_INIT;
	const char *const commands[][2] = { { "list" }, { "list", "--json" }, { "show", "m-000001" },
		{ "replay", "--yes" }, { "drop", "--all" }, { "export" }, { "import", file } };
	stop_leader(true);
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
		RUN(1, commands[i][0], commands[i][1]);
		expect_unknown("does not answer");
	}
	cr_expect_eq(walk_by_library(list_meanwhile, &err), RELMQ_EBROKER);
	cr_expect_eq(err.native, 541);
	other = env_start(&e, "relmq parked", NULL, (char *[]){ "watch", NULL });
	EVENTUALLY(SOON_MS, proc_said(&other, "does not answer"));
	stop_leader(false);
	EVENTUALLY(SOON_MS, proc_said(&other, " is back after "));
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM message_parked") == COUNT);
}

/* The patient list starts first, so it has been told "0" long before the other gives up. */
Test(dlx_unknown, a_slow_leader)
{
	relmq_error err = RELMQ_ERROR_INIT;
	e.settings.rabbitmq.connect_timeout_ms = e.settings.rabbitmq.send_timeout_ms = 60000;
	consumer_config(&e, &(setup){ 0 });
	env_silence(parked(&e), silent = true);
	other = env_start(&e, "relmq parked", NULL, (char *[]){ "list", NULL });
	cr_expect_eq(walk_by_library(list_meanwhile, &err), RELMQ_EBROKER);
	cr_expect_eq(err.native, 541);
	env_silence(parked(&e), silent = false);
	int status = proc_wait(&other, SOON_MS);
	cr_expect(proc_said(&other, "m-000003"));
	/* The consumer of the call that gave up can hold one message for a moment. */
	cr_expect((status == 0 && proc_said(&other, "\n7 parked message(s)")) || proc_said(&other, "another reader"));
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == COUNT);
}
