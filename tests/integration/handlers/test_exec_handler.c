/* tests/integration/handlers/test_exec_handler.c - children that misbehave, the data in the pipes, and the unchanged
 * example of examples/exec. */
#include <criterion/criterion.h>
#include <errno.h>
#include <jansson.h>
#include <signal.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "support/consumer/testconsumer.h"
#include "support/handlers/testexec.h"

static env e;

static void close_env(void)
{
	consumer_close(&e);
}

TestSuite(exec_handler, .fini = close_env, .timeout = 120);

/* --- what children do wrong ------------------------------------------------------------------- */

static const struct {
	const char *order, *reason; /* how the reason begins */
} faults[] = {
	{ "retry", "told to retry" },
	{ "reject", "told to reject" },
	{ "exit:3", "the handler ended with exit status 3" },
	{ "signal:9", "the handler died of signal 9 (Killed)" },
	{ "close", "the handler closed its output" },
	{ "deep", "the handler wrote what is no answer: {\"id\":\"x\",\"more\":[[[" },
	{ "line:a\x1b[1m", "the handler wrote what is no answer: a\\x1b[1m" },
	{ "line:[]", "the handler wrote what is no answer: []" },
	{ "line:{\"id\":\"x\",\"verdict\":\"done\"}",
	    "the handler answered for a message that it was not given: {\"id\":\"x\"" },
	{ "undecided", "the handler's answer makes no sense: its verdict must be" },
	{ "half:{\"id\":\"ba", "the handler gave no answer within 3000 ms, but the beginning of one: {\"id\":\"ba" },
	{ "half:", "the handler gave no answer within 3000 ms" },
};
enum { FAULTS = sizeof(faults) / sizeof(faults[0]), GOOD = 100 };

static void expect_parked(void)
{
	char id[32];
	bool seen[FAULTS] = { false };
	for (size_t n = 0; n < FAULTS; n++) {
		relmq__msg *msg = env_get(&e, parked(&e));
		cr_assert_not_null(msg);
		for (size_t i = 0; i < FAULTS; i++) {
			const char *reason = header_of(msg, "x-relmq-reason");
			(void) snprintf(id, sizeof(id), "bad-%zu", i);
			if (strcmp(text_of(msg->props.message_id), id) != 0)
				continue;
			seen[i] = true;
			cr_expect_eq(strncmp(reason, faults[i].reason, strlen(faults[i].reason)), 0, "%s: %s",
			    faults[i].order, reason);
		}
		relmq__msg_free(msg);
	}
	for (size_t i = 0; i < FAULTS; i++)
		cr_expect(seen[i], "%s", faults[i].order);
}

/* A message that breaks the child is parked with a reason. The other messages take effect and lose no attempt. */
Test(exec_handler, a_fault_costs_the_others_nothing)
{
	enum { BETWEEN = 8, ALL = FAULTS * BETWEEN };
	char id[32];
	exec_open(&e, "\"workers\":1", "\"max_attempts\":1,\"handler_timeout\":\"3s\",\"outage_limit\":\"0s\"", "");
	for (int i = 0; i < FAULTS; i++) {
		put_numbered(&e, e.queue, 1 + i * BETWEEN, BETWEEN, 1000, NULL);
		(void) snprintf(id, sizeof(id), "bad-%d", i);
		put(&e, e.queue, &(note){ .id = id, .order = faults[i].order }, 1);
	}
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(60000, env_ready(&e, parked(&e)) + inbox_done(&e) >= FAULTS + ALL);
	consumer_stop(&p);
	cr_assert_eq(env_ready(&e, parked(&e)), FAULTS, "%lld good messages took effect", (long long) inbox_done(&e));
	expect_parked();
	cr_expect_eq(consumer_total(&p, "effects"), ALL);
	record r = record_read(&e);
	for (size_t i = 0; i < r.count; i++)
		cr_expect_eq(r.runs[i].attempt, 1, "%s was charged", r.runs[i].id);
	record_free(&r);
}

Test(exec_handler, a_line_without_end_is_not_waited_for)
{
	exec_open(&e, "\"workers\":1", "\"max_attempts\":1000", ""); /* a second attempt would not help */
	put(&e, e.queue, &(note){ .id = "endless", .order = "endless" }, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1);
	consumer_stop(&p);
	relmq__msg *msg = env_get(&e, parked(&e));
	cr_assert_str_eq(header_of(msg, "x-relmq-reason"), "the handler wrote a line of more than 32 MiB");
	relmq__msg_free(msg);
}

