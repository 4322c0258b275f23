/* outbox/batch.h - writes many messages with one INSERT. relmq_outbox_add() is a gather and a flush for one message,
 * and has the same errors. After an error nothing is gathered, and the caller must roll back. */
#ifndef RELMQ_OUTBOX_BATCH_H
#define RELMQ_OUTBOX_BATCH_H

#include <relmq/outbox.h>

#include "base/error.h"

/** relmq_outbox_open() and relmq_outbox_add(), with the whole text of an error. */
[[nodiscard]] relmq_code relmq__outbox_open(relmq_outbox **out, MYSQL *db, const char *table, relmq__error *err);
[[nodiscard]] relmq_code relmq__outbox_add(
    relmq_outbox *ob, const relmq_msg *msg, char id[RELMQ_ID_SIZE], relmq__error *err);

/** Checks the message and gives it its id. Borrows what `msg` points to until the flush. Flushes by itself after 1,000
 *  messages or 256 KiB. */
[[nodiscard]] relmq_code relmq__outbox_gather(relmq_outbox *ob, const relmq_msg *msg, relmq__error *err);
/** Inserts the gathered messages in their order. Two round trips; one if the last flush had as many messages. */
[[nodiscard]] relmq_code relmq__outbox_flush(relmq_outbox *ob, relmq__error *err);

#endif
