/* consumer/failure/unsendable.c - has the work queue dead-letter a message, or inserts it into message_parked. */
#include "base/backoff.h"
#include "base/clock.h"
#include "base/log.h"
#include "consumer/failure/parking.h"
#include "consumer/failure/parts.h"
#include "records/message/reason.h"
#include "spans/context.h"

enum {
	LOCK_WAIT_S = 1,
	AGAIN_MS = 5000,
	REST_FACTOR = 4 /* after a failed INSERT, the pause is this multiple of the time that it took */
};

static relmq_code insert(relmq__unsendable *u, relmq_delivery *d, relmq__error *err)
{
	relmq_code code = relmq__db_open(&u->db, u->sessions->mysql, LOCK_WAIT_S, err);
	if (code == RELMQ_OK)
		code = relmq__parking_insert(&u->db, d, err);
	relmq__db_close(&u->db);
	return code;
}

static bool park_in_table(relmq__unsendable *u, relmq_delivery *d)
{
	relmq__error err;
	int64_t began_ms = relmq__now_ms();
	if (began_ms < u->retry_at_ms)
		return false;

	if (insert(u, d, &err) == RELMQ_OK)
		return true;

	if (relmq__db_too_many_sessions(&err))
		relmq__session_pool_request(u->sessions, relmq__now_ms());

	u->retry_at_ms = relmq__now_ms() + relmq__rest_ms(relmq__now_ms() - began_ms, REST_FACTOR);
	if (relmq__delivery_first_wait(d, RELMQ__WAIT_FOR_PARKING))
		LOG_ABOUT(d->msg, d->queue,
		    LOG_WARN("failure publisher",
		        "queue %s: message %s waits: neither the broker (%s) nor the table message_parked"
		        " (%s) takes it; both are tried again",
		        d->queue, relmq_delivery_id(d), d->item.reason, err.text));
	return false;
}

bool relmq__unsendable_park(relmq__unsendable *u, const relmq__work_queue *q, relmq_delivery *d)
{
	bool by_queue = d->row.key_batch == NULL && q->parks;
	bool is_parked = by_queue;
	if (!by_queue) {
		relmq__delivery_move(d, RELMQ__DELIVERY_FOR_PARKING); /* a next try, if any, begins with a publish */
		is_parked = park_in_table(u, d);
	}

	/* A message that has no other place stays unacked. */
	if (!is_parked) {
		d->not_before_ms = relmq__now_ms() + relmq__jitter_ms(AGAIN_MS);
		relmq__bodies_store(&u->mailboxes->bodies, d);
		return false;
	}

	LOG_ABOUT(d->msg, d->queue,
	    LOG_WARN("failure publisher", "queue %s: message %s cannot be sent any more (%s): %s: %s", d->queue,
	        relmq_delivery_id(d), d->item.reason,
	        by_queue ? "its queue parks it, without the reason" : "it is parked in the table message_parked",
	        relmq__reason_logged(d->reason)));

	relmq__delivery_move(d, by_queue ? RELMQ__DELIVERY_DEAD_LETTERED : RELMQ__DELIVERY_FORWARDED);
	relmq__mailboxes_finish(u->mailboxes, d);
	relmq__mailboxes_wake_receiver(u->mailboxes);
	return true;
}

void relmq__unsendable_free(relmq__unsendable *u)
{
	if (u->db.settings != NULL)
		mysql_thread_end(); /* frees what the client library keeps for a thread */
}
