/* consumer/api/consumer_api.c - the public C API over the engine. */
#include <stdlib.h>
#include <string.h>

#include <relmq/consumer.h>

#include "base/array.h"
#include "base/error.h"
#include "base/log.h"
#include "base/minmax.h"
#include "base/opts.h"
#include "consumer/api/setup.h"
#include "consumer/engine/engine.h"
#include "consumer/handlers/callback.h"
#include "settings/keys.h"
#include "settings/settings.h"
#include "settings/uri.h"

constexpr int64_t shutdown_max_ms = INT64_MAX / 2; /* so that adding the current time cannot overflow */

struct relmq_consumer {
	relmq__settings settings;
	char *tiers, *id_from; /* NULL: the option is not given */
	int64_t max_attempts;  /* 0: the option is not given */
	int64_t batch_max;     /* 0: the option is not given */
	int64_t partitions;    /* 0: the option is not given */
	int consumers;         /* a relmq__consumers; -1: the option is not given */
	size_t configured;     /* how many entries of consumer.queues are from the configuration */
	size_t *entries;       /* for each queue of the engine, its index in consumer.queues */
	relmq__engine engine;
};

static relmq_code read_opts(relmq_consumer_opts *to, const relmq_consumer_opts *from, relmq__error *err)
{
	relmq_code code = relmq__opts_read(to, sizeof(*to), from, "RELMQ_CONSUMER_OPTS_INIT", err);
	if (code == RELMQ_OK && (to->amqp_uri == NULL || to->mysql_dsn == NULL) && to->config_file == NULL &&
	    to->config == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "opts: amqp_uri and mysql_dsn are required");
	return code;
}

static relmq_code copy_texts(relmq_consumer *c, const relmq_consumer_opts *o, relmq__error *err)
{
	relmq__source ignored;
	if (o->retry_tiers != NULL) {
		c->tiers = strdup(o->retry_tiers);
		if (c->tiers == NULL)
			return relmq__fail_nomem(err);
	}

	if (o->id_from == NULL)
		return RELMQ_OK;
	c->id_from = strdup(o->id_from);
	if (c->id_from == NULL)
		return relmq__fail_nomem(err);
	return relmq__identity_parse(&ignored, c->id_from, err);
}

static relmq_code read_partitions(relmq_consumer *c, unsigned count, relmq__error *err)
{
	c->partitions = count;
	if (count <= RELMQ__PARTITIONS_MAX)
		return RELMQ_OK;
	return relmq__fail(
	    err, RELMQ_EINVAL, 0, "opts: partitions must be 1 to %d, is %u", RELMQ__PARTITIONS_MAX, count);
}

static relmq_code read_consumers(relmq_consumer *c, const char *choice, relmq__error *err)
{
	c->consumers = -1;
	if (choice == NULL)
		return RELMQ_OK;
	if (strcmp(choice, "one") != 0 && strcmp(choice, "all") != 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "opts: consumers must be \"one\" or \"all\"");
	c->consumers = strcmp(choice, "all") == 0 ? RELMQ__CONSUMERS_ALL : RELMQ__CONSUMERS_ONE;
	return RELMQ_OK;
}

static int64_t clamp_option(const char *name, int64_t given, int64_t max)
{
	int64_t used = given < 0 ? 0 : relmq__min(given, max);
	if (used != given)
		LOG_WARN("consumer", "opts: %s is %lld, so %lld is used: give 0 to %lld", name, (long long) given,
		    (long long) used, (long long) max);
	return used;
}

/* Applies the numeric options without the configuration's ranges, as relmq/consumer.h promises. */
static void apply_numbers(relmq_consumer *c, const relmq_consumer_opts *o)
{
	relmq__consumer_settings *s = &c->settings.consumer;
	if (o->workers != 0) {
		s->workers = o->workers;
		s->workers_unset = false;
	}

	if (o->prefetch != 0)
		s->prefetch = clamp_option("prefetch", o->prefetch, RELMQ__PREFETCH_MAX);
	if (o->batch_max != 0)
		s->batch_max = o->batch_max;
	if (o->shutdown_timeout_ms != 0)
		s->shutdown_timeout_ms = clamp_option("shutdown_timeout_ms", o->shutdown_timeout_ms, shutdown_max_ms);

	c->max_attempts = o->max_attempts;
	c->batch_max = o->batch_max;
}

