/* rules/outbox.c - the cases of the rules about relays and the rows of the outbox. */
#include "unit/rules/cases.h"

#define NOT_REPORTED "just started, or is of an older version"
#define LIST_UNSENT  "relmq outbox list --status pending,failed,scheduled"

static void relay_has_not_reported(void)
{
	the.relay_report[0] = '\0';
}

/* --- relays ------------------------------------------------------------------------- */

RULE(no_relay, "")
{
	GIVEN(s->relays.count = 0, s->oldest_ready_us = US(SECOND));
	YES("rows wait", .command = "relmq-publisher", .since_ms = SECOND, .flow = STANDS_STILL);
	YES_IF((s->oldest_ready_us = 0), "rows wait");
	NO_IF(s->relays.count = 1);
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());

	GIVEN(s->relays.count = 0);
	NO_IF(s->relays.expired_us = 0); /* it stopped cleanly, and no row is ready */
	YES_IF((s->relays.expired_us = AGO_US(MINUTE)), "the last relay died", .since_ms = MINUTE);
	YES_IF((s->relays.expired_us = AGO_US(-HOUR)), "clock has gone back");
}

RULE(clock_behind, "")
{
	GIVEN(s->relays.unrenewed_shards = 3, s->relays.unrenewed_us = US(50 * MINUTE), s->oldest_ready_us = 0);
	YES("3 of 16 shards ... 50m", .command = MYSQL_RUNS("SELECT NOW(), shard, owner, expires_at FROM outbox_lease"),
	    .flow = STANDS_STILL);
	NO_IF(s->relays.unrenewed_shards = 0);
	NO_IF(s->oldest_ready_us = -1);
	HIDDEN_IF("no-relay", s->relays.count = 0);
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}

RULE(relay_no_broker, "relay-2")
{
	GIVEN(relay_reports("{'stats':{'broker_up':0}}"));
	YES("relay-2 is not connected to the broker ... 12 of 16 shards", .command = "relmq-publisher --show-config",
	    .flow = STANDS_STILL);
	YES_IF((without_broker()), "relay-2 has no database session");
	NO_IF(the.subject = "relay-1");
	NO_IF(the.relays[1].shards = 0);
	NO_IF(s->relays.count = 1);
	HIDDEN_IF("broker-down", broker_down());
	NOT_KNOWN_IF(NOT_REPORTED, relay_has_not_reported());
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}

RULE(relay_makes_way, "relay-2")
{
	GIVEN(relay_reports("{'makes_way':true,'stats':{'broker_up':0}}"), the.relays[1].shards = 0);
	YES("relay-2 is not connected ... other relays", .command = "relmq-publisher --show-config", .flow = MOVES);
	YES_IF((without_broker()), "relay-2 has no database session");
	NO_IF(the.relays[1].shards = 1);
	NO_IF(relay_reports("{'makes_way':false}"));
	HIDDEN_IF("broker-down", broker_down());
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}

RULE(relay_blocked, "relay-2")
{
	GIVEN(relay_reports("{'stats':{'blocked':1}}"));
	YES("memory or disk alarm ... relay-2 ... 12 of 16", .command = "rabbitmq-diagnostics alarms",
	    .flow = STANDS_STILL);
	NO_IF(the.subject = "relay-1");
	NO_IF(the.relays[1].shards = 0);
	NO_IF(without_broker());
	HIDDEN_IF("relay-no-broker", relay_reports("{'stats':{'broker_up':0}}"));
	NOT_KNOWN_IF(NOT_REPORTED, relay_has_not_reported());
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}

#define FAILING "{'failing':{'job':'reading the outbox','error':'no such column','for_ms':20000}}"

RULE(relay_fails, "relay-2")
{
	GIVEN(relay_reports(FAILING));
	YES("relay-2 keeps failing ... reading the outbox: no such column", .command = "", .flow = STANDS_STILL);
	NO_IF(the.subject = "relay-1");
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}

static void overtaken(int64_t ms_ago)
{
	relay_reports("{'overtaken_at_us':%lld,'stats':{'overtaken':7}}", (long long) AGO_US(ms_ago));
}

RULE(rows_overtaken, "relay-2")
{
	GIVEN(overtaken(5 * MINUTE - 1));
	YES("relay-2 ... 7 so far ... 4m ago ... overtaken", .command = "", .flow = MOVES);
	YES_IF((overtaken(-MINUTE)), "the last 0s ago");
	NO_IF(overtaken(5 * MINUTE));
	NO_IF(limits->window_ms = MINUTE);
	NO_IF(s->relays.count = 1);
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}

/* --- destinations ------------------------------------------------------------------- */

