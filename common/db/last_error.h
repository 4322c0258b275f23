/* db/last_error.h - the error with which an application's code has left a session. */
#ifndef RELMQ_DB_LAST_ERROR_H
#define RELMQ_DB_LAST_ERROR_H

#include "db/session.h"

/** Call after a C handler or a step's function has failed, before any other statement. Closing a prepared statement, as
 *  each destructor of C++ does, clears the error of the connection. This function asks the server for that error, and
 *  puts it back, so that mysql_errno() and mysql_sqlstate() show it. Takes up to three round trips. */
void relmq__db_recover_error(relmq__db *db);

#endif
