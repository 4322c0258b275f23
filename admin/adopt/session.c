/* admin/adopt/session.c - texts that need no freeing, and statements and output that stop at the first failure. */
#include "admin/adopt/session.h"

#include <poll.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/shell.h"
#include "base/cell.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/hash.h"
#include "base/minmax.h"

typedef struct kept {
	struct kept *next;
	char text[];
} kept;

bool relmq__adopt_ok(const relmq__adoption *a)
{
	return a->err.code == RELMQ_OK;
}

void relmq__adopt_refuse(relmq__adoption *a, const char *fmt, ...)
{
	relmq__buf why = { 0 };
	RELMQ__SQL_ADD_ARGUMENTS(&why, fmt);
	const char *text = relmq__adopt_keep(a, &why);
	if (relmq__adopt_ok(a)) {
		a->refusal = text;
		(void) relmq__fail(&a->err, RELMQ_ECONFIG, 0, "%s", text);
	}
}

bool relmq__adopt_ignore_error(relmq__adoption *a, int number)
{
	if (a->err.code != RELMQ_EDB || a->err.native != number)
		return false;
	a->err = (relmq__error){};
	return true;
}

const char *relmq__adopt_keep(relmq__adoption *a, relmq__buf *b)
{
	kept *k = b->failed ? NULL : malloc(sizeof(*k) + b->len + 1);
	if (k != NULL) {
		memcpy(k->text, relmq__buf_text(b), b->len + 1);
		k->next = a->texts;
		a->texts = k;
	} else if (relmq__adopt_ok(a)) {
		(void) relmq__fail_nomem(&a->err);
	}

	relmq__buf_free(b);
	return k != NULL ? k->text : "";
}

const char *relmq__adopt_text(relmq__adoption *a, const char *fmt, ...)
{
	relmq__buf b = { 0 };
	RELMQ__SQL_ADD_ARGUMENTS(&b, fmt);
	return relmq__adopt_keep(a, &b);
}

