/* records/routes/routes.c - joins the configuration's queues and bindings with those of the tables, and matches
 * messages. */
#include "records/routes/routes.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/fit.h"
#include "mq/connection.h"
#include "mq/fields.h"
#include "records/routes/bindings.h"

typedef struct relmq__route_binding {
	amqp_bytes_t exchange, pattern;
	relmq__route_queue *to;
} binding;

/* --- topics ---------------------------------------------------------------------------------- */

/* The word that begins at *at, which then points to the next. An empty text has no word. */
static bool next_word(amqp_bytes_t text, size_t *at, amqp_bytes_t *word)
{
	if (text.len == 0 || *at > text.len)
		return false;
	char *from = (char *) text.bytes + *at;
	const char *dot = memchr(from, '.', text.len - *at);
	*word = (amqp_bytes_t){ dot != NULL ? (size_t) (dot - from) : text.len - *at, from };
	*at += word->len + 1;
	return true;
}

/* After a mismatch, only the last # of the pattern takes one more word, so the time is bounded by the product of the
 * two lengths. */
bool relmq__topic_matches(amqp_bytes_t pattern, amqp_bytes_t routing_key)
{
	size_t in_pattern = 0, in_key = 0, after_hash = SIZE_MAX, hash_end = 0;
	amqp_bytes_t wanted, word;
	for (;;) {
		bool wants = next_word(pattern, &in_pattern, &wanted);
		if (wants && relmq__bytes_are(wanted, "#")) {
			after_hash = in_pattern;
			hash_end = in_key;
			continue;
		}

		bool has = next_word(routing_key, &in_key, &word);
		if (!wants && !has)
			return true;
		if (wants && has && (relmq__bytes_are(wanted, "*") || relmq__bytes_equal(wanted, word)))
			continue;

		if (after_hash == SIZE_MAX || !next_word(routing_key, &hash_end, &word))
			return false;
		in_pattern = after_hash;
		in_key = hash_end;
	}
}

/* --- reading --------------------------------------------------------------------------------- */

size_t relmq__routes_ask(relmq__multi_query *multi)
{
	size_t at = relmq__multi_query_ask(multi, "SELECT queue, NULLIF(inbox, ''), key_from FROM relmq_layout");
	(void) relmq__multi_query_ask(multi, "SELECT queue, exchange, routing_key FROM relmq_binding");
	return at;
}

static relmq__route_queue *find_queue(const relmq__routes *r, amqp_bytes_t name)
{
	for (relmq__route_queue *q = r->queues; q < r->queues + r->queue_count; q++)
		if (relmq__bytes_are(name, q->queue))
			return q;
	return NULL;
}

static relmq__route_queue *add_queue(relmq__routes *r, const char *name)
{
	relmq__route_queue *q = find_queue(r, amqp_cstring_bytes(name));
	if (q != NULL)
		return q;
	r->queues[r->queue_count] = (relmq__route_queue){ .queue = name, .consumer = name };
	return &r->queues[r->queue_count++];
}

static void add_binding(relmq__routes *r, relmq__route_queue *to, const char *exchange, const char *pattern)
{
	r->bindings[r->binding_count++] = (binding){ amqp_cstring_bytes(exchange), amqp_cstring_bytes(pattern), to };
}

static void add_configured(relmq__routes *r, const relmq__settings *s)
{
	for (size_t i = 0; i < s->dlx.queue_count; i++)
		(void) add_queue(r, s->dlx.queues[i].queue);

	for (size_t i = 0; i < s->consumer.queue_count; i++) {
		const relmq__consumer_queue *entry = &s->consumer.queues[i];
		relmq__route_queue *q = add_queue(r, entry->queue);
		q->consumer = entry->name;
		q->key_from = entry->key_from;
		for (size_t j = 0; j < entry->binding_count; j++)
			add_binding(r, q, entry->bindings[j].exchange, entry->bindings[j].routing_key);
	}

	r->configured_count = r->binding_count;
}

/* A queue's name in the inbox and its key_from come from its row in relmq_layout, if that has them. */
bool relmq__routes_read(relmq__routes *r, const relmq__settings *s, const relmq__multi_query *multi, size_t at)
{
	MYSQL_RES *queues = multi->results[at].rows, *bindings = multi->results[at + 1].rows;
	size_t binding_max = (size_t) mysql_num_rows(bindings);
	size_t queue_max = (size_t) mysql_num_rows(queues) + binding_max + s->dlx.queue_count + s->consumer.queue_count;
	for (size_t i = 0; i < s->consumer.queue_count; i++)
		binding_max += s->consumer.queues[i].binding_count;

	*r = (relmq__routes){ .queues = calloc(queue_max + 1, sizeof(*r->queues)),
		.bindings = calloc(binding_max + 1, sizeof(*r->bindings)) };
	if (r->queues == NULL || r->bindings == NULL)
		return false;

	add_configured(r, s);
	for (MYSQL_ROW row; (row = mysql_fetch_row(queues)) != NULL;) {
		relmq__route_queue *q = add_queue(r, row[0]);
		q->consumer = row[1] != NULL ? row[1] : q->consumer;
		q->key_from = row[2] != NULL ? row[2] : q->key_from;
	}

	for (MYSQL_ROW row; (row = mysql_fetch_row(bindings)) != NULL;)
		add_binding(r, add_queue(r, row[0]), row[1], row[2]);
	return true;
}

