/* base/outage.h - logs the start of an outage, each reason once, and the end. A line for every attempt would hide the
 * line with the cause. For one thread. */
#ifndef RELMQ_BASE_OUTAGE_H
#define RELMQ_BASE_OUTAGE_H

#include <stdint.h>

#include "base/backoff.h"
#include "base/error.h"

enum { RELMQ__OUTAGE_REASONS = 8 }; /* most reasons logged for one outage; reasons often alternate */

typedef struct relmq__outage {
	const char *subject; /* of the log lines */
	const char *what;    /* "database", "rabbitmq" */
	relmq__backoff backoff;
	bool down;
	uint64_t told[RELMQ__OUTAGE_REASONS]; /* hashes of the logged reasons: error number and server */
	unsigned told_count;
	int64_t since_ms, retry_at_ms;
	const char *where; /* the server of the next failure; NULL: there is only one server */
} relmq__outage;

#define RELMQ__OUTAGE_INIT(subject, what)                                    \
	{                                                                    \
		subject, what, { 100, 5000, 0 }, false, { 0 }, 0, 0, 0, NULL \
	}

/** Records a failed attempt: logs a new reason, and sets the time of the next attempt. */
void relmq__outage_failed(relmq__outage *o, const relmq__error *err);
/** Records a successful attempt, which ends the outage. */
void relmq__outage_over(relmq__outage *o);
/** Makes the next attempt due now, and the delays short again: the cause of the failures may have gone. */
void relmq__outage_retry_now(relmq__outage *o);
/** Milliseconds until the next attempt is due; 0: now. */
int64_t relmq__outage_wait_ms(const relmq__outage *o);

#endif
