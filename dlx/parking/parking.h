/* dlx/parking/parking.h - reads the messages of a parking queue and takes some of them out.
 *
 * Call relmq__parking_open(), then _next(), _done() and _flush() as needed, then _close(). Unacked messages go back to
 * the queue when the session closes or the process dies. One thread. Knows no database. */
#ifndef RELMQ_DLX_PARKING_PARKING_H
#define RELMQ_DLX_PARKING_PARKING_H

#include "dlx/ladder/parked.h"
#include "dlx/parking/close.h"
#include "dlx/parking/count.h"

/** Connects to the parking queue of `work_queue` and counts. Fails as relmq__parking_count() does. */
RELMQ_CHECK relmq_code relmq__parking_open(
    relmq__parking *p, const relmq__rabbitmq_settings *settings, const char *work_queue, relmq_error *err);
/** The message may leave the queue. relmq__parking_flush() sends the ack. */
void relmq__parking_done(relmq__parking *p, uint64_t tag);
/** Sends the acks that are worth a frame, or with `all` every ack.
 *  @retval RELMQ_EBROKER native 406: the broker's consumer_timeout is over, and the unacked messages are requeued */
RELMQ_CHECK relmq_code relmq__parking_flush(relmq__parking *p, bool all, relmq_error *err);

#endif
