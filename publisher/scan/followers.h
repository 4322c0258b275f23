/* publisher/scan/followers.h - rows that were read while an earlier row of their key is in flight.
 * They wait here in id order. Each is sent when the row before it is confirmed, so a key need not wait for the next
 * scan. Only the store thread uses them. No I/O. */
#ifndef RELMQ_PUBLISHER_SCAN_FOLLOWERS_H
#define RELMQ_PUBLISHER_SCAN_FOLLOWERS_H

#include <stddef.h>

#include "publisher/row.h"
#include "settings/settings.h"

enum { RELMQ__FOLLOWERS_BUCKETS = 4096 };

typedef struct relmq__followers_bucket { /* several keys may share a bucket */
	relmq__row *first, *last;
	size_t expected;     /* rows in the bucket, and rows being read for it */
	size_t extra_places; /* above a key's usual limit: +1 per pipelined row, halved per row given up */
} relmq__followers_bucket;

typedef struct relmq__followers {
	relmq__followers_bucket buckets[RELMQ__FOLLOWERS_BUCKETS];
	size_t expected, max;
	size_t of_shard[RELMQ__SHARDS]; /* `expected`, split by shard */
	size_t bytes;                   /* of all followers' payloads */
} relmq__followers;

/** Reserves a place for a row of this key. False: the key's limit or the total limit is reached. */
bool relmq__followers_expect(relmq__followers *f, uint32_t key_hash);
/** Releases a reserved place. */
void relmq__followers_give_up(relmq__followers *f, uint32_t key_hash);
/** Takes a row for which a place was reserved. */
void relmq__followers_add(relmq__followers *f, relmq__row *row);
/** Removes the key's first row with an id of `from_id` or more. The caller owns the row. NULL: there is none. */
relmq__row *relmq__followers_take(relmq__followers *f, uint32_t key_hash, uint64_t from_id);
/** The key's first row, borrowed. NULL: there is none. */
relmq__row *relmq__followers_first(relmq__followers *f, uint32_t key_hash);
/** Removes `first`, the first follower of its key, because that row is sent now. */
void relmq__followers_send(relmq__followers *f, const relmq__row *first, bool pipelined);

#endif
