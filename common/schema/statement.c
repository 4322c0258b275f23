/* schema/statement.c - sends a statement. A default of msg_id or a table's comment that the user has set stays. */
#include "schema/statement.h"

#include "base/error.h"
#include "base/fit.h"
#include "base/shipped.h"
#include "db/table_lock.h"

#define TEXT(t) (t).len, (t).at /* for "%.*s" */
#define OF_MSG_ID                          \
	" FROM information_schema.columns" \
	" WHERE table_schema = DATABASE() AND table_name = 'message_outbox' AND column_name = 'msg_id'"

enum { FEW_OUTBOX_ROWS = 1000 }; /* an outbox of this size is copied in a fraction of a second */

/* Frees `sql`. */
static relmq_code send_sql(
    relmq__db *db, const relmq__ddl_statement *s, relmq__buf *sql, int64_t few_rows, relmq__error *err)
{
	int64_t large = 0;
	relmq__ddl_name table = relmq__ddl_name_of(s->table);
	relmq_code code = RELMQ_OK;
	if ((s->kind == RELMQ__DDL_ALTER || s->kind == RELMQ__DDL_DEFAULT) && few_rows != RELMQ__ANY_ROWS)
		code = relmq__db_number(
		    db, 0, &large, err, "SELECT 1 FROM %s LIMIT %lld, 1", table.text, (long long) few_rows);

	relmq__buf_adds(sql, large != 0 ? ", LOCK=NONE" : "");
	if (code == RELMQ_OK)
		code = relmq__db_run_exclusive(db, table.text, relmq__buf_text(sql), err);
	relmq__buf_free(sql);
	return code;
}

static relmq_code send_unchanged(relmq__db *db, const relmq__ddl_statement *s, int64_t few_rows, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__buf_add(&sql, s->text.at, (size_t) s->text.len);
	return send_sql(db, s, &sql, few_rows, err);
}

/* Has the server refused an ALTER because it would have to copy or lock the table? */
static bool needs_copy(const relmq__error *err)
{
	return err->native == ER_ALTER_OPERATION_NOT_SUPPORTED ||
	    err->native == ER_ALTER_OPERATION_NOT_SUPPORTED_REASON;
}

/* --- the default of msg_id -------------------------------------------------------------------- */

relmq_code relmq__default_id_is_old(relmq__db *db, bool *is_old, relmq__error *err)
{
	int64_t answer = 0;
	relmq_code code =
	    relmq__db_number(db, 1, &answer, err, "SELECT COALESCE(LOWER(column_default), '') = 'uuid()'" OF_MSG_ID);
	*is_old = answer != 0;
	return code;
}

/* Maxwell parses all DDL of a server, and ends at ALTER COLUMN .. SET DEFAULT (expression). It can read the same
 * default in a column's definition, so the statement becomes a MODIFY, which keeps the column's type and comment. */
static relmq_code modify_default(relmq__db *db, const relmq__ddl_statement *s, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	relmq__buf sql = { 0 };
	relmq_code code = relmq__db_askf(db, &res, err, "SELECT column_type, QUOTE(column_comment)" OF_MSG_ID);
	if (code != RELMQ_OK)
		return code;

	MYSQL_ROW row = mysql_fetch_row(res);
	if (row != NULL)
		relmq__buf_addf(&sql, "ALTER TABLE message_outbox MODIFY msg_id %s NOT NULL DEFAULT %.*s COMMENT %s",
		    row[0], TEXT(relmq__ddl_after(s->body, "DEFAULT")), row[1]);
	mysql_free_result(res);

	if (row == NULL)
		return relmq__fail(
		    err, RELMQ_ESCHEMA, 0, "message_outbox.msg_id cannot be read: check the account's rights");
	return send_sql(db, s, &sql, FEW_OUTBOX_ROWS, err);
}

