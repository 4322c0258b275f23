/* consumer/delivery/delivery_api.c - the functions by which a handler reads a delivery and adds to its
 * verdict. */
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/minmax.h"
#include "base/redact.h"
#include "base/utf8.h"
#include "consumer/delivery/delivery.h"
#include "mq/encoding.h"
#include "mq/table.h"
#include "records/saga/saga.h"

/* The longest delay and the longest pause are the same as for the `http` handler's Retry-After. */
constexpr int64_t delay_max_ms = INT64_C(30) * 86400 * 1000;
constexpr int64_t pause_min_ms = 100;
constexpr int64_t pause_max_ms = INT64_C(3600) * 1000;

/* --- reading ------------------------------------------------------------------------------ */

amqp_bytes_t relmq__delivery_id_bytes(const relmq_delivery *d)
{
	bool has = (d->msg->props._flags & AMQP_BASIC_MESSAGE_ID_FLAG) != 0;
	return has ? d->msg->props.message_id : amqp_empty_bytes;
}

amqp_bytes_t relmq__delivery_type_bytes(const relmq_delivery *d)
{
	bool has = (d->msg->props._flags & AMQP_BASIC_TYPE_FLAG) != 0;
	return has ? d->msg->props.type : amqp_empty_bytes;
}

amqp_bytes_t relmq__delivery_key_bytes(const relmq_delivery *d)
{
	return relmq__msg_header_bytes(d->msg, "x-relmq-key");
}

/* Every text in a relmq__msg ends with a NUL. */
static const char *text(amqp_bytes_t bytes)
{
	return bytes.bytes != NULL ? bytes.bytes : "";
}

const char *relmq_delivery_id(const relmq_delivery *d)
{
	return text(relmq__delivery_id_bytes(d));
}

const char *relmq_delivery_key(const relmq_delivery *d)
{
	return text(relmq__delivery_key_bytes(d));
}

const char *relmq_delivery_type(const relmq_delivery *d)
{
	return text(relmq__delivery_type_bytes(d));
}

amqp_bytes_t relmq__delivery_reply_to_bytes(const relmq_delivery *d)
{
	return d->saga.role == RELMQ__ROLE_NONE ? d->msg->props.reply_to : amqp_empty_bytes;
}

const char *relmq_delivery_reply_to(const relmq_delivery *d)
{
	return text(relmq__delivery_reply_to_bytes(d));
}

const char *relmq_delivery_correlation_id(const relmq_delivery *d)
{
	return text(d->msg->props.correlation_id);
}

const char *relmq_delivery_content_type(const relmq_delivery *d)
{
	return text(d->msg->props.content_type);
}

const char *relmq_delivery_content_encoding(const relmq_delivery *d)
{
	return text(relmq__encoding_of(d->msg));
}

/* A message that has waited in parking or in message_deferred has its first destination in headers. */
static amqp_bytes_t first(const relmq_delivery *d, const char *header, amqp_bytes_t delivered)
{
	bool has_waited = relmq__msg_header(d->msg, "x-relmq-exchange") != NULL;
	return has_waited ? relmq__msg_header_bytes(d->msg, header) : delivered;
}

amqp_bytes_t relmq__delivery_routing_key_bytes(const relmq_delivery *d)
{
	return first(d, "x-relmq-routing-key", d->msg->routing_key);
}

const char *relmq_delivery_exchange(const relmq_delivery *d)
{
	return text(first(d, "x-relmq-exchange", d->msg->exchange));
}

const char *relmq_delivery_routing_key(const relmq_delivery *d)
{
	return text(relmq__delivery_routing_key_bytes(d));
}

const char *relmq_delivery_queue(const relmq_delivery *d)
{
	return d->queue != NULL ? d->queue : "";
}

const void *relmq_delivery_body(const relmq_delivery *d, size_t *len)
{
	*len = d->msg->body.len;
	return text(d->msg->body);
}

const char *relmq_delivery_header(const relmq_delivery *d, const char *name)
{
	if (strcmp(name, "x-relmq-content-encoding") == 0 && relmq__encoding_of(d->msg).len > 0)
		return relmq__encoding_of(d->msg).bytes;
	return relmq__msg_header_text(d->msg, name);
}

const char *relmq_delivery_header_name(const relmq_delivery *d, size_t index)
{
	const amqp_table_t *headers = &d->msg->props.headers;
	return index < (size_t) headers->num_entries ? text(headers->entries[index].key) : NULL;
}

const char *relmq_delivery_headers_json(relmq_delivery *d)
{
	if (d->handler.headers_json.len == 0)
		relmq__table_to_json(&d->handler.headers_json, &d->msg->props.headers);
	return d->handler.headers_json.failed ? NULL : d->handler.headers_json.data;
}

unsigned relmq_delivery_attempt(const relmq_delivery *d)
{
	return d->attempt + d->inbox.starts;
}

/* --- adding to a verdict ------------------------------------------------------------------ */

void relmq_delivery_reason(relmq_delivery *d, const char *fmt, ...)
{
	char text[RELMQ__REDACTED_MAX + 1];
	va_list args;
	va_start(args, fmt);
	(void) vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);

	size_t len = relmq__utf8_cut(text, strlen(relmq__redact(text)), RELMQ__REASON_MAX - 1);
	memcpy(d->reason, text, len);
	d->reason[len] = '\0';
	relmq__utf8_sanitize(d->reason, len); /* a handler may quote any bytes */
}

relmq_verdict relmq_delivery_saga_reply(relmq_delivery *d, const char *reply)
{
	free(d->saga.reply);
	d->saga.reply = NULL;
	if (reply == NULL)
		return RELMQ_DONE;

	size_t len = strlen(reply);
	if (len > RELMQ__SAGA_REPLY_MAX || !relmq__utf8_ok(reply, len)) {
		relmq_delivery_reason(d, "reply: must be text of at most %d bytes", RELMQ__SAGA_REPLY_MAX);
		return RELMQ_RETRY;
	}

	if (d->saga.role != RELMQ__ROLE_COMMAND)
		return RELMQ_DONE;

	d->saga.reply = strdup(reply);
	if (d->saga.reply == NULL) {
		relmq_delivery_reason(d, "reply: out of memory");
		return RELMQ_RETRY;
	}
	return RELMQ_DONE;
}

static int64_t within(int64_t ms, int64_t least, int64_t most)
{
	if (ms < least)
		return least;
	return relmq__min(ms, most);
}

void relmq_delivery_retry_after(relmq_delivery *d, int64_t delay_ms)
{
	d->handler.retry_after_ms = within(delay_ms, 0, delay_max_ms);
}

void relmq_delivery_pause_queue(relmq_delivery *d, int64_t pause_ms)
{
	d->handler.pause_ms = pause_ms > 0 ? within(pause_ms, pause_min_ms, pause_max_ms) : 0;
}
