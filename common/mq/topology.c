/* mq/topology.c - declarations, passive or not, bindings, and the short-lived consumer that waits for acks. */
#include "mq/topology.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "mq/fields.h"

static const char READER_TAG[] = "relmq.read"; /* of the consumer that relmq__queue_consume() starts */

/* Turns the broker's last reply into an error. If the broker has closed the channel, opens the channel again. */
static relmq_code refused(relmq__conn *c, const char *kind, const char *name, relmq__error *err)
{
	char doing[300];
	(void) snprintf(doing, sizeof(doing), "%s %s", kind, name);

	amqp_rpc_reply_t reply = amqp_get_rpc_reply(c->state);
	relmq_code code = relmq__conn_fail_reply(c, reply, doing, err);

	if (relmq__reply_closed_channel(reply)) {
		relmq__error again; /* replaces the refusal only if reopening fails too */
		amqp_channel_close_ok_t close_ok = { 0 };
		relmq__conn_begin(c);
		(void) amqp_send_method(c->state, RELMQ__CHANNEL, AMQP_CHANNEL_CLOSE_OK_METHOD, &close_ok);
		relmq__conn_end(c);
		relmq_code reopened = relmq__conn_reopen_channel(c, &again);
		if (reopened != RELMQ_OK && err != NULL)
			*err = again;
	}
	return code;
}

/* A new quorum queue may take longer than connect_timeout: after a memory alarm, the broker first writes out its log.
 * So a declaration may take until send_timeout. */
static relmq_code declare(
    relmq__conn *c, const char *queue, bool passive, amqp_table_t args, relmq__queue_info *info, relmq__error *err)
{
	struct timeval usual = *amqp_get_rpc_timeout(c->state);
	struct timeval longer = { .tv_sec = c->settings->send_timeout_ms / 1000 };
	(void) amqp_set_rpc_timeout(c->state, !passive && longer.tv_sec > usual.tv_sec ? &longer : &usual);

	relmq__conn_begin(c);
	amqp_queue_declare_ok_t *ok =
	    amqp_queue_declare(c->state, RELMQ__CHANNEL, amqp_cstring_bytes(queue), passive, 1, 0, 0, args);
	relmq__conn_end(c);
	(void) amqp_set_rpc_timeout(c->state, &usual);

	if (ok != NULL) {
		if (info != NULL) {
			info->ready = ok->message_count;
			info->consumers = ok->consumer_count;
		}
		amqp_maybe_release_buffers(c->state);
		return RELMQ_OK;
	}

	return refused(c, "queue", queue, err);
}

relmq_code relmq__queue_inspect(relmq__conn *c, const char *queue, relmq__queue_info *info, relmq__error *err)
{
	return declare(c, queue, true, amqp_empty_table, info, err);
}

relmq_code relmq__queue_declare(relmq__conn *c, const char *queue, amqp_table_t args, relmq__error *err)
{
	return declare(c, queue, false, args, NULL, err);
}

/* 406 does not always mean that the queue exists with other arguments: the broker also answers 406 at max-queues, and
 * for an argument that it does not allow. A passive declare tells the cases apart. */
relmq_code relmq__queue_create(relmq__conn *c, const char *queue, amqp_table_t args, relmq__error *err)
{
	relmq__error found = {};
	relmq_code code = relmq__queue_declare(c, queue, args, err);
	if (code == RELMQ_OK || err->native != AMQP_PRECONDITION_FAILED)
		return code;

	relmq_code inspected = relmq__queue_inspect(c, queue, NULL, &found);
	if (inspected == RELMQ_OK || found.native != AMQP_NOT_FOUND)
		return code;

	const char *reason = strstr(err->text, "406 ");
	return relmq__fail_from(err, code, err->flags, RELMQ_FROM_AMQP, AMQP_RESOURCE_ERROR,
	    "the broker refuses a new queue: %s; at a limit, raise max-queues", reason != NULL ? reason : err->text);
}

relmq_code relmq__exchange_declare_as(relmq__conn *c, const char *name, relmq__exchange_form form, relmq__error *err)
{
	relmq__conn_begin(c);
	bool ok =
	    amqp_exchange_declare(c->state, RELMQ__CHANNEL, amqp_cstring_bytes(name), amqp_cstring_bytes(form.type),
	        form.passive, !form.transient, form.auto_delete, 0, amqp_empty_table) != NULL;
	relmq__conn_end(c);
	return ok ? RELMQ_OK : refused(c, "exchange", name, err);
}

relmq_code relmq__exchange_inspect(relmq__conn *c, const char *exchange, relmq__error *err)
{
	return relmq__exchange_declare_as(c, exchange, (relmq__exchange_form){ "topic", .passive = true }, err);
}

relmq_code relmq__exchange_declare(relmq__conn *c, const char *exchange, const char *type, relmq__error *err)
{
	return relmq__exchange_declare_as(c, exchange, (relmq__exchange_form){ .type = type }, err);
}