const char *relmq__adopt_literal(relmq__adoption *a, const char *text)
{
	relmq__buf b = { 0 };
	if (text[strspn(text, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_-./: ")] == '\0')
		return relmq__adopt_text(a, "%s:text", text);
	relmq__sql_text(&b, text, strlen(text));
	return relmq__adopt_keep(a, &b);
}

const char *relmq__adopt_word(relmq__adoption *a, const char *text)
{
	relmq__buf b = { 0 };
	relmq__shell_word(&b, text, strlen(text));
	return relmq__adopt_keep(a, &b);
}

/* No literal in the SQL holds a backtick, so each backtick opens or closes a quoted name, inside which nothing is
 * replaced. */
const char *relmq__adopt_command(relmq__adoption *a)
{
	relmq__buf b = { 0 };
	relmq__buf_adds(&b, "relmq adopt ");
	relmq__shell_word(&b, a->args->operands[0], strlen(a->args->operands[0]));

	for (const relmq__option *known = a->args->command->options; known->name != NULL; known++) {
		for (const relmq__arg *o = a->args->options; o < a->args->options + a->args->option_count; o++) {
			if (strcmp(o->name, known->name) != 0 || strcmp(o->name, "--yes") == 0 ||
			    strcmp(o->name, "--print") == 0)
				continue;
			relmq__buf_addf(&b, " %s%s", o->name, known->value != NULL ? " " : "");
			if (known->value != NULL)
				relmq__shell_word(&b, o->text, strlen(o->text));
		}
	}

	return relmq__adopt_keep(a, &b);
}

const char *relmq__adopt_alias(relmq__adoption *a, const char *sql, const char *alias)
{
	relmq__buf b = { 0 };
	for (bool quoted = false; *sql != '\0'; sql++) {
		if (!quoted && strncmp(sql, "NEW.`", 5) == 0) {
			relmq__buf_adds(&b, alias);
			sql += 3;
		}
		quoted = quoted != (*sql == '`');
		relmq__buf_add(&b, sql, 1);
	}
	return relmq__adopt_keep(a, &b);
}

const char *relmq__adopt_digest(relmq__adoption *a, const char *text)
{
	unsigned char digest[RELMQ__DIGEST_SIZE];
	relmq__buf b = { .failed = !relmq__digest(digest, &(relmq__part){ text, strlen(text) }, 1) };
	relmq__buf_add_hex(&b, digest, 8);
	return relmq__adopt_keep(a, &b);
}

void relmq__adopt_say(relmq__adoption *a, const char *fmt, ...)
{
	relmq__buf line = { 0 };
	RELMQ__SQL_ADD_ARGUMENTS(&line, fmt);
	const char *text = relmq__adopt_keep(a, &line);
	if (!relmq__adopt_ok(a))
		return;
	relmq__cell_put(stdout, "", text, "\n");
	(void) fflush(stdout);
}

void relmq__adopt_run(relmq__adoption *a, const char *fmt, ...)
{
	relmq__buf sql = { 0 };
	RELMQ__SQL_ADD_ARGUMENTS(&sql, fmt);
	if (relmq__adopt_ok(a))
		a->err.code = relmq__db_run(&a->db, &sql, &a->changed_rows, &a->err);
	relmq__buf_free(&sql);
}

/* Frees `sql`. */
static MYSQL_RES *ask(relmq__adoption *a, relmq__buf *sql)
{
	MYSQL_RES *res = NULL;
	if (relmq__adopt_ok(a))
		a->err.code = relmq__db_ask(&a->db, sql, &res, &a->err);
	relmq__buf_free(sql);
	return res;
}

MYSQL_RES *relmq__adopt_ask(relmq__adoption *a, const char *fmt, ...)
{
	relmq__buf sql = { 0 };
	RELMQ__SQL_ADD_ARGUMENTS(&sql, fmt);
	return ask(a, &sql);
}

MYSQL_ROW relmq__adopt_row(MYSQL_RES *res)
{
	return res != NULL ? mysql_fetch_row(res) : NULL;
}

int64_t relmq__adopt_number(relmq__adoption *a, const char *fmt, ...)
{
	int64_t number = 0;
	relmq__buf sql = { 0 };
	RELMQ__SQL_ADD_ARGUMENTS(&sql, fmt);
	if (relmq__adopt_ok(a))
		a->err.code = relmq__db_number(&a->db, 0, &number, &a->err, "%s", relmq__buf_text(&sql));
	relmq__buf_free(&sql);
	return number;
}

const char *relmq__adopt_value(relmq__adoption *a, const char *fmt, ...)
{
	relmq__buf sql = { 0 };
	RELMQ__SQL_ADD_ARGUMENTS(&sql, fmt);
	MYSQL_RES *res = ask(a, &sql);
	MYSQL_ROW row = relmq__adopt_row(res);
	const char *text = relmq__adopt_text(a, "%s", row != NULL && row[0] != NULL ? row[0] : "");
	mysql_free_result(res);
	return text;
}

int64_t relmq__adopt_count(relmq__adoption *a, const char *condition)
{
	return relmq__adopt_number(a, "SELECT COUNT(*) FROM %s AS NEW WHERE %s", a->table, condition);
}

bool relmq__adopt_has_row(relmq__adoption *a, const char *condition)
{
	return relmq__adopt_number(a, "SELECT 1 FROM %s AS NEW WHERE %s LIMIT 1", a->table, condition);
}

/* Only the ids are sorted: MySQL fails when a payload does not fit its sort buffer. The LIMIT makes the server keep
 * their order. */
const char *relmq__adopt_in_order(relmq__adoption *a, const char *condition, const char *order, long long limit)
{
	const char *ids = relmq__adopt_text(a, "SELECT %s AS id FROM %s AS ids WHERE %s ORDER BY %s LIMIT %lld",
	    a->row_id->sql, a->table, condition, order, limit);
	return relmq__adopt_text(a, "(%s) j\n  STRAIGHT_JOIN %s AS NEW FORCE INDEX (%s) ON %s = j.id",
	    relmq__adopt_alias(a, ids, "ids"), a->table, a->row_id->index, a->row_id->sql);
}

int64_t relmq__adopt_count_if_allowed(relmq__adoption *a, const char *from)
{
	if (!relmq__adopt_ok(a))
		return 0;
	int64_t count = relmq__adopt_number(a, "SELECT COUNT(*) %s", from);
	(void) relmq__adopt_ignore_error(a, ER_NO_SUCH_TABLE);
	(void) relmq__adopt_ignore_error(a, ER_TABLEACCESS_DENIED_ERROR);
	return count;
}

void relmq__adopt_pause(int64_t began_ms)
{
	enum { LOOK_MS = 200 };
	(void) poll(NULL, 0, LOOK_MS + (int) relmq__min(relmq__now_ms() - began_ms, RELMQ__ADOPT_WAIT_MS));
}

void relmq__adopt_close(relmq__adoption *a)
{
	relmq__db_close(&a->db);
	free(a->columns);
	for (kept *k = a->texts, *next; k != NULL; k = next) {
		next = k->next;
		free(k);
	}
}
