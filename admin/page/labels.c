/* admin/page/labels.c - see labels.h. */
#include "admin/page/labels.h"

#include <inttypes.h>
#include <stdio.h>
#include <time.h>

static const relmq__label not_known = { "–" };

relmq__label relmq__label_count(int64_t count)
{
	if (count < 0)
		return not_known;
	relmq__label label = { "" };
	char digits[24];
	int len = snprintf(digits, sizeof(digits), "%" PRId64, count);
	for (int from = 0, to = 0; from < len; from++) {
		if (from > 0 && (len - from) % 3 == 0)
			label.text[to++] = ',';
		label.text[to++] = digits[from];
	}
	return label;
}

relmq__label relmq__label_span(int64_t ms)
{
	if (ms < 0)
		return not_known;
	relmq__label label;
	const size_t size = sizeof(label.text);
	const int64_t seconds = ms / 1000, tenths = ms % 1000 / 100, minutes = seconds / 60, hours = minutes / 60;
	if (ms > 0 && seconds == 0)
		(void) snprintf(label.text, size, "%" PRId64 " ms", ms);
	else if (seconds < 10 && tenths > 0)
		(void) snprintf(label.text, size, "%" PRId64 ".%" PRId64 " s", seconds, tenths);
	else if (minutes == 0)
		(void) snprintf(label.text, size, "%" PRId64 " s", seconds);
	else if (hours == 0)
		(void) snprintf(label.text, size, "%" PRId64 " min", minutes);
	else if (hours >= 48)
		(void) snprintf(label.text, size, "%" PRId64 " days", hours / 24);
	else if (minutes % 60 == 0)
		(void) snprintf(label.text, size, "%" PRId64 " h", hours);
	else
		(void) snprintf(label.text, size, "%" PRId64 " h %" PRId64 " min", hours, minutes % 60);
	return label;
}

relmq__label relmq__label_time(int64_t unix_us)
{
	relmq__label label;
	const time_t seconds = (time_t) (unix_us / 1000000);
	struct tm utc;
	if (unix_us < 0 || gmtime_r(&seconds, &utc) == NULL ||
	    strftime(label.text, sizeof(label.text), "%Y-%m-%d %H:%M:%S", &utc) == 0)
		return not_known;
	return label;
}
