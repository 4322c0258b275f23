/* consumer/delivery/identity.h - finds the id, the type and the key of a message that lacks them, as `id_from`,
 * `type_from` and `key_from` say. Each delivery of a message finds the same id, unless the id is "random". In
 * message_deferred and in parking, id, type and key travel with the message. Knows no database and no connection. */
#ifndef RELMQ_CONSUMER_DELIVERY_IDENTITY_H
#define RELMQ_CONSUMER_DELIVERY_IDENTITY_H

#include "consumer/delivery/delivery.h"
#include "records/message/source.h"

/** Parses `id_from`. `from` is borrowed as long as `id` is used; "" means message_id only. RELMQ_ECONFIG. */
[[nodiscard]] relmq_code relmq__identity_parse(relmq__source *id, const char *from, relmq__error *err);

/** Sets the id of a delivery that has none. If no id is found, the delivery's reason says why. An id is never cut.
 *  A CloudEvent that gets its id here gets its type too. Takes time linear in the payload at most. */
void relmq__identity_give(const relmq__source *id, relmq_delivery *d);

/** As relmq__identity_parse(), for `type_from`: only a header or a path. */
[[nodiscard]] relmq_code relmq__identity_parse_type(relmq__source *type, const char *from, relmq__error *err);

/** Sets the type of a delivery that has none. False: the place that `type` names holds no type; d->reason says why. */
bool relmq__identity_give_type(const relmq__source *type, relmq_delivery *d);

/** Sets the key of a delivery that has an id and no key. If none is found, the delivery moves to REJECT. */
void relmq__identity_give_key(const relmq__source *key, relmq_delivery *d);

#endif
