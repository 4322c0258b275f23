/* admin/health/rules/outbox.c - the rules about relays and the rows of the outbox. */
#include <string.h>

#include "admin/health/inspect/no_route.h"
#include "admin/health/rules/rule.h"
#include "base/cell.h"
#include "base/fit.h"
#include "records/routes/routes.h"

enum { DESTINATION_SIZE = 512 };

static const char no_report[] = "a relay has not reported this: it has just started, or is of an older version";

void relmq__find_no_relay(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	if (!relmq__evaluation_knows(e, &s->relays.part) || s->relays.count > 0)
		return;

	if (s->relays.expired_us > s->clock_us)
		relmq__evaluation_yes(
		    e, 0, "nobody renews the last relay's lease, and the database's clock has gone back since");
	else if (s->relays.expired_us > 0)
		relmq__evaluation_yes(e, s->relays.expired_us, "the last relay died or lost the database");
	else if (s->oldest_ready_us >= 0)
		relmq__evaluation_yes(e, s->clock_us - s->oldest_ready_us, "rows wait in the outbox");
}

void relmq__find_clock_behind(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	if (!relmq__evaluation_knows(e, &s->relays.part) || s->relays.unrenewed_shards == 0 || s->oldest_ready_us < 0)
		return;
	relmq__evaluation_yes(e, 0,
	    "rows wait, and the leases of %lld of %d shards, which no relay renews, end only in %s",
	    (long long) s->relays.unrenewed_shards, RELMQ__SHARDS,
	    relmq__age_of(s->relays.unrenewed_us / 1'000'000).text);
}

static void find_relays_with(relmq__evaluation *e, const char *gauge, int64_t bad)
{
	const relmq__seen_relays *relays = &e->snapshot->relays;
	if (!relmq__evaluation_knows(e, &relays->part))
		return;

	for (size_t i = 0; i < relays->count; i++) {
		const relmq__seen_relay *relay = &relays->items[i];
		int64_t value = relmq__seen_relay_number(relay, "stats", gauge);

		e->subject = relay->owner.text;
		if (value < 0)
			relmq__evaluation_not_known(e, no_report);
		else if (value == bad && relay->shards > 0)
			relmq__evaluation_yes(e, 0, "the rows of %lld of %d shards are not sent",
			    (long long) relay->shards, RELMQ__SHARDS);
	}
}

void relmq__find_relay_no_broker(relmq__evaluation *e)
{
	find_relays_with(e, "broker_up", 0);
}

void relmq__find_relay_makes_way(relmq__evaluation *e)
{
	const relmq__seen_relays *relays = &e->snapshot->relays;
	if (!relmq__evaluation_knows(e, &relays->part))
		return;

	for (const relmq__seen_relay *r = relays->items; r < relays->items + relays->count; r++) {
		e->subject = r->owner.text;
		if (json_is_true(json_object_get(r->report, "makes_way")) && r->shards == 0)
			relmq__evaluation_yes(e, 0, "it has left its shards to the other relays");
	}
}

void relmq__find_relay_blocked(relmq__evaluation *e)
{
	find_relays_with(e, "blocked", 1);
}

void relmq__find_relay_fails(relmq__evaluation *e)
{
	const relmq__seen_relays *relays = &e->snapshot->relays;
	if (!relmq__evaluation_knows(e, &relays->part))
		return;

	for (const relmq__seen_relay *r = relays->items; r < relays->items + relays->count; r++) {
		const json_t *failing = json_object_get(r->report, "failing");
		const char *job = json_string_value(json_object_get(failing, "job"));
		const char *error = json_string_value(json_object_get(failing, "error"));
		if (job == NULL || error == NULL)
			continue;

		int64_t at_us = json_integer_value(json_object_get(r->report, "at_us"));
		int64_t for_ms = json_integer_value(json_object_get(failing, "for_ms"));
		e->subject = r->owner.text;
		relmq__evaluation_yes(e, at_us > 0 ? at_us - for_ms * 1000 : 0, "it fails at %s: %s", job, error);
	}
}

