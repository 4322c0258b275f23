/* dlx/parking/fetch.c - opens a session, counts the messages, fetches them in blocks, and holds them unacked.
 *
 * basic.get would cost a round trip for each message. A block is one consumer with a prefetch, which is cancelled when
 * it has its messages. The whole block is in memory before the caller gets the first message, so the broker never
 * waits for a slow reader: it would close the connection. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/minmax.h"
#include "dlx/ladder/ladder.h"
#include "dlx/parking/holder.h"

enum {
	FIRST_BLOCK = 64, /* messages in the first block, while their size is not known */
	SMALL_BLOCK = 1000,
	BLOCK_MAX = 60000,      /* prefetch is a 16-bit number */
	BLOCK_BYTES = 20 << 20, /* of messages in memory at once */
	MESSAGE_BYTES = 4096,   /* memory of a message without its body */
	FRAMES = 64,            /* frames read between two readings of the clock */
	/* Consumers of one connection. Two more may follow, and beyond 32 the broker requeues in no order. */
	HOLDER_BLOCKS = 30,
	COUNTS_ALL = 40300, /* from this version on, x-acquired-count counts all redeliveries */
	PAUSE_MS = 300,     /* a block ends after so long without a delivery */
	SILENCE_MS = 30000,
	TAG_BITS = 48 /* low bits of a tag: the delivery tag; the bits above are the holder's index */
};

static void on_deliver(void *arg, relmq__msg *msg, amqp_bytes_t consumer_tag, uint64_t tag, bool redelivered)
{
	relmq__parking *p = arg;
	uint64_t holder = p->holder_count - 1;
	(void) consumer_tag;
	if (p->count == p->room || !relmq__acks_delivered(&p->holders[holder]->acks, tag)) {
		p->failed = true; /* the broker sent more than the prefetch allows */
		relmq__msg_free(msg);
		return;
	}

	p->block[p->count++] = (relmq__parked_msg){ msg, holder << TAG_BITS | tag };
	p->bytes += msg->body.len + MESSAGE_BYTES;
	p->fetched++;
	p->fresh = p->fresh || !redelivered;

	int64_t returns = redelivered ? relmq__msg_header_int(msg, p->counter, 0) : 0;
	p->max_redeliveries = relmq__max(returns, p->max_redeliveries);
	relmq__order_add(&p->order, returns);
}

static void on_channel_closed(void *arg, int code, amqp_bytes_t text)
{
	relmq__parking *p = arg;
	p->failed = true;
	p->closed_code = code;
	(void) relmq__bytes_text(text, p->closed_text, sizeof(p->closed_text));
}

static const relmq__events events = { .deliver = on_deliver, .channel_closed = on_channel_closed };

/* --- connections ------------------------------------------------------------------------- */

static relmq_code open_holder(relmq__parking *p, relmq__error *err)
{
	relmq__holder *h = calloc(1, sizeof(*h));
	if (h == NULL || !relmq__array_extend(&p->holders, p->holder_count, sizeof(relmq__holder *))) {
		free(h);
		(void) relmq__fail_nomem(err);
		return RELMQ_ENOMEM;
	}

	h->place = p->holder_count > 0 ? fetcher(p)->place : 0;
	p->holders[p->holder_count++] = h;
	relmq__dispatcher_init(&h->dispatcher, &h->conn, &events, p);

	relmq_code code = relmq__conn_open_any(&h->conn, &p->settings, "relmq parked", err);
	return code == RELMQ_OK ? relmq__conn_take_long_headers(&h->conn, err) : code;
}

relmq_code relmq__holder_first(relmq__parking *p, relmq__queue_info *info, relmq__error *err)
{
	relmq_code code = open_holder(p, err);
	if (code != RELMQ_OK)
		return code;
	p->version = relmq__conn_version(&fetcher(p)->conn);
	p->counter = p->version >= COUNTS_ALL ? "x-acquired-count" : "x-delivery-count";
	return relmq__ladder_find(&fetcher(p)->conn, p->queue, info, err);
}

relmq_code relmq__holder_expect(relmq__parking *p, uint32_t count, relmq__error *err)
{
	relmq__acks_free(&fetcher(p)->acks);
	return relmq__acks_init(&fetcher(p)->acks, (size_t) count + 1, 1) ? RELMQ_OK : relmq__fail_nomem(err);
}

/* The earlier holders need a new token too: the broker would close their connections, and requeue what they hold. */
static relmq_code renew_holders(relmq__parking *p, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; i < p->holder_count && code == RELMQ_OK; i++)
		code = relmq__dispatch_renew(&p->holders[i]->dispatcher, err);
	return code;
}

/* --- a block -------------------------------------------------------------------------------- */

