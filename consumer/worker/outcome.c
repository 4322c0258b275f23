/* consumer/worker/outcome.c - lets a failed message wait for its retry, or gives it up, and wakes the next thread. */
#include <assert.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/admission/admission.h"
#include "consumer/delivery/conflict.h"
#include "consumer/delivery/saga_answer.h"
#include "consumer/failure/parking.h"
#include "consumer/inbox/hashes.h"
#include "consumer/worker/parts.h"
#include "dlx/ladder/ladder.h"
#include "records/message/reason.h"
#include "spans/context.h"

/* A busy worker gathers the messages that are done after a failure: each write to message_failure waits for the
 * disk. */
enum { GATHER_ROWS = 100, GATHER_MS = 100 };
/* The key scheduler learns of a new list within a second. Only a retry that is due about so soon must wake it. */
enum { SOON_MS = 2000 };
enum { STEPS_PER_DELAY = 10, STEP_MAX_MS = 250 }; /* see due_in_ms() */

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
	else if (is_done && d->order.is_replay && d->order.hash != 0)
		relmq__failure_list_add(&o->replayed, amqp_cstring_bytes(d->queue), relmq__delivery_id_bytes(d));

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
	if (o->scheduler_needs_wake)
		relmq__queue_wake(o->mailboxes->to_scheduler);
	o->effects = o->receiver_needs_wake = o->scheduler_needs_wake = false;

	size_t count = o->recovered.count + o->replayed.count;
	bool gathers = o->queue->count > 0 && count < GATHER_ROWS && relmq__now_ms() < o->record_at_ms;
	if (count == 0 || gathers)
		return;

	if (o->recovered.count > 0)
		relmq__record_recovered(&o->recorder, &o->recovered);
	if (o->replayed.count > 0)
		relmq__record_replayed(&o->recorder, &o->replayed);
	o->record_at_ms = relmq__now_ms() + GATHER_MS;
}

/* --- passing on --------------------------------------------------------------------------- */

static void log_retry(const relmq__outcomes *o, const relmq_delivery *d)
{
	char delay[RELMQ__DURATION_SIZE];
	relmq__duration_text(d->worker.delay_ms, delay);
	LOG_ABOUT(d->msg, d->queue,
	    relmq__repeats_log(&o->queues[d->queue_index].retry_log,
	        "queue %s: message %s failed (attempt %u), tries again in %s: %s", d->queue, relmq_delivery_id(d),
	        d->attempt, delay, relmq__reason_logged(d->reason)));
}

/* A take and a batch cost the database about as much for one retry as for many. So the retries that hold no key are
 * delayed a little longer, until the next of the moments that they all share. */
static int64_t due_in_ms(const relmq_delivery *d)
{
	int64_t delay_ms = d->worker.delay_ms;
	int64_t step_ms = relmq__min(delay_ms / STEPS_PER_DELAY, STEP_MAX_MS);
	if (d->key.on_retry == RELMQ__WAITS_WITH_KEY || step_ms == 0)
		return delay_ms;
	return delay_ms + step_ms - (relmq__now_ms() + delay_ms) % step_ms;
}

/* Leaves the message to its row in message_deferred, which a delivery from the broker gets here. The state becomes
 * final, or REJECT if the table cannot take the message. */
static relmq_code await_retry(relmq__outcomes *o, relmq_delivery *d, relmq__error *err)
{
	relmq__error ignored; /* the row in message_deferred shows the failure too */
	relmq__work_queue *q = &o->queues[d->queue_index];
	d->worker.tier = relmq__work_queue_tier(q, d);

	if (d->row.key_batch != NULL) { /* the key scheduler postpones the row, and records the failure */
		relmq__delivery_move(d, RELMQ__DELIVERY_DEFERRED);
		log_retry(o, d);
		return RELMQ_OK;
	}
	if (relmq__delivery_channel_gone(d)) { /* another consumer may have the message already */
		relmq__delivery_move(d, RELMQ__DELIVERY_DROPPED);
		return RELMQ_OK;
	}

	relmq_code code = relmq__deferred_begin(&o->deferred, d, due_in_ms(d), err);
	if (code != RELMQ_OK || d->state != RELMQ__DELIVERY_DEFERRED)
		return code;

	if (d->key.on_retry == RELMQ__WAITS_WITH_KEY)
		q->deferred_version++;
	if (!atomic_load(&q->agreed.holds_keys)) { /* otherwise the key scheduler polls for the queue anyway */
		atomic_store(&q->has_deferred_keys, true);
		o->scheduler_needs_wake = o->scheduler_needs_wake || d->worker.delay_ms < SOON_MS;
	}
	RELMQ_FAIL_POINT("consumer.deferred");

	(void) relmq__record_failure(&o->recorder, d, &ignored);
	RELMQ_FAIL_POINT("consumer.failure_recorded");
	log_retry(o, d);
	return RELMQ_OK;
}

/* Answers a saga that its command or undo has failed. A command ends there. An undo needs a person, and is also
 * parked. */
