/* consumer/handlers/sql/insert.h - recognises an INSERT that can serve many messages at once:
 *
 *   INSERT [IGNORE] INTO t [(columns)] VALUES (one tuple) [AS ..] [ON DUPLICATE KEY UPDATE ..]
 *
 * One such statement with many tuples writes the same rows as separate statements do, unless the statement reads the
 * results of earlier ones, as SELECT and LAST_INSERT_ID do.
 */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_INSERT_H
#define RELMQ_CONSUMER_HANDLERS_SQL_INSERT_H

#include <stdbool.h>

/** Finds the tuple with its parentheses. False unless the statement has the form above, with all parameters inside the
 *  tuple. */
bool relmq__sql_find_tuple(const char *sql, const char *end, const char **from, const char **to);

#endif
