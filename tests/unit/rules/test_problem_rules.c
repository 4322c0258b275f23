/* test_problem_rules.c - what holds for all rules and their findings. Each rule has its cases in a rules_*.c. */
#include <string.h>

#include "admin/health/rules/rule.h"
#include "unit/rules/cases.h"

Test(findings, each_rule_has_cases)
{
	cr_assert_not_null(relmq__rule_name(0));
	for (size_t i = 0; relmq__rule_name(i) != NULL; i++)
		cr_expect(rule_has_cases(relmq__rule_name(i)), "write a RULE for %s", relmq__rule_name(i));
	cr_expect_null(relmq__rule_name(SIZE_MAX));
}

static void expect_a_command_that_helps(void)
{
	relmq__findings all = apply_rules();
	for (const relmq__finding *f = all.items; f < all.items + all.count; f++)
		cr_expect_null(strstr(f->command, "relmq status"), "%s proposes what has just shown it", f->name);
	relmq__findings_free(&all);
}

Test(findings, no_problem_proposes_status)
{
	visit_all_cases(expect_a_command_that_helps);
}

static void expect_only_no(void)
{
	relmq__findings all = apply_rules();
	cr_expect_gt(all.count, 0);
	for (const relmq__finding *f = all.items; f < all.items + all.count; f++)
		cr_expect_eq(f->answer, RELMQ__NO, "%s: %s", f->name, f->sentence);
	relmq__findings_free(&all);
}

Test(findings, a_healthy_installation_has_no_problem_and_no_doubt)
{
	GIVEN(0);
	expect_only_no();
	GIVEN(second_consumer(), legacy_queue());
	expect_only_no();
	GIVEN(partitioned(), second_consumer());
	expect_only_no();
	GIVEN(without_broker(), second_consumer());
	expect_only_no();
}

/* A queue that the configuration gives no binding cannot lack one. */
Test(findings, without_facts_no_ticket_closes)
{
	relmq__findings all;
	healthy();
	relmq__snapshot *empty = relmq__snapshot_new(&the.settings);
	empty->queues[0].bindings.expected = true;
	cr_assert(relmq__findings_make(empty, &all));
	for (const relmq__finding *f = all.items; f < all.items + all.count; f++)
		cr_expect_neq(f->answer, RELMQ__NO, "%s of '%s'", f->name, f->subject);
	relmq__findings_free(&all);
	relmq__snapshot_free(empty);
}

static void expect_one_cause(const char *cause)
{
	relmq__findings all = apply_rules();
	cr_expect_eq(relmq__findings_answer(&all, cause, ""), RELMQ__YES);
	for (const relmq__finding *f = all.items; f < all.items + all.count; f++)
		if (f->answer != RELMQ__NO && strcmp(f->name, cause) != 0)
			cr_expect(
			    f->hidden_by != NULL && strcmp(f->hidden_by, cause) == 0, "%s: %s", f->name, f->sentence);
	relmq__findings_free(&all);
}

Test(findings, a_server_that_fails_explains_all_that_is_not_known)
{
	GIVEN(partitioned(), legacy_queue(), broker_down());
	expect_one_cause("broker-down");
	GIVEN(partitioned(), read_only());
	expect_one_cause("database-read-only");
	GIVEN(MISSING(s->tables), s->relays.part = s->reports = s->progress = s->layouts = s->tables);
	expect_one_cause("database-down");
}

static relmq__findings old_rows_without_a_relay(void)
{
	GIVEN(s->relays.count = 0, s->oldest_ready_us = US(HOUR), q->parking.ready = 1);
	return apply_rules();
}

Test(findings, asking_for_a_hidden_problem_keeps_its_cause)
{
	relmq__findings all = old_rows_without_a_relay();
	relmq__findings_keep(&all, (char *[]){ "rows-old" }, 1);
	cr_assert_eq(all.count, 2);
	cr_expect_str_eq(all.items[0].name, "no-relay");
	cr_expect_str_eq(all.items[1].name, "rows-old");
	relmq__findings_keep(&all, (char *[]){ "parked" }, 1);
	cr_expect_eq(all.count, 0);
	relmq__findings_free(&all);

	all = old_rows_without_a_relay();
	relmq__findings_keep(&all, (char *[]){ "parked" }, 1);
	cr_expect_eq(all.count, 1); /* no-relay is no cause of it */
	relmq__findings_free(&all);
}

