/* publisher/store/store.c - the store thread owns the database session, renews the leases, scans for rows, hands them
 * to the wire thread and settles their outcomes. Knows no AMQP.
 *
 * No transaction stays open while the relay waits for the broker. So the relay never stalls the server's purge, and
 * relays cannot deadlock. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/contact.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/outage.h"
#include "publisher/row.h"
#include "publisher/scan/scan.h"
#include "publisher/scan/schedule.h"
#include "publisher/scan/state.h"
#include "publisher/store/pipeline.h"
#include "publisher/store/purge.h"
#include "publisher/store/report.h"
#include "publisher/store/settler.h"
#include "schema/migrate.h"

enum {
	TELL_ROWS = 64,     /* the wire thread is woken once for this many rows */
	FEW_KEYS = 8,       /* with more keys in flight, a pipeline would gain little */
	LOCK_WAIT_PARTS = 4 /* a lock wait lasts at most 1/4 of a lease */
};

/* Pauses after conflicts, such as deadlocks. They stay short, because no lease is renewed during a pause. */
enum { CONFLICT_FIRST_MS = 2, CONFLICT_MAX_MS = 50 };

typedef struct store {
	relmq__relay *relay;
	const relmq__publisher_settings *settings;
	relmq__mysql_settings mysql; /* with time-outs below the lease */
	relmq__db db;
	relmq__scan scan;
	relmq__schedule schedule;
	relmq__report report;
	relmq__purge purge;
	relmq__outage outage;
	relmq__backoff conflicts; /* counts the failures in a row that have kept the session */
	int64_t retry_at_ms;      /* the end of the pause after a failure; no statement runs before it */
	relmq__settler settler;
	relmq__unrouted unrouted;
	size_t outstanding; /* rows handed out and not yet settled */
	size_t with_wire;   /* outstanding rows that the wire thread still has */
	size_t unsignalled; /* rows for which the wire thread has not been woken */
	bool idle;
	bool lost;          /* the session has ended in an outage, and is not replaced yet */
	int64_t stop_by_ms; /* the deadline of the shutdown; 0: not stopping */
} store;

/* Rows that may be handed out now. Those of slow destinations and those that are locked take no room from others. */
static size_t row_room(const store *s)
{
	size_t window = (size_t) s->settings->window;
	size_t max = window * RELMQ__READ_AHEAD + s->scan.slow;
	size_t used = s->outstanding - s->scan.locked;
	if (max > window * RELMQ__WINDOWS_MAX)
		max = window * RELMQ__WINDOWS_MAX;
	return used < max ? max - used : 0;
}

static bool may_hand_out(const store *s)
{
	return s->stop_by_ms == 0 && atomic_load(&s->relay->wire_up) && atomic_load(&s->relay->stats.blocked) == 0 &&
	    row_room(s) > 0;
}

static size_t byte_room(const store *s)
{
	size_t max = (size_t) s->settings->window_bytes * RELMQ__READ_AHEAD + atomic_load(&s->relay->slow_bytes);
	return s->scan.bytes < max ? max - s->scan.bytes : 0;
}

/* --- rows coming back ------------------------------------------------------------- */

/* Frees a row whose outcome has committed, or is unknown. Only a refused row still holds its key at this point. */
static void on_settled(void *arg, relmq__row *row)
{
	store *s = arg;
	if (row->outcome == RELMQ__REFUSED)
		relmq__scan_free_key(&s->scan, row);
	relmq__scan_forget(&s->scan, &s->relay->lease, row);
	s->outstanding--;
	relmq__row_free(row);
}

