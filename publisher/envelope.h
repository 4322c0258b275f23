/* publisher/envelope.h - from the columns of a row to an AMQP message. No I/O. */
#ifndef RELMQ_PUBLISHER_ENVELOPE_H
#define RELMQ_PUBLISHER_ENVELOPE_H

#include <stdbool.h>

#include "outbox/columns.h"
#include "publisher/row.h"

/**
 * Fill row->msg and row->item. False: AMQP cannot carry the row, and row->item.reason says
 * why (the row is refused for good), or memory ran out (reason is empty).
 */
bool relmq__envelope(relmq__row *row, const relmq__row_columns *columns);

#endif
