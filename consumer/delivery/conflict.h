/* consumer/delivery/conflict.h - decides whether a message that meets the record of another one is a duplicate or a
 * conflict. inbox/README.md has the rules, and records/message/conflict.h the headers. Does no I/O. */
#ifndef RELMQ_CONSUMER_DELIVERY_CONFLICT_H
#define RELMQ_CONSUMER_DELIVERY_CONFLICT_H

#include "consumer/delivery/delivery.h"

/** Call on arrival. Moves a conflict to REJECT that has come back without being forced. */
void relmq__conflict_judge_arrival(relmq_delivery *d);

/** For a delivery whose id was found in the inbox: whether that id had another payload or type. */
bool relmq__conflict_reuses_id(const relmq_delivery *d);
/** Moves a QUEUED delivery whose id was found DONE to DUPLICATE, or as a conflict to REJECT. */
void relmq__conflict_judge_id(relmq_delivery *d);

/** For a delivery whose id is not DONE, but has had a call that may have taken effect: whether that call was for
 *  another message. */
bool relmq__conflict_differs_from_call(const relmq_delivery *d);
/** Moves such a delivery from QUEUED to REJECT. */
void relmq__conflict_reject_for_call(relmq_delivery *d);

/** Call after a look at the step of a QUEUED delivery. If the step is another message's, and this one is no repeat of
 *  that, the delivery moves to REJECT, or gets a step of its own if it is forced. Its step is then UNKNOWN. */
void relmq__conflict_judge_step(relmq_delivery *d);

/** Call before a delivery is parked. Marks the message if it was judged a conflict, which may change its id. Does that
 *  only once. False: out of memory. */
bool relmq__conflict_mark_delivery(relmq_delivery *d);

#endif
