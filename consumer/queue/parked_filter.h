/* consumer/queue/parked_filter.h - which ids of a queue may be parked, and which keys may have a watched dead letter.
 * Two Bloom filters answer that without a statement, so the other messages pay nothing. All workers share them, without
 * a lock. Does no I/O. */
#ifndef RELMQ_CONSUMER_QUEUE_PARKED_FILTER_H
#define RELMQ_CONSUMER_QUEUE_PARKED_FILTER_H

#include <stdatomic.h>
#include <stdint.h>

#include "db/session.h"

enum {
	RELMQ__FILTER_WORDS = 1024,
	RELMQ__FILTER_MAX = 2000 /* with more ids or keys than this, a filter matches all */
};

typedef struct relmq__parked_filter { /* zero: out of date */
	_Atomic uint64_t ids[RELMQ__FILTER_WORDS], keys[RELMQ__FILTER_WORDS];
	_Atomic int64_t added_us[RELMQ__FILTER_WORDS]; /* when a key of the word with this index was last added */
	_Atomic int64_t read_us;                       /* just before the rows were read that the filters have */
	_Atomic int64_t until_ms;                      /* when they are out of date */
	_Atomic int64_t last_drop_us; /* by the database's clock: when a parked message was last dropped; or 0 */
	atomic_bool is_being_read;
} relmq__parked_filter;

/** True if the caller must read the rows now, and then call relmq__parked_filter_fill(). Only one worker does so. */
bool relmq__parked_filter_begin_read(relmq__parked_filter *f, int64_t now_us);
/** `rows` are those of relmq__failure_read_parked(), with a `most` above RELMQ__FILTER_MAX. NULL: they could not be
 *  read, and the filters stay as they are. */
void relmq__parked_filter_fill(relmq__parked_filter *f, MYSQL_RES *rows, int64_t began_us);
/** False while another worker is late with the reading. */
bool relmq__parked_filter_is_current(const relmq__parked_filter *f, int64_t now_us);

bool relmq__parked_filter_has_id(const relmq__parked_filter *f, uint64_t id_hash);
bool relmq__parked_filter_has_key(const relmq__parked_filter *f, uint64_t order_hash);
/** Call after the key's row is committed. The key matches until a reading that begins later. */
void relmq__parked_filter_add_key(relmq__parked_filter *f, uint64_t order_hash);

#endif