/* `destination` is the members of a JSON object. */
static void pause_sending(const char *destination, const char *reason)
{
	relay_reports("{'at_us':%lld,'stats':{'breakers_open':1},'breakers':[{%s,'reason':'%s','open_ms':%d}]}",
	    (long long) AGO_US(SECOND), destination, reason, MINUTE);
}

static void pause_orders(void)
{
	pause_sending("'exchange':'','routing_key':'orders'", "nack");
}

RULE(destination_paused, "orders")
{
	GIVEN(pause_orders());
	YES("orders is paused: nack", .command = LIST_UNSENT " --exchange '' --routing-key orders",
	    .since_ms = MINUTE + SECOND, .flow = MOVES);
	YES_IF((pause_sending("'exchange':'shop'", "403"), the.subject = "shop/*"), "403",
	    .command = LIST_UNSENT " --exchange shop");
	YES_IF((pause_sending("'exchange':'shop'", "404 NOT_FOUND - no exchange"), the.subject = "shop/*"),
	    "no queue is bound to exchange \"shop\" ... does not apply ... "
	    "skip --all --status pending,failed --exchange shop`");
	YES_IF((relay_reports("{'at_us':null}")), "nack");
	NO_IF(the.subject = "mail");
	NO_IF(relay_reports("{'breakers':[{'exchange':''},{'reason':'nack'}]}"));
	NOT_KNOWN_IF("more destinations", relay_reports("{'stats':{'breakers_open':2}}"), the.subject = "mail");
	NOT_KNOWN_IF(NOT_REPORTED, relay_has_not_reported());
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}

static void rows_for(relmq__seen_rows *rows, const char *queue, const char *reason)
{
	rows->count = 1;
	the.destination = (relmq__seen_destination){ .rows = 3, .since_us = AGO_US(MINUTE) };
	TEXT(the.destination.routing_key.text, queue);
	TEXT(the.destination.reason, reason);
	the.subject = queue;
}

RULE(rows_failed, "orders")
{
	GIVEN(rows_for(&s->failed, "orders", "nack"));
	YES("orders ... 3 rows, nack", .command = "relmq outbox list --exchange '' --routing-key orders",
	    .since_ms = MINUTE, .flow = MOVES);
	YES_IF((the.destination.rows = 1), ": 1 row, nack");
	YES_IF((s->failed.capped = true), "at least 3 rows");
	YES_IF((NAME(the.destination.exchange, "shop"), the.subject = "shop/orders"), "shop/orders",
	    .command = "relmq outbox list --exchange shop --routing-key orders");
	NO_IF(the.subject = "mail");
	NO_IF(s->failed.count = 0, s->abandoned.count = 1);
	YES_IF((the.destination.since_us = AGO_US(5 * MINUTE - 1)), "3 rows", .flow = MOVES);
	YES_IF((the.destination.since_us = AGO_US(5 * MINUTE)), "3 rows", .flow = STANDS_STILL);
	HIDDEN_IF("destination-paused", pause_orders());
	YES_IF((pause_orders(), rows_for(&s->failed, "mail", "nack")), "mail");
	NOT_KNOWN_IF("1000 rows ... 20", s->failed.capped = true, the.subject = "mail");
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->failed.part));

	/* The advice for a destination that does not exist. */
	YES_IF((rows_for(&s->failed, "orders", "312 NO_ROUTE")),
	    "312 NO_ROUTE ... not set up ... "
	    "`relmq setup && relmq outbox retry --all --status failed --exchange '' --routing-key orders`");
	YES_IF(
	    (rows_for(&s->failed, "oders", "312 NO_ROUTE")), "no queue \"oders\": add it ... did you mean \"orders\"?");
	YES_IF((rows_for(&s->failed, "invoices", "312 NO_ROUTE")), "no queue \"invoices\": add it ... `relmq setup`");
	YES_IF((rows_for(&s->failed, "paid", "312 NO_ROUTE"), NAME(the.destination.exchange, "shop"),
	           the.settings.publisher.unroutable.otherwise = RELMQ__UNROUTABLE_WAIT, the.subject = "shop/paid"),
	    "no queue is bound ... `relmq outbox skip --all --exchange shop --routing-key paid`");
}

RULE(rows_abandoned, "orders")
{
	GIVEN(rows_for(&s->abandoned, "orders", ""));
	YES("orders were abandoned: 3 rows",
	    .command = "relmq outbox retry --all --status abandoned --exchange '' --routing-key orders",
	    .since_ms = MINUTE, .flow = MOVES);
	YES_IF((pause_orders()), "3 rows"); /* the end of the pause does not send them */
	YES_IF((rows_for(&s->abandoned, "oders", "312 NO_ROUTE")), "did you mean \"orders\"?");
	NO_IF(s->abandoned.count = 0, s->failed.count = 1);
	NOT_KNOWN_IF("1000 rows ... 20", s->abandoned.capped = true, the.subject = "mail");
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->abandoned.part));
}

