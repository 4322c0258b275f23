/* mq/acks.h - which deliveries of a channel may be acked, in as few frames as possible.
 *
 * A run of done deliveries that begins at the oldest one takes a single ack with `multiple`. A single ack costs the
 * broker as much as a run, so other deliveries are acked singly only when they are many, or when the oldest has stayed
 * open for a while. Knows no connection. */
#ifndef RELMQ_MQ_ACKS_H
#define RELMQ_MQ_ACKS_H

#include <stddef.h>
#include <stdint.h>

typedef struct relmq__ack {
	uint64_t tag;
	unsigned char state;
} relmq__ack;

typedef struct relmq__acks {
	relmq__ack *all;        /* the deliveries, by tag, at the indexes from `first` to before `end` */
	size_t first, end, max; /* an open delivery keeps its slot, however many later ones are acked */
	size_t looked;          /* no delivery before this index is ready */
	uint64_t next;          /* highest tag delivered, + 1 */
	size_t ready;           /* done and not acked         */
	size_t many;            /* ack singly at this many ready deliveries: they fill half a prefetch */
	int64_t since_ms;
	uint64_t told;   /* acks and give-backs that were sent to the broker */
	int64_t told_ms; /* when the last ack or give-back was sent */
} relmq__acks;

/** Makes room for `prefetch` deliveries of each of `queues` queues. */
bool relmq__acks_init(relmq__acks *a, size_t prefetch, size_t queues);
void relmq__acks_free(relmq__acks *a);
void relmq__acks_reset(relmq__acks *a); /* a new channel: tags start at 1 */

/** A delivery came. False: the peer is broken and sent more than the prefetch allows. */
bool relmq__acks_delivered(relmq__acks *a, uint64_t tag);
void relmq__acks_done(relmq__acks *a, uint64_t tag, int64_t now_ms);
/** The caller gives the delivery back to its queue now. The tag is never acked, but a later ack with `multiple` may
 *  pass over it. False: the delivery is no longer in flight. */
bool relmq__acks_given_back(relmq__acks *a, uint64_t tag, int64_t now_ms);
/** The oldest delivery that is neither done nor given back; 0: there is none. */
uint64_t relmq__acks_first_open(const relmq__acks *a);

/** The next ack to send; false when none is due. With `all` no ack waits for a run. Call until false. */
bool relmq__acks_next(relmq__acks *a, int64_t now_ms, bool all, uint64_t *tag, bool *multiple);

/** True after so many recent acks that the broker may not have passed them all on to the queue. Closing the channel
 *  would lose those acks, so call relmq__queue_finish_acks() first. */
bool relmq__acks_unsure(const relmq__acks *a, int64_t now_ms);

#endif
