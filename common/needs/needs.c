/* needs/needs.c - tells from a configuration which features it uses. */
#include "needs/needs.h"

#include <stddef.h>

const char *relmq__needer_name(relmq__needer program)
{
	switch (program) {
	case RELMQ__FOR_RELAY:
		return "relay";
	case RELMQ__FOR_CONSUMER:
		return "consumer";
	case RELMQ__FOR_SERVE:
		return "serve";
	default:
		return "admin";
	}
}

static bool has_bindings(const relmq__consumer_settings *c)
{
	for (size_t i = 0; i < c->queue_count; i++)
		if (c->queues[i].binding_count > 0)
			return true;
	return false;
}

bool relmq__feature_is_used(relmq__feature feature, const relmq__settings *s)
{
	switch (feature) {
	case RELMQ__WITHOUT_BROKER:
		return s->broker == RELMQ__BROKER_NONE;
	case RELMQ__WITH_BINDINGS:
		return has_bindings(&s->consumer);
	case RELMQ__WITH_SAGAS:
		return s->saga_count > 0;
	case RELMQ__WITH_AUDIT:
		return s->audit;
	case RELMQ__WITH_ACTIONS:
		return s->serve.actions;
	case RELMQ__WITH_ACTIONS_WITHOUT_BROKER:
		return s->serve.actions && s->broker == RELMQ__BROKER_NONE;
	default:
		return true;
	}
}

const char *relmq__feature_name(relmq__feature feature)
{
	static const char *const names[RELMQ__FEATURES] = {
		[RELMQ__WITHOUT_BROKER] = "`\"broker\": \"none\"`",
		[RELMQ__WITH_BINDINGS] = "`bindings`",
		[RELMQ__WITH_SAGAS] = "`sagas`",
		[RELMQ__WITH_AUDIT] = "`audit`",
		[RELMQ__WITH_ACTIONS] = "`serve.actions`",
		[RELMQ__WITH_ACTIONS_WITHOUT_BROKER] = "`serve.actions`, and no broker",
	};
	return names[feature];
}
