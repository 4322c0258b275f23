/* consumer/handlers/callback.c - calls an application's function, and checks the verdict that comes back. */
#include "consumer/handlers/callback.h"

#include <dlfcn.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/thread.h"
#include "consumer/delivery/delivery.h"
#include "db/client.h"
#include "outbox/parent.h"
#include "program/sigpipe.h"

/* The application's code runs with the application's signal mask, because its child processes and threads inherit that.
 * A SIGPIPE that would end the process stays blocked, because a statement on `tx` can raise it (program/sigpipe.h). */
static void begin_call(const relmq__handler *h, relmq__db *db)
{
	relmq__kept_begin_call(db);
	if (h->signal_mask == NULL)
		return;
	relmq__sigpipe wanted = { .mask = *h->signal_mask };
	if (relmq__sigpipe_is_fatal())
		(void) sigaddset(&wanted.mask, SIGPIPE);
	relmq__sigpipe_release(&wanted);
}

static void end_call(const relmq__handler *h, relmq__db *db, relmq_verdict verdict)
{
	if (h->signal_mask != NULL)
		relmq__thread_block_signals(NULL);
	relmq__kept_end_call(db, verdict == RELMQ_DONE);
}

relmq_verdict relmq__callback_run(relmq__handler *h, relmq_delivery *d, relmq__db *db, relmq__buf *scratch)
{
	const relmq__callback *c = (const relmq__callback *) h;
	(void) scratch;

	relmq__delivery_begin_run(d);
	relmq__outbox_set_parent(relmq_delivery_id(d));
	relmq__outbox_set_trace(d->msg);

	begin_call(h, db);
	relmq_verdict verdict = c->fn(d, db->mysql, c->arg);
	end_call(h, db, verdict);
	relmq__outbox_set_parent(NULL);

	if (verdict != RELMQ_RETRY)
		d->handler.retry_after_ms = d->handler.pause_ms = 0;
	switch (verdict) {
	case RELMQ_DONE:
	case RELMQ_RETRY:
	case RELMQ_REJECT:
		return verdict;
	}
	relmq_delivery_reason(d, "handler returned no verdict");
	return RELMQ_RETRY;
}

relmq_verdict relmq__callback_run_batch(
    relmq__handler *h, relmq_delivery **ds, size_t n, size_t *ran, relmq__db *db, relmq__buf *scratch, int64_t until_ms)
{
	const relmq__callback *c = (const relmq__callback *) h;
	(void) scratch;
	(void) until_ms;
	*ran = n;
	for (size_t i = 0; i < n; i++)
		relmq__delivery_begin_run(ds[i]);

	begin_call(h, db);
	relmq_verdict verdict = c->batch(ds, n, db->mysql, c->arg);
	end_call(h, db, verdict);

	for (size_t i = 0; i < n && verdict != RELMQ_RETRY; i++)
		ds[i]->handler.pause_ms = 0;
	return verdict;
}

static void close_callback(relmq__handler *h)
{
	free(h);
}

relmq_code relmq__handler_callback_open(
    relmq__handler **out, relmq_handler_fn fn, relmq_batch_fn batch, void *arg, relmq__error *err)
{
	static const relmq__handler_ops singly = {
		.run = relmq__callback_run, .close = close_callback, .runs_user_code = true
	};
	static const relmq__handler_ops in_batches = { .run = relmq__callback_run,
		.run_batch = relmq__callback_run_batch,
		.close = close_callback,
		.runs_user_code = true };

	relmq_code code = relmq__client_check_handler(RTLD_DEFAULT, err);
	if (code != RELMQ_OK)
		return code;

	relmq__callback *c = calloc(1, sizeof(*c));
	if (c == NULL)
		return relmq__fail_nomem(err);

	c->base.ops = batch != NULL ? &in_batches : &singly;
	c->fn = fn;
	c->batch = batch;
	c->arg = arg;
	*out = &c->base;
	return RELMQ_OK;
}
