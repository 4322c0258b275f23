/* mq/confirm.h - publishes that wait for their confirm, by delivery tag.
 *
 * Tags of a channel in confirm mode count from 1. Confirms come in any order and, with `multiple`, for all outstanding
 * tags up to theirs. A relmq__confirms belongs to one opening of one channel, and is emptied when the channel closes.
 * Knows no connection. */
#ifndef RELMQ_MQ_CONFIRM_H
#define RELMQ_MQ_CONFIRM_H

#include <stddef.h>
#include <stdint.h>

typedef struct relmq__confirms {
	void **slots; /* NULL: settled */
	uint64_t mask;
	uint64_t base; /* oldest tag that may be outstanding */
	uint64_t next; /* tag of the next publish            */
	size_t count;  /* outstanding                        */
} relmq__confirms;

/** Room for at least `capacity` outstanding publishes, with room for confirms out of order. */
bool relmq__confirms_init(relmq__confirms *c, size_t capacity);
void relmq__confirms_free(relmq__confirms *c);

bool relmq__confirms_full(const relmq__confirms *c);
/** Adds a publish and returns its tag. Allowed only while relmq__confirms_full() is false. */
uint64_t relmq__confirms_add(relmq__confirms *c, void *item);

typedef void (*relmq__settle_fn)(void *arg, void *item, bool ack);
/** A confirm came. Calls `fn` in tag order; a tag that is not outstanding is ignored; tag 0 with `multiple` means all
 *  outstanding tags. */
void relmq__confirms_settle(relmq__confirms *c, uint64_t tag, bool multiple, bool ack, relmq__settle_fn fn, void *arg);
/** Oldest outstanding item at or after `*tag` (start with 0), or NULL; moves `*tag` behind it. */
void *relmq__confirms_next(const relmq__confirms *c, uint64_t *tag);
/** Forgets all publishes, and starts at tag 1 again. Take the items with relmq__confirms_next() first. */
void relmq__confirms_reset(relmq__confirms *c);

#endif
