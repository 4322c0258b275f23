/* test_problem_probes.c - the holder of a lock with few rights, and the answers of the real management API. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/health/inspect/locks.h"
#include "admin/health/inspect/policies.h"
#include "base/clock.h"
#include "support/fakes/testgate.h"
#include "support/outbox/testoutbox.h"

static env e;
static relmq__db reader;
static relmq__mysql_settings reader_settings;
static relmq__lock_holder holder;
static relmq__policy_check check;

static void start(void)
{
	env_open(&e);
}

static void stop(void)
{
	relmq__db_close(&reader);
	env_reopen_db(&e); /* ends an open transaction */
	admin_sql(&e, "DROP USER IF EXISTS lock_reader");
	env_close(&e);
}

TestSuite(problem_probes, .init = start, .fini = stop, .timeout = 120);

static void reader_gets(const char *right)
{
	char sql[200];
	relmq__error err = {};
	admin_sql(&e, "CREATE USER IF NOT EXISTS lock_reader IDENTIFIED BY 'reads'");
	(void) snprintf(sql, sizeof(sql), "GRANT %s TO lock_reader", right);
	admin_sql(&e, sql);
	reader_settings = e.settings.mysql;
	reader_settings.user = (char *) "lock_reader";
	reader_settings.password = (char *) "reads";
	relmq__db_close(&reader);
	cr_assert_eq(relmq__db_open_any(&reader, &reader_settings, 5, false, &err), RELMQ_OK, "%s", err.text);
}

static bool holder_is(const char *text)
{
	relmq__lock_holder_find(&reader, 1, &holder);
	return strstr(holder.text, text) != NULL;
}

Test(problem_probes, an_account_that_only_reads_names_the_holder, QUICK)
{
	outbox_row(&e, "a", e.queue, "", "");
	env_sql(&e, "START TRANSACTION");
	env_sql(&e, "UPDATE message_outbox SET type = 'x'");
	reader_gets("SELECT ON message_outbox");
	cr_expect(holder_is("needs the right PROCESS"), "%s", holder.text);
	relmq__lock_holder advice = holder;

	reader_gets("PROCESS ON *.*");
	if (!reader.is_mariadb) {
		cr_expect(holder_is("SELECT on performance_schema"), "%s", holder.text);
		reader_gets("SELECT ON performance_schema.data_lock_waits");
	}
	int64_t connection = env_number(&e, "SELECT CONNECTION_ID()");
	int64_t began = now_ms();
	EVENTUALLY(SOON_MS, holder_is("holds the lock"));
	cr_log_info("%s (%lld ms)", holder.text, (long long) (now_ms() - began));
	cr_expect_eq(holder.connection, (uint64_t) connection);
	int64_t listed = 0;
	relmq__error err = {};
	relmq_code code = relmq__db_number(&reader, 0, &listed, &err,
	    "SELECT MIN(p.id) FROM (%s) t JOIN information_schema.PROCESSLIST p"
	    " ON p.id = t.trx_mysql_thread_id WHERE p.db = DATABASE()",
	    advice.statement);
	cr_expect_eq(code, RELMQ_OK, "%s", err.text);
	cr_expect_eq(listed, connection);

	char kill[40];
	(void) snprintf(kill, sizeof(kill), "KILL %lld", (long long) connection);
	cr_expect_not_null(strstr(holder.text, kill), "%s", holder.text);
	admin_sql(&e, kill);
	EVENTUALLY(SOON_MS, holder_is("may have just ended"));
}

Test(problem_probes, a_shared_lock_has_a_holder_too)
{
	outbox_row(&e, "a", e.queue, "", "");
	reader_gets("SELECT, UPDATE ON message_outbox");
	reader_gets("PROCESS, SELECT ON *.*");
	env_sql(&e, "START TRANSACTION");
	int64_t connection =
	    env_number(&e, "SELECT CONNECTION_ID() FROM message_outbox WHERE type = '' LOCK IN SHARE MODE");
	EVENTUALLY(SOON_MS, holder_is("holds the lock"));
	cr_expect_eq(holder.connection, (uint64_t) connection);
}

