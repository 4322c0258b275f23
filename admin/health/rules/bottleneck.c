/* admin/health/rules/bottleneck.c - one sentence for each cause of a bottleneck, and the hints on batches and order. */
#include <stdio.h>
#include <string.h>

#include "admin/health/rules/rule.h"
#include "base/cell.h"
#include "base/fit.h"
#include "base/shorten.h"
#include "settings/key.h"

static const char *remedy_for_workers(const relmq__snapshot *s, const char *queue)
{
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++)
		if (q->consumer != NULL && strcmp(q->name, queue) == 0 &&
		    relmq__handler_kind_is_external(q->consumer->handler.kind))
			return "set the queue's concurrency to the number of calls that the handler can take at once";
	return "raise it if the database can take more, or speed up the handler";
}

static relmq__bottleneck_text say_bottleneck(
    const relmq__snapshot *s, const relmq__queue_report *q, const char *lead, const char *reason)
{
	relmq__bottleneck_text t = { "" };
	char age[RELMQ__AGE_SIZE], rate[RELMQ__CONFIG_DECIMAL_SIZE];
	if (q == NULL || !s->reports.known)
		return t;

	const relmq__report_bottleneck *b = &q->sum.bottleneck;
	if (reason[0] == '\0')
		reason = "no reason given";
	long long limit = b->limit;
	relmq__age_text(b->for_ms / 1000, age);
#define SAY(words, ...) \
	relmq__shorten(t.text, sizeof(t.text), relmq__sentence_of("%sfor %s " words, lead, age, __VA_ARGS__).text)
	switch (b->cause) {
	case RELMQ__CAUSE_NONE:
		break;
	case RELMQ__CAUSE_WORKERS:
		SAY("messages have waited for a worker, and consumer.workers is %lld; %s", limit,
		    remedy_for_workers(s, q->queue));
		break;
	case RELMQ__CAUSE_PREFETCH:
		SAY("the %lld prefetched messages have had too few keys to use all calls; if later messages have other"
		    " keys, raise consumer.prefetch, or concurrency, which its default follows",
		    limit);
		break;
	case RELMQ__CAUSE_CONCURRENCY:
		SAY("all calls have been busy, and the queue's concurrency is %lld;"
		    " raise it if the handler can take more",
		    limit);
		break;
	case RELMQ__CAUSE_OVERLOAD:
		SAY("messages have waited for an overloaded service, which gets %lld calls at once although the queue's"
		    " concurrency is %lld; give the service more capacity, or lower concurrency",
		    (long long) b->allowed, limit);
		break;
	case RELMQ__CAUSE_RATE:
		SAY("messages have waited for the queue's rate, which is %s a second;"
		    " raise it if the service allows more",
		    relmq__config_decimal(q->sum.rate, rate));
		break;
	case RELMQ__CAUSE_PAUSE:
		SAY("the handler has done no message, and has failed or asked for a pause (%s); the consumer tries again"
		    " by itself, and `relmq waiting list` shows the messages",
		    reason);
		break;
	case RELMQ__CAUSE_REFUSAL:
		SAY("the service or its proxy has refused the consumer (%s); correct the proxy's login or rules,"
		    " or the credentials; the consumer reads headers_file and its TLS files again by itself",
		    reason);
		break;
	}
#undef SAY
	return t;
}

relmq__bottleneck_text relmq__bottleneck_say(const relmq__snapshot *s, const relmq__queue_report *q, const char *lead)
{
	return say_bottleneck(s, q, lead, q != NULL ? q->sum.bottleneck.reason : "");
}

relmq__bottleneck_text relmq__evaluation_bottleneck(relmq__evaluation *e, const char *lead)
{
	const relmq__queue_report *q = e->queue->report;
	bool has_reason = q != NULL && q->sum.bottleneck.cause >= RELMQ__CAUSE_PAUSE;
	return say_bottleneck(
	    e->snapshot, q, lead, has_reason ? relmq__evaluation_reason(e, q->sum.bottleneck.reason) : "");
}

relmq__bottleneck_text relmq__batches_say(const relmq__queue_report *q)
{
	relmq__bottleneck_text t = { "" };
	if (q != NULL && q->sum.batch_gain_percent > 0)
		(void) snprintf(t.text, sizeof(t.text),
		    "the queue is behind with one message a transaction, and its \"batch_max\": 100 would make it"
		    " roughly %.0f times as fast, or more; that is safe if no other transaction locks several of the rows that"
		    " the handler locks, or else a deadlock with a batch can end the application's transaction",
		    1 + (double) q->sum.batch_gain_percent / 100);
	return t;
}

