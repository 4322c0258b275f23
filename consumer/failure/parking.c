/* consumer/failure/parking.c - the INSERT into message_parked, and the log line. */
#include "consumer/failure/parking.h"

#include "dlx/table/parked_table.h"
#include "records/message/reason.h"
#include "spans/context.h"

relmq_code relmq__parking_insert(relmq__db *db, const relmq_delivery *d, relmq__error *err)
{
	uint64_t id;
	return relmq__parked_table_insert(db, d->msg, d->queue, 0, &id, err);
}

void relmq__parking_log(relmq__work_queue *q, const relmq_delivery *d)
{
	LOG_ABOUT(d->msg, d->queue,
	    relmq__repeats_log(&q->parking_log, "queue %s: message %s is parked after attempt %u%s: %s", d->queue,
	        relmq_delivery_id(d), d->attempt,
	        d->row.parked_id != 0 ? ", and holds its key until it is replayed or dropped" : "",
	        relmq__reason_logged(d->reason)));
}
