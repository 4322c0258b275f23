/* consumer/handlers/sql/types.h - asks the server for the types of the columns and expressions that a statement's
 * parameters meet. Nothing is read or changed. This file knows no message. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_TYPES_H
#define RELMQ_CONSUMER_HANDLERS_SQL_TYPES_H

#include "consumer/handlers/sql/convert.h"
#include "db/session.h"

/** One type for each use; UNKNOWN where the server refuses the question. *lasting is false if a table does not exist
 *  yet. Fails after an outage or a conflict. */
RELMQ_CHECK relmq_code relmq__sql_types_ask(
    relmq__db *db, const relmq__sql_use *uses, size_t count, relmq__sql_type **out, bool *lasting, relmq_error *err);
void relmq__sql_types_free(relmq__sql_type *types, size_t count);

#endif