static void on_set_aside(void *arg, relmq__row *row)
{
	store *s = arg;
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

static void tell_wire(store *s)
{
	if (s->unsignalled > 0)
		relmq__queue_wake(s->relay->to_wire);
	s->unsignalled = 0;
}

static void hand_out(void *arg, relmq__row *row);

static relmq__row *next_of_key(store *s, const relmq__row *row, bool pipelined)
{
	return may_hand_out(s) ? relmq__scan_next_of_key(&s->scan, &s->relay->lease, row, pipelined) : NULL;
}

/* Without a broker a pipeline risks nothing: an append stops at the first row of a key that it refuses. */
static bool pipelines(const store *s)
{
	return s->settings->ordering == RELMQ__ORDER_PIPELINED ||
	    (s->settings->ordering == RELMQ__ORDER_KEY && s->relay->lease.without_broker);
}

/* `row` is confirmed, so its key's followers may join the pipeline. Pipelines grow only while the wire thread has less
 * than a window of rows, which leaves room for other keys. True: rows of the key are in flight. */
static bool fill_pipeline(store *s, const relmq__row *row)
{
	relmq__pipeline *p = row->pipeline;
	if (p == NULL && (!pipelines(s) || (p = calloc(1, sizeof(*p))) == NULL))
		return false;
	for (relmq__row *next; p->count < RELMQ__PIPELINE_MAX && s->with_wire < s->scan.window + s->scan.slow &&
	     (next = next_of_key(s, row, true)) != NULL;) {
		relmq__pipeline_add(p, next);
		hand_out(s, next);
	}
	if (p->count > 0)
		return true;
	free(p);
	return false;
}

/* A row whose outcome is unknown stays unchanged; the next scan finds it first among the rows of its key. */
static void settle_later(store *s, relmq__row *row)
{
	if (row->outcome == RELMQ__UNKNOWN)
		on_settled(s, row);
	else
		relmq__settler_add(&s->settler, row);
}

/* Whether a pipeline would have sent `next` earlier than the confirm of `row`. */
static bool lacks_pipeline(const store *s, const relmq__row *row, const relmq__row *next)
{
	return !pipelines(s) && s->settings->rate_limit == 0 && s->scan.keys.count <= FEW_KEYS &&
	    next->destination == row->destination;
}

/* A confirm frees the key: whatever happens to the DELETE, this row arrived first. The key's next row is sent at once
 * if it was read ahead. After a refusal the key stays taken until FAILED or ABANDONED has committed. */
static void conclude(store *s, relmq__row *row)
{
	relmq__row *next = row->outcome == RELMQ__CONFIRMED ? next_of_key(s, row, false) : NULL;
	if (next != NULL && lacks_pipeline(s, row, next))
		relmq__report_key_waited(&s->report, s->relay, next);
	if (next != NULL)
		hand_out(s, next);
	else if (row->outcome != RELMQ__REFUSED)
		relmq__scan_free_key(&s->scan, row);
	settle_later(s, row);
}

/* The first row without a confirm ends its pipeline, and holds the key. Later refused rows lose no attempt: without a
 * pipeline they would not have been sent. */
static void end_pipeline(store *s, const relmq__row *first)
{
	s->relay->stats.overtaken += relmq__pipeline_overtaken(first);
	for (relmq__row *row; (row = relmq__pipeline_take(first->pipeline)) != NULL; settle_later(s, row))
		if (row->outcome == RELMQ__REFUSED)
			row->outcome = RELMQ__UNKNOWN;
	free(first->pipeline);
}

static void sort_outcome(store *s, relmq__row *row)
{
	if (row->reordered && row->outcome == RELMQ__CONFIRMED)
		relmq__report_priority(&s->report, row);
	relmq__unrouted_judge(&s->unrouted, row);
	count_outcome(&s->relay->stats, row);
	if (!relmq__destinations_outcome(&s->scan.destinations, row))
		row->outcome = RELMQ__UNKNOWN; /* the row stays unchanged in the table */
	row->back = true;
	if (row->pipeline != NULL) {
		row->pipeline->in_flight--;
		row = relmq__pipeline_take(row->pipeline);
	}
	while (row != NULL && row->outcome == RELMQ__CONFIRMED && fill_pipeline(s, row)) {
		relmq__settler_add(&s->settler, row);
		row = row->pipeline != NULL ? relmq__pipeline_take(row->pipeline) : NULL;
	}
	if (row != NULL && row->outcome != RELMQ__CONFIRMED && row->pipeline != NULL)
		end_pipeline(s, row);
	if (row != NULL)
		conclude(s, row);
}

static void take_news(store *s, relmq__row **entry)
{
	relmq__row *row = *entry;
	relmq__news news = (relmq__news) (entry - row->news);
	if (news != RELMQ__NEWS_OUTCOME) {
		relmq__destinations_late(&s->scan.destinations, row, news);
		return;
	}
	s->with_wire--;
	sort_outcome(s, row);
}

static void collect(store *s)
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
	tell_wire(s);
}

/* A batch need not wait for more rows if none can come. */
static relmq_code settle(store *s, relmq_error *err)
{
	bool last = s->with_wire == 0 && (s->stop_by_ms != 0 || row_room(s) == 0 || byte_room(s) == 0);
	return relmq__settler_run(&s->settler, &s->db, last, err);
}

