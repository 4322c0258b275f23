/* test_history.c - `relmq status --history`, and how long its rows are kept. */
#include <criterion/criterion.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "support/env/testenv.h"

static env e;
static char *said;

static void set_up(void)
{
	env_open(&e);
	env_config(&e, "\"serve\":{\"port\":0},\"alerts\":{\"retention\":\"1d\"}");
	env_sql(&e, "SET timestamp = UNIX_TIMESTAMP()");
}

static void tear_down(void)
{
	free(said);
	env_close(&e);
}

TestSuite(history, .init = set_up, .fini = tear_down);

static int ask(const char *span, const char *flag)
{
	free(said);
	return env_run(&e, &said, "relmq",
	    (char *[]){ (char *) "status", (char *) "--history", (char *) span, (char *) flag, NULL });
}

#define expect_said(text) cr_expect_not_null(strstr(said, text), "no '%s' in: %s", text, said)

/* Times are hours ago. */
static void ticket(const char *subject, int since, const char *until)
{
	env_sql(&e,
	    "INSERT INTO relmq_problem SET id = UUID(), name = 'parked', subject = '%s', sentence = 'bad\033[2J',"
	    " command = 'mend', since = NOW() - INTERVAL %d HOUR, first_yes_at = since, last_yes_at = since,"
	    " opened_at = since, closed_at = NOW() - INTERVAL %s HOUR, url_told = 1",
	    subject, since, until);
}

static void watched(int from, int until)
{
	env_sql(&e,
	    "INSERT INTO relmq_watch SET id = UUID(), started_at = NOW() - INTERVAL %d HOUR,"
	    " last_at = NOW() - INTERVAL %d HOUR, overdue_at = last_at + INTERVAL 10 MINUTE",
	    from, until);
}

Test(history, a_night_with_problems_and_a_gap, QUICK)
{
	ticket("old", 40, "30");
	ticket("订单", 20, "17");
	ticket("open", 4, "NULL");
	watched(50, 10);
	watched(15, 12);
	watched(5, 0);
	cr_expect_eq(ask("24h", NULL), 0);
	expect_said("2 problems, 1 still open.");
	expect_said("3h  parked 订单 (alert not accepted yet)\n    bad\\x1b[2J\n2");
	expect_said("5h  (not watched: no relmq serve ran)\n2");
	expect_said("still open               4h  parked open\n    bad\\x1b[2J\n    run: mend\n");

	cr_expect_eq(ask("24h", "--json"), 0);
	json_t *json = json_loads(said, JSON_REJECT_DUPLICATES, NULL);
	const char *key = "", *gap = "";
	cr_expect_eq(json_unpack(json, "{s[{ss}{sn}!] s[{ss}!]}", "problems", "key", &key, "until", "not_watched",
	                 "since", &gap),
	    0, "%s", said);
	char *expected = env_text(&e, "SELECT DATE_FORMAT(NOW() - INTERVAL 10 HOUR, '%%Y-%%m-%%dT%%TZ')");
	cr_expect_str_eq(key, "parked:订单");
	cr_expect_str_eq(gap, expected);
	free(expected);
	json_decref(json);
}

Test(history, silence_is_good_news_only_while_an_instance_watched)
{
	cr_expect_eq(ask("24h", NULL), 0);
	expect_said("not known, because only relmq serve records problems");
	watched(3, 0);
	cr_expect_eq(ask("24h", NULL), 0);
	expect_said("no problems while relmq serve watched.");
	cr_expect_eq(ask("1h", NULL), 0);
	expect_said("no problems, watched all the time.");
	env_sql(&e, "DROP TABLE relmq_problem");
	cr_expect_eq(ask("1h", NULL), 1);
	expect_said("run: relmq migrate");
}

Test(history, serve_deletes_old_rows_and_ends_its_span_when_it_stops)
{
	ticket("old", 40, "25");
	ticket("young", 40, "23");
	ticket("open", 40, "NULL");
	watched(40, 25);
	proc p = env_start(&e, "relmq", NULL, (char *[]){ (char *) "serve", NULL });
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT COUNT(*) FROM relmq_problem WHERE subject = 'old'") == 0);
	cr_expect_eq(env_number(&e, "SELECT COUNT(*) FROM relmq_watch WHERE id <> 'lock'"), 1);
	cr_expect_eq(ask("7d", NULL), 0);
	expect_said("2 problems, 1 still open.");
	cr_expect_null(strstr(said, "  now  "), "%s", said);
	cr_expect_eq(proc_stop(&p, SOON_MS), 0);
	cr_expect_eq(ask("7d", NULL), 0);
	expect_said("  now  ");
}
