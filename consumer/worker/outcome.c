/* consumer/worker/outcome.c - chooses where a failed message waits, and wakes the next thread. */
#include <assert.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/admission/admission.h"
#include "consumer/delivery/saga_answer.h"
#include "consumer/failure/parking.h"
#include "consumer/inbox/inbox.h"
#include "consumer/worker/parts.h"
#include "dlx/ladder/ladder.h"
#include "records/reason.h"
#include "spans/context.h"

/* A busy worker gathers the messages that are done after a failure: each write to message_failure waits for the
 * disk. */
enum { GATHER_ROWS = 100, GATHER_MS = 100 };

/* --- giving back -------------------------------------------------------------------------- */

/* An ack costs the broker the same for one message as for many. So a worker that commits messages one by one, and has
 * enough further ones, leaves them to the receiver's next tick. */
static bool ack_can_wait(const relmq__outcomes *o, const relmq_delivery *d)
{
	enum { ENOUGH = 8 };
	const relmq__work_queue *q = &o->queues[d->queue_index];
	return d->state == RELMQ__DELIVERY_COMMITTED && atomic_load(&q->batch_max) == 1 &&
	    !relmq__handler_is_external(q->handler) && o->queue->queues[d->queue_index].count >= ENOUGH &&
	    TAILQ_FIRST(&o->queue->all)->worker.picked_ms == 0; /* one that was picked before may be blocked */
}

static void give_back(relmq__outcomes *o, relmq_delivery *d)
{
	bool is_done = d->state == RELMQ__DELIVERY_COMMITTED || d->state == RELMQ__DELIVERY_DUPLICATE;
	if (is_done && d->attempt > 1 && !d->failure.has_other_copy)
		relmq__failure_list_add(&o->recovered, amqp_cstring_bytes(d->queue), relmq__delivery_id_bytes(d));

	bool is_held = d->row.key_batch != NULL; /* such a message only goes back to its list */
	if (d->state == RELMQ__DELIVERY_DROPPED && !is_held)
		o->stats->dropped++;

	o->effects = o->effects || d->state == RELMQ__DELIVERY_COMMITTED;
	o->receiver_needs_wake |= !ack_can_wait(o, d);
	relmq__mailboxes_finish(o->mailboxes, d);
}

void relmq__outcomes_flush(relmq__outcomes *o)
{
	if (o->effects)
		o->stats->batches++;
	if (o->receiver_needs_wake)
		relmq__mailboxes_wake_receiver(o->mailboxes);
	o->effects = o->receiver_needs_wake = false;

	bool gathers = o->queue->count > 0 && o->recovered.count < GATHER_ROWS && relmq__now_ms() < o->record_at_ms;
	if (o->recovered.count == 0 || gathers)
		return;

	relmq__record_recovered(&o->recorder, &o->recovered);
	o->record_at_ms = relmq__now_ms() + GATHER_MS;
}

/* --- passing on --------------------------------------------------------------------------- */

/* Logs each retry: a message in a retry tier cannot be seen, and may be there for an hour before it is parked. */
static void log_retry(const relmq__outcomes *o, const relmq_delivery *d)
{
	char delay[RELMQ__DURATION_SIZE];
	if (d->worker.delay_ms == 0 || d->verdict != RELMQ_RETRY)
		return; /* the failure publisher logs parked messages */

	relmq__duration_text(d->worker.delay_ms, delay);
	LOG_ABOUT(d->msg, d->queue,
	    relmq__repeats_log(&o->queues[d->queue_index].retry_log,
	        "queue %s: message %s failed (attempt %u), tries again in %s: %s", d->queue, relmq_delivery_id(d),
	        d->attempt, delay, relmq__reason_logged(d->reason)));
}

static bool is_native(const relmq__outcomes *o, const relmq_delivery *d)
{
	return o->queues[d->queue_index].dlx->retry == RELMQ__RETRY_NATIVE;
}

/* For retry "native": the broker keeps the message until its next attempt. Resets the recorded starts, which count
 * possible crashes, because this run was no crash. */
static relmq_code requeue(relmq__outcomes *o, relmq_delivery *d, relmq_error *err)
{
	relmq__deferred *deferred = &o->deferred;
	relmq_code code =
	    d->inbox.starts > 0 ? relmq__inbox_reset_starts(deferred->db, &deferred->sql, d, err) : RELMQ_OK;
	if (code == RELMQ_OK)
		relmq__delivery_move(d, RELMQ__DELIVERY_REQUEUED);
	return code;
}

