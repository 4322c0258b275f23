/* publisher/store/destinations_resize.c - what late confirms, answers and refusals do to the windows of a row. */
#include "publisher/store/destinations.h"

#include <stdio.h>
#include <stdlib.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "base/log.h"
#include "base/minmax.h"

enum {
	EXCHANGE_LEAST = 32, /* rows in an exchange's narrow window: more than it gets connections (wire/routing.c) */
	UNSENT_MS = 250,     /* until a row that found no room on the wire is tried again */
	NO_PIPELINE_MS = 60000, /* after a refusal, each key has one row in flight to the destination */
	FORBIDDEN_KEYS = 3,
	JITTER_PERCENT = 20
};

/* --- narrow windows -------------------------------------------------------------------- */

static void shrink(relmq__destination *d, size_t size)
{
	size_t least = d->extent == RELMQ__EXACT ? 1 : EXCHANGE_LEAST;
	d->window.narrow = relmq__max(size, least);
}

static void note_late(relmq__destinations *destinations, const relmq__row *row, relmq__extent extent, bool cause)
{
	relmq__destination *d = relmq__destination_watch(destinations, row, extent);
	if (d == NULL)
		return;

	if (d->window.narrow == 0)
		shrink(d, 0);
	if (cause || !d->slow)
		d->late_ms = relmq__now_ms();
	d->slow = d->slow || cause;

	destinations->late_ms = relmq__now_ms();
}

/* An answer opens a destination's narrow window, but a slow destination must answer fast. Otherwise the window grows by
 * one; an exchange's window opens only with time. */
static void note_answer(const relmq__destinations *destinations, relmq__destination *d, const relmq__row *row)
{
	if (d->extent == RELMQ__EXACT && (row->fast || !d->slow)) {
		d->window.narrow = 0;
		d->slow = false;
	} else if (d->window.narrow != 0 &&
	    d->window.narrow < (size_t) destinations->settings->window / RELMQ__SLOW_PART) {
		d->window.narrow++;
	}

	d->release_ms = 0;
}

/* The wire thread had no room for the row, so what is in flight is all that the destination takes. */
static void note_unsent(relmq__destinations *destinations, relmq__destination *d, const relmq__row *row)
{
	if (d->window.narrow != 0)
		shrink(d, d->window.in_flight);
	if (d->extent == RELMQ__EXCHANGE)
		return;
	relmq__destination_seen(destinations, d);
	relmq__destination_hold(destinations, d, row);
	d->release_ms = relmq__now_ms() + UNSENT_MS;
}

/* --- pauses ---------------------------------------------------------------------------- */

typedef enum trouble {
	REFUSAL,
	FORBIDDEN, /* a right is missing, which is no row's fault */
	OVERDUE,   /* the destination seems to be silent */
	SILENCE    /* the destination is silent for certain, and each try costs a wait */
} trouble;

static trouble trouble_of(const relmq__item *item)
{
	if (item->overdue)
		return item->silent ? SILENCE : OVERDUE;
	return item->refusal == RELMQ__REFUSED_CHANNEL && item->code == AMQP_ACCESS_REFUSED ? FORBIDDEN : REFUSAL;
}

/* A right may be missing for one routing key only, so a few keys must be forbidden before their exchange is paused.
 * The pauses for a missing right do not grow: an administrator is probably at work. */
static relmq__pause_rules rules_for(const relmq__publisher_settings *settings, relmq__extent extent, trouble why)
{
	relmq__pause_rules rules = {
		.after = (uint64_t) settings->breaker_after,
		.first_ms = settings->breaker_pause_ms,
		.max_ms = settings->breaker_pause_max_ms,
		.shorter_percent = JITTER_PERCENT,
		.longer_percent = JITTER_PERCENT,
	};

	if (why == FORBIDDEN || why == SILENCE)
		rules.after = extent == RELMQ__EXACT ? 1 : FORBIDDEN_KEYS;
	if (why == FORBIDDEN)
		rules.max_ms = relmq__min(rules.first_ms, rules.max_ms);
	return rules;
}

static void copy_name(char *out, size_t size, amqp_bytes_t name)
{
	(void) snprintf(out, size, "%.*s", (int) name.len, name.len > 0 ? (const char *) name.bytes : "");
}

static bool describe(relmq__destination *d, const relmq__item *item, trouble why)
{
	relmq__refusal_text *text = d->text != NULL ? d->text : malloc(sizeof(*text));
	if (text == NULL)
		return false;
	d->text = text;

	copy_name(text->exchange, sizeof(text->exchange), item->exchange);
	copy_name(text->routing_key, sizeof(text->routing_key), item->routing_key);
	int n = snprintf(text->name, sizeof(text->name), "exchange \"%s\"", text->exchange);
	if (d->extent == RELMQ__EXACT)
		(void) snprintf(
		    text->name + n, sizeof(text->name) - (size_t) n, " routing key \"%s\"", text->routing_key);

	(void) relmq__fit_text(text->reason, sizeof(text->reason), "%s",
	    why >= OVERDUE ? "no answer: has its queue a leader?" : item->reason);
	return true;
}

/* Counts a refusal or a silence, and pauses the window if that is due. False: the row is not at fault, and loses no
 * attempt. The row that begins a pause loses one, like the refused rows before it. `back`: the row has its outcome. */
