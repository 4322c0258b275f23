/* admin/broker/verify/exchange.c - finds out how an exchange routes, and whether that suits a binding. */
#include <stdio.h>
#include <string.h>

#include "admin/broker/verify/verify.h"
#include "base/error.h"
#include "mq/delayed.h"

relmq_code relmq__exchange_kind_ask(
    relmq__management *api, const char *exchange, relmq__exchange_kind *out, relmq__error *err)
{
	json_t *answer = NULL;
	const relmq__management_request r = { "exchanges", api->broker->vhost, exchange,
		.query = "disable_stats=true" };
	relmq_code code = relmq__management_ask(api, r, &answer, err);

	const json_t *arguments = json_object_get(answer, "arguments");
	const char *type = relmq__member_text(answer, "type");
	out->delays = strcmp(type, RELMQ__DELAYED_EXCHANGE_TYPE) == 0;
	if (out->delays)
		type = relmq__member_text(arguments, "x-delayed-type");

	(void) snprintf(out->routes_as, sizeof(out->routes_as), "%s", type);
	(void) snprintf(
	    out->alternate, sizeof(out->alternate), "%s", relmq__member_text(arguments, "alternate-exchange"));
	(void) snprintf(out->policy, sizeof(out->policy), "%s", relmq__member_text(answer, "policy"));
	json_decref(answer);

	if (code == RELMQ_OK && out->routes_as[0] == '\0')
		return relmq__fail(err, RELMQ_EBROKER, 0, "the management API shows no type of exchange %s", exchange);
	return code;
}

const char *relmq__exchange_type_try(relmq__conn *conn, const char *exchange)
{
	static const char *const types[] = { "topic", "direct", "fanout", "headers" };
	relmq__error err = {};

	if (strcmp(exchange, "amq.match") == 0)
		return "headers";

	for (size_t i = 0; i < sizeof(types) / sizeof(types[0]); i++) {
		if (relmq__exchange_is_reserved(exchange)) {
			if (strcmp(exchange + strlen("amq."), types[i]) == 0)
				return types[i];
		} else if (conn != NULL) {
			if (relmq__exchange_declare(conn, exchange, types[i], &err) == RELMQ_OK)
				return types[i];
			if (err.native != AMQP_PRECONDITION_FAILED)
				break;
		}
	}
	return "";
}

void relmq__verify_binding(const relmq__verifier *v, const char *routing_key, const char *type)
{
	bool ignores_key = strcmp(type, "fanout") == 0 || strcmp(type, "headers") == 0;
	bool wants_all = routing_key[0] == '\0' || strcmp(routing_key, "#") == 0;

	if (strcmp(type, "direct") == 0 && relmq__key_is_pattern(routing_key))
		relmq__verifier_found(v, RELMQ__FLAW_OTHER,
		    "a direct exchange knows no patterns: give each routing_key a binding of its own");

	/* Only a warning, because such a binding works, and a released configuration may have one. */
	if (ignores_key && !wants_all)
		relmq__verifier_found(v, RELMQ__FLAW_WARNING,
		    "a %s exchange ignores routing_key, so the queue gets all its events: use a topic exchange, or remove "
		    "routing_key",
		    type);
}
