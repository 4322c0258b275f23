/* admin/adopt/table.h - the columns, keys and triggers of the application's table. */
#ifndef RELMQ_ADMIN_ADOPT_TABLE_H
#define RELMQ_ADMIN_ADOPT_TABLE_H

#include "admin/adopt/adopt.h"

/** Reads the names, columns and keys of the table. If the table does not exist, `gone` is set, and only the names are
 *  filled. */
void relmq__adopt_read_table(relmq__adoption *a, const char *operand);
void relmq__adopt_read_triggers(relmq__adoption *a, const char *table_name, const char *names[RELMQ__TRIGGERS]);
/** True if the table has `stage` or `send`, the triggers that make messages of new rows. */
bool relmq__adopt_has_triggers(const relmq__adoption *a);
/** The table's column of this name; NULL if there is none. */
relmq__old_column *relmq__adopt_column(const relmq__adoption *a, const char *name);

#endif
