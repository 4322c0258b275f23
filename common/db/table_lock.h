/* db/table_lock.h - runs a statement that needs a table for itself: DDL, or LOCK TABLES.
 *
 * Such a statement waits for every open transaction that has used the table, and all later users of the table wait
 * behind it. So it waits for a second only, which is the least that MySQL offers. Then it leaves the table alone for
 * longer, and tries again. */
#ifndef RELMQ_DB_TABLE_LOCK_H
#define RELMQ_DB_TABLE_LOCK_H

#include "db/session.h"

enum { RELMQ__TABLE_LOCK_PATIENCE_S = 300 };

/** Runs `sql`, which needs `table` of the session's database, and must be harmless to repeat after a lock time-out.
 *  Logs a warning for each try that times out. `sql` NULL stands for a lack of memory.
 *
 *  The call also pauses after its last try. So callers that take turns under a lock never hold the table's users up for
 *  two seconds in a row.
 *  @retval RELMQ_EDB also: the table has been in use for RELMQ__TABLE_LOCK_PATIENCE_S */
[[nodiscard]] relmq_code relmq__db_run_exclusive(relmq__db *db, const char *table, const char *sql, relmq__error *err);

/** Call after a wait for a table has timed out. Warns that `what` is in use, and names the connections that use it, or
 *  the right that is needed to name them. `table` is in the session's database; NULL: another table, or several. */
void relmq__db_log_blockers(relmq__db *db, const char *what, const char *table);

#endif
