/* admin/health/inspect/returned.c - asks the broker's bindings about each destination whose messages it has returned:
 * those of refused rows, of paused destinations, and of messages that a relay has counted as delayed. */
#include "admin/health/inspect/no_route.h"
#include "admin/health/inspect/parts.h"
#include "http/management.h"

static void set_name(relmq__name *name, const char *text)
{
	(void) snprintf(name->text, sizeof(name->text), "%s", text);
	name->len = strlen(name->text);
}

/* The default exchange has no bindings. */
static void ask(relmq__snapshot *s, relmq__management *api, const char *exchange, const char *routing_key)
{
	if (exchange[0] == '\0' || s->routes.count == RELMQ__ROUTES_MAX)
		return;
	if (relmq__snapshot_route(s, exchange, routing_key) != NULL)
		return;

	relmq__seen_route *seen = &s->routes.items[s->routes.count++];
	set_name(&seen->exchange, exchange);
	set_name(&seen->routing_key, routing_key != NULL ? routing_key : "");
	seen->any_key = routing_key == NULL;
	seen->route = relmq__broker_route_ask(api, exchange, routing_key);
}

static void ask_for_rows(relmq__snapshot *s, relmq__management *api, const relmq__seen_rows *rows)
{
	for (size_t i = 0; i < rows->count; i++) {
		const relmq__seen_destination *d = &rows->items[i];
		if (relmq__is_no_route(d->reason))
			ask(s, api, d->exchange.text, d->routing_key.text);
	}
}

static void ask_for_relay(relmq__snapshot *s, relmq__management *api, const relmq__seen_relay *relay)
{
	const json_t *paused = json_object_get(relay->report, "breakers");
	const json_t *delayed = json_object_get(relay->report, "delayed");

	for (size_t i = 0; i < json_array_size(paused); i++) {
		const json_t *d = json_array_get(paused, i);
		if (relmq__is_no_route(relmq__member_text(d, "reason")))
			ask(s, api, relmq__member_text(d, "exchange"),
			    json_string_value(json_object_get(d, "routing_key")));
	}

	for (size_t i = 0; i < json_array_size(delayed); i++) {
		const json_t *d = json_array_get(delayed, i);
		ask(s, api, relmq__member_text(d, "exchange"), relmq__member_text(d, "routing_key"));
	}
}

bool relmq__inspect_routes(relmq__snapshot *s)
{
	const relmq__rabbitmq_settings *broker = &s->settings->rabbitmq;
	relmq__management api;

	if (relmq__without_broker(s) || !s->broker.known || broker->management_url[0] == '\0')
		return true;

	s->routes.items = calloc(RELMQ__ROUTES_MAX, sizeof(*s->routes.items));
	if (s->routes.items == NULL)
		return false;

	relmq__management_open(&api, broker, relmq__now_ms() + broker->connect_timeout_ms);
	ask_for_rows(s, &api, &s->abandoned);
	ask_for_rows(s, &api, &s->failed);
	for (size_t i = 0; i < s->relays.count; i++)
		ask_for_relay(s, &api, &s->relays.items[i]);
	relmq__management_close(&api);
	return true;
}
