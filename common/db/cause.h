/* db/cause.h - finds out whose fault a handler's SQL error is, where its number alone does not tell. */
#ifndef RELMQ_DB_CAUSE_H
#define RELMQ_DB_CAUSE_H

#include "db/session.h"

/** Like relmq__db_cause_of(), for an error that the session has just had. `text` contains the server's words. For a
 *  rare kind of duplicate key, it reads the schema. The session keeps its error. */
relmq__db_cause relmq__db_find_cause(relmq__db *db, unsigned error_number, const char *sqlstate, const char *text);

#endif
