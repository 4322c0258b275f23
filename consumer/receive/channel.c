/* consumer/receive/channel.c - opens a connection, starts a consumer on each of its queues, and sends the acks. */
#include <poll.h>
#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/contact.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/receive/parts.h"
#include "dlx/ladder/ladder.h"
#include "mq/topology.h"

enum {
	FINISH_MS = 2000,  /* at a close, for the queues to take their last acks */
	AGAIN_MS = 500,    /* between two tries to open a partition's channel */
	RETIRED_MS = 60000 /* between two tries at a partition that is out of use and was deleted */
};

static const char LAST_TAG[] = "~"; /* sorts after the receiver's consumer tags, which begin with a digit */

bool relmq__channel_add(relmq__receiver *r, relmq__channel *c, relmq__channel_state *state)
{
	relmq__channel **channels = realloc(r->channels, (r->channel_count + 1) * sizeof(relmq__channel *));
	if (channels == NULL)
		return false;
	r->channels = channels;

	struct pollfd *fds = realloc(r->fds, (r->channel_count + 2) * sizeof(*fds));
	if (fds == NULL)
		return false;
	r->fds = fds;

	c->receiver = r;
	c->state = state;
	state->owner = c;
	c->queue_end = (unsigned) r->env->queue_count;
	c->outage = (relmq__outage) RELMQ__OUTAGE_INIT("receiver", "rabbitmq");
	c->outage.where = c->conn.hosts.text;
	c->conn.settings = &r->env->settings->rabbitmq;
	relmq__dispatcher_init(&c->dispatcher, &c->conn, r->events, c);

	r->fds[r->channel_count] = (struct pollfd){ .fd = -1 };
	r->channels[r->channel_count++] = c;
	return true;
}

void relmq__channel_break(relmq__channel *c, int code, const char *what, const char *text)
{
	if (c->is_broken)
		return;
	c->is_broken = true;

	char number[16] = "";
	if (code != 0)
		(void) snprintf(number, sizeof(number), "%d ", code);
	(void) relmq__fail_from(&c->broken, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, code, "rabbitmq %s %s: %s%s",
	    c->conn.hosts.text, what, number, text);
}

static void name_partition(const relmq__channel *c, char name[RELMQ__QUEUE_NAME_SIZE])
{
	relmq__partition_name(name, c->receiver->env->queues[c->queue_index].settings->queue, c->partition);
}

/* --- opening and closing --------------------------------------------------------------------- */

/* With hold_key or partitions, the receiver asks for a consumer timeout of 24 days. At a timeout, RabbitMQ 4.3 takes
 * back only the late messages, which then run out of order. Brokers before 4.3 ignore the argument. They close the
 * channel, which returns all messages in order. */
static amqp_table_t consume_arguments(const relmq__work_queue *q, amqp_table_entry_t *timeout)
{
	bool long_timeout = atomic_load(&q->agreed.holds_keys) || atomic_load(&q->partitioning.in_use);
	timeout->key = amqp_cstring_bytes("x-consumer-timeout");
	timeout->value.kind = AMQP_FIELD_KIND_I64;
	timeout->value.value.i64 = INT64_C(24) * 24 * 60 * 60 * 1000;
	return (amqp_table_t){ long_timeout && !q->refuses_timeout, timeout };
}

/* The queues that are subscribed already go on delivering during a call. Their messages go to the workers at once, so
 * that consumer.memory bounds them. */
static relmq_code call(relmq__channel *c, relmq__method_call method, relmq__error *err)
{
	c->read_ms = relmq__now_ms();
	relmq_code code = relmq__dispatch_call(&c->dispatcher, method, err);
	relmq__receiver_wake_workers(c->receiver);
	return code;
}

/* Sets the prefetch of each consumer that starts afterwards. Quorum queues refuse one for the whole channel
 * (global). */
static relmq_code set_prefetch(relmq__channel *c, size_t prefetch, relmq__error *err)
{
	amqp_basic_qos_t qos = { .prefetch_count = (uint16_t) prefetch };
	const relmq__method_call method = { "basic.qos", AMQP_BASIC_QOS_METHOD, AMQP_BASIC_QOS_OK_METHOD,
		.arguments = &qos };
	return call(c, method, err);
}

