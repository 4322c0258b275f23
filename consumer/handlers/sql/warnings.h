/* consumer/handlers/sql/warnings.h - finds out whether the server changed a value in the last statement. Strict mode
 * does not stop that in a SELECT, with IGNORE, or in MariaDB's DELETE: the server only warns. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_WARNINGS_H
#define RELMQ_CONSUMER_HANDLERS_SQL_WARNINGS_H

#include "db/session.h"

/** RELMQ_EINVAL, with the server's words: a value was cut, clipped or read as another one. *all_seen is false if the
 *  server had more warnings than it keeps. Asks the server only if there were warnings, which resets ROW_COUNT(). */
RELMQ_CHECK relmq_code relmq__sql_check_warnings(relmq__db *db, bool *all_seen, relmq_error *err);

#endif
