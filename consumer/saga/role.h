/* consumer/saga/role.h - tells a saga's commands and undos from ordinary messages. Knows no database. */
#ifndef RELMQ_CONSUMER_SAGA_ROLE_H
#define RELMQ_CONSUMER_SAGA_ROLE_H

#include "consumer/delivery/delivery.h"

/** Applications may have `saga-` headers of their own. So a message has a role only if it has reply_to, and its id is
 *  the one that a coordinator makes of those headers. */
relmq__saga_role relmq__participant_role(const relmq_delivery *d);

#endif