/* Subscribes to the queue `name`, which is the work queue with this index or one of its partitions. */
static relmq_code consume(relmq__channel *c, unsigned index, const char *name, size_t prefetch, relmq__error *err)
{
	char tag[RELMQ__QUEUE_NAME_SIZE + 16];
	amqp_table_entry_t timeout;
	relmq__work_queue *q = &c->receiver->env->queues[index];
	q->deferred_version++;
	atomic_store(&q->gets_all_keys, false);

	relmq_code code = set_prefetch(c, prefetch, err);
	if (code != RELMQ_OK)
		return code;

	(void) snprintf(tag, sizeof(tag), "%u:%.210s", index, name);
	amqp_basic_consume_t request = { .queue = amqp_cstring_bytes(name),
		.consumer_tag = amqp_cstring_bytes(tag),
		.arguments = consume_arguments(q, &timeout) };
	const relmq__method_call method = { "basic.consume", AMQP_BASIC_CONSUME_METHOD, AMQP_BASIC_CONSUME_OK_METHOD,
		.arguments = &request };

	code = call(c, method, err);
	if (code == RELMQ_OK)
		c->consumers++;
	else if (err->native == AMQP_PRECONDITION_FAILED) /* a classic queue refuses x-consumer-timeout */
		q->refuses_timeout = true;
	return code;
}

static void note_consumed(relmq__receiver *r, size_t index, bool consumed)
{
	const relmq__receiver_env *e = r->env;
	relmq__partitioning *p = &e->queues[index].partitioning;
	relmq__reporter_subscribed(e->reporter, index, consumed && !r->by_queue[index].waits);
	atomic_store(&p->routes, false);
	if (atomic_exchange(&p->consumed, consumed) != consumed && atomic_load(&p->in_use))
		relmq__queue_wake(e->mailboxes->to_router);
}

/* presence.c has checked the queue's ladder, before the channel had a consumer or on another connection. */
static relmq_code consume_queue(relmq__channel *c, unsigned index, relmq__error *err)
{
	relmq__receiver *r = c->receiver;
	const relmq__work_queue *q = &r->env->queues[index];
	relmq_code code = RELMQ_OK;

	relmq__db turn = { 0 };
	r->by_queue[index].waits =
	    relmq__work_queue_must_wait(q) || !relmq__sole_may_subscribe(&r->presence, index, &turn);
	if (!r->by_queue[index].waits)
		code = consume(c, index, q->settings->queue, r->by_queue[index].prefetch, err);
	relmq__db_close(&turn);

	r->presence.last_delivery_ms[index] = relmq__now_ms();
	note_consumed(r, index, code == RELMQ_OK);
	RELMQ_FAIL_POINT("receiver.subscribed");
	return code;
}

static relmq_code open_connection(relmq__channel *c, const char *name, relmq__error *err)
{
	relmq_code code = relmq__conn_open(&c->conn, &c->receiver->env->settings->rabbitmq, name, err);
	return code == RELMQ_OK ? relmq__conn_take_long_headers(&c->conn, err) : code;
}

/* Sizes the mailboxes and the acks for the channel's `prefetch`. `least` is the smallest prefetch of its consumers. */
static relmq_code make_room(relmq__channel *c, size_t prefetch, size_t least, relmq__error *err)
{
	if (prefetch > c->room && relmq__mailboxes_grow(c->receiver->env->mailboxes, prefetch - c->room))
		c->room = prefetch;
	c->prefetch = prefetch;
	relmq__acks_free(&c->acks);
	bool ok = prefetch <= c->room && relmq__acks_init(&c->acks, least, (prefetch + least - 1) / least);
	return ok ? RELMQ_OK : relmq__fail_nomem(err);
}

static relmq_code make_room_for_all(relmq__channel *c, relmq__error *err)
{
	relmq__receiver *r = c->receiver;
	size_t sum = 0, least = UINT16_MAX;
	for (size_t i = c->queue_index; i < c->queue_end; i++) {
		size_t prefetch = r->by_queue[i].prefetch = atomic_load(&r->env->queues[i].agreed.prefetch);
		sum += prefetch;
		least = relmq__min(prefetch, least);
	}
	return make_room(c, sum, least, err);
}

