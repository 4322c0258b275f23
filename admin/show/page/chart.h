/* admin/show/page/chart.h - one number, with a small SVG picture of its past. */
#ifndef RELMQ_ADMIN_SHOW_PAGE_CHART_H
#define RELMQ_ADMIN_SHOW_PAGE_CHART_H

#include "admin/show/page/html.h"
#include "admin/show/page/view.h"
#include "base/buf.h"

typedef struct relmq__chart {
	const char *title;
	size_t member; /* offset of the charted value in relmq__minute */
	relmq__label (*label)(int64_t value);
} relmq__chart;

/** The series of a queue, or of the outbox for ""; NULL when there is none. */
const relmq__time_series *relmq__chart_series(const relmq__view *view, const char *queue);
/** The value of the current minute, or else of the minute before; -1 when neither is known. `series` may be NULL. */
int64_t relmq__chart_newest(const relmq__chart *chart, const relmq__time_series *series);
/** If an earlier point is known, writes a picture that ends at `now`, and returns its peak; else -1. An unknown point
 *  is a gap. */
int64_t relmq__chart_draw(relmq__buf *out, const relmq__chart *chart, const relmq__time_series *series, int64_t now);
/** Writes the chart's picture with its title, the current value `now`, a time axis and its peak. */
void relmq__chart_write(relmq__buf *out, const relmq__chart *chart, const relmq__time_series *series, int64_t now);

#endif
