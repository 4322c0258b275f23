/* test_deferred_keys.c - which rows of message_deferred the key scheduler takes, writes and reads. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "consumer/held_keys/deferred_keys.h"
#include "records/queues/sift.h"
#include "support/env/testenv.h"

#define OK(call) cr_assert_eq(call, RELMQ_OK, "%s", err.text)

static env e;
static relmq__db db;
static relmq__deferred_keys deferred = { .db = &db, .lease_ms = 60000 };
static struct relmq__key_batch_list taken = TAILQ_HEAD_INITIALIZER(taken), locked = TAILQ_HEAD_INITIALIZER(locked);
static relmq__next_due due = { .consumer = "q" };
static relmq__take_kind kind;
static relmq__error err;

static void begin(void)
{
	env_open(&e);
	OK(relmq__db_open(&db, &e.settings.mysql, 1, &err));
}

static void forget(struct relmq__key_batch_list *list)
{
	for (relmq__key_batch *s; (s = TAILQ_FIRST(list)) != NULL;) {
		TAILQ_REMOVE(list, s, link);
		relmq__key_batch_free(s);
	}
}

static void end(void)
{
	forget(&taken);
	forget(&locked);
	relmq__deferred_keys_free(&deferred);
	relmq__db_close(&db);
	env_close(&e);
}

TestSuite(deferred_keys, .init = begin, .fini = end, .timeout = 120);

/* Adds up to 10,000 rows, named KEY0 and so on. Lists are due hours apart, so a slow INSERT changes no order. */
static void add_list(const char *key, int rows, int due_since_h)
{
	env_sql(&e,
	    "INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload, next_attempt_at)"
	    " WITH RECURSIVE n AS (SELECT 0 AS i UNION ALL SELECT i + 1 FROM n WHERE i < 99)"
	    " SELECT 'q', '%s', CONCAT('%s', i), '', '', '', IF(i = 0, NOW(6) - INTERVAL %d HOUR, NULL)"
	    " FROM (SELECT 100 * a.i + b.i AS i FROM n a, n b) m WHERE i < %d ORDER BY i",
	    key, key, due_since_h, rows);
}

/* A taken row is a small letter, or a capital if it may crash; a blank ends each key batch. */
static void expect_take(size_t rows, size_t keys, const char *expected)
{
	const relmq__key_batch *s;
	relmq__buf seen = { 0 };
	forget(&taken);
	OK(relmq__deferred_keys_take(&deferred, &due, &(relmq__take){ rows, keys, rows, kind }, &taken, &err));
	relmq__buf_adds(&seen, "");
	TAILQ_FOREACH (s, &taken, link)
		for (size_t i = 0; i < s->count; i++)
			relmq__buf_addf(&seen, "%c%s", s->list[0] - (s->ds[i]->may_crash ? 'a' - 'A' : 0),
			    i + 1 == s->count ? " " : "");
	cr_expect_str_eq(seen.len > 0 ? seen.data : "", expected);
	relmq__buf_free(&seen);
}

static void expect_rows(const char *condition, const char *expected)
{
	char *seen = env_text(
	    &e, "SELECT COALESCE(GROUP_CONCAT(msg_id ORDER BY msg_id), '') FROM message_deferred WHERE %s", condition);
	cr_expect_str_eq(seen, expected, "%s: %s", condition, seen);
	free(seen);
}

static int64_t rows_read(void)
{
	static const char sql[] = "SHOW SESSION STATUS LIKE 'Handler_read%'";
	MYSQL_RES *res;
	int64_t sum = 0;
	OK(relmq__db_askf(&db, &res, &err, "%s", sql));
	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL;)
		sum += strtoll(row[1], NULL, 10);
	mysql_free_result(res);
	return sum;
}