static void begin_generation(relmq__channel *c)
{
	relmq__acks_reset(&c->acks);
	c->receiver->changes++;
	c->opened_ms = c->backlog_ms = relmq__now_ms();
	c->steady_ms = c->was_silent ? c->steady_ms : c->opened_ms;
	c->is_broken = c->gets_returned = c->was_silent = false;
	c->consumers = 0;
	c->node.heard_ms = c->opened_ms;
	c->node.probed_ms = 0;
	c->generation = ++c->receiver->generations;
	atomic_store(&c->state->generation, c->generation);
}

/* All ladders are checked before the first consume, because a refusal closes the channel and cancels its deliveries. */
static relmq_code open_all(relmq__channel *c, relmq__error *err)
{
	relmq__presence *presence = &c->receiver->presence;

	relmq_code code = open_connection(c, "relmq-consumer receiver", err);
	if (code == RELMQ_OK)
		code = relmq__presence_check(presence, &c->conn, c->queue_index, c->queue_end, err);
	if (code == RELMQ_OK)
		code = make_room_for_all(c, err);

	begin_generation(c);

	for (unsigned i = c->queue_index; i < c->queue_end && code == RELMQ_OK; i++)
		if (!presence->absent[i])
			code = consume_queue(c, i, err);
	return code;
}

relmq_code relmq__channel_open_partition(relmq__channel *c, relmq__error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	name_partition(c, name);

	relmq_code code = open_connection(c, "relmq-consumer partition", err);
	size_t prefetch = atomic_load(&c->receiver->env->queues[c->queue_index].agreed.prefetch);
	if (code == RELMQ_OK)
		code = make_room(c, prefetch, prefetch, err);

	begin_generation(c);
	if (code == RELMQ_OK)
		code = relmq__ladder_find(&c->conn, name, NULL, err);
	if (code == RELMQ_OK)
		code = consume(c, c->queue_index, name, prefetch, err);

	if (code == RELMQ_OK)
		atomic_fetch_or(&c->receiver->env->queues[c->queue_index].partitioning.subscribed,
		    relmq__partition_bit(c->partition));
	return code;
}

/* Closes the connection. Ends the generation first, so that no thread still counts on an ack. */
static void end_generation(relmq__channel *c, bool graceful)
{
	const relmq__receiver_env *e = c->receiver->env;
	/* From here on no delivery of this generation is acked or started, because the broker delivers it again. */
	atomic_store(&c->state->generation, 0);
	atomic_store(&c->state->leaving, false);

	if (!c->is_partition) {
		for (size_t i = c->queue_index; i < c->queue_end; i++)
			note_consumed(c->receiver, i, false);
	} else {
		atomic_fetch_and(
		    &e->queues[c->queue_index].partitioning.subscribed, ~relmq__partition_bit(c->partition));
		atomic_fetch_and(&e->queues[c->queue_index].partitioning.active, ~relmq__partition_bit(c->partition));
	}

	relmq__conn_close(&c->conn, graceful);
	relmq__dispatcher_reset(&c->dispatcher);
}

void relmq__channel_free(relmq__channel *c)
{
	end_generation(c, false);
	relmq__acks_free(&c->acks);
	relmq__arrivals_free(&c->arrivals);
}

/* A missing partition that is out of use is no outage: an operator may delete it. */
static void note_partition_lost(relmq__channel *c, const relmq__error *err)
{
	relmq__receiver *r = c->receiver;
	unsigned count = atomic_load(&r->env->queues[c->queue_index].partitioning.count);
	bool retired = err->native == AMQP_NOT_FOUND && (count == 1 || c->partition >= count);

	c->open_at_ms = relmq__now_ms() + relmq__jitter_ms(AGAIN_MS);
	c->gone_until_ms = retired ? relmq__now_ms() + RETIRED_MS : 0;
	if (retired || relmq__conn_at_limit(err)) /* rotation.c logs the broker's connection limit */
		return;

	r->partitions_failed_ms = relmq__now_ms();
	relmq__outage_failed(&r->partitions_outage, err);
}

/* A configuration that the broker cannot follow is fatal: no later try would help. */
void relmq__channel_lost(relmq__channel *c, const relmq__error *err)
{
	relmq__receiver *r = c->receiver;
	end_generation(c, false);
	c->renews = c->was_silent = false;
	relmq__reporter_broker_failed(r->env->reporter, err);

	if (err->code == RELMQ_ECONFIG) {
		relmq__control_fail(r->env->control, err);
	} else if (c->is_partition) {
		note_partition_lost(c, err);
	} else {
		relmq__outage_failed(&c->outage, err);
		if (relmq__channel_is_main(c))
			relmq__contact_lost(RELMQ__WITH_BROKER, err->text);
	}

	relmq__mailboxes_wake_all(r->env->mailboxes);
}

