/* test_trace.c - `relmq trace` over rows in every state: last lines, prefixes and keys, JSON, bad input, and cost. */
#include <criterion/criterion.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>
#include <sys/wait.h>

#include "base/buf.h"
#include "support/consumer/testconsumer.h"
#include "support/env/testreads.h"

static env e;
static char *said;

static void open_env(void)
{
	consumer_open(&e, &(setup){ .undeclared = true });
}

static void close_env(void)
{
	free(said);
	consumer_close(&e);
}

TestSuite(trace, .init = open_env, .fini = close_env, .timeout = 120);

static void run(int status, const char *first, const char *second)
{
	free(said);
	int ended = env_run(&e, &said, "relmq", (char *[]){ (char *) "trace", (char *) first, (char *) second, NULL });
	cr_assert_eq(ended, status, "%s", said);
}

/* Like run(), but leaves the option that names the configuration out of `said`. */
static void run_plain(int status, const char *first, const char *second)
{
	char option[sizeof(e.config) + 16];
	size_t len = (size_t) snprintf(option, sizeof(option), " --config %s", e.config);
	run(status, first, second);
	for (char *at; (at = strstr(said, option)) != NULL;)
		memmove(at, at + len, strlen(at + len) + 1);
}

#define EXPECT(text)    cr_expect_not_null(strstr(said, text), "no '%s' in: %s", text, said)
#define EXPECT_NO(text) cr_expect_null(strstr(said, text), "'%s' in: %s", text, said)

#define LATER           "NOW(6) + INTERVAL 330 MINUTE"
#define BEFORE          "NOW(6) - INTERVAL 5 HOUR"
#define OUTBOX(row, id, status, next)                                                                          \
	"INSERT INTO message_outbox SET business_key = 'k', routing_key = 'q', payload = 'secret', id = " #row \
	", msg_id = '" id "', status = " #status ", next_retry_at = " next ", created_at = " BEFORE
#define FAILURE(id, state, at)                                                                             \
	"INSERT INTO message_failure SET consumer = 'c', queue = 'q', business_key = 'k', reason = 'why'," \
	" failed_at = NOW(6) - INTERVAL 6 HOUR, msg_id = '" id "', state = " #state ", state_at = " at
#define INBOX(consumer, id, more) \
	"INSERT INTO message_inbox SET consumer = '" consumer "', msg_id = '" id "', processed_at = " BEFORE more
#define DEFERRED(id, next)                                                                                    \
	"INSERT INTO message_deferred SET consumer = 'c', business_key = 'k', properties = '', headers = ''," \
	" payload = 'secret', msg_id = '" id "', next_attempt_at = " next
#define PARKED(id, more)                                                                                             \
	"INSERT INTO message_parked SET id = 9, queue = 'q', business_key = 'k', properties = '{}', headers = '{}'," \
	" payload = 'secret', msg_id = '" id "'" more
#define THEN   "\n     "
#define STATUS THEN "relmq status --problems\n"

