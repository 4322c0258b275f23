/* test_outbox_list.c - `relmq outbox list|show`: which rows, and what a person or a script is told of them. */
#include <criterion/criterion.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "support/outbox/testadmin.h"
#include "support/outbox/testoutbox.h"

static void stop(void)
{
	env_close(&e);
}

TestSuite(outbox_admin, .init = admin_open, .fini = stop, .timeout = 120);

/* --- list ----------------------------------------------------------------------------------- */

Test(outbox_admin, list_shows_what_needs_a_person_oldest_first, QUICK)
{
	row("pending", "k", 0, 0);
	row("sent", "k", 1, 0);
	row("failed", "k", 2, 3);
	row("scheduled", "k", 4, 0);
	row("abandoned", "other", 3, 10);
	char *said = outbox_said(OK, "list");
	cr_expect_not_null(strstr(said, "LAST ERROR"), "%s", said);
	cr_expect_not_null(strstr(said, "2 row(s)\n"), "%s", said);
	cr_expect_null(strstr(said, "scheduled"), "%s", said);
	cr_expect_eq(times_in(said, "312 NO_ROUTE"), 2, "%s", said);
	cr_expect_lt(strstr(said, "failed"), strstr(said, "abandoned"));
	free(said);
	said = outbox_said(OK, "list --status pending,SENT,scheduled --json");
	cr_expect_eq(times_in(said, "\n"), 3, "%s", said);
	cr_expect_eq(times_in(said, "{\"id\":"), 3, "%s", said);
	cr_expect_not_null(strstr(said, "\"state\":\"scheduled\",\"attempts\":0,\"next_attempt_at\":\"20"), "%s", said);
	free(said);
	expect_said("no such option here: --limit", USAGE, "--limit 3");
	expect_said("outbox takes list, show, retry or skip, not 3", USAGE, "3");
}

Test(outbox_admin, list_filters_and_is_bounded)
{
	for (int i = 0; i < 30; i++) {
		char id[16];
		(void) snprintf(id, sizeof(id), "m-%d", i);
		row(id, i % 3 == 0 ? "a" : "b", i % 2 == 0 ? 2 : 3, 1);
	}
	env_sql(&e, "UPDATE message_outbox SET exchange = 'x', routing_key = 'r' WHERE id %% 5 = 0");
	expect_said("30 row(s)\n", OK, "list");
	expect_said("10 row(s)\n", OK, "list --key a");
	expect_said("0 row(s)\n", OK, "list --key=");
	expect_said("15 row(s)\n", OK, "list --status failed");
	expect_said("6 row(s)\n", OK, "list --exchange x --routing-key r");
	expect_said("7 row(s), and there are more", OK, "list --limit 7");
	expect_said("30 row(s)\n", OK, "list --limit 30");
	char *said = outbox_said(OK, "list --limit 4 --json");
	cr_expect_not_null(strstr(said, "\"m-0\""));
	cr_expect_null(strstr(said, "\"m-4\""));
	free(said);
}

/* A page without a matching row does not end the list. */
Test(outbox_admin, list_finds_a_row_behind_thousands)
{
	outbox_fill(&e, e.queue, 0, 5000, 50);
	row("needle", "k-7", 0, 0);
	env_sql(&e, "UPDATE message_outbox SET routing_key = 'r' WHERE msg_id = 'needle'");
	env_sql(&e, "UPDATE message_outbox SET status = 3");
	expect_said("needle", OK, "list --routing-key r");
	expect_said("needle", OK, "list --routing-key r --key k-7");
	expect_said("101 row(s)\n", OK, "list --key k-7 --limit 1000");
	expect_said("5001 row(s)\n", OK, "list --limit 10000");
	env_sql(&e, "UPDATE message_outbox SET routing_key = 'r'");
	char *said = outbox_said(OK, "list --limit 6000 --json --routing-key r");
	cr_expect_eq(times_in(said, "\n"), 5001);
	for (char *at = said, *end = NULL, *before = NULL; (at = strstr(at, "{\"id\":")) != NULL; at = end) {
		cr_expect(before == NULL || strtoll(before + 6, NULL, 10) < strtoll(at + 6, NULL, 10));
		before = at;
		end = at + 6;
	}
	free(said);
}

