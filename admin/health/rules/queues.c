/* admin/health/rules/queues.c - the rules about a work queue, its ladder and its rows in the tables. */
#include <string.h>

#include "admin/health/rules/rule.h"
#include "base/minmax.h"

static const char died_or_no_leader[] =
    "the broker counts no consumer: the consumer has died since its last report, or the queue has lost its leader";

/* The work queue, the parking queue, and the partitions in use; NULL after the last. */
static const relmq__broker_queue *member(const relmq__seen_queue *q, size_t index)
{
	if (index < 2)
		return index == 0 ? &q->work : &q->parking;
	unsigned partition = (unsigned) (index - 2);
	return partition < q->partition_count && relmq__seen_partition_in_use(q, partition)
	    ? &q->partitions[partition].queue
	    : NULL;
}

void relmq__find_queue_missing(relmq__evaluation *e)
{
	const relmq__broker_queue *q;
	bool foreign = e->queue->ladder != NULL && e->queue->ladder->work_queue == RELMQ__QUEUE_FOREIGN;

	for (size_t i = 0; (q = member(e->queue, i)) != NULL; i++) {
		if (q->state == RELMQ__QUEUE_MISSING)
			relmq__evaluation_yes(e, 0, "the broker has no queue %s%s", q->name,
			    foreign && q == &e->queue->work
			        ? "; it is foreign, so first start the program that declares it"
			        : "");
		else if (q->state == RELMQ__QUEUE_UNKNOWN && !q->exists)
			relmq__evaluation_unread(e, q->why);
	}
}

/* A queue without a leader always reports 0 messages and 0 consumers. */
static bool may_lack_leader(const relmq__broker_queue *q)
{
	return q->slow || (q->ready == 0 && q->consumers == 0);
}

static bool has_subscriber(const relmq__evaluation *e)
{
	return e->snapshot->reports.known && e->queue->report != NULL && e->queue->report->subscribed > 0;
}

/* A report outlives a killed consumer. So a count of 0 contradicts a subscription only if the consumer itself, while it
 * was alive, failed to count the queue. */
static bool subscriber_cannot_count(const relmq__evaluation *e)
{
	for (const relmq__process_report *p = NULL; (p = relmq__next_consumer(e, p)) != NULL;) {
		const relmq__report *r = &p->report;
		if (r->subscribed && r->ready_count > 0 && r->ready[r->ready_count - 1] < 0)
			return true;
	}
	return false;
}

static void say_no_leader(relmq__evaluation *e, const relmq__broker_queue *q, const char *sign)
{
	relmq__shell_operand(&e->command, q->name, strlen(q->name));
	relmq__evaluation_yes(e, 0, "%s %s", q->name, sign);
}

void relmq__find_queue_no_leader(relmq__evaluation *e)
{
	const relmq__broker_queue *q = &e->queue->work;

	if (may_lack_leader(q) && has_subscriber(e) && (q->slow || subscriber_cannot_count(e)))
		say_no_leader(e, q, "counts no consumer although a consumer reports it");
	else if (may_lack_leader(q) && has_subscriber(e))
		relmq__evaluation_not_known(e, died_or_no_leader);
	else if (may_lack_leader(q) && relmq__evaluation_knows(e, &e->snapshot->reports))
		relmq__evaluation_not_known(
		    e, "a work queue without messages and consumers looks like one without a leader");

	for (size_t i = 0; (q = member(e->queue, i)) != NULL; i++) {
		if (q->down) {
			relmq__evaluation_advise(e, "rabbitmqctl cluster_status");
			relmq__evaluation_yes(e, 0, "%s exists, but its node or its process does not run", q->name);
		} else if (q->state == RELMQ__QUEUE_NO_LEADER) {
			say_no_leader(e, q, "does not answer");
		} else if (q->state == RELMQ__QUEUE_UNKNOWN) {
			relmq__evaluation_unread(e, q->why);
		}
	}
}

