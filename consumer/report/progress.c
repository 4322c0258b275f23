/* consumer/report/progress.c - starts and stops the clock of a queue's progress, by what a report says.
 *
 * The clock starts when any process sees work wait, and stops when any process finishes a message. It also stops when
 * no process has seen work for a while. A process must itself have been idle for that long, so a restart stops
 * nothing. */
#include "base/clock.h"
#include "consumer/report/state.h"
#include "records/queues/queue_write.h"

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

/* A queue whose clock is to stop is only named in *idle. */
static relmq_code write_clock(relmq__progress_clock *p, relmq__db *db, const char *queue, const relmq__report *r,
    int64_t lifetime_ms, const char **idle, relmq__error *err)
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
		*idle = queue;
	}

	if (code == RELMQ_OK) {
		p->finished_ms = finished != p->finished ? now_ms : p->finished_ms;
		p->finished = finished;
		p->retried = r->total.retried;
	}
	return code;
}

static relmq_code only_outage(const relmq__db *db, relmq_code code)
{
	return db->class == RELMQ__DB_RECONNECT || db->class == RELMQ__DB_FAIL_OVER ? code : RELMQ_OK;
}

/* The empty queues share a statement. */
static relmq_code write_counts(relmq__reporter *r, relmq__db *db, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; i < r->queue_count && code == RELMQ_OK; i++) {
		relmq__reported_queue *q = &r->queues[i];
		int64_t ready = q->progress.counted && !r->without_broker ? last_ready(&q->report) : -1;
		q->progress.counted = false;
		r->names[i] = ready == 0 ? q->name : NULL;
		if (ready > 0)
			code = only_outage(db, relmq__queues_counted(db, &q->name, 1, ready, -1, err));
	}

	return code == RELMQ_OK ? only_outage(db, relmq__queues_counted(db, r->names, r->queue_count, 0, -1, err))
	                        : code;
}

relmq_code relmq__reporter_write_clocks(relmq__reporter *r, relmq__db *db, int64_t lifetime_ms, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; i < r->queue_count && code == RELMQ_OK; i++) {
		relmq__reported_queue *q = &r->queues[i];
		r->names[i] = NULL;
		code =
		    only_outage(db, write_clock(&q->progress, db, q->name, &q->report, lifetime_ms, &r->names[i], err));
	}

	if (code == RELMQ_OK)
		code = only_outage(db, relmq__queues_idle(db, r->names, r->queue_count, err));
	return code == RELMQ_OK ? write_counts(r, db, err) : code;
}
