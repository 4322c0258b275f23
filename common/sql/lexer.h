/* sql/lexer.h - splits SQL text into words, quotes, comments and parameters, only as far as
 * needed to find the parameters. This file knows no grammar. */
#ifndef RELMQ_SQL_LEXER_H
#define RELMQ_SQL_LEXER_H

#include <stddef.h>

typedef enum relmq__sql_token_kind {
	RELMQ__SQL_END = 0,
	RELMQ__SQL_BLANK,  /* white space, a comment                                        */
	RELMQ__SQL_WORD,   /* keyword, name, variable, digits                               */
	RELMQ__SQL_QUOTED, /* '..' "..": backslash and doubled quote; `..`: doubled quote   */
	RELMQ__SQL_PARAM,  /* ":" and a name, without any path that follows */
	RELMQ__SQL_SYMBOL, /* one byte, or "::" or ":="                                     */
	RELMQ__SQL_OPEN    /* a quote or a comment that does not end: the rest of the text  */
} relmq__sql_token_kind;

typedef struct relmq__sql_token {
	relmq__sql_token_kind kind;
	const char *at; /* the next token is at `at + len` */
	size_t len;
} relmq__sql_token;

relmq__sql_token relmq__sql_next(const char *at, const char *end);

/** Whether `t` is this WORD, ignoring the case of ASCII letters. */
bool relmq__sql_is_word(relmq__sql_token t, const char *word);
/** Whether `t` is this one-byte SYMBOL. */
bool relmq__sql_is(relmq__sql_token t, char symbol);

#endif
