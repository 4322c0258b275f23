/* admin/checks/zone.c - converts times with the C library, after setting TZ for the process. */
#include "admin/checks/zone.h"

#include <fnmatch.h>
#include <limits.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/error.h"

/* Checks that the zone's file exists, because the C library takes an unknown name for UTC and reports no error. */
static bool has_file(const char *zone)
{
	static const char allowed[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789/_+-";
	const char *folder = getenv("TZDIR");
	char path[PATH_MAX], magic[4];

	if (zone[0] == '/' || zone[strspn(zone, allowed)] != '\0')
		return false;

	(void) snprintf(
	    path, sizeof(path), "%s/%s", folder != NULL && folder[0] != '\0' ? folder : "/usr/share/zoneinfo", zone);
	FILE *file = fopen(path, "rbe");
	if (file == NULL)
		return false;

	size_t count = fread(magic, sizeof(magic), 1, file);
	bool is_zone = count == 1 && memcmp(magic, "TZif", sizeof(magic)) == 0;
	(void) fclose(file);
	return is_zone;
}

relmq_code relmq__zone_enter(const char *zone, relmq__error *err)
{
	char rule[RELMQ__ZONE_OFFSET_SIZE];
	if (fnmatch("[-+][01][0-9]:[0-5][0-9]", zone, 0) == 0 && strcmp(zone + 1, "14:00") <= 0) {
		/* TZ counts hours west of UTC. */
		(void) snprintf(
		    rule, sizeof(rule), "<%.3s%.2s>%c%.5s", zone, zone + 4, zone[0] == '+' ? '-' : '+', zone + 1);
		zone = rule;
	} else if (strcmp(zone, "UTC") != 0) {
		if (!has_file(zone))
			return relmq__fail(err, RELMQ_ECONFIG, 0,
			    "time_zone: this machine knows no zone \"%s\"; write one like Asia/Shanghai or +08:00,"
			    " or install tzdata",
			    zone);
	}

	if (setenv("TZ", zone, 1) != 0)
		return relmq__fail_nomem(err);
	tzset();
	return RELMQ_OK;
}

int64_t relmq__zone_offset_s(int64_t at_s)
{
	struct tm wall;
	time_t at = (time_t) at_s;
	return localtime_r(&at, &wall) != NULL ? wall.tm_gmtoff : 0;
}

void relmq__zone_offset_text(int64_t offset_s, char out[RELMQ__ZONE_OFFSET_SIZE])
{
	int minutes = abs((int) offset_s) / 60;
	(void) snprintf(
	    out, RELMQ__ZONE_OFFSET_SIZE, "%c%02d:%02d", offset_s < 0 ? '-' : '+', minutes / 60, minutes % 60);
}

static int64_t period_of(int64_t at_ms, int64_t period_ms)
{
	enum { SINCE_MONDAY_S = 3 * RELMQ__DAY_S }; /* 1970 began on a Thursday */
	return (at_ms + (relmq__zone_offset_s(at_ms / 1000) + SINCE_MONDAY_S) * 1000) / period_ms;
}

bool relmq__zone_same_period(int64_t a_ms, int64_t b_ms, int64_t period_ms)
{
	/* A whole period after `a_ms` is always another period, even if the wall clock has repeated an hour in
	 * autumn. */
	if (period_ms / 1000 < RELMQ__DAY_S && b_ms - a_ms >= period_ms)
		return false;
	return period_of(a_ms, period_ms) == period_of(b_ms, period_ms);
}
