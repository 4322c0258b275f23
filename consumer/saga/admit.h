/* consumer/saga/admit.h - decides whether a command or an undo goes to its handler. A message that does is
 * run like any other, by every kind of handler and in batches. README.md has the rules. Knows no AMQP and no thread. */
#ifndef RELMQ_CONSUMER_SAGA_ADMIT_H
#define RELMQ_CONSUMER_SAGA_ADMIT_H

#include "consumer/shared.h"

/** Call outside a transaction, before each run of an OPEN delivery that has a role. A delivery that is not `admitted`
 *  is COMMITTED or DUPLICATE and answered; or REJECT with a reason; or still OPEN, and waits until not_before_ms.
 *
 * After an error the delivery is OPEN. RELMQ_EDB: an outage or a conflict. */
RELMQ_CHECK relmq_code relmq__participant_admit(
    const relmq__engine *e, relmq__db *db, relmq__buf *sql, relmq_delivery *d, bool *admitted, relmq_error *err);

#endif
