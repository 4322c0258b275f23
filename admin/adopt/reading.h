/* admin/adopt/reading.h - starts and ends an adoption by reading. */
#ifndef RELMQ_ADMIN_ADOPT_READING_H
#define RELMQ_ADMIN_ADOPT_READING_H

#include "admin/adopt/adopt.h"

bool relmq__adopt_is_read(relmq__adoption *a);
/** The command that stored the table's mapping; "" if the table is not read. */
const char *relmq__adopt_reading_command(relmq__adoption *a);
/** The table tells the order of each key's rows, or has no keys. */
bool relmq__adopt_has_order(const relmq__adoption *a);
/** Have the relays seen that the table gives its row ids again? */
bool relmq__adopt_ids_began_again(relmq__adoption *a);
/** If unsent rows would repeat message ids, gives the ids a new prefix. Refuses an expression that has no prefix. */
void relmq__adopt_renew_ids(relmq__adoption *a);
void relmq__adopt_check_reading(relmq__adoption *a);
void relmq__adopt_start_reading(relmq__adoption *a);
void relmq__adopt_stop_reading(relmq__adoption *a);

#endif