bool relmq__needs_no_consumer(const relmq__evaluation *e)
{
	return e->limits->scaled_to_zero && relmq__seen_due(e->snapshot, e->queue) == 0;
}

void relmq__find_no_consumer(relmq__evaluation *e)
{
	const relmq__broker_queue *q = &e->queue->work;
	const relmq__queue_report *report = e->snapshot->reports.known ? e->queue->report : NULL;
	const relmq__amount waiting = e->queue->deferred.of[RELMQ__DEFERRED_WAITING];

	long long ready = e->queue->ready >= 0 ? e->queue->ready : q->ready;
	ready += relmq__without_broker(e->snapshot) || !e->snapshot->uses_lists ? 0 : waiting.count;
	ready += e->snapshot->uses_lists ? e->queue->deferred.of[RELMQ__DEFERRED_SERVICE].count : 0;

	if (q->consumers > 0 || (report != NULL && report->live > 0 && relmq__layout_resizes(&e->queue->layout)))
		return; /* a process that starts during a resize subscribes afterwards; see resize-stuck */
	if (report != NULL && relmq__consumer_with(e, true) != NULL)
		return; /* that consumer serves message_deferred; for messages in RabbitMQ, see broker-differs */
	if (relmq__needs_no_consumer(e))
		return;

	bool is_embedded = e->queue->consumer != NULL && e->queue->consumer->handler.kind == RELMQ__HANDLER_EMBEDDED;
	if (is_embedded) /* relmq does not know the command that starts the service */
		relmq__evaluation_advise(e, RELMQ__NO_COMMAND);

	if (q->state != RELMQ__QUEUE_COUNTED)
		relmq__evaluation_not_known(e, q->why);
	else if (may_lack_leader(q) && has_subscriber(e) && subscriber_cannot_count(e))
		relmq__evaluation_not_known(e, died_or_no_leader);
	else if (may_lack_leader(q) && has_subscriber(e))
		relmq__evaluation_yes(e, e->queue->report->reported_at_ms * 1000,
		    "the consumer has died since its last report, or the queue has lost its leader");
	else if (report != NULL && report->live > report->subscribed)
		relmq__evaluation_yes(
		    e, 0, "%lld ready; a consumer runs but has not subscribed, and its log says why", ready);
	else if (ready == 0 && e->limits->scaled_to_zero && relmq__seen_due(e->snapshot, e->queue) > 0)
		relmq__evaluation_yes(e, report != NULL ? report->reported_at_ms * 1000 : 0,
		    "no message is ready, but a retry, a held key or a postponed binding needs a consumer");
	else
		relmq__evaluation_yes(e, report != NULL ? report->reported_at_ms * 1000 : 0, "%s%lld message%s ready%s",
		    relmq__at_least(waiting), ready, ready == 1 ? " is" : "s are",
		    is_embedded ? "; start the service that embeds its handler" : "");
}

static bool parks_with_key(const relmq__seen_queue *q)
{
	return q->consumer != NULL && q->consumer->on_park == RELMQ__PARK_HOLD_KEY;
}

static void add_parked_places(relmq__evaluation *e, long long in_broker, relmq__buf *text)
{
	const relmq__seen_queue *q = e->queue;
	const relmq__seen_messages *table = &q->parked;
	if (in_broker > 0 || table->count == 0)
		relmq__buf_addf(text, "%lld in %s%s", in_broker, q->parking.name, table->count > 0 ? " and " : "");
	if (table->count > 0)
		relmq__buf_addf(text, "%s%lld in the table message_parked, such as %s (%s)",
		    table->count >= RELMQ__ROWS_SAMPLED ? "at least " : "", (long long) table->count,
		    table->msg_id.len > 0 ? table->msg_id.text : "one without an id",
		    relmq__evaluation_reason(e, table->reason));
}

