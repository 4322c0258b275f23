/* publisher/store/destinations.c - the table of windows: admits rows, holds those without room, and releases them. */
#include "publisher/store/destinations.h"

#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/log.h"
#include "base/minmax.h"
#include "json/write.h"

enum {
	RECORDS_MAX = 1 << 17,    /* destinations with a record; more than the largest window of a connection */
	HELD_NARROW_MAX = 500000, /* rows held for narrow windows; every scan must read past them */
	RELEASE_MS = 100,         /* between two releases of held rows that no answer has prompted */
	CHECK_MS = 3000,          /* between two checks that the table still has the held rows */
	NARROW_MS = 60000,        /* a destination's narrow window opens this long after the last late confirm */
	EXCHANGE_NARROW_MS = 4000 /* an exchange's narrow window opens this long after the last late confirm */
};

/* --- the table ------------------------------------------------------------------------- */

bool relmq__destinations_init(relmq__destinations *destinations, const relmq__publisher_settings *settings)
{
	memset(destinations, 0, sizeof(*destinations));
	destinations->settings = settings;
	TAILQ_INIT(&destinations->all);
	return relmq__idset_init(&destinations->held_paused, 64) && relmq__idset_init(&destinations->held_narrow, 64) &&
	    relmq__idset_init(&destinations->held_scheduled, 64);
}

static void forget(relmq__destinations *destinations, relmq__destination *d)
{
	LIST_REMOVE(d, place);
	TAILQ_REMOVE(&destinations->all, d, link);
	destinations->count--;
	free(d->held_ids);
	free(d->text);
	free(d);
}

void relmq__destinations_free(relmq__destinations *destinations)
{
	for (relmq__destination *d = TAILQ_FIRST(&destinations->all), *next; d != NULL; d = next) {
		next = TAILQ_NEXT(d, link);
		forget(destinations, d);
	}
	relmq__idset_free(&destinations->held_paused);
	relmq__idset_free(&destinations->held_narrow);
	relmq__idset_free(&destinations->held_scheduled);
}

static uint64_t hash_of(const relmq__row *row, relmq__extent extent)
{
	return extent == RELMQ__EXACT ? row->destination : relmq__exchange_hash(row->item.exchange);
}

relmq__destination *relmq__destination_find(
    const relmq__destinations *destinations, const relmq__row *row, relmq__extent extent)
{
	if (destinations->count == 0)
		return NULL;
	uint64_t hash = hash_of(row, extent);
	relmq__destination *d = LIST_FIRST(&destinations->places[hash % RELMQ__DESTINATION_PLACES]);
	while (d != NULL && d->hash != hash)
		d = LIST_NEXT(d, place);
	return d;
}

relmq__destination *relmq__destination_watch(
    relmq__destinations *destinations, const relmq__row *row, relmq__extent extent)
{
	relmq__destination *d = relmq__destination_find(destinations, row, extent);

	if (d != NULL && d->window.paused)
		return d; /* a paused destination keeps its position in the relay's report */

	if (d != NULL) {
		TAILQ_REMOVE(&destinations->all, d, link);
	} else {
		d = destinations->count < RECORDS_MAX ? calloc(1, sizeof(*d)) : NULL;
		if (d == NULL)
			return NULL;
		*d = (relmq__destination){ .hash = hash_of(row, extent), .extent = extent };
		LIST_INSERT_HEAD(&destinations->places[d->hash % RELMQ__DESTINATION_PLACES], d, place);
		destinations->count++;
	}

	TAILQ_INSERT_HEAD(&destinations->all, d, link);
	return d;
}

static bool is_paused(const relmq__destination *d)
{
	return d->window.paused && !d->vacant;
}

/* --- held rows ------------------------------------------------------------------------- */

static relmq__idset *held_by(relmq__destinations *destinations, const relmq__destination *d)
{
	return d->window.paused ? &destinations->held_paused : &destinations->held_narrow;
}

/* Notes that a row for this destination was just seen, so its pause is still needed. */
void relmq__destination_seen(relmq__destinations *destinations, relmq__destination *d)
{
	destinations->paused += d->vacant;
	d->vacant = false;
	d->release = 1;
	d->seen_ms = relmq__now_ms();
}

static bool grow(relmq__destination *d)
{
	size_t count = d->end - d->first, room = 2 * count + 8;
	uint64_t *held_ids = malloc(room * sizeof(*held_ids));
	if (held_ids == NULL)
		return false;

	if (count > 0)
		memcpy(held_ids, d->held_ids + d->first, count * sizeof(*held_ids));

	free(d->held_ids);
	d->held_ids = held_ids;
	d->first = 0;
	d->end = count;
	d->room = room;
	return true;
}