static relmq_code open_consumer(relmq_consumer **out, const relmq_consumer_opts *opts, relmq__error *err)
{
	relmq_consumer_opts o;
	if (out == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "out is NULL");
	*out = NULL;

	relmq_code code = read_opts(&o, opts, err);
	if (code != RELMQ_OK)
		return code;

	relmq_consumer *c = calloc(1, sizeof(*c));
	if (c == NULL)
		return relmq__fail_nomem(err);

	code = relmq__uri_configure(&c->settings, o.config_file, o.config, o.amqp_uri, o.mysql_dsn, err);
	if (code == RELMQ_OK)
		code = copy_texts(c, &o, err);
	if (code == RELMQ_OK)
		code = read_consumers(c, o.consumers, err);
	if (code == RELMQ_OK)
		code = read_partitions(c, o.partitions, err);
	if (code != RELMQ_OK) {
		relmq_consumer_close(c);
		return code;
	}

	apply_numbers(c, &o);
	c->configured = c->settings.consumer.queue_count;
	*out = c;
	return RELMQ_OK;
}

relmq_code relmq_consumer_open(relmq_consumer **out, const relmq_consumer_opts *opts, relmq_error *err)
{
	relmq__error failure = {};
	return relmq__error_return(open_consumer(out, opts, &failure), &failure, err);
}

static void free_tiers(relmq__dlx_queue *q)
{
	for (size_t i = 0; i < q->tier_count; i++)
		free(q->tiers[i]);
	free(q->tiers);
	q->tiers = NULL;
	q->tier_count = 0;
}

/* Parses retry_tiers. Unlike in the configuration, it may be empty, and a delay may exceed 30 days. */
static relmq_code split_tiers(const char *text, relmq__dlx_queue *q, relmq__error *err)
{
	free_tiers(q);
	q->tiers = calloc(RELMQ_TIERS_MAX, sizeof(char *));
	if (q->tiers == NULL)
		return relmq__fail_nomem(err);

	while (*text != '\0') {
		size_t n = strcspn(text, ",");
		char *tier = strndup(text, n);
		if (tier == NULL)
			return relmq__fail_nomem(err);

		int64_t ms = -1;
		const char *why = relmq__duration_parse(tier, &ms);
		free(tier);
		if (q->tier_count == RELMQ_TIERS_MAX || ms <= 0)
			return relmq__fail(err, RELMQ_ECONFIG, 0,
			    "retry_tiers: at most %d durations such as 5s, with commas between%s%s", RELMQ_TIERS_MAX,
			    why != NULL ? "; " : "", why != NULL ? why : "");

		char shortest[RELMQ__DURATION_SIZE]; /* as the configuration keeps it */
		relmq__duration_text(ms, shortest);
		q->tiers[q->tier_count] = strdup(shortest);
		if (q->tiers[q->tier_count++] == NULL)
			return relmq__fail_nomem(err);
		text += text[n] == ',' ? n + 1 : n;
	}
	return RELMQ_OK;
}

/* Finds the queue's entry in the configuration, or adds one. */
static relmq_code find_queue(relmq_consumer *c, const char *queue, size_t *at, relmq__error *err)
{
	relmq__consumer_settings *s = &c->settings.consumer;
	for (*at = 0; *at < s->queue_count; (*at)++)
		if (strcmp(s->queues[*at].queue, queue) == 0)
			return RELMQ_OK;

	if (!relmq__array_extend(&s->queues, s->queue_count, sizeof(*s->queues)))
		return relmq__fail_nomem(err);
	relmq__consumer_queue *q = &s->queues[s->queue_count++];
	relmq_code code = relmq__config_default(relmq__consumer_queue_keys, q, err);
	q->handler.kind = RELMQ__HANDLER_EMBEDDED;

	free(q->name);
	q->name = strdup(queue);
	q->queue = strdup(queue);
	if (code == RELMQ_OK && (q->queue == NULL || q->name == NULL))
		code = relmq__fail_nomem(err);
	return code;
}