/* Memory bounds a block. Blocks grow with the number of unacked messages, so that a connection needs few consumers:
 * the broker requeues consumer by consumer, and in the order of their tags only while the consumers are few. */
static size_t block_size(const relmq__parking *p)
{
	uint64_t kept = p->fetched - p->acked;
	uint64_t size = p->fetched == 0 ? FIRST_BLOCK : kept / 4 + SMALL_BLOCK;
	if (p->portion != 0 && size > kept / 4 + p->portion)
		size = kept / 4 + p->portion;
	if (p->fetched > 0 && size > BLOCK_BYTES / (p->bytes / p->fetched))
		size = BLOCK_BYTES / (p->bytes / p->fetched) + 1;
	if (size > BLOCK_MAX)
		size = BLOCK_MAX;
	return (size_t) relmq__min(size, p->left);
}

static relmq_code consume(relmq__holder *h, const char *queue, const char *name, size_t size, relmq__error *err)
{
	amqp_connection_state_t state = h->conn.state;
	relmq__conn_begin(&h->conn);
	bool ok = amqp_basic_qos(state, RELMQ__CHANNEL, 0, (uint16_t) size, 0) != NULL;
	if (ok)
		ok = amqp_basic_consume(state, RELMQ__CHANNEL, amqp_cstring_bytes(queue), amqp_cstring_bytes(name), 0,
		         0, 0, amqp_empty_table) != NULL;
	relmq__conn_end(&h->conn);
	return ok ? RELMQ_OK : relmq__conn_fail_reply(&h->conn, amqp_get_rpc_reply(state), queue, err);
}

static relmq_code read_frames(relmq__parking *p, relmq__holder *h, relmq__error *err)
{
	relmq_code code = relmq__dispatch(&h->dispatcher, FRAMES, err);
	if (code == RELMQ_OK && p->failed)
		return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, p->closed_code,
		    "the broker closed the session on %s: %d %s", p->queue, p->closed_code, p->closed_text);
	return code;
}

/* Ends early when deliveries stop: another reader may have taken messages. */
static relmq_code receive(relmq__parking *p, size_t size, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	int64_t moved_ms = relmq__now_ms();

	while (code == RELMQ_OK && p->count < size && relmq__now_ms() - moved_ms < PAUSE_MS) {
		size_t before = p->count;
		struct pollfd fd = { .fd = relmq__conn_fd(&fetcher(p)->conn), .events = POLLIN };
		if (!relmq__conn_has_buffered(&fetcher(p)->conn))
			(void) poll(&fd, 1, PAUSE_MS);

		code = read_frames(p, fetcher(p), err);
		if (p->count > before || fetcher(p)->dispatcher.pending != 0)
			moved_ms = relmq__now_ms();
	}
	return code;
}

static relmq_code cancel(relmq__holder *h, const char *name, relmq__error *err)
{
	relmq__conn_begin(&h->conn);
	bool ok = amqp_basic_cancel(h->conn.state, RELMQ__CHANNEL, amqp_cstring_bytes(name)) != NULL;
	relmq__conn_end(&h->conn);
	return ok ? RELMQ_OK : relmq__conn_fail_reply(&h->conn, amqp_get_rpc_reply(h->conn.state), "basic.cancel", err);
}

void relmq__holder_wait_for_acks(const relmq__parking *p, relmq__holder *h)
{
	char name[16];
	relmq__error ignored; /* if the wait fails, the messages are only redelivered */
	if (h->conn.state == NULL || !relmq__acks_unsure(&h->acks, relmq__now_ms()))
		return;
	(void) snprintf(name, sizeof(name), "relmq.%09u", h->blocks++);
	(void) relmq__queue_finish_acks(&h->conn, p->queue, name, &ignored);
}

relmq_code relmq__holder_next(relmq__parking *p, relmq__error *err)
{
	for (size_t i = 0; i < p->holder_count; i++)
		if (p->holders[i]->acks.first == p->holders[i]->acks.end) {
			relmq__holder_wait_for_acks(p, p->holders[i]);
			relmq__conn_close(&p->holders[i]->conn, true);
		}

	relmq_code code = open_holder(p, err);
	if (code == RELMQ_OK && !relmq__acks_init(&fetcher(p)->acks, (size_t) p->left + 1, 1))
		code = relmq__fail_nomem(err);
	return code;
}

static relmq_code begin_block(relmq__parking *p, size_t size, relmq__error *err)
{
	p->count = p->next = 0;
	if (size <= p->room)
		return RELMQ_OK;
	free(p->block);
	p->block = calloc(size, sizeof(*p->block));
	p->room = p->block != NULL ? size : 0;
	return p->block != NULL ? RELMQ_OK : relmq__fail_nomem(err);
}

