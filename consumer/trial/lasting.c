/* consumer/trial/lasting.c - finds out whether a statement may change something that no rollback restores. Knows no
 * grammar: a statement may reach whatever it names, and whatever their definitions name. */
#include <ctype.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/idset.h"
#include "consumer/trial/parts.h"
#include "sql/lexer.h"

#define NOT_THE_SERVERS " NOT IN ('mysql', 'sys', 'information_schema', 'performance_schema')"

enum { SCHEMA, NAME, TEXT };

static const char tables_sql[] =
    "SELECT TABLE_SCHEMA, TABLE_NAME, ENGINE FROM information_schema.TABLES WHERE TABLE_SCHEMA" NOT_THE_SERVERS
    " AND TABLE_TYPE <> 'SEQUENCE' AND ENGINE IN"
    " (SELECT ENGINE FROM information_schema.ENGINES WHERE TRANSACTIONS <> 'YES')";

/* A definition that the account may not read is NULL or empty. */
static const char *const definitions_sql[] = {
	"SELECT ROUTINE_SCHEMA, ROUTINE_NAME, ROUTINE_DEFINITION FROM information_schema.ROUTINES"
	" WHERE ROUTINE_SCHEMA" NOT_THE_SERVERS,
	"SELECT EVENT_OBJECT_SCHEMA, EVENT_OBJECT_TABLE, ACTION_STATEMENT FROM information_schema.TRIGGERS"
	" WHERE EVENT_OBJECT_SCHEMA" NOT_THE_SERVERS,
	"SELECT TABLE_SCHEMA, TABLE_NAME, VIEW_DEFINITION FROM information_schema.VIEWS"
	" WHERE TABLE_SCHEMA" NOT_THE_SERVERS,
};

enum { KINDS = sizeof(definitions_sql) / sizeof(definitions_sql[0]) };

typedef struct reach {
	relmq__idset names;
	bool anything; /* the statement may reach any table, by SQL that cannot be read */
	bool file;
	const char *server; /* how the statement may change the server itself; or NULL */
} reach;

/* Hashes a name, ignoring case and quotes. */
static uint64_t hash_of(const char *name, size_t len)
{
	uint64_t hash = 0;
	for (size_t i = 0; i < len; i++)
		if (name[i] != '`' && name[i] != '"')
			hash = hash * 1000003 + (uint64_t) tolower((unsigned char) name[i]);
	return hash;
}

static void add_name(reach *r, const char *name, size_t len)
{
	r->anything = !relmq__idset_add(&r->names, hash_of(name, len)) || r->anything;
}

/* The first token after `t` that is no blank. */
static relmq__sql_token after(relmq__sql_token t, const char *end)
{
	do
		t = relmq__sql_next(t.at + t.len, end);
	while (t.kind == RELMQ__SQL_BLANK);
	return t;
}

static bool is_global_scope(relmq__sql_token t)
{
	static const char *const scopes[] = { "GLOBAL", "PERSIST", "PERSIST_ONLY", "@@GLOBAL", "@@PERSIST",
		"@@PERSIST_ONLY" };
	for (size_t i = 0; i < sizeof(scopes) / sizeof(scopes[0]); i++)
		if (relmq__sql_is_word(t, scopes[i]))
			return true;
	return false;
}

/* Does the assignment of a global variable follow `t`? A column may be named like a scope, but then no second name
 * with an assignment follows it. */
static bool sets_global(relmq__sql_token t, const char *end)
{
	if (!relmq__sql_is_word(t, "SET") && !relmq__sql_is(t, ','))
		return false;

	relmq__sql_token scope = after(t, end);
	if (!is_global_scope(scope))
		return false;

	relmq__sql_token name = after(scope, end);
	if (*scope.at == '@') /* passes the dot of @@global.name */
		name = after(name, end);
	if (name.kind != RELMQ__SQL_WORD && name.kind != RELMQ__SQL_QUOTED)
		return false;
	if (relmq__sql_is_word(name, "TRANSACTION"))
		return true;

	relmq__sql_token next = after(name, end); /* =, := or the dot of a name in two parts */
	return next.kind == RELMQ__SQL_SYMBOL && strchr("=:.", *next.at) != NULL;
}

