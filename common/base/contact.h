/* base/contact.h - how the last contact with the database and with the broker ended, for a daemon's status line
 * and its probes. For any thread; the newest report counts. */
#ifndef RELMQ_BASE_CONTACT_H
#define RELMQ_BASE_CONTACT_H

#include <stddef.h>

typedef enum relmq__contact { RELMQ__WITH_DATABASE, RELMQ__WITH_BROKER, RELMQ__CONTACTS } relmq__contact;

/** Call at the start of a process that needs only the database. */
void relmq__contact_needs_no_broker(void);
void relmq__contact_made(relmq__contact with);
void relmq__contact_lost(relmq__contact with, const char *why);
/** Describes the first server that is missing, or says that none is. False: the first try is still going on. */
bool relmq__contact_describe(char *text, size_t size);
/** Whether each server has been reached at some time. */
bool relmq__contact_reached_both(void);

#endif
