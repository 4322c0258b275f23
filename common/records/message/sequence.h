/* records/message/sequence.h - the header by which a consumer knows in which order a relay has published the messages
 * of a key.
 *
 * A broker promises an order only for the messages of one channel and one priority, so only their numbers can be
 * compared. A number's low 24 bits count the channel's publishes, and its high bits are drawn for each channel. So
 * nothing is stored, and a second outbox, a takeover or a restore gives numbers that are not compared. */
#ifndef RELMQ_RECORDS_MESSAGE_SEQUENCE_H
#define RELMQ_RECORDS_MESSAGE_SEQUENCE_H

#include "mq/message.h"

/** The number for a new channel. The channel's first message gets the next one, and so on. */
uint64_t relmq__sequence_begin(void);
/** Adds the header, unless the message has no key, or its properties would exceed `room` bytes, or memory is short. */
void relmq__sequence_set(relmq__msg *m, uint64_t number, size_t room);
/** The message's number; 0: it has none. */
uint64_t relmq__sequence_of(const relmq__msg *m);
void relmq__sequence_remove(relmq__msg *m);
/** True only if the two numbers can be compared, and the message with `a` was published first. */
bool relmq__sequence_precedes(uint64_t a, uint64_t b);

#endif
