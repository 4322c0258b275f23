/* admin/checks/zone.h - the time zone of a check, from the zone files of this machine. */
#ifndef RELMQ_ADMIN_CHECKS_ZONE_H
#define RELMQ_ADMIN_CHECKS_ZONE_H

#include <stdint.h>

#include "base/error.h"

enum { RELMQ__ZONE_OFFSET_SIZE = 32, RELMQ__DAY_S = 86400 };

/** Makes `zone` (a name, or an offset such as +08:00) the zone of the process and its children, by the variable TZ. No
 *  other thread may run. RELMQ_ECONFIG: there is no such zone. An accepted zone needs no escaping in SQL. */
[[nodiscard]] relmq_code relmq__zone_enter(const char *zone, relmq__error *err);
/** The offset of the process's zone, in seconds east of UTC, at a time since 1970. */
int64_t relmq__zone_offset_s(int64_t at_s);
/** Writes an offset such as "+08:00". */
void relmq__zone_offset_text(int64_t offset_s, char out[RELMQ__ZONE_OFFSET_SIZE]);
/** Are both times in one period? Periods are counted by the zone's wall clock, from the start of a Monday. */
bool relmq__zone_same_period(int64_t a_ms, int64_t b_ms, int64_t period_ms);

#endif
