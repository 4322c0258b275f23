/* consumer/admission/repair.h - decides whether a repair goes to its handler. The claim of the original is
 * committed first, so no kind of handler has to know of a second id. admin/reconcile/repair/README.md has the rules.
 * Knows no thread. */
#ifndef RELMQ_CONSUMER_ADMISSION_REPAIR_H
#define RELMQ_CONSUMER_ADMISSION_REPAIR_H

#include "consumer/delivery/delivery.h"
#include "db/session.h"

/** Is the message a repair that stands in for other messages? */
bool relmq__repair_is_one(const relmq_delivery *d);

/** Call outside a transaction, before each run of an OPEN repair. The repair stays OPEN if it may run. Otherwise it is
 *  DUPLICATE, or REJECT with a reason, and has claimed nothing. RELMQ_EDB: an outage or a conflict. */
RELMQ_CHECK relmq_code relmq__repair_admit(relmq__db *db, relmq__buf *sql, relmq_delivery *d, relmq_error *err);

#endif
