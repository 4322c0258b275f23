/* consumer/handlers/callback.h - a handler that is a C function. Plugins build on this kind. */
#ifndef RELMQ_HANDLERS_CALLBACK_H
#define RELMQ_HANDLERS_CALLBACK_H

#include "consumer/queue/handler.h"

typedef struct relmq__callback {
	relmq__handler base;
	relmq_handler_fn fn;
	relmq_batch_fn batch; /* NULL: no batch function, and so no run_batch */
	void *arg;
} relmq__callback;

/** The `run` of relmq__handler_ops for a handler that starts with a relmq__callback. */
relmq_verdict relmq__callback_run(relmq__handler *h, relmq_delivery *d, relmq__db *db, relmq__buf *scratch);
/** The `run_batch` of relmq__handler_ops for a handler that starts with a relmq__callback. */
relmq_verdict relmq__callback_run_batch(relmq__handler *h, relmq_delivery **ds, size_t n, size_t *ran, relmq__db *db,
    relmq__buf *scratch, int64_t until_ms);
/** Makes a handler of the C callbacks of relmq/consumer.h. `batch` may be NULL. */
[[nodiscard]] relmq_code relmq__handler_callback_open(
    relmq__handler **out, relmq_handler_fn fn, relmq_batch_fn batch, void *arg, relmq__error *err);

#endif