static const struct {
	const char *rows[2], *last_lines;
} states[] = {
	{ { OUTBOX(7, "m", 0, "NULL") }, "now: m waits in the outbox for a relay; written 5h ago" STATUS },
	{ { OUTBOX(6, "other", 2, LATER), OUTBOX(7, "m", 0, "NULL") },
	    "now: m waits in the outbox behind the failed row 6 of its key" THEN "relmq trace other\n" },
	{ { OUTBOX(6, "other", 0, "NULL"), OUTBOX(7, "m", 0, "NULL") },
	    "now: m waits in the outbox behind the pending row 6 of its key" THEN "relmq trace other\n" },
	{ { OUTBOX(6, "other", 2, LATER), OUTBOX(7, "m", 2, BEFORE) },
	    "now: m waits in the outbox behind the failed row 6 of its key" THEN "relmq trace other\n" },
	{ { OUTBOX(6, "other", 2, LATER), OUTBOX(7, "m", 4, BEFORE) },
	    "now: m waits in the outbox behind the failed row 6 of its key" THEN "relmq trace other\n" },
	{ { OUTBOX(6, "other", 3, "NULL"), OUTBOX(7, "m", 0, "NULL") },
	    "now: m waits in the outbox for a relay; written 5h ago" STATUS },
	{ { OUTBOX(7, "m", 1, "NULL") },
	    "now: m was sent: it lies in a queue, a handler has it, or another program took it" STATUS },
	{ { OUTBOX(7, "m", 2, LATER) },
	    "now: m waits in the outbox after a refusal; the next attempt is due in 5h" THEN "relmq outbox retry 7\n" },
	{ { OUTBOX(7, "m", 3, "NULL") },
	    "now: m is abandoned in the outbox; no relay will send it" THEN
	    "relmq outbox retry --all --status abandoned --key k --exchange '' --routing-key q --msg-id m\n" },
	{ { OUTBOX(7, "m", 4, LATER) }, "now: m is scheduled in the outbox, and is due in 5h\n" },
	{ { OUTBOX(7, "m", 4, BEFORE) }, "now: m is scheduled in the outbox, and was due 5h ago" STATUS },
	{ { OUTBOX(7, "m", 1, "NULL"), INBOX("c", "m", "") }, "now: m (c) was done 5h ago\n" },
	{ { INBOX("c", "m", ", state = 2") },
	    "now: m (c) was started and has no outcome: a handler or the broker has it" STATUS },
	{ { FAILURE("m", 1, BEFORE), INBOX("c", "m", ", state = 2, lease_owner = 'w', lease_until = " LATER) },
	    "now: m (c) is claimed for a handler by w; the lease ends in 5h\n" },
	/* No command reaches a retry without a row, which a consumer of 0.7.0 has left to the broker. */
	{ { FAILURE("m", 1, LATER), INBOX("c", "m", ", state = 2") },
	    "now: m (c) waits for a retry in queue q; attempt 2 is due in 5h\n" },
	{ { FAILURE("m", 1, BEFORE) }, "now: m (c) should be back in queue q; attempt 2 was due 5h ago" STATUS },
	{ { FAILURE("m", 2, BEFORE), INBOX("c", "m", "") }, "now: m (c) was done 5h ago\n" },
	{ { FAILURE("m", 2, BEFORE), INBOX("d", "m", "") },
	    "now: m (c) is parked in q.parked" THEN "relmq parked replay --queue q m\nnow: m (d) was done 5h ago\n" },
	{ { FAILURE("m", 3, BEFORE) }, "now: m (c) was done 5h ago\n" },
	{ { FAILURE("m", 4, BEFORE) }, "now: m (c) was replayed 5h ago, and has no outcome here since" STATUS },
	{ { FAILURE("m", 5, BEFORE) },
	    "now: m (c) was dropped; only the file that relmq parked drop saved has it, and relmq parked import takes"
	    " that file\n" },
	{ { FAILURE("m", 6, LATER), DEFERRED("m", LATER) },
	    "now: m (c) holds its key k; the next attempt is due in 5h" THEN "relmq waiting retry --queue q m\n" },
	{ { DEFERRED("m", LATER ", starts = 1") }, "now: m (c) is taken by a consumer; the lease ends in 5h\n" },
	{ { DEFERRED("m", LATER), "UPDATE message_deferred SET business_key = msg_id" },
	    "now: m (c) waits for a retry; the next attempt is due in 5h" THEN "relmq waiting retry --queue q m\n" },
	{ { DEFERRED("z", LATER), DEFERRED("m", "NULL") },
	    "now: m (c) is held behind message z of key k" THEN "relmq waiting list --queue q --key k\n" },
	{ { FAILURE("m", 2, BEFORE), PARKED("m", "") },
	    "now: m (c) is parked in row 9 of message_parked" THEN "relmq parked replay --from table --queue q m\n" },
	{ { PARKED("m", ", replay_at = " BEFORE) },
	    "now: m (q) is parked in row 9 of message_parked; its replay was due 5h ago" THEN
	    "relmq parked watch --queue q\n" },
	{ { FAILURE("m", 2, BEFORE), PARKED("m", ", replayed_at = " BEFORE) },
	    "now: m (c) was replayed 5h ago, and has no outcome here since" STATUS },
	{ { PARKED("m", ", parked_at = NOW() - INTERVAL 1 DAY, replayed_at = " BEFORE), FAILURE("m", 1, LATER) },
	    "now: m (c) waits for a retry in queue q; attempt 2 is due in 5h\n" },
	/* A consumer without a broker writes the failure after the row of message_parked. */
	{ { PARKED("m", ", parked_at = NOW() - INTERVAL 361 MINUTE"), FAILURE("m", 2, "failed_at") },
	    "now: m (c) is parked in row 9 of message_parked" THEN "relmq parked replay --from table --queue q m\n" },
	{ { PARKED("m", ", parked_at = NOW() - INTERVAL 361 MINUTE, replayed_at = " BEFORE),
	      FAILURE("m", 2, "failed_at") },
	    "now: m (c) was replayed 5h ago, and has no outcome here since" STATUS },
	{ { FAILURE("m", 2, BEFORE),
	      "INSERT INTO relmq_loss SET queue = 'q', noticed_at = UTC_TIMESTAMP(), evidence = ''" },
	    "now: m (c) was parked in q.parked, which the broker may have lost with the work queue" THEN
	    "relmq resend --queue q\n" },
};

