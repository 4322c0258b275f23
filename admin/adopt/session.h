/* admin/adopt/session.h - texts, statements and output, which stop at the first failure. */
#ifndef RELMQ_ADMIN_ADOPT_SESSION_H
#define RELMQ_ADMIN_ADOPT_SESSION_H

#include "admin/adopt/adopt.h"

#define RELMQ__FORMAT(at) __attribute__((format(printf, at, (at) + 1)))

bool relmq__adopt_ok(const relmq__adoption *a);
void relmq__adopt_refuse(relmq__adoption *a, const char *fmt, ...) RELMQ__FORMAT(2);
/** Forgets the failure, and returns true, if it is this error of the server. */
bool relmq__adopt_ignore_error(relmq__adoption *a, int number);
/** Formats a text, as relmq__sql_addf() does, that lives until relmq__adopt_close(). Never NULL. */
const char *relmq__adopt_text(relmq__adoption *a, const char *fmt, ...) RELMQ__FORMAT(2);
/** Copies the contents of `b` into a text that lives until relmq__adopt_close(), and frees `b`. */
const char *relmq__adopt_keep(relmq__adoption *a, relmq__buf *b);
/** Quotes text for a trigger or a stored mapping. Unlike %s:text, this quoting must stay the same in every release,
 *  because a trigger's name holds a digest of the trigger's SQL. */
const char *relmq__adopt_literal(relmq__adoption *a, const char *text);
/** Quotes the text as one word for a shell. */
const char *relmq__adopt_word(relmq__adoption *a, const char *text);
/** This command's line without --yes and --print, which is its dry run. */
const char *relmq__adopt_command(relmq__adoption *a);
/** Returns the SQL expression with `alias` in the place of the row name NEW. */
const char *relmq__adopt_alias(relmq__adoption *a, const char *sql, const char *alias);
/** A digest of the text, as 16 hex digits. */
const char *relmq__adopt_digest(relmq__adoption *a, const char *text);
/** Prints one line, unless the adoption has failed. */
void relmq__adopt_say(relmq__adoption *a, const char *fmt, ...) RELMQ__FORMAT(2);
/* Run a statement as db/session.h does. After an earlier failure they run nothing, and return NULL, 0 or "". */
void relmq__adopt_run(relmq__adoption *a, const char *fmt, ...) RELMQ__FORMAT(2);
MYSQL_RES *relmq__adopt_ask(relmq__adoption *a, const char *fmt, ...) RELMQ__FORMAT(2);
MYSQL_ROW relmq__adopt_row(MYSQL_RES *res); /* accepts NULL */
int64_t relmq__adopt_number(relmq__adoption *a, const char *fmt, ...) RELMQ__FORMAT(2);
const char *relmq__adopt_value(relmq__adoption *a, const char *fmt, ...) RELMQ__FORMAT(2);
/** Count or find rows of the application's table that meet the condition. */
int64_t relmq__adopt_count(relmq__adoption *a, const char *condition);
bool relmq__adopt_has_row(relmq__adoption *a, const char *condition);
/** A FROM clause for the first rows in `order` that meet the condition. */
const char *relmq__adopt_in_order(relmq__adoption *a, const char *condition, const char *order, long long limit);
/** Runs SELECT COUNT(*) with the FROM clause `from`. 0 if the table, or the right to it, is missing. */
int64_t relmq__adopt_count_if_allowed(relmq__adoption *a, const char *from);
/** Sleeps between two polls of a table: 200 ms, plus the time since `began_ms`, up to 10 s. */
void relmq__adopt_pause(int64_t began_ms);
void relmq__adopt_close(relmq__adoption *a);

#endif
