/* needs/tables.h - the rights that each program needs on each of relmq's tables. */
#ifndef RELMQ_NEEDS_TABLES_H
#define RELMQ_NEEDS_TABLES_H

#include <stdio.h>

#include "base/buf.h"
#include "needs/needs.h"

/** One bit each. */
typedef enum relmq__right { RELMQ__SELECT = 1, RELMQ__INSERT = 2, RELMQ__UPDATE = 4, RELMQ__DELETE = 8 } relmq__right;

typedef struct relmq__table_need {
	const char *table;
	const char *column; /* the newest one that a daemon uses */
	unsigned rights;    /* bits of relmq__right */
} relmq__table_need;

/** Gives the next table on which an account for `programs`, which are bits of relmq__needer, needs rights. *at is 0
 *  at first. False: there is no further table. */
bool relmq__table_needs_next(unsigned programs, const relmq__settings *s, size_t *at, relmq__table_need *need);
/** Appends the GRANT, without a semicolon. */
void relmq__table_need_add_grant(
    relmq__buf *sql, const relmq__table_need *need, const char *database, const char *user, const char *host);

/** Writes the rows as a Markdown table, for docs/reference/RIGHTS.md. */
void relmq__table_needs_describe(FILE *out);

#endif
