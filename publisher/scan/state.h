/* publisher/scan/state.h - the steps of a scan, what they share, and what one scan leaves for the next. */
#ifndef RELMQ_PUBLISHER_SCAN_STATE_H
#define RELMQ_PUBLISHER_SCAN_STATE_H

#include "base/buf.h"
#include "base/idset.h"
#include "db/multi_query.h"
#include "db/times.h"
#include "publisher/lease.h"
#include "publisher/row.h"
#include "publisher/scan/depth.h"
#include "publisher/scan/due_index.h"
#include "publisher/scan/followers.h"
#include "publisher/store/destinations.h"

typedef struct relmq__candidate {
	uint64_t id, epoch;
	uint32_t key_hash;
	uint32_t large; /* bytes of a payload too large for a page of rows; 0: not known to be large */
	uint8_t shard, status;
	bool follows; /* read ahead, because an earlier row of the key is in flight */
	bool due;     /* FAILED and SCHEDULED: its time has come, and no other session is known to have locked it */
	bool waits;   /* the row waits during this scan, even if its destination releases it */
	bool early;   /* the row is PENDING, but RELMQ__IS_EARLY */
	bool handed;  /* the row was handed out or added to the followers */
} relmq__candidate;

enum { RELMQ__KEYS_NOTED = 64 };

/* Key hashes of a shard, as of the last scan. */
typedef struct relmq__noted_keys {
	size_t count; /* above RELMQ__KEYS_NOTED: the list is incomplete */
	uint32_t hashes[RELMQ__KEYS_NOTED];
} relmq__noted_keys;

/* Whether a shard's scans leave out its busy keys. A key in flight may have a hundred thousand rows before the rows
 * that could be sent, so some scans skip such keys. Two consecutive scans never do, because the busy keys must
 * advance too. */
typedef struct relmq__busy_filter {
	relmq__noted_keys busy; /* keys in flight, with more rows than are read ahead */
	bool next, now;         /* whether the next scan, and this scan, leave out the busy keys */
	int64_t not_before_ms, wait_ms;
} relmq__busy_filter;

/* A position among the due FAILED or SCHEDULED rows. Zero is the start. */
typedef struct relmq__due_cursor {
	uint64_t at_us, id;
} relmq__due_cursor;

enum { RELMQ__DUE_LIMIT = 500 }; /* due FAILED, and due SCHEDULED rows that a scan reads */

/* A due SCHEDULED row that a scan has read, and that may be sent only when it is PENDING in the table. */
typedef struct relmq__row_to_take {
	relmq__row *row; /* owned; NULL: the row is among the followers */
	uint64_t id, updated_us;
	uint32_t key_hash, msg_hash;
	bool taken;
} relmq__row_to_take;

typedef struct relmq__rows_to_take {
	relmq__row_to_take rows[RELMQ__DUE_LIMIT];
	size_t count;
	int64_t locks_until_ms; /* until then, scans look for locked rows before their choice */
	int64_t not_before_ms;  /* after a failure, no SCHEDULED row is chosen before this time */
	bool failing;           /* the failure has been logged */
} relmq__rows_to_take;

