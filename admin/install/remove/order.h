/* admin/install/remove/order.h - keeps `relmq queue retire --to` from putting a message behind a newer one of its key.
 * README.md has the rules. Times are microseconds since 1970, by the database's clock. */
#ifndef RELMQ_ADMIN_INSTALL_REMOVE_ORDER_H
#define RELMQ_ADMIN_INSTALL_REMOVE_ORDER_H

#include "admin/audit/services/subscriber.h"
#include "admin/install/remove/remove.h"
#include "base/idset.h"
#include "mq/message.h"

/** What the queue that gets the messages, the heir, had before the move began. */
typedef struct relmq__heir {
	relmq__db *db;
	relmq__subscriber queue;
	bool has_key_from;
	bool has_unseen; /* it has messages in the broker or in a consumer, whose keys are not known */
	int64_t began_us;
	/* When a consumer of the heir, and of the retired queue, last finished a message; 0: the two have different names
	 * in the inbox, or there was no such message. */
	int64_t finished_us, retired_finished_us;
	relmq__idset
	    keys; /* hashes of the keys that wait in message_deferred, or were handled from `known_from_us` on */
	int64_t known_from_us;
} relmq__heir;

/** `of_heir` is the inventory of retired->heir. `heir` borrows from `retired` and from `r`. Free it also after a
 *  failure. */
[[nodiscard]] relmq_code relmq__heir_read(
    relmq__heir *heir, relmq__remover *r, const relmq__inventory *retired, const relmq__inventory *of_heir);
/** For relmq__transfer.check, with the heir as `arg`.
 *  @retval RELMQ_EINVAL a newer message of the same key may have reached the heir */
[[nodiscard]] relmq_code relmq__heir_check_order(void *arg, const relmq__msg *m, relmq__error *err);
void relmq__heir_free(relmq__heir *heir);

#endif
