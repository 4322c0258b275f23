/* consumer/handlers/sql/reach.c - works off a list of the routines and tables that code names. Each is looked up in
 * information_schema, and the code that is found there extends the list. */
#include "consumer/handlers/sql/reach.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/error.h"
#include "base/fit.h"
#include "db/literal.h"

enum { NAME_SIZE = 64 * 4 + 1, GIVEN_SIZE = 512, TARGETS_MAX = 5000 };

typedef enum target_kind { PROCEDURE, FUNCTION, TABLE } target_kind;

static const char *const kinds_of_code[] = {
	[PROCEDURE] = "procedure", [FUNCTION] = "function", [TABLE] = "a trigger of"
};

typedef struct target {
	target_kind kind;
	unsigned events;        /* for a table: how it is written */
	bool is_called;         /* as in relmq__sql_unit */
	char schema[NAME_SIZE]; /* "": the session's database */
	char name[NAME_SIZE];
	char given[GIVEN_SIZE]; /* for an INSERT: columns to which it gives values, as ",a,b,"; may lack some */
} target;

typedef struct search {
	relmq__sql_reach *reach;
	relmq__db *db;
	relmq__buf targets; /* each once, in the order of their finding */
	size_t statement;   /* the one that is being followed */
	const char *schema; /* of the code that is being read, for its names without a database */
	bool is_called;     /* that code is a statement of the handler, or a procedure that it calls */
	bool catches;       /* that code declares an error handler, which may hide a duplicate key */
	relmq_code code;
	relmq__error *err;
} search;

/* --- reading code ----------------------------------------------------------------------------- */

static void copy_name(search *s, char out[NAME_SIZE], const relmq__sql_tokens *tokens, int i)
{
	char *name = relmq__sql_unquoted(tokens, i);
	s->targets.failed |= name == NULL;
	(void) relmq__fit_text(out, NAME_SIZE, "%s", name != NULL ? name : "");
	free(name);
}

/* Lists the columns that an INSERT names in the brackets at `open`. With a NULL or DEFAULT among its values, the server
 * may still choose the id, so none is listed. */
static void list_given_columns(search *s, char out[GIVEN_SIZE], const relmq__sql_tokens *tokens, int open)
{
	if (!relmq__sql_among(tokens, open, "(") || relmq__sql_among(tokens, open + 1, "SELECT WITH ("))
		return;
	for (int i = open; i <= tokens->count && !relmq__sql_among(tokens, i, "DUPLICATE"); i++)
		if (relmq__sql_among(tokens, i, "NULL DEFAULT") && relmq__sql_among(tokens, i - 1, "( , SELECT"))
			return;

	out[0] = ',';
	for (int i = open + 1; i < tokens->count && relmq__sql_among(tokens, i - 1, "( ,"); i += 2) {
		char column[NAME_SIZE];
		size_t len = strlen(out);
		copy_name(s, column, tokens, i);
		(void) relmq__fit_text(out + len, GIVEN_SIZE - len, "%s,", column);
	}
}

static void add_target(
    search *s, target_kind kind, unsigned events, const relmq__sql_tokens *tokens, relmq__sql_span name)
{
	relmq__sql_token last = relmq__sql_at(tokens, name.last).token;
	if (last.kind != RELMQ__SQL_WORD && last.kind != RELMQ__SQL_QUOTED)
		return;

	target t = { .kind = kind, .events = events, .is_called = kind == PROCEDURE && s->is_called };
	copy_name(s, t.name, tokens, name.last);
	if (name.first < name.last)
		copy_name(s, t.schema, tokens, name.first);
	else
		(void) snprintf(t.schema, sizeof(t.schema), "%s", s->schema);

	if ((events & RELMQ__SQL_INSERTS) != 0)
		list_given_columns(s, t.given, tokens, name.last + 1);

	const target *all = (const void *) s->targets.data;
	size_t count = s->targets.len / sizeof(t);
	for (size_t i = 0; i < count; i++) {
		bool is_same_use = all[i].kind == kind && all[i].events == events && all[i].is_called == t.is_called &&
		    strcmp(all[i].given, t.given) == 0;
		if (is_same_use && strcmp(all[i].name, t.name) == 0 && strcmp(all[i].schema, t.schema) == 0)
			return;
	}

	if (count < TARGETS_MAX)
		relmq__buf_add(&s->targets, &t, sizeof(t));
	else
		s->reach->has_hidden_code = true;
}

