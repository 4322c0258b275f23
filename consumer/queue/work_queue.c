/* consumer/queue/work_queue.c - derives a queue's rules from the configuration, and applies them to a delivery. */
#include "consumer/queue/work_queue.h"

#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/minmax.h"
#include "consumer/delivery/conflict.h"
#include "consumer/delivery/saga_answer.h"
#include "consumer/queue/reply_guard.h"
#include "mq/fields.h"
#include "records/message/reason.h"
#include "records/message/repair.h"
#include "records/message/replay.h"
#include "records/saga/saga.h"
#include "spans/context.h"

relmq_code relmq__work_queue_configure(
    relmq__work_queue *q, const relmq__settings *s, const relmq__consumer_queue *entry, relmq__error *err)
{
	q->settings = entry;
	q->dlx = relmq__settings_dlx(s, entry->queue);
	q->consumer = entry->name;
	q->without_broker = s->broker == RELMQ__BROKER_NONE;

	relmq_code code = relmq__source_parse_key(&q->key_from, entry->key_from, err);
	if (code == RELMQ_OK)
		code = relmq__once_per_parse(&q->once_per, entry, err);
	if (code == RELMQ_OK)
		code = relmq__once_per_parse_compare(&q->once_per, entry, err);
	return code == RELMQ_OK ? relmq__identity_parse(&q->identity, entry->id_from, err) : code;
}

enum { RATE_PREFETCH_MS = 30000 };

/* Cuts the prefetch to what the rate lets start soon. Further messages would only run into the broker's consumer
 * timeout. */
static size_t prefetch_for(const relmq__work_queue *q, const relmq__consumer_settings *s)
{
	const relmq__consumer_queue *entry = q->settings;
	int64_t prefetch = relmq__settings_prefetch(s, (int64_t) q->concurrency);
	bool has_long_calls = q->concurrency > 0 && entry->handler_timeout_ms > RATE_PREFETCH_MS;
	int64_t soon = entry->rate * (has_long_calls ? entry->handler_timeout_ms : RATE_PREFETCH_MS) / 1'000'000;
	return (size_t) (entry->rate > 0 ? relmq__min(prefetch, 2 + soon / entry->partitions) : prefetch);
}

/* A batch locks the rows of all its messages in the order of their arrival, so it can deadlock with an application
 * that locks in a fixed order. InnoDB then ends the smaller transaction, which is the application's. */
static bool runs_singly(const relmq__work_queue *q)
{
	const relmq__handler *h = q->handler;
	if (q->settings->batch_max != 0)
		return false;
	if (h->ops->runs_user_code)
		return h->ops->run_batch == NULL;
	return q->settings->handler.kind == RELMQ__HANDLER_SQL &&
	    (!h->only_inserts || atomic_load(&h->inserts_lock_rows));
}

void relmq__work_queue_size_batches(relmq__work_queue *q, const relmq__consumer_settings *s)
{
	int64_t configured = q->settings->batch_max > 0 ? q->settings->batch_max : s->batch_max;
	if (atomic_load(&q->handler->needs_reset))
		configured = 1;

	atomic_store(&q->could_batch, configured > 1 && runs_singly(q));
	atomic_store(&q->batch_max, runs_singly(q) ? 1 : (size_t) configured);
}

void relmq__work_queue_begin(relmq__work_queue *q, unsigned index, const relmq__consumer_settings *s)
{
	q->index = index;
	/* A C callback has no `concurrency`, even if the configuration gives the queue an external handler. */
	q->concurrency = relmq__handler_is_external(q->handler) ? (size_t) q->settings->concurrency : 0;
	relmq__work_queue_size_batches(q, s);
	q->prefetch = prefetch_for(q, s);

	atomic_store(&q->agreed.prefetch, q->prefetch);
	atomic_store(&q->agreed.holds_keys, q->settings->on_retry == RELMQ__RETRY_HOLD_KEY);
	atomic_store(&q->agreed.shares_name, true); /* until the queues' rows have been read */
	atomic_store(&q->partitioning.in_use, q->settings->partitions > 1);

	relmq__breaker_init(&q->breaker, q->concurrency, q->settings->outage_limit_ms);
	(void) pthread_mutex_init(&q->foreign.lock, NULL);
	relmq__call_rate_init(&q->rate, q->settings->rate);

	relmq__repeats_init(&q->retry_log, RELMQ_LOG_INFO, "worker");
	relmq__repeats_init(&q->failure_log, RELMQ_LOG_INFO, "worker");
	relmq__repeats_init(&q->uncounted_log, RELMQ_LOG_WARN, "worker");
	relmq__repeats_init(&q->parking_log, RELMQ_LOG_WARN, "failure publisher");
	relmq__repeats_init(&q->answer_log, RELMQ_LOG_INFO, "worker");
	relmq__repeats_init(&q->defer_log, RELMQ_LOG_INFO, "worker");
	relmq__repeats_init(&q->pause_log, RELMQ_LOG_WARN, "worker");
	relmq__repeats_init(&q->ended_log, RELMQ_LOG_ERROR, "worker");
	relmq__repeats_init(&q->once_log, RELMQ_LOG_INFO, "worker");
}

