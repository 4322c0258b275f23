/* admin/adopt/receivers.h - finds a column that tells the receivers of an event apart. */
#ifndef RELMQ_ADMIN_ADOPT_RECEIVERS_H
#define RELMQ_ADMIN_ADOPT_RECEIVERS_H

#include "admin/adopt/adopt.h"

typedef struct relmq__receivers {
	const char *question; /* names the column, the evidence and the answers; NULL: there is no such column */
} relmq__receivers;

/** Judges the columns that neither choose nor route rows, by their definition and by the newest rows. */
relmq__receivers relmq__adopt_find_receivers(relmq__adoption *a);

#endif
