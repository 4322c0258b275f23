/* test_alerts.c - tickets and alerts through `relmq serve`. The usual problem is an abandoned row of the outbox. */
#include <criterion/criterion.h>
#include <glob.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "support/consumer/testhold.h"
#include "support/fakes/fakeweb.h"
#include "support/fakes/testgate.h"

#define ABANDONED     "rows-abandoned"
#define AT_ONCE       "\"after\":\"0s\""
#define PATIENT       ",\"timeout\":\"5m\"" /* an alert that waits for longer opens a ticket of alert-undelivered */
#define SHELL(script) ",\"command\":[\"sh\",\"-c\",\"" script "\"]"

static env e;
static web hook;
static const char *origin = "http://127.0.0.1";
static char sections[256];

static bool answer(web_caller *c, const web_request *r, const void *status)
{
	(void) r;
	if (strcmp(status, "hang") == 0)
		web_stall(c);
	else
		(void) web_answer(c, (int) strtol(status, NULL, 10), "", "ok");
	return false;
}

static void set_up(void)
{
	(void) setenv("no_proxy", "*", 1);
	env_open(&e);
	(void) setenv("STATE_DIRECTORY", e.dir, 1);
	hook.script = answer;
	hook.arg = "200";
	web_start(&hook);
}

static void tear_down(void)
{
	web_stop(&hook);
	web_free(&hook);
	env_close(&e);
}

TestSuite(alerts, .init = set_up, .fini = tear_down);

static void configure(const char *keys)
{
	env_config(&e, "\"serve\":{\"port\":0},\"alerts\":{\"interval\":\"100ms\",\"url\":\"%s:%lld/s3cret\",%s}%s",
	    origin, (long long) hook.port, keys, sections);
}

static proc serve(const char *fail)
{
	return env_start(&e, "relmq", fail, (char *[]){ (char *) "serve", NULL });
}

static void stop(proc *p)
{
	cr_expect_eq(proc_stop(p, SOON_MS), 0);
	cr_expect_not(proc_said(p, "s3cret"));
}

static void begin_problem(void)
{
	env_sql(
	    &e, "INSERT INTO message_outbox (msg_id, routing_key, payload, status) VALUES ('m', '订单\"''', '', 3)");
}

static void end_problem(void)
{
	env_sql(&e, "DELETE FROM message_outbox");
}

static int64_t tickets(const char *name, const char *condition)
{
	return env_number(&e, "SELECT COUNT(*) FROM relmq_problem WHERE name = '%s' AND %s", name, condition);
}

/* Waits until this many instances have each stored three more inspections. */
static void let_inspect(int instances)
{
	for (int i = 0; i < 3; i++) {
		env_sql(&e, "SET @before = NOW(3)");
		EVENTUALLY(SOON_MS,
		    env_number(&e, "SELECT COUNT(*) FROM relmq_watch WHERE id <> 'lock' AND last_at > @before") ==
		        instances);
	}
}

static void pass_an_hour(const char *columns_of_time)
{
	relmq__buf sql = { 0 };
	for (const char *at = columns_of_time; *at != '\0'; at += strspn(at, " ")) {
		int len = (int) strcspn(at, " ");
		relmq__buf_addf(&sql, ",%.*s = %.*s - INTERVAL 1 HOUR", len, at, len, at);
		at += len;
	}
	env_sql(&e, "START TRANSACTION");
	env_sql(&e, "UPDATE relmq_watch SET overdue_at = NOW() WHERE id = 'lock'");
	env_sql(&e, "UPDATE relmq_problem SET %s", sql.data + 1);
	env_sql(&e, "COMMIT");
	relmq__buf_free(&sql);
}