/* True if the queue has a handler, or another queue with the same name in message_inbox has: their ids would mix. */
static bool has_handler(const relmq_consumer *c, size_t entry)
{
	const relmq__consumer_queue *queues = c->settings.consumer.queues;
	for (size_t i = 0; i < c->engine.queue_count; i++)
		if (strcmp(queues[c->entries[i]].name, queues[entry].name) == 0)
			return true;
	return false;
}

/* The options of relmq_consumer_open() override the configuration. */
static relmq_code apply_to_queue(
    const relmq_consumer *c, relmq__consumer_queue *q, relmq__dlx_queue *ladder, relmq__error *err)
{
	if (c->max_attempts != 0)
		q->max_attempts = c->max_attempts;
	if (c->batch_max != 0)
		q->batch_max = c->batch_max;
	if (c->partitions != 0)
		q->partitions = c->partitions;
	if (c->consumers >= 0)
		q->consumers = c->consumers;

	if (c->id_from != NULL) {
		free(q->id_from);
		q->id_from = strdup(c->id_from);
		if (q->id_from == NULL)
			return relmq__fail_nomem(err);
	}

	return c->tiers != NULL ? split_tiers(c->tiers, ladder, err) : RELMQ_OK;
}

static relmq_code add_queue(relmq_consumer *c, const char *queue, relmq__error *err)
{
	size_t entry;
	relmq_code code = find_queue(c, queue, &entry, err);
	if (code == RELMQ_OK && has_handler(c, entry))
		return relmq__fail(
		    err, RELMQ_EINVAL, 0, "queue %s has a handler already, or another one has its name", queue);
	if (code != RELMQ_OK)
		return code;

	relmq__dlx_settings *x = &c->settings.dlx;
	const relmq__dlx_queue *listed = relmq__settings_dlx(&c->settings, queue);
	relmq__dlx_queue *ladder = listed != NULL ? &x->queues[listed - x->queues]
	                                          : relmq__settings_add_dlx(x, &c->settings.consumer.queues[entry]);
	if (ladder == NULL)
		return relmq__fail_nomem(err);

	c->entries[c->engine.queue_count] = entry;
	code = apply_to_queue(c, &c->settings.consumer.queues[entry], ladder, err);
	if (code != RELMQ_OK)
		return code;

	relmq__faults faults = { .file = "options" };
	relmq__settings_share(&c->settings, &faults);
	return relmq__faults_end(&faults, err);
}

static relmq_code register_handler(
    relmq_consumer *c, const char *queue, relmq_handler_fn fn, relmq_batch_fn batch, void *arg, relmq__error *err)
{
	relmq__engine *e = &c->engine;
	if (queue == NULL || queue[0] == '\0' || strlen(queue) > 200 || fn == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "a queue of 1..200 bytes and a handler are required");

	if (!relmq__array_extend(&e->queues, e->queue_count, sizeof(*e->queues)) ||
	    !relmq__array_extend(&c->entries, e->queue_count, sizeof(*c->entries)))
		return relmq__fail_nomem(err);

	relmq_code code = add_queue(c, queue, err);
	if (code == RELMQ_OK)
		code = relmq__handler_callback_open(&e->queues[e->queue_count].handler, fn, batch, arg, err);
	if (code == RELMQ_OK)
		e->queue_count++;
	return code;
}

relmq_code relmq_consumer_handle(relmq_consumer *c, const char *queue, relmq_handler_fn fn, void *arg, relmq_error *err)
{
	relmq__error failure = {};
	return relmq__error_return(register_handler(c, queue, fn, NULL, arg, &failure), &failure, err);
}

relmq_code relmq_consumer_handle_batch(
    relmq_consumer *c, const char *queue, relmq_handler_fn fn, relmq_batch_fn batch, void *arg, relmq_error *err)
{
	relmq__error failure = {};
	relmq_code code = batch != NULL ? register_handler(c, queue, fn, batch, arg, &failure)
	                                : relmq__fail(&failure, RELMQ_EINVAL, 0, "a function for batches is required");
	return relmq__error_return(code, &failure, err);
}