Test(deferred_keys, the_longest_due_come_first_and_each_gets_its_share, QUICK)
{
	for (int longest = 5; longest <= 500; longest *= 100) { /* read whole, and one by one */
		env_sql(&e, "DELETE FROM message_deferred");
		add_list("a", longest, 1);
		add_list("b", 1, 3);
		add_list("c", 4, 2);
		add_list("d", 4, 4);
		env_sql(&e, "UPDATE message_deferred SET attempts = 1 WHERE msg_id = 'd0'");
		expect_take(12, 4, "d b ccc aaa ");
		expect_take(12, 4, "");
		expect_rows("starts > 0 AND next_attempt_at > NOW(6)", "a0,b0,c0,d0");
	}
}

Test(deferred_keys, the_whole_key_batch_of_a_dead_consumer_may_crash, GATE)
{
	add_list("a", 5, 1);
	expect_take(3, 1, "aaa ");
	expect_rows("starts > 0", "a0");
	env_sql(&e, "UPDATE message_deferred SET next_attempt_at = NOW(6) WHERE msg_id = 'a0'");
	expect_take(3, 1, "AAA ");
	OK(relmq__deferred_keys_settle(&deferred, &taken, &locked, &err));
	expect_take(3, 1, "aa ");
}

Test(deferred_keys, a_key_batch_waits_for_a_locked_row_but_not_for_a_removed_one, GATE)
{
	const char *keys[] = { "a", "b", "c", "d" };
	for (int i = 0; i < 4; i++)
		add_list(keys[i], 4, 9 - i);
	expect_take(8, 4, "aa bb cc dd ");
	env_sql(&e, "DELETE FROM message_deferred WHERE msg_id = 'a1'");
	env_sql(&e, "START TRANSACTION");
	for (const char *const *id = (const char *[]){ "b1", "c2", "d3", NULL }; *id != NULL; id++)
		env_sql(&e, "UPDATE message_deferred SET reason = 'mine' WHERE consumer = 'q' AND msg_id = '%s'", *id);
	OK(relmq__deferred_keys_settle(&deferred, &taken, &locked, &err));
	env_sql(&e, "ROLLBACK");
	expect_rows("next_attempt_at <= NOW(6)", "a2,d2");
	expect_rows("next_attempt_at > NOW(6)", "b0,c0");
	TAILQ_CONCAT(&taken, &locked, link);
	OK(relmq__deferred_keys_settle(&deferred, &taken, &locked, &err));
	cr_expect(TAILQ_EMPTY(&locked));
	expect_rows("next_attempt_at <= NOW(6)", "a2,b2,c2,d2");
}

/* Of the old key batches, one is done, one has failed, and one was not begun. */
Test(deferred_keys, a_key_batch_changes_no_row_that_has_got_its_position_since, QUICK)
{
	const char *keys[] = { "a", "b", "c" };
	for (int i = 0; i < 3; i++)
		add_list(keys[i], 1, 9 - i);
	expect_take(3, 3, "a b c ");
	TAILQ_NEXT(TAILQ_FIRST(&taken), link)->ds[0]->state = RELMQ__DELIVERY_DEFERRED;
	TAILQ_LAST(&taken, relmq__key_batch_list)->ds[0]->state = RELMQ__DELIVERY_DROPPED;
	env_sql(&e, "TRUNCATE message_deferred");
	for (int i = 0; i < 3; i++)
		add_list(keys[i], 1, 9 - i);
	env_sql(&e, "UPDATE message_deferred SET starts = 1");
	OK(relmq__deferred_keys_renew(&deferred, &taken, 0, &err));
	expect_rows("next_attempt_at < NOW(6)", "a0,b0,c0");
	OK(relmq__deferred_keys_settle(&deferred, &taken, &locked, &err));
	expect_rows("attempts = 0 AND starts = 1", "a0,b0,c0");
}