/* The alerts of one rule that reached the address: "o" for opened, "c" for closed. */
static const char *heard(const char *name)
{
	static char events[WEB_REQUESTS + 1];
	size_t count = 0;
	for (int i = 1; i <= web_requests(&hook); i++) {
		const relmq__buf *body = &web_request_at(&hook, i)->body;
		json_t *alert = json_loadb(body->data, body->len, JSON_REJECT_DUPLICATES, NULL);
		const char *event = "", *key = "";
		cr_assert_eq(json_unpack(alert, "{ss ss}", "event", &event, "key", &key), 0, "%s", body->data);
		if (strncmp(key, name, strlen(name)) == 0)
			events[count++] = event[0];
		json_decref(alert);
	}
	events[count] = '\0';
	return events;
}

#define AWAIT_ALERTS(name, events)            EVENTUALLY(SOON_MS, strcmp(heard(name), events) == 0)
#define AWAIT_TICKETS(count, name, condition) EVENTUALLY(SOON_MS, tickets(name, condition) == (count))

Test(alerts, a_ticket_opens_and_closes_only_after_alerts_after, QUICK)
{
	configure("\"after\":\"1h\"" SHELL("cat >&2; head -c 1000000 /dev/zero"));
	proc p = serve(NULL);
	begin_problem();
	AWAIT_TICKETS(1, ABANDONED, "opened_at IS NULL AND last_yes_at > first_yes_at");
	end_problem();
	AWAIT_TICKETS(0, ABANDONED, "TRUE");
	cr_expect_eq(web_requests(&hook), 0);

	begin_problem();
	AWAIT_TICKETS(1, ABANDONED, "TRUE");
	pass_an_hour("first_yes_at");
	AWAIT_ALERTS(ABANDONED, "o");
	end_problem();
	AWAIT_TICKETS(1, ABANDONED, "closed_at IS NULL AND last_no_at > first_no_at");
	pass_an_hour("first_no_at");
	AWAIT_TICKETS(1, ABANDONED, "url_told = 2 AND command_told = 2");
	stop(&p);
	cr_expect_str_eq(heard(ABANDONED), "oc");
	cr_expect_str_eq(web_header(web_request_at(&hook, 1), "Content-Type"), "application/json");
	cr_expect_not_null(strstr(web_request_at(&hook, 2)->body.data, "订单\\\"'"));
	cr_expect_eq(proc_said_times(&p, "{\"event\":\"opened\",\"key\":\"" ABANDONED ":"), 1);
	cr_expect_eq(proc_said_times(&p, "{\"event\":\"closed\",\"key\":\"" ABANDONED ":"), 1);
}

Test(alerts, two_instances_send_each_alert_once)
{
	configure("\"after\":\"200ms\"");
	proc a = serve(NULL), b = serve(NULL);
	let_inspect(2);
	for (int i = 1; i <= 2; i++) {
		begin_problem();
		AWAIT_TICKETS(1, ABANDONED, "url_told = 1");
		let_inspect(2);
		end_problem();
		AWAIT_TICKETS(i, ABANDONED, "url_told = 2");
		let_inspect(2);
	}
	stop(&a);
	stop(&b);
	cr_expect_str_eq(heard(ABANDONED), "ococ");
}

static void die_at(const char *fail)
{
	proc p = serve(fail);
	cr_assert_eq(proc_wait(&p, SOON_MS), 128 + 9, "%s", fail);
}

/* Kills an instance before the commit, before sending and after sending. A fourth instance respects the lease. */
static void survive_kills(const char *until_lease_ends, const char *noted)
{
	die_at("alerts.written=kill");
	die_at("alerts.leased=kill");
	pass_an_hour("url_after");
	die_at("alerts.told=kill");
	proc p = serve(NULL);
	let_inspect(1);
	cr_expect_str_eq(heard(ABANDONED), until_lease_ends);
	pass_an_hour("url_after");
	AWAIT_TICKETS(1, ABANDONED, noted);
	stop(&p);
}

Test(alerts, a_kill_at_any_line_loses_no_alert)
{
	configure(AT_ONCE PATIENT);
	begin_problem();
	survive_kills("o", "url_told = 1");
	end_problem();
	survive_kills("ooc", "url_told = 2");
	cr_expect_str_eq(heard(ABANDONED), "oocc");
	cr_expect_eq(tickets(ABANDONED, "TRUE"), 1);
}