static void add_table(void *arg, const relmq__sql_tokens *tokens, relmq__sql_span table, unsigned events)
{
	search *s = arg;
	if (s->catches && (events & RELMQ__SQL_INSERTS) != 0)
		events |= RELMQ__SQL_SKIPS;
	add_target(s, TABLE, events, tokens, table);
}

/* Any name before a "(" may be a stored function, unless it is known to be something else. */
static void add_routines(search *s, const relmq__sql_tokens *tokens)
{
	for (int i = 1; i <= tokens->count; i++) {
		if (relmq__sql_among(tokens, i, "CALL"))
			add_target(s, PROCEDURE, 0, tokens, relmq__sql_name(tokens, i + 1));
		if (!relmq__sql_is_unknown_call(tokens, i))
			continue;

		relmq__sql_span name = { relmq__sql_among(tokens, i - 1, ".") ? i - 2 : i, i };
		if (!relmq__sql_among(tokens, name.first - 1, "CALL INTO"))
			add_target(s, FUNCTION, 0, tokens, name);
	}
}

/* Splits the text from `at` to `end` into tokens. On success the caller frees *copy and tokens->nodes. */
static bool read_tokens(search *s, const char *at, const char *end, char **copy, relmq__sql_tokens *tokens)
{
	*copy = strndup(at, (size_t) (end - at));
	if (*copy != NULL && relmq__sql_tokens_read(tokens, &(relmq__sql_template){ .sql = *copy }))
		return true;

	free(*copy);
	s->targets.failed = true;
	return false;
}

static void read_statement(search *s, const char *at, const char *end)
{
	char *copy;
	relmq__sql_tokens tokens;
	if (!read_tokens(s, at, end, &copy, &tokens))
		return;

	add_routines(s, &tokens);
	relmq__sql_writes_find(&tokens, add_table, s);
	free(tokens.nodes);
	free(copy);
}

static relmq__sql_token next_token(relmq__sql_token t, const char *end)
{
	do
		t = relmq__sql_next(t.at + t.len, end);
	while (t.kind == RELMQ__SQL_BLANK);
	return t;
}

/* Whether the code has PREPARE or EXECUTE IMMEDIATE, which run a string. */
static bool runs_strings(const char *code)
{
	const char *end = code + strlen(code);
	relmq__sql_token t = { RELMQ__SQL_BLANK, code, 0 };

	while ((t = next_token(t, end)).kind != RELMQ__SQL_END) {
		if (relmq__sql_is_word(t, "PREPARE"))
			return true;
		if (relmq__sql_is_word(t, "EXECUTE") && relmq__sql_is_word(next_token(t, end), "IMMEDIATE"))
			return true;
	}
	return false;
}

/* With `reads_strings`, each string counts as code too. */
static void read_code(search *s, const char *at, const char *end, bool reads_strings)
{
	for (relmq__sql_token t = relmq__sql_next(at, end);; t = relmq__sql_next(t.at + t.len, end)) {
		if (reads_strings && t.kind == RELMQ__SQL_QUOTED && *t.at != '`')
			read_code(s, t.at + 1, t.at + t.len - 1, false);

		if (t.kind == RELMQ__SQL_END || relmq__sql_is(t, ';')) {
			read_statement(s, at, t.at);
			at = t.at + t.len;
		}
		if (t.kind == RELMQ__SQL_END)
			return;
	}
}

