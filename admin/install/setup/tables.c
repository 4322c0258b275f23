/* admin/install/setup/tables.c - runs a migration, or writes it down for somebody else to run.
 *
 * The script must pass through any tool. So it sets no variable of the session, has no condition, and a semicolon at
 * the end of a line ends each statement. What a migration decides while it runs is decided here, while printing. */
#include "admin/install/setup/tables.h"

#include <stdio.h>
#include <string.h>

#include <relmq/version.h>

#include "base/error.h"
#include "outbox/indexes.h"
#include "program/program.h"
#include "schema/create.h"
#include "schema/fix.h"

/* Prints the line whole, without relmq__program_fail(): it may end with an SQL statement, which must not be cut. */
static void print_note(bool fixed, const char *line)
{
	(void) fflush(stdout);
	(void) fprintf(fixed ? stdout : stderr, "%s: %s\n", fixed ? "schema" : "relmq: migrate", line);
}

static void print_spans(const char *before, const relmq__migrated *m)
{
	if (m->versions.from != m->versions.to)
		(void) printf("%sschema: version %d -> %d\n", before, m->versions.from, m->versions.to);
	else if (m->additions.from != m->additions.to)
		(void) printf("%sschema: already at %d, additions %d -> %d\n", before, m->versions.to,
		    m->additions.from, m->additions.to);
	else
		(void) printf("schema: already at %d\n", m->versions.to);
}

relmq_code relmq__tables_migrate(
    relmq__db *db, const relmq__settings *s, int target, relmq__index_choice choice, relmq__error *err)
{
	relmq__migrated done;
	relmq_code code = relmq__migrate_with_indexes(db, s, target, choice, print_note, &done, err);
	if (code == RELMQ_OK)
		print_spans("", &done);
	return code;
}

static bool changes(const relmq__index_plan *plan)
{
	return plan->is_rebuilt || plan->existed != (plan->reason != NULL);
}

relmq_code relmq__tables_set_indexes(
    relmq__db *db, const relmq__settings *s, relmq__index_choice choice, relmq__error *err)
{
	relmq__index_plan plan[RELMQ__INDEXES];
	relmq_code code = relmq__indexes_set(db, s, choice, plan, err);

	for (relmq__index i = 0; i < RELMQ__INDEXES && code == RELMQ_OK; i++) {
		const char *name = relmq__index_name(i);
		if (choice == RELMQ__INDEXES_AT_LEAST_NEEDED && !changes(&plan[i]))
			continue;
		if (plan[i].is_rebuilt)
			(void) printf("index %s: now has the destination too, for the audit\n", name);
		else if (plan[i].reason == NULL)
			(void) printf("index %s: %s\n", name, plan[i].existed ? "dropped" : "dropped already");
		else
			(void) printf(
			    "index %s: %s, because %s\n", name, plan[i].existed ? "kept" : "added", plan[i].reason);
	}
	return code;
}

/* A new outbox is created with the right indexes. Some are left to drop only if the tables were there without the
 * record of their migrations, as after a kill. */
relmq_code relmq__tables_set_up(relmq__db *db, const relmq__settings *s, relmq__error *err)
{
	relmq__migrated would;

	relmq_code code = relmq__migrate_preview(db, &would, err);
	bool drops = would.versions.from == 0;
	if (code == RELMQ_OK)
		code = relmq__tables_migrate(
		    db, s, drops ? RELMQ__SCHEMA_ONE_INDEX : RELMQ__SCHEMA_BASE, RELMQ__INDEXES_NEEDED, err);

	relmq__index_plan unsaid[RELMQ__INDEXES]; /* the user has never had the indexes that a new outbox loses */
	if (code == RELMQ_OK && drops)
		return relmq__indexes_set(db, s, RELMQ__INDEXES_NEEDED, unsaid, err);
	return code == RELMQ_OK ? relmq__tables_set_indexes(db, s, RELMQ__INDEXES_AT_LEAST_NEEDED, err) : code;
}

/* --- the script ------------------------------------------------------------------------------- */

static relmq_code lacks_key(relmq__db *db, const char *table, const char *key, bool *lacks, relmq__error *err)
{
	int64_t found = 0;
	relmq_code code = relmq__db_number(db, 0, &found, err,
	    "SELECT 1 FROM information_schema.statistics"
	    " WHERE table_schema = DATABASE() AND table_name = %s:text AND index_name = %s:text LIMIT 1",
	    table, key);
	*lacks = found == 0;
	return code;
}

/* Does the script need this statement? A migration that was cut short, or applied by hand, may have added its column or
 * key without recording its version. */