Test(alerts, a_recipient_that_was_down_for_an_hour_gets_all_in_order)
{
	web_stop(&hook);
	configure(AT_ONCE ",\"retry_delay\":\"1h\"" SHELL("true"));
	proc p = serve(NULL);
	for (int i = 1; i <= 2; i++) {
		begin_problem();
		AWAIT_TICKETS(1, ABANDONED, "command_told = 1");
		end_problem();
		AWAIT_TICKETS(i, ABANDONED, "command_told = 2");
	}
	begin_problem();
	AWAIT_TICKETS(3, ABANDONED, "url_told = 0");
	AWAIT_TICKETS(1, ABANDONED, "url_after > NOW() + INTERVAL 30 MINUTE");
	stop(&p);
	cr_expect_eq(proc_said_times(&p, "alerts.url did not accept"), 1);

	pass_an_hour("since first_yes_at last_yes_at first_no_at last_no_at opened_at closed_at url_after");
	web_start(&hook);
	p = serve(NULL);
	AWAIT_ALERTS(ABANDONED, "ococo");
	stop(&p);
}

Test(alerts, a_refused_alert_is_sent_again, QUICK)
{
	web_tell(&hook, "302");
	configure(AT_ONCE ",\"retry_delay\":\"200ms\"" SHELL("rm refused.$PPID || { touch refused.$PPID; exit 3; }"));
	begin_problem();
	proc p = serve(NULL);
	EVENTUALLY(SOON_MS, proc_said(&p, "HTTP status 302") && proc_said(&p, "exit status 3"));
	cr_expect_eq(tickets(ABANDONED, "url_told = 0"), 1);
	web_tell(&hook, "202");
	AWAIT_TICKETS(1, ABANDONED, "url_told = 1 AND command_told = 1");
	stop(&p);
}

static void write_url_file(int64_t port)
{
	char path[sizeof(e.dir) + 8];
	(void) snprintf(path, sizeof(path), "%s/url", e.dir);
	FILE *f = fopen(path, "w");
	cr_assert(f != NULL && fprintf(f, "%s:%lld/s3cret\n", origin, (long long) port) > 0 && fclose(f) == 0);
}

Test(alerts, a_rewritten_url_file_needs_no_restart)
{
	gate closed = { 0 };
	gate_start(&closed, hook.port);
	write_url_file(closed.port);
	env_config(&e,
	    "\"serve\":{\"port\":0},\"alerts\":{\"interval\":\"100ms\",\"retry_delay\":\"100ms\"," AT_ONCE
	    ",\"url_file\":\"%s/url\"}",
	    e.dir);
	begin_problem();
	proc p = serve(NULL);
	EVENTUALLY(SOON_MS, proc_said(&p, "did not accept"));
	write_url_file(hook.port);
	AWAIT_ALERTS(ABANDONED, "o");
	stop(&p);
	gate_stop(&closed);
}

Test(alerts, hanging_recipients_stop_neither_watching_nor_shutdown)
{
	web_tell(&hook, "hang");
	configure(AT_ONCE PATIENT SHELL("sleep 300"));
	begin_problem();
	proc p = serve(NULL);
	AWAIT_ALERTS(ABANDONED, "o");
	end_problem();
	AWAIT_TICKETS(1, ABANDONED, "closed_at IS NOT NULL");
	stop(&p);
	cr_expect_eq(
	    tickets(ABANDONED, "url_told + command_told = 0 AND COALESCE(url_after, command_after) IS NULL"), 1);

	configure(AT_ONCE ",\"timeout\":\"100ms\"" SHELL("sleep 300"));
	p = serve(NULL);
	EVENTUALLY(SOON_MS, proc_said_times(&p, "no answer within alerts.timeout") == 2);
	stop(&p);
}