static relmq_code declare_ladders(relmq_consumer *c, relmq__error *err)
{
	size_t count = c->engine.queue_count;
	if (count == 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "no queue has a handler");

	relmq__dlx_queue *ladders = calloc(count, sizeof(*ladders)); /* shallow copies of the settings' entries */
	if (ladders == NULL)
		return relmq__fail_nomem(err);

	for (size_t i = 0; i < count; i++)
		ladders[i] = *relmq__settings_dlx(&c->settings, c->settings.consumer.queues[c->entries[i]].queue);
	relmq_code code = relmq__setup_declare(&c->settings, ladders, count, err);
	free(ladders);
	return code;
}

relmq_code relmq_consumer_declare(relmq_consumer *c, relmq_error *err)
{
	relmq__error failure = {};
	return relmq__error_return(declare_ladders(c, &failure), &failure, err);
}

/* The application and relmq's programs may share a file, and each queue must then belong to exactly one of them. */
static void warn_of_kinds(const relmq_consumer *c)
{
	static const char *const kinds[] = { RELMQ__HANDLER_KIND_NAMES };
	for (size_t i = 0; i < c->settings.consumer.queue_count; i++) {
		const relmq__consumer_queue *q = &c->settings.consumer.queues[i];
		bool is_embedded = q->handler.kind == RELMQ__HANDLER_EMBEDDED;

		if (has_handler(c, i) && !is_embedded)
			LOG_WARN("consumer",
			    "queue %s: `relmq run` and relmq-consumer would give its messages to the configured %s handler, "
			    "not to this program's: set \"handler\": {\"kind\": \"embedded\"}",
			    q->queue, kinds[q->handler.kind]);
		else if (i >= c->configured && c->configured > 0)
			LOG_WARN("consumer",
			    "queue %s has a handler, but is not in consumer.queues: check its name, or add it there",
			    q->queue);
		else if (!has_handler(c, i) && is_embedded)
			LOG_WARN("consumer",
			    "queue %s is embedded, but has no handler here: call relmq_consumer_handle(), unless another "
			    "service consumes it",
			    q->queue);
	}
}

static relmq_code run(relmq_consumer *c, relmq__error *err)
{
	relmq__engine *e = &c->engine;
	if (e->queue_count == 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "no queue has a handler");

	relmq__faults faults = { .file = "options" };
	relmq__settings_check_retention(&c->settings, &faults);
	relmq_code code = relmq__faults_end(&faults, err);
	if (code != RELMQ_OK)
		return code;

	e->settings = &c->settings;
	/* The queues point into the settings' arrays, which move whenever a handler is registered. So bind them only
	 * now. */
	for (size_t i = 0; i < e->queue_count; i++) {
		const relmq__consumer_queue *q = &c->settings.consumer.queues[c->entries[i]];
		code = relmq__work_queue_configure(&e->queues[i], &c->settings, q, err);
		if (code != RELMQ_OK)
			return code;
	}

	warn_of_kinds(c);

	(void) pthread_sigmask(SIG_BLOCK, NULL, &e->handler_mask);
	return relmq__engine_run(e, err);
}

relmq_code relmq_consumer_run(relmq_consumer *c, relmq_error *err)
{
	relmq__error failure = {};
	return relmq__error_return(run(c, &failure), &failure, err);
}

void relmq_consumer_stop(relmq_consumer *c)
{
	relmq__control_stop(&c->engine.control);
}

void relmq_consumer_stats_get(const relmq_consumer *c, relmq_consumer_stats *stats)
{
	relmq_consumer_stats all;
	relmq__engine_stats_read(&c->engine, &all);
	relmq__opts_answer(stats, &all, sizeof(all));
}

void relmq_consumer_close(relmq_consumer *c)
{
	/* A handler that has outlived relmq_consumer_run() still uses the memory, so it stays until the process
	 * ends. */
	if (c == NULL || !relmq__engine_free(&c->engine))
		return;

	for (size_t i = 0; i < c->engine.queue_count; i++)
		relmq__handler_close(c->engine.queues[i].handler);
	free(c->engine.queues);
	free(c->entries);
	free(c->tiers);
	free(c->id_from);

	relmq__settings_free(&c->settings);
	free(c);
}