/* A program that fails before reading any input causes no message to be parked. */
Test(exec_handler, a_child_that_exits_before_reading_costs_no_attempt)
{
	char gate[300], handler[1500];
	exec_open(&e, NULL, NULL, "");
	(void) snprintf(gate, sizeof(gate), "%s/%s.gate", e.dir, e.name);
	(void) snprintf(handler, sizeof(handler),
	    "{\"kind\":\"exec\",\"command\":[\"sh\",\"-c\",\"test -e %s || { echo closed >&2; exit 4; }; exec "
	    "/usr/bin/python3 %s/tests/support/handlers/exec_handler.py %s/%s.record\"]}",
	    gate, RELMQ_SOURCE_DIR, e.dir, e.name);
	consumer_config(&e, &(setup){ .queue = "\"max_attempts\":1", .handler = handler });
	put_numbered(&e, e.queue, 1, 20, 5, NULL);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&p, "the handler ended with exit status 4; no message loses an attempt"));
	EVENTUALLY(SOON_MS, proc_said(&p, "] closed"));
	cr_assert_eq(inbox_done(&e), 0);
	FILE *f = fopen(gate, "w");
	cr_assert_not_null(f);
	(void) fclose(f);
	EVENTUALLY(SOON_MS, inbox_done(&e) == 20);
	consumer_stop(&p);
	cr_assert_eq(env_ready(&e, parked(&e)), 0);
	cr_assert_eq(env_ready(&e, e.queue), 0);
}

/* --- what goes through the pipes -------------------------------------------------------------- */

Test(exec_handler, answers_in_any_order, QUICK)
{
	exec_open(&e, "\"workers\":2", NULL, ",\"reverse\"");
	put_numbered(&e, e.queue, 1, 500, 50, NULL);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, inbox_done(&e) == 500);
	consumer_stop(&p);
	cr_assert_not(proc_said(&p, "warn"));
	record r = record_read(&e);
	cr_assert_eq(r.count, 500, "%zu runs", r.count);
	record_free(&r);
}

Test(exec_handler, the_output_may_begin_with_a_byte_order_mark)
{
	exec_open(&e, "\"workers\":1", NULL, ",\"bom\"");
	put_numbered(&e, e.queue, 1, 3, 1, NULL);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, inbox_done(&e) == 3);
	consumer_stop(&p);
	cr_assert_not(proc_said(&p, "warn"));
}

#define BYTES(text) text, sizeof(text) - 1

static const struct {
	const char *id, *bytes;
	size_t length, repeat;
} bodies[] = {
	{ "plain", BYTES("{\"a\":\"\xc3\xa4\\n\"}\n"), 1 },
	{ "not-utf8", BYTES("\xff\xfe\x80"), 1 },
	{ "with-nul", BYTES("a\0b"), 1 },
	{ "large", BYTES("{\"a\":\"\xe2\x82\xac\"}\t"), (16 << 20) / 12 },
	{ "large-bytes", BYTES("\x00\xc3\xff"), (2 << 20) / 3 },
	{ "empty", BYTES(""), 1 },
};

static unsigned long crc32_of(const unsigned char *bytes, size_t n)
{
	uint32_t crc = ~UINT32_C(0);
	for (size_t i = 0; i < n; i++) {
		crc ^= bytes[i];
		for (int bit = 0; bit < 8; bit++)
			crc = crc >> 1 ^ (UINT32_C(0xedb88320) & (0 - (crc & 1)));
	}
	return ~crc;
}

Test(exec_handler, bodies_arrive_as_they_are)
{
	enum { COUNT = sizeof(bodies) / sizeof(bodies[0]) };
	unsigned long crc[COUNT];
	long length[COUNT];
	exec_open(&e, "\"workers\":1", NULL, "");
	for (size_t i = 0; i < COUNT; i++) {
		size_t n = bodies[i].length * bodies[i].repeat;
		char *body = malloc(n + 1);
		cr_assert_not_null(body);
		for (size_t at = 0; at < n; at += bodies[i].length)
			memcpy(body + at, bodies[i].bytes, bodies[i].length);
		crc[i] = crc32_of((unsigned char *) body, n);
		length[i] = (long) n;
		put(&e, e.queue, &(note){ .id = bodies[i].id, .body = { n, body }, .hollow = true }, 1);
		free(body);
	}
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(30000, inbox_done(&e) == COUNT);
	consumer_stop(&p);
	record r = record_read(&e);
	cr_assert_eq(r.count, COUNT);
	for (size_t i = 0; i < COUNT; i++) {
		cr_expect_str_eq(r.runs[i].id, bodies[i].id);
		cr_expect_eq(r.runs[i].length, length[i], "%s", bodies[i].id);
		cr_expect_eq(r.runs[i].crc, crc[i], "%s", bodies[i].id);
	}
	record_free(&r);
}

