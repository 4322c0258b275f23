/* base/instant.h - reads times as programs write them, and writes them in UTC.
 *
 *   2026-05-06T07:08:09.123456789+08:00[Asia/Shanghai]     ISO 8601; each part behind the day may be missing
 *   2026-05-06 07:08:09.123 +0800 CST m=+0.5               Go's String()
 *   Wed, 06 May 2026 07:08:09 GMT                          HTTP and mail
 *   Wed May 06 2026 07:08:09 GMT+0800 (China Standard Time)    JavaScript's toString()
 *   Wed May 06 07:08:09 UTC 2026                           Java's Date
 *   20260506070809, 2026/5/6 7:08                          the servers' own forms, with a year of four digits
 *
 * A time without an offset keeps its digits. A zone's name without an offset is refused, because CST names several
 * zones. */
#ifndef RELMQ_BASE_INSTANT_H
#define RELMQ_BASE_INSTANT_H

#include <stddef.h>
#include <stdint.h>

enum { RELMQ__INSTANT_SIZE = 32, RELMQ__INSTANT_PLACES = 6 };

typedef struct relmq__instant {
	int64_t us;    /* since 1970; finer digits are cut */
	int places;    /* digits behind the second's point, as written, up to RELMQ__INSTANT_PLACES */
	bool day_only; /* written without a time of day */
	bool has_zone; /* written with an offset, or as UTC */
	int offset_s;  /* of that zone, east of UTC */
	int ns;        /* the first nine digits behind the point, of `digits` in all */
	int digits;
} relmq__instant;

bool relmq__instant_read(relmq__instant *t, const char *text, size_t len);
/** Writes "2026-05-06 07:08:09.123", or the day only, and returns the length. 0: the year is not 1 to 9999. */
size_t relmq__instant_write(const relmq__instant *t, char out[RELMQ__INSTANT_SIZE]);
/** For a time of day or a duration such as "07:08", "-838:59:59.5" or "2 07:08:09": its length when the second is cut
 *  to `places`. 0: the text is something else. */
size_t relmq__instant_clock_length(const char *text, size_t len, int places);

#endif
