/* consumer/failure/parking.h - parks a message in the table message_parked: always when there is no broker, and else
 * when the broker does not take the message. */
#ifndef RELMQ_CONSUMER_FAILURE_PARKING_H
#define RELMQ_CONSUMER_FAILURE_PARKING_H

#include "consumer/queue/work_queue.h"
#include "db/session.h"

/** Commits the row of a message whose body is in memory. The message has the headers of a parked one. Changes
 *  no state, and may be repeated: an exact copy makes no second row. */
[[nodiscard]] relmq_code relmq__parking_insert(relmq__db *db, const relmq_delivery *d, relmq__error *err);
/** Logs that the message is parked, in the table or in its parking queue. */
void relmq__parking_log(relmq__work_queue *q, const relmq_delivery *d);

#endif
