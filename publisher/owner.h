/* publisher/owner.h - the name under which a relay holds leases, and what that name tells a neighbour.
 *
 * A name is HOST:PID:PLACERANDOM. PLACE stands for one boot of one machine and one namespace of process ids. So a relay
 * can be sure that another relay of its own place has died, and need not wait for that relay's lease. */
#ifndef RELMQ_PUBLISHER_OWNER_H
#define RELMQ_PUBLISHER_OWNER_H

enum { RELMQ__OWNER_SIZE = 64 };

/** Makes a new name for a relay. If /proc does not tell the boot id and PID namespace, PLACE is random too. */
void relmq__owner_make(char name[RELMQ__OWNER_SIZE]);
/** True only if the relay's name `other` has the same host, boot and PID namespace as `own`, and no process has the id
 *  in `other`. `other` may be any text. */
bool relmq__owner_has_died(const char *own, const char *other);

#endif
