/* admin/audit/recover/unknown_queues.c - finds the subscribers that only the broker knows: a queue that was bound by
 * hand, or that of a service which `services` lacks. Nothing tells whether they have got their events. */
#include <string.h>

#include "admin/audit/recover/resend.h"
#include "admin/broker/verify/verify.h"
#include "base/error.h"
#include "records/routes/routes.h"

/* Returns {"type": ..., "bindings": [...]}, without bindings if they are not known. NULL: out of memory. An exchange
 * that is gone has no subscriber. An account that may not use the API is like one without management_url. */
static json_t *ask_exchange(const relmq__rabbitmq_settings *broker, const char *exchange)
{
	const relmq__management_request request = { "exchanges", broker->vhost, exchange, .below = "bindings/source" };
	relmq__management api;
	relmq__exchange_kind kind = { 0 };
	relmq__error why = {};
	json_t *bindings = NULL;

	relmq__management_open(&api, broker, 0);
	relmq_code code = relmq__exchange_kind_ask(&api, exchange, &kind, &why);
	if (code == RELMQ_OK)
		code = relmq__management_ask(&api, request, &bindings, &why);
	relmq__management_close(&api);

	if (code != RELMQ_OK && (why.native == RELMQ__HTTP_NOT_FOUND || why.native == RELMQ__HTTP_UNAUTHORIZED))
		bindings = json_array();
	return json_pack("{s:s, s:o*}", "type", kind.routes_as, "bindings", bindings);
}

/* An exchange that does not route by the routing key may give the event to any of its bindings. */
static bool may_match(const char *type, const json_t *binding, const relmq__sent_row *row)
{
	const char *key = relmq__member_text(binding, "routing_key");
	if (strcmp(type, "direct") == 0)
		return strcmp(key, row->routing_key.bytes) == 0;
	return strcmp(type, "topic") != 0 || relmq__topic_matches(amqp_cstring_bytes(key), row->routing_key);
}

/* A receiver whose exchange has a rule that relmq does not know is counted as NOT_COMPARED already. */
static bool is_compared(const relmq__resender *r, const json_t *binding, const relmq__sent_row *row)
{
	if (strcmp(relmq__member_text(binding, "destination_type"), "queue") != 0)
		return false;

	for (const relmq__receiver *q = r->receivers; q < r->receivers + r->receiver_count; q++) {
		bool is_certain = true;
		if (strcmp(q->to.queue, relmq__member_text(binding, "destination")) != 0 ||
		    !relmq__receiver_is_bound(q, row->exchange, &is_certain))
			continue;
		return !is_certain ||
		    relmq__subscriber_expects(&q->to, row->exchange, row->routing_key, INT64_MAX) != NULL;
	}
	return false;
}

static void count_row(relmq__resender *r, const json_t *exchange, const relmq__sent_row *row)
{
	const json_t *bindings = json_object_get(exchange, "bindings");
	if (!json_is_array(bindings))
		r->counts[UNKNOWN_BINDINGS]++;

	for (size_t i = 0; i < json_array_size(bindings); i++) {
		const json_t *binding = json_array_get(bindings, i);
		if (may_match(relmq__member_text(exchange, "type"), binding, row) && !is_compared(r, binding, row)) {
			r->counts[UNKNOWN_QUEUE]++;
			r->cause[UNKNOWN_QUEUE] = relmq__member_text(binding, "destination");
			return;
		}
	}
}

relmq_code relmq__count_unknown_queues(relmq__resender *r, relmq__error *err)
{
	const relmq__settings *s = r->settings;
	if (r->all || s->broker == RELMQ__BROKER_NONE || s->rabbitmq.management_url[0] == '\0')
		return RELMQ_OK;
	if (r->exchanges == NULL)
		r->exchanges = json_object();

	/* An event without any receiver is counted as NOT_COMPARED already. */
	for (const relmq__sent_row *row = r->rows; row < r->rows + r->row_count; row++) {
		if (row->exchange[0] == '\0' || !row->has_receiver)
			continue;

		json_t *exchange = json_object_get(r->exchanges, row->exchange);
		if (exchange == NULL) {
			exchange = ask_exchange(&s->rabbitmq, row->exchange);
			if (json_object_set_new_nocheck(r->exchanges, row->exchange, exchange) != 0)
				return relmq__fail_nomem(err);
		}
		count_row(r, exchange, row);
	}
	return RELMQ_OK;
}
