/* publisher/store/unroutable.h - applies publisher.unroutable to the events that come back without a route, and counts
 * those that it drops. Store's thread. */
#ifndef RELMQ_PUBLISHER_STORE_UNROUTABLE_H
#define RELMQ_PUBLISHER_STORE_UNROUTABLE_H

#include <jansson.h>

#include "base/repeats.h"
#include "publisher/row.h"
#include "records/routes/bindings.h"

typedef struct relmq__unrouted {
	const relmq__settings *settings;
	relmq__bindings bindings;
	int64_t read_ms; /* when `bindings` were read; 0: they are not known */
	json_t *dropped; /* the number of rows for each "exchange/routing key"; NULL: none */
	relmq__repeats log;
} relmq__unrouted;

/** Reads the bindings again if they are old. Call it before each scan. Does nothing while all events wait. */
[[nodiscard]] relmq_code relmq__unrouted_refresh(relmq__unrouted *u, relmq__db *db, relmq__error *err);
/** Sets row->unroutable. The refusal of a row that is set aside becomes permanent, and a dropped row CONFIRMED. */
void relmq__unrouted_judge(relmq__unrouted *u, relmq__row *row);

#endif