/* Appends how many keys and rows wait behind the destination's rows: all of a paused one, or else its failed ones. */
static void add_held_up(const relmq__evaluation *e, const relmq__no_route *n, relmq__buf *text)
{
	const relmq__seen_rows *all = &e->snapshot->holders;
	const relmq__seen_destination *example = NULL;
	bool paused = e->rule->find == relmq__find_destination_paused;
	long long keys = 0, rows = 0;

	for (const relmq__seen_destination *d = all->items; d < all->items + all->count; d++) {
		if (strcmp(d->exchange.text, n->exchange) != 0 || !(paused || d->failed) ||
		    (n->routing_key != NULL && strcmp(d->routing_key.text, n->routing_key) != 0))
			continue;
		keys += d->keys;
		rows += d->rows;
		example = d->waiter > 0 ? d : example;
	}

	if (example != NULL || (paused && rows > 0))
		relmq__buf_addf(text, "; that holds up %s%lld key%s and %lld row%s", all->capped ? "at least " : "",
		    keys, keys == 1 ? "" : "s", rows, rows == 1 ? "" : "s");
	if (example != NULL)
		relmq__buf_addf(text, ", such as row %lld behind row %lld", (long long) example->waiter,
		    (long long) example->holder);
}

static bool any_has_delay(const relmq__seen_rows *rows, const char *exchange, const char *routing_key)
{
	for (size_t i = 0; i < rows->count; i++) {
		const relmq__seen_destination *d = &rows->items[i];
		bool is_meant = routing_key == NULL || strcmp(d->routing_key.text, routing_key) == 0;
		if (d->has_delay && is_meant && strcmp(d->exchange.text, exchange) == 0)
			return true;
	}
	return false;
}

/* A NULL `routing_key` means the whole exchange. If the destination does not exist, the command that helps stands in
 * the sentence: scripts may run the problem's own command, which only lists the rows. */
/* `routing_key` NULL: any. */
static void name_a_row(
    relmq__evaluation *e, const relmq__seen_rows *rows, const char *exchange, const char *routing_key)
{
	for (size_t i = 0; i < rows->count; i++) {
		const relmq__seen_destination *d = &rows->items[i];
		bool has_key = routing_key == NULL || strcmp(d->routing_key.text, routing_key) == 0;
		if (has_key && strcmp(d->exchange.text, exchange) == 0) {
			relmq__evaluation_example(e, d->msg_id.text, d->msg_id.len);
			return;
		}
	}
}

static void say_destination(
    relmq__evaluation *e, const char *exchange, const char *routing_key, int64_t since_us, const char *details)
{
	const relmq__snapshot *s = e->snapshot;
	char subject[DESTINATION_SIZE];
	relmq__buf text = { 0 }, filters = { 0 }, command = { 0 };
	relmq__no_route n = { s->settings, &s->rows, &s->bindings, exchange, routing_key, details,
		.abandoned = e->rule->find == relmq__find_rows_abandoned,
		.route = relmq__snapshot_route(s, exchange, routing_key) };
	n.has_delay = any_has_delay(n.abandoned ? &s->abandoned : &s->failed, exchange, routing_key);
	name_a_row(e, n.abandoned ? &s->abandoned : &s->failed, exchange, routing_key);

	if (n.abandoned && relmq__no_route_may_be_delivered(&n))
		relmq__evaluation_advise(e, "relmq outbox list --status abandoned");

	(void) snprintf(subject, sizeof(subject), "%s%s%s", exchange, exchange[0] != '\0' ? "/" : "",
	    routing_key != NULL ? routing_key : "*");
	relmq__destination_filters(&e->command, exchange, routing_key);

	relmq__sentence_add(&text, "%.*s", (int) relmq__no_route_lead(details), details);
	if (!n.abandoned)
		add_held_up(e, &n, &text);

	if (relmq__is_no_route(details)) {
		relmq__destination_filters(&filters, exchange, routing_key);
		n.filters = filters.failed ? "" : filters.data;
		relmq__buf_adds(&text, "; ");
		relmq__no_route_explain(&n, &text, &command);
	}
	if (command.len > 0)
		relmq__buf_addf(&text, " (`%s`)", command.data);

	e->failed = e->failed || text.failed || filters.failed || command.failed;
	e->subject = subject;
	relmq__evaluation_yes(e, since_us, RELMQ__OWN, text.failed ? "" : text.data);
	e->subject = "";

	relmq__buf_free(&text);
	relmq__buf_free(&filters);
	relmq__buf_free(&command);
}