/* Without a broker, with partitions and for the whole queue, a message can have a key before a consumer counts it. */
static const char *what_defeats_key_from(
    const relmq__snapshot *s, const relmq__queue_report *q, const relmq__consumer_queue *entry)
{
	const relmq__dlx_queue *ladder = relmq__settings_dlx(s->settings, q->queue);
	bool has_broker = s->settings->broker != RELMQ__BROKER_NONE;
	bool any_relay_can = entry->partitions > 1 || strcmp(entry->key_from, "queue") == 0;

	if (entry->on_retry != RELMQ__RETRY_HOLD_KEY)
		return "in spite of key_from, later messages overtake a retry; set \"on_retry\": \"hold_key\"";
	if (has_broker && q->subscribed > 1 && ladder != NULL && ladder->work_queue == RELMQ__QUEUE_FOREIGN)
		return "several consumers keep the order of key_from only if the queue has x-single-active-consumer";
	if (any_relay_can ? s->relays.count > 0 : !has_broker && s->relays.count > 1)
		return "outbox rows can change places before key_from applies; only one business_key keeps their order";
	return "";
}

/* An idle queue is judged by its totals, unless it has key_from: the totals may be older than that. */
relmq__bottleneck_text relmq__keyless_say(const relmq__snapshot *s, const relmq__queue_report *q)
{
	relmq__bottleneck_text t = { "" };
	const relmq__consumer_queue *entry = q != NULL ? relmq__settings_consumed(s->settings, q->queue) : NULL;
	if (q == NULL ||
	    (entry != NULL && (entry->consumers == RELMQ__CONSUMERS_ALL || entry->handler.kind == RELMQ__HANDLER_SAGA)))
		return t;

	bool is_set = entry != NULL && entry->key_from != NULL && entry->key_from[0] != '\0';
	const relmq__report_counts *c = is_set || q->sum.recent.done > 0 ? &q->sum.recent : &q->sum.total;
	const char *advice = !is_set
	    ? "if order matters, send a business_key or set the queue's key_from"
	    : "they are older than key_from, or come from an outbox, which keeps an order only by business_key";

	if (c->keyless > 0)
		(void) relmq__fit_text(t.text, sizeof(t.text),
		    "%llu of %llu messages came without a key, and may have changed places; %s",
		    (unsigned long long) c->keyless, (unsigned long long) c->done, advice);
	else if (is_set)
		(void) relmq__fit_text(t.text, sizeof(t.text), "%s", what_defeats_key_from(s, q, entry));
	return t;
}

#define CAN_REFUSE "with \"pipelined\", queue %s can refuse a row at its length limit, and accept a later one"

/* The ordering applies to all rows of a relay, so every queue counts, and not only that of the key. */
relmq__bottleneck_text relmq__ordering_say(const relmq__snapshot *s, const relmq__seen_relay *relay)
{
	relmq__bottleneck_text t = { "" };
	char age[RELMQ__AGE_SIZE];
	const char *limited = NULL,
	           *key = json_string_value(json_object_get(json_object_get(relay->report, "hot_key"), "key"));
	int64_t for_ms = relmq__seen_relay_number(relay, "hot_key", "for_ms");
	bool all_known = s->queue_count > 0;

	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++) {
		all_known = all_known && q->policies.limits_known;
		limited = limited == NULL && q->policies.has_limit ? q->name : limited;
	}

	if (limited != NULL && json_is_true(json_object_get(relay->report, "pipelined")))
		(void) snprintf(t.text, sizeof(t.text),
		    "warning: " CAN_REFUSE "; for a strict order, set publisher.ordering to \"key\"", limited);

	if (key == NULL || for_ms < s->settings->alerts.growing_interval_ms)
		return t;

	relmq__age_text(for_ms / 1000, age);
	size_t n = relmq__fit_text(t.text, sizeof(t.text), "%s",
	    relmq__sentence_of(
	        "bottleneck: for %s the rows of key %s have waited for each other's confirms; ", age, key)
	        .text);
	if (limited != NULL)
		(void) snprintf(t.text + n, sizeof(t.text) - n, "choose finer keys: " CAN_REFUSE, limited);
	else
		(void) snprintf(t.text + n, sizeof(t.text) - n, "%s",
		    all_known
		        ? "set publisher.ordering to \"pipelined\": no queue of this configuration has a length limit"
		        : "if no queue has a length limit, set publisher.ordering to \"pipelined\"");
	return t;
}
