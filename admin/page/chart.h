/* admin/page/chart.h - one number, with a small SVG picture of its last hours. */
#ifndef RELMQ_ADMIN_PAGE_CHART_H
#define RELMQ_ADMIN_PAGE_CHART_H

#include "admin/page/html.h"
#include "admin/serve/view.h"
#include "base/buf.h"

typedef struct relmq__chart {
	const char *title;
	size_t member; /* offset in relmq__minute */
	relmq__label (*label)(int64_t value);
} relmq__chart;

/** The series of a queue, or of the outbox for ""; NULL when there is none. */
const relmq__series *relmq__chart_series(const relmq__view *view, const char *queue);
/** The value of the current minute, or else of the minute before; -1 when neither is known. `series` may be NULL. */
int64_t relmq__chart_newest(const relmq__chart *chart, const relmq__series *series);
/** Writes `now` and, if an earlier minute is known, a picture that ends at `now`. An unknown minute is a gap. */
void relmq__chart_write(relmq__buf *out, const relmq__chart *chart, const relmq__series *series, int64_t now);

#endif