/* Otherwise the key scheduler would not poll a quiet queue for that row. */
Test(deferred_keys, settling_tells_whether_it_has_made_a_row_due, QUICK)
{
	add_list("a", 2, 1);
	expect_take(1, 1, "a ");
	OK(relmq__deferred_keys_settle(&deferred, &taken, &locked, &err));
	cr_expect(deferred.gave_due_times);

	expect_take(1, 1, "a ");
	OK(relmq__deferred_keys_settle(&deferred, &taken, &locked, &err));
	cr_expect_not(deferred.gave_due_times);
}

/* A renewal rewrites the row with its payload. */
Test(deferred_keys, a_long_lease_is_renewed_only_near_its_end, QUICK)
{
	deferred.has_lease = true;
	add_list("a", 1, 1);
	expect_take(1, 1, "a ");
	env_sql(&e, "UPDATE message_deferred SET next_attempt_at = NOW(6) - INTERVAL 1 HOUR");

	OK(relmq__deferred_keys_renew(&deferred, &taken, 0, &err));
	expect_rows("next_attempt_at > NOW(6)", "");

	TAILQ_FIRST(&taken)->leased_until_ms = now_ms();
	OK(relmq__deferred_keys_renew(&deferred, &taken, 0, &err));
	expect_rows("next_attempt_at > NOW(6)", "a0");
}

Test(deferred_keys, a_long_list_is_not_read_to_its_end, GATE)
{
	add_list("a", 10000, 1);
	add_list("b", 2, 3);
	add_list("c", 2, 2);
	add_list("d", 2, 0);
	int64_t before = rows_read();
	expect_take(4, 2, "bb cc ");
	OK(relmq__deferred_keys_settle(&deferred, &taken, &locked, &err));
	expect_take(4, 2, "aa dd ");
	OK(relmq__deferred_keys_settle(&deferred, &taken, &locked, &err));
	cr_expect_lt(rows_read() - before, 500);
	expect_rows("next_attempt_at IS NOT NULL", "a2");
}

Test(deferred_keys, a_row_behind_hundreds_of_locked_ones_is_taken, GATE)
{
	add_list("a", 300, 2);
	env_sql(&e, "UPDATE message_deferred SET business_key = msg_id, next_attempt_at = NOW(6) - INTERVAL 2 HOUR");
	env_sql(&e, "SET TRANSACTION ISOLATION LEVEL READ COMMITTED");
	env_sql(&e, "START TRANSACTION");
	env_sql(&e, "UPDATE message_deferred SET reason = 'mine'");
	expect_take(2, 2, "");
	OK(relmq__db_runf(&db, NULL, &err,
	    "INSERT INTO message_deferred (consumer, business_key, msg_id, properties, headers, payload, next_attempt_at)"
	    " VALUES ('q', 'b', 'b0', '', '', '', NOW(6))"));
	expect_take(2, 2, "b ");
	env_sql(&e, "ROLLBACK");
}

Test(deferred_keys, sifting_never_drops_a_name_with_rows, GATE)
{
	enum { NAMES = 600, EVERY = 70 };
	static char texts[NAMES][16];
	const char *names[NAMES];
	for (int rows = 1; rows <= 500; rows *= 500) {
		env_sql(&e, "DELETE FROM message_deferred");
		for (int i = 0; i < NAMES; i++) {
			(void) snprintf(texts[i], sizeof(texts[i]), "%s%d", i % 3 == 0 ? "\xc3\xa9" : "n", NAMES - i);
			names[i] = texts[i];
			if (i % EVERY != 0)
				continue;
			add_list("a", rows, 1);
			env_sql(&e, "UPDATE message_deferred SET consumer = '%s' WHERE consumer = 'q'", texts[i]);
		}
		int64_t before = rows_read();
		OK(relmq__sift(&db, &relmq__any_deferred_row, names, NAMES, &err));
		cr_expect_lt(rows_read() - before, 4400);
		for (int i = 0; i < NAMES; i++)
			cr_expect(i % EVERY == 0 ? names[i] != NULL : names[i] == NULL || rows > 1, "%s", texts[i]);
	}
}
