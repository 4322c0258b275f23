/* admin/install/setup/definitions.c - writes what `relmq setup` would make on the broker as a file for RabbitMQ's
 * import. */
#include "admin/install/setup/broker.h"
#include "needs/broker.h"
#include "program/program.h"
#include "json/text.h"
#include "json/write.h"

static bool add_policy(relmq__setup *setup, const relmq__policy *p, void *out)
{
	(void) setup;
	relmq__add_value(relmq__json_name(out, NULL), p->wanted);
	return true;
}

static void add_queue(const char *vhost, const relmq__ladder_part *part, relmq__buf *out)
{
	relmq__json_object(out, NULL);
	relmq__json_string(out, "vhost", vhost);
	relmq__json_string(out, "name", part->name);
	relmq__json_bool(out, "durable", true);
	relmq__json_bool(out, "auto_delete", false);

	relmq__json_object(out, "arguments");
	for (const amqp_table_entry_t *e = part->entries; e < part->entries + part->count; e++) {
		const char *key = e->key.bytes; /* a string literal, so it ends with a NUL */
		if (e->value.kind == AMQP_FIELD_KIND_UTF8)
			relmq__json_stringn(out, key, e->value.value.bytes.bytes, e->value.value.bytes.len);
		else if (e->value.kind == AMQP_FIELD_KIND_BOOLEAN)
			relmq__json_bool(out, key, e->value.value.boolean != 0);
		else
			relmq__json_int(out, key, e->value.value.i64);
	}

	relmq__json_end_object(out);
	relmq__json_end_object(out);
}

/* The exchanges are written as topic exchanges; an import leaves an existing exchange as it is. */
static void add_exchanges(const relmq__settings *s, relmq__buf *out)
{
	relmq__json_array(out, "exchanges");
	size_t at = 0;
	for (const char *exchange; (exchange = relmq__next_exchange(s, &at)) != NULL;) {
		if (relmq__exchange_is_reserved(exchange))
			continue;

		relmq__json_object(out, NULL);
		relmq__json_string(out, "vhost", s->rabbitmq.vhost);
		relmq__json_string(out, "name", exchange);
		relmq__json_string(out, "type", "topic");
		relmq__json_bool(out, "durable", true);
		relmq__json_bool(out, "auto_delete", false);
		relmq__json_bool(out, "internal", false);
		relmq__json_object(out, "arguments");
		relmq__json_end_object(out);
		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);
}

static void add_bindings(const char *vhost, const relmq__bindings *bindings, relmq__buf *out)
{
	relmq__json_array(out, "bindings");
	for (const relmq__queue_binding *b = bindings->all; b < bindings->all + bindings->count; b++) {
		relmq__json_object(out, NULL);
		relmq__json_string(out, "vhost", vhost);
		relmq__json_string(out, "source", b->exchange);
		relmq__json_string(out, "destination", b->queue);
		relmq__json_string(out, "destination_type", "queue");
		relmq__json_string(out, "routing_key", b->routing_key);
		relmq__json_object(out, "arguments");
		relmq__json_end_object(out);
		relmq__json_end_object(out);
	}
	relmq__json_end_array(out);
}

/* The virtual host is written only `with_vhost`: an import would overwrite the description and tags of one that
 * exists. */
bool relmq__setup_print_definitions(relmq__setup *setup, bool with_vhost)
{
	const relmq__settings *s = setup->settings;
	relmq__ladder_part part;
	relmq__buf out = { 0 };

	relmq__json_object(&out, NULL);
	if (with_vhost) {
		relmq__json_array(&out, "vhosts");
		relmq__json_object(&out, NULL);
		relmq__json_string(&out, "name", s->rabbitmq.vhost);
		relmq__json_end_object(&out);
		relmq__json_end_array(&out);
	}

	relmq__json_array(&out, "policies");
	if (!relmq__setup_each_policy(setup, add_policy, &out))
		out.failed = true;
	relmq__json_end_array(&out);

	relmq__json_array(&out, "queues");
	for (size_t i = 0; i < s->dlx.queue_count; i++)
		for (size_t n = 0; relmq__ladder_part_at(&s->dlx.queues[i], setup->cluster.version, n, &part); n++)
			if (!part.foreign)
				add_queue(s->rabbitmq.vhost, &part, &out);
	relmq__json_end_array(&out);

	if (relmq__bindings_read(NULL, s, &setup->bindings, NULL) != RELMQ_OK)
		out.failed = true;
	if (setup->bindings.count > 0 || s->publisher.exchange_count > 0)
		add_exchanges(s, &out);
	if (setup->bindings.count > 0)
		add_bindings(s->rabbitmq.vhost, &setup->bindings, &out);
	relmq__json_end_object(&out);

	bool ok = !out.failed;
	if (ok)
		relmq__json_print(stdout, out.data, out.len);
	else
		(void) relmq__program_fail("setup: out of memory");

	relmq__buf_free(&out);
	return ok;
}
