/* publisher/wire/table.c - the wire thread without a broker: appends the rows that store hands over to the lists in
 * message_deferred, and hands every row back with exactly one outcome. The COMMIT is the confirm. */
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/loops.h"
#include "base/minmax.h"
#include "base/outage.h"
#include "publisher/context.h"
#include "records/waiting/append.h"

enum {
	BATCH_BYTES = 4 << 20, /* of payloads in one transaction; the first row is taken at any size */
	LOCK_WAIT_S = 1,
	IDLE_MS = 1000
};

typedef struct table_wire {
	relmq__relay *relay;
	relmq__mysql_settings mysql; /* with time-outs below the lease */
	relmq__db db;
	relmq__appender appender;
	relmq__outage outage;
	relmq__rate rate;
	relmq__row *rows[RELMQ__APPEND_MAX];
	relmq__append_item items[RELMQ__APPEND_MAX];
	size_t count, most;
} table_wire;

/* --- back to store --------------------------------------------------------------------------- */

static void give_back(table_wire *w, relmq__row *row, relmq__outcome outcome)
{
	row->outcome = outcome;
	if (outcome == RELMQ__CONFIRMED)
		RELMQ_FAIL_POINT("publisher.confirmed");
	else if (row->pipeline != NULL)
		row->pipeline->broken = true;

	relmq__row_end_span(row, &w->relay->stats);
	if (!relmq__queue_put(w->relay->to_store, &row->news[RELMQ__NEWS_OUTCOME])) /* the queue is never full */
		abort();
}

/* A message without a queue is refused as a broker would return it. */
static relmq__outcome outcome_of(relmq__row *row, const relmq__append_item *appended)
{
	relmq__item *item = &row->item;

	if (appended->result == RELMQ__APPENDED)
		return RELMQ__CONFIRMED;
	if (appended->result == RELMQ__APPEND_HELD_BACK) {
		item->sent_ms = 0;
		return RELMQ__UNKNOWN;
	}

	item->permanent = appended->result == RELMQ__APPEND_TOO_BIG;
	item->refusal = item->permanent ? RELMQ__REFUSED_LOCAL : RELMQ__REFUSED_RETURNED;
	item->code = item->permanent ? 0 : AMQP_NO_ROUTE;
	memcpy(item->reason, appended->reason, sizeof(item->reason));
	return RELMQ__REFUSED;
}

/* Tells the store thread whether rows can be appended. When the session is lost, all rows chosen so far become
 * stale. */
static void set_up(table_wire *w, bool up)
{
	relmq__relay *r = w->relay;
	atomic_store(&r->stats.broker_up, up);
	if (atomic_exchange(&r->wire_up, up) == up)
		return;
	if (!up)
		atomic_fetch_add(&r->recalls, 1);
	relmq__queue_wake(r->to_store);
}

/* --- to the table ---------------------------------------------------------------------------- */

/* RELMQ_ECONFIG is not logged here: the outbox uses RabbitMQ now, and the store thread ends the relay and says why. */
static void note_failure(table_wire *w, const relmq__error *err)
{
	if (err->code == RELMQ_ECONFIG)
		w->outage.retry_at_ms = relmq__now_ms() + IDLE_MS;
	else
		relmq__outage_failed(&w->outage, err);
	relmq__db_close(&w->db);
	set_up(w, false);
}

static void open_if_due(table_wire *w)
{
	relmq__error err;

	relmq__db_close_if_dropped(&w->db);
	relmq__db_close_if_outdated(&w->db); /* a raised max_allowed_packet admits larger messages */
	if (w->db.mysql != NULL || relmq__outage_wait_ms(&w->outage) > 0)
		return;

	relmq_code code = relmq__db_open(&w->db, &w->mysql, LOCK_WAIT_S, &err);
	if (code == RELMQ_OK)
		code = relmq__server_defaults_note(&w->db, &err);

	if (code == RELMQ_OK)
		set_up(w, true);
	else
		note_failure(w, &err);
}

static bool may_go(const table_wire *w, const relmq__row *row)
{
	if (w->db.mysql == NULL || relmq__row_is_stale(w->relay, row))
		return false;
	return row->pipeline == NULL || !row->pipeline->broken;
}