/* `text` is NULL if the account may not read it. */
static void add_unit(search *s, const target *origin, const char *text)
{
	relmq__sql_reach *r = s->reach;
	if (text == NULL) {
		r->has_hidden_code = true;
		return;
	}
	if (!relmq__array_make_room(&r->units, r->count, &r->capacity, sizeof(*r->units))) {
		s->targets.failed = true;
		return;
	}

	relmq__sql_unit *u = &r->units[r->count++];
	*u = (relmq__sql_unit){ .text = strdup(text), .statement = s->statement, .runs_strings = runs_strings(text) };
	if (origin != NULL) {
		u->name = strdup(origin->name);
		u->kind = kinds_of_code[origin->kind];
		u->is_called = origin->is_called;
	}
	s->targets.failed |= u->text == NULL || (origin != NULL && u->name == NULL);

	s->schema = origin != NULL ? origin->schema : "";
	s->is_called = origin == NULL || origin->is_called;
	s->catches = origin != NULL && strcasestr(text, "HANDLER") != NULL;
	read_code(s, text, text + strlen(text), u->runs_strings);
}

/* --- looking names up ------------------------------------------------------------------------- */

/* Runs and frees `sql`. NULL: the server has refused the query, or s->code has a failure. */
static MYSQL_RES *ask(search *s, relmq__buf *sql)
{
	relmq__error why = {};
	MYSQL_RES *rows = NULL;
	relmq_code code = s->code == RELMQ_OK ? relmq__db_ask(s->db, sql, &rows, &why) : RELMQ_OK;
	relmq__buf_free(sql);

	if (code != RELMQ_OK && (code != RELMQ_EDB || s->db->class != RELMQ__DB_PERMANENT)) {
		s->code = code;
		if (s->err != NULL)
			*s->err = why;
	}
	return rows;
}

/* Runs `select` for the rows whose columns `schema` and `name` name the target. NULL: a failure, or the server has
 * refused the query, which hides the code. Without the "=", MariaDB would read every database's folder. */
static MYSQL_RES *look_up(search *s, const char *select, const char *schema, const char *name, const target *t)
{
	relmq__buf sql = { 0 };

	relmq__buf_addf(&sql, "%s WHERE %s = ", select, schema);
	if (t->schema[0] != '\0')
		relmq__sql_addf(&sql, "%s:text", t->schema);
	else
		relmq__buf_adds(&sql, "DATABASE()");
	if (t->kind == TABLE)
		relmq__sql_addf(&sql, " AND %s = %s:text", name, t->name);
	else
		relmq__sql_addf(&sql, " AND LOWER(%s) = LOWER(%s:text) AND ROUTINE_TYPE = %s:text", name, t->name,
		    t->kind == PROCEDURE ? "PROCEDURE" : "FUNCTION");

	MYSQL_RES *rows = ask(s, &sql);
	if (rows == NULL)
		s->reach->has_hidden_code = true;
	return rows;
}

static MYSQL_ROW next_row(MYSQL_RES *rows)
{
	return rows != NULL ? mysql_fetch_row(rows) : NULL;
}

/* Finds the code in a CREATE statement, or returns NULL. It begins with the same token as `listed`, behind a routine's
 * parameters or a trigger's FOR EACH ROW. */
static const char *find_body(const char *create, target_kind kind, const char *listed)
{
	const char *end = create + strlen(create);
	relmq__sql_token first = next_token((relmq__sql_token){ RELMQ__SQL_BLANK, listed, 0 }, listed + strlen(listed));
	relmq__sql_token t = { RELMQ__SQL_BLANK, create, 0 };
	bool is_behind_head = false;
	int depth = 0;

	while ((t = next_token(t, end)).kind != RELMQ__SQL_END) {
		if (is_behind_head && t.len == first.len && memcmp(t.at, first.at, t.len) == 0)
			return t.at;

		depth += relmq__sql_is(t, '(') - relmq__sql_is(t, ')');
		if (kind == TABLE ? relmq__sql_is_word(t, "EACH") : relmq__sql_is(t, ')') && depth == 0)
			is_behind_head = true;
	}
	return NULL;
}

/* Adds the routine or trigger `name`. information_schema lists its strings without their escapes, as '\' and on MySQL
 * as 'can't', so that code and strings would swap places. Only SHOW CREATE has the true text. */