/* Counts the queue's messages while this session consumes. An answer without a consumer did not come from the queue's
 * leader (mq/topology.h), so the question is repeated. */
static relmq_code count_as_consumer(relmq__parking *p, relmq__queue_info *info, relmq__error *err)
{
	int64_t end_ms = relmq__now_ms() + p->settings.connect_timeout_ms;
	for (;;) {
		relmq_code code = relmq__ladder_find(&fetcher(p)->conn, p->queue, info, err);
		if (code != RELMQ_OK || info->consumers > 0)
			return code;

		if (relmq__now_ms() > end_ms)
			return relmq__fail(
			    err, RELMQ_EBROKER, RELMQ_F_RETRY, "the broker cannot count the messages of %s", p->queue);
		(void) poll(NULL, 0, POLL_MS);
	}
}

/* Cancels the block's consumer, and reads the deliveries that came before the answer to the cancel. */
static relmq_code end_block(relmq__parking *p, const char *name, relmq__error *err)
{
	relmq_code code = cancel(fetcher(p), name, err);
	while (code == RELMQ_OK && relmq__conn_has_buffered(&fetcher(p)->conn))
		code = read_frames(p, fetcher(p), err);
	return code;
}

/* Fetches one block of messages. If none came, `info` gets the queue's count. */
static relmq_code fetch(relmq__parking *p, relmq__queue_info *info, relmq__error *err)
{
	char name[16];
	size_t size = block_size(p);
	relmq_code code = begin_block(p, size, err);

	bool is_full = fetcher(p)->blocks >= HOLDER_BLOCKS && p->fetched > p->acked;
	if (code == RELMQ_OK)
		code = renew_holders(p, err);
	if (code == RELMQ_OK && (is_full || relmq__conn_is_outdated(&fetcher(p)->conn)))
		code = relmq__holder_next(p, err);

	(void) snprintf(name, sizeof(name), "relmq.%09u", fetcher(p)->blocks++);
	if (code == RELMQ_OK)
		code = consume(fetcher(p), p->queue, name, size, err);
	if (code == RELMQ_OK)
		code = receive(p, size, err);
	if (code == RELMQ_OK && p->count == 0)
		code = count_as_consumer(p, info, err);
	return code == RELMQ_OK ? end_block(p, name, err) : code;
}

/* After an empty block, the count tells whether the messages are gone or the broker is slow. */
static relmq_code fetch_some(relmq__parking *p, relmq__error *err)
{
	int64_t end_ms = relmq__now_ms() + SILENCE_MS;
	for (;;) {
		relmq__queue_info info = { 0 };
		relmq_code code = fetch(p, &info, err);
		if (code != RELMQ_OK || p->count > 0 || info.ready == 0)
			return code;

		if (relmq__now_ms() > end_ms)
			return relmq__fail(err, RELMQ_EBROKER, RELMQ_F_RETRY,
			    "queue %s has %u messages and delivers none", p->queue, info.ready);
	}
}

relmq_code relmq__parking_fetch(relmq__parking *p, relmq__error *err)
{
	if (p->left == 0 || p->next < p->count)
		return RELMQ_OK;
	relmq_code code = fetch_some(p, err);
	p->lost = code != RELMQ_OK;
	if (!p->lost && p->count == 0)
		p->left = 0;
	return code;
}

relmq_code relmq__parking_next(relmq__parking *p, relmq__msg **msg, uint64_t *tag, relmq__error *err)
{
	*msg = NULL;
	relmq_code code = relmq__parking_fetch(p, err);
	if (code != RELMQ_OK || p->left == 0)
		return code;

	*msg = p->block[p->next].msg;
	*tag = p->block[p->next].tag;
	p->block[p->next++].msg = NULL;
	p->left--;
	return RELMQ_OK;
}

/* --- acks ----------------------------------------------------------------------------------- */

void relmq__parking_done(relmq__parking *p, uint64_t tag)
{
	relmq__acks_done(&p->holders[tag >> TAG_BITS]->acks, tag & ((1ULL << TAG_BITS) - 1), relmq__now_ms());
	p->acked++;
}

/* The broker ignores an ack on a channel that it has closed, so incoming frames are read first. */
static relmq_code flush(relmq__parking *p, relmq__holder *h, bool all, relmq__error *err)
{
	uint64_t tag;
	bool multiple;
	while (relmq__acks_next(&h->acks, relmq__now_ms(), all, &tag, &multiple)) {
		relmq_code code = read_frames(p, h, err);
		if (code != RELMQ_OK)
			return code;

		relmq__conn_begin(&h->conn);
		int rc = amqp_basic_ack(h->conn.state, RELMQ__CHANNEL, tag, multiple);
		relmq__conn_end(&h->conn);
		if (rc != AMQP_STATUS_OK)
			return relmq__conn_fail_status(&h->conn, rc, "basic.ack", err);
	}
	return RELMQ_OK;
}