/* Says what waits behind the parked messages that hold their keys, and whether the keys of others have gone on. */
static void add_held_keys(const relmq__seen_queue *q, long long in_broker, relmq__buf *text)
{
	const relmq__amount holding = q->deferred.of[RELMQ__DEFERRED_PLACEHOLDER], behind = q->deferred.behind_parked;
	if (!q->deferred.part.known)
		return;

	if (holding.count > 0)
		relmq__buf_addf(text,
		    "; %s%lld key(s) are held until their messages are replayed or dropped, and %s%lld message(s) wait"
		    " behind those",
		    relmq__at_least(holding), (long long) holding.count, relmq__at_least(behind),
		    (long long) behind.count);

	long long in_table = q->parked.count > holding.count ? q->parked.count - holding.count : 0;
	if (parks_with_key(q) && in_broker + in_table > 0)
		relmq__buf_addf(text,
		    "; %lld of the parked messages hold no key in spite of on_park, so if they have one, later messages of"
		    " that key have gone on: they may be too large for the table, or parked by hand or before on_park was set",
		    in_broker + in_table);
}

/* Where the order of a key depends on its parked message, the first one counts, whatever alerts.parked_messages
 * says. */
void relmq__find_parked(relmq__evaluation *e)
{
	const relmq__broker_queue *q = &e->queue->parking;
	const relmq__seen_messages *table = &e->queue->parked;
	long long ready = relmq__max(q->ready, 0), parked = ready + table->count;

	bool holds_keys = parks_with_key(e->queue) || e->queue->deferred.of[RELMQ__DEFERRED_PLACEHOLDER].count > 0;
	if (parked >= e->limits->parked_messages || (holds_keys && parked > 0)) {
		relmq__buf text = { 0 };
		add_parked_places(e, ready, &text);
		add_held_keys(e->queue, ready, &text);

		e->failed = e->failed || text.failed;
		if (table->count > 0)
			relmq__evaluation_example(e, table->msg_id.text, table->msg_id.len);
		relmq__evaluation_yes(e, table->count > 0 ? table->since_us : 0, "%s", relmq__buf_text(&text));
		relmq__buf_free(&text);
	} else if (q->state == RELMQ__QUEUE_UNKNOWN) {
		relmq__evaluation_unread(e, q->why);
	} else if (q->state == RELMQ__QUEUE_NO_LEADER) {
		relmq__evaluation_not_known(e, "the parking queue has no leader");
	} else if (relmq__evaluation_knows(e, &table->part) && q->consumers > 0) {
		relmq__evaluation_not_known(e, "a reader of the parking queue may hold messages");
	}
}

void relmq__find_keys_held(relmq__evaluation *e)
{
	const relmq__seen_messages *held = &e->queue->held;
	if (!relmq__evaluation_knows(e, &held->part))
		return;

	if (held->count > 0 &&
	    e->snapshot->clock_us - relmq__seen_unpaused_us(e->queue, held->since_us) >=
	        e->limits->keys_held_ms * 1000) {
		relmq__evaluation_example(e, held->msg_id.text, held->msg_id.len);
		const char *reason =
		    held->reason[0] != '\0' ? relmq__evaluation_reason(e, held->reason) : "not tried yet";
		if (e->is_for_alerts) { /* a key is often a value of the payload, such as a mail address */
			e->withholds = true;
			relmq__evaluation_yes(
			    e, held->since_us, "a key waits for message %s (%s)", held->msg_id.text, reason);
		} else {
			relmq__evaluation_yes(e, held->since_us, "key %s waits for message %s (%s)", held->key.text,
			    held->msg_id.text, reason);
		}
	} else if (e->snapshot->uses_lists) {
		if (e->queue->deferred.estimated && e->snapshot->oldest_deferred_us >= e->limits->keys_held_ms * 1000)
			relmq__evaluation_not_known(e, "the backlog has too many keys to look at each");
	} else if (e->queue->consumer == NULL && e->snapshot->oldest_deferred_us >= e->limits->keys_held_ms * 1000) {
		relmq__evaluation_not_known(
		    e, "a key is held, but consumer.queues does not name the consumer of this queue");
	}
}