static relmq_code is_needed(relmq__db *db, relmq__ddl_statement s, bool *needed, relmq__error *err)
{
	bool has = false;
	relmq__ddl_element added;

	*needed = true;
	if (s.kind == RELMQ__DDL_DEFAULT)
		return relmq__default_id_is_old(db, needed, err);

	if (s.kind == RELMQ__DDL_COMMENT) {
		relmq_code code = relmq__table_has_comment(db, s.table, &has, err);
		*needed = !has;
		return code;
	}

	if (s.kind != RELMQ__DDL_ALTER || !relmq__ddl_next_element(&s.body, &added) || added.kind == RELMQ__DDL_CHECK)
		return RELMQ_OK;

	const relmq__ddl_name table = relmq__ddl_name_of(s.table), name = relmq__ddl_name_of(added.name);
	if (added.kind == RELMQ__DDL_KEY)
		return lacks_key(db, table.text, name.text, needed, err);

	relmq_code code = relmq__schema_has(db, table.text, name.text, &has, err);
	*needed = !has;
	return code;
}

/* Appends a statement without its comments: tools that split a script misread the quotes in them. */
static void add_statement(relmq__buf *sql, relmq__ddl_text text)
{
	for (const char *at = text.at, *end = at + text.len, *next; at < end; at = next) {
		next = memchr(at, '\n', (size_t) (end - at));
		next = next != NULL ? next + 1 : end;
		if (strncmp(at + strspn(at, "\t"), "--", 2) != 0)
			relmq__buf_add(sql, at, (size_t) (next - at));
	}
	relmq__buf_adds(sql, ";\n");
}

static relmq_code add_series(
    relmq__db *db, const relmq__migrations *series, relmq__span span, relmq__buf *sql, relmq__error *err)
{
	relmq_code code = RELMQ_OK;

	for (int i = span.from; i < span.to; i++) {
		const relmq__migration *m = &series->items[i];
		relmq__buf_addf(sql, "\n-- %s\n", m->name);

		relmq__ddl_statement s;
		for (const char *at = m->sql; code == RELMQ_OK && relmq__ddl_next_statement(&at, &s);) {
			bool needed = false;
			code = is_needed(db, s, &needed, err);
			if (needed)
				add_statement(sql, s.text);
		}

		relmq__buf_addf(sql, "INSERT IGNORE INTO %s (version) VALUES (%d);\n", series->table, m->version);
	}
	return code;
}

/* Lists the fixes for tables that differ from the schema. `left` gets a difference that only a person can fix. */
static relmq_code add_repairs(relmq__db *db, bool as_sql, relmq__buf *sql, relmq__error *left, relmq__error *err)
{
	relmq__differences all;
	relmq_code code = relmq__schema_compare(db, &relmq__versions, &all, err);
	if (code == RELMQ_OK)
		code = relmq__fix_refuse_foreign(db, &all, print_note, err);

	for (size_t i = 0; i < all.count && code == RELMQ_OK; i++) {
		const relmq__difference *d = &all.items[i];
		if (d->script.len > 0 && as_sql)
			relmq__buf_addf(sql, "\n-- %s %s\n%s", d->table, d->fixable.data, d->script.data);
		else if (d->script.len > 0)
			(void) printf("would change: schema: %s %s\n", d->table, d->fixable.data);

		if (d->by_hand.len == 0)
			continue;
		(void) relmq__program_fail("setup: %s %s", d->table, d->by_hand.data);
		(void) relmq__fail(left, RELMQ_ESCHEMA, RELMQ_F_FATAL,
		    "%s.%s differs from what relmq needs: alter that table", db->settings->database, d->table);
	}

	relmq__differences_free(&all);
	return code;
}

static relmq_code add_indexes(relmq__db *db, const relmq__settings *s, bool as_sql, relmq__buf *sql, relmq__error *err)
{
	relmq__buf alter = { 0 };
	relmq__index_plan plan[RELMQ__INDEXES];
	relmq_code code = relmq__indexes_plan(db, s, RELMQ__INDEXES_AT_LEAST_NEEDED, plan, &alter, err);

	for (relmq__index i = 0; i < RELMQ__INDEXES && code == RELMQ_OK; i++) {
		if (changes(&plan[i]) && as_sql)
			relmq__buf_addf(sql, "\n-- index %s, because %s", relmq__index_name(i), plan[i].reason);
		else if (changes(&plan[i]))
			(void) printf("would change: index %s, because %s\n", relmq__index_name(i), plan[i].reason);
	}
	if (alter.len > 0)
		relmq__buf_addf(sql, "\n%s;\n", alter.data);

	if (code == RELMQ_OK && alter.failed)
		code = relmq__fail_nomem(err);
	relmq__buf_free(&alter);
	return code;
}

static void add_new_database(const relmq__settings *s, relmq__buf *sql)
{
	char keys[RELMQ__OUTBOX_KEYS_SIZE];
	relmq__buf_adds(sql,
	    "--\n"
	    "-- Plain use fills two tables: message_outbox has each message until it is sent, and message_inbox has\n"
	    "-- the id of each handled message. While handlers fail, message_deferred and message_failure get rows\n"
	    "-- too. All other tables keep a few rows of bookkeeping, or stay empty until their feature is used.\n"
	    "-- The programs delete old rows themselves. The manual describes each table: The tables, for a DBA.\n");

	relmq__indexes_of_new_outbox(s, RELMQ__INDEXES_NEEDED, keys);
	relmq__schema_add_script(sql, keys);
	relmq__buf_adds(sql, "\n");
	relmq__migrate_add_records(sql);
}

