/* consumer/worker/room.c - counts a queue's rows in message_deferred, and says whether there is room for more.
 *
 * Retries have a bound of their own. With a common one, a flood of failing messages would leave no room for an outage,
 * and an outage none for a retry. Each worker trusts its last count for a while, so the bounds are not exact. */
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/fallback.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/worker/parts.h"

enum {
	COUNT_MS = 1000,  /* how long a count is trusted */
	REST_FACTOR = 50, /* and this multiple of the time that it took, because a count of many rows is costly */
	REST_MAX_MS = 10000,
	MANY_ROWS = 1000, /* a slow count of fewer rows only shows a busy server */
	ROWS_MAX = 100000 /* of each of the two kinds; a longer backlog stays in the broker */
};

#define NO_ROOM                                                                                                 \
	"queue %s: %lld retries wait in message_deferred, so further failed messages stay in the consumer, and" \
	" hold up the queue: see `relmq waiting list`"

static int64_t rows_max(void)
{
	return RELMQ_FAIL_NUMBER("defer.rows_max", ROWS_MAX);
}

/* Any number of rows can wait behind a parked message for weeks. They must not use up the room that other keys need, so
 * such a queue's limit is on its other lists. */
static relmq_code count_up_to(
    relmq__worker_context *w, const relmq__work_queue *q, int64_t max, int64_t *count, relmq__error *err)
{
	if (q->settings->on_park == RELMQ__PARK_HOLD_KEY)
		return relmq__deferred_count_lists(&w->outcomes.deferred, q->consumer, max, count, err);
	return relmq__deferred_count(&w->outcomes.deferred, q->consumer, max, count, err);
}

/* No index tells a retry from another row. So the retries are counted only if the two kinds together reach a bound.
 *
 * A row that waits for its service becomes a retry without asking for room. Retries above their bound therefore count
 * as the other kind, so that both together never exceed the two bounds. */
static relmq_code count_rows(relmq__worker_context *w, const relmq__work_queue *q, relmq__error *err)
{
	relmq__deferral_state *known = &w->deferrals[q->index];
	int64_t max = rows_max(), rows = 0, retries = 0, began_ms = relmq__now_ms();

	relmq_code code = count_up_to(w, q, max, &rows, err);
	if (code == RELMQ_OK && rows == max)
		code = relmq__deferred_count_retries(&w->outcomes.deferred, q->consumer, max, &retries, err);
	if (code == RELMQ_OK && retries > 0)
		code = count_up_to(w, q, max + retries, &rows, err);

	int64_t lists = rows;
	if (code == RELMQ_OK && rows == max + retries && atomic_load(&q->agreed.holds_keys))
		code = relmq__deferred_count_lists(&w->outcomes.deferred, q->consumer, max + retries, &lists, err);
	if (code != RELMQ_OK)
		return code;

	known->rows = rows;
	known->lists = lists;
	known->retries = retries;

	int64_t now_ms = relmq__now_ms();
	int64_t rest_ms = rows >= MANY_ROWS ? relmq__min(REST_FACTOR * (now_ms - began_ms), REST_MAX_MS) : 0;
	known->until_ms = now_ms + COUNT_MS + rest_ms;
	return RELMQ_OK;
}

relmq_code relmq__room_count(relmq__worker_context *w, relmq__work_queue *q, relmq__error *err)
{
	relmq__deferral_state *known = &w->deferrals[q->index];
	bool resizes = atomic_load(&q->partitioning.resizes);
	unsigned version = atomic_load(&q->deferred_version);

	bool may_have_first_rows = known->rows == 0 && (resizes || version != known->version);
	if (relmq__now_ms() >= known->until_ms || may_have_first_rows) {
		relmq_code code = count_rows(w, q, err);
		if (code != RELMQ_OK)
			return code;
		known->version = version;
	}

	w->outcomes.deferred.full = known->rows - known->retries >= rows_max();
	return RELMQ_OK;
}

/* The later messages of a held key join its list without any bound. So only lists count, or one busy key behind a retry
 * could use up the room. */
bool relmq__room_for_outage(const relmq__worker_context *w, const relmq__work_queue *q)
{
	const relmq__deferral_state *known = &w->deferrals[q->index];
	return known->lists - known->retries < rows_max();
}

relmq_code relmq__worker_has_deferred_keys(relmq__worker_context *w, relmq__work_queue *q, bool *any, relmq__error *err)
{
	bool always = atomic_load(&q->agreed.holds_keys) || atomic_load(&q->agreed.gets_appends) || q->without_broker;
	w->outcomes.deferred.full = false;
	relmq_code code = always ? RELMQ_OK : relmq__room_count(w, q, err);
	*any = always || w->deferrals[q->index].rows > 0;
	return code;
}

relmq_code relmq__room_for_retry(relmq__worker_context *w, const relmq_delivery *d, bool *must_wait, relmq__error *err)
{
	relmq__work_queue *q = &w->env->queues[d->queue_index];
	relmq__deferral_state *known = &w->deferrals[q->index];

	*must_wait = false;
	if (d->state != RELMQ__DELIVERY_RETRY || d->row.key_batch != NULL || relmq__work_queue_delay_ms(q, d) == 0)
		return RELMQ_OK;

	relmq_code code = relmq__room_count(w, q, err);
	if (code != RELMQ_OK)
		return code;

	*must_wait = known->retries >= rows_max();
	if (*must_wait) {
		if (relmq__fallback_note(
		        RELMQ__FALLBACK_RETRIES_IN_MEMORY, d->queue, NO_ROOM, d->queue, (long long) known->retries))
			LOG_WARN("worker", NO_ROOM, d->queue, (long long) known->retries);
		return RELMQ_OK;
	}

	relmq__fallback_end(RELMQ__FALLBACK_RETRIES_IN_MEMORY, d->queue);
	known->rows++;
	known->lists++;
	known->retries++;
	return RELMQ_OK;
}
