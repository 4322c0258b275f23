/* consumer/handlers/sql/tokens.h - a statement as a list of tokens that know their brackets, and the few landmarks of
 * SQL's grammar that use.c needs. The server checks the syntax; a wrong statement must do no harm here. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_TOKENS_H
#define RELMQ_CONSUMER_HANDLERS_SQL_TOKENS_H

#include "consumer/handlers/sql/template.h"
#include "sql/lexer.h"

/* One token, and its place among the groups. A group runs from "(" to ")", or from CASE to END. */
typedef struct relmq__sql_node {
	relmq__sql_token token; /* a whole operator or parameter, never a blank */
	int parent;             /* the start of the group around the token; 0: none */
	int other_end;          /* of the group that the token starts or ends; else the token's own index */
} relmq__sql_node;

/* Tokens are numbered from 1 to `count`. Any other index reads as an END token. */
typedef struct relmq__sql_tokens {
	relmq__sql_node *nodes;
	int count;
} relmq__sql_tokens;

typedef struct relmq__sql_span {
	int first, last; /* empty if last < first */
} relmq__sql_span;

/** Splits the statement into tokens, which point into `t`. False: out of memory. The caller frees s->nodes. */
bool relmq__sql_tokens_read(relmq__sql_tokens *s, const relmq__sql_template *t);
relmq__sql_node relmq__sql_at(const relmq__sql_tokens *s, int i);

/** Whether token `i` is one of `words`: keywords and operators with blanks between them. */
bool relmq__sql_among(const relmq__sql_tokens *s, int i, const char *words);
/** The next token of `words` from `i` on, leftwards (-1) or rightwards (1), outside inner groups. Without one, the edge
 *  of the group or the statement. */
int relmq__sql_seek(const relmq__sql_tokens *s, int i, int direction, const char *words);
/** The operand of a comparison, or the item of a list, that contains token `i`. */
relmq__sql_span relmq__sql_operand(const relmq__sql_tokens *s, int i);
/** The item at `index` in the list that starts behind token `open`. */
relmq__sql_span relmq__sql_item(const relmq__sql_tokens *s, int open, int index);
/** The name that starts at `i`, with its qualifiers. */
relmq__sql_span relmq__sql_name(const relmq__sql_tokens *s, int i);
/** Whether token `i` begins a table: behind FROM and its like, or as the brackets of a WITH. */
bool relmq__sql_is_table(const relmq__sql_tokens *s, int i);
/** The alias of the table that ends with token `last`, or `last` if it has none. */
int relmq__sql_alias(const relmq__sql_tokens *s, int last);

/** Appends the span's text, with a constant for each parameter. */
void relmq__sql_add_span(relmq__buf *out, const relmq__sql_tokens *s, relmq__sql_span span);
/** A copy of the name at `i` without its back quotes. NULL: out of memory. */
char *relmq__sql_unquoted(const relmq__sql_tokens *s, int i);
/** Appends the name at `i` as a text literal. */
void relmq__sql_add_name(relmq__buf *sql, const relmq__sql_tokens *s, int i);

#endif
