/* test_tickets.c - the life of a ticket on an exact clock, and the merge after an outage of the database. */
#include <criterion/criterion.h>
#include <string.h>

#include "admin/health/alerts/formats.h"
#include "admin/health/rules/rule.h"
#include "support/tiers.h"

#define AT(step) (INT64_C(1800000000000) + (step) *INT64_C(10000))

/* In place of the rules: there is one finding. */
bool relmq__finding_is_problem(const relmq__finding *finding)
{
	return finding->answer == RELMQ__YES;
}

relmq__rule_answer relmq__findings_answer(const relmq__findings *findings, const char *name, const char *subject)
{
	(void) name, (void) subject;
	return findings->items[0].answer;
}

/* One inspection for each letter, from `step` on: y, n or ?. In upper case, due alerts are accepted. Three steps are
 * alerts.after. Returns the alerts, one letter an inspection. */
static const char *inspect(relmq__tickets *all, int step, const char *answers)
{
	static char alerts[64];
	char text[] = "x";
	relmq__alerts_settings s = { .interval_ms = 10000, .after_ms = 30000, .url = text };
	relmq__finding f = { .name = "parked", .subject = text, .sentence = text, .command = text };
	relmq__findings findings = { .items = &f, .count = 1 };
	memset(alerts, 0, sizeof(alerts));
	for (int i = 0; answers[i] != '\0'; i++, step++) {
		f.answer = strchr("yY", answers[i]) != NULL ? RELMQ__YES : RELMQ__NO;
		if (answers[i] == '?')
			f.answer = RELMQ__NOT_KNOWN;
		relmq__tickets_update(all, &(relmq__observation){ &findings, AT(step), AT(step - 1), NULL }, &s);
		relmq__tickets_settle(all, false);
		relmq__ticket *t =
		    answers[i] < 'a' ? relmq__tickets_next_alert(all, &findings, RELMQ__TO_URL, false, AT(step)) : NULL;
		if (t != NULL)
			relmq__tickets_told(all, t, RELMQ__TO_URL, t->told[RELMQ__TO_URL] + 1);
		alerts[i] = ".oc"[t != NULL ? t->told[RELMQ__TO_URL] : 0];
	}
	return alerts;
}

Test(tickets, answers_and_their_alerts, QUICK)
{
	static const char *const cases[][2] = {
		{ "YYYYYNNNNN", "...o....c." },
		{ "YYYNYYYNYYY", "..........." },
		{ "YYYYNNNYNNNN", "...o.......c" },
		{ "Y???????", "........" },
		{ "YYYYN???????", "...o........" },
		{ "YY?Y", "...o" },
		{ "Y????YYYY", "........o" },
		{ "YYYYN????NNNN", "...o........c" },
		{ "yyyynnnnyyyyYYYY", "............oco." },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		relmq__tickets all = { 0 };
		cr_expect_str_eq(inspect(&all, 0, cases[i][0]), cases[i][1], "%s", cases[i][0]);
		relmq__tickets_free(&all);
	}
}

Test(tickets, an_alert_with_another_key_is_closed_after_a_merge)
{
	relmq__tickets table = { 0 }, own = { 0 };
	(void) inspect(&table, 0, "YYYY");
	(void) inspect(&own, 0, "YYYY");
	strcpy(own.items[0].place, "shop, seen from app2");

	cr_assert(relmq__tickets_merge(&table, &own));
	cr_assert_eq(table.count, 2);
	cr_expect_str_eq(inspect(&table, 4, "YYYNNNN"), "co....c");
	relmq__tickets_free(&table);
	relmq__tickets_free(&own);
}

