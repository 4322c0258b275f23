/* consumer/admission/repair.c - reads a repair's headers, and claims the ids that would double its effect. */
#include <stdlib.h>
#include <string.h>

#include "base/failpoint.h"
#include "base/log.h"
#include "base/uuid.h"
#include "consumer/admission/admission.h"
#include "consumer/inbox/preempt.h"
#include "mq/fields.h"
#include "records/message/repair.h"
#include "spans/context.h"

/* The messages that would double the repair's effect. */
typedef struct replaced_ids {
	amqp_bytes_t ids[1 + RELMQ__REPAIR_EARLIER_MAX];
	size_t count;
	int64_t settled_us;
} replaced_ids;

static bool read_replaced_ids(const relmq_delivery *d, replaced_ids *r)
{
	amqp_bytes_t earlier = relmq__msg_header_bytes(d->msg, RELMQ__REPAIR_H_EARLIER);
	size_t count = (earlier.len + 1) / RELMQ__UUID_SIZE;
	if (count > RELMQ__REPAIR_EARLIER_MAX || (earlier.len > 0 && count * RELMQ__UUID_SIZE != earlier.len + 1))
		return false;

	r->settled_us = relmq__msg_header_int(d->msg, RELMQ__REPAIR_H_SETTLED_US, 0);
	r->ids[r->count++] = relmq__msg_header_bytes(d->msg, RELMQ__REPAIR_H_ORIGINAL);
	for (size_t i = 0; i < count; i++)
		r->ids[r->count++] =
		    (amqp_bytes_t){ RELMQ__UUID_SIZE - 1, (char *) earlier.bytes + i * RELMQ__UUID_SIZE };

	for (size_t i = 0; i < r->count; i++)
		if (r->ids[i].len == 0 || r->ids[i].len > RELMQ__REPAIR_ORIGINAL_MAX ||
		    relmq__bytes_equal(r->ids[i], relmq__delivery_id_bytes(d)))
			return false;
	return r->settled_us > 0;
}

static bool replaces(const relmq_delivery *d, amqp_bytes_t id)
{
	replaced_ids r = { 0 };
	if (!read_replaced_ids(d, &r))
		return false;

	for (size_t i = 0; i < r.count; i++)
		if (relmq__bytes_equal(r.ids[i], id))
			return true;
	return false;
}

/* A repair is sent because an effect is missing. So the row of a message that it stands in for does not stop it, and it
 * does not take that message's idempotency key, which the service would drop. If the step was done otherwise, only a
 * person can tell whether the check or the row is right. */
void relmq__repair_judge_step(relmq_delivery *d)
{
	relmq__found_step *found = &d->once.found;
	if (!relmq__is_repair(d) || found->state == RELMQ__STEP_UNKNOWN || found->state == RELMQ__STEP_IN_PROGRESS)
		return;

	if (replaces(d, found->holder)) {
		found->state = RELMQ__STEP_UNFINISHED;
		found->idempotency_key = amqp_empty_bytes;
	} else if (found->state == RELMQ__STEP_DONE) {
		found->state = RELMQ__STEP_UNKNOWN;
		relmq_delivery_reason(d,
		    "the repair has not run, because by once_per %s%s has done its step; if that effect is missing,"
		    " delete the step's row in message_step, and replay the repair",
		    found->holder.len > 0 ? "message " : "an earlier handler",
		    found->holder.len > 0 ? (const char *) found->holder.bytes : "");
		relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	}
}

/* Claims all ids in `r`, or none. */
static relmq_code claim(
    relmq__db *db, relmq__buf *sql, const relmq_delivery *d, const replaced_ids *r, bool *claimed, relmq__error *err)
{
	relmq_code code = relmq__db_begin(db, err);
	*claimed = true;
	for (size_t i = 0; i < r->count && code == RELMQ_OK && *claimed; i++) {
		relmq__inbox_key key = { .consumer = d->consumer, .id = r->ids[i] };
		code = relmq__inbox_replace(db, sql, key, relmq_delivery_id(d), r->settled_us, claimed, err);
	}

	if (code != RELMQ_OK || !*claimed)
		return relmq__db_give_up(db, code);

	RELMQ_FAIL_POINT("repair.claiming");
	code = relmq__db_finish(db, RELMQ_OK, err);
	if (code == RELMQ_OK)
		RELMQ_FAIL_POINT("repair.claimed");
	return code;
}

relmq_code relmq__repair_admit(relmq__db *db, relmq__buf *sql, relmq_delivery *d, relmq__error *err)
{
	replaced_ids r = { 0 };
	bool claimed = false;
	relmq__inbox_state own = RELMQ__INBOX_NONE;

	if (!read_replaced_ids(d, &r)) {
		relmq_delivery_reason(d, "the repair's headers are damaged: drop it, and run relmq reconcile again");
		relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
		return RELMQ_OK;
	}

	relmq_code code = relmq__inbox_known(db, sql, &d, 1, &own, err);
	if (code == RELMQ_OK && own != RELMQ__INBOX_DONE)
		code = claim(db, sql, d, &r, &claimed, err);
	if (code != RELMQ_OK || claimed)
		return code;

	/* The repair's own id stays unclaimed, so that the next `relmq reconcile` can send the repair again. */
	if (own != RELMQ__INBOX_DONE)
		LOG_ABOUT(d->msg, d->queue,
		    LOG_INFO("worker", "queue %s: repair %s does nothing: message %s, or an earlier repair, came first",
		        d->queue, relmq_delivery_id(d), relmq_delivery_header(d, RELMQ__REPAIR_H_ORIGINAL)));

	relmq__delivery_move(d, RELMQ__DELIVERY_DUPLICATE);
	return RELMQ_OK;
}
