/* dlx/operate/unlimited.h - asks the management API whether a parking queue has a delivery limit. A queue from before
 * RabbitMQ 4 lacks the argument that lifts the limit, and AMQP shows no policy. */
#ifndef RELMQ_DLX_OPERATE_UNLIMITED_H
#define RELMQ_DLX_OPERATE_UNLIMITED_H

#include "dlx/parking/walk.h"

/** True only if the parking queue of the work queue `queue` is known to have no limit. Waits at most the broker's
 *  connect_timeout. */
bool relmq__parking_is_listed_unlimited(const relmq__rabbitmq_settings *broker, const char *queue);

/** As relmq__walk_run(), for a walk that only reads: it fails rather than read a queue that may have a limit. */
[[nodiscard]] relmq_code relmq__walk_unless_limited(relmq__walk *w, relmq__error *err);

#endif
