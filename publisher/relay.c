/* publisher/relay.c - starts and stops the threads, for the daemon and for the C API of relmq/publisher.h. */
#include "publisher/relay.h"

#include <relmq/publisher.h>
#include <stdlib.h>

#include "base/error.h"
#include "base/log.h"
#include "base/opts.h"
#include "base/thread.h"
#include "program/sigpipe.h"
#include "settings/uri.h"

static void log_totals(relmq__relay *r)
{
	relmq_publisher_stats s;
	relmq__stats_read(&r->stats, &s);
	LOG_INFO("relay", "stopped: %llu read, %llu confirmed, %llu refused, %llu abandoned, %llu in doubt",
	    (unsigned long long) s.read, (unsigned long long) s.confirmed,
	    (unsigned long long) (s.refused_nack + s.refused_returned + s.refused_channel + s.refused_local),
	    (unsigned long long) s.abandoned, (unsigned long long) s.in_doubt);
}

static relmq_code run_wire_and_store(relmq__relay *r, bool without_broker, relmq__error *err)
{
	pthread_t wire;

	relmq__lease_init(&r->lease, r->settings->publisher.lease_ms);
	r->lease.without_broker = without_broker;
	r->lease.settings = r->settings;
	r->lease.vhost = r->settings->broker != RELMQ__BROKER_NONE ? r->settings->rabbitmq.vhost : NULL;

	atomic_store(&r->wire_quit, false);
	if (relmq__thread_start_masked(
	        &wire, "wire", r->lease.without_broker ? relmq__table_wire_main : relmq__wire_main, r) != 0)
		return relmq__fail_nomem(err);

	relmq__sigpipe sigpipe;
	relmq__sigpipe_hold(&sigpipe); /* for the calling thread, which is the store thread */
	relmq_code code = relmq__store_run(r, wire, err);
	relmq__sigpipe_release(&sigpipe);
	return code;
}

static relmq_code run_with_reader(relmq__relay *r, relmq__error *err)
{
	pthread_t reader;

	r->reader = (relmq__reader){ .settings = r->settings, .stop = &r->stop, .wake = relmq__queue_new(0) };
	if (r->reader.wake == NULL ||
	    relmq__thread_start_masked(&reader, "reader", relmq__reader_main, &r->reader) != 0)
		return relmq__fail_nomem(err);

	relmq_code code = run_wire_and_store(r, r->settings->broker == RELMQ__BROKER_NONE, err);
	while (r->lease.turns)
		code = run_wire_and_store(r, !r->lease.without_broker, err);
	log_totals(r);

	atomic_store(&r->stop, true);
	relmq__queue_wake(r->reader.wake);
	(void) pthread_join(reader, NULL);
	return code;
}

relmq_code relmq__relay_run(relmq__relay *r, const relmq__settings *settings, relmq__error *err)
{
	pthread_t doorbell;
	size_t room = (size_t) settings->publisher.window * RELMQ__WINDOWS_MAX;

	r->settings = settings;
	relmq__stats_init(&r->stats);

	r->to_wire = relmq__queue_new(room);
	r->to_store = relmq__queue_new(2 * room); /* room for each row's outcome, and for as much other news */
	atomic_store(&r->to_wake, r->to_store);
	r->doorbell = (relmq__doorbell){ &settings->mysql, "message_outbox", r->to_store, .socket = -1 };
	if (r->to_wire == NULL || r->to_store == NULL)
		return relmq__fail_nomem(err);

	if (!settings->publisher.doorbell)
		return run_with_reader(r, err);

	r->doorbell.wake = relmq__queue_new(0);
	if (r->doorbell.wake == NULL ||
	    relmq__thread_start_masked(&doorbell, "doorbell", relmq__doorbell_main, &r->doorbell) != 0)
		return relmq__fail_nomem(err);

	relmq_code code = run_with_reader(r, err);
	relmq__doorbell_move(&r->doorbell, SIZE_MAX);
	(void) pthread_join(doorbell, NULL);
	return code;
}

void relmq__relay_stop(relmq__relay *r)
{
	atomic_store(&r->stop, true);
	relmq__queue *queue = atomic_load(&r->to_wake);
	if (queue != NULL) /* NULL: the relay has not begun to run, and will check `stop` before it sleeps */
		relmq__queue_wake(queue);
}

void relmq__relay_free(relmq__relay *r)
{
	relmq__queue_free(r->to_wire);
	relmq__queue_free(r->to_store);
	relmq__queue_free(r->doorbell.wake);
	relmq__queue_free(r->reader.wake);
	r->to_wire = r->to_store = r->doorbell.wake = r->reader.wake = NULL;
}

/* --- the C API ---------------------------------------------------------------------------- */

struct relmq_publisher {
	relmq__settings settings;
	relmq__relay relay;
	atomic_bool ran;
};

static relmq_code open_publisher(relmq_publisher **out, const relmq_publisher_opts *opts, relmq__error *err)
{
	relmq_publisher_opts o;

	if (out == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "out is NULL");
	*out = NULL;

	relmq_code code = relmq__opts_read(&o, sizeof(o), opts, "RELMQ_PUBLISHER_OPTS_INIT", err);
	if (code != RELMQ_OK)
		return code;

	relmq_publisher *p = calloc(1, sizeof(*p));
	if (p == NULL)
		return relmq__fail_nomem(err);
	relmq__stats_init(&p->relay.stats);

	code = relmq__uri_configure(&p->settings, o.config_file, o.config, o.amqp_uri, o.mysql_dsn, err);
	if (code == RELMQ_OK)
		*out = p;
	else
		relmq_publisher_close(p);
	return code;
}

relmq_code relmq_publisher_open(relmq_publisher **out, const relmq_publisher_opts *opts, relmq_error *err)
{
	relmq__error failure = {};
	return relmq__error_return(open_publisher(out, opts, &failure), &failure, err);
}

relmq_code relmq_publisher_run(relmq_publisher *p, relmq_error *err)
{
	relmq__error failure = {};
	relmq_code code = atomic_exchange(&p->ran, true)
	    ? relmq__fail(&failure, RELMQ_ECLOSED, 0, "the relay has run: open another")
	    : relmq__relay_run(&p->relay, &p->settings, &failure);
	return relmq__error_return(code, &failure, err);
}

void relmq_publisher_stop(relmq_publisher *p)
{
	relmq__relay_stop(&p->relay);
}

void relmq_publisher_stats_get(const relmq_publisher *p, relmq_publisher_stats *stats)
{
	relmq_publisher_stats all;
	relmq__stats_read(&p->relay.stats, &all);
	relmq__opts_answer(stats, &all, sizeof(all));
}

void relmq_publisher_close(relmq_publisher *p)
{
	if (p == NULL)
		return;
	relmq__relay_free(&p->relay);
	relmq__settings_free(&p->settings);
	free(p);
}
