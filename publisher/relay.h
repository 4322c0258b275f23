/* publisher/relay.h - the relay: two threads, store and wire, joined by two bounded queues. */
#ifndef RELMQ_PUBLISHER_RELAY_H
#define RELMQ_PUBLISHER_RELAY_H

#include "publisher/context.h"

/** Runs until relmq__relay_stop(). The calling thread becomes the store thread. Fails only for a fatal error (schema
 * missing or newer, or the outbox has a broker and the settings have none), or when draining takes longer than
 * shutdown_timeout. */
[[nodiscard]] relmq_code relmq__relay_run(relmq__relay *r, const relmq__settings *settings, relmq__error *err);
/** Any thread may call this, from before run until free. Async-signal-safe. */
void relmq__relay_stop(relmq__relay *r);
/** Call this after relmq__relay_run() has returned. */
void relmq__relay_free(relmq__relay *r);

#endif
