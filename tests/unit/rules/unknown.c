/* rules/unknown.c - the cases of the rules about what relmq cannot find out. */
#include "admin/health/inspect/obstacles.h"
#include "unit/rules/cases.h"

static void lists_a_service(void)
{
	static char name[] = "stock";
	static relmq__service_settings stock = { .name = name };
	the.settings.services = &stock;
	the.settings.service_count = 1;
	s->services[0] = (relmq__seen_service){ RELMQ__SERVICE_FAILS, "does not answer within 5s" };
}

RULE(service_down, "stock")
{
	GIVEN(lists_a_service());
	YES("stock ... does not answer within 5s", .command = "", .flow = MOVES);
	YES_IF((TEXT(s->services[0].why, "answers HTTP 500: run `relmq uninstall` now")), "answers HTTP 500");
	NO_IF(s->services[0].answers = RELMQ__SERVICE_ANSWERS);
	NOT_KNOWN_IF("not answered yet", s->services[0].answers = RELMQ__SERVICE_UNASKED);
	NOT_KNOWN_IF("secret_file", s->services[0].answers = RELMQ__SERVICE_NO_SECRET);
}

static const relmq__seen_audit stalled = { .is_running = true,
	.looked_us = AGO_US(0),
	.stalled_us = AGO_US(5 * MINUTE),
	.obstacle = "messages are not found" };

static void remote_queue(void)
{
	lists_a_service();
	the.legacy.audit = stalled;
	TEXT(the.legacy.audit.service, "stock");
	s->remote.items = &the.legacy;
	s->remote.count = 1;
	the.subject = "legacy";
}

static void last_round(int64_t ms_ago, int64_t stalled_ms)
{
	q->audit.is_running = false;
	q->audit.looked_us = AGO_US(ms_ago);
	q->audit.stalled_us = stalled_ms > 0 ? AGO_US(ms_ago + stalled_ms) : 0;
}

RULE(audit_stalled, "orders")
{
	GIVEN(the.settings.audit = true, the.settings.publisher.sent_retention_ms = 10 * DAY, q->audit = stalled);
	YES("orders ... messages are not found", .command = "relmq audit", .since_ms = 5 * MINUTE, .flow = MOVES);
	YES_IF((q->parking.ready = 1), "messages are not found");
	YES_IF((the.settings.audit = false), "not found", .command = ""); /* another configuration audits */
	NO_IF(limits->message_stuck_ms = 6 * MINUTE);
	NO_IF(q->audit.stalled_us = 0);
	NOT_KNOWN_IF("by hand", TEXT(q->audit.obstacle, RELMQ__OBSTACLE_PAUSED));
	NOT_KNOWN_IF("messages wait", TEXT(q->audit.obstacle, RELMQ__OBSTACLE_BACKLOG));
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->remote.part));
	NOT_KNOWN_IF("not found", q->audit.looked_us = AGO_US(5 * SECOND), q->audit.stalled_us = AGO_US(HOUR),
	    r->unacked = (relmq__report_unacked){ .at_ms = AGO_MS(0), .steady_ms = SECOND });
	HIDDEN_IF("no-consumer", consumer_ended(HOUR));
	HIDDEN_IF("broker-down", broker_down());
	YES_IF((s->audit_unreadable = true), "relmq_audit cannot be read");

	NO_IF(last_round(DAY, 20 * SECOND));
	YES_IF((last_round(DAY, HOUR)), "not found; its last round was 24h");
	NO_IF(last_round(DAY, HOUR), the.settings.audit = false);
	NO_IF(last_round(8 * DAY, 0));
	YES_IF((last_round(9 * DAY, 0)), "sent_retention runs out");
	NO_IF(q->audit.stalled_us = 0, q->audit.until_us = AGO_US(8 * DAY));
	YES_IF((q->audit.stalled_us = 0, q->audit.until_us = AGO_US(9 * DAY)), "has not caught up");
	NO_IF(last_round(9 * DAY, 0), the.settings.publisher.sent_retention_ms = 0);

	NOT_KNOWN_IF("not found", remote_queue());
	YES_IF((remote_queue(), s->services[0].answers = RELMQ__SERVICE_ANSWERS), "at service stock, messages");
}

RULE(cannot_check, "")
{
	static char none[] = "";
	GIVEN(s->unread_since_us = AGO_US(5 * MINUTE));
	NO_IF(0);
	YES_IF(
	    (MISSING(s->sagas.part)), "saga-stuck; " UNREADABLE, .command = "", .since_ms = 5 * MINUTE, .flow = MOVES);
	YES_IF((UNCOUNTED(q->parking)), "orders, and ... more");
	YES_IF((q->bindings.expected = true, MISSING(q->bindings.part)), "binding-missing orders");
	NO_IF(MISSING(s->sagas.part), limits->message_stuck_ms = 6 * MINUTE);
	NO_IF(MISSING(s->sagas.part), s->unread_since_us = 0);
	NO_IF(the.settings.rabbitmq.management_url = none, q->bindings.expected = true, MISSING(q->bindings.part));
	NO_IF(broker_down());
	NO_IF(consumer_ended(HOUR), paused_by_hand(HOUR));
	NO_IF(the.settings.audit = true, q->audit = stalled);
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->tables));
}
