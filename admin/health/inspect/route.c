/* admin/health/inspect/route.c - a search in breadth over the exchanges that a message would pass. */
#include "admin/health/inspect/route.h"

#include <stdio.h>
#include <string.h>

#include "admin/broker/verify/verify.h"
#include "records/routes/routes.h"

enum { EXCHANGES_MAX = 16 };

typedef struct hop {
	char exchange[256];
	bool is_delayed; /* an earlier exchange on the way delays */
} hop;

typedef struct search {
	relmq__management *api;
	const char *routing_key;
	hop hops[EXCHANGES_MAX];
	size_t count;
	relmq__broker_route found;
} search;

/* Of two ways that say as much, one that delays counts: it explains why a message was returned. */
static void note(search *s, relmq__route_state state, bool delays, const char *name)
{
	if (state < s->found.state || (state == s->found.state && !delays))
		return;

	s->found.state = state;
	s->found.delays = delays;
	(void) snprintf(s->found.name, sizeof(s->found.name), "%s", name);
}

static void add_hop(search *s, const char *exchange, bool is_delayed)
{
	for (size_t i = 0; i < s->count; i++) {
		if (strcmp(s->hops[i].exchange, exchange) == 0)
			return;
	}

	if (s->count == EXCHANGES_MAX) {
		note(s, RELMQ__ROUTE_NOT_KNOWN, false, "");
		return;
	}

	hop *added = &s->hops[s->count++];
	added->is_delayed = is_delayed;
	(void) snprintf(added->exchange, sizeof(added->exchange), "%s", exchange);
}

static bool routes_by_key(const char *type)
{
	return strcmp(type, "topic") == 0 || strcmp(type, "direct") == 0 || strcmp(type, "fanout") == 0;
}

static bool matches(const search *s, const char *type, const char *bound_key)
{
	if (s->routing_key == NULL || strcmp(type, "fanout") == 0)
		return true;
	if (strcmp(type, "direct") == 0)
		return strcmp(bound_key, s->routing_key) == 0;
	return relmq__topic_matches(amqp_cstring_bytes(bound_key), amqp_cstring_bytes(s->routing_key));
}

static void follow_bindings(search *s, const hop *at, const relmq__exchange_kind *kind, const json_t *bindings)
{
	bool delays = at->is_delayed || kind->delays;
	bool any_matches = false;

	if (!routes_by_key(kind->routes_as) && json_array_size(bindings) > 0) {
		note(s, RELMQ__ROUTE_BY_CONTENT, delays, at->exchange);
		return;
	}

	for (size_t i = 0; i < json_array_size(bindings); i++) {
		const json_t *binding = json_array_get(bindings, i);
		const char *destination = relmq__member_text(binding, "destination");
		if (!matches(s, kind->routes_as, relmq__member_text(binding, "routing_key")))
			continue;

		any_matches = true;
		if (strcmp(relmq__member_text(binding, "destination_type"), "queue") == 0)
			note(s, RELMQ__ROUTE_BOUND, delays, destination);
		else
			add_hop(s, destination, delays);
	}

	if (!any_matches && kind->alternate[0] != '\0')
		add_hop(s, kind->alternate, delays);
}

/* An exchange's argument counts before its policy. */
static relmq_code find_alternate_in_policy(search *s, relmq__exchange_kind *kind, relmq__error *err)
{
	const relmq__management_request r = { "policies", s->api->broker->vhost, .name = kind->policy };
	json_t *policy = NULL;
	if (kind->alternate[0] != '\0' || kind->policy[0] == '\0')
		return RELMQ_OK;

	relmq_code code = relmq__management_ask(s->api, r, &policy, err);
	(void) snprintf(kind->alternate, sizeof(kind->alternate), "%s",
	    relmq__member_text(json_object_get(policy, "definition"), "alternate-exchange"));
	json_decref(policy);
	return code;
}

static void visit(search *s, const hop *at)
{
	const relmq__management_request r = { "exchanges", s->api->broker->vhost, at->exchange,
		.below = "bindings/source" };
	relmq__error err = {};
	relmq__exchange_kind kind;
	json_t *bindings = NULL;

	relmq_code code = relmq__exchange_kind_ask(s->api, at->exchange, &kind, &err);
	if (code == RELMQ_OK)
		code = find_alternate_in_policy(s, &kind, &err);
	if (code == RELMQ_OK)
		code = relmq__management_ask(s->api, r, &bindings, &err);

	if (json_is_array(bindings))
		follow_bindings(s, at, &kind, bindings);
	else if (code == RELMQ_OK || err.native != RELMQ__HTTP_NOT_FOUND || at == s->hops)
		note(s, RELMQ__ROUTE_NOT_KNOWN, false, ""); /* a wrong management_url answers 404 too */

	json_decref(bindings);
}

relmq__broker_route relmq__broker_route_ask(relmq__management *api, const char *exchange, const char *routing_key)
{
	search s = { .api = api, .routing_key = routing_key };

	add_hop(&s, exchange, false);
	for (size_t i = 0; i < s.count; i++)
		visit(&s, &s.hops[i]);
	return s.found;
}
