/* consumer/delivery/delivery.c - makes and frees a delivery, and moves it from state to state. */
#include "consumer/delivery/delivery.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/minmax.h"
#include "base/uuid.h"
#include "consumer/delivery/emit.h"
#include "mq/encoding.h"
#include "mq/fields.h"
#include "records/message/repair.h"
#include "records/message/source.h"
#include "records/saga/saga.h"
#include "spans/context.h"

/* Restores content_encoding from a header. A saga repeats the body of its start, and the outbox lacks that property. */
static void restore_encoding(relmq__msg *m)
{
	amqp_bytes_t encoding = relmq__msg_header_bytes(m, RELMQ__SAGA_H_ENCODING);
	if (encoding.len == 0 || encoding.len > UINT8_MAX || relmq__encoding_of(m).len > 0)
		return;
	m->props.content_encoding = encoding;
	m->props._flags |= AMQP_BASIC_CONTENT_ENCODING_FLAG;
}

relmq_delivery *relmq__delivery_new(relmq__msg *msg)
{
	relmq_delivery *d = calloc(1, sizeof(*d));
	if (d == NULL) {
		relmq__msg_free(msg);
		return NULL;
	}

	int64_t attempt = relmq__msg_header_int(msg, "x-relmq-attempt", 1);
	restore_encoding(msg);
	d->msg = msg;
	d->attempt = attempt >= 1 && attempt <= 1'000'000 ? (unsigned) attempt : 1;
	return d;
}

void relmq__delivery_free(relmq_delivery *d)
{
	if (d == NULL)
		return;
	relmq__msg_free(d->msg);
	relmq__delivery_begin_run(d);
	relmq__buf_free(&d->traced.step);
	free(d);
}

void relmq__delivery_begin_run(relmq_delivery *d)
{
	relmq__emit_free(d->handler.emit);
	free(d->saga.reply);
	relmq__buf_free(&d->handler.headers_json);

	d->handler.emit = NULL;
	d->saga.reply = NULL;
	d->handler.caveat = NULL;
	d->reason[0] = '\0';
	d->handler.retry_after_ms = d->handler.pause_ms = 0;
}

relmq_code relmq__delivery_take_emit(relmq_delivery *d, json_t *list, relmq__error *err)
{
	return list == NULL || json_is_null(list) ? RELMQ_OK : relmq__emit_parse(&d->handler.emit, list, err);
}

void relmq__delivery_move(relmq_delivery *d, relmq__delivery_state to)
{
	bool allowed = relmq__state_allows(d->state, to);

	if (!allowed)
		LOG_ABOUT(d->msg, d->queue,
		    LOG_ERROR("consumer",
		        "queue %s: message %s cannot go from %s to %s: please report this bug of relmq",
		        relmq_delivery_queue(d), relmq_delivery_id(d), relmq__state_name(d->state),
		        relmq__state_name(to)));
	assert(allowed); /* the build keeps assertions in a release, too */

	relmq__attempt_move(d, to);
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

relmq__deferred_history relmq__delivery_stored_history(const relmq_delivery *d)
{
	const relmq__failure_history *history = &d->history;
	int64_t now_us = relmq__now_us() + 1; /* an age of 0 would mean NULL */
	relmq__deferred_history stored = { 0 };

	if (history->waits)
		stored.judged_ago_us = (uint64_t) (now_us - history->judged_us);
	if (history->failing_us != 0)
		stored.failing_ago_us = (uint64_t) (now_us - history->failing_us);
	if (history->has_failed)
		stored.failures = history->strikes + 1;
	return stored;
}

bool relmq__delivery_first_wait(relmq_delivery *d, relmq__delivery_wait wait)
{
	bool is_first = (d->logged_waits & 1U << wait) == 0;
	d->logged_waits |= 1U << wait;
	return is_first;
}

bool relmq__delivery_keep(relmq_delivery *d, amqp_bytes_t *to, amqp_bytes_t bytes)
{
	if (relmq__bytes_equal(*to, bytes))
		return true;

	*to = relmq__msg_bytes(d->msg, bytes.bytes, bytes.len);
	return to->bytes != NULL;
}

bool relmq__delivery_channel_gone(const relmq_delivery *d)
{
	return d->broker.generation != atomic_load(&d->broker.channel->generation);
}

/* Reads `leaving` before the generation, because the receiver clears `leaving` after it has ended the generation. */
bool relmq__delivery_stale(const relmq_delivery *d, const atomic_bool *draining)
{
	if (atomic_load(draining))
		return true;
	if (d->row.key_batch != NULL)
		return d->row.key_batch->broken;
	return atomic_load(&d->broker.channel->leaving) || relmq__delivery_channel_gone(d);
}

amqp_bytes_t relmq__delivery_idempotency_key(const relmq_delivery *d)
{
	return d->inbox.idempotency_key.len > 0 ? d->inbox.idempotency_key : relmq__delivery_id_bytes(d);
}

amqp_bytes_t relmq__delivery_order_key(const relmq_delivery *d)
{
	return d->key.whole_queue ? amqp_cstring_bytes(RELMQ__WHOLE_QUEUE) : relmq__delivery_key_bytes(d);
}

amqp_bytes_t relmq__delivery_list_key(const relmq_delivery *d)
{
	amqp_bytes_t key = relmq__delivery_order_key(d);
	if (key.len > UINT8_MAX)
		key.len = UINT8_MAX;
	return key.len > 0 ? key : relmq__delivery_id_bytes(d);
}

uint64_t relmq__delivery_id_hash(const relmq_delivery *d)
{
	amqp_bytes_t id = relmq__delivery_id_bytes(d);
	return relmq__hash(id.bytes, id.len);
}

uint64_t relmq__delivery_hash(const relmq_delivery *d)
{
	amqp_bytes_t key = relmq__delivery_order_key(d);
	if (key.len == 0)
		key = relmq__delivery_id_bytes(d);
	return relmq__hash(key.bytes, key.len);
}

int relmq__delivery_by_id(const void *a, const void *b)
{
	amqp_bytes_t x = relmq__delivery_id_bytes(*(relmq_delivery *const *) a);
	amqp_bytes_t y = relmq__delivery_id_bytes(*(relmq_delivery *const *) b);
	size_t common = relmq__min(x.len, y.len);
	int order = common > 0 ? memcmp(x.bytes, y.bytes, common) : 0;
	if (order != 0)
		return order;
	return x.len < y.len ? -1 : x.len > y.len;
}

bool relmq__is_repair(const relmq_delivery *d)
{
	amqp_bytes_t id = relmq__delivery_id_bytes(d);
	return id.len == RELMQ__UUID_SIZE - 1 &&
	    relmq__bytes_equal(id, relmq__msg_header_bytes(d->msg, RELMQ__REPAIR_H_ID));
}