static void check_breakers(relmq__evaluation *e, const relmq__seen_relay *relay)
{
	const json_t *breakers = json_object_get(relay->report, "breakers");
	int64_t at_us = json_integer_value(json_object_get(relay->report, "at_us"));

	if (breakers == NULL)
		relmq__evaluation_not_known(e, no_report);
	else if (relmq__seen_relay_number(relay, "stats", "breakers_open") > (int64_t) json_array_size(breakers))
		relmq__evaluation_not_known(e, "a relay has paused more destinations than its report names");

	for (size_t i = 0; i < json_array_size(breakers); i++) {
		const json_t *b = json_array_get(breakers, i);
		const char *exchange = json_string_value(json_object_get(b, "exchange"));
		const char *reason = json_string_value(json_object_get(b, "reason"));
		int64_t open_ms = json_integer_value(json_object_get(b, "open_ms"));
		if (exchange != NULL && reason != NULL)
			say_destination(e, exchange, json_string_value(json_object_get(b, "routing_key")),
			    at_us > 0 ? at_us - open_ms * 1000 : 0, reason);
	}
}

void relmq__find_destination_paused(relmq__evaluation *e)
{
	const relmq__seen_relays *relays = &e->snapshot->relays;
	if (relmq__evaluation_knows(e, &relays->part))
		for (size_t i = 0; i < relays->count; i++)
			check_breakers(e, &relays->items[i]);
}

static void find_rows(relmq__evaluation *e, const relmq__seen_rows *rows)
{
	if (!relmq__evaluation_knows(e, &rows->part))
		return;

	if (rows->capped)
		relmq__evaluation_not_known(e, "only the destinations of the first 1000 rows are named, 20 at most");

	for (size_t i = 0; i < rows->count; i++) {
		const relmq__seen_destination *d = &rows->items[i];
		char details[sizeof(d->reason) + 64];
		(void) relmq__fit_text(details, sizeof(details), "%s%lld row%s%s%s", rows->capped ? "at least " : "",
		    (long long) d->rows, d->rows == 1 ? "" : "s", d->reason[0] != '\0' ? ", " : "", d->reason);
		say_destination(e, d->exchange.text, d->routing_key.text, d->since_us, details);
	}
}

void relmq__find_rows_failed(relmq__evaluation *e)
{
	find_rows(e, &e->snapshot->failed);
}

void relmq__find_rows_abandoned(relmq__evaluation *e)
{
	find_rows(e, &e->snapshot->abandoned);
}

static void check_delayed(relmq__evaluation *e, const json_t *delayed)
{
	const relmq__snapshot *s = e->snapshot;
	const char *exchange = json_string_value(json_object_get(delayed, "exchange"));
	const char *routing_key = json_string_value(json_object_get(delayed, "routing_key"));
	char subject[DESTINATION_SIZE];
	if (exchange == NULL || routing_key == NULL)
		return;

	int64_t due_us = json_integer_value(json_object_get(delayed, "due_us"));
	relmq__subscription wanted = relmq__subscription_of(
	    s->settings, &s->bindings, false, amqp_cstring_bytes(exchange), amqp_cstring_bytes(routing_key));
	if (s->clock_us - due_us >= e->limits->window_ms * 1000 || wanted.then == RELMQ__UNROUTABLE_DROP)
		return;

	(void) snprintf(subject, sizeof(subject), "%s/%s", exchange, routing_key);
	e->subject = subject;

	const relmq__broker_route *route = relmq__snapshot_route(s, exchange, routing_key);
	if (route == NULL || route->state == RELMQ__ROUTE_NOT_KNOWN)
		relmq__evaluation_not_known(e, "only rabbitmq.management_url shows whether a queue is bound");
	else if (route->state == RELMQ__ROUTE_UNBOUND)
		relmq__evaluation_yes(e, 0,
		    "%lld row(s) with x-delay were sent, and no binding of the broker matches, so each is dropped"
		    " when it is "
		    "due: bind a queue; with next_retry_at in place of x-delay, such rows stay in the outbox",
		    (long long) json_integer_value(json_object_get(delayed, "rows")));
	e->subject = "";
}

