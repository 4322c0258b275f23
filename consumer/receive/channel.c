/* consumer/receive/channel.c - opens the connection, starts a consumer on each queue, and sends the acks. */
#include "consumer/receive/channel.h"

#include <stdio.h>

#include "base/clock.h"
#include "base/contact.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "dlx/ladder/ladder.h"
#include "mq/topology.h"

enum { FINISH_MS = 2000 }; /* for the queues to take their last acks */

static const char LAST_TAG[] = "~"; /* sorts after the receiver's consumer tags, which begin with a digit */

void relmq__receiver_break(relmq__receiver *r, int code, const char *what, const char *text)
{
	if (r->is_broken)
		return;
	r->is_broken = true;
	(void) relmq__fail_from(&r->broken, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, code,
	    "rabbitmq %.80s %s: %d %s", r->conn.hosts.text, what, code, text);
}

/* --- opening and closing ---------------------------------------------------------------------- */

/* The receiver asks for a consumer timeout of 24 days where a timeout of RabbitMQ 4.3 would do harm:
 * - with hold_key, the broker takes back only the late messages, and the next consumer runs them out of order;
 * - with native retry, the broker counts a timeout like a nack, so a message that only waited loses an attempt.
 * Brokers before 4.3 ignore the argument. They close the channel, which returns all messages in order. */
static amqp_table_t consume_arguments(const relmq__engine_queue *q, amqp_table_entry_t *timeout)
{
	bool patient = q->settings->on_retry == RELMQ__RETRY_HOLD_KEY || q->dlx->retry == RELMQ__RETRY_NATIVE;
	timeout->key = amqp_cstring_bytes("x-consumer-timeout");
	timeout->value.kind = AMQP_FIELD_KIND_I64;
	timeout->value.value.i64 = INT64_C(24) * 24 * 60 * 60 * 1000;
	return (amqp_table_t){ patient && !q->impatient, timeout };
}

/* For the consumers that start afterwards, each by itself. Quorum queues refuse a prefetch for the channel (global). */
static relmq_code set_prefetch(relmq__receiver *r, size_t prefetch, relmq_error *err)
{
	relmq__conn_begin(&r->conn);
	bool ok = amqp_basic_qos(r->conn.state, RELMQ__CHANNEL, 0, (uint16_t) prefetch, 0) != NULL;
	relmq__conn_end(&r->conn);
	return ok ? RELMQ_OK : relmq__conn_fail_reply(&r->conn, amqp_get_rpc_reply(r->conn.state), "basic.qos", err);
}

static relmq_code consume_queue(relmq__receiver *r, unsigned index, relmq_error *err)
{
	char tag[RELMQ__QUEUE_NAME_SIZE + 16];
	amqp_table_entry_t timeout;
	relmq__engine_queue *q = &r->engine->queues[index];
	relmq_code code = relmq__ladder_check(&r->conn, q->dlx, err);
	if (code == RELMQ_OK)
		code = set_prefetch(r, q->prefetch, err);
	if (code != RELMQ_OK)
		return code;
	(void) snprintf(tag, sizeof(tag), "%u:%.200s", index, q->settings->queue);
	relmq__conn_begin(&r->conn);
	bool ok = amqp_basic_consume(r->conn.state, RELMQ__CHANNEL, amqp_cstring_bytes(q->settings->queue),
	              amqp_cstring_bytes(tag), 0, 0, 0, consume_arguments(q, &timeout)) != NULL;
	relmq__conn_end(&r->conn);
	r->presence.heard_ms[index] = relmq__now_ms();
	relmq__reporter_subscribed(r->engine->reporter, index, ok);
	if (ok)
		return RELMQ_OK;
	code = relmq__conn_fail_reply(&r->conn, amqp_get_rpc_reply(r->conn.state), "basic.consume", err);
	if (err->native == AMQP_PRECONDITION_FAILED) /* a classic queue */
		q->impatient = true;
	return code;
}

/* All ladders are checked before the first consume, because a refusal closes the channel and cancels its deliveries. */
static relmq_code open_all(relmq__receiver *r, relmq_error *err)
{
	relmq_code code = relmq__conn_open(&r->conn, &r->engine->settings->rabbitmq, "relmq-consumer receiver", err);
	if (code == RELMQ_OK)
		code = relmq__conn_take_long_headers(&r->conn, err);
	if (code == RELMQ_OK)
		code = relmq__presence_check(&r->presence, &r->conn, err);
	relmq__dispatcher_reset(&r->dispatcher);
	relmq__acks_reset(&r->acks);
	r->is_broken = false;
	r->generation++;
	atomic_store(&r->engine->generation, r->generation);
	for (unsigned i = 0; i < r->engine->queue_count && code == RELMQ_OK; i++)
		if (!r->presence.absent[i])
			code = consume_queue(r, i, err);
	return code;
}

