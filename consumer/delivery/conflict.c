/* consumer/delivery/conflict.c - compares a delivery's hashes with those on record, and words a conflict's reason. */
#include "consumer/delivery/conflict.h"

#include "consumer/delivery/once_per.h"
#include "mq/fields.h"
#include "records/message/conflict.h"
#include "records/message/envelope.h"

#define HOW_TO_RUN "`relmq parked replay --force` runs it as a new message"

void relmq__conflict_judge_arrival(relmq_delivery *d)
{
	if (d->state != RELMQ__DELIVERY_QUEUED || !relmq__conflict_stays_parked(d->msg))
		return;

	amqp_bytes_t first = relmq__msg_header_bytes(d->msg, RELMQ__CONFLICT_H_FIRST);
	relmq_delivery_reason(
	    d, "conflict with message %.*s, and the replay was not forced; " HOW_TO_RUN, RELMQ__BYTES(first));
	relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
}

/* --- the id ----------------------------------------------------------------------------------- */

static bool has_other_payload(const relmq_delivery *d)
{
	uint64_t known = d->inbox.known.payload, own = d->inbox.payload_hash;
	return known != 0 && own != 0 && known != own;
}

/* relmq itself chooses the id of a repair and of a saga's command or undo. It sends those again on purpose, perhaps
 * with a newer payload. */
bool relmq__conflict_reuses_id(const relmq_delivery *d)
{
	if (!has_other_payload(d) && !relmq__types_differ(d->inbox.known.type, d->inbox.type_hash))
		return false;
	return d->saga.role == RELMQ__ROLE_NONE && !relmq__is_repair(d);
}

static void reject_for_id(relmq_delivery *d, const char *doubt)
{
	const char *difference = "payload";
	if (!has_other_payload(d))
		difference = relmq__delivery_type_bytes(d).len > 0 ? "type" : "routing key";

	d->conflict.kind = RELMQ__CONFLICT_OF_ID;
	relmq_delivery_reason(d,
	    "conflict with message %s, which had the same id and another %s%s; let the sender give each message an"
	    " id of its own; " HOW_TO_RUN,
	    relmq_delivery_id(d), difference, doubt);
	relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
}

void relmq__conflict_judge_id(relmq_delivery *d)
{
	if (relmq__conflict_reuses_id(d))
		reject_for_id(d, "");
	else
		relmq__delivery_move(d, RELMQ__DELIVERY_DUPLICATE);
}

/* An edited message is no second one. It keeps its idempotency key, so that it cannot take effect twice. */
bool relmq__conflict_differs_from_call(const relmq_delivery *d)
{
	return relmq__conflict_reuses_id(d) && relmq__msg_header(d->msg, RELMQ__EDITED) == NULL;
}

void relmq__conflict_reject_for_call(relmq_delivery *d)
{
	reject_for_id(d, ", and may have taken effect");
}

/* --- the step --------------------------------------------------------------------------------- */

/* A call that has failed may have had its effect. A second message would be called under the same idempotency key, so
 * the service would skip it, and it would count as done. */
static bool is_step_of_other_message(const relmq_delivery *d)
{
	const relmq__found_step *found = &d->once.found;
	if (found->state == RELMQ__STEP_DONE)
		return true;
	return found->state == RELMQ__STEP_UNFINISHED && found->idempotency_key.len > 0 &&
	    !relmq__bytes_equal(found->holder, relmq__delivery_id_bytes(d));
}

/* A row without a payload hash was entered by hand, or by a step in C. Its author has said that the step is done. */
static bool is_repeat(const relmq_delivery *d)
{
	if (d->once.compares_nothing || !relmq__delivery_has_other_payload(d))
		return true;
	return d->once.compare_hash != 0 && d->once.compare_hash == d->once.found.compare_hash;
}

static void reject_for_step(relmq_delivery *d, bool is_done)
{
	relmq__buf why = { 0 };
	if (d->once.uncompared != NULL)
		relmq__buf_addf(&why, "another payload, and this message has no %s for compare", d->once.uncompared);
	else if (d->once.compare_hash == 0)
		relmq__buf_adds(&why, "another payload; if repeats differ in values such as a time, set compare");
	else
		relmq__buf_adds(&why, "other values for compare, or under another compare");

	d->conflict.kind = RELMQ__CONFLICT_OF_STEP;
	relmq_delivery_reason(d, "conflict with message %.*s, which %s the same step of once_per with %s; " HOW_TO_RUN,
	    RELMQ__BYTES(d->once.found.holder), is_done ? "has done" : "may have done", relmq__buf_text(&why));
	relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	relmq__buf_free(&why);
}

/* A forced conflict takes the ordinary step if that is free, as after a correction of once_per. Otherwise it gets a
 * step of its own, so that only one of its repeats takes effect. */
void relmq__conflict_judge_step(relmq_delivery *d)
{
	if (d->state != RELMQ__DELIVERY_QUEUED || !is_step_of_other_message(d) || is_repeat(d))
		return;

	bool is_done = d->once.found.state == RELMQ__STEP_DONE;
	d->once.found.state = RELMQ__STEP_UNKNOWN;

	amqp_bytes_t own_step = amqp_empty_bytes;
	if (relmq__conflict_is_forced(d->msg) && !d->conflict.has_own_step)
		own_step = relmq__conflict_step(d->msg, d->once.step);
	if (own_step.len == 0) {
		reject_for_step(d, is_done);
		return;
	}

	d->conflict.has_own_step = true;
	relmq__once_per_set_step(d, own_step);
}

/* --- parking ---------------------------------------------------------------------------------- */

bool relmq__conflict_mark_delivery(relmq_delivery *d)
{
	if (d->conflict.kind == RELMQ__CONFLICT_NONE || d->conflict.is_marked)
		return true;

	uint64_t compared = d->once.compare_hash != 0 ? d->once.compare_hash : d->inbox.payload_hash;
	if (d->conflict.kind == RELMQ__CONFLICT_OF_ID)
		d->conflict.is_marked = relmq__conflict_mark_reused_id(d->msg, d->inbox.payload_hash, compared);
	else
		d->conflict.is_marked = relmq__conflict_mark(d->msg, d->once.found.holder, compared);
	return d->conflict.is_marked;
}
