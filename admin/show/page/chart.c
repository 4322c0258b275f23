/* admin/show/page/chart.c - draws a series as one SVG path. A point is one unit wide; the style sheet stretches the
 * picture. */
#include "admin/show/page/chart.h"

#include <string.h>

#include "base/minmax.h"

enum { DAY_MINUTES = 1440, MINUTE_US = 60'000'000, HEIGHT = 100, LAST = RELMQ__CHART_MINUTES - 1 };

const relmq__time_series *relmq__chart_series(const relmq__view *view, const char *queue)
{
	for (size_t i = 0; i < view->series_count; i++)
		if (strcmp(view->series[i].queue, queue) == 0)
			return &view->series[i];
	return NULL;
}

static int64_t value_at(const relmq__chart *chart, const relmq__time_series *series, int minute)
{
	int64_t value = -1;
	if (series != NULL)
		memcpy(&value, (const char *) &series->minutes[minute] + chart->member, sizeof(value));
	return value;
}

int64_t relmq__chart_newest(const relmq__chart *chart, const relmq__time_series *series)
{
	int64_t value = value_at(chart, series, LAST);
	return value >= 0 ? value : value_at(chart, series, LAST - 1);
}

/* Writes the SVG path. Each run of known minutes starts with "h0", so that a single minute is drawn as a dot. */
static void write_path(relmq__buf *out, const int64_t *values, int64_t peak)
{
	int64_t before = -1;
	for (int minute = 0; minute <= LAST; minute++) {
		int64_t value = values[minute];
		int y = value > 0 ? HEIGHT - (int) ((double) value / (double) peak * HEIGHT) : HEIGHT;
		if (value >= 0 && before < 0)
			RELMQ__HTML(out, "M%d %dh0", minute, y);
		else if (value >= 0 && (value != before || minute == LAST || value != values[minute + 1]))
			RELMQ__HTML(out, "L%d %d", minute, y);
		before = value;
	}
}

/* The highest value before the present minute. If each point covers several minutes, the last point includes past
 * minutes too, and so counts. */
static int64_t earlier_peak(const relmq__chart *chart, const relmq__time_series *series)
{
	int64_t peak = series != NULL && series->step > 1 ? value_at(chart, series, LAST) : -1;
	for (int point = 0; point < LAST; point++)
		peak = relmq__max(peak, value_at(chart, series, point));
	return peak;
}

int64_t relmq__chart_draw(relmq__buf *out, const relmq__chart *chart, const relmq__time_series *series, int64_t now)
{
	int64_t values[RELMQ__CHART_MINUTES], peak = earlier_peak(chart, series);
	if (series == NULL || peak < 0)
		return -1;

	for (int point = 0; point <= LAST; point++)
		values[point] = value_at(chart, series, point);
	values[LAST] = series->step > 1 ? relmq__max(now, values[LAST]) : now;
	peak = relmq__max(peak, values[LAST]);

	RELMQ__HTML(out, "<svg viewBox='%d 0 %d %d' preserveAspectRatio='none' aria-hidden='true'><path d='",
	    series->first, LAST - series->first, HEIGHT);
	write_path(out, values, peak);
	RELMQ__HTML(out, "'/></svg>");
	return peak;
}

/* Names the beginning and the middle of the range: by the time of day, or for several days by the date. */
static void write_axis(relmq__buf *out, const relmq__time_series *series)
{
	const int64_t minutes = (int64_t) (LAST - series->first) * series->step;
	const int from = minutes > DAY_MINUTES ? (int) strlen("2025-") : (int) strlen("2025-03-01 ");
	RELMQ__HTML(out, "<div class='axis'><span>%.*s UTC</span><span>%.*s</span><span>now</span></div>", 5,
	    relmq__label_time((series->last_minute - minutes) * MINUTE_US).text + from, 5,
	    relmq__label_time((series->last_minute - minutes / 2) * MINUTE_US).text + from);
}

void relmq__chart_write(relmq__buf *out, const relmq__chart *chart, const relmq__time_series *series, int64_t now)
{
	RELMQ__HTML(out, "<figure><figcaption>%s</figcaption><b>%s</b>", chart->title, chart->label(now).text);
	const int64_t peak = relmq__chart_draw(out, chart, series, now);
	if (peak >= 0) {
		write_axis(out, series);
		RELMQ__HTML(out, "<small>peak %s</small>", chart->label(peak).text);
	}
	RELMQ__HTML(out, "</figure>\n");
}