void relmq__find_delayed_unbound(relmq__evaluation *e)
{
	const relmq__seen_relays *relays = &e->snapshot->relays;
	if (!relmq__evaluation_knows(e, &relays->part))
		return;

	for (const relmq__seen_relay *r = relays->items; r < relays->items + relays->count; r++) {
		const json_t *all = json_object_get(r->report, "delayed");
		for (size_t i = 0; i < json_array_size(all); i++)
			check_delayed(e, json_array_get(all, i));
	}
}

/* A relay whose report lacks overtaken_at_us is of an older version, which lets no row overtake. */
void relmq__find_rows_overtaken(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	if (!relmq__evaluation_knows(e, &s->relays.part))
		return;

	for (const relmq__seen_relay *r = s->relays.items; r < s->relays.items + s->relays.count; r++) {
		int64_t at_us = json_integer_value(json_object_get(r->report, "overtaken_at_us"));
		if (at_us <= 0 || s->clock_us - at_us >= e->limits->window_ms * 1000)
			continue;

		relmq__age age = relmq__age_of(s->clock_us > at_us ? (s->clock_us - at_us) / 1'000'000 : 0);
		e->subject = r->owner.text;
		relmq__evaluation_yes(e, 0, "%lld so far, the last %s ago; its log names each message as \"overtaken\"",
		    (long long) relmq__seen_relay_number(r, "stats", "overtaken"), age.text);
	}
}

void relmq__find_rows_locked(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	if (!relmq__evaluation_knows(e, &s->relays.part))
		return;

	for (size_t i = 0; i < s->relays.count; i++) {
		const relmq__seen_relay *relay = &s->relays.items[i];
		int64_t rows = relmq__seen_relay_number(relay, "locked", "rows");
		if (rows < 0) {
			relmq__evaluation_not_known(e, no_report);
		} else if (s->locked_id > 0 && relmq__seen_relay_number(relay, "locked", "id") == s->locked_id) {
			relmq__evaluation_advise_sql(e, s->lock_holder.statement);
			relmq__evaluation_yes(e,
			    s->clock_us - relmq__seen_relay_number(relay, "locked", "oldest_ms") * 1000,
			    "%lld at relay %s, such as row %lld; " RELMQ__OWN, (long long) rows, relay->owner.text,
			    (long long) s->locked_id, s->lock_holder.text);
		}
	}
}

/* A row that fails at every attempt is never ready for long, so its age counts from its first refusal. */
void relmq__find_rows_old(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	int64_t oldest_us = s->oldest_ready_us;

	for (size_t i = 0; s->failed.part.known && i < s->failed.count; i++)
		if (s->clock_us - s->failed.items[i].since_us > oldest_us)
			oldest_us = s->clock_us - s->failed.items[i].since_us;

	if (!relmq__evaluation_knows(e, &s->tables) || oldest_us < e->limits->rows_old_ms * 1000)
		return;

	e->only_standstills = s->oldest_unheld_us >= e->limits->rows_old_ms * 1000;
	int64_t age_us = e->only_standstills ? s->oldest_unheld_us : oldest_us;
	relmq__evaluation_yes(e, s->clock_us - age_us, "the oldest %shas been ready for %s",
	    e->only_standstills ? "that no failed row, locked row or paused destination holds " : "",
	    relmq__age_of(age_us / 1'000'000).text);
}
