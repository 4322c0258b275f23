/* settings/queues.c - completes and checks the entries of consumer.queues: names, handlers and concurrency. */
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/minmax.h"
#include "settings/config.h"
#include "settings/hosts.h"
#include "settings/settings.h"

static bool is_there(const char *text)
{
	return text[0] != '\0';
}

/* Each key belongs to one kind of handler, and some keys are required for their kind. */
static void check_handler(const relmq__handler_settings *h, size_t i, relmq__faults *f)
{
	if (relmq__faults_touch(f, "consumer.queues[%zu].handler.kind", i))
		return;

	bool may_have_when = h->when_count > 0 || relmq__faults_touch(f, "consumer.queues[%zu].handler.when", i);
	static const char *const kinds[] = { RELMQ__HANDLER_KIND_NAMES };
	const relmq__tls_settings *t = &h->tls;
	bool tls = !t->verify || t->any_name || t->min_version != RELMQ__TLS_1_2 || is_there(t->ca_file) ||
	    is_there(t->cert_file) || is_there(t->key_file);

	const struct {
		const char *key;
		int kind;
		bool there;
		const char *needs; /* NULL: the key is optional */
	} keys[] = {
		{ "statements", RELMQ__HANDLER_SQL, h->statement_count > 0, may_have_when ? NULL : "at least one" },
		{ "when", RELMQ__HANDLER_SQL, h->when_count > 0, NULL },
		{ "type_from", RELMQ__HANDLER_SQL, is_there(h->type_from), NULL },
		{ "missing", RELMQ__HANDLER_SQL, !h->missing_unset && h->missing != RELMQ__MISSING_NULL, NULL },
		{ "path", RELMQ__HANDLER_PLUGIN, is_there(h->path), "its shared object" },
		{ "argument", RELMQ__HANDLER_PLUGIN, is_there(h->argument), NULL },
		{ "url", RELMQ__HANDLER_HTTP, is_there(h->url), "an address" },
		{ "headers_file", RELMQ__HANDLER_HTTP, is_there(h->headers_file), NULL },
		{ "verdict", RELMQ__HANDLER_HTTP, h->verdict != RELMQ__VERDICT_OPTIONAL, NULL },
		{ "cloudevents_source", RELMQ__HANDLER_HTTP, is_there(h->cloudevents_source), NULL },
		{ "http2", RELMQ__HANDLER_HTTP, h->http2 != RELMQ__HTTP2_AUTO, NULL },
		{ "tls", RELMQ__HANDLER_HTTP, tls, NULL },
		{ "command", RELMQ__HANDLER_EXEC, h->command_count > 0 && is_there(h->command[0]), "a program" },
		{ "directory", RELMQ__HANDLER_EXEC, is_there(h->directory), NULL },
	};

	/* Only the first is told, because a wrong kind would make every key a mistake. */
	for (size_t k = 0; k < sizeof(keys) / sizeof(keys[0]); k++) {
		const char *kind = kinds[keys[k].kind];
		bool is_missing = keys[k].kind == h->kind && !keys[k].there && keys[k].needs != NULL;
		if (is_missing)
			relmq__faults_refuse(f, "consumer.queues[%zu].handler.%s: kind \"%s\" needs %s", i, keys[k].key,
			    kind, keys[k].needs);
		else if (keys[k].kind != h->kind && keys[k].there)
			relmq__faults_refuse(
			    f, "consumer.queues[%zu].handler.%s: only for kind \"%s\"", i, keys[k].key, kind);
		else
			continue;
		return;
	}

	const char *wrong = is_there(h->url) ? relmq__uri_http_wrong(h->url, tls) : NULL;
	if (wrong != NULL)
		relmq__faults_refuse(f, "consumer.queues[%zu].handler.url: %s", i, wrong);
}

static relmq_code name_consumers(relmq__consumer_settings *c, relmq__error *err)
{
	for (size_t i = 0; i < c->queue_count; i++) {
		relmq__consumer_queue *q = &c->queues[i];
		if (q->name[0] != '\0')
			continue;

		char *name = strdup(q->queue);
		if (name == NULL)
			return relmq__fail_nomem(err);
		free(q->name);
		q->name = name;
	}
	return RELMQ_OK;
}

int64_t relmq__settings_prefetch(const relmq__consumer_settings *c, int64_t concurrency)
{
	enum { PER_CALL = 4 }; /* a call's message, later ones of its key, and done ones whose ack waits */
	if (c->prefetch != 0)
		return c->prefetch;
	int64_t workers = c->workers_unset ? 2 : c->workers; /* more would only wait in memory */
	int64_t for_batches = relmq__min(2 * workers * c->batch_max, RELMQ__PREFETCH_MAX);
	return relmq__max(for_batches, PER_CALL * concurrency);
}

static void check_concurrency(const relmq__consumer_settings *c, size_t i, relmq__faults *f)
{
	const relmq__consumer_queue *q = &c->queues[i];
	bool is_kind_known = !relmq__faults_touch(f, "consumer.queues[%zu].handler.kind", i);
	if (q->concurrency > 0 && is_kind_known && !relmq__handler_kind_is_external(q->handler.kind))
		relmq__faults_refuse(f,
		    "consumer.queues[%zu].concurrency: only for handlers of kind \"http\" or \"exec\"; for others, raise "
		    "consumer.workers",
		    i);
	else if (c->prefetch != 0 && c->prefetch < q->concurrency)
		relmq__faults_refuse(f,
		    "consumer.queues[%zu].concurrency: %lld calls need more messages than consumer.prefetch %lld allows: "
		    "remove prefetch, or raise it",
		    i, (long long) q->concurrency, (long long) c->prefetch);
}

static void check_twice(const relmq__consumer_settings *c, size_t i, relmq__faults *f)
{
	const relmq__consumer_queue *q = &c->queues[i];
	for (size_t j = 0; j < i; j++) {
		if (strcmp(q->queue, c->queues[j].queue) == 0)
			relmq__faults_refuse(f, "consumer.queues[%zu].queue: \"%s\" is there twice", i, q->queue);
		else if (strcmp(q->name, c->queues[j].name) == 0 &&
		    !relmq__faults_touch(f, "consumer.queues[%zu].name", j))
			relmq__faults_refuse(f,
			    "consumer.queues[%zu].name: \"%s\" is also the name of consumer.queues[%zu]", i, q->name,
			    j);
	}
}

void relmq__settings_complete_queues(relmq__consumer_settings *c, relmq__faults *f)
{
	relmq__error err = {};
	relmq__faults_take(f, name_consumers(c, &err), &err);

	for (size_t i = 0; !f->lacks_memory && i < c->queue_count; i++) {
		relmq__handler_settings *h = &c->queues[i].handler;
		h->unbatched = (c->queues[i].batch_max > 0 ? c->queues[i].batch_max : c->batch_max) == 1;

		check_handler(h, i, f);
		if (h->kind == RELMQ__HANDLER_EXEC && h->command_count > 0)
			relmq__faults_take(
			    f, relmq__config_place_command(h->command, &h->directory, f->file, &err), &err);
		check_concurrency(c, i, f);
		check_twice(c, i, f);
	}
}
