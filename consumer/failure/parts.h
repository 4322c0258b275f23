/* consumer/failure/parts.h - the parts of the failure publisher. */
#ifndef RELMQ_CONSUMER_FAILURE_PARTS_H
#define RELMQ_CONSUMER_FAILURE_PARTS_H

#include "consumer/delivery/delivery.h"
#include "consumer/threads/session_pool.h"
#include "settings/settings.h"

/* --- address.c ------------------------------------------------------------------------------- */

/* Prepares a failed message for its parking queue. Sends nothing. */

/** Fills d->item for the open `sender`. The address is written only once, even if the message is sent again. False: out
 *  of memory. */
bool relmq__failed_address(relmq_delivery *d, const relmq__sender *sender);

/* --- unsendable.c ---------------------------------------------------------------------------- */

/* Parks a failed message that cannot be published: it is larger than a limit that was lowered since it came in, or the
 * broker crashes over it. Runs on the failure publisher's thread.
 *
 * A work queue that dead-letters to its parking queue parks the message itself. Any other message (of another
 * queue, or of a held key, which was acked long ago) goes into the table message_parked. The INSERT is committed
 * before the ack, so a crash in between loses nothing. */

typedef struct relmq__unsendable {
	relmq__mailboxes *mailboxes;
	relmq__session_pool *sessions;
	relmq__db db;        /* open only during an INSERT into message_parked */
	int64_t retry_at_ms; /* no INSERT until then: a failing database must not stall the publishes */
} relmq__unsendable;

/** Parks a message whose body is in memory; d->item.reason says why the broker refuses it. Blocks for one database
 *  session with one INSERT. True: parked, and the delivery is handed on. False: try again at d->not_before_ms. */
bool relmq__unsendable_park(relmq__unsendable *u, const relmq__work_queue *q, relmq_delivery *d);
void relmq__unsendable_free(relmq__unsendable *u);

#endif
