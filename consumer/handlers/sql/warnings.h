/* consumer/handlers/sql/warnings.h - finds out whether the server changed a value in a statement. Strict mode
 * does not stop that in a SELECT, with IGNORE, or in MariaDB's DELETE: the server only warns. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_WARNINGS_H
#define RELMQ_CONSUMER_HANDLERS_SQL_WARNINGS_H

#include "db/session.h"

/** Reads the result of SHOW WARNINGS. RELMQ_EINVAL, with the server's words: a value was cut, clipped or read as
 *  another one. */
RELMQ_CHECK relmq_code relmq__sql_judge_warnings(MYSQL_RES *rows, relmq_error *err);

#endif
