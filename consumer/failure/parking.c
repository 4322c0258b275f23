/* consumer/failure/parking.c - the INSERT into message_parked, and the log line. */
#include "consumer/failure/parking.h"

#include "dlx/table/parked_table.h"
#include "records/reason.h"
#include "spans/context.h"

relmq_code relmq__parking_insert(relmq__db *db, const relmq_delivery *d, relmq_error *err)
{
	relmq__parked_table table = { .db = db };
	relmq_code code = relmq__parked_table_add(&table, d->msg, d->queue, err);
	if (code == RELMQ_OK)
		code = relmq__parked_table_write(&table, err);
	relmq__parked_table_free(&table);
	return code;
}

void relmq__parking_log(relmq__work_queue *q, const relmq_delivery *d)
{
	LOG_ABOUT(d->msg, d->queue,
	    relmq__repeats_log(&q->parking_log, "queue %s: message %s is parked after attempt %u: %s", d->queue,
	        relmq_delivery_id(d), d->attempt, relmq__reason_logged(d->reason)));
}