Test(alerts, an_instance_answers_only_for_its_own_queues)
{
	(void) snprintf(sections, sizeof(sections), ",\"dlx\":{\"queues\":[{\"queue\":\"%s\"}]}", e.queue);
	configure(AT_ONCE PATIENT);
	die_at("alerts.leased=kill");
	pass_an_hour("url_after");
	sections[0] = '\0';
	configure(AT_ONCE PATIENT);
	proc p = serve(NULL);
	let_inspect(1);
	stop(&p);
	cr_expect_eq(tickets("queue-missing", "opened_at IS NOT NULL AND first_no_at IS NULL"), 1);
	cr_expect_eq(web_requests(&hook), 0, "%s", web_requests(&hook) > 0 ? web_request_at(&hook, 1)->body.data : "");
}

static void open_gate(gate *g, int64_t *port)
{
	gate_start(g, *port);
	gate_set(g, true);
	*port = g->port;
}

Test(alerts, without_the_database_each_instance_sends_and_the_history_follows)
{
	static gate database, broker;
	open_gate(&database, &e.settings.mysql.port);
	open_gate(&broker, &e.settings.rabbitmq.port);
	configure("\"after\":\"200ms\"" PATIENT);
	begin_problem();
	proc a = serve(NULL), b = serve(NULL);
	AWAIT_TICKETS(1, ABANDONED, "url_told = 1");
	let_inspect(2);

	gate_set(&database, false);
	AWAIT_ALERTS("database-down", "oo");
	gate_set(&broker, false);
	AWAIT_ALERTS("broker-down", "oo");
	gate_set(&broker, true);
	AWAIT_ALERTS("broker-down", "oocc");
	cr_expect_eq(tickets("broker-down", "TRUE"), 0);
	gate_set(&database, true);
	let_inspect(2);
	pass_an_hour("url_after");
	AWAIT_TICKETS(1, "database-down", "url_told = 2");
	AWAIT_TICKETS(1, "broker-down", "url_told = 2");
	stop(&a);
	stop(&b);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM relmq_problem"), 3);
	cr_expect_eq(strncmp(heard("database-down"), "ooc", 3), 0);
	cr_expect_str_eq(heard(ABANDONED), "o", "not known ends no problem");
	gate_stop(&database);
	gate_stop(&broker);
}

static size_t spool_files(void)
{
	char pattern[sizeof(e.dir) + 16];
	glob_t found;
	(void) snprintf(pattern, sizeof(pattern), "%s/*.tickets", e.dir);
	size_t count = glob(pattern, 0, NULL, &found) == 0 ? found.gl_pathc : 0;
	globfree(&found);
	return count;
}

/* The second instance never sees the database, and the third has another address for it. */
Test(alerts, a_ticket_that_opened_without_the_database_is_closed_after_restarts, QUICK)
{
	gate door = { 0 };
	gate_start(&door, e.settings.mysql.port);
	e.settings.mysql.port = door.port;
	configure(AT_ONCE);
	proc p = serve(NULL);
	AWAIT_ALERTS("database-down", "o");
	stop(&p);
	p = serve(NULL);
	EVENTUALLY(SOON_MS, proc_said(&p, "took over 1 ticket"));
	proc_kill(&p);

	e.settings.mysql.port = door.server;
	gate_stop(&door);
	configure(AT_ONCE);
	p = serve(NULL);
	AWAIT_TICKETS(1, "database-down", "closed_at IS NOT NULL AND url_told = 2");
	cr_expect_not_null(strstr(heard("database-down"), "oc")); /* a stop can make the opening repeat */
	cr_expect_eq(tickets("database-down", "TRUE"), 1);
	stop(&p);
	cr_expect_eq(spool_files(), 0);
}

