/* publisher/store/report.c - puts statistics, paused destinations and locked rows into one JSON object. */
#include "publisher/store/report.h"

#include <stdlib.h>

#include <relmq/version.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/log_output.h"
#include "db/literal.h"
#include "outbox/backlog.h"
#include "outbox/edit.h"
#include "records/reports/adoption.h"
#include "records/reports/fallbacks.h"
#include "records/reports/password_check.h"
#include "schema/schema.h"
#include "json/write.h"

enum {
	PAUSED_TOLD = 20, /* paused destinations that a report names; the rest are counted */
	HOT_MS = 1000     /* a hot key's rows are at least this old, and their confirms at most this far apart */
};

void relmq__relay_report_key_waited(relmq__relay_reporter *r, const relmq__relay *relay, const relmq__row *row)
{
	int64_t now_us = relmq__now_us(), now_ms = relmq__now_ms();
	int64_t age_us = now_us + atomic_load(&relay->stats.clock_ahead_us) - (int64_t) row->created_us;

	if (row->status != RELMQ__PENDING || age_us / 1000 < HOT_MS)
		return;

	if (now_ms - r->hot.last_ms >= HOT_MS) {
		r->hot.key_hash = row->key_hash;
		r->hot.since_ms = now_ms;
		(void) relmq__bytes_text(
		    relmq__msg_header_bytes(row->msg, "x-relmq-key"), r->hot.key, sizeof(r->hot.key));
	}

	if (row->key_hash == r->hot.key_hash)
		r->hot.last_ms = now_ms;
}

static void write_hot_key(const relmq__relay_reporter *r, relmq__buf *text)
{
	relmq__json_object(text, "hot_key");
	relmq__json_string(text, "key", r->hot.key);
	relmq__json_int(text, "for_ms", r->hot.last_ms - r->hot.since_ms);
	relmq__json_end_object(text);
}

void relmq__relay_report_log(relmq__relay_reporter *r, const relmq__relay *relay)
{
	int64_t every_ms = relay->settings->publisher.stats_interval_ms;
	if (every_ms == 0 || relmq__now_ms() - r->logged_ms < every_ms)
		return;

	relmq__buf text = { 0 };
	relmq_publisher_stats stats;
	relmq__stats_read(&relay->stats, &stats);
	relmq__stats_json(&text, &r->logged, &stats);
	if (!text.failed)
		LOG_INFO("stats", "%s", text.data);
	relmq__buf_free(&text);

	r->logged = stats;
	r->logged_ms = relmq__now_ms();
}

bool relmq__relay_report_outdated(const relmq__relay_reporter *r, const relmq__relay *relay)
{
	return atomic_load(&relay->stats.broker_up) != r->told.broker_up ||
	    atomic_load(&relay->stats.blocked) != r->told.blocked ||
	    atomic_load(&relay->stats.overtaken) != r->told.overtaken;
}

static void write_text(relmq__relay_reporter *r, relmq__buf *text, const relmq__relay *relay,
    const relmq__destinations *destinations, const relmq__settler *settler, int64_t clock_us)
{
	relmq_publisher_stats before = r->told;

	relmq__stats_read(&relay->stats, &r->told);
	if (r->told.overtaken != before.overtaken)
		r->overtaken_us = clock_us;

	relmq__json_object(text, NULL);
	relmq__stats_json(relmq__json_name(text, "stats"), &before, &r->told);
	relmq__destinations_json(destinations, relmq__json_name(text, "breakers"), PAUSED_TOLD);
	relmq__settler_locked_json(settler, relmq__json_name(text, "locked"));

	relmq__json_int(text, "overtaken_at_us", r->overtaken_us);
	relmq__json_int(text, "at_us", clock_us);
	relmq__json_int(text, "lease_ms", relay->lease.lease_ms);
	relmq__json_string(text, "version", RELMQ_VERSION);
	relmq__json_int(text, "additions", relmq__additions.count);
	relmq__json_int(text, "log_dropped", relmq__log_dropped());

	char *fallbacks = relmq__fallbacks_text();
	if (fallbacks != NULL)
		relmq__json_raw(text, "fallbacks", fallbacks);
	free(fallbacks);

	relmq__json_int(text, "keep_sent", relay->settings->publisher.keep_sent);
	relmq__json_bool(text, RELMQ__READS_TABLES, true);
	relmq__json_bool(text, RELMQ__RESENT_FROM, true); /* `relmq resend` of 0.7.0 looks for this */

	if (relay->settings->audit)
		relmq__json_bool(text, "audit", true);
	if (relay->lease.without_broker)
		relmq__json_bool(text, "without_broker", true);
	else
		relmq__json_string(text, "vhost", relay->lease.vhost);
	if (relay->lease.awaited[0] != '\0')
		relmq__json_string(text, "awaits", relay->lease.awaited);
	if (relay->lease.makes_way)
		relmq__json_bool(text, "makes_way", true);

	char *dropped = json_dumps(r->unrouted->dropped, JSON_COMPACT);
	if (dropped != NULL)
		relmq__json_raw(text, "dropped", dropped);
	free(dropped);

	relmq__relay_failures_json(&relay->failures, text);
	relmq__delayed_json(&r->delayed, text, clock_us);
	if (relmq__now_ms() - r->hot.last_ms < HOT_MS)
		write_hot_key(r, text);
	if (relay->settings->publisher.ordering == RELMQ__ORDER_PIPELINED && !relay->lease.without_broker)
		relmq__json_bool(text, "pipelined", true);
	if (relay->settings->publisher.doorbell)
		relmq__json_int(text, "doorbell", relmq__doorbell_works(&relay->doorbell));

	relmq__json_end_object(text);
}

relmq_code relmq__relay_report_save(relmq__relay_reporter *r, relmq__relay *relay, relmq__db *db,
    const relmq__destinations *destinations, const relmq__settler *settler, relmq__error *err)
{
	int64_t oldest_us = -1;
	int64_t clock_us = 0;
	int64_t asked_us = relmq__now_us();

	relmq_code code = relmq__backlog_measure(db, &oldest_us, &clock_us, err);
	if (code != RELMQ_OK)
		return code;

	/* The server read its clock at some time during the query; the middle is the best guess. */
	int64_t middle_us = asked_us + (relmq__now_us() - asked_us) / 2;

	relmq__relay_stats *s = &relay->stats;
	atomic_store(&s->clock_ahead_us, clock_us - middle_us);
	atomic_store(&s->oldest_ready_age_us, oldest_us);
	atomic_store(&s->database_up, 1); /* the database has just answered */
	atomic_store(&s->shards, relay->lease.held_count);
	atomic_store(&s->relays, relay->lease.relays);
	atomic_store(&s->breakers_open, destinations->paused);

	relmq__passwords_check(relay->settings, &r->check_passwords_ms);

	relmq__buf text = { 0 };
	write_text(r, &text, relay, destinations, settler, clock_us);
	code = relmq__lease_write_report(&relay->lease, db, &text, err);
	relmq__buf_free(&text);
	return code == RELMQ_OK ? relmq__reader_look(&relay->reader, db, err) : code;
}

relmq_code relmq__relay_report_beat(relmq__relay_reporter *r, relmq__db *db, int64_t interval_ms, relmq__error *err)
{
	relmq_code code = relmq__heartbeat_write(&r->heartbeat, db, interval_ms, false, err);
	if (r->heartbeat.went_back)
		LOG_WARN("store", RELMQ__WENT_BACK);
	r->heartbeat.went_back = false;
	return code;
}
