/* admin/adopt/questions.h - refuses a table that the mapping may misread. */
#ifndef RELMQ_ADMIN_ADOPT_QUESTIONS_H
#define RELMQ_ADMIN_ADOPT_QUESTIONS_H

#include "admin/adopt/adopt.h"

void relmq__adopt_refuse_frameworks(relmq__adoption *a);
/** Asks which rows are relmq's, if the table may have a row for each receiver of an event. */
void relmq__adopt_ask_for_receiver(relmq__adoption *a);
void relmq__adopt_refuse_doubtful_columns(relmq__adoption *a);
/** Names what would fail the application's writes, leave rows unsent, or reorder them. Needs the results of sent.c. */
void relmq__adopt_check_hazards(relmq__adoption *a);
/** A column that orders the rows of a key, but changes with each UPDATE; or NULL. */
const relmq__old_column *relmq__adopt_changing_order(const relmq__adoption *a);
/** Refuses a repeated command that leaves out the `--map only` of the stored `command`, which may be "". */
void relmq__adopt_refuse_dropped_only(relmq__adoption *a, const char *command);

#endif
