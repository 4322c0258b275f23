/* publisher/store/store.c - the store thread's loop: decides when to renew the leases, settle, scan and purge, and when
 * to stop. Knows no AMQP.
 *
 * No transaction stays open while the relay waits for the broker. So the relay never stalls the server's purge, and
 * relays cannot deadlock. */
#include <stdlib.h>

#include "base/clock.h"
#include "base/contact.h"
#include "base/error.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/minmax.h"
#include "publisher/scan/scan.h"
#include "publisher/store/flight.h"
#include "publisher/store/session.h"

/* --- one turn --------------------------------------------------------------------- */

/* Returns `code`. */
static relmq_code note_job(const relmq__store *s, relmq__relay_job job, relmq_code code, const relmq__error *err)
{
	relmq__relay_failures_note(&s->relay->failures, job, code != RELMQ_OK ? err : NULL);
	return code;
}

/* A batch need not wait for more rows if none can come. */
static relmq_code settle(relmq__store *s, relmq__error *err)
{
	bool last = false;
	if (s->with_wire == 0)
		last = s->stop_by_ms != 0 || relmq__store_row_room(s) == 0 || relmq__store_byte_room(s) == 0;
	return relmq__settler_run(&s->settler, &s->db, last, err);
}

static int64_t scan_due_ms(const relmq__store *s)
{
	return relmq__schedule_due_ms(&s->schedule, relmq__doorbell_ring(&s->relay->doorbell, false));
}

/* When the next scan is due; INT64_MAX: no rows are needed now. The pause ends early if a row waits for a key that has
 * come free. */
static int64_t next_scan_ms(const relmq__store *s)
{
	if (!relmq__store_may_hand_out(s))
		return INT64_MAX;
	if (relmq__store_byte_room(s) == 0 && s->outstanding > 0)
		return INT64_MAX;
	if (!relmq__schedule_wants_scan(&s->schedule, &s->scan, s->with_wire, relmq__now_ms()))
		return INT64_MAX;
	return relmq__scan_freed_shards(&s->scan) != 0 ? 0 : scan_due_ms(s);
}

static relmq_code scan(relmq__store *s, relmq__error *err)
{
	int64_t began_us = relmq__now_us();
	size_t moved = 0;
	size_t want = relmq__schedule_rows(&s->scan, relmq__store_row_room(s));
	bool any = true;
	bool early = relmq__now_ms() < scan_due_ms(s);
	unsigned ring = relmq__doorbell_ring(&s->relay->doorbell, !early);
	int64_t sleep_ms = relmq__schedule_sleep_ms(&s->schedule, ring, relmq__now_ms());
	uint32_t shards = early ? relmq__scan_freed_shards(&s->scan) : RELMQ__ALL_SHARDS;
	relmq_code code = RELMQ_OK;

	relmq__destinations_tick(&s->scan.destinations);
	if (s->idle && !early && ring < RELMQ__RING_INSERT)
		code = relmq__query_probe(&s->scan, &s->db, sleep_ms, &any, err);
	int64_t cost_us = relmq__now_us() - began_us;

	if (code == RELMQ_OK && any)
		code = relmq__unrouted_refresh(&s->unrouted, &s->db, err);
	if (code == RELMQ_OK && any) {
		code = relmq__scan_run(&s->scan, &s->db, &s->relay->lease, shards, want, relmq__store_byte_room(s),
		    relmq__store_hand_out, s, &moved, err);
		cost_us += s->scan.query_us;
		relmq__store_tell_wire(s); /* PENDING rows do not wait while SCHEDULED rows are taken */

		bool takes = code == RELMQ_OK && s->scan.takes.count > 0;
		code = relmq__scan_finish(&s->scan, &s->db, &s->relay->lease, code, relmq__store_hand_out, s, err);
		if (takes) /* a failed take does not fail the scan */
			relmq__relay_failures_note(
			    &s->relay->failures, RELMQ__JOB_TAKE, s->scan.takes.failing ? err : NULL);
	}

	relmq__store_tell_wire(s);

	size_t came_back = relmq__queue_count(s->relay->to_store);
	relmq__schedule_scanned(&s->schedule, &s->scan, s->with_wire, came_back, relmq__now_ms());
	if (!early) {
		s->idle = moved == 0 && s->outstanding == 0;
		relmq__schedule_pause(&s->schedule, cost_us, moved, want, ring, any ? 0 : sleep_ms);
	}
	return code;
}

