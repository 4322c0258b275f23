/* dlx/table/api.c - the functions of relmq/dlx.h, on top of the walk over a queue or, without a broker, over rows. */
#include <relmq/dlx.h>

#include <limits.h>
#include <stdatomic.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/log.h"
#include "base/opts.h"
#include "dlx/parking/resend.h"
#include "dlx/table/parked_rows.h"
#include "program/sigpipe.h"
#include "settings/uri.h"

struct relmq_dlx {
	relmq__settings settings;
	atomic_bool stop;
};

struct relmq_parked {
	relmq__msg *msg;
	const relmq__parked *what;
};

static relmq_code open_dlx(relmq_dlx **out, const relmq_dlx_opts *opts, relmq__error *err)
{
	relmq_dlx_opts o;
	if (out == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "out is NULL");
	*out = NULL;

	relmq_code code = relmq__opts_read(&o, sizeof(o), opts, "RELMQ_DLX_OPTS_INIT", err);
	if (code != RELMQ_OK)
		return code;

	relmq_dlx *x = calloc(1, sizeof(*x));
	if (x == NULL)
		return relmq__fail_nomem(err);

	code = relmq__uri_configure(&x->settings, o.config_file, o.config, o.amqp_uri, o.mysql_dsn, err);
	if (code != RELMQ_OK) {
		relmq_dlx_close(x);
		return code;
	}

	x->settings.rabbitmq.heartbeat_ms = 0; /* no thread sends heartbeats while `fn` runs */
	*out = x;
	return RELMQ_OK;
}

relmq_code relmq_dlx_open(relmq_dlx **out, const relmq_dlx_opts *opts, relmq_error *err)
{
	relmq__error failure = {};
	return relmq__error_return(open_dlx(out, opts, &failure), &failure, err);
}

void relmq_dlx_close(relmq_dlx *x)
{
	if (x == NULL)
		return;
	relmq__settings_free(&x->settings);
	free(x);
}

void relmq_dlx_stop(relmq_dlx *x)
{
	atomic_store(&x->stop, true);
}

/* --- the walk -------------------------------------------------------------------------------- */

typedef struct asking {
	relmq_dlx *x;
	relmq_parked_fn fn;
	void *arg;
	uint64_t asked;
	volatile sig_atomic_t stop; /* a copy of x->stop in the type that the walk reads */
	relmq__sigpipe sigpipe;     /* held during the walk, except while `fn` runs */
} asking;

static void copy_stop(void *arg)
{
	asking *a = arg;
	a->stop = atomic_load(&a->x->stop);
}

static relmq__decision ask(void *arg, relmq__msg *msg, const relmq__parked *what)
{
	asking *a = arg;
	const relmq_parked m = { msg, what };
	copy_stop(a);
	if (a->stop)
		return RELMQ__ENOUGH;

	a->asked++;
	relmq__sigpipe_release(&a->sigpipe);
	relmq_fate fate = a->fn(&m, a->arg);
	relmq__sigpipe_hold(&a->sigpipe);

	switch (fate) {
	case RELMQ_REPLAY:
		return RELMQ__REPLAY;
	case RELMQ_DROP:
		return RELMQ__DROP;
	case RELMQ_ENOUGH:
		return RELMQ__ENOUGH;
	case RELMQ_KEEP:
	default:
		return RELMQ__KEEP;
	}
}

static void write_counts(const relmq__walk *w, uint64_t asked, relmq_dlx_counts *counts)
{
	const relmq_dlx_counts all = { sizeof(all), w->there, asked, w->replayed, w->dropped, w->refused };
	if (counts != NULL)
		relmq__opts_answer(counts, &all, sizeof(all));
}

static relmq_code walk(const relmq__settings *s, relmq__walk *w, relmq__error *err)
{
	relmq__parked_rows rows = { s, .changes = true };
	if (s->broker != RELMQ__BROKER_NONE)
		return relmq__walk_run(w, err);

	relmq_code code = relmq__parked_rows_open(&rows, err);
	if (code == RELMQ_OK)
		code = relmq__resend_check(s, &rows.db, err);
	if (code == RELMQ_OK)
		code = relmq__parked_rows_walk(&rows, w, err);

	if (code == RELMQ_OK && w->there == 0 && s->dlx.queue_count > 0 && relmq__settings_dlx(s, w->queue) == NULL)
		LOG_WARN(
		    "dlx", "queue %s has nothing parked, and is not in the configuration: check its name", w->queue);

	relmq__parked_rows_close(&rows);
	return code;
}

static relmq_code each_parked(
    relmq_dlx *x, const char *queue, relmq_parked_fn fn, void *arg, relmq_dlx_counts *counts, relmq__error *err)
{
	asking a = { .x = x, .fn = fn, .arg = arg };
	relmq__walk w = { .settings = &x->settings.rabbitmq,
		.queue = queue,
		.decide = ask,
		.meanwhile = copy_stop,
		.arg = &a,
		.stop = &a.stop };
	if (queue == NULL || queue[0] == '\0' || fn == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "a work queue and a function are required");

	relmq__sigpipe_hold(&a.sigpipe);
	relmq_code code = atomic_load(&x->stop) ? RELMQ_OK : walk(&x->settings, &w, err);
	relmq__sigpipe_release(&a.sigpipe);

	write_counts(&w, a.asked, counts);
	return code;
}

relmq_code relmq_dlx_each(
    relmq_dlx *x, const char *queue, relmq_parked_fn fn, void *arg, relmq_dlx_counts *counts, relmq_error *err)
{
	relmq__error failure = {};
	return relmq__error_return(each_parked(x, queue, fn, arg, counts, &failure), &failure, err);
}

/* --- a message ------------------------------------------------------------------------------- */

const char *relmq_parked_id(const relmq_parked *m)
{
	return m->what->id;
}

const char *relmq_parked_key(const relmq_parked *m)
{
	return m->what->key;
}

const char *relmq_parked_type(const relmq_parked *m)
{
	return m->what->type;
}

const char *relmq_parked_reason(const relmq_parked *m)
{
	return m->what->reason;
}

const char *relmq_parked_queue(const relmq_parked *m)
{
	return m->what->queue;
}

const char *relmq_parked_exchange(const relmq_parked *m)
{
	return m->what->exchange;
}

const char *relmq_parked_routing_key(const relmq_parked *m)
{
	return m->what->routing_key;
}

unsigned relmq_parked_attempts(const relmq_parked *m)
{
	int64_t n = m->what->attempts;
	if (n < 1)
		return 1;
	return n > UINT_MAX ? UINT_MAX : (unsigned) n;
}

int64_t relmq_parked_age_s(const relmq_parked *m)
{
	return m->what->age_s;
}

const void *relmq_parked_body(const relmq_parked *m, size_t *len)
{
	*len = m->msg->body.len;
	return m->msg->body.bytes != NULL ? m->msg->body.bytes : "";
}

const char *relmq_parked_header(const relmq_parked *m, const char *name)
{
	return relmq__msg_header_text(m->msg, name);
}