/* A row that is not held, for lack of room or memory, is read again by the next scan. */
void relmq__destination_hold(relmq__destinations *destinations, relmq__destination *d, const relmq__row *row)
{
	uint64_t held_id = relmq__held_id(row->id, row->key_hash);

	if (relmq__destinations_is_held(destinations, held_id))
		return;
	if (!d->window.paused && destinations->held_narrow.count >= HELD_NARROW_MAX)
		return;

	if (d->end == d->room && !grow(d))
		return;
	if (!relmq__idset_add(held_by(destinations, d), held_id))
		return;

	if (row->status == RELMQ__SCHEDULED) /* without memory, the row holds its key */
		(void) relmq__idset_add(&destinations->held_scheduled, held_id);
	d->held_ids[d->end++] = held_id;
	destinations->total_paused += d->window.paused;
}

void relmq__destination_pause_changed(relmq__destinations *destinations, relmq__destination *d)
{
	bool paused = d->window.paused;
	for (size_t i = d->first; i < d->end; i++) {
		relmq__idset_remove(paused ? &destinations->held_narrow : &destinations->held_paused, d->held_ids[i]);
		destinations->total_paused += relmq__idset_add(held_by(destinations, d), d->held_ids[i]) && paused;
	}
	destinations->paused = paused ? destinations->paused + 1 : destinations->paused - !d->vacant;
	d->vacant = false;
}

/* Releases `n` held rows. Those of a paused destination are its probes, and are picked at random: a row that is itself
 * at fault must not be the probe for ever. */
static void release(relmq__destinations *destinations, relmq__destination *d, size_t n)
{
	for (; n > 0 && d->first < d->end; n--, d->first++) {
		size_t at = d->first + (d->window.paused ? (size_t) relmq__random_below(d->end - d->first) : 0);
		relmq__idset_remove(held_by(destinations, d), d->held_ids[at]);
		relmq__idset_remove(&destinations->held_scheduled, d->held_ids[at]);
		d->held_ids[at] = d->held_ids[d->first];
	}
}

void relmq__destinations_release(relmq__destinations *destinations, const uint64_t *held_ids, size_t count)
{
	for (size_t i = 0; i < count; i++) {
		relmq__idset_remove(&destinations->held_paused, held_ids[i]);
		relmq__idset_remove(&destinations->held_scheduled, held_ids[i]);
	}

	for (relmq__destination *d = TAILQ_FIRST(&destinations->all); d != NULL; d = TAILQ_NEXT(d, link)) {
		size_t end = d->end;
		d->end = d->first;
		for (size_t i = d->first; i < end; i++)
			if (relmq__idset_has(held_by(destinations, d), d->held_ids[i]))
				d->held_ids[d->end++] = d->held_ids[i];
	}
}

/* --- admitting ------------------------------------------------------------------------- */

static bool has_answered(const relmq__destinations *destinations, const relmq__row *row)
{
	return destinations->answered[row->destination % RELMQ__DESTINATION_PLACES] == row->destination;
}

/* The record whose window limits the row, or NULL. One silent queue may stand behind thousands of routing keys, so an
 * exchange's narrow window applies to all its destinations that have not answered yet. */
static relmq__destination *limiting_record(
    const relmq__destinations *destinations, const relmq__row *row, relmq__extent extent)
{
	relmq__destination *d = relmq__destination_find(destinations, row, extent);
	if (d == NULL || extent == RELMQ__EXACT || d->window.paused)
		return d;
	return has_answered(destinations, row) ? NULL : d;
}

bool relmq__destinations_keep(relmq__destinations *destinations, const relmq__row *row, bool follows)
{
	for (relmq__extent extent = RELMQ__EXACT; extent < RELMQ__EXTENTS; extent++) {
		relmq__destination *d = limiting_record(destinations, row, extent);
		if (d == NULL)
			continue;

		relmq__destination_seen(destinations, d);
		if (relmq__window_room(&d->window) == 0 || (follows && d->first < d->end)) {
			relmq__destination_hold(destinations, d, row);
			return true;
		}
	}
	return false;
}

static void enter(relmq__row *row, relmq__destination *d)
{
	if (d == NULL)
		return;
	d->window.in_flight++;
	row->counted[d->extent] = true;
	row->probe = row->probe || d->window.paused;
	row->silent_probe = row->silent_probe || (d->window.paused && d->silent);
	row->own_connection = row->own_connection || row->silent_probe || d->window.narrow != 0;
}

