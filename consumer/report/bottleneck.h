/* consumer/report/bottleneck.h - tells a limit that holds a queue back from a burst, and one long pause from several
 * short ones; estimates the gain of batches. Takes no lock and reads no clock. All structs start as zero. */
#ifndef RELMQ_CONSUMER_REPORT_BOTTLENECK_H
#define RELMQ_CONSUMER_REPORT_BOTTLENECK_H

#include "records/reports/report.h"

/** Follows a condition that may come and go many times a second. */
typedef struct relmq__pressure {
	bool on;
	int64_t at_ms, since_ms;
	int64_t credit_ms; /* rises while the condition holds, and falls while it does not */
} relmq__pressure;

void relmq__pressure_set(relmq__pressure *p, bool on, int64_t now_ms);
/** For how long the condition has held more often than not. Falls to 0 within two seconds after the condition ends. */
int64_t relmq__pressure_ms(relmq__pressure *p, int64_t now_ms);

/** Pauses of a queue that follow each other closely, with no message done between them, count as one. */
typedef struct relmq__pauses {
	int64_t since_ms, until_ms;
	int64_t probed_ms; /* when the next probe should have ended; 0: none is expected */
	uint64_t done;     /* the queue's count of done messages at since_ms */
	bool refused;
	char reason[RELMQ_REASON_SIZE];
} relmq__pauses;

/** Notes a pause that lasts until `until_ms`. The caller then sets p->refused and p->reason. */
void relmq__pauses_add(relmq__pauses *p, int64_t until_ms, uint64_t done, int64_t now_ms);
bool relmq__pauses_last(const relmq__pauses *p, uint64_t done, int64_t now_ms);

/** The time of recent transactions with one message each, and the handler's part of it. */
typedef struct relmq__single_runs {
	int64_t run_us, handler_us;
} relmq__single_runs;

void relmq__single_runs_add(relmq__single_runs *r, int64_t run_us, int64_t handler_us);
/** Estimates how many percent more messages full batches would do in the same time. 0: too few to advise batches. */
int64_t relmq__single_runs_gain_percent(const relmq__single_runs *r);

#endif