/* Without the database no delivery could be finished. And without a bound on the deliveries of earlier generations, the
 * queues between the threads could overflow. */
bool relmq__channel_may_open(const relmq__channel *c)
{
	const relmq__receiver_env *e = c->receiver->env;
	return !atomic_load(&e->control->draining) && relmq__session_pool_ready(e->sessions) &&
	    atomic_load(&e->sessions->answered_ms) > c->receiver->cut_off_ms &&
	    c->in_flight + c->room <= RELMQ__IN_FLIGHT_FACTOR * c->room;
}

/* Closes a channel of work queues that could not subscribe. The broker's limit of consumers is no outage. */
static void fail_to_subscribe(relmq__channel *c, relmq__error *err)
{
	if (!relmq__spread_note_refusal(c, err) || c->queue_end - c->queue_index <= c->consumers) {
		relmq__channel_lost(c, err);
		return;
	}

	end_generation(c, false);
	relmq__mailboxes_wake_all(c->receiver->env->mailboxes);
	if (!relmq__spread_queues(c)) {
		(void) relmq__fail_nomem(err);
		relmq__channel_lost(c, err);
	}
}

/* No handler starts before the channel has all its consumers. If the broker refused the last one, the channel would
 * close, the outcome of a call that had failed meanwhile would be lost, and the call repeated. */
static bool subscribe(relmq__channel *c)
{
	relmq__error err = {};
	relmq__receiver *r = c->receiver;
	const unsigned first = c->queue_index, end = c->queue_end;

	for (unsigned i = first; i < end; i++)
		r->by_queue[i].is_held = true;

	relmq_code code = open_all(c, &err);
	if (code != RELMQ_OK)
		fail_to_subscribe(c, &err);

	for (unsigned i = first; i < end; i++)
		relmq__sides_release(r, i);
	relmq__receiver_wake_workers(r);
	return code == RELMQ_OK;
}

static void log_start(const relmq__receiver *r)
{
	LOG_INFO("receiver", "consuming %zu queue(s) on rabbitmq %s, prefetch %zu",
	    r->env->queue_count - r->presence.count, r->main.conn.hosts.text,
	    (size_t) relmq__settings_prefetch(&r->env->settings->consumer, 0));

	for (size_t i = 0; i < r->env->queue_count; i++) {
		const relmq__work_queue *q = &r->env->queues[i];
		if (q->concurrency > 0)
			LOG_INFO("receiver", "queue %s has concurrency %zu and prefetch %zu", q->settings->queue,
			    q->concurrency, r->by_queue[i].prefetch);
	}
}

/* A further channel opens only while the main channel is open, and on its host, which is known to answer. */
bool relmq__channel_open_if_due(relmq__channel *c)
{
	relmq__receiver *r = c->receiver;
	bool is_main = relmq__channel_is_main(c);
	if (!is_main && r->main.conn.state == NULL)
		return false;
	if (relmq__outage_wait_ms(&c->outage) > 0 || !relmq__channel_may_open(c))
		return false;

	if (!is_main && !c->renews)
		c->conn.hosts = r->main.conn.hosts;
	c->renews = false;
	if (!subscribe(c))
		return true;

	/* Only a stable connection ends an outage: see end_outage_if_stable() in loop.c. */
	c->opened_ms = relmq__now_ms();
	relmq__contact_made(RELMQ__WITH_BROKER);
	if (!r->has_begun)
		log_start(r);
	r->has_begun = true;
	return true;
}

/* A closed channel subscribes to the queue when it opens. */
static void consume_later(relmq__receiver *r, unsigned index)
{
	relmq__error err;
	relmq__channel *c = relmq__spread_channel_of(r, index);
	if (c->conn.state == NULL)
		return;
	if (consume_queue(c, index, &err) != RELMQ_OK)
		fail_to_subscribe(c, &err);
}