/* --- rows that wait ----------------------------------------------------------------- */

/* The inspection names a row only after alerts.rows_locked. */
static void lock_rows(void)
{
	relay_reports("{'locked':{'rows':2,'id':77,'oldest_ms':%d}}", 10 * SECOND);
	s->locked_id = 77;
	s->lock_holder = (relmq__lock_holder){ 12, "connection 12 holds the lock", "SELECT 12" };
}

RULE(rows_locked, "")
{
	GIVEN(lock_rows());
	YES("2 at relay relay-2 ... row 77 ... connection 12", .command = MYSQL_RUNS("SELECT 12"),
	    .since_ms = 10 * SECOND, .flow = MOVES);
	NO_IF(s->locked_id = 0);
	NOT_KNOWN_IF(NOT_REPORTED, relay_has_not_reported());
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}

static void rows_fail(void)
{
	rows_for(&s->failed, "orders", "nack");
	the.subject = "";
}

RULE(rows_old, "")
{
	GIVEN(s->oldest_ready_us = US(5 * MINUTE));
	YES("ready for 5m", .command = LIST_UNSENT, .since_ms = 5 * MINUTE, .flow = STANDS_STILL);
	NO_IF(s->oldest_ready_us = US(5 * MINUTE - 1));
	NO_IF(limits->rows_old_ms = 6 * MINUTE);
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->tables));
	HIDDEN_IF("no-relay", s->relays.count = 0);
	HIDDEN_IF("clock-behind", s->relays.unrenewed_shards = 1);
	HIDDEN_IF("relay-no-broker", relay_reports("{'stats':{'broker_up':0}}"));
	HIDDEN_IF("broker-down", relay_reports("{'stats':{'broker_up':0}}"), broker_down());
	HIDDEN_IF("relay-fails", relay_reports(FAILING));
	HIDDEN_IF("relay-blocked", relay_reports("{'stats':{'blocked':1}}"));
	HIDDEN_IF("database-read-only", read_only());
	HIDDEN_IF("destination-paused", pause_orders());
	HIDDEN_IF("rows-failed", rows_fail());
	HIDDEN_IF("rows-locked", lock_rows());
	YES_IF((s->differences.count = 1, TEXT(the.difference.table, "message_saga")), "ready for 5m");

	/* A failed row excuses only the rows that it holds. */
	GIVEN(rows_fail(), s->oldest_ready_us = US(HOUR), s->oldest_unheld_us = US(5 * MINUTE));
	YES("no failed row ... ready for 5m", .since_ms = 5 * MINUTE);
	HIDDEN_IF("rows-failed", s->oldest_unheld_us = US(5 * MINUTE - 1));
	HIDDEN_IF("no-relay", s->relays.count = 0);
}

static relmq__seen_route route_of_shop;

static void bindings_say(relmq__route_state state)
{
	route_of_shop = (relmq__seen_route){ .exchange = { "shop", 4 }, .routing_key = { "paid", 4 } };
	route_of_shop.route.state = state;
	s->routes.items = &route_of_shop;
	s->routes.count = 1;
}

static void delayed_until(int64_t ms_ago)
{
	relay_reports("{'delayed':[{'exchange':'shop','routing_key':'paid','rows':5,'due_us':%lld}]}",
	    (long long) AGO_US(ms_ago));
}

RULE(delayed_unbound, "shop/paid")
{
	GIVEN(delayed_until(-HOUR));
	YES_IF((bindings_say(RELMQ__ROUTE_UNBOUND)),
	    "shop/paid reach no queue: 5 row(s) with x-delay ... next_retry_at",
	    .command = "rabbitmqctl list_bindings --vhost /", .flow = MOVES);
	YES_IF((bindings_say(RELMQ__ROUTE_UNBOUND), delayed_until(limits->window_ms - 1)), "5 row(s) with x-delay");
	NO_IF(bindings_say(RELMQ__ROUTE_UNBOUND), delayed_until(limits->window_ms));
	NO_IF(bindings_say(RELMQ__ROUTE_BOUND));
	NO_IF(bindings_say(RELMQ__ROUTE_BY_CONTENT));
	NOT_KNOWN_IF("management_url", 0);
	NOT_KNOWN_IF(IS_READ_ONLY, read_only());
}
