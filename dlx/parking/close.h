/* dlx/parking/close.h - ends a session, and leaves the messages of the queue in their order. */
#ifndef RELMQ_DLX_PARKING_CLOSE_H
#define RELMQ_DLX_PARKING_CLOSE_H

#include "dlx/parking/fetch.h"

/** Waits until the broker has handled the acks, and gives the other messages back in their order. For that it
 *  fetches the messages that only earlier sessions have read: a few seconds for 100,000. Idempotent. */
void relmq__parking_close(relmq__parking *p);

#endif