static int64_t limited_ms(const table_wire *w)
{
	int64_t wait_us = relmq__rate_wait_us(&w->rate, relmq__now_us());
	if (wait_us <= 0 || w->db.mysql == NULL || atomic_load(&w->relay->stop))
		return 0;
	return wait_us / 1000 + 1;
}

/* Fills the next batch from the queue. A row that may not go is given back unsent, and the store thread chooses
 * again. */
static void gather(table_wire *w)
{
	size_t bytes = 0;

	w->count = 0;
	while (w->count < w->most && bytes < BATCH_BYTES && limited_ms(w) == 0) {
		relmq__row *row = relmq__queue_pop(w->relay->to_wire);
		if (row == NULL)
			break;
		if (!may_go(w, row)) {
			give_back(w, row, RELMQ__UNKNOWN);
			relmq__queue_wake(w->relay->to_store);
			continue;
		}

		(void) relmq__rate_take(&w->rate, relmq__now_us());
		relmq__span_open(&row->span, row->msg);
		row->item.sent_ms = relmq__now_ms();
		bytes += row->item.body.len;

		w->rows[w->count] = row;
		w->items[w->count++] =
		    (relmq__append_item){ row->msg, row->pipeline, .may_drop = row->item.not_mandatory };
	}
}

/* After a failure the next batch is a quarter as large: a batch that exceeded the session's time-out, or
 * max_allowed_packet, would fail again. Full batches that succeed grow. */
static void size_next_batch(table_wire *w, bool done)
{
	if (!done)
		w->most = (w->count + 3) / 4;
	else if (w->count == w->most)
		w->most = (size_t) relmq__min((int64_t) (w->most + w->most / 4 + 1), RELMQ__APPEND_MAX);
}

static void append(table_wire *w)
{
	relmq__error err;
	relmq__relay_stats *stats = &w->relay->stats;

	stats->published += w->count;
	atomic_store(&stats->in_flight, w->count);

	bool done = relmq__append(&w->appender, w->items, w->count, &err) == RELMQ_OK;
	relmq__relay_failures_note(&w->relay->failures, RELMQ__JOB_APPEND, done ? NULL : &err);
	if (done)
		relmq__outage_over(&w->outage);
	else
		note_failure(w, &err);

	size_next_batch(w, done);
	atomic_store(&stats->in_flight, 0);
	/* The COMMIT is the confirm. After an error it may or may not have happened, so the rows are sent again. */
	for (size_t i = 0; i < w->count; i++)
		give_back(w, w->rows[i], done ? outcome_of(w->rows[i], &w->items[i]) : RELMQ__UNKNOWN);
	relmq__queue_wake(w->relay->to_store);
}

/* --- the thread ------------------------------------------------------------------------------ */

static void wait_for_work(table_wire *w)
{
	int64_t wait_ms = w->db.mysql != NULL ? IDLE_MS : relmq__min(IDLE_MS, relmq__outage_wait_ms(&w->outage));
	if (relmq__queue_count(w->relay->to_wire) > 0)
		wait_ms = relmq__min(wait_ms, limited_ms(w));
	if (wait_ms > 0)
		relmq__queue_wait(w->relay->to_wire, (int) wait_ms);
}

void *relmq__table_wire_main(void *relay)
{
	table_wire w = { .relay = relay, .outage = RELMQ__OUTAGE_INIT("wire", "message_deferred") };
	const relmq__settings *settings = w.relay->settings;

	w.mysql = relmq__lease_bound_session(settings, LOCK_WAIT_S);
	/* The store thread checks relmq_broker before it takes a shard. */
	w.appender = (relmq__appender){ .db = &w.db, .settings = settings, .checked = true };
	w.outage.where = w.db.hosts.text;
	w.most = RELMQ__APPEND_MAX;
	w.rate.per_s = settings->publisher.rate_limit;

	relmq__loop_begin("wire");
	while (!atomic_load(&w.relay->wire_quit)) {
		relmq__loop_turn();
		open_if_due(&w);
		gather(&w);
		if (w.count > 0)
			append(&w);
		wait_for_work(&w);
	}

	relmq__loop_end();

	relmq__db_close(&w.db);
	set_up(&w, false);
	gather(&w); /* without a session every row goes back */

	relmq__appender_free(&w.appender);
	mysql_thread_end();
	return NULL;
}
