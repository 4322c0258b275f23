/* consumer/held_keys/take_size.h - how many messages of one queue the key scheduler has in flight when there is no
 * broker: about a second of the handler's work. More would starve the other processes, and fewer would make the round
 * trips to the table the bottleneck. With a broker, only the number of keys in a take is decided here. Knows no clock
 * and no database. */
#ifndef RELMQ_CONSUMER_HELD_KEYS_TAKE_SIZE_H
#define RELMQ_CONSUMER_HELD_KEYS_TAKE_SIZE_H

#include <stddef.h>
#include <stdint.h>

typedef enum relmq__take_kind {
	RELMQ__TAKE_NEW,     /* the longest due rows that do not wait for the service */
	RELMQ__TAKE_NEWEST,  /* the newest such row, as a probe */
	RELMQ__TAKE_OLDEST,  /* the longest due rows, also those that wait for the service */
	RELMQ__TAKE_UNCALLED /* the longest due row that has never failed, as a probe */
} relmq__take_kind;

typedef struct relmq__take { /* the bounds of one take from message_deferred */
	size_t rows, keys, per_key;
	relmq__take_kind kind;
} relmq__take;

typedef struct relmq__take_size {
	size_t least, most;
	size_t limit; /* the most messages in flight; between `least` and `most` */
	size_t depth; /* the rows that one list is expected to give in a take */
	bool filled;  /* the last take had no room for all that was due */
} relmq__take_size;

/** `at_once`: the messages that this process can run at the same time. */
void relmq__take_size_init(relmq__take_size *t, size_t at_once, size_t prefetch);
/** The bounds of the next take; no rows if there is no room. `fails`: the handler has failed lately. The limit is then
 *  the highest, because failed messages wait in their workers until other messages show whether the service is at
 *  fault. */
relmq__take relmq__take_size_next(const relmq__take_size *t, size_t in_flight, bool fails);
/** Notes that a take within `bounds` has got `rows` rows of `keys` keys. Of those rows, `failed` had failed before,
 *  and so came without the later rows of their keys. */
void relmq__take_size_took(relmq__take_size *t, const relmq__take *bounds, size_t rows, size_t keys, size_t failed);
/** Adapts the limit: a key batch of `rows` rows has come back, `took_ms` after it was taken. */
void relmq__take_size_ran(relmq__take_size *t, size_t rows, int64_t took_ms);

#endif
