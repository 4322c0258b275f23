/* dlx/operate/unlimited.h - asks the management API whether a parking queue has a delivery limit. A queue from before
 * RabbitMQ 4 lacks the argument that lifts the limit, and AMQP shows no policy. */
#ifndef RELMQ_DLX_OPERATE_UNLIMITED_H
#define RELMQ_DLX_OPERATE_UNLIMITED_H

#include "settings/settings.h"

/** True only if the parking queue of the work queue `queue` is known to have no limit. Waits at most the broker's
 *  connect_timeout. */
bool relmq__parking_is_listed_unlimited(const relmq__rabbitmq_settings *broker, const char *queue);

#endif
