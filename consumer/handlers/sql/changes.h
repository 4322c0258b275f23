/* consumer/handlers/sql/changes.h - recognises the statements that may have "changes": "required". This file
 * knows no message and no database. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_CHANGES_H
#define RELMQ_CONSUMER_HANDLERS_SQL_CHANGES_H

#include <relmq/error.h>

/** RELMQ_ECONFIG unless the server answers `sql` with the number of rows that it changed. After CALL that number is of
 *  the procedure's last statement on MySQL and of all its statements on MariaDB, and SELECT .. INTO counts rows that it
 *  only read. */
RELMQ_CHECK relmq_code relmq__sql_check_counts_changes(const char *sql, relmq_error *err);

#endif
