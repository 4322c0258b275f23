/* schema/create.c - sends the statements of tables.sql, with the outbox's keys that the caller has chosen. */
#include "schema/create.h"

#include "db/table_lock.h"
#include "schema/ddl.h"
#include "schema/schema.h"

#define TEXT(t) (t).len, (t).at /* for "%.*s" */

relmq_code relmq__schema_is_absent(relmq__db *db, bool *is_absent, relmq__error *err)
{
	int64_t count = 0;
	relmq__buf sql = { 0 };
	relmq__ddl_statement s;
	relmq__buf_adds(&sql,
	    "SELECT COUNT(*) FROM information_schema.tables WHERE table_schema = DATABASE() AND table_name IN (''");
	for (const char *at = relmq__tables_sql; relmq__ddl_next_statement(&at, &s);)
		relmq__sql_addf(&sql, ", %.*s:text", TEXT(s.table));
	relmq__buf_adds(&sql, ")");

	relmq_code code = relmq__db_number(db, 0, &count, err, "%s", relmq__buf_text(&sql));
	*is_absent = code == RELMQ_OK && count == 0;
	relmq__buf_free(&sql);
	return code;
}

/* Appends the statement without its comments, which every reader of the binary log would have to parse. */
static void add_table(relmq__buf *sql, const relmq__ddl_statement *s, const char *secondary_keys)
{
	const char *before = "";
	relmq__ddl_text body = s->body;
	relmq__buf_addf(sql, "CREATE TABLE IF NOT EXISTS %.*s (", TEXT(s->table));

	for (relmq__ddl_element e; relmq__ddl_next_element(&body, &e); before = ",") {
		bool chosen = secondary_keys != NULL && e.kind == RELMQ__DDL_KEY;
		if (!chosen)
			relmq__buf_addf(sql, "%s\n\t%.*s", before, TEXT(e.text));
		else if (relmq__ddl_is(e.name, "PRIMARY"))
			relmq__buf_addf(sql, "%s\n\t%.*s, %s", before, TEXT(e.text), secondary_keys);
	}

	relmq__buf_addf(sql, "\n)%.*s", TEXT(s->options));
}

static void add_statement(relmq__buf *sql, const relmq__ddl_statement *s, const char *outbox_keys)
{
	if (s->kind == RELMQ__DDL_TABLE)
		add_table(sql, s, relmq__ddl_is(s->table, "message_outbox") ? outbox_keys : NULL);
	else
		relmq__buf_addf(sql, "%.*s", TEXT(s->text));
}

void relmq__schema_add_script(relmq__buf *sql, const char *outbox_keys)
{
	relmq__ddl_statement s;
	for (const char *at = relmq__tables_sql; relmq__ddl_next_statement(&at, &s);) {
		relmq__buf_adds(sql, "\n");
		add_statement(sql, &s, outbox_keys);
		relmq__buf_adds(sql, ";\n");
	}
}

static relmq_code create_one(
    const relmq__migrate_lock *lock, const relmq__ddl_statement *s, const char *outbox_keys, relmq__error *err)
{
	relmq__buf sql = { 0 };
	add_statement(&sql, s, outbox_keys);

	relmq_code code = relmq__migrate_lock_renew(lock, err);
	if (code == RELMQ_OK)
		code = relmq__db_run_exclusive(lock->db, relmq__ddl_name_of(s->table).text, relmq__buf_text(&sql), err);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__schema_create(
    const relmq__migrate_lock *lock, const char *outbox_keys, bool *created, relmq__error *err)
{
	relmq__ddl_statement s;
	relmq_code code = relmq__schema_is_absent(lock->db, created, err);
	for (const char *at = relmq__tables_sql; *created && code == RELMQ_OK && relmq__ddl_next_statement(&at, &s);)
		code = create_one(lock, &s, outbox_keys, err);
	return code;
}
