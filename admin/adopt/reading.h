/* admin/adopt/reading.h - starts and ends an adoption by reading. */
#ifndef RELMQ_ADMIN_ADOPT_READING_H
#define RELMQ_ADMIN_ADOPT_READING_H

#include "admin/adopt/adopt.h"

bool relmq__adopt_is_read(relmq__adoption *a);
/** The table tells the order of each key's rows, or has no keys. */
bool relmq__adopt_has_order(const relmq__adoption *a);
void relmq__adopt_check_reading(relmq__adoption *a);
void relmq__adopt_start_reading(relmq__adoption *a);
void relmq__adopt_stop_reading(relmq__adoption *a);

#endif
