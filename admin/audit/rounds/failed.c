/* admin/audit/rounds/failed.c - finds what the count of a parking queue proves about its work queue's messages. */
#include "admin/audit/rounds/parts.h"
#include "base/clock.h"
#include "base/minmax.h"
#include "db/times.h"
#include "records/waiting/failure_table.h"

static int64_t waiting_in(const relmq__broker_queue *b)
{
	if (b->state == RELMQ__QUEUE_MISSING)
		return 0;
	return b->state == RELMQ__QUEUE_COUNTED ? b->ready : INT32_MAX;
}

/* Counts the messages that were parked in a span and should be in the parking queue, up to one more than it has. */
static relmq_code count_recorded(
    relmq__db *db, const relmq__seen_queue *q, int64_t from_us, int64_t until_us, int64_t *count, relmq__error *err)
{
	return relmq__db_number(db, 0, count, err,
	    "SELECT COUNT(*) FROM (SELECT 1 FROM message_failure f FORCE INDEX (state) WHERE queue = %s:bytes"
	    " AND state = %d AND state_at > " RELMQ__MOMENT " AND %s < %lld"
	    " AND (SELECT 1 FROM message_parked p FORCE INDEX (msg_id)"
	    " WHERE p.msg_id = f.msg_id AND p.queue = f.queue AND p.replayed_at IS NULL LIMIT 1) IS NULL"
	    " AND NOT EXISTS (SELECT 1 FROM relmq_loss l WHERE l.queue = f.queue AND l.noticed_at > f.state_at"
	    " AND " RELMQ__SQL_TOOK_PARKED ")"
	    " LIMIT %lld) few",
	    q->name, RELMQ__FAILURE_PARKED, (long long) from_us, RELMQ__EPOCH_US("state_at"), (long long) until_us,
	    (long long) waiting_in(&q->parking) + 1);
}

/* message_failure has no row for what the broker parks by itself, and may lack others. */
static relmq_code find_unrecorded(
    relmq__db *db, const relmq__snapshot *s, const relmq__seen_queue *q, relmq__failed *f, relmq__error *err)
{
	int64_t parked = waiting_in(&q->parking), recorded = 0, arrived = 0;
	relmq_code code = RELMQ_OK;

	if (parked > 0)
		code = count_recorded(db, q, f->emptied_us, INT64_MAX, &recorded, err);
	/* A row is written before its message reaches the parking queue, so only older rows show that one has left. */
	if (code == RELMQ_OK && recorded > parked)
		code = count_recorded(db, q, f->emptied_us, s->clock_us - RELMQ__AUDIT_LAG_US, &arrived, err);

	if (arrived > parked)
		f->unexplained = parked;
	else
		f->unexplained = parked - relmq__min(recorded, parked);

	f->has_reader = q->parking.consumers > 0;
	f->lacks_parked = arrived > parked && !f->has_reader;
	f->has_unrecorded = parked > recorded || f->has_reader;
	return code;
}

relmq_code relmq__failed_read(relmq__db *db, const relmq__snapshot *s, const relmq__seen_queue *q, int64_t watermark_us,
    int64_t emptied_us, relmq__failed *f, relmq__error *err)
{
	*f = (relmq__failed){ .emptied_us = relmq__max(emptied_us, 0) };
	if (relmq__without_broker(s))
		return RELMQ_OK;

	relmq_code code = RELMQ_OK;
	f->is_empty = q->parking.state == RELMQ__QUEUE_COUNTED && q->parking.ready == 0 && q->parking.consumers == 0;
	if (emptied_us < 0)
		code = relmq__audit_note_parking(db, q->name, f->is_empty, watermark_us, &f->emptied_us, err);
	return code == RELMQ_OK && watermark_us != 0 ? find_unrecorded(db, s, q, f, err) : code;
}
