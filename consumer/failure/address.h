/* consumer/failure/address.h - prepares a failed message for its retry tier or its parking queue. Sends nothing. */
#ifndef RELMQ_CONSUMER_FAILURE_ADDRESS_H
#define RELMQ_CONSUMER_FAILURE_ADDRESS_H

#include "consumer/delivery/delivery.h"
#include "settings/settings.h"

bool relmq__goes_to_parking(const relmq_delivery *d);
/** Fills d->item for the open `sender`. The address is written only once, even if the message is sent again. False: out
 *  of memory. */
bool relmq__failed_address(relmq_delivery *d, const relmq__dlx_queue *ladder, const relmq__sender *sender);

#endif
