/* admin/adopt/mapping.h - the role of each column, and the SQL that makes a message of a row. */
#ifndef RELMQ_ADMIN_ADOPT_MAPPING_H
#define RELMQ_ADMIN_ADOPT_MAPPING_H

#include "admin/adopt/adopt.h"

const char *relmq__role_name(relmq__role role);
void relmq__adopt_map(relmq__adoption *a);
void relmq__adopt_add_sent_value(relmq__adoption *a, const relmq__old_column *c, const char *value);
/** Has the column a role or a `sent_value`, or does the expression of a role from `first` on read it? */
bool relmq__adopt_uses(const relmq__adoption *a, const relmq__old_column *c, relmq__role first);
/** False: the table's only id is the number of the row. */
bool relmq__adopt_has_id(const relmq__adoption *a);
void relmq__adopt_write_values(relmq__adoption *a);
/** SQL for the outbox's status and last_error: PENDING if `fault` is NULL, else ABANDONED with that text. */
const char *relmq__adopt_state(relmq__adoption *a, const char *fault);
/** Narrows a SQL condition, which has no OR outside parentheses, to the rows that the role `only` chooses. */
const char *relmq__adopt_if_ours(relmq__adoption *a, const char *condition);
/** Whether a column of this name would be guessed for the role. */
bool relmq__adopt_suggests(const char *name, relmq__role role);
/** Whether a word of the name begins with one of `words`, which have blanks between them. */
bool relmq__adopt_has_word(const char *name, const char *words);

#endif
