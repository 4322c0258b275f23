/* admin/show/page/view.h - the data that the page, the metrics and the health answer are rendered from. A view does not
 * change once it is built, so several threads may read it. */
#ifndef RELMQ_ADMIN_SHOW_PAGE_VIEW_H
#define RELMQ_ADMIN_SHOW_PAGE_VIEW_H

#include <stddef.h>
#include <stdint.h>

#include "admin/audit/services/summary.h"
#include "admin/health/rules/findings.h"
#include "base/buf.h"

enum { RELMQ__CHART_MINUTES = 180 };

typedef struct relmq__minute { /* the figures of a queue or the outbox; -1: not known */
	int64_t ready;         /* messages; of the outbox: rows */
	int64_t parked;        /* messages; of the outbox: failed rows */
	int64_t done, retried; /* per minute; of the outbox: confirmed rows, and -1 */
	int64_t latency_ms;    /* 99th percentile of the last minutes; of the outbox: age of the oldest ready row */
} relmq__minute;

typedef struct relmq__range {
	const char *name, *words; /* "3h", "3 hours" */
	int minutes, step;        /* a point stands for `step` minutes, and has their highest values */
} relmq__range;

extern const relmq__range relmq__ranges[]; /* the shortest first; a NULL name ends the table */
extern const relmq__range *const relmq__range_of_view;

typedef struct relmq__time_series {
	char queue[256];                             /* "": the outbox */
	relmq__minute minutes[RELMQ__CHART_MINUTES]; /* the points, oldest first; the last has the current minute */
	int first; /* index of the first point in the range; earlier points are not known */
	int step;
	int64_t last_minute; /* the current minute, since 1970 */
} relmq__time_series;

typedef struct relmq__view {
	const relmq__settings *settings;
	const relmq__snapshot *snapshot;
	const relmq__findings *findings;
	const relmq__time_series *series; /* none when relmq_minute cannot be read */
	size_t series_count;
	const struct relmq__reasons *reasons;  /* one for each queue of the snapshot; NULL: not known */
	const struct relmq__latest *latest;    /* one for each queue of the snapshot; NULL: not known */
	int64_t took_us;                       /* how long the inspection took */
	const json_t *summary;                 /* of this service; NULL: it neither asks others nor answers them */
	const relmq__service_answer *services; /* the summary of each other service; NULL: there is none */
} relmq__view;

/** The configured queue of that name, or NULL. */
const relmq__seen_queue *relmq__figures_queue(const relmq__snapshot *s, const char *name);

/* Adds two figures. -1 means not known, and so does a sum with such a part. */
int64_t relmq__figures_add(int64_t a, int64_t b);
/** The current figures, in which `done` and `retried` are running totals, and not rates. */
relmq__minute relmq__figures_of_outbox(const relmq__snapshot *s);
relmq__minute relmq__figures_of_queue(const relmq__snapshot *s, const relmq__seen_queue *q);
/** YES if `view` has a problem of a kind that stops messages; NOT_KNOWN if the inspection cannot rule that out. */
relmq__rule_answer relmq__figures_standstill(const relmq__view *view);

#endif
