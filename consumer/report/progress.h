/* consumer/report/progress.h - one process's part in the clock of a queue's progress, which is in the queue's row.
 *
 * The clock starts when any process sees work wait, and stops when any process finishes a message. It also stops when
 * no process has seen work for a while. A process must itself have been idle for that long, so a restart stops
 * nothing. */
#ifndef RELMQ_CONSUMER_REPORT_PROGRESS_H
#define RELMQ_CONSUMER_REPORT_PROGRESS_H

#include <stdbool.h>
#include <stdint.h>

typedef struct relmq__progress_clock { /* zero at first */
	bool has_work;                 /* set by the reporter: the process has deliveries */
	bool counted;                  /* set by the reporter: the report's last count of ready messages is new */
	uint64_t finished, retried;    /* the report's counts when the queue's row was last written */
	int64_t finished_ms, idle_since_ms;
} relmq__progress_clock;

#endif
