/* records/reports/report_read.h - reads the reports of all consumers, and sums them up for each queue. */
#ifndef RELMQ_RECORDS_REPORTS_REPORT_READ_H
#define RELMQ_RECORDS_REPORTS_REPORT_READ_H

#include "base/uuid.h"
#include "db/session.h"
#include "records/reports/report.h"

/* The SQL condition for a live report. A report from the future was written before the clock went back, and does not
 * count; a live consumer soon replaces it. */
#define RELMQ__REPORT_LIVE "expires_at > NOW(6) AND reported_at < NOW(6) + INTERVAL 2 SECOND"

typedef struct relmq__process_report { /* a row of relmq_consumer */
	char queue[RELMQ__REPORT_NAME_SIZE];
	char id[RELMQ__UUID_SIZE];
	bool live; /* not expired */
	int64_t reported_at_ms;
	relmq__report report;
} relmq__process_report;

typedef struct relmq__queue_report {
	char queue[RELMQ__REPORT_NAME_SIZE];
	size_t live, subscribed; /* processes */
	int64_t reported_at_ms;  /* the newest report, also of an ended process */
	/* `total` never falls: like `failure`, it includes ended processes. The other members are of live processes:
	 * `ready` of the process with most samples, `host` and `pid` of the process that has `longest_id`, `bottleneck`
	 * of the process with the gravest cause, and the lowest `rate`. */
	relmq__report sum;
} relmq__queue_report;

typedef struct relmq__reports { /* both lists are sorted by queue */
	relmq__queue_report *queues;
	size_t queue_count;
	relmq__process_report *processes;
	size_t process_count;
} relmq__reports;

/** One statement, which takes no row lock. `out` is empty after a failure.
 *  @retval RELMQ_ESCHEMA the tables are missing, or the account may not read them; the text says what to do */
[[nodiscard]] relmq_code relmq__reports_read(relmq__db *db, relmq__reports *out, relmq__error *err);
/** The queue's summed report, borrowed; NULL: no consumer has reported the queue. */
const relmq__queue_report *relmq__reports_find(const relmq__reports *reports, const char *queue);
void relmq__reports_free(relmq__reports *reports);

/** What an operator can do if `err` means a missing table or right; else NULL. */
const char *relmq__reports_remedy(const relmq__error *err);

#endif