static const char *const tables[] = { "outbox", "inbox", "failure", "deferred", "parked" };

static void enter_state(size_t i)
{
	for (size_t j = 0; j < sizeof(tables) / sizeof(tables[0]); j++)
		env_sql(&e, "DELETE FROM message_%s", tables[j]);
	for (size_t j = 0; j < 2 && states[i].rows[j] != NULL; j++)
		env_sql(&e, "%s", states[i].rows[j]);
}

/* The queue of a row of message_deferred comes from relmq_layout. */
#define LAYOUT "INSERT INTO relmq_layout (changed_at, queue, inbox) VALUES"

Test(trace, every_state_has_its_last_lines, QUICK)
{
	for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
		enter_state(i);
		env_sql(&e, "DELETE FROM relmq_layout");
		if (strstr(states[i].last_lines, "waiting") != NULL)
			env_sql(&e, LAYOUT " (NOW(), 'q', 'c')");
		run_plain(0, "m", NULL);
		const char *last = strstr(said, "now: ");
		cr_expect(last != NULL && strcmp(last, states[i].last_lines) == 0, "state %zu: %s", i, said);
		EXPECT_NO("secret");
		if (strstr(states[i].rows[0], "361 MINUTE") != NULL)
			EXPECT_NO("q.parked");
	}
}

/* The shell has a configuration that does not exist, so a command that lacks its own is refused like a wrong one. */
static void paste_last_line(size_t state, const char *name)
{
	static const char script[] =
	    "relmq() { for word; do [[ $word != *zq* || $word == \"$NAME\" ]] || exit 9; done;"
	    " RELMQ_CONFIG=/no/such.json " RELMQ_BINARY_DIR "/relmq \"$@\"; }; eval \"$COMMAND\"";
	const char *command = strstr(said, THEN);
	if (command == NULL)
		return;
	cr_assert(
	    setenv("SCRIPT", script, 1) == 0 && setenv("NAME", name, 1) == 0 && setenv("COMMAND", command, 1) == 0);
	int status = system("exec bash -c \"${SCRIPT}\" >/dev/null 2>&1"); /* NOLINT(cert-env33-c) */
	cr_expect(
	    WIFEXITED(status) && WEXITSTATUS(status) <= 1, "state %zu, status %d: %.700s", state, status, command);
	cr_expect(strstr(command, "zq") != NULL || strstr(command, "relmq status") != NULL ||
	        strstr(command, " other ") != NULL || strstr(command, "retry 7 ") != NULL,
	    "state %zu: %.700s", state, command);
}

Test(trace, the_command_of_every_state_runs_with_awkward_names, .timeout = 600)
{
	char names[2][256] = { "--zq it's \"$(x)\" `y` | *", "-zq'\\" };
	memset(names[1] + 5, 0xff, 250);
	for (size_t n = 0; n < 2; n++) {
		relmq__buf hex = { 0 };
		relmq__buf_add_hex(&hex, names[n], strlen(names[n]));
		env_sql(&e, "SET @name = X'%s'", hex.data);
		env_sql(&e, "DELETE FROM relmq_layout");
		env_sql(&e, "DELETE FROM relmq_loss");
		env_sql(&e, LAYOUT " (NOW(), @name, 'c')");
		for (size_t i = 0; i < sizeof(states) / sizeof(states[0]); i++) {
			enter_state(i);
			for (size_t j = 0; j < sizeof(tables) / sizeof(tables[0]); j++)
				env_sql(&e, "UPDATE message_%s SET msg_id = @name WHERE msg_id = 'm'", tables[j]);
			env_sql(&e, "UPDATE message_outbox SET business_key = @name, routing_key = @name");
			env_sql(&e, "UPDATE message_deferred SET business_key = @name");
			env_sql(&e, "UPDATE message_failure SET queue = @name");
			env_sql(&e, "UPDATE message_parked SET queue = @name");
			env_sql(&e, "UPDATE relmq_loss SET queue = @name");
			run(0, "--", names[n]);
			char *second = strstr(strstr(said, "now: ") + 1, "\nnow: ");
			if (second != NULL)
				*second = '\0';
			paste_last_line(i, names[n]);
		}
		relmq__buf_free(&hex);
	}
}

Test(trace, an_unknown_id_shows_the_queues_and_takes_nothing)
{
	env_declare(&e, e.queue, NULL);
	env_publish(&e, e.queue, "m", NULL, "x", 1);
	EVENTUALLY(5000, (run(1, "m", NULL), strstr(said, "reports 1 ready message(s) and no consumer") != NULL));
	EXPECT("m was not found. Not searched: queue ");
	EXPECT("now: m is in no table that was searched: if it was sent, a queue or a handler may have it");
	relmq__msg *msg = env_get(&e, e.queue);
	cr_assert_not_null(msg);
	cr_expect_eq(relmq__msg_header_int(msg, "x-delivery-count", 0), 0);
	relmq__msg_free(msg);
	env_sql(&e, "DROP TABLE message_failure");
	run(1, "--key", "k");
	EXPECT("run `relmq migrate --config /");
	EXPECT("k was not found. Not searched: failures.");
}

