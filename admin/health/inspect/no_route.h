/* admin/health/inspect/no_route.h - what helps rows of the outbox that no queue gets, for `relmq status` and `relmq
 * trace`, and the warning of the commands that can bring such rows about. Only the warning does any output. */
#ifndef RELMQ_ADMIN_HEALTH_INSPECT_NO_ROUTE_H
#define RELMQ_ADMIN_HEALTH_INSPECT_NO_ROUTE_H

#include <stdio.h>

#include "admin/health/inspect/route.h"
#include "base/buf.h"
#include "records/queues/queue_row.h"
#include "records/routes/bindings.h"

typedef struct relmq__no_route {
	const relmq__settings *settings;
	const relmq__queue_rows *rows;
	const relmq__bindings *bindings;
	const char *exchange, *routing_key; /* routing_key NULL: the whole exchange */
	const char *error;                  /* the rows' last_error, or the reason of their pause */
	const char *filters;                /* of `relmq outbox`, which select the rows; each after a blank */
	bool abandoned;
	bool has_delay;                   /* see RELMQ__ROW_HAS_DELAY */
	const relmq__broker_route *route; /* NULL: the broker's bindings were not asked */
} relmq__no_route;

/** Does a row's last_error say that its destination does not exist? The table keeps only this text. */
bool relmq__is_no_route(const char *last_error);
/** Whether the rows may have been delivered, although the broker returned them. A retry would then double them. */
bool relmq__no_route_may_be_delivered(const relmq__no_route *n);
/** How many bytes of a last_error are worth showing before the explanation, which would repeat the rest. */
int relmq__no_route_lead(const char *last_error);
/** Appends what is wrong with the destination, in any bytes, and the command that helps, if one does. A command that
 *  would change a row is a dry run. */
void relmq__no_route_explain(const relmq__no_route *n, relmq__buf *text, relmq__buf *command);
/** Appends the filters of `relmq outbox` for a destination. */
void relmq__destination_filters(relmq__buf *out, const char *exchange, const char *routing_key);
/** Prints what will become of the events of this pattern that no binding matches, and the line of publisher.unroutable
 *  that changes it. Prints nothing if one binding covers them all. Bindings that are marked as dropped do not count. */
void relmq__no_route_warn(
    FILE *out, const relmq__settings *s, const relmq__bindings *bindings, const char *exchange, const char *pattern);

#endif