static relmq_code answer_failed(relmq__outcomes *o, relmq_delivery *d, relmq__error *err)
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
static relmq_code park(relmq__outcomes *o, relmq_delivery *d, relmq__error *err)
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
	relmq__error ignored;
	int64_t copies = 0;

	relmq_code code = relmq__db_number(o->deferred.db, 0, &copies, &ignored,
	    "SELECT copies FROM message_deferred FORCE INDEX (position) WHERE position = %llu",
	    (unsigned long long) d->row.position);
	if (code == RELMQ_OK)
		d->row.copies = (uint64_t) copies;
}

/* Ends a message that gets no retry. The state stays RETRY or REJECT if the failure publisher is to park it. */
static relmq_code give_up(relmq__outcomes *o, relmq_delivery *d, relmq__error *err)
{
	relmq__work_queue *q = &o->queues[d->queue_index];
	relmq_code code;

	if (d->row.key_batch != NULL)
		recount_copies(o, d);

	/* Decided before the answer to a saga, which takes an undo's role away. */
	bool may_hold_key = relmq__on_park_holds_key(q, d);
	if (may_hold_key) {
		code = relmq__on_park_await_turn(o, d, err);
		if (code != RELMQ_OK || relmq__state_is_final(d->state))
			return code;
	}

	if (d->saga.role != RELMQ__ROLE_NONE) {
		code = answer_failed(o, d, err);
		if (code != RELMQ_OK)
			return code;
	}

	/* Only this row shows a message in the parking queue, so such a message waits for a session. */
	relmq__hashes_set_keys(d);
	d->order.is_unwatched = atomic_load(&q->agreed.has_old_peer);
	code = relmq__record_failure(&o->recorder, d, err);
	if (code != RELMQ_OK && d->state != RELMQ__DELIVERY_ANSWERED)
		return code;
	if (d->order.hash != 0 && !relmq__recorder_is_paused(&o->recorder))
		relmq__parked_filter_add_key(&q->parked, d->order.hash);
	RELMQ_FAIL_POINT("consumer.failure_recorded");

	if (may_hold_key && !d->deferral.is_refused) {
		code = relmq__on_park_hold(o, d, err);
		if (code != RELMQ_OK)
			return code;
	}
	return q->without_broker && !relmq__state_is_final(d->state) ? park(o, d, err) : RELMQ_OK;
}

/* Marks a conflict. One that gets a new id here is a duplicate if a forced copy of it is done under that id. */
static relmq_code mark_conflict(relmq__outcomes *o, relmq_delivery *d, relmq__error *err)
{
	bool gets_new_id = d->conflict.kind == RELMQ__CONFLICT_OF_ID;

	/* The failures that are recorded under the old id are over. */
	if (gets_new_id && !d->conflict.is_marked && d->attempt > 1)
		relmq__failure_list_add(&o->recovered, amqp_cstring_bytes(d->queue), relmq__delivery_id_bytes(d));
	if (!relmq__conflict_mark_delivery(d))
		return relmq__fail_nomem(err);
	if (!gets_new_id)
		return RELMQ_OK;

	relmq__inbox_state state;
	relmq_code code = relmq__inbox_known(o->deferred.db, &o->deferred.sql, &d, 1, &state, err);
	if (code == RELMQ_OK && state == RELMQ__INBOX_DONE)
		relmq__delivery_move(d, RELMQ__DELIVERY_DUPLICATE);
	return code;
}

static relmq_code note_failure(relmq__outcomes *o, relmq_delivery *d, relmq__error *err)
{
	relmq__work_queue *q = &o->queues[d->queue_index];
	RELMQ_FAIL_POINT("consumer.refused");

	relmq_code code = mark_conflict(o, d, err);
	if (code != RELMQ_OK || d->state == RELMQ__DELIVERY_DUPLICATE)
		return code;

	d->worker.delay_ms = relmq__work_queue_delay_ms(q, d);
	bool retries = d->worker.delay_ms > 0;
	if (relmq__copies_drop_failed(&o->recorder, q, d, retries))
		return RELMQ_OK;

	if (d->row.key_batch != NULL && d->key.on_retry != RELMQ__WAITS_IN_NEW_LIST)
		d->row.key_batch->broken = true;

	if (retries) {
		code = await_retry(o, d, err);
		if (code != RELMQ_OK || d->state != RELMQ__DELIVERY_REJECT)
			return code;
	}
	return give_up(o, d, err);
}

/* Whether a delivery that arrived behind a later one is the first copy of its message. Another copy may have kept the
 * message's place, and failed there. And a delivery can move to message_deferred before its id is looked up. */
static bool is_first_copy(relmq__outcomes *o, relmq_delivery *d)
{
	relmq__error ignored;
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

relmq_code relmq__outcomes_pass(relmq__outcomes *o, relmq_delivery *d, relmq__error *err)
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
	relmq__delivery_move(d, RELMQ__DELIVERY_FOR_PARKING);
	relmq__bodies_store(&o->mailboxes->bodies, d); /* it may wait long, if the parking queue is full or missing */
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
	relmq__error ignored; /* a delivery in a final state needs no database */
	relmq__delivery_drop(d);
	if (d->row.key_batch != NULL)
		d->row.key_batch->broken = true;
	(void) relmq__outcomes_pass(o, d, &ignored);
}