static void copy_held(amqp_rpc_reply_t reply, char held[RELMQ__HELD_SIZE])
{
	static const char before[] = "current is '";
	char text[RELMQ__HELD_SIZE] = "";
	if (relmq__reply_closed_channel(reply))
		(void) relmq__bytes_text(
		    ((amqp_channel_close_t *) reply.reply.decoded)->reply_text, text, sizeof(text));

	const char *at = strstr(text, before);
	at = at != NULL ? at + strlen(before) : "";
	(void) snprintf(held, RELMQ__HELD_SIZE, "%.*s", (int) strcspn(at, "'"), at);
}

relmq_code relmq__exchange_hold(
    relmq__conn *c, const char *exchange, const char *value, char held[RELMQ__HELD_SIZE], relmq__error *err)
{
	amqp_table_entry_t argument = relmq__entry_text("alternate-exchange", amqp_cstring_bytes(value));

	relmq__conn_begin(c);
	bool ok = amqp_exchange_declare(c->state, RELMQ__CHANNEL, amqp_cstring_bytes(exchange),
	              amqp_cstring_bytes("direct"), 0, 1, 0, 1, (amqp_table_t){ 1, &argument }) != NULL;
	relmq__conn_end(c);
	if (ok)
		return RELMQ_OK;

	copy_held(amqp_get_rpc_reply(c->state), held);
	relmq_code code = refused(c, "exchange", exchange, err);
	if (err->native != AMQP_PRECONDITION_FAILED)
		return code;

	if (relmq__exchange_inspect(c, exchange, NULL) != RELMQ_OK)
		err->native = AMQP_RESOURCE_ERROR;
	return code;
}

relmq_code relmq__exchange_delete(relmq__conn *c, const char *exchange, relmq__error *err)
{
	relmq__conn_begin(c);
	bool ok = amqp_exchange_delete(c->state, RELMQ__CHANNEL, amqp_cstring_bytes(exchange), 0) != NULL;
	relmq__conn_end(c);
	return ok ? RELMQ_OK : refused(c, "exchange", exchange, err);
}

bool relmq__exchange_is_reserved(const char *exchange)
{
	return strncmp(exchange, "amq.", strlen("amq.")) == 0;
}

relmq_code relmq__queue_bind(
    relmq__conn *c, const char *queue, const char *exchange, const char *key, relmq__error *err)
{
	relmq__conn_begin(c);
	bool ok = amqp_queue_bind(c->state, RELMQ__CHANNEL, amqp_cstring_bytes(queue), amqp_cstring_bytes(exchange),
	              amqp_cstring_bytes(key), amqp_empty_table) != NULL;
	relmq__conn_end(c);
	return ok ? RELMQ_OK : refused(c, "a binding of queue", queue, err);
}

relmq_code relmq__queue_unbind(
    relmq__conn *c, const char *queue, const char *exchange, const char *key, relmq__error *err)
{
	relmq__conn_begin(c);
	bool ok = amqp_queue_unbind(c->state, RELMQ__CHANNEL, amqp_cstring_bytes(queue), amqp_cstring_bytes(exchange),
	              amqp_cstring_bytes(key), amqp_empty_table) != NULL;
	relmq__conn_end(c);
	return ok ? RELMQ_OK : refused(c, "a binding of queue", queue, err);
}

relmq_code relmq__default_exchange_try(relmq__conn *c, const char *source, relmq__error *err)
{
	relmq__conn_begin(c);
	bool ok = amqp_exchange_unbind(c->state, RELMQ__CHANNEL, amqp_cstring_bytes("amq.default"),
	              amqp_cstring_bytes(source), amqp_empty_bytes, amqp_empty_table) != NULL;
	relmq__conn_end(c);
	return ok ? RELMQ_OK : refused(c, "exchange", "amq.default", err);
}

bool relmq__key_is_pattern(const char *key)
{
	for (const char *at = key; (at = strpbrk(at, "*#")) != NULL; at++) {
		bool begins_word = at == key || at[-1] == '.';
		bool ends_word = at[1] == '\0' || at[1] == '.';
		if (begins_word && ends_word)
			return true;
	}
	return false;
}

/* The broker accepts a declaration of an existing exchange only with that exchange's type. */
static bool exchange_is_direct(relmq__conn *c, const char *exchange, relmq__error *err)
{
	if (strcmp(exchange, "amq.direct") == 0)
		return true;
	return relmq__exchange_declare(c, exchange, "direct", err) == RELMQ_OK;
}

/* A pattern would never match on a direct exchange. AMQP cannot ask for an exchange's type, so the exchange is declared
 * as "direct": the broker accepts that only if it is one. */
relmq_code relmq__queue_bind_all(relmq__conn *c, const relmq__consumer_queue *q, relmq__error *err)
{
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; code == RELMQ_OK && i < q->binding_count; i++) {
		const relmq__binding *b = &q->bindings[i];
		code = relmq__exchange_inspect(c, b->exchange, err);
		bool is_direct = false;
		if (code == RELMQ_OK && relmq__key_is_pattern(b->routing_key))
			is_direct = exchange_is_direct(c, b->exchange, err);
		if (is_direct)
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "queue %s: the direct exchange %s knows no patterns: give each routing_key a binding of its own",
			    q->queue, b->exchange);

		if (code != RELMQ_OK && err->native == AMQP_NOT_FOUND)
			code = relmq__exchange_declare(c, b->exchange, "topic", err);
		if (code == RELMQ_OK)
			code = relmq__queue_bind(c, q->queue, b->exchange, b->routing_key, err);
	}

	return code;
}

