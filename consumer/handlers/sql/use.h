/* consumer/handlers/sql/use.h - finds what a statement does with each parameter: which column stores it, or what
 * it is compared with. The servers do not tell that. This file knows no session and no message. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_USE_H
#define RELMQ_CONSUMER_HANDLERS_SQL_USE_H

#include <stdatomic.h>

#include "consumer/handlers/sql/tokens.h"

enum { RELMQ__SQL_PROBES_MAX = 4 };

typedef enum relmq__sql_role {
	RELMQ__SQL_OTHER = 0, /* the use is not known, as in most functions */
	RELMQ__SQL_STORED,
	RELMQ__SQL_PASSED,  /* an argument of a procedure */
	RELMQ__SQL_MATCHED, /* =, <>, IN */
	RELMQ__SQL_ORDERED, /* <, BETWEEN, GREATEST */
	RELMQ__SQL_COUNTED, /* LIMIT, INTERVAL */
	RELMQ__SQL_DATED    /* + INTERVAL, DATE() */
} relmq__sql_role;

typedef struct relmq__sql_use {
	relmq__sql_role role;
	bool computed;      /* an operand of arithmetic; `role`, if set, is that of the sum around it */
	bool guarded;       /* in a branch of IF or CASE, so the statement may not use every value */
	bool quoted;        /* in NULLIF(.., ''), where the number 0 would be equal to '' */
	atomic_bool parsed; /* an argument of a JSON function, CAST or CONVERT, also by way of a variable */
	bool is_converted;  /* inside CONVERT_TZ(), whose author expects a time in UTC */
	/* SELECTs without rows that reveal the type of the other operand, or of the column that an UPDATE sets. Each
	 * takes its tables from one query block, the innermost first. The first that the server accepts counts. */
	char *probes[RELMQ__SQL_PROBES_MAX];
	/* Like `probes`, for a carrier's own name. If the server accepts one, the name means a column of a nearer
	 * table. */
	char *shadows[RELMQ__SQL_PROBES_MAX];
	char *table;  /* for STORED: the table, as SQL; for PASSED: the procedure's name */
	char *schema; /* for PASSED: the procedure's database; NULL: the session's */
	char *column; /* for STORED: the column; NULL: the one at `position` */
	/* Borrowed: the tables into which the handler inserts a parameter, as SQL. Each ends with a NUL. May be NULL. */
	const relmq__buf *filled_tables;
	int position;          /* of the column or the argument, from 0 */
	atomic_bool is_hidden; /* a routine, trigger or EXECUTE may match the number with text: see hidden.h */
	bool is_carrier;       /* the use of a carrier (carry.h), and not of a parameter */
	const char *from, *to; /* where the carrier stands in the statement's text */
} relmq__sql_use;

typedef struct relmq__sql_occurrence {
	relmq__sql_span value;
	int list, position; /* if `value` is an item of SELECT or VALUES: that keyword's token, and the item's index */
} relmq__sql_occurrence;

/** Finds the use of occurrence->value, and widens that span over brackets, COALESCE and the like. False: out of
 *  memory. */
bool relmq__sql_use_find(const relmq__sql_tokens *tokens, relmq__sql_occurrence *occurrence, relmq__sql_use *use);
void relmq__sql_use_clear(relmq__sql_use *use);
/** A SELECT that reveals the type of column `name` in the query block at `verb`. `qualifier` may be 0. NULL: no
 *  memory. */
char *relmq__sql_probe_column(const relmq__sql_tokens *tokens, int verb, int qualifier, int name);

/** One use for each part of `t`. NULL: out of memory. */
relmq__sql_use *relmq__sql_uses_find(const relmq__sql_template *t);
void relmq__sql_uses_free(relmq__sql_use *uses, size_t count);

#endif