Test(findings, json_lists_causes_as_problems_and_consequences_as_not_known)
{
	relmq__findings all = old_rows_without_a_relay();
	relmq__buf text = { 0 };
	const char *cause, *subject, *consequence, *hidden_by;
	int stands_still;
	relmq__buf_adds(&text, "{");
	relmq__findings_json(&all, &text);
	relmq__buf_adds(&text, "}");
	json_t *json = json_loads(text.data, 0, NULL);
	cr_assert_eq(
	    json_unpack(json, "{s:[{s:s,s:b},{s:s}!],s:[{s:s,s:s}!]}", "problems", "name", &cause, "stands_still",
	        &stands_still, "subject", &subject, "not_known", "name", &consequence, "hidden_by", &hidden_by),
	    0, "%s", text.data);
	cr_expect_str_eq(cause, "no-relay");
	cr_expect(stands_still);
	cr_expect_str_eq(subject, "orders");
	cr_expect_str_eq(consequence, "rows-old");
	cr_expect_str_eq(hidden_by, "no-relay");
	json_decref(json);
	relmq__buf_free(&text);
	relmq__findings_free(&all);
}

Test(findings, a_queue_has_its_own_problems_and_those_of_sending_to_it)
{
	const relmq__finding parked = { .name = "parked", .subject = "orders" },
	                     failed = { .name = "rows-failed", .subject = "orders" },
	                     of_all = { .name = "stranded", .subject = "" },
	                     check = { .name = "check-late", .subject = "orders" };
	cr_expect(relmq__finding_is_of_queue(&parked, "orders"));
	cr_expect(relmq__finding_is_of_queue(&failed, "orders"));
	cr_expect(relmq__finding_is_of_queue(&parked, NULL));
	cr_expect_not(relmq__finding_is_of_queue(&parked, "mail"));
	cr_expect_not(relmq__finding_is_of_queue(&of_all, NULL));
	cr_expect_not(relmq__finding_is_of_queue(&check, "orders"));
}

Test(findings, a_queue_or_check_that_is_not_configured_is_not_known)
{
	healthy();
	relmq__findings all = apply_rules();
	cr_expect_eq(relmq__findings_answer(&all, "parked", "mail"), RELMQ__NOT_KNOWN);
	cr_expect_eq(relmq__findings_answer(&all, "check-differs", "stock"), RELMQ__NOT_KNOWN);
	relmq__findings_free(&all);
}

Test(findings, a_standstill_marks_only_the_cause_of_its_own_queue)
{
	GIVEN(consumer_ended(HOUR), legacy_queue(), the.legacy.parking.ready = 1);
	q->progress.orphans = (relmq__seen_deferred){ 1, AGO_US(HOUR) };
	q->progress.deferred = q->progress.orphans;
	q->work.consumers = 1;
	relmq__findings all = apply_rules();
	relmq__findings_keep(&all, (char *[]){ "standstill" }, 1);
	cr_assert_geq(all.count, 3);
	cr_expect_str_eq(all.items[2].name, "standstill");
	cr_expect_str_eq(all.items[2].hidden_by, "stranded");
	cr_expect_str_eq(all.items[1].subject, "legacy");
	cr_expect_not(all.items[1].stands_still);
	relmq__findings_free(&all);
}

Test(findings, a_bottleneck_needs_a_current_report)
{
	const relmq__queue_report mail = { .queue = "mail", .sum.bottleneck.cause = RELMQ__CAUSE_WORKERS };
	GIVEN(the.consumer.handler.kind = RELMQ__HANDLER_HTTP); /* of orders, not of mail */
	relmq__bottleneck_text t = relmq__bottleneck_say(s, &mail, "");
	cr_expect_not_null(strstr(t.text, "raise it"), "%s", t.text);
	t = relmq__bottleneck_say(s, NULL, "; ");
	cr_expect_str_empty(t.text);
	read_only();
	t = relmq__bottleneck_say(s, &mail, "; ");
	cr_expect_str_empty(t.text);
}