static void add_stored_code(search *s, const target *t, const char *schema, const char *name, const char *listed)
{
	enum { SQL_MODE = 1, CREATE_STATEMENT };
	static const char *const kinds[] = { [PROCEDURE] = "PROCEDURE", [FUNCTION] = "FUNCTION", [TABLE] = "TRIGGER" };
	if (listed == NULL || strpbrk(listed, s->db->is_mariadb ? "\\" : "'\"") == NULL) {
		add_unit(s, t, listed);
		return;
	}

	relmq__buf sql = { 0 };
	relmq__sql_addf(&sql, "SHOW CREATE %s %s:name.%s:name", kinds[t->kind], schema, name);
	MYSQL_RES *rows = ask(s, &sql);
	MYSQL_ROW row = next_row(rows);
	char *create = row != NULL ? row[CREATE_STATEMENT] : NULL;

	/* relmq's lexer takes each backslash for an escape. */
	if (create != NULL && strstr(row[SQL_MODE], "NO_BACKSLASH_ESCAPES") != NULL)
		for (char *at = strchr(create, '\\'); at != NULL; at = strchr(at, '\\'))
			*at = '/';

	add_unit(s, t, create != NULL ? find_body(create, t->kind, listed) : NULL);
	mysql_free_result(rows);
}

/* A procedure on which the account has no right has no row. A function without a row is taken for a built-in one. */
static void follow_routine(search *s, const target *t)
{
	enum { SCHEMA, TEXT };
	MYSQL_RES *rows = look_up(s, "SELECT ROUTINE_SCHEMA, ROUTINE_DEFINITION FROM information_schema.ROUTINES",
	    "ROUTINE_SCHEMA", "ROUTINE_NAME", t);
	MYSQL_ROW row = next_row(rows);

	if (row != NULL)
		add_stored_code(s, t, row[SCHEMA], t->name, row[TEXT]);
	else if (t->kind == PROCEDURE)
		add_unit(s, t, NULL);
	mysql_free_result(rows);
}

static void follow_view(search *s, const target *t)
{
	MYSQL_RES *rows =
	    look_up(s, "SELECT VIEW_DEFINITION FROM information_schema.VIEWS", "TABLE_SCHEMA", "TABLE_NAME", t);
	MYSQL_ROW row = next_row(rows);
	char *copy;
	relmq__sql_tokens tokens;

	s->schema = t->schema;
	s->catches = false;
	if (row == NULL || row[0] == NULL || row[0][0] == '\0') {
		s->reach->has_hidden_code = true; /* the tables behind the view may have triggers */
	} else if (read_tokens(s, row[0], row[0] + strlen(row[0]), &copy, &tokens)) {
		relmq__sql_writes_of_view(&tokens, t->events, add_table, s);
		free(tokens.nodes);
		free(copy);
	}
	mysql_free_result(rows);
}

static unsigned event_of(const char *name)
{
	if (strcmp(name, "INSERT") == 0)
		return RELMQ__SQL_INSERTS;
	if (strcmp(name, "UPDATE") == 0)
		return RELMQ__SQL_UPDATES;
	return strcmp(name, "DELETE") == 0 ? RELMQ__SQL_DELETES : ~0U; /* one trigger for several events */
}

static void follow_triggers(search *s, const target *t)
{
	enum { EVENT, SCHEMA, NAME, TEXT };
	MYSQL_RES *rows = look_up(s,
	    "SELECT EVENT_MANIPULATION, TRIGGER_SCHEMA, TRIGGER_NAME, ACTION_STATEMENT FROM information_schema.TRIGGERS",
	    "EVENT_OBJECT_SCHEMA", "EVENT_OBJECT_TABLE", t);

	for (MYSQL_ROW row; (row = next_row(rows)) != NULL;)
		if ((event_of(row[EVENT]) & t->events) != 0)
			add_stored_code(s, t, row[SCHEMA], row[NAME], row[TEXT]);
	mysql_free_result(rows);
}

/* Extends reach->ask_ids by the table's AUTO_INCREMENT column, if the account may read it, and the statement lets the
 * server fill it. A BIGINT is left out: no table counts that far, so it is not worth a query for each message. */