Test(alerts, a_clock_that_went_back_delays_no_alert)
{
	configure(AT_ONCE);
	begin_problem();
	proc p = serve(NULL);
	AWAIT_TICKETS(1, ABANDONED, "url_told = 1");
	stop(&p);
	env_sql(&e, "SET @ahead = NOW() + INTERVAL 1 HOUR");
	env_sql(&e, "UPDATE relmq_problem SET first_yes_at = @ahead, last_yes_at = @ahead, opened_at = @ahead");
	end_problem();
	p = serve(NULL);
	AWAIT_ALERTS(ABANDONED, "oc");
	cr_expect_eq(tickets(ABANDONED, "closed_at > NOW() + INTERVAL 1 MINUTE"), 0);

	env_sql(&e,
	    "INSERT INTO relmq_problem (id, name, subject, sentence, command, since, first_yes_at, last_yes_at,"
	    " opened_at, url_told, url_after) VALUES"
	    " ('leased', 'no-relay', '', '', '', NOW(), NOW(), NOW(), NOW(), 0, @ahead)");
	AWAIT_TICKETS(1, "no-relay", "url_after < NOW() + INTERVAL 1 MINUTE");
	stop(&p);
}

Test(alerts, alerts_work_before_the_migration)
{
	env_sql(&e, "RENAME TABLE relmq_problem TO later");
	configure(AT_ONCE);
	begin_problem();
	proc p = serve(NULL);
	AWAIT_ALERTS(ABANDONED, "o");
	end_problem();
	AWAIT_ALERTS(ABANDONED, "oc");
	env_sql(&e, "RENAME TABLE later TO relmq_problem");
	AWAIT_TICKETS(1, ABANDONED, "url_told = 2");
	stop(&p);
	cr_expect_eq(proc_said_times(&p, "no tables for tickets; run: relmq migrate"), 1);
	cr_expect_str_eq(heard(ABANDONED), "oc");
}

Test(alerts, an_instance_that_hangs_with_the_lock_silences_no_other)
{
	e.settings.mysql.read_timeout_ms = 2000;
	configure(AT_ONCE);
	hold h = hold_at(&e, "alerts.written", 1);
	proc a = serve(h.fail);
	EVENTUALLY(SOON_MS, hold_reached(&h));
	begin_problem();
	proc b = serve(NULL);
	AWAIT_ALERTS(ABANDONED, "o");
	proc_kill(&a);
	AWAIT_TICKETS(1, ABANDONED, "url_told = 1");
	stop(&b);
}

Test(alerts, https_needs_a_trusted_certificate)
{
	static char cert[512], key[512];
	char keys[600];
	const char *folder = getenv("RELMQ_TLS_DIR");
	(void) snprintf(cert, sizeof(cert), "%s/good.pem", folder);
	(void) snprintf(key, sizeof(key), "%s/server.key", folder);
	(void) snprintf(keys, sizeof(keys), AT_ONCE ",\"ca_file\":\"%s/ca.pem\"", folder);
	web_stop(&hook);
	hook.cert_file = cert;
	hook.key_file = key;
	web_start(&hook);
	origin = "https://user:s3cret@localhost";
	configure(AT_ONCE);
	begin_problem();
	proc p = serve(NULL);
	EVENTUALLY(SOON_MS, proc_said(&p, "certificate"));
	stop(&p);
	pass_an_hour("url_after");
	configure(keys);
	p = serve(NULL);
	AWAIT_ALERTS(ABANDONED, "o");
	stop(&p);
	cr_expect_str_eq(web_header(web_request_at(&hook, 1), "Authorization"), "Basic dXNlcjpzM2NyZXQ=");
}

Test(alerts, a_recipient_that_cannot_work_is_refused_at_the_start)
{
	char *const args[] = { (char *) "serve", NULL };
	configure("\"command\":[\"./missing\"]");
	env_expect_line(&e, "relmq", args, 2, "alerts.command: ");
	configure("\"ca_file\":\"missing\"");
	env_expect_line(&e, "relmq", args, 2, "alerts.ca_file: cannot read");
	origin = "http://127.0.0.1:x";
	configure(AT_ONCE);
	env_expect_line(&e, "relmq", args, 2, "alerts.url: not a valid address");
}