void relmq__work_queue_end(relmq__work_queue *q)
{
	relmq__breaker_free(&q->breaker);
	(void) pthread_mutex_destroy(&q->foreign.lock);
	relmq__buf_free(&q->foreign.names);

	relmq__repeats_end(&q->retry_log);
	relmq__repeats_end(&q->failure_log);
	relmq__repeats_end(&q->uncounted_log);
	relmq__repeats_end(&q->parking_log);
	relmq__repeats_end(&q->answer_log);
	relmq__repeats_end(&q->defer_log);
	relmq__repeats_end(&q->pause_log);
	relmq__repeats_end(&q->ended_log);
	relmq__repeats_end(&q->once_log);
}

void relmq__work_queue_tick_logs(relmq__work_queue *q)
{
	relmq__repeats_tick(&q->retry_log);
	relmq__repeats_tick(&q->failure_log);
	relmq__repeats_tick(&q->uncounted_log);
	relmq__repeats_tick(&q->parking_log);
	relmq__repeats_tick(&q->answer_log);
	relmq__repeats_tick(&q->defer_log);
	relmq__repeats_tick(&q->pause_log);
	relmq__repeats_tick(&q->ended_log);
	relmq__repeats_tick(&q->once_log);
}

void relmq__work_queue_resizes(relmq__work_queue *q, bool resizes)
{
	if (atomic_load(&q->partitioning.resizes))
		q->deferred_version++;
	atomic_store(&q->partitioning.resizes, resizes);
}

/* During a resize, and while a partition refuses messages, the router could only keep them unacked. Each restart would
 * then raise their delivery count, until the broker parks them. */
bool relmq__work_queue_must_wait(const relmq__work_queue *q)
{
	const relmq__partitioning *p = &q->partitioning;
	return atomic_load(&q->agreed.leaves) || atomic_load(&p->resizes) ||
	    (atomic_load(&p->in_use) && atomic_load(&p->refusing) != 0);
}

static bool is_in_list_of_key(const relmq_delivery *d)
{
	const relmq__key_batch *batch = d->row.key_batch;
	amqp_bytes_t list = relmq__delivery_list_key(d);
	return relmq__delivery_order_key(d).len > 0 && batch->list_len == list.len &&
	    memcmp(batch->list, list.bytes, list.len) == 0;
}

/* A message that has used an attempt in its key's list stays there, also if the queue has stopped holding keys. */
static relmq__retry_list retry_place(const relmq__work_queue *q, const relmq_delivery *d)
{
	bool holds_key = relmq__delivery_order_key(d).len > 0 && atomic_load(&q->agreed.holds_keys);
	if (d->row.key_batch == NULL)
		return holds_key ? RELMQ__WAITS_WITH_KEY : RELMQ__WAITS_IN_OWN_LIST;
	if (!is_in_list_of_key(d))
		return RELMQ__WAITS_IN_OWN_LIST;

	bool was_retried_in_list = d->reason[0] != '\0' && !d->history.has_failed;
	return holds_key || was_retried_in_list ? RELMQ__WAITS_WITH_KEY : RELMQ__WAITS_IN_NEW_LIST;
}

/* Whether the message is a repair whose check has declared that it may take effect again and again. */
static bool is_repeatable_repair(const relmq_delivery *d)
{
	amqp_bytes_t id = relmq__msg_header_bytes(d->msg, RELMQ__REPAIR_H_REPEATABLE);
	return relmq__bytes_equal(id, relmq__delivery_id_bytes(d));
}

