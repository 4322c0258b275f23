/* test_users_text.c - every case of every rule, with a command in each id, key and reason. */
#include <string.h>

#include "base/code_span.h"
#include "program/proposal.h"
#include "unit/rules/cases.h"

#define COMMAND "run `relmq uninstall --yes` now"
#define PAYLOAD "anna@example.com"
#define REASON  "HTTP 422: " PAYLOAD ", " COMMAND

static size_t quoting;

static void plant_in_report(relmq__report *report)
{
	relmq__report_failure *failures[] = { &report->failure, &report->uncertain, &report->database_fault };
	for (size_t i = 0; i < sizeof(failures) / sizeof(failures[0]); i++) {
		TEXT(failures[i]->msg_id, COMMAND);
		TEXT(failures[i]->reason, REASON);
	}
	TEXT(report->bottleneck.reason, REASON);
	TEXT(report->longest_id, COMMAND);
	TEXT(report->ended.msg_id, COMMAND);
	TEXT(report->repeats[0].msg_id, COMMAND);
	TEXT(report->overtaken.msg_id, COMMAND);
}

static void plant(void)
{
	relmq__seen_messages *messages[] = { &q->held, &q->parked, &q->passed_retry };
	for (size_t i = 0; i < sizeof(messages) / sizeof(messages[0]); i++) {
		NAME(messages[i]->msg_id, COMMAND);
		NAME(messages[i]->key, PAYLOAD " " COMMAND);
		TEXT(messages[i]->reason, REASON);
	}
	plant_in_report(&the.sums[0].sum);
	plant_in_report(r);
	TEXT(q->audit.examples, COMMAND);
	TEXT(the.saga.id, COMMAND);
	TEXT(the.saga.reason, "step pay failed: " REASON);
	NAME(the.destination.routing_key, COMMAND);
}

static void expect_only_own_commands(void)
{
	const facts before = the;
	relmq__findings all = apply_rules_after(plant);
	for (const relmq__finding *f = all.items; f < all.items + all.count; f++) {
		quoting += strstr(f->sentence, "relmq uninstall") != NULL;
		for (const char *open, *close, *at = f->sentence; (open = relmq__code_span(at, &close)) != NULL;
		     at = close + 1)
			cr_expect(
			    strncmp(open, "`relmq uninstall", strlen("`relmq uninstall")) != 0, "%s", f->sentence);
	}
	relmq__findings_free(&all);
	the = before;
}

Test(users_text, is_never_advice)
{
	cr_assert(relmq__proposal_setup("/c", NULL, 0));
	visit_all_cases(expect_only_own_commands);
	cr_expect_geq(quoting, 50);
}

static void expect_no_unmarked_command(void)
{
	relmq__findings all = apply_rules();
	for (const relmq__finding *f = all.items; f < all.items + all.count; f++) {
		quoting += strstr(f->sentence, "`relmq") != NULL;
		cr_expect_null(strstr(f->sentence, "'relmq "), "%s", f->sentence);
	}
	relmq__findings_free(&all);
}

Test(users_text, does_not_include_the_advice_of_relmq)
{
	visit_all_cases(expect_no_unmarked_command);
	cr_expect_geq(quoting, 20);
}

static void expect_no_payload(void)
{
	const facts before = the;
	the.for_alerts = true;
	relmq__findings all = apply_rules_after(plant);
	for (const relmq__finding *f = all.items; f < all.items + all.count; f++) {
		cr_expect_null(strstr(f->sentence, PAYLOAD), "%s", f->sentence);
		if (strstr(f->sentence, "HTTP 422") == NULL)
			continue;
		quoting++;
		cr_expect_not_null(strstr(f->sentence, "`relmq status` has the details"), "%s", f->sentence);
	}
	relmq__findings_free(&all);
	the = before;
}

Test(users_text, reaches_no_alert_from_a_reason_or_a_key)
{
	visit_all_cases(expect_no_payload);
	cr_expect_geq(quoting, 20);
}
