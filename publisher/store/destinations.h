/* publisher/store/destinations.h - a window (mq/window.h) for each destination that is in trouble, and the rows that
 * wait for room in it.
 *
 * A row goes to the wire thread only if its destination's window and its exchange's window have room. Otherwise the row
 * is held: it stays unchanged in the table, and scans know its held id and pass it by. A healthy destination has no
 * record. destinations.c admits, holds and releases rows; destinations_resize.c sizes the windows. Store's thread. */
#ifndef RELMQ_PUBLISHER_STORE_DESTINATIONS_H
#define RELMQ_PUBLISHER_STORE_DESTINATIONS_H

#include <sys/queue.h>

#include "base/buf.h"
#include "base/idset.h"
#include "mq/window.h"
#include "publisher/row.h"
#include "settings/settings.h"

enum {
	RELMQ__PAUSED_MAX = 256,
	RELMQ__DESTINATION_PLACES = 4096 /* size of the hash table of destinations, and of `answered` */
};

typedef struct relmq__refusal_text { /* for the log and the relay's report */
	char exchange[256], routing_key[256], reason[RELMQ__REFUSAL_MAX];
	char name[2 * 256 + 32];
} relmq__refusal_text;

/* A destination, or an exchange with all its destinations. */
typedef struct relmq__destination {
	uint64_t hash;
	relmq__extent extent;
	relmq__window window;
	/* the held rows: held_ids[first] to held_ids[end - 1], the longest wait first */
	uint64_t *held_ids;
	size_t first, end, room;
	size_t release;     /* held rows to release at least; doubles while no released row is seen again */
	int64_t release_ms; /* no held row is released before this time */
	int64_t seen_ms;    /* when a row was last seen or released */
	/* late confirms */
	bool slow; /* has caused a late confirm, so only a fast answer opens the window */
	int64_t late_ms;
	/* refusals */
	relmq__refusal_text *text;
	uint64_t last_refused; /* hash of the destination of the last refused row */
	bool silent;           /* the last trouble was a missing answer, not a refusal */
	bool vacant;           /* paused, but no row waits: not counted as paused until the next row comes */
	int64_t paused_ms;
	LIST_ENTRY(relmq__destination) place;
	TAILQ_ENTRY(relmq__destination) link;
} relmq__destination;

LIST_HEAD(relmq__destination_place, relmq__destination);
TAILQ_HEAD(relmq__destination_list, relmq__destination);

typedef struct relmq__destinations {
	const relmq__publisher_settings *settings;
	struct relmq__destination_place places[RELMQ__DESTINATION_PLACES];
	struct relmq__destination_list all; /* the latest in trouble first */
	/* hashes of destinations that have answered; a newer one may replace an older */
	uint64_t answered[RELMQ__DESTINATION_PLACES];
	int64_t no_pipeline_until_ms
	    [RELMQ__DESTINATION_PLACES]; /* no pipeline until then; destinations may share a place */
	size_t count, paused;
	relmq__idset held_paused, held_narrow; /* the rows held for a paused, or a narrow, window */
	relmq__idset held_scheduled;           /* the held rows that are or were SCHEDULED, and so hold no key */
	uint64_t total_paused;                 /* rows that a pause has held since the relay's start */
	int64_t late_ms;                       /* the last late confirm of any destination */
} relmq__destinations;

/* The number by which scans know a held row. The row id alone is not enough: ids are reused after TRUNCATE or a
 * failover. */
static inline uint64_t relmq__held_id(uint64_t id, uint32_t key_hash)
{
	return id ^ (uint64_t) key_hash << 32;
}

static inline size_t relmq__destinations_held(const relmq__destinations *destinations)
{
	return destinations->held_paused.count + destinations->held_narrow.count;
}

/** Is this row held? Later rows of its key must wait too, unless it is in held_scheduled. */
static inline bool relmq__destinations_is_held(const relmq__destinations *destinations, uint64_t held_id)
{
	return relmq__destinations_held(destinations) > 0 &&
	    (relmq__idset_has(&destinations->held_paused, held_id) ||
	        relmq__idset_has(&destinations->held_narrow, held_id));
}

bool relmq__destinations_init(relmq__destinations *destinations, const relmq__publisher_settings *settings);
void relmq__destinations_free(relmq__destinations *destinations);

/** Is a window of this row full? Then the row is held from now on. A row that `follows` one of its key may not pass the
 *  held rows of its destination either. Needs no payload. */
bool relmq__destinations_keep(relmq__destinations *destinations, const relmq__row *row, bool follows);
/** The opposite of relmq__destinations_keep(). A row that may go takes its place in the windows, and is told which kind
 *  of connection it needs (row.h). */
bool relmq__destinations_admit(relmq__destinations *destinations, relmq__row *row, bool follows);
/** May the row join a pipeline? Its windows must be open, and its destination must have refused nothing lately. */
bool relmq__destinations_trust(const relmq__destinations *destinations, const relmq__row *row);
/** The row has come back with its outcome. False: the row was refused, but must stay unchanged and uncharged. */
bool relmq__destinations_outcome(relmq__destinations *destinations, relmq__row *row);
/** Narrows the windows of a row that is still in flight and whose confirm is late; a silence pauses the destination. */
void relmq__destinations_late(relmq__destinations *destinations, const relmq__row *row, relmq__news news);
/** Releases held rows where there is room, and forgets what is old. Call it before each scan. */
void relmq__destinations_tick(relmq__destinations *destinations);

/** Is the destination of this row paused? Changes nothing. */
bool relmq__destinations_is_paused(const relmq__destinations *destinations, const relmq__row *row);
/** Releases these rows of paused destinations. */
void relmq__destinations_release(relmq__destinations *destinations, const uint64_t *held_ids, size_t count);
/** The paused destinations as a JSON array, at most `max` of them. */
void relmq__destinations_json(const relmq__destinations *destinations, relmq__buf *out, size_t max);

/* For destinations_resize.c. */
relmq__destination *relmq__destination_find(
    const relmq__destinations *destinations, const relmq__row *row, relmq__extent extent);
/** Finds or makes the record of the row's destination or exchange. NULL: no room or memory, so this trouble is not
 *  remembered. */
relmq__destination *relmq__destination_watch(
    relmq__destinations *destinations, const relmq__row *row, relmq__extent extent);
void relmq__destination_seen(relmq__destinations *destinations, relmq__destination *d);
void relmq__destination_hold(relmq__destinations *destinations, relmq__destination *d, const relmq__row *row);
/** Call when d->window.paused has changed: moves the held ids to the other set, and counts the pause. */
void relmq__destination_pause_changed(relmq__destinations *destinations, relmq__destination *d);

#endif