Test(exec_handler, a_flood_on_stderr_does_not_block)
{
	exec_open(&e, "\"workers\":1", NULL, "");
	put(&e, e.queue, &(note){ .id = "loud", .order = "stderr" }, 1);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, inbox_done(&e) == 1);
	EVENTUALLY(5000, proc_said(&p, "] and so on"));
	cr_assert(proc_said(&p, "info handler: ["));
	cr_assert(proc_said(&p, "xxx..."));
	consumer_stop(&p);
}

/* --- messages to be sent ---------------------------------------------------------------------- */

Test(exec_handler, emitted_messages_are_committed_with_done, QUICK)
{
	exec_open(&e, "\"workers\":1", "\"max_attempts\":1", "");
	note notes[] = { { .id = "a", .order = "emit" }, { .id = "b" }, { .id = "c", .order = "emit" } };
	put(&e, e.queue, notes, 3);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, inbox_done(&e) == 3);
	char *ids = env_text(&e,
	    "SELECT GROUP_CONCAT(CONCAT(msg_id, ' ', business_key, ' ', routing_key, ' ', payload)"
	    " ORDER BY id) FROM message_outbox");
	cr_assert_str_eq(ids, "of-a k next from a,of-c k next from c");
	free(ids);
	/* If the emitted message cannot be written, DONE is rolled back too. */
	env_sql(&e, "ALTER TABLE message_outbox ADD CHECK (msg_id <> 'of-d')");
	put(&e, e.queue, (note[]){ { .id = "d", .order = "emit" }, { .id = "f" } }, 2);
	EVENTUALLY(SOON_MS, env_ready(&e, parked(&e)) == 1 && inbox_done(&e) == 4);
	relmq__msg *msg = env_get(&e, parked(&e));
	cr_assert_str_eq(text_of(msg->props.message_id), "d");
	cr_assert_not_null(strstr(header_of(msg, "x-relmq-reason"), "its outgoing messages cannot be written: "), "%s",
	    header_of(msg, "x-relmq-reason"));
	relmq__msg_free(msg);
	cr_assert_eq(env_number(&e, "SELECT state FROM message_inbox WHERE msg_id = 'd'"), 2);
	consumer_stop(&p);
}

/* --- starting and ending ---------------------------------------------------------------------- */

Test(exec_handler, an_invalid_command_is_refused_at_the_start)
{
	static const struct {
		const char *command, *text;
	} commands[] = {
		{ "no-such-program", "exec no-such-program: no such program in PATH" },
		{ "/no/such", "exec /no/such: No such file or directory" },
		{ "/etc/passwd", "exec /etc/passwd: is not executable" },
		{ "/etc", "exec /etc: is not executable" },
	};
	exec_open(&e, NULL, NULL, "");
	for (size_t i = 0; i < sizeof(commands) / sizeof(commands[0]); i++) {
		char handler[200], *output;
		(void) snprintf(
		    handler, sizeof(handler), "{\"kind\":\"exec\",\"command\":[\"%s\"]}", commands[i].command);
		consumer_config(&e, &(setup){ .handler = handler });
		cr_expect_eq(env_run(&e, &output, "relmq-consumer", NULL), 2);
		cr_expect_not_null(strstr(output, commands[i].text), "%s", output);
		free(output);
	}
}

static char *proc_file(pid_t pid, const char *name)
{
	char path[64], *bytes = calloc(1, 65536);
	(void) snprintf(path, sizeof(path), "/proc/%ld/%s", (long) pid, name);
	FILE *f = fopen(path, "r");
	cr_assert(f != NULL && bytes != NULL);
	size_t n = fread(bytes, 1, 65535, f);
	(void) fclose(f);
	for (size_t i = 0; i < n; i++)
		bytes[i] = bytes[i] == '\0' ? '\n' : bytes[i];
	return bytes;
}

static int sockets_of(pid_t pid)
{
	int n = 0;
	for (int fd = 0; fd < 1000; fd++) {
		char path[64], to[256] = "";
		(void) snprintf(path, sizeof(path), "/proc/%ld/fd/%d", (long) pid, fd);
		if (readlink(path, to, sizeof(to) - 1) > 0)
			n += strncmp(to, "socket:", 7) == 0;
	}
	return n;
}