typedef struct relmq__scan {
	bool by_key; /* each key's order is kept: publisher.ordering is not "none" */
	bool by_id;  /* a queue has key_from, so rows without a key should leave in the order of their ids */
	relmq__due_index due_index;
	relmq__destinations destinations;
	size_t locked;                           /* rows of `ids` that are sent, but locked by another session */
	size_t slow;                             /* rows of `ids` that are in flight to slow destinations */
	relmq__idset ids;                        /* of rows that are handed out or read ahead, and not yet settled */
	relmq__idset keys;                       /* key hashes of rows whose outcome is open     */
	relmq__followers followers;              /* read, and not handed out yet                 */
	size_t bytes;                            /* payload bytes of rows handed out and of followers */
	size_t window;                           /* rows that the wire thread can have in flight */
	size_t foreign;                          /* number of shards that the relay does not own */
	size_t max_bytes;                        /* the largest payload that may be sent */
	const char *default_content_type;        /* borrowed from the settings */
	size_t ahead_bytes;                      /* limit for the payloads of all followers */
	relmq__depth depth;                      /* how far each shard's index range is read       */
	size_t yield[RELMQ__SHARDS];             /* rows that recent scans chose */
	relmq__noted_keys failed[RELMQ__SHARDS]; /* keys that have a FAILED row */
	relmq__busy_filter pass[RELMQ__SHARDS];
	relmq__due_cursor due_failed, due_scheduled;
	relmq__rows_to_take takes;
	uint64_t rechecked_id; /* the last held row whose destination was read again */
	int64_t recheck_at_ms;
	size_t row_bytes; /* moving average of a row's size               */
	relmq__candidate *found;
	size_t found_count, found_room;
	uint32_t asked;        /* shards, a bit each, that this scan is for */
	uint32_t waiting;      /* shards in which the last scan met rows of a key in flight */
	uint32_t freed;        /* shards in which a key became free since the last scan */
	bool large;            /* the backlog needs one range for each shard */
	bool has_resting_rows; /* a probe has met a row that is not PENDING, since the last renewal */
	int64_t query_us;      /* duration of the last scan's query */
	uint32_t recalls;      /* relmq__relay.recalls when outcomes were last collected */
	uint64_t newest_id;    /* highest PENDING id of the last scan that found any */
	size_t moved;          /* rows that the last scan handed out or read ahead */
	MYSQL_RES *new_rows;   /* the rows above `newest_id`, if the query's `multi` has read them; or NULL */
	relmq__multi_query multi;
	relmq__buf sql;
} relmq__scan;

enum { RELMQ__ALL_SHARDS = (1 << RELMQ__SHARDS) - 1 };

/** With more rows in flight than this, the wire thread is busy. A relay that owns a third of the shards has a third of
 * the keys. If it wanted as many rows as a lone relay, it would search for free keys again and again. */
static inline size_t relmq__scan_enough(const relmq__scan *s)
{
	return s->window / 4 * (RELMQ__SHARDS - s->foreign) / RELMQ__SHARDS + s->slow;
}

static inline void relmq__note_key(relmq__noted_keys *k, uint32_t key_hash)
{
	if (k->count < RELMQ__KEYS_NOTED)
		k->hashes[k->count] = key_hash;
	k->count += k->count <= RELMQ__KEYS_NOTED;
}

/* --- query.c --------------------------------------------------------------------------------- */

/* The first step of a scan: finds the candidates in the shards that the relay owns at that moment. Reads ids, key
 * hashes and states into scan->found, but no contents. choice.c decides which rows are sent. */

/* What one scan saw in each shard. */
typedef struct relmq__query_result {
	size_t limit[RELMQ__SHARDS]; /* the LIMIT of the shard's index range */
	size_t read[RELMQ__SHARDS];  /* entries read from the range */
	size_t rank[RELMQ__SHARDS];  /* entries that the choice has passed */
	size_t last[RELMQ__SHARDS];  /* `rank` of the last chosen row */
	size_t chosen[RELMQ__SHARDS];
	size_t ahead[RELMQ__SHARDS];     /* chosen rows that are followers */
	uint64_t reached[RELMQ__SHARDS]; /* the highest id that the range returned */
	uint64_t newest_chosen;          /* the highest id of a chosen row that is no follower, in any shard */
	uint32_t unread;                 /* draining shards, a bit each: their PENDING rows were not read */
	uint64_t epoch[RELMQ__SHARDS];   /* of the relay's lease; 0: the relay does not own the shard */
	size_t due_failed, due_scheduled;
	relmq__due_cursor last_failed, last_scheduled; /* the last due rows that were read */
} relmq__query_result;

/** Limits the next scan to these shards (a bit each). False: the relay owns none of them. */
bool relmq__query_begin(relmq__scan *s, const relmq__lease *lease, uint32_t shards);
/** Reads far enough to find about `want` rows that may be sent. Then renews the lease if that is due. */
[[nodiscard]] relmq_code relmq__query(
    relmq__scan *s, relmq__db *db, relmq__lease *lease, size_t want, relmq__query_result *v, relmq__error *err);
/** Asks whether any row may be ready, or due within `ahead_ms`. An idle relay runs this cheap query before a scan. */
[[nodiscard]] relmq_code relmq__query_probe(
    relmq__scan *s, relmq__db *db, int64_t ahead_ms, bool *any, relmq__error *err);

