/* records/waiting/arrivals.h - wakes the key schedulers of this process after an append, so that they need not find the
 * new rows by polling. Any thread. */
#ifndef RELMQ_RECORDS_WAITING_ARRIVALS_H
#define RELMQ_RECORDS_WAITING_ARRIVALS_H

#include <sys/queue.h>

#include "base/queue.h"

typedef struct relmq__listener {
	relmq__queue *wake; /* borrowed until the listener leaves */
	LIST_ENTRY(relmq__listener) link;
} relmq__listener;

void relmq__arrivals_listen(relmq__listener *l);
void relmq__arrivals_leave(relmq__listener *l);
void relmq__arrivals_announce(void);

#endif
