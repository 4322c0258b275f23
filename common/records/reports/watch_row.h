/* records/reports/watch_row.h - the special row of relmq_watch. */
#ifndef RELMQ_RECORDS_REPORTS_WATCH_ROW_H
#define RELMQ_RECORDS_REPORTS_WATCH_ROW_H

/* The id of the one row of relmq_watch that is no span. Each round locks that row, and two of its columns hold the
 * pause of alerts.url. */
#define RELMQ__WATCH_LOCK        "'lock'"
#define RELMQ__WATCH_PAUSE_FROM  "started_at"
#define RELMQ__WATCH_PAUSE_UNTIL "overdue_at"

#endif
