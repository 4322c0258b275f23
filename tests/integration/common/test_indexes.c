/* test_indexes.c - `relmq migrate --indexes`, and the programs on an outbox that has only the index `ready`. */
#include <criterion/criterion.h>
#include <stdlib.h>
#include <string.h>

#include "support/outbox/testrelay.h"

enum { USAGE = 2 };

RELAY_SUITE(indexes, 120, SHORT_LEASE ",\"retry_delays\":[\"100ms\"],\"breaker_after\":0");

static void expect_says(const char *const *args, int status, const char *words)
{
	char *output = NULL;
	cr_expect_eq(env_run(&e, &output, "relmq", (char **) (uintptr_t) args), status, "%s", output);
	cr_expect_not_null(strstr(output, words), "\"%s\" is not in: %s", words, output);
	free(output);
}
#define RELMQ(status, words, ...) expect_says((const char *const[]){ __VA_ARGS__, NULL }, status, words)
#define NEEDED(words)             RELMQ(0, words, "migrate", "--to", "7", "--indexes", "needed")

static void expect_indexes(const char *names)
{
	char *have = env_text(&e,
	    "SELECT GROUP_CONCAT(DISTINCT index_name ORDER BY index_name) FROM information_schema.statistics"
	    " WHERE table_schema = DATABASE() AND table_name = 'message_outbox' AND index_name <> 'PRIMARY'");
	cr_expect_str_eq(have, names);
	free(have);
}

static void schedule_for_tomorrow(int rows)
{
	outbox_fill(&e, e.queue, 100000, rows, 0);
	env_sql(&e, "UPDATE message_outbox SET status = 4, next_retry_at = NOW(6) + INTERVAL 1 DAY");
}

Test(indexes, go_step_by_step_and_come_back)
{
	RELMQ(0, "already at 6", "migrate");
	expect_indexes("due,msg_id,ready");
	RELMQ(0, "index due: kept, because schema version 6 needs it", "migrate", "--indexes", "needed");
	expect_indexes("due,ready");
	NEEDED("schema: version 6 -> 7\nindex due: dropped\nindex msg_id: dropped already\n");
	RELMQ(0, "already at 7", "migrate");
	expect_indexes("ready");
	RELMQ(0, "index msg_id: added", "migrate", "--indexes", "all");
	expect_indexes("due,msg_id,ready");
}

Test(indexes, a_bad_option_changes_nothing)
{
	RELMQ(USAGE, "--indexes needs a value", "migrate", "--to", "7", "--indexes");
	RELMQ(USAGE, "--indexes takes needed or all", "migrate", "--indexes", "none");
	RELMQ(USAGE, "at most 7", "migrate", "--indexes", "needed", "--to", "8");
	RELMQ(USAGE, "at least 6", "migrate", "--to=");
	expect_indexes("due,msg_id,ready");
	cr_expect_eq(env_number(&e, "SELECT MAX(version) FROM relmq_schema"), 6);
}

Test(indexes, stay_where_rows_or_settings_need_them)
{
	schedule_for_tomorrow(1001);
	NEEDED("index due: kept, because many rows are SCHEDULED");
	expect_indexes("due,ready");
	env_sql(&e, "UPDATE message_outbox SET status = 1 LIMIT 1");
	NEEDED("index msg_id: added, because sent rows are kept");
	expect_indexes("msg_id,ready");
	env_sql(&e, "DELETE FROM message_outbox");
	env_config(&e, "\"publisher\":{\"keep_sent\":true}");
	NEEDED("index msg_id: kept, because sent rows are kept");
	env_config(&e,
	    "\"sagas\":[{\"name\":\"order\",\"queue\":\"q\",\"steps\":"
	    "[{\"name\":\"stock\",\"command\":\"take\",\"undo\":\"return\"}]}]");
	NEEDED("index due: added, because sagas need it");
	expect_indexes("due,msg_id,ready");
}

Test(indexes, a_running_relay_follows_without_a_warning)
{
	relay = relay_start(&e, NULL);
	for (int round = 0; round < 4; round++) {
		outbox_fill(&e, e.queue, round * 2000, 2000, 50);
		RELMQ(0, "index due", "migrate", "--to", "7", "--indexes", round % 2 == 0 ? "needed" : "all");
		EVENTUALLY(SOON_MS, outbox_rows(&e) == 0);
	}
	cr_expect_eq(proc_stop(&relay, SOON_MS), 0);
	cr_expect_not(proc_said(&relay, "error 1176"));
	queue_take(&e, e.queue, &got);
	arrived_check(&got, 0, 8000, 1, 1);
	arrived_in_order(&got);
}

Test(indexes, one_is_enough_for_due_rows_and_for_the_commands)
{
	NEEDED("index due: dropped");
	outbox_row(&e, "refused", "nowhere", "business_key", "'k'");
	outbox_row(&e, "behind", e.queue, "business_key", "'k'");
	outbox_row(&e, "soon", e.queue, "next_retry_at", "NOW(6) + INTERVAL 1 SECOND");
	outbox_row(&e, "later/1", e.queue, "next_retry_at", "NOW(6) + INTERVAL 1 DAY");
	env_config(&e, "\"publisher\":{\"retry_delays\":[\"200ms\"],\"max_attempts\":1000,\"breaker_after\":0}");
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, env_number(&e, "SELECT MAX(retry_count) FROM message_outbox") >= 2 && outbox_rows(&e) == 3);
	RELMQ(1, "nowhere", "status", "--problems", "rows-failed");
	RELMQ(0, "NO_ROUTE", "trace", "refused");
	RELMQ(0, "later/1", "trace", "later/");
	RELMQ(0, "NO_ROUTE", "outbox", "show", "refused");
	env_sql(&e, "UPDATE message_outbox SET routing_key = '%s' WHERE status = 2", e.queue);
	EVENTUALLY(SOON_MS, outbox_rows(&e) == 1);
	queue_take(&e, e.queue, &got);
	cr_assert_eq(got.count, 3);
	cr_expect(bytes_are(got.msgs[1]->props.message_id, "refused"));
	cr_expect(bytes_are(got.msgs[2]->props.message_id, "behind"));
}

Test(indexes, the_relay_says_when_it_misses_one)
{
	NEEDED("index due: dropped");
	schedule_for_tomorrow(5000);
	relay = relay_start(&e, NULL);
	EVENTUALLY(SOON_MS, proc_said(&relay, "has no index due: run `relmq migrate --indexes needed`"));
	NEEDED("index due: added, because many rows are SCHEDULED");
}
