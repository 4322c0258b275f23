/* consumer/worker/run.c - one run of a worker: the checks of its pick, and then a transaction or calls. */
#include <assert.h>

#include "base/clock.h"
#include "consumer/worker/parts.h"

static void run_handler(relmq__worker_context *w)
{
	/* No delivery with an outcome runs again, and none runs that the inbox could not recognise. */
	for (size_t i = 0; i < w->picked_count; i++) {
		assert(w->picked[i]->state == RELMQ__DELIVERY_QUEUED);
		assert(relmq__delivery_id_bytes(w->picked[i]).len > 0);
	}

	if (relmq__handler_is_external(w->transaction.queue->handler))
		relmq__worker_run_external(w, w->picked, w->picked_count);
	else
		relmq__worker_run_transaction(w);
}

/* Gives back what the checks have taken, and keeps what the run has shown. */
static void end_run(relmq__worker_context *w)
{
	relmq__once_end_run(w);
	if (w->run.has_start)
		relmq__breaker_release(&w->transaction.queue->breaker, &w->run.start);

	if (w->run.permitted > 0) {
		relmq__lists_end_run(w);
		relmq__pace_adapt(w);
	}
}

void relmq__worker_run(relmq__worker_context *w, int64_t began_us)
{
	relmq__transaction *t = &w->transaction;
	t->queue = &w->env->queues[w->picked[0]->queue_index];
	t->handler_us = 0;
	t->met_step = false;
	w->run = (relmq__run){ 0 };
	relmq__lists_begin_run(w);

	relmq__checks_cut_pick(w);
	if (w->picked_count > 0)
		run_handler(w);
	end_run(w);

	/* From these times the report estimates what batches would gain. */
	if (t->queue->could_batch && t->handler_us > 0)
		relmq__tally_single_run(t->tally, t->queue->index, relmq__now_us() - began_us, t->handler_us);
}
