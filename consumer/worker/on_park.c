/* consumer/worker/on_park.c - parks a message so that it holds its key: it gets a row in message_parked, and a
 * placeholder in its key's list. held_keys/README.md has the rules. */
#include "base/error.h"
#include "base/failpoint.h"
#include "consumer/failure/parking.h"
#include "consumer/worker/parts.h"
#include "dlx/ladder/ladder.h"
#include "dlx/table/parked_table.h"

/* A saga's command is answered instead of parked, and nothing may keep an undo waiting. */
bool relmq__on_park_holds_key(const relmq__work_queue *q, const relmq_delivery *d)
{
	return q->settings->on_park == RELMQ__PARK_HOLD_KEY && d->saga.role == RELMQ__ROLE_NONE &&
	    relmq__delivery_order_key(d).len > 0 && relmq__delivery_id_bytes(d).len > 0 && !d->deferral.is_refused;
}

relmq_code relmq__on_park_await_turn(relmq__outcomes *o, relmq_delivery *d, relmq__error *err)
{
	if (d->row.key_batch != NULL)
		return RELMQ_OK;
	if (relmq__delivery_channel_gone(d)) { /* another consumer may have the message already */
		relmq__delivery_move(d, RELMQ__DELIVERY_DROPPED);
		return RELMQ_OK;
	}

	relmq_code code = relmq__deferred_prepare_failed(&o->deferred, d, err);
	if (code == RELMQ_ETOOBIG) {
		relmq__deferred_refuse(d, err->text);
		return RELMQ_OK;
	}

	bool has_list = false;
	if (code == RELMQ_OK)
		code = relmq__deferred_has_list(&o->deferred, d, &has_list, err);
	if (code != RELMQ_OK || !has_list)
		return code;

	/* The row gets a due time, because the list may end meanwhile. If not, the key scheduler clears that time. */
	d->deferral.leads = true;
	code = relmq__deferred_write(&o->deferred, &d, 1, err);
	if (code == RELMQ_OK)
		relmq__worker_leave_to_row(d);
	return code;
}

/* For a delivery from the broker. One transaction writes both rows, so that no consumer can take the row in between. If
 * the id has a row already, that row stands for the message, and *parked_id stays 0. */
static relmq_code write_both_rows(relmq__outcomes *o, relmq_delivery *d, uint64_t *parked_id, relmq__error *err)
{
	relmq__db *db = o->deferred.db;
	uint64_t position = 0;

	relmq_code code = relmq__db_begin(db, err);
	if (code == RELMQ_OK)
		code = relmq__deferred_write_failed(&o->deferred, d, &position, err);
	if (code != RELMQ_OK || position == 0)
		return relmq__db_finish(db, code, err);

	code = relmq__ladder_to_parking(d->msg, d->queue, d->attempt, d->reason) ? RELMQ_OK : relmq__fail_nomem(err);
	if (code == RELMQ_OK)
		code = relmq__parked_table_insert(db, d->msg, d->queue, position, parked_id, err);
	if (code == RELMQ_OK)
		code = relmq__deferred_table_keep_place(db, position, *parked_id, err);
	return relmq__db_finish(db, code, err);
}

/* For a delivery from a list. The key scheduler makes its row a placeholder when it settles the key batch. After a
 * crash before that, the message runs again, and the same failure makes no second row in message_parked. */
static relmq_code write_parked_row(relmq__outcomes *o, relmq_delivery *d, uint64_t *parked_id, relmq__error *err)
{
	if (!relmq__ladder_to_parking(d->msg, d->queue, d->attempt, d->reason))
		return relmq__fail_nomem(err);
	return relmq__parked_table_insert(o->deferred.db, d->msg, d->queue, d->row.position, parked_id, err);
}

relmq_code relmq__on_park_hold(relmq__outcomes *o, relmq_delivery *d, relmq__error *err)
{
	relmq__work_queue *q = &o->queues[d->queue_index];
	uint64_t parked_id = 0;
	relmq_code code =
	    d->row.key_batch != NULL ? write_parked_row(o, d, &parked_id, err) : write_both_rows(o, d, &parked_id, err);
	q->deferred_version++;

	if (code == RELMQ_ETOOBIG) {
		relmq__deferred_refuse(d, err->text);
		return RELMQ_OK;
	}
	if (code != RELMQ_OK)
		return code;

	RELMQ_FAIL_POINT("consumer.forwarded");
	if (parked_id == 0) {
		relmq__worker_leave_to_row(d);
		return RELMQ_OK;
	}

	d->row.parked_id = parked_id;
	relmq__delivery_move(d, RELMQ__DELIVERY_FOR_PARKING);
	relmq__delivery_move(d, RELMQ__DELIVERY_FORWARDED);
	relmq__parking_log(q, d);
	return RELMQ_OK;
}
