/* publisher/owner.h - the name under which a relay holds leases, and what that name tells a neighbour.
 *
 * A name is HOST:PID:PLACERANDOM. PLACE stands for one boot of one machine and one namespace of process ids. So a relay
 * can be sure that another relay of its own place has died, and need not wait for that relay's lease. */
#ifndef RELMQ_PUBLISHER_OWNER_H
#define RELMQ_PUBLISHER_OWNER_H

#include <stdbool.h>

enum { RELMQ__OWNER_SIZE = 64 };

/** A new name. Where /proc does not tell the place, PLACE is random too. */
void relmq__owner_make(char name[RELMQ__OWNER_SIZE]);
/** True only if `other` has the host and place of `own`, and no process has its id. `other` may be any text. */
bool relmq__owner_has_died(const char *own, const char *other);

#endif