static bool is_given_up(const relmq_delivery *d)
{
	return d->state == RELMQ__DELIVERY_REJECT || (d->state == RELMQ__DELIVERY_RETRY && d->worker.delay_ms == 0);
}

/* Answers a saga that its command or undo has failed. A command ends there. An undo needs a person, and is also
 * parked. */
static relmq_code answer_failed(relmq__outcomes *o, relmq_delivery *d, relmq_error *err)
{
	relmq_code code = relmq__participant_failed(o->deferred.db, &o->deferred.sql, d, err);
	if (code != RELMQ_OK)
		return code;

	RELMQ_FAIL_POINT("participant.gave_up");
	if (d->saga.role != RELMQ__ROLE_COMMAND) {
		d->saga.role = RELMQ__ROLE_NONE; /* or each try to park the undo would write another answer */
		return RELMQ_OK;
	}

	relmq__delivery_move(d, RELMQ__DELIVERY_ANSWERED);
	LOG_ABOUT(d->msg, d->queue,
	    relmq__repeats_log(&o->queues[d->queue_index].answer_log,
	        "queue %s: command %s is answered `failed` after attempt %u: %s", d->queue, relmq_delivery_id(d),
	        d->attempt, relmq__reason_logged(d->reason)));
	return RELMQ_OK;
}

/* Parks a message in message_parked, without a broker. The key scheduler then deletes its row in message_deferred. */
static relmq_code park(relmq__outcomes *o, relmq_delivery *d, relmq_error *err)
{
	if (!relmq__ladder_to_parking(d->msg, d->queue, d->attempt, d->reason))
		return relmq__fail_nomem(err);

	relmq_code code = relmq__parking_insert(o->deferred.db, d, err);
	if (code != RELMQ_OK)
		return code;

	RELMQ_FAIL_POINT("consumer.forwarded");
	relmq__delivery_move(d, RELMQ__DELIVERY_FOR_PARKING);
	relmq__delivery_move(d, RELMQ__DELIVERY_FORWARDED);
	relmq__parking_log(&o->queues[d->queue_index], d);
	return RELMQ_OK;
}

/* Reads again how many copies of the message its row in message_deferred has counted. A copy that is counted later
 * makes the row run again, because that copy may be a replay of the parked message. A copy that arrived before the
 * message was parked cannot be a replay, and must not make the row run again. */
static void recount_copies(relmq__outcomes *o, relmq_delivery *d)
{
	relmq_error ignored;
	int64_t copies = 0;
	amqp_bytes_t id = relmq__delivery_id_bytes(d);

	if (id.len == 0)
		return;

	relmq_code code = relmq__db_number(o->deferred.db, 0, &copies, &ignored,
	    "SELECT copies FROM message_deferred WHERE consumer = %s:bytes AND msg_id = %.*s:bytes", d->consumer,
	    (int) id.len, (const char *) id.bytes);
	if (code == RELMQ_OK)
		d->row.copies = (uint64_t) copies;
}

/* Decides where a message waits after RETRY. The state stays RETRY or REJECT if the failure publisher is needed. */
static relmq_code note_failure(relmq__outcomes *o, relmq_delivery *d, relmq_error *err)
{
	relmq__work_queue *q = &o->queues[d->queue_index];
	RELMQ_FAIL_POINT("consumer.refused");

	d->worker.delay_ms = relmq__work_queue_delay_ms(q, d);
	bool has_tiers = !q->without_broker;
	bool waits = d->key.on_retry != RELMQ__WAITS_IN_BROKER && d->worker.delay_ms > 0;

	if (relmq__copies_drop_failed(&o->recorder, q, d, waits))
		return RELMQ_OK;

	if (d->row.key_batch != NULL && !waits)
		recount_copies(o, d);
	if (d->row.key_batch != NULL) { /* the key scheduler records the outcome */
		d->row.key_batch->broken = d->row.key_batch->broken || d->key.on_retry != RELMQ__WAITS_IN_NEW_LIST;
		if (waits)
			relmq__delivery_move(d, RELMQ__DELIVERY_DEFERRED);
	} else if (waits && relmq__delivery_channel_gone(d)) {
		relmq__delivery_move(d, RELMQ__DELIVERY_DROPPED); /* another consumer may have the message already */
	} else if (waits) {
		relmq_code code = relmq__deferred_begin(&o->deferred, d, d->worker.delay_ms, err);
		if (code != RELMQ_OK)
			return code;
		q->deferred_version++;
		RELMQ_FAIL_POINT("consumer.deferred");
	} else if (d->worker.delay_ms > 0 && is_native(o, d)) {
		relmq_code code = requeue(o, d, err);
		if (code != RELMQ_OK)
			return code;
	}

	/* Decided before the answer to a saga, which takes an undo's role away. */
	bool may_hold_key = is_given_up(d) && relmq__on_park_holds_key(q, d);
	if (may_hold_key) {
		relmq_code code = relmq__on_park_await_turn(o, d, err);
		if (code != RELMQ_OK || relmq__state_is_final(d->state))
			return code;
	}

	if (d->saga.role != RELMQ__ROLE_NONE && is_given_up(d)) {
		relmq_code code = answer_failed(o, d, err);
		if (code != RELMQ_OK)
			return code;
	}

	bool stays_in_list = d->row.key_batch != NULL && waits;
	if ((d->verdict == RELMQ_RETRY || d->verdict == RELMQ_REJECT) && !stays_in_list) {
		/* Only this row shows a message in a tier or parking queue, so the message waits for a session. */
		relmq_code code = relmq__record_failure(&o->recorder, d, err);
		if (code != RELMQ_OK && !relmq__state_is_final(d->state))
			return code;
	}

	RELMQ_FAIL_POINT("consumer.failure_recorded");
	log_retry(o, d);

	if (may_hold_key && !d->deferral.is_refused) {
		relmq_code code = relmq__on_park_hold(o, d, err);
		if (code != RELMQ_OK)
			return code;
	}
	return has_tiers || relmq__state_is_final(d->state) ? RELMQ_OK : park(o, d, err);
}

