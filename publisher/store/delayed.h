/* publisher/store/delayed.h - remembers to which destinations the relay has sent messages that an exchange of the
 * delayed-message plugin has kept. The plugin drops such a message in silence if no binding matches when it is due, so
 * the relay's report names them, and `relmq status` looks at their bindings. */
#ifndef RELMQ_PUBLISHER_STORE_DELAYED_H
#define RELMQ_PUBLISHER_STORE_DELAYED_H

#include "base/buf.h"
#include "publisher/row.h"

enum { RELMQ__DELAYED_TOLD = 16 }; /* a further destination replaces the one that was used longest ago */

/** Starts as zeros. */
typedef struct relmq__delayed {
	struct relmq__delayed_destination {
		uint64_t destination, rows;
		int64_t sent_ms, due_ms; /* the latest of each */
		char exchange[256], routing_key[256];
	} items[RELMQ__DELAYED_TOLD];
} relmq__delayed;

/** Call for a row with `delay_ms`. */
void relmq__delayed_note(relmq__delayed *d, const relmq__row *row);
/** Appends the report's member "delayed", unless there is no such destination. `clock_us` is the database's time. */
void relmq__delayed_json(const relmq__delayed *d, relmq__buf *out, int64_t clock_us);

#endif