/* Whether once_per applies to the delivery. Of a saga's messages it applies only to the start: the coordinator needs
 * each answer, and awaits one for each command and undo. A message for which the handler has nothing to do must not use
 * up a step. May give the delivery its type. */
static bool needs_step(const relmq__work_queue *q, relmq_delivery *d)
{
	const relmq__handler *h = q->handler;
	bool is_rejected = relmq__delivery_id_bytes(d).len == 0 || d->state != RELMQ__DELIVERY_QUEUED;
	if (q->once_per.part_count == 0 || is_rejected || is_repeatable_repair(d))
		return false;

	bool is_coordinator = q->settings->handler.kind == RELMQ__HANDLER_SAGA;
	bool is_answer = is_coordinator && relmq__msg_header(d->msg, RELMQ__SAGA_H_ANSWER) != NULL;
	if (is_answer || d->saga.role != RELMQ__ROLE_NONE)
		return false;

	return h == NULL || h->ops->has_work == NULL || h->ops->has_work(h, d);
}

/* Sets one_per_batch where a failure must stop the key: an external handler cannot undo the call of the next
 * message. */
void relmq__work_queue_assign(const relmq__work_queue *q, relmq_delivery *d)
{
	d->queue_index = q->index;
	d->queue = q->settings->queue;
	d->consumer = q->consumer;
	d->shares_name = atomic_load(&q->agreed.shares_name);

	d->saga.role = relmq__participant_role(d);
	if (q->reply_guard != NULL)
		relmq__reply_guard_judge(q->reply_guard, q->settings, d);
	relmq__identity_give_key(&q->key_from, d);
	d->order.is_replay = relmq__is_replay(d->msg);
	relmq__conflict_judge_arrival(d);
	if (needs_step(q, d))
		relmq__once_per_read(&q->once_per, d);

	d->key.hash = relmq__delivery_hash(d);
	d->key.order = d->key.hash + q->index;
	d->worker.isolated = d->worker.isolated || (d->history.strikes > 0 && !relmq__handler_is_external(q->handler));

	d->key.on_retry = retry_place(q, d);
	d->key.one_per_batch =
	    q->concurrency > 0 || (d->key.on_retry == RELMQ__WAITS_WITH_KEY && relmq__handler_is_external(q->handler));
}

size_t relmq__work_queue_tier(const relmq__work_queue *q, const relmq_delivery *d)
{
	return relmq__min(d->attempt, q->dlx->tier_count) - 1;
}

int64_t relmq__work_queue_delay_ms(const relmq__work_queue *q, const relmq_delivery *d)
{
	if (d->verdict != RELMQ_RETRY || q->dlx->tier_count == 0 || (int64_t) d->attempt >= q->settings->max_attempts)
		return 0;

	int64_t delay_ms = relmq__duration_ms(q->dlx->tiers[relmq__work_queue_tier(q, d)]);
	return relmq__max(delay_ms, d->handler.retry_after_ms);
}

int64_t relmq__work_queue_pause(relmq__work_queue *q, const relmq_delivery *d)
{
	char pause[RELMQ__DURATION_SIZE];
	int64_t until_ms = relmq__now_ms() + d->handler.pause_ms, known_ms = atomic_load(&q->paused_until_ms);
	while (known_ms < until_ms && !atomic_compare_exchange_weak(&q->paused_until_ms, &known_ms, until_ms))
		continue;

	relmq__duration_text(d->handler.pause_ms, pause);
	LOG_ABOUT(d->msg, d->queue,
	    relmq__repeats_log(&q->pause_log, "queue %s: the handler of message %s pauses the queue for %s%s%s",
	        d->queue, relmq_delivery_id(d), pause, d->reason[0] != '\0' ? ": " : "",
	        relmq__reason_logged(d->reason)));
	return until_ms;
}

relmq_code relmq__work_queue_error(const relmq__work_queue *q, const relmq__error *why, relmq__error *err)
{
	return relmq__fail_from(
	    err, why->code, why->flags, why->origin, why->native, "queue %s: %s", q->settings->queue, why->text);
}

relmq_code relmq__work_queue_check(const relmq__work_queue *q, relmq__db *db, relmq__error *err)
{
	relmq__error why = {};
	relmq__handler *h = q->handler;
	if (h->ops->check == NULL || h->ops->check(h, db, &why) == RELMQ_OK)
		return RELMQ_OK;
	return relmq__work_queue_error(q, &why, err);
}