Test(trace, ids_prefixes_and_keys_choose_their_messages, QUICK)
{
	env_sql(&e, INBOX("c", "a_", ""));
	env_sql(&e, INBOX("c", "a_0", ""));
	env_sql(&e, INBOX("c", "ab/1", ""));
	env_sql(&e, INBOX("d", "a_/1.0123456789ab", ""));
	env_sql(&e, OUTBOX(1, "a_/1.0123456789ab/1", 1, "NULL"));
	env_sql(&e, FAILURE("a_/2", 2, BEFORE));
	env_sql(&e, DEFERRED("a_/3", LATER));
	env_sql(&e, PARKED("a_/10", ""));
	run(0, "--json", "a_");
	EXPECT("\"messages\":6,\"more\":false");
	run(0, "--json", "a_/");
	EXPECT("\"messages\":5,");
	run(0, "--json", "a_/1");
	EXPECT("\"messages\":2,");
	run(0, "--json", "--key=k");
	EXPECT("\"messages\":4,");
	json_t *all = json_loads(said, 0, NULL), *event;
	const char *before = "";
	size_t i;
	json_array_foreach (json_object_get(all, "events"), i, event) {
		const char *at = json_string_value(json_object_get(event, "at"));
		cr_expect_leq(strcmp(before, at), 0, "%s", said);
		before = at;
	}
	cr_expect_eq(i, 6, "%s", said);
	json_decref(all);
}

Test(trace, odd_bytes_stay_text_and_bad_usage_is_refused)
{
	char too_long[257] = "";
	env_sql(&e, FAILURE("-it''s $(订单)", 2, BEFORE));
	env_sql(&e, "UPDATE message_failure SET reason = 'a\\nnow: b', queue = X'71FF1B'");
	run_plain(0, "--", "-it's $(订单)");
	EXPECT("a\\x0anow: b");
	EXPECT("relmq parked replay --queue $'q\\xff\\x1b' -- '-it'\\''s $(订单)'\n");
	run(0, "--json", "--key=k");
	EXPECT("\"state\":\"parked\"");
	run(1, memset(too_long, 'x', 255), NULL);
	run(2, memset(too_long, 'x', 256), NULL);
	run(1, "/", NULL);
	run(2, NULL, NULL);
	run(2, "", NULL);
	run(2, "a", "b");
	run(2, "--key", NULL);
	run(2, "--jsno", "a");
}

Test(trace, no_table_is_scanned)
{
	static const char *const questions[] = { "m/77", "--key=m/77", "m/" };
	env_sql(&e,
	    "INSERT INTO message_inbox (consumer, msg_id) WITH RECURSIVE n (i) AS"
	    " (SELECT 0 UNION ALL SELECT i + 1 FROM n WHERE i < 99)"
	    " SELECT 'c', CONCAT('m/', a.i * 100 + b.i) FROM n a, n b");
	env_sql(&e,
	    "INSERT INTO message_outbox (msg_id, business_key, routing_key, payload)"
	    " SELECT msg_id, msg_id, 'q', '' FROM message_inbox");
	env_sql(&e,
	    "INSERT INTO message_failure (consumer, msg_id, business_key, queue, state)"
	    " SELECT 'c', msg_id, msg_id, 'q', 1 FROM message_inbox");
	env_sql(&e,
	    "INSERT INTO message_deferred (consumer, msg_id, business_key, properties, headers, payload)"
	    " SELECT 'c', msg_id, 'k', '', '', '' FROM message_inbox");
	env_sql(&e,
	    "INSERT INTO message_parked (queue, msg_id, business_key, properties, headers, payload)"
	    " SELECT 'q', msg_id, msg_id, '', '', '' FROM message_inbox");

	/* A key reads the inbox up to a bound, which is larger than this table. */
	cr_assert_eq(setenv("RELMQ_FAIL", "trace.bound_rows=500", 1), 0);
	for (size_t i = 0; i < 3; i++) {
		int64_t before = rows_read(&e);
		run(0, questions[i], NULL);
		int64_t read = rows_read(&e) - before;
		cr_expect_lt(read, 7000, "%s: %lld rows", questions[i], (long long) read); /* a scan reads 10,000 */
	}
	EXPECT("note: only 100 messages are shown");
}