/* What a message says cannot act on the terminal that shows it, nor break a line of JSON. */
Test(outbox_admin, text_from_strangers_is_harmless)
{
	env_sql(&e,
	    "INSERT INTO message_outbox (msg_id, business_key, routing_key, payload, headers, status,"
	    " last_error) VALUES (X'1B5B324A', X'0AFF', 'r', X'1B5D00', '{\"a\":\n1}', 3,"
	    " CONCAT('bad ', CHAR(27), '[31m', CHAR(10), 'forged'))");
	char *said = outbox_said(OK, "list");
	cr_expect_eq(times_in(said, "\n"), 3, "%s", said);
	cr_expect_null(strchr(said, '\x1b'));
	free(said);
	said = outbox_said(OK, "list --json");
	cr_expect_eq(times_in(said, "\n"), 1, "%s", said);
	cr_expect_null(strchr(said, '\x1b'));
	cr_expect_not_null(strstr(said, "\"key\":\"0x0aff\""), "%s", said);
	free(said);
	int64_t id = env_number(&e, "SELECT id FROM message_outbox");
	said = outbox_said(OK, "show %lld", (long long) id);
	cr_expect_null(strchr(said, '\x1b'));
	cr_expect_not_null(strstr(said, "\\x1b[2J"), "%s", said);
	cr_expect_not_null(strstr(said, "\n1b5d00\n"), "%s", said);
	free(said);
	said = outbox_said(OK, "show --json %lld", (long long) id);
	cr_expect_eq(times_in(said, "\n"), 1, "%s", said);
	cr_expect_null(strchr(said, '\x1b'));
	free(said);
}

/* --- show ----------------------------------------------------------------------------------- */

Test(outbox_admin, show_tells_everything_of_one_row)
{
	row("the-id", "customer-1", 2, 3);
	env_sql(&e, "UPDATE message_outbox SET type = 'order.paid', headers = '{\"n\":1}'");
	char *said = outbox_said(OK, "show the-id");
	const char *const parts[] = { "the-id", "customer-1", "failed", "312 NO_ROUTE", "order.paid",
		"{\"n\":", "application/octet-stream", "6 bytes\nthe-id\n" };
	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
		cr_expect_not_null(strstr(said, parts[i]), "no '%s' in: %s", parts[i], said);
	free(said);
	expect_said(
	    "\"payload_text\":\"the-id\",\"payload_cut\":false}", OK, "show --json %lld", (long long) row_id("the-id"));
	expect_said("no row with msg_id nobody", NOT_DONE, "show nobody");
	expect_said("no row 99999", NOT_DONE, "show 99999");
}

/* The output tells an operator why a row is not sent. */
Test(outbox_admin, show_names_the_failed_row_that_holds_the_key)
{
	char held_by[64];
	row("first", "customer-1", 2, 1);
	row("second", "customer-1", 0, 0);
	row("other", "customer-2", 0, 0);
	(void) snprintf(held_by, sizeof(held_by), "held_by         %lld\n", (long long) row_id("first"));
	expect_said(held_by, OK, "show second");
	expect_said("held_by         -\n", OK, "show first");
	expect_said("held_by         -\n", OK, "show other");
	expect_said("\"held_by\":null", OK, "show --json other");
}

Test(outbox_admin, an_operand_of_digits_is_a_row_id)
{
	row("77777", "", 2, 1);
	expect_said("no row 77777", NOT_DONE, "show 77777");
	expect_said("msg_id          77777", OK, "show --msg-id 77777");
	expect_said("msg_id          77777", OK, "show -- %lld", (long long) row_id("77777"));
	const char *const wrong[] = { "0", "007", "18446744073709551616", "99999999999999999999999" };
	for (size_t i = 0; i < sizeof(wrong) / sizeof(wrong[0]); i++)
		expect_said("is no row id", USAGE, "retry %s", wrong[i]);
	expect_said("no row 18446744073709551615", NOT_DONE, "show 18446744073709551615");
	expect_said("no row with msg_id 7x", NOT_DONE, "show 7x");
	expect_said("no such option here: -7", USAGE, "show -7");
}

Test(outbox_admin, a_payload_is_shown_in_part_and_written_whole, QUICK)
{
	row("big", "", 3, 1);
	/* A character of two bytes lies across the cut. */
	env_sql(&e,
	    "UPDATE message_outbox SET payload = CONCAT(REPEAT('x', 1023), 'é', X'00', "
	    "REPEAT('y', 5000))");
	char *said = outbox_said(OK, "show big");
	cr_expect_not_null(strstr(said, "6026 bytes, its beginning"), "%s", said);
	cr_expect_null(strstr(said, "yyy"));
	cr_expect_not_null(strstr(said, "xxx\n"), "%s", said);
	free(said);
	char command[512];
	(void) snprintf(command, sizeof(command),
	    "'%s/relmq' outbox show big --payload --config '%s' 2>&1 | sha256sum >'%s/sum'", RELMQ_BINARY_DIR, e.config,
	    e.dir);
	cr_assert_eq(system(command), 0);
	char sum[65] = "";
	(void) snprintf(command, sizeof(command), "%s/sum", e.dir);
	FILE *f = fopen(command, "r");
	cr_assert(f != NULL && fread(sum, 1, 64, f) == 64);
	(void) fclose(f);
	char *want = env_text(&e, "SELECT SHA2(payload, 256) FROM message_outbox");
	cr_expect_str_eq(sum, want);
	free(want);
}
