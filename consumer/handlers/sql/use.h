/* consumer/handlers/sql/use.h - finds what a statement does with each parameter: which column stores it, or what
 * it is compared with. The servers do not tell that. This file knows no session and no message. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_USE_H
#define RELMQ_CONSUMER_HANDLERS_SQL_USE_H

#include <stdatomic.h>

#include "consumer/handlers/sql/tokens.h"

enum { RELMQ__SQL_PROBES_MAX = 4 };

typedef enum relmq__sql_role {
	RELMQ__SQL_OTHER = 0, /* nothing is known, as in most functions */
	RELMQ__SQL_STORED,
	RELMQ__SQL_PASSED,  /* to a procedure */
	RELMQ__SQL_MATCHED, /* =, <>, IN */
	RELMQ__SQL_ORDERED, /* <, BETWEEN, GREATEST */
	RELMQ__SQL_COUNTED, /* LIMIT, INTERVAL */
	RELMQ__SQL_DATED    /* + INTERVAL, DATE() */
} relmq__sql_role;

typedef struct relmq__sql_use {
	relmq__sql_role role;
	bool computed; /* an operand of arithmetic. With a role: a term of a sum that has this role */
	bool guarded;  /* in a branch of IF or CASE, so the statement may not use every value */
	bool quoted;   /* in NULLIF(.., ''), where the number 0 would be equal to '' */
	bool parsed;   /* by a JSON function, or converted to a character set */
	/* SELECTs without rows, whose only column is the other operand, or the column that an UPDATE sets. Each takes
	 * its tables from one query block, the innermost first. The first that the server accepts counts. */
	char *probes[RELMQ__SQL_PROBES_MAX];
	/* Probes for the carrier itself. If the server accepts one, the name means the column of a nearer table. */
	char *shadows[RELMQ__SQL_PROBES_MAX];
	char *table;           /* STORED: as SQL. PASSED: the procedure's name */
	char *schema;          /* PASSED; NULL: the session's */
	char *column;          /* STORED; NULL: the one at `position` */
	int position;          /* from 0 */
	atomic_bool is_hidden; /* a number may be matched with text out of the handler's reach: see hidden.h */
	bool is_carrier;       /* the use of a carrier (carry.h), and not of a parameter */
	const char *from, *to; /* the carrier in the statement's text */
} relmq__sql_use;

typedef struct relmq__sql_place {
	relmq__sql_span value;
	int list, position; /* if `value` is an item of a SELECT or of VALUES: that keyword, and its place; else 0 */
} relmq__sql_place;

/** Finds the use of place->value, and widens that over whatever hands it on. False: out of memory. */
bool relmq__sql_use_find(const relmq__sql_tokens *tokens, relmq__sql_place *place, relmq__sql_use *use);
void relmq__sql_use_clear(relmq__sql_use *use);
/** A probe for a column of the query block at `verb`. `qualifier` may be 0. NULL: out of memory. */
char *relmq__sql_probe_column(const relmq__sql_tokens *tokens, int verb, int qualifier, int name);

/** One use for each part of `t`. NULL: out of memory. */
relmq__sql_use *relmq__sql_uses_find(const relmq__sql_template *t);
void relmq__sql_uses_free(relmq__sql_use *uses, size_t count);

#endif
