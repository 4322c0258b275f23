/* publisher/failures.h - which of a relay's jobs fail again and again.
 *
 * Such a relay opens a new session after each failure and renews its leases, so it looks healthy unless its report
 * says otherwise. For any thread. */
#ifndef RELMQ_PUBLISHER_FAILURES_H
#define RELMQ_PUBLISHER_FAILURES_H

#include <stdatomic.h>
#include <stdint.h>

#include "base/buf.h"
#include "base/error.h"

typedef enum relmq__relay_job {
	RELMQ__JOB_RENEW,
	RELMQ__JOB_SETTLE,
	RELMQ__JOB_SCAN,
	RELMQ__JOB_TAKE,
	RELMQ__JOB_APPEND,
	RELMQ__RELAY_JOBS
} relmq__relay_job;

typedef struct relmq__failing_job {
	atomic_uint count;         /* failures in a row */
	int64_t first_ms, last_ms; /* of those failures */
	char text[400];            /* of the last one */
} relmq__failing_job;

typedef struct relmq__relay_failures { /* all zero at first */
	relmq__failing_job jobs[RELMQ__RELAY_JOBS];
} relmq__relay_failures;

/** Call whenever the job has run. `failure` NULL: it has succeeded, which takes no lock. */
void relmq__relay_failures_note(relmq__relay_failures *f, relmq__relay_job job, const relmq__error *failure);
/** Writes the member "failing" of a report, if a job keeps failing. */
void relmq__relay_failures_json(const relmq__relay_failures *f, relmq__buf *out);

#endif
