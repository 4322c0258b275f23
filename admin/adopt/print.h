/* admin/adopt/print.h - the dry run, and the script for a DBA. */
#ifndef RELMQ_ADMIN_ADOPT_PRINT_H
#define RELMQ_ADMIN_ADOPT_PRINT_H

#include "admin/adopt/adopt.h"

/** True if the command is to adopt by triggers, but --by reading would fit the table too. */
bool relmq__adopt_could_read(const relmq__adoption *a);
void relmq__adopt_print_plan(relmq__adoption *a);
void relmq__adopt_print_sql(relmq__adoption *a);

#endif
