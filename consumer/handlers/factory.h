/* consumer/handlers/factory.h - how a program makes the handler that its configuration names. The folder of each kind
 * in settings/handler_kinds.h defines one factory. */
#ifndef RELMQ_CONSUMER_HANDLERS_FACTORY_H
#define RELMQ_CONSUMER_HANDLERS_FACTORY_H

#include "consumer/queue/handler.h"

typedef struct relmq__handler_factory {
	/** Makes the handler. Contacts no server. `s` and its queue `q` are borrowed until the handler is closed.
	 *  RELMQ_ECONFIG. */
	relmq_code (*open)(
	    relmq__handler **out, const relmq__settings *s, const relmq__consumer_queue *q, relmq__error *err);
	/** For --check-config, if `open` would run a user's code. NULL: that check opens and closes the handler
	 *  instead. */
	relmq_code (*check)(const relmq__consumer_queue *q, relmq__error *err);
	bool socket_per_call; /* each call needs a socket, so `concurrency` needs as many open files */
} relmq__handler_factory;

#define X(id, name, external) extern const relmq__handler_factory relmq__##name##_factory;
RELMQ__HANDLER_KINDS(X)
#undef X

static inline const relmq__handler_factory *relmq__handler_factory_of(const relmq__consumer_queue *entry)
{
#define X(id, name, external) &relmq__##name##_factory,
	static const relmq__handler_factory *const by_kind[] = { RELMQ__HANDLER_KINDS(X) };
#undef X
	return by_kind[entry->handler.kind];
}

#endif
