/* admin/adopt/expression.c - makes the SQL of --map and --set usable wherever a column is: in triggers, in the takeover
 * and in a relay's statements. */
#include "admin/adopt/expression.h"

#include <string.h>

#include "admin/adopt/session.h"
#include "admin/adopt/table.h"
#include "sql/lexer.h"

enum { BINARY_CHARSET = 63, COMMAND_MAX = 2000 /* bytes of a command that status and alerts show whole */ };

/* Returns the text in parentheses, with NEW.`name` for each column, because a trigger knows no bare names. Refuses what
 * would mean something else in another session or statement. relmq__adopt_alias() needs literals without backticks. */
static const char *with_row_name(relmq__adoption *a, const char *name, const char *text)
{
	relmq__buf sql = { 0 };
	const char *end = text + strlen(text);
	int depth = 0;
	bool ok = true;

	for (relmq__sql_token t; (t = relmq__sql_next(text, end)).kind != RELMQ__SQL_END; text += t.len) {
		bool quoted = t.kind == RELMQ__SQL_QUOTED && *text == '`';
		const relmq__old_column *c = quoted || (t.kind == RELMQ__SQL_WORD && text[t.len] != '(')
		    ? relmq__adopt_column(a, relmq__adopt_text(a, "%.*s", (int) t.len - 2 * quoted, text + quoted))
		    : NULL;
		const char *piece = t.kind == RELMQ__SQL_BLANK ? " " : relmq__adopt_text(a, "%.*s", (int) t.len, text);

		depth += relmq__sql_is(t, '(') - relmq__sql_is(t, ')');
		bool foreign = strchr(piece, '`') != NULL || strncasecmp(text, "DEFAULT(", 8) == 0 ||
		    relmq__sql_is_word(t, "SELECT") || relmq__sql_is_word(t, "TABLE") || strncmp(text, "||", 2) == 0;
		ok = ok && depth >= 0 && t.kind != RELMQ__SQL_OPEN && *text != '@' && (c != NULL || !foreign);
		relmq__buf_adds(&sql, c != NULL ? c->sql : piece);
	}

	if (!ok || depth != 0)
		relmq__adopt_refuse(a, "%s: write one expression, without subquery, @, ||, DEFAULT() or stray `", name);
	return relmq__adopt_text(a, "(%s)", relmq__adopt_keep(a, &sql));
}

/* Selects from the table, and makes an error a refusal. MariaDB only warns of invalid JSON in a SELECT, but fails the
 * INSERT that copies the row. */
static MYSQL_RES *ask(relmq__adoption *a, const char *what, const char *value, const char *rows)
{
	MYSQL_RES *res = relmq__adopt_ask(a, "SELECT %s FROM %s AS NEW WHERE %s", value, a->table, rows);
	MYSQL_RES *warnings = relmq__adopt_ask(a, "SHOW WARNINGS");
	MYSQL_ROW warning = relmq__adopt_row(warnings);

	if (warning != NULL)
		relmq__adopt_refuse(a, "%s: %s", what, warning[2]);
	else if (!relmq__adopt_ok(a) && a->refusal == NULL)
		a->refusal = relmq__adopt_text(a, "%s: %s", what, a->err.text);
	mysql_free_result(warnings);
	return res;
}

/* The server calls a TIMESTAMP plus an interval a DATETIME, but it is in relmq's time zone, not the application's. */
static bool is_utc(const relmq__adoption *a, const char *sql)
{
	bool utc = strcasestr(sql, "FROM_UNIXTIME") != NULL, local = false;
	for (const relmq__old_column *c = a->columns; c < a->columns + a->column_count; c++)
		if (c->time && strstr(sql, c->sql) != NULL)
			*(strncmp(c->type, "datetime", 8) == 0 ? &local : &utc) = true;
	return utc && !local;
}

void relmq__adopt_expression(relmq__adoption *a, const char *name, const char *text, relmq__old_column *c)
{
	const char *sql = with_row_name(a, name, text);
	*c = (relmq__old_column){ .name = text, .type = "", .charset = "", .constraints = "", .sql = sql, .text = sql };
	a->expressions = relmq__adopt_text(a, "%s, CRC32(%s)", a->expressions, sql);

	/* The WHERE makes the server refuse a function of several rows, such as MAX(). */
	MYSQL_RES *res = ask(a, name, sql, relmq__adopt_text(a, "%s IS NULL LIMIT 0", sql));
	const MYSQL_FIELD *f = res != NULL ? mysql_fetch_fields(res) : NULL;
	if (f != NULL) {
		c->time = f->type == MYSQL_TYPE_DATETIME || f->type == MYSQL_TYPE_TIMESTAMP;
		c->number = !c->time && IS_NUM(f->type);
		c->binary = f->charsetnr == BINARY_CHARSET && f->type >= MYSQL_TYPE_TINY_BLOB;
		c->type = relmq__adopt_text(
		    a, "%s(%u)", f->type == MYSQL_TYPE_DATETIME && !is_utc(a, sql) ? "datetime" : "", f->decimals);
		c->charset = c->time || c->number || c->binary ? "" : "utf8mb4";
		c->text = c->binary ? sql : relmq__adopt_text(a, "CONVERT(%s USING utf8mb4)", sql);
	}
	mysql_free_result(res);
}

/* The trigger `mark` runs before the row has its AUTO_INCREMENT value, and before `send` reads the row. */
static bool trigger_misreads(const relmq__adoption *a, const relmq__old_column *c)
{
	const char *sql;
	if (c->counts_up)
		sql = a->sets;
	else if (c->sent_value != NULL)
		sql = a->values;
	else
		return false;
	return strstr(sql, c->sql) != NULL || strstr(a->is_ours, c->sql) != NULL;
}

void relmq__adopt_try_expressions(relmq__adoption *a)
{
	for (const relmq__old_column *c = a->columns; a->marks_new && c < a->columns + a->column_count; c++)
		if (!a->reads && trigger_misreads(a, c))
			relmq__adopt_refuse(a, "a trigger would read a wrong %s: use `--by reading`", c->name);

	if (strlen(relmq__adopt_command(a)) > COMMAND_MAX)
		relmq__adopt_refuse(a, "the options are too long: move an expression into a generated column");

	/* A row on which an expression fails would stop a takeover half-way, while new messages wait. */
	const char *all = relmq__adopt_text(a, "MAX(CONCAT_WS(''%s))", a->expressions), *id = a->row_id->sql;
	mysql_free_result(ask(a, "an expression fails on an unsent row", all, a->unsent));
	if (a->reads || relmq__adopt_has_triggers(a))
		return;

	/* Often no row is unsent, so the last row stands for the next INSERT. A trigger runs in the table's database. */
	relmq__adopt_run(a, "USE %s", a->schema);
	mysql_free_result(ask(a, "an expression fails on the last row, and would fail INSERTs", all,
	    relmq__adopt_text(a, "%s = (SELECT MAX(%s) FROM %s AS NEW)", id, id, a->table)));
	relmq__adopt_run(a, "USE %s:name", a->db.settings->database);
}