/* Drops the deliveries that come meanwhile. The broker takes them back when the channel closes. */
static relmq_code consume_and_cancel(relmq__conn *c, const char *queue, const char *tag, relmq__error *err)
{
	amqp_basic_qos_t qos = { .prefetch_count = 1 };
	amqp_basic_consume_t consume = { .queue = amqp_cstring_bytes(queue), .consumer_tag = amqp_cstring_bytes(tag) };
	amqp_basic_cancel_t cancel = { .consumer_tag = consume.consumer_tag };
	const relmq__method_call calls[] = {
		{ queue, AMQP_BASIC_QOS_METHOD, AMQP_BASIC_QOS_OK_METHOD, .arguments = &qos },
		{ queue, AMQP_BASIC_CONSUME_METHOD, AMQP_BASIC_CONSUME_OK_METHOD, .arguments = &consume },
		{ queue, AMQP_BASIC_CANCEL_METHOD, AMQP_BASIC_CANCEL_OK_METHOD, .arguments = &cancel },
	};

	relmq_code code = RELMQ_OK;
	for (size_t i = 0; i < sizeof(calls) / sizeof(calls[0]) && code == RELMQ_OK; i++)
		code = relmq__conn_call(c, &calls[i], err);
	return code;
}

void relmq__queue_await_acks(int64_t acked_ms)
{
	enum { ACKS_MS = 500 };
	int64_t left_ms = acked_ms + ACKS_MS - relmq__now_ms();
	if (left_ms > 0)
		(void) poll(NULL, 0, (int) left_ms);
}

/* A channel has at most 32 commands in flight to a quorum queue. The channel keeps further acks back, and loses them
 * when it is closed. Starting and cancelling a consumer waits for the queue. After the first consumer the channel knows
 * that its commands are done; after the second, the acks that were kept back have arrived too. With an expired token, a
 * consumer would make the broker close the channel, so the acks only get some time. */
relmq_code relmq__queue_finish_acks(relmq__conn *c, const char *queue, const char *tag, relmq__error *err)
{
	char name[256];
	relmq_code code = RELMQ_OK;

	if (relmq__conn_token_has_expired(c)) {
		relmq__queue_await_acks(relmq__now_ms());
		return RELMQ_OK;
	}

	for (int i = 0; i < 2 && code == RELMQ_OK; i++) {
		(void) snprintf(name, sizeof(name), "%.250s.%d", tag, i);
		code = consume_and_cancel(c, queue, name, err);
	}
	return code;
}

/* The broker also answers if there is no such consumer. */
relmq_code relmq__queue_cancel(relmq__conn *c, relmq__error *err)
{
	relmq__conn_begin(c);
	bool ok = amqp_basic_cancel(c->state, RELMQ__CHANNEL, amqp_cstring_bytes(READER_TAG)) != NULL;
	relmq__conn_end(c);
	return ok ? RELMQ_OK : relmq__conn_fail_reply(c, amqp_get_rpc_reply(c->state), "basic.cancel", err);
}

relmq_code relmq__queue_consume(relmq__conn *c, const char *queue, uint16_t prefetch, relmq__error *err)
{
	relmq_code code = relmq__queue_cancel(c, err);
	if (code != RELMQ_OK)
		return code;

	relmq__conn_begin(c);
	if (amqp_basic_qos(c->state, RELMQ__CHANNEL, 0, prefetch, 0) != NULL)
		(void) amqp_basic_consume(c->state, RELMQ__CHANNEL, amqp_cstring_bytes(queue),
		    amqp_cstring_bytes(READER_TAG), 0, 0, 0, amqp_empty_table);
	amqp_rpc_reply_t reply = amqp_get_rpc_reply(c->state);
	relmq__conn_end(c);
	return reply.reply_type == AMQP_RESPONSE_NORMAL ? RELMQ_OK : relmq__conn_fail_reply(c, reply, queue, err);
}

relmq_code relmq__queue_ask_leader(relmq__conn *c, const char *queue, int64_t within_ms, relmq__error *err)
{
	struct timeval usual = *amqp_get_rpc_timeout(c->state);
	struct timeval bound = { .tv_sec = within_ms / 1000, .tv_usec = within_ms % 1000 * 1000 };
	(void) amqp_set_rpc_timeout(c->state, &bound);

	relmq__conn_begin(c);
	amqp_rpc_reply_t reply = amqp_basic_get(c->state, RELMQ__CHANNEL, amqp_cstring_bytes(queue), 0);
	relmq__conn_end(c);
	(void) amqp_set_rpc_timeout(c->state, &usual);

	return reply.reply_type == AMQP_RESPONSE_NORMAL ? RELMQ_OK : refused(c, "queue", queue, err);
}
