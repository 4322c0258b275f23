/* admin/adopt/expression.h - the user's SQL in --map and --set. */
#ifndef RELMQ_ADMIN_ADOPT_EXPRESSION_H
#define RELMQ_ADMIN_ADOPT_EXPRESSION_H

#include "admin/adopt/adopt.h"

/** Checks the user's SQL, and fills `c` with it and with its type. A refusal begins with `name`. */
void relmq__adopt_expression(relmq__adoption *a, const char *name, const char *text, relmq__old_column *c);
/** Refuses expressions that do not work with the finished mapping, or with the table's unsent rows. */
void relmq__adopt_try_expressions(relmq__adoption *a);

#endif