Test(tickets, after_a_merge_the_last_alert_is_true, QUICK)
{
	static const struct {
		const char *shared, *table, *alone, *then, *alerts;
		size_t tickets;
	} cases[] = {
		{ "", "", "YYYYNNNN", "NN", "..", 1 },
		{ "", "", "yyyynnnn", "NNN", "oc.", 1 },
		{ "", "YYYY", "YYYY", "NNNNN", "...c.", 1 },
		{ "", "YYYYNNNNYYYYNNNN", "?YYYYNNNNYYYYNNNN", "NN", "..", 2 },
		{ "YYY", "", "NY", "YYY", "..o", 1 },
		{ "YYYY", "", "NNNNYYYY", "YY", "..", 2 },
		{ "YYYY", "YYYYY", "NNNN", "YY", "o.", 1 },
		{ "YYYY", "NNNN", "YYYYY", "YY", "o.", 2 },
		{ "", "YYYYNNNN", "yyyyyyyY", "NN", "c.", 1 },
	};
	for (size_t i = 0; i < sizeof(cases) / sizeof(cases[0]); i++) {
		relmq__tickets table = { 0 }, own = { 0 };
		int step = (int) strlen(inspect(&table, 0, cases[i].shared));
		relmq__tickets_settle(&table, true);
		if (table.count > 0)
			cr_assert_not_null(relmq__tickets_add(&own, &table.items[0]));
		(void) inspect(&table, step, cases[i].table);
		step += (int) strlen(inspect(&own, step, cases[i].alone));
		cr_assert(relmq__tickets_merge(&table, &own));
		cr_expect_str_eq(inspect(&table, step, cases[i].then), cases[i].alerts, "case %zu", i);
		cr_assert_eq(table.count, cases[i].tickets, "case %zu", i);
		cr_expect(table.count == 1 || strcmp(table.items[0].id, table.items[1].id) != 0, "case %zu", i);
		relmq__tickets_free(&table);
		relmq__tickets_free(&own);
	}
}

Test(tickets, the_oldest_closed_ticket_makes_room)
{
	relmq__tickets all = { 0 };
	for (int i = 1; i <= RELMQ__CLOSED_TICKETS_MAX; i++)
		cr_assert_not_null(relmq__tickets_add(&all, &(relmq__ticket){ .opened = i, .closed = i }));
	(void) inspect(&all, 0, "yyyynnnn");
	cr_expect_eq(all.count, RELMQ__CLOSED_TICKETS_MAX);
	cr_expect_eq(all.items[0].closed, 2);
	relmq__tickets_free(&all);
}

const relmq__rule relmq__rules[] = { { .name = NULL } };

Test(tickets, a_bot_gets_its_format_without_being_named, QUICK)
{
	const relmq__alert_service *dingtalk = relmq__alert_service_of(RELMQ__ALERT_DINGTALK, "");
	const relmq__alert_service *feishu = relmq__alert_service_of(RELMQ__ALERT_FEISHU, "");
	cr_assert_eq(relmq__alert_service_of(RELMQ__ALERT_JSON, "https://oapi.dingtalk.com:443"), dingtalk);
	cr_assert_eq(relmq__alert_service_of(RELMQ__ALERT_JSON, "https://open.larksuite.com:443"), feishu);
	cr_assert_null(relmq__alert_service_of(RELMQ__ALERT_JSON, "https://oapi.dingtalk.com.example:443")->accepted);
}

Test(tickets, a_standstill_is_told_first, QUICK)
{
	char none[] = "";
	relmq__finding f = { .name = "parked", .subject = none };
	relmq__ticket two[] = { { .name = "parked", .subject = "a", .opened = 1 },
		{ .name = "parked", .subject = "b", .opened = 2, .stands_still = true, .after = { 3, 3 } } };
	const relmq__tickets all = { .items = two, .count = 2 };
	const relmq__findings findings = { .items = &f, .count = 1 };
	cr_expect_eq(relmq__tickets_next_alert(&all, &findings, RELMQ__TO_URL, true, 9), &two[1]);
	two[1].told[RELMQ__TO_URL] = RELMQ__TOLD_OPENED;
	cr_expect_eq(relmq__tickets_next_alert(&all, &findings, RELMQ__TO_URL, true, 9), &two[0]);
}