/* --- work ----------------------------------------------------------------------------- */

static void hand_out(void *arg, relmq__row *row)
{
	store *s = arg;
	s->outstanding++;
	s->relay->stats.read++;
	if (row->outcome == RELMQ__REFUSED) { /* AMQP cannot carry the row, so the broker is not asked */
		relmq__span_open(&row->span, row->msg);
		relmq__row_end_span(row, &s->relay->stats);
		sort_outcome(s, row);
		return;
	}
	s->with_wire++;
	RELMQ_FAIL_POINT("publisher.read");
	/* The queue has room for all rows that may be in flight. */
	if (!relmq__queue_put(s->relay->to_wire, row))
		abort();
	if (++s->unsignalled == TELL_ROWS)
		tell_wire(s);
}

static int64_t scan_due_ms(const store *s)
{
	return relmq__schedule_due_ms(&s->schedule, relmq__doorbell_ring(&s->relay->doorbell, false));
}

/* When the next scan is due; INT64_MAX: no rows are needed now. The pause ends early if a row waits for a key that has
 * come free. */
static int64_t next_scan_ms(const store *s)
{
	if (!may_hand_out(s) || (byte_room(s) == 0 && s->outstanding > 0) ||
	    !relmq__schedule_wants_scan(&s->schedule, &s->scan, s->with_wire, relmq__now_ms()))
		return INT64_MAX;
	return relmq__scan_freed_shards(&s->scan) != 0 ? 0 : scan_due_ms(s);
}

static relmq_code scan(store *s, relmq_error *err)
{
	int64_t began_us = relmq__now_us();
	size_t moved = 0;
	size_t want = relmq__schedule_rows(&s->scan, row_room(s));
	bool any = true;
	bool early = relmq__now_ms() < scan_due_ms(s);
	unsigned ring = relmq__doorbell_ring(&s->relay->doorbell, !early);
	int64_t sleep_ms = relmq__schedule_sleep_ms(&s->schedule, ring, relmq__now_ms());
	uint32_t shards = early ? relmq__scan_freed_shards(&s->scan) : RELMQ__ALL_SHARDS;
	relmq_code code = RELMQ_OK;
	relmq__destinations_tick(&s->scan.destinations);
	if (s->idle && !early && ring < RELMQ__RING_INSERT)
		code = relmq__query_probe(&s->db, sleep_ms, &any, err);
	int64_t cost_us = relmq__now_us() - began_us;
	if (code == RELMQ_OK && any)
		code = relmq__unrouted_refresh(&s->unrouted, &s->db, err);
	if (code == RELMQ_OK && any) {
		code = relmq__scan_run(
		    &s->scan, &s->db, &s->relay->lease, shards, want, byte_room(s), hand_out, s, &moved, err);
		cost_us += s->scan.query_us;
	}
	tell_wire(s);
	size_t came_back = relmq__queue_count(s->relay->to_store);
	relmq__schedule_scanned(&s->schedule, &s->scan, s->with_wire, came_back, relmq__now_ms());
	if (!early) {
		s->idle = moved == 0 && s->outstanding == 0;
		relmq__schedule_pause(&s->schedule, cost_us, moved, want, ring, any ? 0 : sleep_ms);
	}
	return code;
}

/* --- the session ------------------------------------------------------------------------ */

/* The server takes a lock wait time-out only in whole seconds. */
static unsigned lock_wait_s(const relmq__publisher_settings *p)
{
	unsigned seconds = (unsigned) (p->lease_ms / LOCK_WAIT_PARTS / 1000);
	return seconds > 0 ? seconds : 1;
}

static relmq_code open_session(store *s, relmq_error *err)
{
	relmq_code code = relmq__db_open(&s->db, &s->mysql, lock_wait_s(s->settings), err);
	/* A row that was written with the constraints switched off still breaks them when the relay updates the row,
	 * and would fail its whole batch for ever. (MySQL has no such switch for a session.) */
	if (code == RELMQ_OK && s->db.is_mariadb)
		code = relmq__db_runf(&s->db, NULL, err, "SET SESSION check_constraint_checks = 0");
	if (code == RELMQ_OK)
		code = relmq__schema_check(&s->db, err);
	if (code != RELMQ_OK)
		return code;
	relmq__db_log_less(&s->db);
	s->db.writable.may_lose = true; /* if the server loses a settlement, the row is only sent again */
	/* An outage ends when statements succeed again, not when the server accepts a connection. */
	if (!s->outage.down)
		LOG_INFO("store", "connected to database %s on %s", s->mysql.database, s->db.hosts.text);
	s->relay->lease.next_tick_ms = 0;
	if (s->lost)
		s->settler.regained_ms = relmq__now_ms();
	s->lost = false;
	relmq__doorbell_move(&s->relay->doorbell, s->db.hosts.at);
	return RELMQ_OK;
}

