/* consumer/delivery/delivery.c - see delivery.h; also the public functions by which handlers read a delivery. */
#include "consumer/delivery/delivery.h"

#include <assert.h>
#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/hash.h"
#include "base/log.h"
#include "base/utf8.h"
#include "consumer/delivery/emit.h"
#include "mq/encoding.h"

relmq_delivery *relmq__delivery_new(relmq__msg *msg)
{
	relmq_delivery *d = calloc(1, sizeof(*d));
	if (d == NULL) {
		relmq__msg_free(msg);
		return NULL;
	}
	int64_t attempt = relmq__msg_header_int(msg, "x-relmq-attempt", 1);
	d->msg = msg;
	d->attempt = attempt >= 1 && attempt <= 1000000 ? (unsigned) attempt : 1;
	return d;
}

void relmq__delivery_free(relmq_delivery *d)
{
	if (d == NULL)
		return;
	relmq__msg_free(d->msg);
	relmq__emit_free(d->emit);
	free(d->saga.reply);
	free(d);
}

void relmq__delivery_move(relmq_delivery *d, relmq__delivery_state to)
{
	bool allowed = relmq__state_allows(d->state, to);
	if (!allowed)
		LOG_ERROR("consumer", "queue %s: message %s cannot go from %s to %s: please report this bug of relmq",
		    relmq_delivery_queue(d), relmq_delivery_id(d), relmq__state_name(d->state), relmq__state_name(to));
	assert(allowed); /* the build keeps assertions in a release, too */
	d->state = to;
	d->verdict = relmq__state_verdict(to, d->verdict);
}

void relmq__delivery_answer(relmq_delivery *d, relmq_verdict verdict)
{
	if (verdict == RELMQ_DONE)
		relmq__delivery_move(d, RELMQ__DELIVERY_DONE);
	else
		relmq__delivery_move(d, verdict == RELMQ_REJECT ? RELMQ__DELIVERY_REJECT : RELMQ__DELIVERY_RETRY);
}

void relmq__delivery_drop(relmq_delivery *d)
{
	if (!relmq__state_is_final(d->state))
		relmq__delivery_move(d, RELMQ__DELIVERY_DROPPED);
}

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

uint64_t relmq__delivery_hash(const relmq_delivery *d)
{
	amqp_bytes_t key = relmq__delivery_key_bytes(d);
	if (key.len == 0)
		key = relmq__delivery_id_bytes(d);
	return relmq__hash(key.bytes, key.len);
}

int relmq__delivery_by_id(const void *a, const void *b)
{
	amqp_bytes_t x = relmq__delivery_id_bytes(*(relmq_delivery *const *) a);
	amqp_bytes_t y = relmq__delivery_id_bytes(*(relmq_delivery *const *) b);
	size_t common = x.len < y.len ? x.len : y.len;
	int order = common > 0 ? memcmp(x.bytes, y.bytes, common) : 0;
	return order != 0 ? order : x.len < y.len ? -1 : x.len > y.len;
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

const char *relmq_delivery_reply_to(const relmq_delivery *d)
{
	return text(d->msg->props.reply_to);
}

const char *relmq_delivery_correlation_id(const relmq_delivery *d)
{
	return text(d->msg->props.correlation_id);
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

unsigned relmq_delivery_attempt(const relmq_delivery *d)
{
	return d->attempt + d->inbox.starts;
}

void relmq_delivery_reason(relmq_delivery *d, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	(void) vsnprintf(d->reason, sizeof(d->reason), fmt, args);
	va_end(args);
	size_t len = relmq__utf8_cut(d->reason, strlen(d->reason), RELMQ__REASON_MAX - 1);
	d->reason[len] = '\0';
	relmq__utf8_mend(d->reason, len); /* a handler may quote anything */
}