static bool check_says(
    const relmq__rabbitmq_settings *broker, size_t ladders, int64_t ms, relmq__policy_state state, const char *text)
{
	const relmq__dlx_queue ladder = { .queue = e.queue };
	const relmq__settings settings = { .rabbitmq = *broker };
	relmq__policy_facts facts;
	relmq__policies_begin(&facts, &settings, 31000, true, relmq__now_ms() + ms);
	relmq__policies_list_queues(&facts, ladders);
	cr_assert_eq(facts.queues != NULL, ladders > 1);
	relmq__policies_check(&facts, &ladder, &check);
	relmq__policies_end(&facts);
	return check.state == state && strstr(check.text, text) != NULL;
}

static bool policy_is(const relmq__rabbitmq_settings *broker, int64_t ms, relmq__policy_state state, const char *text)
{
	return check_says(broker, 1, ms, state, text);
}

/* As with hundreds of queues, which are looked up in one list. */
static bool listed_policy_is(const relmq__rabbitmq_settings *broker, relmq__policy_state state, const char *text)
{
	return check_says(broker, 200, SOON_MS, state, text);
}

Test(problem_probes, a_policy_is_not_known_without_an_answer)
{
	char url[64] = "";
	gate api = { 0 };
	relmq__rabbitmq_settings broker = e.settings.rabbitmq;
	broker.management_url = url;
	cr_expect(policy_is(&broker, SOON_MS, RELMQ__POLICY_NOT_KNOWN, "not checked"), "%s", check.text);
	const char *port = getenv("RELMQ_MGMT_PORT");
	cr_assert_not_null(port);
	gate_start(&api, strtoll(port, NULL, 10));
	(void) snprintf(url, sizeof(url), "http://127.0.0.1:%d/", (int) api.port);
	cr_expect(policy_is(&broker, SOON_MS, RELMQ__POLICY_NOT_KNOWN, "no answer"), "%s", check.text);
	gate_set(&api, true);
	cr_expect(policy_is(&broker, SOON_MS, RELMQ__POLICY_NOT_KNOWN, "HTTP 404"), "%s", check.text);
	broker.password = (char *) "mistyped";
	cr_expect(policy_is(&broker, SOON_MS, RELMQ__POLICY_NOT_KNOWN, "refuses user"), "%s", check.text);
	char file[sizeof(e.dir) + 16];
	(void) snprintf(file, sizeof(file), "%s/rewritten", e.dir);
	FILE *f = fopen(file, "w");
	cr_assert(f != NULL && fputs(e.settings.rabbitmq.password, f) >= 0 && fclose(f) == 0);
	broker.password_file = file;
	cr_expect(policy_is(&broker, SOON_MS, RELMQ__POLICY_NOT_KNOWN, "HTTP 404"), "%s", check.text);
	gate_misbehave(&api, GATE_SILENT);
	cr_expect(policy_is(&broker, 100, RELMQ__POLICY_NOT_KNOWN, "Timeout"), "%s", check.text);
	gate_stop(&api);
}

static void set_metrics_collector(bool on)
{
	char command[128];
	(void) snprintf(command, sizeof(command),
	    "eval 'application:set_env(rabbitmq_management_agent, disable_metrics_collector, %s).'",
	    on ? "false" : "true");
	cr_assert_eq(env_ctl(command), 0);
}

static void restore_collector(void)
{
	set_metrics_collector(true);
}

