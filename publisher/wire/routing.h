/* publisher/wire/routing.h - which row goes over which connection, so that no destination stops the others.
 *
 * A quorum queue that gives no answer stops the whole connection that publishes to it: at the first message on a
 * channel, or after some tens of unanswered ones. A second channel does not help, since the broker then stops
 * reading the socket. So all destinations share one connection only while confirms come within a second. After
 * that the connection takes no more rows, a new one is shared, and each destination that had rows in flight proves
 * itself on a connection of its own. Rows that are caught behind another destination's go again after three
 * seconds. Wire's thread. */
#ifndef RELMQ_PUBLISHER_WIRE_ROUTING_H
#define RELMQ_PUBLISHER_WIRE_ROUTING_H

#include "publisher/wire/pool.h"

typedef enum relmq__link_verdict {
	RELMQ__ROUTE_GO,      /* publish the row on the link */
	RELMQ__ROUTE_FULL,    /* the shared connection has no room: all rows wait */
	RELMQ__ROUTE_NO_LINK, /* this row waits for a connection of its own */
	RELMQ__ROUTE_UNSENT   /* the row's destination has its share in flight */
} relmq__link_verdict;

relmq__link_verdict relmq__route_row(relmq__pool *p, const relmq__row *row, relmq__link **link);
/** After each pump of the pool: acts on confirms that are late, and tells store of them. */
void relmq__routing_watch(relmq__pool *p);

#endif