relmq_code relmq__receiver_consume_found(relmq__receiver *r, relmq_error *err)
{
	unsigned index;
	relmq_code code = RELMQ_OK;
	while (code == RELMQ_OK && relmq__presence_found(&r->presence, &index)) {
		code = consume_queue(r, index, err);
		if (code == RELMQ_OK)
			LOG_INFO("receiver", "consuming queue %s, too", r->engine->queues[index].settings->queue);
	}
	return code;
}

static void end_generation(relmq__receiver *r)
{
	atomic_store(&r->engine->generation, 0);
	for (size_t i = 0; i < r->engine->queue_count; i++)
		relmq__reporter_subscribed(r->engine->reporter, i, false);
}

/* A configuration that the broker cannot follow is fatal: no later try would help. */
void relmq__receiver_lost(relmq__receiver *r, const relmq_error *err)
{
	end_generation(r); /* first, so that no thread still counts on an ack */
	relmq__conn_close(&r->conn, false);
	relmq__dispatcher_reset(&r->dispatcher);
	r->renews = false;
	if (err->code == RELMQ_ECONFIG) {
		relmq__engine_fail(r->engine, err);
	} else {
		relmq__outage_failed(&r->outage, err);
		relmq__contact_lost(RELMQ__WITH_BROKER, err->text);
	}
	relmq__engine_wake_all(r->engine);
}

/* Without the database no delivery could be finished. And enough deliveries of earlier channels must be gone, or the
 * queues between the threads could overflow. */
static bool may_open(const relmq__receiver *r)
{
	const relmq__engine *e = r->engine;
	return relmq__outage_wait_ms(&r->outage) == 0 && !atomic_load(&e->draining) && relmq__engine_ready(e) &&
	    r->in_flight + e->prefetch_all <= e->room;
}

void relmq__receiver_open_if_due(relmq__receiver *r)
{
	relmq_error err;
	if (!may_open(r))
		return;
	if (open_all(r, &err) != RELMQ_OK) {
		relmq__receiver_lost(r, &err);
		return;
	}
	r->opened_ms = relmq__now_ms();
	relmq__contact_made(RELMQ__WITH_BROKER);
	if (r->outage.down || r->renews)
		return; /* a connection alone does not end an outage: see proven() in receiver.c */
	LOG_INFO("receiver", "consuming %zu queue(s) on rabbitmq %s, prefetch %zu",
	    r->engine->queue_count - r->presence.count, r->conn.hosts.text, r->engine->prefetch);
	for (size_t i = 0; i < r->engine->queue_count; i++) {
		const relmq__engine_queue *q = &r->engine->queues[i];
		if (q->caller != NULL)
			LOG_INFO("receiver", "queue %s has concurrency %zu and prefetch %zu", q->settings->queue,
			    q->pace.concurrency, q->prefetch);
	}
}

/* --- acks ------------------------------------------------------------------------------------ */

relmq_code relmq__receiver_send_acks(relmq__receiver *r, bool all, relmq_error *err)
{
	uint64_t tag;
	bool multiple;
	while (relmq__acks_next(&r->acks, relmq__now_ms(), all, &tag, &multiple)) {
		RELMQ_FAIL_POINT("consumer.before_ack");
		relmq__conn_begin(&r->conn);
		int rc = amqp_basic_ack(r->conn.state, RELMQ__CHANNEL, tag, multiple);
		relmq__conn_end(&r->conn);
		if (rc != AMQP_STATUS_OK)
			return relmq__conn_fail_status(&r->conn, rc, "basic.ack", err);
	}
	return RELMQ_OK;
}

/* Waits until the queues have the last acks, or finished messages would be redelivered. After FINISH_MS no further
 * queue is asked. */
static relmq_code finish_acks(relmq__receiver *r, relmq_error *err)
{
	relmq_code code = RELMQ_OK;
	int64_t end_ms = relmq__now_ms() + FINISH_MS;
	bool unsure = relmq__acks_unsure(&r->acks, relmq__now_ms());
	for (size_t i = 0; unsure && i < r->engine->queue_count && code == RELMQ_OK; i++)
		if (!r->presence.absent[i] && relmq__now_ms() < end_ms)
			code = relmq__queue_finish_acks(&r->conn, r->engine->queues[i].settings->queue, LAST_TAG, err);
	return code;
}

void relmq__receiver_close(relmq__receiver *r)
{
	relmq_error err;
	if (r->conn.state == NULL)
		return;
	if (relmq__receiver_send_acks(r, true, &err) != RELMQ_OK || finish_acks(r, &err) != RELMQ_OK) {
		relmq__receiver_lost(r, &err);
		return;
	}
	end_generation(r);
	relmq__conn_close(&r->conn, true);
	relmq__dispatcher_reset(&r->dispatcher);
}
