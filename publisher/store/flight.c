/* publisher/store/flight.c - hands rows to the wire thread and takes their outcomes back, in the order of each key. */
#include "publisher/store/flight.h"

#include <assert.h>
#include <stdlib.h>

#include "base/failpoint.h"
#include "publisher/scan/scan.h"
#include "publisher/store/pipeline.h"

enum {
	TELL_ROWS = 64, /* the wire thread is woken once for this many rows */
	FEW_KEYS = 8    /* with more keys in flight, a pipeline would gain little */
};

size_t relmq__store_row_room(const relmq__store *s)
{
	size_t window = (size_t) s->settings->window;
	size_t max = window * RELMQ__READ_AHEAD + s->scan.slow;
	size_t used = s->outstanding - s->scan.locked;
	if (max > window * RELMQ__WINDOWS_MAX)
		max = window * RELMQ__WINDOWS_MAX;
	return used < max ? max - used : 0;
}

bool relmq__store_may_hand_out(const relmq__store *s)
{
	const relmq__lease *lease = &s->relay->lease;
	bool has_vhost = lease->has_compared_vhost && !lease->must_record_vhost;
	return s->stop_by_ms == 0 && atomic_load(&s->relay->wire_up) && atomic_load(&s->relay->stats.blocked) == 0 &&
	    relmq__store_row_room(s) > 0 && (lease->without_broker || has_vhost);
}

size_t relmq__store_byte_room(const relmq__store *s)
{
	size_t max = (size_t) s->settings->window_bytes * RELMQ__READ_AHEAD + atomic_load(&s->relay->slow_bytes);
	return s->scan.bytes < max ? max - s->scan.bytes : 0;
}

/* --- rows coming back ------------------------------------------------------------- */

/* Frees a row whose outcome has committed, or is unknown. Only a refused row still holds its key at this point. */
void relmq__store_on_settled(void *arg, relmq__row *row)
{
	relmq__store *s = arg;
	if (row->outcome == RELMQ__REFUSED)
		relmq__scan_free_key(&s->scan, row);
	relmq__scan_forget(&s->scan, &s->relay->lease, row);
	assert(s->outstanding > 0);
	s->outstanding--;
	relmq__row_free(row);
}

void relmq__store_on_set_aside(void *arg, relmq__row *row)
{
	relmq__store *s = arg;
	relmq__scan_set_aside(&s->scan, &s->relay->lease, row);
}

static void count_outcome(relmq__relay_stats *stats, const relmq__row *row)
{
	if (row->outcome == RELMQ__UNKNOWN) {
		stats->in_doubt += row->item.sent_ms != 0; /* sent_ms 0: the row was never sent */
	} else if (row->outcome == RELMQ__CONFIRMED) {
		stats->confirmed++;
		if (row->status == RELMQ__PENDING)
			relmq__stats_confirmed(stats, row->created_us);
	} else if (row->item.refusal == RELMQ__REFUSED_NACK) {
		stats->refused_nack++;
	} else if (row->item.refusal == RELMQ__REFUSED_RETURNED) {
		stats->refused_returned++;
	} else if (row->item.refusal == RELMQ__REFUSED_CHANNEL) {
		stats->refused_channel++;
	} else {
		stats->refused_local++;
	}
}

static relmq__row *next_of_key(relmq__store *s, const relmq__row *row, bool pipelined)
{
	return relmq__store_may_hand_out(s) ? relmq__scan_next_of_key(&s->scan, &s->relay->lease, row, pipelined)
	                                    : NULL;
}

/* Without a broker a pipeline risks nothing: an append stops at the first row of a key that it refuses. */
static bool pipelines(const relmq__store *s)
{
	return s->settings->ordering == RELMQ__ORDER_PIPELINED ||
	    (s->settings->ordering == RELMQ__ORDER_KEY && s->relay->lease.without_broker);
}

/* `row` is confirmed, so its key's followers may join the pipeline. Pipelines grow only while the wire thread has less
 * than a window of rows, which leaves room for other keys. True: rows of the key are in flight. */
static bool fill_pipeline(relmq__store *s, const relmq__row *row)
{
	relmq__pipeline *p = row->pipeline;

	if (p == NULL && pipelines(s))
		p = calloc(1, sizeof(*p));
	if (p == NULL)
		return false;

	while (p->count < RELMQ__PIPELINE_MAX && s->with_wire < s->scan.window + s->scan.slow) {
		relmq__row *next = next_of_key(s, row, true);
		if (next == NULL)
			break;
		relmq__pipeline_add(p, next);
		relmq__store_hand_out(s, next);
	}

	if (p->count > 0)
		return true;
	free(p);
	return false;
}

/* A row whose outcome is unknown stays unchanged; the next scan finds it first among the rows of its key. */
static void settle_later(relmq__store *s, relmq__row *row)
{
	/* After an unknown outcome the row stays as it is in the table, and a later scan finds it. */
	if (row->outcome == RELMQ__UNKNOWN)
		relmq__store_on_settled(s, row);
	else
		relmq__settler_add(&s->settler, row);
}

