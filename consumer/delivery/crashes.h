/* consumer/delivery/crashes.h - decides whether a message is the reason why the failure publisher loses its channel or
 * its connection again and again. The broker reports such a crash as it reports its own troubles, and an outage must
 * park nothing. Knows no connection and no clock. */
#ifndef RELMQ_CONSUMER_DELIVERY_CRASHES_H
#define RELMQ_CONSUMER_DELIVERY_CRASHES_H

#include <stdint.h>

typedef struct relmq__crashes {  /* counts the crashes of one message; zero at first */
	unsigned count;          /* channels or connections that ended with the message in flight */
	unsigned isolated_count; /* crashes while isolated, with other messages confirmed in between */
	uint64_t confirmed;      /* the confirms of the message's destination, up to the last crash */
	int64_t first_ms;
} relmq__crashes;

/** Counts a crash. `confirmed` counts all confirms of the message's destination. True: give the message up. */
bool relmq__crashes_note(relmq__crashes *c, uint64_t confirmed, int64_t now_ms);
/** Must the message be sent while nothing else is in flight? */
bool relmq__crashes_isolate(const relmq__crashes *c);
/** How long the message waits after its last crash, so that other messages can go. */
int64_t relmq__crashes_pause_ms(const relmq__crashes *c);

#endif