static relmq_code add_migrations(relmq__db *db, const relmq__settings *s, bool as_sql, relmq__migrated *would,
    relmq__buf *sql, relmq__error *left, relmq__error *err)
{
	relmq_code code = add_repairs(db, as_sql, sql, left, err);
	if (code == RELMQ_OK)
		code = relmq__migrate_preview(db, would, err);
	if (code == RELMQ_OK)
		code = add_series(db, &relmq__versions, would->versions, sql, err);
	if (code == RELMQ_OK)
		code = add_series(db, &relmq__additions, would->additions, sql, err);
	if (code == RELMQ_OK && would->versions.from >= RELMQ__SCHEMA_BASE)
		code = add_indexes(db, s, as_sql, sql, err);

	if (would->versions.from == 0)
		relmq__buf_adds(sql, RELMQ__SQL_MARK_AS_NEW ";\n");
	return code;
}

relmq_code relmq__tables_preview(relmq__db *db, const relmq__settings *s, bool as_sql, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__error left = {};
	relmq__migrated would = { { 0, RELMQ__SCHEMA_ONE_INDEX }, { 0, relmq__additions.count } };
	bool is_new = true;

	relmq_code code = db != NULL ? relmq__server_verify(db, err) : RELMQ_OK;
	if (code == RELMQ_OK && db != NULL)
		code = relmq__schema_is_absent(db, &is_new, err);

	if (code == RELMQ_OK && is_new)
		add_new_database(s, &sql);
	else if (code == RELMQ_OK)
		code = add_migrations(db, s, as_sql, &would, &sql, &left, err);
	if (code == RELMQ_OK && sql.failed)
		code = relmq__fail_nomem(err);

	if (code == RELMQ_OK && as_sql && is_new)
		(void) printf(
		    "-- relmq " RELMQ_VERSION ", for a database that has none of its tables yet\n%s", sql.data);
	else if (code == RELMQ_OK && as_sql)
		(void) printf("-- relmq " RELMQ_VERSION ", for a database with schema version %d and %d additions\n%s",
		    would.versions.from, would.additions.from, sql.len > 0 ? sql.data : "-- Nothing is missing.\n");
	else if (code == RELMQ_OK)
		print_spans("would change: ", &would);

	relmq__buf_free(&sql);
	if (code == RELMQ_OK)
		*err = left;
	return code == RELMQ_OK ? left.code : code;
}

/* --- missing rights --------------------------------------------------------------------------- */

/* Appends USER@HOST for a GRANT. Only the server knows the account's host, so it is asked in a session without a
 * database, which opens even if the database was refused. */
static void add_account(relmq__buf *out, const relmq__mysql_settings *s)
{
	relmq__db db;
	MYSQL_RES *res = NULL;
	char none[] = "";
	relmq__mysql_settings anywhere = *s;
	anywhere.database = none;

	relmq_code code = relmq__db_open_any(&db, &anywhere, 1, false, NULL);
	if (code == RELMQ_OK)
		code = relmq__db_askf(&db, &res, NULL, "SELECT SUBSTRING_INDEX(CURRENT_USER(), '@', -1)");
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	relmq__sql_addf(out, "%s:name@%s:name", s->user, row != NULL && row[0] != NULL ? row[0] : "%");

	mysql_free_result(res);
	relmq__db_close(&db);
}

int relmq__tables_close(
    relmq__db *db, const char *command, const relmq__mysql_settings *s, relmq_code code, const relmq__error *err)
{
	relmq__buf remedy = { 0 };
	relmq__db_close(db);
	if (code == RELMQ_OK)
		return RELMQ__EXIT_OK;

	int number = err->origin == RELMQ_FROM_MYSQL ? err->native : 0;
	if (number == ER_BAD_DB_ERROR) {
		relmq__sql_addf(&remedy, "; an administrator makes it with: CREATE DATABASE %s:name", s->database);
	} else if (number == ER_DBACCESS_DENIED_ERROR || number == ER_TABLEACCESS_DENIED_ERROR ||
	    number == ER_COLUMNACCESS_DENIED_ERROR) {
		relmq__sql_addf(&remedy,
		    "; have the output of `relmq setup --print sql`%s run for you, or ask for: "
		    "GRANT SELECT, INSERT, UPDATE, DELETE, CREATE, ALTER, DROP, CREATE VIEW ON %s:name.* TO ",
		    number == ER_DBACCESS_DENIED_ERROR ? " and then of `relmq setup --print grants`" : "", s->database);
		add_account(&remedy, s);
	}

	int status = relmq__program_fail("%s: %s%s", command, err->text, remedy.len > 0 ? remedy.data : "");
	relmq__buf_free(&remedy);
	return status;
}