/* Whether a pipeline would have sent `next` earlier than the confirm of `row`. */
static bool lacks_pipeline(const relmq__store *s, const relmq__row *row, const relmq__row *next)
{
	return !pipelines(s) && s->settings->rate_limit == 0 && s->scan.keys.count <= FEW_KEYS &&
	    next->destination == row->destination;
}

/* A confirm frees the key: whatever happens to the DELETE, this row arrived first. The key's next row is sent at once
 * if it was read ahead. After a refusal the key stays taken until FAILED or ABANDONED has committed. */
static void conclude(relmq__store *s, relmq__row *row)
{
	/* Only a confirm lets the next row of the key go. A refused row keeps its key until it is settled. */
	relmq__row *next = row->outcome == RELMQ__CONFIRMED ? next_of_key(s, row, false) : NULL;

	if (next != NULL && lacks_pipeline(s, row, next))
		relmq__relay_report_key_waited(&s->report, s->relay, next);

	if (next != NULL)
		relmq__store_hand_out(s, next);
	else if (row->outcome != RELMQ__REFUSED)
		relmq__scan_free_key(&s->scan, row);

	settle_later(s, row);
}

/* The first row without a confirm ends its pipeline, and holds the key. Later refused rows lose no attempt: without a
 * pipeline they would not have been sent. */
static void end_pipeline(relmq__store *s, const relmq__row *first)
{
	s->relay->stats.overtaken += relmq__pipeline_overtaken(first);
	for (relmq__row *row; (row = relmq__pipeline_take(first->pipeline)) != NULL; settle_later(s, row))
		if (row->outcome == RELMQ__REFUSED)
			row->outcome = RELMQ__UNKNOWN;
	free(first->pipeline);
}

void relmq__store_sort_outcome(relmq__store *s, relmq__row *row)
{
	if (row->delay_ms > 0 && row->outcome == RELMQ__CONFIRMED)
		relmq__delayed_note(&s->report.delayed, row);

	relmq__unrouted_judge(&s->unrouted, row);
	count_outcome(&s->relay->stats, row);

	if (!relmq__destinations_outcome(&s->scan.destinations, row))
		row->outcome = RELMQ__UNKNOWN; /* the row stays unchanged in the table */

	row->back = true;
	if (row->pipeline != NULL) {
		row->pipeline->in_flight--;
		row = relmq__pipeline_take(row->pipeline);
	}

	while (row != NULL && row->outcome == RELMQ__CONFIRMED) {
		if (!fill_pipeline(s, row))
			break;
		relmq__settler_add(&s->settler, row);
		row = row->pipeline != NULL ? relmq__pipeline_take(row->pipeline) : NULL;
	}

	if (row != NULL && row->outcome != RELMQ__CONFIRMED && row->pipeline != NULL)
		end_pipeline(s, row);
	if (row != NULL)
		conclude(s, row);
}

static void take_news(relmq__store *s, relmq__row **entry)
{
	relmq__row *row = *entry;
	relmq__news news = (relmq__news) (entry - row->news);

	if (news != RELMQ__NEWS_OUTCOME) {
		relmq__destinations_late(&s->scan.destinations, row, news);
		return;
	}

	assert(s->with_wire > 0); /* the wire thread gives each row one outcome */
	s->with_wire--;
	relmq__store_sort_outcome(s, row);
}

void relmq__store_collect(relmq__store *s)
{
	void *news[256];
	size_t n;

	/* Read `recalls` before the queue: all news that the wire thread sent before that recall is then collected
	 * below. */
	s->scan.recalls = atomic_load(&s->relay->recalls);
	while ((n = relmq__queue_pop_many(s->relay->to_store, news, sizeof(news) / sizeof(news[0]))) > 0)
		for (size_t i = 0; i < n; i++)
			take_news(s, news[i]);

	s->scan.slow = atomic_load(&s->relay->slow_rows);
	relmq__store_tell_wire(s);
}

/* --- rows going out --------------------------------------------------------------- */

void relmq__store_tell_wire(relmq__store *s)
{
	if (s->unsignalled > 0)
		relmq__queue_wake(s->relay->to_wire);
	s->unsignalled = 0;
}

void relmq__store_hand_out(void *arg, relmq__row *row)
{
	relmq__store *s = arg;

	s->outstanding++;
	s->relay->stats.read++;

	if (row->outcome == RELMQ__REFUSED) { /* AMQP cannot carry the row, so the broker is not asked */
		relmq__span_open(&row->span, row->msg);
		relmq__row_end_span(row, &s->relay->stats);
		relmq__store_sort_outcome(s, row);
		return;
	}

	s->with_wire++;
	RELMQ_FAIL_POINT("publisher.read");
	/* The queue has room for all rows that may be in flight. */
	if (!relmq__queue_put(s->relay->to_wire, row))
		abort();

	s->unsignalled++;
	if (s->unsignalled == TELL_ROWS)
		relmq__store_tell_wire(s);
}