/* Finds out whether any queue has key_from: in this file or, without a broker, in relmq_layout. */
static relmq_code follow_key_from(relmq__store *s, relmq__error *err)
{
	const relmq__consumer_settings *c = &s->relay->settings->consumer;
	int64_t any = 0;
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; i < c->queue_count; i++)
		any += c->queues[i].key_from != NULL && c->queues[i].key_from[0] != '\0';

	if (any == 0 && s->relay->lease.without_broker)
		code = relmq__db_number(&s->db, 0, &any, err, "SELECT COUNT(key_from) FROM relmq_layout");

	s->scan.by_id = s->scan.by_key && any > 0;
	return code;
}

static relmq_code tick(relmq__store *s, relmq__error *err)
{
	relmq_code code = RELMQ_OK;

	relmq__lease_note_broker(&s->relay->lease, atomic_load(&s->relay->wire_up));
	bool due = relmq__now_ms() >= s->relay->lease.next_tick_ms;

	s->relay->doorbell.unseen_renewals += due;
	s->scan.has_resting_rows = s->scan.has_resting_rows && !due;

	if (due)
		code = relmq__needs_check(&s->needs, RELMQ__FOR_RELAY, &s->db, s->relay->settings, err);
	if (code == RELMQ_OK && due)
		code = relmq__lease_tick(&s->relay->lease, &s->db, err);
	if (due && (s->relay->lease.has_compared_vhost || s->relay->lease.without_broker))
		atomic_store(&s->relay->is_admitted, true);

	/* If a statement below keeps failing, only this report can tell of it. */
	if (code == RELMQ_OK && due && s->relay->failures.jobs[RELMQ__JOB_RENEW].count > 0)
		code = relmq__relay_report_save(&s->report, s->relay, &s->db, &s->scan.destinations, &s->settler, err);

	if (code == RELMQ_OK && due)
		code = relmq__relay_report_beat(&s->report, &s->db, s->settings->lease_ms / 3, err);
	if (code == RELMQ_OK && due)
		code = relmq__due_index_check(&s->scan.due_index, &s->db, err);
	if (code == RELMQ_OK && due)
		code = follow_key_from(s, err);
	if (code == RELMQ_OK && (due || relmq__relay_report_outdated(&s->report, s->relay)))
		code = relmq__relay_report_save(&s->report, s->relay, &s->db, &s->scan.destinations, &s->settler, err);
	return code;
}

static relmq_code work(relmq__store *s, relmq__error *err)
{
	relmq_code code = RELMQ_OK;

	if (s->db.mysql == NULL)
		code = relmq__store_open_session(s, err);
	if (code == RELMQ_OK)
		code = note_job(s, RELMQ__JOB_RENEW, tick(s, err), err);
	if (code == RELMQ_OK)
		code = note_job(s, RELMQ__JOB_SETTLE, settle(s, err), err);

	if (code == RELMQ_OK && relmq__now_ms() >= next_scan_ms(s))
		code = note_job(s, RELMQ__JOB_SCAN, scan(s, err), err);

	if (code == RELMQ_OK && s->stop_by_ms == 0)
		code = relmq__purge_tick(&s->purge, &s->db, s->relay, s->idle, err);
	if (code == RELMQ_OK)
		relmq__contact_made(RELMQ__WITH_DATABASE);
	return code;
}

static void wait_for_work(relmq__store *s)
{
	int64_t now = relmq__now_ms();

	int64_t wake = s->db.mysql != NULL ? next_scan_ms(s) : now;
	if (wake == INT64_MAX)
		wake = now + s->settings->poll_max_ms;

	wake = relmq__min(wake, relmq__settler_due_ms(&s->settler));
	wake = relmq__min(wake, s->relay->lease.next_tick_ms);
	if (s->purge.next_ms > now)
		wake = relmq__min(wake, s->purge.next_ms);

	if (wake < s->retry_at_ms) /* work that has failed is still due */
		wake = s->retry_at_ms;
	if (s->stop_by_ms != 0)
		wake = relmq__min(wake, s->stop_by_ms);

	if (wake > now)
		relmq__queue_wait(s->relay->to_store, (int) (wake - now));
	else
		relmq__queue_clear_wake(s->relay->to_store);
}

/* --- from start to stop ----------------------------------------------------------- */