/* Does `t` begin a statement that takes its SQL from a value, and so may do anything? */
static bool builds_sql(relmq__sql_token t, const char *end)
{
	if (relmq__sql_is_word(t, "EXECUTE"))
		return relmq__sql_is_word(after(t, end), "IMMEDIATE");
	return relmq__sql_is_word(t, "PREPARE") && relmq__sql_is_word(after(after(t, end), end), "FROM");
}

static void add_names(reach *r, const char *sql)
{
	const char *end = sql + strlen(sql);
	relmq__sql_token before = { 0 };

	for (relmq__sql_token t = relmq__sql_next(sql, end); t.kind != RELMQ__SQL_END; t = after(t, end)) {
		if (t.kind == RELMQ__SQL_WORD || (t.kind == RELMQ__SQL_QUOTED && *t.at != '\''))
			add_name(r, t.at, t.len);
		r->anything = r->anything || relmq__sql_is_word(t, "EXECUTE") || t.kind == RELMQ__SQL_OPEN;
		r->file = r->file || relmq__sql_is_word(t, "OUTFILE") || relmq__sql_is_word(t, "DUMPFILE");

		bool kills = relmq__sql_is_word(t, "KILL") && !relmq__sql_is(before, '.');
		if (kills || sets_global(t, end))
			r->server = "may set a global variable or end a session";
		else if (builds_sql(t, end))
			r->server = "builds SQL at run time, and so may set a global variable or end a session";
		before = t;
	}
}

static bool is_named(const reach *r, MYSQL_ROW row)
{
	return relmq__idset_has(&r->names, hash_of(row[SCHEMA], strlen(row[SCHEMA]))) &&
	    relmq__idset_has(&r->names, hash_of(row[NAME], strlen(row[NAME])));
}

static void add_definitions(reach *r, MYSQL_RES *rows)
{
	mysql_data_seek(rows, 0);
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;) {
		if (!is_named(r, row))
			continue;
		if (row[TEXT] == NULL || row[TEXT][0] == '\0')
			r->anything = true;
		else
			add_names(r, row[TEXT]);
	}
}

static relmq_code follow(reach *r, relmq__db *db, relmq__error *err)
{
	MYSQL_RES *all[KINDS] = { 0 };
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; i < KINDS && code == RELMQ_OK; i++)
		code = relmq__db_askf(db, &all[i], err, "%s", definitions_sql[i]);

	for (size_t known = 0; code == RELMQ_OK && known < r->names.count;) {
		known = r->names.count;
		for (size_t i = 0; i < KINDS; i++)
			add_definitions(r, all[i]);
	}

	for (size_t i = 0; i < KINDS; i++)
		mysql_free_result(all[i]);
	return code;
}

static void name_table(const reach *r, MYSQL_RES *tables, bool by_name, relmq__buf *why)
{
	mysql_data_seek(tables, 0);
	for (MYSQL_ROW row; why->len == 0 && (row = mysql_fetch_row(tables)) != NULL;)
		if (!by_name || is_named(r, row))
			relmq__buf_addf(why, "%smay change %s.%s, a %s table",
			    by_name ? "" : "runs SQL that cannot be read, and so ", row[SCHEMA], row[NAME], row[TEXT]);
}

relmq_code relmq__trial_find_lasting(relmq__trial *t, const char *sql, relmq__buf *why, relmq__error *err)
{
	relmq__db *db = &t->db;
	reach r = { 0 };
	MYSQL_RES *tables = NULL;
	if (!relmq__idset_init(&r.names, 0))
		return relmq__fail_nomem(err);

	add_name(&r, db->settings->database, strlen(db->settings->database));
	add_names(&r, sql);
	relmq_code code = follow(&r, db, err);

	if (code == RELMQ_OK)
		code = relmq__db_askf(db, &tables, err, "%s", tables_sql);

	if (code == RELMQ_OK)
		name_table(&r, tables, true, why);
	if (code == RELMQ_OK && r.anything)
		name_table(&r, tables, false, why);
	if (r.file && why->len == 0)
		relmq__buf_adds(why, "may write a file");
	if (r.server != NULL && why->len == 0)
		relmq__buf_adds(why, r.server);

	mysql_free_result(tables);
	relmq__idset_free(&r.names);
	return why->failed ? relmq__fail_nomem(err) : code;
}