Test(problem_probes, policies_are_known_without_the_metrics_collector, .fini = restore_collector)
{
	char url[64], parked[128], work_keys[300], command[800];
	relmq__rabbitmq_settings broker = e.settings.rabbitmq;
	(void) snprintf(url, sizeof(url), "http://127.0.0.1:%s", getenv("RELMQ_MGMT_PORT"));
	broker.management_url = url;
	(void) snprintf(e.queue, sizeof(e.queue), "%s.(a+%%20订单", e.name);
	(void) snprintf(parked, sizeof(parked), "%s.parked", e.queue);
	env_declare(&e, e.queue, NULL);
	env_declare(&e, parked, NULL);
	(void) snprintf(work_keys, sizeof(work_keys),
	    "\"delivery-limit\":50,\"dead-letter-exchange\":\"\",\"dead-letter-strategy\":\"at-least-once\","
	    "\"dead-letter-routing-key\":\"%s\",",
	    parked);
	set_metrics_collector(false);
	cr_expect(policy_is(&broker, SOON_MS, RELMQ__POLICY_MISSING, "lacks the policy relmq.work."), "%s", check.text);
	static const char *const kinds[][2] = { { "work", "[^d]" }, { "parked", "d" } };
	for (size_t i = 0; i < 2; i++) {
		(void) snprintf(command, sizeof(command), "lacks the policy relmq.%s.", kinds[i][0]);
		EVENTUALLY(SOON_MS, listed_policy_is(&broker, RELMQ__POLICY_MISSING, command));
		(void) snprintf(command, sizeof(command),
		    "set_policy 'relmq.%s.%s' '^%s.*%s$' '{%s\"overflow\":\"reject-publish\"}'", kinds[i][0], e.queue,
		    e.name, kinds[i][1], i == 0 ? work_keys : "");
		cr_assert_eq(env_ctl(command), 0);
	}
	EVENTUALLY(SOON_MS, policy_is(&broker, SOON_MS, RELMQ__POLICY_APPLIED, ""));
	cr_expect(listed_policy_is(&broker, RELMQ__POLICY_APPLIED, ""), "%s", check.text);
	for (size_t i = 0; i < 2; i++) {
		(void) snprintf(command, sizeof(command), "clear_policy 'relmq.%s.%s'", kinds[i][0], e.queue);
		cr_expect_eq(env_ctl(command), 0);
	}
	env_delete_queue(&e, parked);
}

Test(problem_probes, another_policy_is_named)
{
	char url[64], command[300];
	relmq__rabbitmq_settings broker = e.settings.rabbitmq;
	(void) snprintf(url, sizeof(url), "http://127.0.0.1:%s", getenv("RELMQ_MGMT_PORT"));
	broker.management_url = url;
	(void) snprintf(e.queue, sizeof(e.queue), "%s.订单 a/b?", e.name);
	(void) snprintf(command, sizeof(command), "set_policy other '^%s[.]' '{\"max-length\":5}'", e.name);
	cr_assert_eq(env_ctl(command), 0);
	env_declare(&e, e.queue, NULL);
	EVENTUALLY(SOON_MS, policy_is(&broker, SOON_MS, RELMQ__POLICY_MISSING, ""));
	cr_expect_not_null(strstr(check.text, "has the policy other in place of relmq.work."), "%s", check.text);
	cr_expect_eq(env_ctl("clear_policy other"), 0);
}

/* In most of these pairs the name lacks the pattern's first characters, and the pattern fits all the same. */
Test(problem_probes, a_pattern_is_not_judged_by_its_beginning_alone, QUICK)
{
	static const struct {
		const char *pattern, *name;
		relmq__fit fit;
	} cases[] = {
		{ "^a\\.retry\\.[0-9]+(ms|s)$", "a.retry.5s", RELMQ__FITS },
		{ "^a\\.retry\\.[0-9]+(ms|s)$", "b.retry.5s", RELMQ__FITS_NOT },
		{ "^ab$", "a", RELMQ__FITS_NOT },
		{ "ab", "cab", RELMQ__FITS },
		{ "^a.c", "abc", RELMQ__FITS },
		{ "^ab?c", "ac", RELMQ__FITS },
		{ "^a\\.*c", "ac", RELMQ__FITS },
		{ "^ab{0,1}c", "ac", RELMQ__FITS },
		{ "^ab|^c", "c", RELMQ__FITS },
		{ "^a(b)|c", "c", RELMQ__FITS },
		{ "^a[(]|c", "c", RELMQ__FITS },
		{ "^a\\(|c", "c", RELMQ__FITS },
		{ "^a\\Q(\\E|c", "c", RELMQ__FITS_PERHAPS },
		{ "^a(?#()|c", "c", RELMQ__FITS_PERHAPS },
	};

	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		json_t *policy = json_pack("{ss ss}", "apply-to", "all", "pattern", cases[i].pattern);
		cr_expect_eq(relmq__policy_fits(policy, cases[i].name), cases[i].fit, "%s", cases[i].pattern);
		json_decref(policy);
	}
}
