/* rules/broker.c - the cases of the rule that configuration, processes and outbox agree on the broker. */
#include "unit/rules/cases.h"

#define NONE "\"broker\": \"none\""

static void changed(int64_t ms_ago)
{
	s->choice.changed_us = AGO_US(ms_ago);
}

static void relay_cases(void)
{
	GIVEN(without_broker(), relay_reports("{'without_broker':false}"), changed(SECOND));
	YES("relay relay-2 sends to RabbitMQ ... stop that relay", .command = "", .flow = MOVES);
	NO_IF(the.relays[1].shards = 0);
	NO_IF(the.relay_report[0] = '\0');
	NO_IF(s->choice.row.chosen = false);
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());

	GIVEN(relay_reports("{'without_broker':true}"), changed(5 * MINUTE));
	YES("relay relay-2 has " NONE "; remove that key, and restart it", .since_ms = 5 * MINUTE);
	NO_IF(changed(5 * MINUTE - 1));

	GIVEN(without_broker(), relay_reports("{'without_broker':true,'awaits':'billing'}"));
	YES("relay relay-2 sends without a broker ... waits for billing; run relmq setup", .flow = MOVES);
}

static void configuration_cases(void)
{
	GIVEN(without_broker(), the.settings.broker = RELMQ__BROKER_RABBITMQ);
	YES("this configuration has RabbitMQ; add " NONE, .command = "relmq --show-config");
	YES_IF((r->wants.without_broker = false, r->started_at_ms = AGO_MS(5 * MINUTE)), "add " NONE);
	YES_IF((r->wants.without_broker = false, r->started_at_ms = AGO_MS(MINUTE), p->live = false), "add " NONE);
	NOT_KNOWN_IF("a change to RabbitMQ has begun", r->wants.without_broker = false,
	    r->started_at_ms = AGO_MS(5 * MINUTE - 1));

	GIVEN(the.settings.broker = RELMQ__BROKER_NONE, changed(5 * MINUTE));
	YES("this configuration has " NONE " ... remove that key", .command = "relmq --show-config");
	NOT_KNOWN_IF("has just changed", changed(5 * MINUTE - 1));
	NOT_KNOWN_IF("has just changed", s->relays.count = 0, changed(10 * SECOND - 1)); /* publisher.lease */
	YES_IF((s->relays.count = 0, changed(10 * SECOND)), "remove that key");
	NO_IF(s->choice.row.chosen = false);

	GIVEN(s->choice.row = (relmq__broker_row){ .unreadable = true });
	NO_IF(0);
	YES_IF((without_broker()), "needs the table relmq_broker", .command = "relmq setup");
	NO_IF(without_broker(), the.subject = "orders");
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->choice.part));
}

static void consumer_cases(void)
{
	GIVEN(the.subject = "orders", r->wants.without_broker = true, q->work.consumers = 0, changed(5 * MINUTE));
	YES("uses RabbitMQ, but process 41 on app1 consumes orders with " NONE "; remove that key", .flow = MOVES);
	NO_IF(changed(5 * MINUTE - 1));
	NO_IF(p->live = false);
	NO_IF(TEXT(p->queue, "mail"));
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());

	GIVEN(the.subject = "orders", without_broker(), r->wants.without_broker = false,
	    r->started_at_ms = AGO_MS(5 * MINUTE));
	YES("uses no broker, but process 41 on app1 consumes orders with RabbitMQ; give it " NONE);
	NO_IF(r->started_at_ms++);
}

/* Messages that no consumer will receive get no time for a deploy. */
static void left_in_broker_cases(void)
{
	GIVEN(the.subject = "orders", r->wants.without_broker = true, q->work.consumers = 0, q->work.ready = 1,
	    changed(SECOND));
	YES("1 message of orders waits in RabbitMQ ... process 41 on app1; run one with RabbitMQ",
	    .flow = STANDS_STILL);
	YES_IF((q->work.ready = 3), "3 messages of orders wait in");
	NO_IF(q->work.ready = 0);
	NO_IF(q->work.consumers = 1);
	NO_IF(without_broker());
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());
}

RULE(vhost_differs, "")
{
	static relmq__queue_row left = { .queue = "mail", .vhost = "old" };

	GIVEN(TEXT(s->relays.vhost.name, "/"), TEXT(s->relays.vhost.former, "old"), s->rows.all = &left,
	    s->rows.count = 1);
	YES("has moved to /, but queue mail is still in old", .command = "", .flow = MOVES);
	NO_IF(TEXT(s->relays.vhost.former, "older"));
	NO_IF(without_broker());
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());

	GIVEN(TEXT(r->wants.vhost, "order"), r->wants.holds_commands = true);
	YES("commands of a saga wait in queue orders of order");
	NO_IF(r->wants.holds_commands = false);
}

RULE(broker_differs, "")
{
	relay_cases();
	configuration_cases();
	consumer_cases();
	left_in_broker_cases();
}

RULE(queue_stranger, "orders")
{
	GIVEN(TEXT(q->home.seen.here, "staging@db2.2"), TEXT(q->home.seen.other, "shop@db1.1"));
	YES("the database shop@db1.1 has consumed the queue too", .command = "rabbitmqctl list_consumers --vhost /",
	    .flow = MOVES);
	YES_IF((q->home.seen.state = RELMQ__HOME_OTHER),
	    "belongs to the database shop@db1.1, and this database is staging@db2.2");
	YES_IF((q->home.seen.state = RELMQ__HOME_BESIDE), "belongs to the database shop@db1.1");
	NO_IF(q->home.seen.other[0] = '\0', q->home.seen.state = RELMQ__HOME_MOVED);

	GIVEN(q->home.seen.state = RELMQ__HOME_MOVED, q->home.seen.renamed = true,
	    TEXT(q->home.seen.place, "shop@db1.1"));
	YES("was last consumed by the database shop@db1.1");
	NO_IF(q->home.seen.renamed = false);
	NO_IF(q->home.seen.state = RELMQ__HOME_FREE);

	GIVEN(q->home.strangers = 2, TEXT(q->home.hosts, "10.0.0.1, 10.0.9.9, 10.0.9.9"));
	YES("2 of its consumers report to another database ... 10.0.9.9");
	NO_IF(q->home.strangers = 0);

	GIVEN(0);
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
	NOT_KNOWN_IF(UNREADABLE, MISSING(q->home.part));
}