bool relmq__destinations_admit(relmq__destinations *destinations, relmq__row *row, bool follows)
{
	if (relmq__destinations_keep(destinations, row, follows))
		return false;

	enter(row, limiting_record(destinations, row, RELMQ__EXCHANGE));

	/* A destination that gets its own connection because of its exchange sends one row at a time, or it could fill
	 * the exchange's window alone. */
	relmq__destination *d = row->own_connection ? relmq__destination_watch(destinations, row, RELMQ__EXACT) : NULL;
	if (d != NULL && d->window.narrow == 0)
		d->window.narrow = 1;

	enter(row, limiting_record(destinations, row, RELMQ__EXACT));
	if (row->silent_probe || !has_answered(destinations, row))
		row->group = relmq__exchange_hash(row->item.exchange);
	return true;
}

bool relmq__destinations_trust(const relmq__destinations *destinations, const relmq__row *row)
{
	return limiting_record(destinations, row, RELMQ__EXACT) == NULL &&
	    limiting_record(destinations, row, RELMQ__EXCHANGE) == NULL &&
	    relmq__now_ms() >= destinations->no_pipeline_until_ms[row->destination % RELMQ__DESTINATION_PLACES];
}

bool relmq__destinations_is_paused(const relmq__destinations *destinations, const relmq__row *row)
{
	const relmq__destination *exact = limiting_record(destinations, row, RELMQ__EXACT),
	                         *exchange = limiting_record(destinations, row, RELMQ__EXCHANGE);
	return (exact != NULL && exact->window.paused) || (exchange != NULL && exchange->window.paused);
}

/* --- as time passes -------------------------------------------------------------------- */

/* Releases held rows where the window has room. A released row that was deleted, or is another relay's by now, is never
 * seen again, so each release doubles until a row is seen. A full window releases one row now and then, to learn
 * whether its rows still exist. */
static void release_due(relmq__destinations *destinations, relmq__destination *d, int64_t now)
{
	size_t room = relmq__window_room(&d->window);
	bool unseen = now - d->seen_ms >= CHECK_MS;

	bool has_rows = d->first != d->end || d->window.in_flight > 0;
	if (!has_rows && is_paused(d) && unseen) {
		LOG_INFO("breaker", "%s is no longer paused: no row waits for it", d->text->name);
		d->vacant = true;
		destinations->paused--;
	}

	if (d->first == d->end || now < d->release_ms)
		return;
	if (room == 0 && d->release == 1 && !unseen)
		return;

	release(destinations, d, relmq__max(room, d->release));
	d->release *= 2;
	d->release_ms = now + RELEASE_MS;
	d->seen_ms = now;
}

/* May the narrow window open by time alone? A slow destination with few rows cannot show that it is fast. A destination
 * that only shared a late connection may wait long for its turn, so the last late confirm of any destination counts for
 * it. */
static bool was_late_long_ago(const relmq__destinations *destinations, const relmq__destination *d, int64_t now)
{
	if (d->extent == RELMQ__EXCHANGE)
		return now - d->late_ms > EXCHANGE_NARROW_MS;
	return now - (d->slow ? d->late_ms : destinations->late_ms) > NARROW_MS;
}

void relmq__destinations_tick(relmq__destinations *destinations)
{
	int64_t now = relmq__now_ms();
	size_t refusing = 0; /* records that only count refusals */

	for (relmq__destination *d = TAILQ_FIRST(&destinations->all), *next; d != NULL; d = next) {
		next = TAILQ_NEXT(d, link);

		if (was_late_long_ago(destinations, d, now)) {
			d->window.narrow = 0;
			d->slow = false;
		}
		release_due(destinations, d, now);

		bool has_rows = d->window.in_flight > 0 || d->first < d->end;
		if (is_paused(d) || d->window.narrow != 0 || has_rows)
			continue;

		if (d->window.refusals != 0)
			refusing++;
		if (d->window.refusals == 0 || refusing > RELMQ__PAUSED_MAX)
			forget(destinations, d);
	}
}

void relmq__destinations_json(const relmq__destinations *destinations, relmq__buf *out, size_t max)
{
	relmq__json_array(out, NULL);

	for (const relmq__destination *d = TAILQ_LAST(&destinations->all, relmq__destination_list);
	     d != NULL && max > 0; d = TAILQ_PREV(d, relmq__destination_list, link)) {
		if (!is_paused(d))
			continue;

		relmq__json_object(out, NULL);
		relmq__json_string(out, "exchange", d->text->exchange);
		relmq__json_string(out, "routing_key", d->extent == RELMQ__EXACT ? d->text->routing_key : NULL);
		relmq__json_string(out, "reason", d->text->reason);
		relmq__json_uint(out, "held", d->end - d->first);
		relmq__json_int(out, "open_ms", relmq__now_ms() - d->paused_ms);
		relmq__json_int(out, "next_probe_ms", relmq__window_wait_ms(&d->window));
		relmq__json_end_object(out);
		max--;
	}

	relmq__json_end_array(out);
}
