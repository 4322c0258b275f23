/* consumer/report/progress.c - starts and stops the clock of a queue's progress, by what a report says. */
#include "consumer/report/progress.h"

#include "base/clock.h"
#include "records/queue_write.h"

enum { UNACKED_AGE_MS = 3000 }; /* the greatest age of a report's `unacked_count` */

static int64_t last_ready(const relmq__report *r)
{
	return r->ready_count > 0 ? r->ready[r->ready_count - 1] : -1;
}

/* Whether work waits. A retry counts, as it finishes nothing. `unacked_count` covers the router and the failure
 * publisher too. */
static bool sees_work(const relmq__progress_clock *p, const relmq__report *r)
{
	return p->has_work || r->total.retried != p->retried || (p->counted && last_ready(r) > 0) ||
	    r->partitions.refusing != 0 ||
	    (r->wants.unacked_count > 0 && relmq__now_ms() - p->finished_ms > UNACKED_AGE_MS) ||
	    (r->subscribed && r->bottleneck.cause >= RELMQ__CAUSE_PAUSE);
}

static relmq_code write_clock(relmq__progress_clock *p, relmq__db *db, const char *queue, const relmq__report *r,
    int64_t lifetime_ms, relmq_error *err)
{
	relmq_code code = RELMQ_OK;
	uint64_t finished = r->total.done + r->total.parked + r->total.duplicates;
	int64_t now_ms = relmq__now_ms();
	if (p->idle_since_ms == 0 || !r->subscribed || last_ready(r) > 0 || sees_work(p, r))
		p->idle_since_ms = now_ms;
	if (finished != p->finished)
		code = relmq__queue_finished(db, queue, err);
	else if (sees_work(p, r))
		code = relmq__queue_waits(db, queue, lifetime_ms, err);
	else if (now_ms - p->idle_since_ms >= lifetime_ms) {
		p->idle_since_ms = now_ms;
		code = relmq__queue_idle(db, queue, err);
	}
	if (code == RELMQ_OK) {
		p->finished_ms = finished != p->finished ? now_ms : p->finished_ms;
		p->finished = finished;
		p->retried = r->total.retried;
	}
	return code;
}

relmq_code relmq__progress_clock_write(relmq__progress_clock *p, relmq__db *db, const char *queue,
    const relmq__report *r, int64_t lifetime_ms, relmq_error *err)
{
	relmq_code code = write_clock(p, db, queue, r, lifetime_ms, err);
	if (code == RELMQ_OK && p->counted && last_ready(r) >= 0 && !r->wants.without_broker)
		code = relmq__queue_counted(db, queue, last_ready(r), -1, err);
	p->counted = false;
	return db->class == RELMQ__DB_RECONNECT || db->class == RELMQ__DB_FAIL_OVER ? code : RELMQ_OK;
}