/* --- choice.c -------------------------------------------------------------------------------- */

/* Decides which of the rows that a scan found may be sent now, by the order of keys, paused and slow destinations, and
 * the rows in flight. No I/O. */

typedef struct relmq__row_choice {
	relmq__scan *scan;
	const relmq__lease *lease;
	relmq__query_result *result;
	size_t at;                  /* index of the next candidate */
	relmq__idset held;          /* keys with a FAILED row, or with a row that must wait */
	relmq__idset behind_failed; /* keys of `held` whose FAILED or waiting row comes before `at` */
} relmq__row_choice;

/** Sorts scan->found by id. False: out of memory; relmq__row_choice_end() is still needed. */
bool relmq__row_choice_begin(
    relmq__row_choice *c, relmq__scan *scan, const relmq__lease *lease, relmq__query_result *result);
void relmq__row_choice_end(relmq__row_choice *c);

/** Chooses the next `want` candidates that may be sent, and any followers. Reserves their ids and keys, and moves them
 * to the front of scan->found. False: out of memory. */
bool relmq__choose(relmq__row_choice *c, size_t want, size_t *chosen);
/** Releases the chosen rows that were not handed out (deleted meanwhile, no room, paused destination, an error). Later
 * rows of their keys wait for the next scan. */
void relmq__row_choice_take_back(relmq__row_choice *c, size_t chosen);

/* --- payload.c ------------------------------------------------------------------------------- */

/** Takes a row that was read; `follows`: it was read ahead. False: not taken, the row is still the caller's. */
typedef bool (*relmq__accept_fn)(void *arg, relmq__row *row, bool follows);

/** Asked before a row is built, with only its id, key hash, status and destination. True: the row is held back. */
typedef bool (*relmq__keep_fn)(void *arg, const relmq__row *row);

/* Bounds for reading payloads; the sizes are in bytes. */
typedef struct relmq__payload_limits {
	size_t room;                      /* for all rows; the first row and the first large row may exceed it */
	size_t row;                       /* the expected size of one payload */
	size_t message;                   /* a larger payload is refused without being read */
	const char *default_content_type; /* for rows without a content type; see outbox/columns.h */
} relmq__payload_limits;

enum { RELMQ__NEW_ROWS = 32 };

/** Builds the statement that reads the next pending RELMQ__NEW_ROWS above scan->newest_id. */
void relmq__scan_build_new_rows(relmq__scan *s);

/** Reads the rows `c[0..n)` whose status has not changed since the query, and hands each to `fn` until the room is
 *  used. Sets `handed` for the rows that `fn` takes. If scan->new_rows has all rows, the server is not asked. */
[[nodiscard]] relmq_code relmq__scan_payloads(relmq__scan *s, relmq__db *db, relmq__candidate *c, size_t n,
    const relmq__payload_limits *limits, relmq__keep_fn keeps, relmq__accept_fn fn, void *arg, relmq__error *err);

/* --- take.c ---------------------------------------------------------------------------------- */

/* Shows whether the outbox's row `o` has changed. */
#define RELMQ__UPDATED_US "COALESCE(CAST(" RELMQ__DECIMAL_US("o.updated_at") " AS UNSIGNED), 0)"

/** Makes those of the first `chosen` rows of scan->found SCHEDULED that are `early`, and adds their number to *count.
 *  Sends no statement if there are none. */
[[nodiscard]] relmq_code relmq__take_schedule_early(
    relmq__scan *s, relmq__db *db, size_t chosen, size_t *count, relmq__error *err);
/** Keeps the choice from the SCHEDULED rows that cannot be taken now. Asks the server only if a row was locked of late.
 *  scan->found must be sorted by id. */
[[nodiscard]] relmq_code relmq__take_pass_locked(relmq__scan *s, relmq__db *db, relmq__error *err);
/** Makes the rows of scan->takes PENDING in one transaction, and sets `taken` for them. Leaves out a row that another
 *  session has locked, or has changed since the read. `err` must not be NULL. */
[[nodiscard]] relmq_code relmq__take(relmq__scan *s, relmq__db *db, relmq__error *err);

#endif
