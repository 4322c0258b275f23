/* records/message/envelope.h - from the columns of an outbox row to an AMQP message. No I/O. */
#ifndef RELMQ_RECORDS_MESSAGE_ENVELOPE_H
#define RELMQ_RECORDS_MESSAGE_ENVELOPE_H

#include "mq/item.h"
#include "mq/message.h"
#include "outbox/columns.h"

#define RELMQ__EDITED "x-relmq-edited" /* header: a list with one text for each edit, the latest last */

/** Fills `msg`, and `item`, which borrows from `msg`. False: AMQP cannot carry the row, and item->reason says why (the
 *  row is refused for good), or memory ran out (the reason is empty). */
bool relmq__envelope(relmq__item *item, relmq__msg *msg, const relmq__row_columns *columns);

#endif
