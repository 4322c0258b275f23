/* mq/isolation.c - keeps one hash for each reason and its id or exchange. */
#include "mq/isolation.h"

#include "base/hash.h"

enum { HASHES_MAX = 1 << 17 }; /* more than the largest window */

/* The reason is part of the hash, so an id that is also the name of an exchange does not isolate that exchange. */
static uint64_t hash_of(const relmq__item *item, unsigned reason)
{
	amqp_bytes_t name = reason == RELMQ__EXCHANGE_BLAMED ? item->exchange : item->props->message_id;
	const uint64_t parts[] = { reason, relmq__hash(name.bytes, name.len) };
	return relmq__hash(parts, sizeof(parts));
}

void relmq__isolate(relmq__idset *set, const relmq__item *item, relmq__isolation reason)
{
	if (set->count >= HASHES_MAX)
		relmq__idset_clear(set);
	(void) relmq__idset_add(set, hash_of(item, reason));
}

unsigned relmq__isolation_of(const relmq__idset *set, const relmq__item *item)
{
	unsigned reasons = 0;
	for (unsigned reason = 1; set->count > 0 && reason < RELMQ__ANY_ISOLATION; reason *= 2)
		if (relmq__idset_has(set, hash_of(item, reason)))
			reasons |= reason;
	return reasons;
}

void relmq__isolation_end(relmq__idset *set, const relmq__item *item, unsigned reasons)
{
	for (unsigned reason = 1; set->count > 0 && reason <= reasons; reason *= 2)
		if ((reasons & reason) != 0)
			relmq__idset_remove(set, hash_of(item, reason));
}