void relmq__receiver_consume_found(relmq__receiver *r)
{
	unsigned index;

	relmq__presence_review(&r->presence);
	while (r->main.conn.state != NULL) {
		if (!relmq__presence_found(&r->presence, &index))
			break;
		LOG_INFO("receiver", "consuming queue %s, too", r->env->queues[index].settings->queue);
		consume_later(r, index);
	}

	for (index = 0; index < r->env->queue_count; index++) {
		if (!r->by_queue[index].waits || r->presence.absent[index])
			continue;
		r->presence.last_delivery_ms[index] = relmq__now_ms(); /* an unsubscribed queue is not silent */
		if (!relmq__work_queue_must_wait(&r->env->queues[index]))
			consume_later(r, index);
	}
}

/* basic.qos needs no right, and changes nothing: each new subscription sets its own prefetch. */
bool relmq__channel_is_drained(relmq__channel *c)
{
	relmq__error err;
	if (c->is_broken || c->dispatcher.pending != 0 || c->node.probed_ms != 0 || atomic_load(&c->state->leaving))
		return false;

	uint64_t before = c->dispatcher.deliveries;
	if (set_prefetch(c, 1, &err) == RELMQ_OK)
		return c->dispatcher.deliveries == before && !c->is_broken && !relmq__conn_has_buffered(&c->conn);
	relmq__channel_lost(c, &err);
	return false;
}

/* --- acks ------------------------------------------------------------------------------------ */

/* Single acks come in bursts, when calls end out of order. A cork puts a burst into one packet. */
relmq_code relmq__channel_send_acks(relmq__channel *c, bool all, relmq__error *err)
{
	uint64_t tag;
	bool multiple, is_corked = false;
	int rc = AMQP_STATUS_OK;

	while (rc == AMQP_STATUS_OK && relmq__acks_next(&c->acks, relmq__now_ms(), all, &tag, &multiple)) {
		if (!multiple && !is_corked) {
			relmq__conn_cork(&c->conn, true);
			is_corked = true;
		}

		RELMQ_FAIL_POINT("consumer.before_ack");
		relmq__conn_begin(&c->conn);
		rc = amqp_basic_ack(c->conn.state, RELMQ__CHANNEL, tag, multiple);
		relmq__conn_end(&c->conn);
	}

	if (rc != AMQP_STATUS_OK)
		return relmq__conn_fail_status(&c->conn, rc, "basic.ack", err);
	if (is_corked)
		relmq__conn_cork(&c->conn, false);
	return RELMQ_OK;
}

enum { USUAL_LIMIT = 10 }; /* of a channel's consumers, where a hosted broker has one */

/* Waits until the queues have the last acks, or finished messages would be redelivered. After FINISH_MS no further
 * queue is asked. */
static relmq_code finish_acks(relmq__channel *c, relmq__error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	const relmq__receiver *r = c->receiver;
	relmq_code code = RELMQ_OK;
	int64_t end_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(FINISH_MS);

	if (!relmq__acks_unsure(&c->acks, relmq__now_ms()))
		return RELMQ_OK;

	if (r->consumers_max != 0 && c->consumers >= r->consumers_max) { /* no room for the consumer that asks */
		relmq__queue_await_acks(c->acks.told_ms);
		return RELMQ_OK;
	}

	/* A channel may be exactly at a limit that no refusal has shown. The consumer that asks would then close it. */
	if (r->consumers_max == 0 && c->consumers >= USUAL_LIMIT)
		relmq__queue_await_acks(c->acks.told_ms);

	if (c->is_partition) {
		name_partition(c, name);
		return relmq__queue_finish_acks(&c->conn, name, LAST_TAG, err);
	}

	for (size_t i = c->queue_index; i < c->queue_end && code == RELMQ_OK; i++)
		if (!r->presence.absent[i] && !r->by_queue[i].waits && relmq__now_ms() < end_ms)
			code = relmq__queue_finish_acks(&c->conn, r->env->queues[i].settings->queue, LAST_TAG, err);
	return code;
}

void relmq__channel_close(relmq__channel *c)
{
	relmq__error err;
	if (c->conn.state == NULL)
		return;

	relmq_code code = relmq__channel_send_acks(c, true, &err);
	if (code == RELMQ_OK)
		code = finish_acks(c, &err);

	if (code == RELMQ_OK)
		end_generation(c, true);
	else if (relmq__spread_note_refusal(c, &err)) /* the broker has closed the connection already */
		end_generation(c, false);
	else
		relmq__channel_lost(c, &err);
}