static relmq_code tick(store *s, relmq_error *err)
{
	relmq_code code = RELMQ_OK;
	relmq__lease_note_broker(&s->relay->lease, atomic_load(&s->relay->wire_up));
	bool due = relmq__now_ms() >= s->relay->lease.next_tick_ms;
	s->relay->doorbell.unseen_renewals += due;
	if (due)
		code = relmq__lease_tick(&s->relay->lease, &s->db, err);
	if (code == RELMQ_OK && due)
		code = relmq__report_beat(&s->report, &s->db, s->settings->lease_ms / 3, err);
	if (code == RELMQ_OK && due)
		code = relmq__due_index_check(&s->scan.due_index, &s->db, err);
	if (code == RELMQ_OK && (due || relmq__report_outdated(&s->report, s->relay)))
		code = relmq__report_save(&s->report, s->relay, &s->db, &s->scan.destinations, &s->settler, err);
	return code;
}

static relmq_code work(store *s, relmq_error *err)
{
	relmq_code code = RELMQ_OK;
	if (s->db.mysql == NULL)
		code = open_session(s, err);
	if (code == RELMQ_OK)
		code = tick(s, err);
	if (code == RELMQ_OK)
		code = settle(s, err);
	if (code == RELMQ_OK && relmq__now_ms() >= next_scan_ms(s))
		code = scan(s, err);
	if (code == RELMQ_OK && s->stop_by_ms == 0)
		code = relmq__purge_tick(&s->purge, &s->db, s->relay, s->idle, err);
	if (code == RELMQ_OK)
		relmq__contact_made(RELMQ__WITH_DATABASE);
	return code;
}

static void wait_for_work(store *s)
{
	int64_t now = relmq__now_ms();
	int64_t wake = s->db.mysql != NULL ? next_scan_ms(s) : now;
	if (wake == INT64_MAX)
		wake = now + s->settings->poll_max_ms;
	wake = relmq__earlier(wake, relmq__settler_due_ms(&s->settler));
	wake = relmq__earlier(wake, s->relay->lease.next_tick_ms);
	if (s->purge.purger.next_ms > now)
		wake = relmq__earlier(wake, s->purge.purger.next_ms);
	if (wake < s->retry_at_ms) /* work that has failed is still due */
		wake = s->retry_at_ms;
	if (s->stop_by_ms != 0)
		wake = relmq__earlier(wake, s->stop_by_ms);
	if (wake > now)
		relmq__queue_wait(s->relay->to_store, (int) (wake - now));
	else
		relmq__queue_clear_wake(s->relay->to_store);
}

/* A failed statement loses no row. The session is replaced, unless only the transaction has to run again. */
static void recover(store *s, const relmq_error *err)
{
	if (err->native == RELMQ__ER_NO_SUCH_INDEX && relmq__due_index_gone(&s->scan.due_index, &s->db))
		return;
	relmq__outage_failed(&s->outage, err);
	if (s->db.class == RELMQ__DB_RETRY_TX && s->db.mysql != NULL) {
		s->retry_at_ms = relmq__now_ms() + relmq__backoff_next_ms(&s->conflicts);
		return;
	}
	s->retry_at_ms = s->outage.retry_at_ms;
	s->lost = s->lost || relmq__db_is_outage(s->db.class);
	relmq__contact_lost(RELMQ__WITH_DATABASE, err->text);
	relmq__db_close(&s->db);
}

static void note_success(store *s)
{
	relmq__backoff_reset(&s->conflicts);
	if (s->outage.down)
		relmq__outage_over(&s->outage);
}

