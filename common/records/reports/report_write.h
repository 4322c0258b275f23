/* records/reports/report_write.h - writes reports, and moves the counts of ended processes to the sums of their queues.
 *
 * The total of a queue is its sum plus all its rows in relmq_consumer, expired or not. One transaction adds a row to
 * the sum and deletes the row, so the total never falls and nothing counts twice. */
#ifndef RELMQ_RECORDS_REPORTS_REPORT_WRITE_H
#define RELMQ_RECORDS_REPORTS_REPORT_WRITE_H

#include "db/session.h"
#include "records/reports/report.h"

typedef struct relmq__report_row { /* what a process knows of its row in relmq_consumer; zero counts at first */
	char queue[RELMQ__REPORT_NAME_SIZE];
	relmq__report_counts written;  /* the last totals that may have reached the database */
	relmq__report_counts summed;   /* the part of `written` that is in relmq_consumer_sum already */
	relmq__report_counts sending;  /* the totals of the current write */
	uint32_t report_crc, text_crc; /* of the last report that was turned into JSON, and of that JSON */
	uint32_t pause_crc;            /* of the reason of that report's pause */
	bool is_due;                   /* set by the caller: the row is to be written */
	bool exists, has_text;         /* at the last read: the row was there; it had that JSON */
} relmq__report_row;

typedef struct relmq__report_rows {
	const char *id; /* the process's UUID; borrowed */
	relmq__report_row *all;
	size_t count;
	/* Copies the report of a row. Its `total` counts from the start of the process. */
	void (*get)(void *arg, size_t index, relmq__report *out);
	void *arg;
} relmq__report_rows;

/** Writes the rows that are due, usually by one SELECT and one UPDATE. Of an unchanged report, only the times are
 *  written. Opens no transaction, so a frozen process holds no lock. */
[[nodiscard]] relmq_code relmq__reports_write(
    relmq__db *db, const relmq__report_rows *rows, int64_t lifetime_ms, relmq__error *err);
/** Moves the rows of this process from relmq_consumer to relmq_consumer_sum. */
[[nodiscard]] relmq_code relmq__report_retire(relmq__db *db, const char *id, relmq__error *err);
/** Moves up to 200 rows that expired ten minutes ago to the sums, and deletes the sums of queues that have had no
 *  consumer for 90 days. */
[[nodiscard]] relmq_code relmq__report_purge(relmq__db *db, relmq__error *err);
/** Deletes the reports and the sum of a queue that is removed. */
[[nodiscard]] relmq_code relmq__reports_delete(relmq__db *db, const char *queue, relmq__error *err);

#endif