/* The child inherits neither passwords nor connections, and can receive signals. */
Test(exec_handler, a_child_inherits_no_password_or_connection)
{
	exec_open(&e, "\"workers\":2", NULL, "");
	put_numbered(&e, e.queue, 1, 20, 20, NULL);
	proc p = consumer_start(&e, "program.dumpable=1");
	EVENTUALLY(SOON_MS, inbox_done(&e) == 20);
	record r = record_read(&e);
	char *environment = proc_file(r.last, "environ"), *status = proc_file(r.last, "status");
	cr_expect_not_null(strstr(environment, "PATH="));
	cr_expect_null(strstr(environment, "RELMQ_MYSQL_PASSWORD"));
	cr_expect_null(strstr(environment, "RELMQ_RABBITMQ_PASSWORD"));
	cr_expect_not_null(strstr(status, "SigBlk:\t0000000000000000"), "%s", status);
	cr_expect_eq(sockets_of(r.last), 0);
	cr_expect_gt(sockets_of(p.pid), 0);
	consumer_stop(&p);
	free(environment);
	free(status);
	record_free(&r);
}

static bool is_gone(pid_t pid)
{
	return kill(pid, 0) != 0 && errno == ESRCH;
}

/* The child ignores SIGTERM and the end of its input. It is still stopped in bounded time, even if the consumer is
 * killed. */
Test(exec_handler, no_child_outlives_its_consumer)
{
	exec_open(&e, "\"workers\":1", NULL, ",\"stubborn\"");
	for (int killed = 0; killed < 2; killed++) {
		put_numbered(&e, e.queue, 1 + killed, 1, 1, NULL);
		proc p = consumer_start(&e, NULL);
		EVENTUALLY(SOON_MS, inbox_done(&e) == 1 + killed);
		record r = record_read(&e);
		cr_assert_gt(r.last, 0);
		cr_assert_not(is_gone(r.last));
		if (killed)
			proc_kill(&p);
		else
			consumer_stop(&p);
		EVENTUALLY(5000, is_gone(r.last));
		record_free(&r);
	}
}

/* --- the example ------------------------------------------------------------------------------ */

static int64_t documents(const char *folder)
{
	char line[600];
	long long n = -1;
	(void) snprintf(line, sizeof(line),
	    "python3 -c 'import sqlite3; print(sqlite3.connect(\"%s/documents.db\").execute("
	    "\"SELECT COUNT(*) FROM documents WHERE id = body\").fetchone()[0])' 2>&1",
	    folder);
	FILE *out = popen(line, "r");
	if (out != NULL && fscanf(out, "%lld", &n) != 1)
		n = -1;
	if (out != NULL)
		(void) pclose(out);
	return n;
}

/* Copies the example's two files to a new folder; only the servers' addresses change. */
static void copy_example(char folder[300])
{
	json_error_t where;
	char line[1000];
	env_config(&e, "\"log\":{}");
	json_t *servers = json_load_file(e.config, 0, &where);
	json_t *config = json_load_file(RELMQ_SOURCE_DIR "/examples/exec/relmq.json", 0, &where);
	cr_assert_not_null(servers);
	cr_assert_not_null(config, "%s", where.text);
	(void) json_object_update(config, servers);
	(void) snprintf(folder, 300, "%s/%s.example", e.dir, e.name);
	(void) snprintf(
	    line, sizeof(line), "mkdir %s && cp " RELMQ_SOURCE_DIR "/examples/exec/sink.py %s", folder, folder);
	cr_assert_eq(system(line), 0);
	(void) snprintf(e.config, sizeof(e.config), "%.240s/relmq.json", folder);
	cr_assert_eq(json_dump_file(config, e.config, 0), 0);
	json_decref(config);
	json_decref(servers);
}

Test(exec_handler, example_keeps_each_document_once)
{
	enum { COUNT = 2000 };
	char folder[300], *output;
	env_open(&e);
	copy_example(folder);
	(void) snprintf(e.queue, sizeof(e.queue), "documents");
	cr_assert_eq(env_run(&e, &output, DECLARE, NULL), 0, "%s", output);
	free(output);
	put_numbered(&e, e.queue, 1, COUNT, 100, NULL);
	proc p = consumer_start(&e, NULL);
	EVENTUALLY(SOON_MS, inbox_done(&e) == COUNT);
	consumer_stop(&p);
	cr_expect_eq(documents(folder), COUNT);
	cr_expect_eq(env_ready(&e, e.queue), 0);
	cr_expect_eq(env_ready(&e, parked(&e)), 0);
}