static bool init(relmq__store *s)
{
	relmq__store_init_session(s);

	s->report = (relmq__relay_reporter){ .logged_ms = relmq__now_ms(), .unrouted = &s->unrouted };
	s->unrouted.settings = s->relay->settings;
	relmq__repeats_init(&s->unrouted.log, RELMQ_LOG_INFO, "store");
	s->schedule = (relmq__schedule){ .poll_max_ms = s->settings->poll_max_ms, .found_ms = relmq__now_ms() };

	return relmq__settler_init(&s->settler, s->relay, (size_t) s->settings->window * RELMQ__WINDOWS_MAX,
	           relmq__store_on_settled, relmq__store_on_set_aside, s) &&
	    relmq__scan_init(&s->scan, s->settings);
}

static bool finished(relmq__store *s)
{
	if (s->stop_by_ms == 0 && atomic_load(&s->relay->stop)) {
		LOG_INFO("store", "stopping: %zu rows in flight", s->outstanding);
		s->stop_by_ms = relmq__now_ms() + s->settings->shutdown_timeout_ms;
	}
	return s->stop_by_ms != 0 && (s->outstanding == 0 || relmq__now_ms() >= s->stop_by_ms);
}

static void show(relmq__store *s)
{
	atomic_store(&s->relay->stats.out, s->outstanding);
	atomic_store(&s->relay->stats.held, s->scan.destinations.total_paused);
	atomic_store(&s->relay->stats.purged, s->purge.purged);
	atomic_store(&s->relay->stats.database_up, s->db.mysql != NULL);
	relmq__relay_report_log(&s->report, s->relay);
	relmq__settler_log(&s->settler);
	relmq__repeats_tick(&s->unrouted.log);
}

static relmq_code loop(relmq__store *s, relmq__error *err)
{
	while (!finished(s)) {
		relmq__loop_turn();
		relmq__store_collect(s);
		show(s);

		if (relmq__now_ms() >= s->retry_at_ms) {
			relmq_code code = work(s, err);
			if ((code == RELMQ_ESCHEMA || code == RELMQ_ECONFIG) && (err->flags & RELMQ_F_FATAL) != 0)
				return code;
			if (code != RELMQ_OK)
				relmq__store_recover(s, err);
			else
				relmq__store_note_success(s);
		}

		wait_for_work(s);
	}
	return RELMQ_OK;
}

/* Settles the last outcomes and releases the leases. If the database is down, the rows stay unchanged and are sent
 * again later; the inbox absorbs the copies. */
static relmq_code settle_and_release(relmq__store *s, relmq__error *err)
{
	relmq_code code = RELMQ_OK;

	if (s->db.mysql != NULL)
		code = settle(s, err);
	if (s->db.mysql != NULL && code == RELMQ_OK)
		code = relmq__lease_release_all(&s->relay->lease, &s->db, err);
	if (s->db.mysql != NULL && code == RELMQ_OK)
		code = relmq__relay_report_beat(&s->report, &s->db, 0, err);

	if (s->outstanding > 0)
		return relmq__fail(err, RELMQ_ETIMEDOUT, 0,
		    "%zu rows were not settled within shutdown_timeout; they go again under the "
		    "same ids",
		    s->outstanding);
	return code;
}

static void end_wire(relmq__relay *r, pthread_t wire)
{
	atomic_store(&r->wire_quit, true);
	relmq__queue_wake(r->to_wire);
	(void) pthread_join(wire, NULL); /* every wait of the wire thread is bounded */
}

relmq_code relmq__store_run(relmq__relay *r, pthread_t wire, relmq__error *err)
{
	relmq__store *s = calloc(1, sizeof(*s)); /* the application's thread may have a stack of only 128 KiB */
	if (s == NULL) {
		end_wire(r, wire);
		return relmq__fail_nomem(err);
	}

	s->relay = r;
	s->settings = &r->settings->publisher;

	relmq__error ignored;

	relmq__loop_begin("store");
	relmq_code code = init(s) ? loop(s, err) : relmq__fail_nomem(err);
	relmq__loop_end();

	end_wire(r, wire);
	relmq__store_collect(s); /* the wire thread has left wire_up false, so no follower is handed out */

	if (code == RELMQ_OK)
		code = settle_and_release(s, err);
	else if (code == RELMQ_ECONFIG) /* the relays of the outbox's broker and virtual host wait for the shards */
		(void) settle_and_release(s, &ignored);

	relmq__settler_free(&s->settler);
	relmq__scan_free(&s->scan);
	relmq__bindings_free(&s->unrouted.bindings);
	json_decref(s->unrouted.dropped);
	relmq__repeats_end(&s->unrouted.log);
	relmq__purger_free(&s->purge.purger);
	relmq__db_close(&s->db);
	free(s);
	return code;
}