static bool init(store *s)
{
	s->mysql = relmq__lease_bound_session(s->relay->settings, lock_wait_s(s->settings));
	s->outage = (relmq__outage) RELMQ__OUTAGE_INIT("store", "the database");
	s->outage.where = s->db.hosts.text;
	s->conflicts = (relmq__backoff){ .first_ms = CONFLICT_FIRST_MS, .cap_ms = CONFLICT_MAX_MS };
	s->report = (relmq__report){ .logged_ms = relmq__now_ms(), .unrouted = &s->unrouted };
	s->unrouted.settings = s->relay->settings;
	relmq__repeats_init(&s->unrouted.log, RELMQ_LOG_INFO, "store");
	s->schedule = (relmq__schedule){ .poll_max_ms = s->settings->poll_max_ms, .found_ms = relmq__now_ms() };
	return relmq__settler_init(&s->settler, s->relay, (size_t) s->settings->window * RELMQ__WINDOWS_MAX, on_settled,
	           on_set_aside, s) &&
	    relmq__scan_init(&s->scan, s->settings);
}

static bool finished(store *s)
{
	if (s->stop_by_ms == 0 && atomic_load(&s->relay->stop)) {
		LOG_INFO("store", "stopping: %zu rows in flight", s->outstanding);
		s->stop_by_ms = relmq__now_ms() + s->settings->shutdown_timeout_ms;
	}
	return s->stop_by_ms != 0 && (s->outstanding == 0 || relmq__now_ms() >= s->stop_by_ms);
}

static void show(store *s)
{
	atomic_store(&s->relay->stats.out, s->outstanding);
	atomic_store(&s->relay->stats.held, s->scan.destinations.total_paused);
	atomic_store(&s->relay->stats.purged, s->purge.purged);
	atomic_store(&s->relay->stats.database_up, s->db.mysql != NULL);
	relmq__report_log(&s->report, s->relay);
	relmq__settler_log(&s->settler);
	relmq__repeats_tick(&s->unrouted.log);
}

static relmq_code loop(store *s, relmq_error *err)
{
	while (!finished(s)) {
		relmq__loop_turn();
		collect(s);
		show(s);
		if (relmq__now_ms() >= s->retry_at_ms) {
			relmq_code code = work(s, err);
			if ((code == RELMQ_ESCHEMA || code == RELMQ_ECONFIG) && (err->flags & RELMQ_F_FATAL) != 0)
				return code;
			if (code != RELMQ_OK)
				recover(s, err);
			else
				note_success(s);
		}
		wait_for_work(s);
	}
	return RELMQ_OK;
}

/* Settles the last outcomes and releases the leases. If the database is down, the rows stay unchanged and are sent
 * again later; the inbox absorbs the copies. */
static relmq_code settle_and_release(store *s, relmq_error *err)
{
	relmq_code code = RELMQ_OK;
	if (s->db.mysql != NULL)
		code = settle(s, err);
	if (s->db.mysql != NULL && code == RELMQ_OK)
		code = relmq__lease_release_all(&s->relay->lease, &s->db, err);
	if (s->db.mysql != NULL && code == RELMQ_OK)
		code = relmq__report_beat(&s->report, &s->db, 0, err);
	if (s->outstanding > 0)
		return relmq__fail(err, RELMQ_ETIMEDOUT, 0,
		    "%zu rows were not settled within shutdown_timeout; they go again under the "
		    "same ids",
		    s->outstanding);
	return code;
}

relmq_code relmq__store_run(relmq__relay *r, pthread_t wire, relmq_error *err)
{
	store s = { .relay = r, .settings = &r->settings->publisher };
	relmq_error ignored;
	relmq__loop_begin("store");
	relmq_code code = init(&s) ? loop(&s, err) : relmq__fail_nomem(err);
	relmq__loop_end();
	atomic_store(&r->wire_quit, true);
	relmq__queue_wake(r->to_wire);
	(void) pthread_join(wire, NULL); /* every wait of the wire thread is bounded */
	collect(&s);                     /* the wire thread has left wire_up false, so no follower is handed out */
	if (code == RELMQ_OK)
		code = settle_and_release(&s, err);
	else if (code == RELMQ_ECONFIG) /* the outbox uses RabbitMQ now, and its relays wait for the shards */
		(void) settle_and_release(&s, &ignored);
	relmq__settler_free(&s.settler);
	relmq__scan_free(&s.scan);
	relmq__bindings_free(&s.unrouted.bindings);
	json_decref(s.unrouted.dropped);
	relmq__repeats_end(&s.unrouted.log);
	relmq__purger_free(&s.purge.purger);
	relmq__db_close(&s.db);
	return code;
}
