/* consumer/handlers/sql/hidden.h - finds the parameters that may be matched with text in code that the handler cannot
 * rewrite: a routine, a trigger, or a prepared statement. There 42 would match '0042'. This file knows no message. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_HIDDEN_H
#define RELMQ_CONSUMER_HANDLERS_SQL_HIDDEN_H

#include "consumer/handlers/sql/batch.h"

/** Sets `is_hidden` in the uses of the parameters that such code may match with text. Reads the routines and triggers
 *  that the account may see. Also renews set->found. Workers may use the set meanwhile.
 *  Fails after an outage or a conflict. */
[[nodiscard]] relmq_code relmq__sql_hidden_find(relmq__db *db, relmq__sql_set *set, relmq__error *err);
/** Frees all that the searches have put into set->found. */
void relmq__sql_hidden_free(relmq__sql_set *set);

#endif