/* MySQL copies the outbox for a MODIFY. A large outbox keeps UUID() then, which only costs the inboxes some speed. */
static relmq_code replace_default(
    relmq__db *db, const relmq__ddl_statement *s, relmq__fix_note *note, relmq__error *err)
{
	bool is_old = false;
	const char *why = "message_outbox.msg_id keeps its default, which is no longer UUID()";
	relmq_code code = relmq__default_id_is_old(db, &is_old, err);
	if (code != RELMQ_OK)
		return code;

	char kept[600];
	if (is_old) {
		code = modify_default(db, s, err);
		if (code == RELMQ_OK)
			return RELMQ_OK;
		if (!needs_copy(err))
			return code;
		(void) relmq__fit_text(kept, sizeof(kept),
		    "message_outbox.msg_id keeps the default UUID(), because this server would copy the large table:"
		    " see %s for ids that rise with time",
		    relmq__shipped("common/schema/README.md").path);
		why = kept;
	}

	if (note != NULL)
		note(true, why);
	return RELMQ_OK;
}

/* --- a table's comment ------------------------------------------------------------------------ */

/* `pattern` is for LIKE. */
static relmq_code comment_matches(
    relmq__db *db, relmq__ddl_text table, const char *pattern, bool *matches, relmq__error *err)
{
	int64_t answer = 0;
	relmq_code code = relmq__db_number(db, 0, &answer, err,
	    "SELECT table_comment LIKE %s:text FROM information_schema.tables"
	    " WHERE table_schema = DATABASE() AND table_name = %.*s:text",
	    pattern, TEXT(table));
	*matches = answer != 0;
	return code;
}

relmq_code relmq__table_has_comment(relmq__db *db, relmq__ddl_text table, bool *has, relmq__error *err)
{
	return comment_matches(db, table, "_%", has, err);
}

/* Says why a table goes without the comment, unless the comment that it has sets a threshold too. */
static relmq_code note_no_threshold(
    relmq__db *db, relmq__ddl_text table, const char *why, relmq__fix_note *note, relmq__error *err)
{
	bool has_threshold = false;
	relmq_code code = comment_matches(db, table, "%MERGE_THRESHOLD=%", &has_threshold, err);
	if (code != RELMQ_OK || has_threshold || note == NULL)
		return code;

	char line[600];
	(void) relmq__fit_text(line, sizeof(line),
	    "%.*s gets no MERGE_THRESHOLD, because %s: see %s for cheaper deletes", TEXT(table), why,
	    relmq__shipped("common/schema/README.md").path);
	note(true, line);
	return RELMQ_OK;
}

/* The comment only saves time, so a table that cannot take it is no reason to fail. */
static relmq_code add_comment(relmq__db *db, const relmq__ddl_statement *s, relmq__fix_note *note, relmq__error *err)
{
	bool has_comment = false;
	relmq_code code = relmq__table_has_comment(db, s->table, &has_comment, err);
	if (code != RELMQ_OK)
		return code;
	if (has_comment)
		return note_no_threshold(db, s->table, "it has a comment of your own", note, err);

	code = send_unchanged(db, s, RELMQ__ANY_ROWS, err);
	if (code != RELMQ_OK && needs_copy(err))
		return note_no_threshold(db, s->table, "this server would copy the table", note, err);
	return code;
}

/* --- any statement ---------------------------------------------------------------------------- */

relmq_code relmq__statement_run(const relmq__migrate_lock *lock, const relmq__ddl_statement *s, int64_t few_rows,
    relmq__fix_note *note, relmq__error *err)
{
	relmq_code code = relmq__migrate_lock_renew(lock, err);
	if (code != RELMQ_OK)
		return code;

	if (s->kind == RELMQ__DDL_DEFAULT)
		return replace_default(lock->db, s, note, err);
	if (s->kind == RELMQ__DDL_COMMENT)
		return add_comment(lock->db, s, note, err);
	return send_unchanged(lock->db, s, few_rows, err);
}