static bool note_trouble(
    relmq__destinations *destinations, const relmq__row *row, relmq__extent extent, trouble why, bool back)
{
	relmq__pause_rules rules = rules_for(destinations->settings, extent, why);
	relmq__destination *d = relmq__destination_find(destinations, row, extent);
	bool was_paused = d != NULL && d->window.paused;
	if (!was_paused)
		d = rules.after > 0 && destinations->paused < RELMQ__PAUSED_MAX
		    ? relmq__destination_watch(destinations, row, extent)
		    : NULL;

	if (d == NULL || !describe(d, &row->item, why))
		return true;
	bool is_forbidden_again = why == FORBIDDEN && d->last_refused == row->destination;
	if (extent == RELMQ__EXCHANGE && is_forbidden_again && !was_paused)
		return false; /* the same forbidden routing key counts once for its exchange */

	d->last_refused = row->destination;
	d->silent = why >= OVERDUE;
	relmq__destination_seen(destinations, d);

	if (relmq__window_refused(&d->window, &rules, back && row->probe) && !was_paused) {
		d->paused_ms = relmq__now_ms();
		relmq__destination_pause_changed(destinations, d);
		LOG_WARN("breaker",
		    "%s is paused after %llu refusal%s (%s): its rows wait and lose no attempt; one is tried again in"
		    " %lld ms",
		    d->text->name, (unsigned long long) d->window.refusals, d->window.refusals == 1 ? "" : "s",
		    d->text->reason, (long long) d->window.pause_ms);
	}

	bool charged = !was_paused && why != FORBIDDEN;
	if (!charged && back && d->window.paused)
		relmq__destination_hold(destinations, d, row);
	return charged;
}

static void resume(relmq__destinations *destinations, relmq__destination *d)
{
	bool was_paused = d->window.paused;
	relmq__window_resume(&d->window);

	if (!was_paused)
		return;

	if (!d->vacant)
		LOG_INFO("breaker", "%s accepts messages again after %lld ms, %zu rows waited", d->text->name,
		    (long long) (relmq__now_ms() - d->paused_ms), d->end - d->first);

	relmq__destination_pause_changed(destinations, d);
	d->release_ms = 0;
}

/* --- news from the wire thread --------------------------------------------------------- */

void relmq__destinations_late(relmq__destinations *destinations, const relmq__row *row, relmq__news news)
{
	if (!row->silent_probe) /* a late probe of a silent destination says nothing about its exchange */
		note_late(destinations, row, RELMQ__EXCHANGE, false);
	note_late(destinations, row, RELMQ__EXACT, news != RELMQ__NEWS_LATE);
	if (news == RELMQ__NEWS_SILENT)
		(void) note_trouble(destinations, row, RELMQ__EXACT, SILENCE, false);
}

typedef enum health { NOTHING, GOOD, BAD } health;

/* A missing exchange is missing for every routing key. A return or a nack proves that the exchange exists. Other
 * refusals, except a missing right, are the row's own fault. A pause would hold up the keys of events that are to be
 * set aside. */
static health health_shown_by(const relmq__row *row, relmq__extent extent)
{
	const relmq__item *item = &row->item;

	if (row->outcome == RELMQ__CONFIRMED || row->unroutable == RELMQ__UNROUTABLE_SET_ASIDE)
		return GOOD;
	if (row->outcome == RELMQ__UNKNOWN)
		return item->overdue && extent == RELMQ__EXACT ? BAD : NOTHING;

	if (item->refusal == RELMQ__REFUSED_LOCAL)
		return NOTHING;
	if (item->refusal != RELMQ__REFUSED_CHANNEL)
		return extent == RELMQ__EXCHANGE ? GOOD : BAD;

	bool missing = item->code == AMQP_NOT_FOUND && extent == RELMQ__EXCHANGE;
	return missing || item->code == AMQP_ACCESS_REFUSED ? BAD : NOTHING;
}

static bool note_outcome(relmq__destinations *destinations, relmq__row *row, relmq__extent extent)
{
	relmq__destination *d = relmq__destination_find(destinations, row, extent);

	bool counted = d != NULL && row->counted[extent];
	row->counted[extent] = false;
	if (counted)
		d->window.in_flight--;
	if (counted && row->unsent)
		note_unsent(destinations, d, row);

	bool is_about_record = counted || (d != NULL && extent == RELMQ__EXACT);
	if (is_about_record && relmq__is_answer(&row->item, row->outcome))
		note_answer(destinations, d, row);

	health found = health_shown_by(row, extent);
	if (found == GOOD && d != NULL)
		resume(destinations, d);
	return found != BAD || note_trouble(destinations, row, extent, trouble_of(&row->item), true);
}

bool relmq__destinations_outcome(relmq__destinations *destinations, relmq__row *row)
{
	size_t place = row->destination % RELMQ__DESTINATION_PLACES;

	if (relmq__is_answer(&row->item, row->outcome))
		destinations->answered[place] = row->destination;
	if (row->item.refusal != RELMQ__REFUSED_LOCAL)
		destinations->no_pipeline_until_ms[place] =
		    relmq__now_ms() + RELMQ_FAIL_NUMBER("publisher.no_pipeline_ms", NO_PIPELINE_MS);

	if (row->item.late)
		relmq__destinations_late(destinations, row, RELMQ__NEWS_LATE);

	bool had_turn = row->counted[RELMQ__EXCHANGE] && row->item.overdue;
	bool charged = note_outcome(destinations, row, RELMQ__EXCHANGE);
	charged = note_outcome(destinations, row, RELMQ__EXACT) && charged;

	/* The overdue row queues up again for its exchange's window. With too many silent destinations to pause them
	 * all, the oldest rows would otherwise keep that window for ever. */
	if (had_turn && !relmq__destinations_is_paused(destinations, row))
		relmq__destination_hold(destinations, relmq__destination_find(destinations, row, RELMQ__EXCHANGE), row);
	return charged;
}
