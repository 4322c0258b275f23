/* outbox/parent.h - ids for the messages that a handler writes without naming one: "ID/1.TAG", "ID/2.TAG", where ID is
 * the id of the handled message. `relmq trace ID` finds them by that prefix.
 *
 * TAG is 12 random hex digits. Two consumers of one message, perhaps on different databases, each write a first
 * message, and so do two attempts that commit different steps. Without the tag, an inbox would take the second of
 * these messages for a copy, and drop it. */
#ifndef RELMQ_OUTBOX_PARENT_H
#define RELMQ_OUTBOX_PARENT_H

#include <relmq/outbox.h>

#include "mq/message.h"

/** Sets whether this thread derives ids from the handled message (consumer.written_ids). Off at first: a receiver of
 *  the messages may have room for a UUID only. */
void relmq__outbox_derive_ids(bool on);
/** This thread now handles the message with this id, which is borrowed; NULL: no message. */
void relmq__outbox_set_parent(const char *id);
/** While spans are on, the messages that this thread writes continue the trace of `handled`, which is borrowed until
 *  relmq__outbox_set_parent(NULL). */
void relmq__outbox_set_trace(const relmq__msg *handled);
/** A trace header (spans/context.h) of the message from relmq__outbox_set_trace(), or NULL. */
const char *relmq__outbox_traced(int header);
/** Writes the next derived id to `out`, and returns `out`. Returns `uuid` instead if the thread derives no ids or
 *  handles no message, or if the id would not be UTF-8 of at most 255 bytes. */
const char *relmq__outbox_child_id(const char *uuid, char out[RELMQ_ID_SIZE]);

#endif
