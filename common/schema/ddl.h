/* schema/ddl.h - reads the statements that define tables: tables.sql, the migrations, and the answers to SHOW CREATE
 * TABLE. Allocates nothing, and knows no session. */
#ifndef RELMQ_SCHEMA_DDL_H
#define RELMQ_SCHEMA_DDL_H

#include <stddef.h>

typedef struct relmq__ddl_text { /* borrowed from the statement; not ended by a NUL */
	const char *at;
	int len;
} relmq__ddl_text;

/** Takes the next token from `rest`: a word, a name without its quotes, a string, a comma or another sign, or a pair of
 *  parentheses with its contents. Empty at the end. */
relmq__ddl_text relmq__ddl_next(relmq__ddl_text *rest);
/** relmq__ddl_is() and relmq__ddl_same() compare without case. */
bool relmq__ddl_is(relmq__ddl_text text, const char *word);
bool relmq__ddl_same(relmq__ddl_text a, relmq__ddl_text b);
/** The token after `word`, or after `word =`; empty if there is none. Does not look inside parentheses. */
relmq__ddl_text relmq__ddl_after(relmq__ddl_text text, const char *word);
bool relmq__ddl_has(relmq__ddl_text text, const char *word);

typedef struct relmq__ddl_statement {
	enum {
		RELMQ__DDL_OTHER,
		RELMQ__DDL_TABLE,
		RELMQ__DDL_VIEW,
		RELMQ__DDL_ALTER,
		RELMQ__DDL_DEFAULT, /* ALTER COLUMN name SET DEFAULT value */
		RELMQ__DDL_COMMENT, /* ALTER TABLE name COMMENT='text' */
		RELMQ__DDL_ROWS
	} kind;
	relmq__ddl_text text, table;
	relmq__ddl_text body;    /* the list of elements, the view's SELECT, or the rows after VALUES */
	relmq__ddl_text options; /* of a table */
} relmq__ddl_statement;

relmq__ddl_statement relmq__ddl_statement_of(const char *sql, size_t len);
/** Takes the next statement from a script, in which ";\n" ends each. False at the end. */
bool relmq__ddl_next_statement(const char **script, relmq__ddl_statement *out);

typedef struct relmq__ddl_name {
	char text[65];
} relmq__ddl_name;

/** A name as a string, for an argument: relmq__ddl_name_of(statement.table).text. */
relmq__ddl_name relmq__ddl_name_of(relmq__ddl_text name);

typedef struct relmq__ddl_element {
	enum { RELMQ__DDL_COLUMN, RELMQ__DDL_KEY, RELMQ__DDL_CHECK } kind;
	relmq__ddl_text text, name;
	relmq__ddl_text type; /* of a column, with its size and sign; of a key, the list of its columns */
	relmq__ddl_text rest; /* what follows `type` */
	bool unique;
} relmq__ddl_element;

/** Takes the next column, key or check that a body defines or adds. False at the end. */
bool relmq__ddl_next_element(relmq__ddl_text *body, relmq__ddl_element *out);
/** Finds the element of `body` that has the kind and name of `like`. */
bool relmq__ddl_find(relmq__ddl_text body, const relmq__ddl_element *like, relmq__ddl_element *out);

#endif