relmq_code relmq__parking_flush(relmq__parking *p, bool all, relmq__error *err)
{
	relmq_code code = renew_holders(p, err);
	for (size_t i = 0; i < p->holder_count && code == RELMQ_OK; i++)
		code = flush(p, p->holders[i], all, err);
	p->lost = p->lost || code != RELMQ_OK;
	return code;
}

/* --- opening and counting ------------------------------------------------------------------- */

static relmq_code fail_unanswered(relmq__parking *p, relmq__error *err)
{
	p->lost = true;
	relmq__conn_close(&fetcher(p)->conn, false); /* a channel that waits for its queue answers no close */
	if (err->code == RELMQ_ENOMEM || err->native == AMQP_NOT_FOUND || err->native == AMQP_ACCESS_REFUSED)
		return err->code;

	LOG_DEBUG("dlx", "%s", err->text);
	return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, RELMQ__PARKING_UNANSWERED,
	    "queue %s does not answer, so its messages are not known: see whether it has a leader "
	    "(rabbitmq-queues quorum_status)",
	    p->queue);
}

/* Confirms a count of 0, by counting with a consumer of one message. If a message comes, it is the first block, and is
 * not counted in `info`. */
static relmq_code count_again(relmq__parking *p, relmq__queue_info *info, relmq__error *err)
{
	char name[16];
	(void) snprintf(name, sizeof(name), "relmq.%09u", fetcher(p)->blocks++);

	relmq_code code = begin_block(p, 1, err);
	if (code == RELMQ_OK)
		code = consume(fetcher(p), p->queue, name, 1, err);
	if (code == RELMQ_OK)
		code = count_as_consumer(p, info, err);
	if (code == RELMQ_OK)
		code = relmq__holder_expect(p, info->ready, err);
	if (code == RELMQ_OK && info->ready > 0)
		code = receive(p, 1, err);
	if (code == RELMQ_OK)
		code = end_block(p, name, err);
	if (code != RELMQ_OK)
		return fail_unanswered(p, err);

	info->consumers--;
	return RELMQ_OK;
}

/* A queue is empty only when its leader says so and no other reader can hold messages of it. */
static relmq_code confirm_count(relmq__parking *p, relmq__queue_info *info, relmq__error *err)
{
	int64_t end_ms = relmq__now_ms() + REQUEUE_MS;
	relmq_code code = RELMQ_OK;
	while (code == RELMQ_OK) {
		if (info->ready == 0 && info->consumers == 0)
			code = count_again(p, info, err);
		if (code != RELMQ_OK || info->ready + p->count > 0 || info->consumers == 0)
			break;

		if (relmq__now_ms() > end_ms)
			return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, RELMQ__PARKING_BUSY,
			    "queue %s has another reader, so its messages are not known: "
			    "try again when that reader is done",
			    p->queue);

		(void) poll(NULL, 0, POLL_MS);
		code = relmq__ladder_find(&fetcher(p)->conn, p->queue, info, err);
	}
	return code;
}

relmq_code relmq__parking_open_queue(
    relmq__parking *p, const relmq__rabbitmq_settings *settings, const char *queue, relmq__error *err)
{
	relmq__queue_info info;
	memset(p, 0, sizeof(*p));
	p->settings = *settings;
	/* No thread sends heartbeats while a person or a slow target is waited for. */
	p->settings.heartbeat_ms = 0;
	(void) snprintf(p->queue, sizeof(p->queue), "%s", queue);

	relmq_code code = relmq__holder_first(p, &info, err);
	if (code == RELMQ_OK)
		code = confirm_count(p, &info, err);
	if (code == RELMQ_OK && p->count == 0)
		code = relmq__holder_expect(p, info.ready, err);
	if (code != RELMQ_OK) {
		relmq__parking_close(p);
		return code;
	}

	p->there = p->left = info.ready + (uint32_t) p->count;
	p->shared = info.consumers > 0;
	return RELMQ_OK;
}

relmq_code relmq__parking_open(
    relmq__parking *p, const relmq__rabbitmq_settings *settings, const char *work_queue, relmq__error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	relmq__ladder_parked_name(name, work_queue);
	return relmq__parking_open_queue(p, settings, name, err);
}

relmq_code relmq__parking_count(
    const relmq__rabbitmq_settings *settings, const char *queue, uint64_t *ready, relmq__error *err)
{
	relmq__parking p;
	relmq_code code = relmq__parking_open_queue(&p, settings, queue, err);
	if (code != RELMQ_OK)
		return code;
	*ready = p.there;
	relmq__parking_close(&p);
	return RELMQ_OK;
}
