/* consumer/handlers/saga/coordinator.h - the coordinator: the handler of a saga's queue. */
#ifndef RELMQ_CONSUMER_HANDLERS_SAGA_COORDINATOR_H
#define RELMQ_CONSUMER_HANDLERS_SAGA_COORDINATOR_H

#include "consumer/queue/handler.h"

/** `kind` must outlive the handler. No saga times out for a queue that is paused by hand.
 *  No I/O. RELMQ_ENOMEM. */
[[nodiscard]] relmq_code relmq__handler_saga_open(
    relmq__handler **out, const relmq__saga_settings *kind, relmq__error *err);

#endif
