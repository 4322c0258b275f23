/* dlx/parking/parking.c - see parking.h. */
#include "dlx/parking/parking.h"

#include "base/clock.h"
#include "dlx/ladder/ladder.h"

relmq_code relmq__parking_open(
    relmq__parking *p, const relmq__rabbitmq_settings *settings, const char *work_queue, relmq_error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	relmq__ladder_parked_name(name, work_queue);
	return relmq__parking_open_counted(p, settings, name, err);
}

void relmq__parking_done(relmq__parking *p, uint64_t tag)
{
	relmq__acks_done(&p->holders[tag >> RELMQ__PARKING_TAG_BITS]->acks,
	    tag & ((1ULL << RELMQ__PARKING_TAG_BITS) - 1), relmq__now_ms());
	p->acked++;
}

/* The broker ignores an ack on a channel that it has closed, so incoming frames are read first. */
static relmq_code flush(relmq__parking *p, relmq__holder *h, bool all, relmq_error *err)
{
	uint64_t tag;
	bool multiple;
	while (relmq__acks_next(&h->acks, relmq__now_ms(), all, &tag, &multiple)) {
		relmq_code code = relmq__parking_read_frames(p, h, err);
		if (code != RELMQ_OK)
			return code;
		relmq__conn_begin(&h->conn);
		int rc = amqp_basic_ack(h->conn.state, RELMQ__CHANNEL, tag, multiple);
		relmq__conn_end(&h->conn);
		if (rc != AMQP_STATUS_OK)
			return relmq__conn_fail_status(&h->conn, rc, "basic.ack", err);
	}
	return RELMQ_OK;
}

relmq_code relmq__parking_flush(relmq__parking *p, bool all, relmq_error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; i < p->holder_count && code == RELMQ_OK; i++)
		code = flush(p, p->holders[i], all, err);
	p->lost = p->lost || code != RELMQ_OK;
	return code;
}