relmq_code relmq__routes_withhold(relmq__routes *r, relmq__db *db, const relmq__settings *s, relmq__error *err)
{
	relmq__bindings all = { 0 };
	relmq_code code = RELMQ_OK;
	const binding *rows = r->bindings + r->configured_count, *end = r->bindings + r->binding_count;

	for (binding *b = r->bindings; code == RELMQ_OK && b < rows; b++) {
		const binding *row = rows;
		while (row < end &&
		    !(row->to == b->to && relmq__bytes_equal(row->exchange, b->exchange) &&
		        relmq__bytes_equal(row->pattern, b->pattern)))
			row++;

		if (row == end && all.all == NULL)
			code = relmq__bindings_read(db, s, &all, err);
		const relmq__queue_binding *k =
		    relmq__bindings_find(&all, b->to->queue, b->exchange.bytes, b->pattern.bytes);
		if (k != NULL && (k->postponed || k->holder[0] != '\0'))
			b->exchange = amqp_empty_bytes; /* no binding matches the default exchange */
	}

	relmq__bindings_free(&all);
	return code;
}

void relmq__routes_free(relmq__routes *r)
{
	free(r->queues);
	free(r->bindings);
	*r = (relmq__routes){ 0 };
}

/* --- choosing -------------------------------------------------------------------------------- */

static void choose_by_key(relmq__routes *r, amqp_bytes_t exchange, amqp_bytes_t routing_key)
{
	relmq__route_queue *named = exchange.len == 0 ? find_queue(r, routing_key) : NULL;
	if (named != NULL)
		named->chosen = true;
	for (const binding *b = r->bindings; exchange.len > 0 && b < r->bindings + r->binding_count; b++)
		if (!b->to->chosen && relmq__bytes_equal(b->exchange, exchange))
			b->to->chosen = relmq__topic_matches(b->pattern, routing_key);
}

static void choose_by_header(relmq__routes *r, const relmq__msg *msg, const char *name)
{
	const amqp_field_value_t *keys = relmq__msg_header(msg, name);
	for (int i = 0; keys != NULL && keys->kind == AMQP_FIELD_KIND_ARRAY && i < keys->value.array.num_entries; i++)
		if (keys->value.array.entries[i].kind == AMQP_FIELD_KIND_UTF8)
			choose_by_key(r, msg->exchange, keys->value.array.entries[i].value.bytes);
}

size_t relmq__routes_choose(relmq__routes *r, const relmq__msg *msg)
{
	size_t count = 0;
	for (size_t i = 0; i < r->queue_count; i++)
		r->queues[i].chosen = false;

	choose_by_key(r, msg->exchange, msg->routing_key);
	choose_by_header(r, msg, "CC");
	choose_by_header(r, msg, "BCC");

	for (size_t i = 0; i < r->queue_count; i++)
		count += r->queues[i].chosen;
	return count;
}

void relmq__routes_explain(const relmq__routes *r, const relmq__msg *msg, char *why, size_t size)
{
	char exchange[256], key[256];
	bool known = false;
	for (size_t i = 0; i < r->binding_count; i++)
		known = known || relmq__bytes_equal(r->bindings[i].exchange, msg->exchange);

	(void) relmq__bytes_text(msg->exchange, exchange, sizeof(exchange));
	(void) relmq__bytes_text(msg->routing_key, key, sizeof(key));

	if (msg->exchange.len == 0)
		(void) relmq__fit_text(why, size, "312 NO_ROUTE: there is no queue \"%s\" in consumer.queues", key);
	else if (known)
		(void) relmq__fit_text(
		    why, size, "312 NO_ROUTE: no binding to exchange \"%s\" matches \"%s\"", exchange, key);
	else
		(void) relmq__fit_text(why, size, "312 NO_ROUTE: no queue has a binding to exchange \"%s\"", exchange);
}

/* A binding that is only postponed gives its queue no event, and may stay so after a rollback. An empty routing key
 * matches no row of the outbox, except on a fanout or headers exchange, where it matches all. */
static bool subscribes(const relmq__settings *s, const relmq__queue_binding *b, amqp_bytes_t routing_key)
{
	return (b->recorded || b->configured) &&
	    ((b->routing_key[0] == '\0' && s->broker != RELMQ__BROKER_NONE) ||
	        relmq__topic_matches(amqp_cstring_bytes(b->routing_key), routing_key));
}

relmq__subscription relmq__subscription_of(const relmq__settings *s, const relmq__bindings *bindings, bool pruned,
    amqp_bytes_t exchange, amqp_bytes_t routing_key)
{
	const relmq__unroutable_settings *u = &s->publisher.unroutable;
	bool exists = s->broker != RELMQ__BROKER_NONE;

	for (size_t i = 0; i < bindings->count; i++) {
		const relmq__queue_binding *b = &bindings->all[i];
		bool named = !(pruned && b->dropped) && relmq__bytes_are(exchange, b->exchange);
		if (named && subscribes(s, b, routing_key))
			return (relmq__subscription){ .binding = b };
		exists = exists || named;
	}

	for (size_t i = 0; i < u->event_count; i++) {
		bool named = relmq__bytes_are(exchange, u->events[i].exchange);
		if (named && relmq__topic_matches(amqp_cstring_bytes(u->events[i].routing_key), routing_key))
			return (relmq__subscription){ .then = (relmq__unroutable) u->events[i].then, .by_entry = true };
		exists = exists || named;
	}

	return (relmq__subscription){ .then = exists ? (relmq__unroutable) u->otherwise : RELMQ__UNROUTABLE_WAIT };
}