/* Whether a delivery that arrived behind a later one is the first copy of its message. Another copy may have kept the
 * message's place, and failed there. And a delivery can move to message_deferred before its id is looked up. */
static bool is_first_copy(relmq__outcomes *o, relmq_delivery *d)
{
	relmq_error ignored;
	relmq__inbox_state state;
	if (d->state == RELMQ__DELIVERY_DUPLICATE || d->state == RELMQ__DELIVERY_DROPPED)
		return false;
	if (relmq__recorded_failure(&o->recorder, d))
		return false;
	if (d->state != RELMQ__DELIVERY_DEFERRED)
		return true;

	relmq_code code = relmq__inbox_known(o->deferred.db, &o->deferred.sql, &d, 1, &state, &ignored);
	return code == RELMQ_OK && state != RELMQ__INBOX_DONE;
}

relmq_code relmq__outcomes_pass(relmq__outcomes *o, relmq_delivery *d, relmq_error *err)
{
	if (d->broker.overtaken)
		d->broker.overtaken = is_first_copy(o, d);

	/* A delivery leaves the worker only when its failure is recorded. Until then it holds back the rest of its
	 * key. */
	relmq_code code = relmq__state_is_final(d->state) ? RELMQ_OK : note_failure(o, d, err);
	if (code != RELMQ_OK)
		return code;

	o->uncommitted += d->state != RELMQ__DELIVERY_COMMITTED;
	relmq__worker_queue_remove(o->queue, d);
	atomic_fetch_sub(&o->worker->load, 1);
	if (relmq__state_is_final(d->state)) {
		give_back(o, d);
		return RELMQ_OK;
	}

	/* The original stays unacked until the failure publisher has a confirm for its copy. */
	assert(d->state == RELMQ__DELIVERY_RETRY || d->state == RELMQ__DELIVERY_REJECT);
	bool retries = d->state == RELMQ__DELIVERY_RETRY && d->worker.delay_ms > 0;
	relmq__delivery_move(d, retries ? RELMQ__DELIVERY_FOR_TIER : RELMQ__DELIVERY_FOR_PARKING);
	relmq__bodies_store(&o->mailboxes->bodies, d); /* it may wait long, if its retry tier is full or unreachable */
	if (!relmq__queue_push(o->mailboxes->to_failure_publisher, d)) /* has room for all in flight */
		abort();
	return RELMQ_OK;
}

void relmq__outcomes_recall(relmq__outcomes *o, relmq_delivery *d)
{
	o->uncommitted++;
	relmq__worker_queue_remove(o->queue, d);
	atomic_fetch_sub(&o->worker->load, 1);
	relmq__mailboxes_return(o->mailboxes, d);
	o->receiver_needs_wake = true;
}

void relmq__outcomes_drop(relmq__outcomes *o, relmq_delivery *d)
{
	relmq_error ignored; /* a delivery in a final state needs no database */
	relmq__delivery_drop(d);
	if (d->row.key_batch != NULL)
		d->row.key_batch->broken = true;
	(void) !relmq__outcomes_pass(o, d, &ignored);
}
