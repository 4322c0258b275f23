/* admin/adopt/sent.h - which rows are unsent, and what a sent row looks like. */
#ifndef RELMQ_ADMIN_ADOPT_SENT_H
#define RELMQ_ADMIN_ADOPT_SENT_H

#include "admin/adopt/adopt.h"

void relmq__adopt_classify_statuses(relmq__adoption *a);
/** SQL for the current time as the application would write it into column `c`. The session must be in UTC. */
const char *relmq__adopt_now(relmq__adoption *a, const relmq__old_column *c);
/** The options to propose so that exactly the rows with a time in the column `at` count as sent. */
const char *relmq__adopt_options_for_sent_at(relmq__adoption *a, const relmq__old_column *at);
/** The statement that marks or deletes rows, without its WHERE. `hint` follows the table. */
const char *relmq__adopt_settle_sql(relmq__adoption *a, const char *hint);

#endif