static void watch_ids(search *s, const target *t)
{
	enum { SCHEMA, COLUMN, HIGHEST };
	MYSQL_RES *rows = look_up(s,
	    "SELECT TABLE_SCHEMA, COLUMN_NAME, IF(LOCATE('auto_increment', EXTRA) AND LOCATE('select', PRIVILEGES),"
	    " ELT(FIELD(DATA_TYPE, 'tinyint', 'smallint', 'mediumint', 'int'), 255, 65535, 16777215, 4294967295)"
	    " DIV IF(LOCATE('unsigned', COLUMN_TYPE), 1, 2), NULL) FROM information_schema.COLUMNS",
	    "TABLE_SCHEMA", "TABLE_NAME", t);

	for (MYSQL_ROW row; (row = next_row(rows)) != NULL;) {
		char among_given[NAME_SIZE + 2];
		(void) relmq__fit_text(among_given, sizeof(among_given), ",%s,", row[COLUMN]);
		if (row[HIGHEST] == NULL || strcasestr(t->given, among_given) != NULL)
			continue;

		relmq__buf *sql = &s->reach->ask_ids;
		relmq__sql_addf(sql, "%sSELECT CONCAT(%s:text, '.', %s:text) FROM %s:name.%s:name WHERE %s:name = %s",
		    sql->len > 0 ? " UNION ALL " : "", t->name, row[COLUMN], row[SCHEMA], t->name, row[COLUMN],
		    row[HIGHEST]);
		s->targets.failed |= sql->failed;
	}
	mysql_free_result(rows);
}

/* A temporary table is left out, because it ends with the session's reset. */
static void follow_table(search *s, const target *t)
{
	enum { SCHEMA, TYPE, ENGINE, LACKS_TRANSACTIONS };
	MYSQL_RES *rows = look_up(s,
	    "SELECT TABLE_SCHEMA, TABLE_TYPE, ENGINE, TABLE_TYPE <> 'TEMPORARY' AND ENGINE IN"
	    " (SELECT e.ENGINE FROM information_schema.ENGINES e WHERE e.TRANSACTIONS <> 'YES')"
	    " FROM information_schema.TABLES",
	    "TABLE_SCHEMA", "TABLE_NAME", t);
	MYSQL_ROW row = next_row(rows);

	bool is_lasting = row != NULL && row[LACKS_TRANSACTIONS] != NULL && row[LACKS_TRANSACTIONS][0] == '1';
	if (is_lasting && s->reach->lasting.text[0] == '\0') {
		(void) relmq__fit_text(s->reach->lasting.text, sizeof(s->reach->lasting.text), "%s.%s, a %s table",
		    row[SCHEMA], t->name, row[ENGINE]);
		s->reach->lasting.statement = s->statement;
	}

	bool takes_duplicates = (t->events & RELMQ__SQL_INSERTS) != 0 && t->events != RELMQ__SQL_INSERTS;
	if (takes_duplicates && !s->db->is_mariadb)
		watch_ids(s, t);

	if (row != NULL && strcmp(row[TYPE], "VIEW") == 0)
		follow_view(s, t);
	else if (row != NULL)
		follow_triggers(s, t);
	mysql_free_result(rows);
}

relmq_code relmq__sql_reach_find(
    relmq__sql_reach *reach, relmq__db *db, const relmq__sql_statement *all, size_t count, relmq__error *err)
{
	search s = { .reach = reach, .db = db, .err = err };

	for (size_t at = 0; s.statement < count; s.statement++) {
		add_unit(&s, NULL, all[s.statement].text.sql);

		for (; at < s.targets.len && !s.targets.failed; at += sizeof(target)) {
			target t; /* a copy, because the list grows */
			memcpy(&t, s.targets.data + at, sizeof(t));
			if (t.kind == TABLE)
				follow_table(&s, &t);
			else
				follow_routine(&s, &t);
		}
	}

	if (s.code == RELMQ_OK && s.targets.failed)
		s.code = relmq__fail_nomem(err);
	relmq__buf_free(&s.targets);
	return s.code;
}

void relmq__sql_reach_free(relmq__sql_reach *reach)
{
	for (size_t i = 0; i < reach->count; i++) {
		free(reach->units[i].name);
		free(reach->units[i].text);
	}
	free(reach->units);
	relmq__buf_free(&reach->ask_ids);
}
