/* consumer/held_keys/take_size.h - how many messages of one queue the key scheduler has in flight when there is no
 * broker: about a second of the handler's work. More would starve the other processes, and fewer would make the trips
 * to the table the bottleneck. Knows no clock and no database. */
#ifndef RELMQ_CONSUMER_HELD_KEYS_TAKE_SIZE_H
#define RELMQ_CONSUMER_HELD_KEYS_TAKE_SIZE_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

typedef struct relmq__take { /* the bounds of one take */
	size_t rows, keys, per_key;
} relmq__take;

typedef struct relmq__take_size {
	size_t least, most;
	size_t limit; /* of the messages in flight */
	size_t depth; /* the rows that a list is expected to give */
	bool filled;  /* the last take had no room for all that was due */
} relmq__take_size;

/** `at_once`: the messages that this process can run at the same time. */
void relmq__take_size_init(relmq__take_size *t, size_t at_once, size_t prefetch);
/** `fails`: the handler fails for some messages. These wait in their workers, and only other messages can show whose
 *  fault that is. No rows: there is no room. */
relmq__take relmq__take_size_next(const relmq__take_size *t, size_t in_flight, bool fails);
/** A take within these bounds has got so many rows of so many keys. */
void relmq__take_size_took(relmq__take_size *t, const relmq__take *bounds, size_t rows, size_t keys);
/** A series of so many rows has come back, `took_ms` after its take. */
void relmq__take_size_ran(relmq__take_size *t, size_t rows, int64_t took_ms);

#endif
