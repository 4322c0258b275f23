/* consumer/delivery/bodies.h - bounds the memory of waiting messages. Bodies beyond the bound wait in an unnamed file,
 * which disappears with the process.
 *
 * A smaller prefetch cannot do this job: all consumers of a queue need the same prefetch, or redelivered messages lose
 * their order. Any thread may call these functions for its own deliveries. */
#ifndef RELMQ_CONSUMER_DELIVERY_BODIES_H
#define RELMQ_CONSUMER_DELIVERY_BODIES_H

#include <pthread.h>
#include <stdatomic.h>

#include "base/error.h"
#include "consumer/delivery/delivery.h"

typedef struct relmq__bodies {
	int64_t max_bytes;     /* bytes allowed in memory */
	_Atomic int64_t held;  /* bytes in memory, of all deliveries */
	const char *directory; /* borrowed; where the file for bodies is made */
	pthread_mutex_t lock;  /* guards the members below */
	int fd;                /* of the file for bodies; -1: not needed yet */
	int64_t end, live;     /* the offset for the next body; bytes in use */
} relmq__bodies;

void relmq__bodies_init(relmq__bodies *b, int64_t max_bytes, const char *directory);
void relmq__bodies_free(relmq__bodies *b);

/** For a delivery that is going to wait: the body stays in memory if there is room, else it goes into the file. */
void relmq__bodies_store(relmq__bodies *b, relmq_delivery *d);
/** Brings the body into memory. RELMQ_EINTERNAL: the file cannot be read, and the broker must redeliver. */
[[nodiscard]] relmq_code relmq__bodies_fetch(relmq__bodies *b, relmq_delivery *d, relmq__error *err);
/** Copies a part of a body that is in the file. False: the file cannot be read. */
bool relmq__bodies_read(const relmq__bodies *b, const relmq_delivery *d, size_t from, char *out, size_t n);
/** Releases the body's share of the memory or of the file. Call before the delivery is freed. */
void relmq__bodies_forget(relmq__bodies *b, relmq_delivery *d);

#endif
