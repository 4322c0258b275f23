/* admin/adopt/triggers.c - the text of the triggers, and the rights and the lock that a change of them needs.
 * Each body is one statement, so that no tool needs another delimiter. */
#include "admin/adopt/triggers.h"

#include <poll.h>
#include <string.h>

#include "admin/adopt/mapping.h"
#include "admin/adopt/record.h"
#include "admin/adopt/sent.h"
#include "admin/adopt/session.h"
#include "base/failpoint.h"
#include "db/table_lock.h"
#include "outbox/status.h"

enum {
	LOCK_ROUNDS = 10,
	LOCK_PAUSE_MS = 2000, /* after a failed attempt to lock, for which writers have waited a second */
	NOWAIT_TRIES = 200,   /* on MariaDB, each attempt to lock begins with so many tries that do not wait */
	NOWAIT_PAUSE_MS = 3,
	LOCKED_IDLE_S = 10 /* the server ends a session that has the lock and is silent for so long */
};

const char *relmq__trigger_name(relmq__adoption *a, relmq__trigger t)
{
	static const char *const kinds[RELMQ__TRIGGERS] = { "stage", "send", "change", "mark" };
	const char *all =
	    relmq__adopt_text(a, "%s%s%s%s", a->table, a->outbox, a->values, relmq__adopt_if_ours(a, a->sets));
	return relmq__adopt_text(a, "relmq_%s_%s", relmq__adopt_digest(a, all), kinds[t]);
}

const char *relmq__adopt_row_digest_sql(relmq__adoption *a)
{
	return relmq__adopt_text(a, "LEFT(SHA2(%s, 256), " RELMQ__SQL_STAGED_DIGITS ")", a->row_id->text);
}

/* The trigger `mark` stores NOW(6) in this variable, and NOW(6) is constant within a statement. So the trigger `change`
 * can tell that its UPDATE is part of an upsert. */
#define INSERTED_AT "@relmq_inserted_at"
#define IS_UPSERT   INSERTED_AT " <=> CONCAT(NOW(6))"

/* The condition that a trigger runs in the original database. In a trigger, DATABASE() is the table's, and a dump
 * loaded under another name must not write to the original's outbox. A table in the outbox's database names the outbox
 * without a database, so its copy writes to the copied outbox. */
static const char *is_original(relmq__adoption *a)
{
	return a->beside_outbox
	    ? "TRUE"
	    : relmq__adopt_text(a, "CAST(DATABASE() AS BINARY) = %s", relmq__adopt_literal(a, a->schema_name));
}

static const char *insert(relmq__adoption *a, const char *values, const char *state, const char *due)
{
	return relmq__adopt_text(a,
	    "INSERT INTO %s\n  (" RELMQ__MESSAGE_COLUMNS
	    ", status, last_error, next_retry_at)\nSELECT\n  %s,\n  %s, %s\nFROM DUAL WHERE %s",
	    a->beside_outbox ? "`message_outbox`" : a->outbox, values, state, due,
	    relmq__adopt_if_ours(a, is_original(a)));
}

static const char *mark_body(relmq__adoption *a)
{
	const char *body = "SET " INSERTED_AT " = CONCAT(NOW(6))";
	for (const relmq__old_column *c = a->columns; c < a->columns + a->column_count; c++)
		if (c->sent_value != NULL)
			body = relmq__adopt_text(a, "%s,\n  %s = IF(%s, %s, %s%s)", body, c->sql,
			    relmq__adopt_if_ours(a, is_original(a)), c->sent_value, c->sql, c->number ? " + 0" : "");
	return body;
}

static const char *differs(relmq__adoption *a, const relmq__old_column *c)
{
	return relmq__adopt_text(
	    a, "NOT (CAST(%s AS BINARY) <=> CAST(%s AS BINARY))", c->sql, relmq__adopt_alias(a, c->sql, "OLD"));
}

/* The condition that an UPDATE changes a role's value; with `fills`, emptying a column does not count. An expression
 * is run only if one of its columns has changed, because it may fail on an old row, or always differ as UUID() does. */
static const char *changes(relmq__adoption *a, const relmq__old_column *value, bool fills)
{
	const char *any = "FALSE";
	for (const relmq__old_column *c = a->columns; c < a->columns + a->column_count; c++)
		if (strstr(value->sql, c->sql) != NULL)
			any = relmq__adopt_text(
			    a, "%s OR %s AND (%d OR OCTET_LENGTH(%s) > 0)", any, differs(a, c), !fills, c->sql);
	return relmq__adopt_text(a, "IF(%s, %s, FALSE)", any, differs(a, value));
}

/* The body of the UPDATE trigger. An upsert marks a row that the trigger `send` never sees, so its message is sent from
 * here. A plain UPDATE may be a request to send, or a migration of old rows: its message is ABANDONED until an operator
 * decides, and has no key that it could hold. */
static const char *change_body(relmq__adoption *a)
{
	const relmq__old_column *payload = a->roles[RELMQ__AS_PAYLOAD];
	const char *was_unsent = relmq__adopt_alias(a, a->says_unsent, "OLD"), *is_new = was_unsent;
	for (relmq__role r = 0; r <= RELMQ__AS_AGGREGATE; r++)
		if (a->roles[r] != NULL)
			is_new = relmq__adopt_text(a, "%s\n    OR %s", is_new, changes(a, a->roles[r], false));

	const char *sends = relmq__adopt_text(a, "(" IS_UPSERT " AND NOT (%s))", a->says_unsent);
	const char *id = relmq__adopt_has_id(a) ? relmq__adopt_text(a, "IF(%s, %s, " RELMQ__FRESH_ID ")", sends, a->id)
	                                        : RELMQ__FRESH_ID;
	const char *values = relmq__adopt_text(a, "%s,\n  IF(%s, %s, ''),\n  %s", id, sends, a->key, a->contents);
	const char *fault = relmq__adopt_text(a,
	    "IF(%s, %s, 'an UPDATE changed or reset the adopted row after it was sent: see relmq adopt --by reading')",
	    sends, a->fault);

	return relmq__adopt_text(a, "%s AND IF(%s,\n  %s,\n  NOT (%s) AND (%s OR %s AND OCTET_LENGTH(%s) > 0))",
	    insert(a, values, relmq__adopt_state(a, fault), "NULL"), sends, is_new, was_unsent, a->says_unsent,
	    changes(a, payload, true), payload->sql);
}

static const char *body_of(relmq__adoption *a, relmq__trigger t)
{
	if (t == RELMQ__SEND)
		return insert(a, a->values, relmq__adopt_state(a, a->fault), "NULL");
	if (t != RELMQ__STAGE)
		return t == RELMQ__MARK ? mark_body(a) : change_body(a);
	return insert(a, a->values,
	    relmq__adopt_text(a, RELMQ__SQL_SCHEDULED ", CONCAT_WS('', %s:text, %s, %s)", a->tag,
	        relmq__adopt_row_digest_sql(a), a->fault),
	    RELMQ__STAGED_AT);
}

/* The table is named without its database: a dump repeats this statement as it is, and would otherwise put the trigger
 * on the original table. */
const char *relmq__trigger_create_sql(relmq__adoption *a, relmq__trigger t)
{
	return relmq__adopt_text(a, "CREATE TRIGGER %s %s %s ON %s:name FOR EACH ROW\n%s", relmq__trigger_name(a, t),
	    t == RELMQ__MARK ? "BEFORE" : "AFTER", t == RELMQ__CHANGE ? "UPDATE" : "INSERT", a->table_name,
	    body_of(a, t));
}

const char *relmq__trigger_drop_sql(relmq__adoption *a, const char *name)
{
	return relmq__adopt_text(a, "DROP TRIGGER %s.%s:name", a->schema, name);
}

static void explain(relmq__adoption *a, const char *right, const char *on)
{
	if (relmq__adopt_ignore_error(a, ER_TABLEACCESS_DENIED_ERROR) ||
	    relmq__adopt_ignore_error(a, ER_DBACCESS_DENIED_ERROR) ||
	    relmq__adopt_ignore_error(a, ER_COLUMNACCESS_DENIED_ERROR))
		relmq__adopt_refuse(a, "the account %s lacks a right: GRANT %s ON %s%s", a->db.settings->user, right,
		    on, a->reads ? "" : ", or hand `--print sql` to a DBA");
}

/* Tests the rights for `sql` without running it. While a session has locked one table, the server refuses a statement
 * on another table, but checks the rights first. */
static void try_unlocked(relmq__adoption *a, const char *sql)
{
	relmq__adopt_run(a, "LOCK TABLES relmq_schema READ");
	explain(a, "LOCK TABLES", relmq__adopt_text(a, "%s:name.*", a->db.settings->database));
	relmq__adopt_run(a, "%s", sql);
	(void) relmq__adopt_ignore_error(a, ER_TABLE_NOT_LOCKED);
	relmq__adopt_run(a, "UNLOCK TABLES");
}

/* A statement that needs the right TRIGGER, and that cannot succeed. */
static const char *impossible_trigger(relmq__adoption *a)
{
	return relmq__adopt_text(a,
	    "CREATE TRIGGER %s.relmq_never AFTER INSERT ON %s FOR EACH ROW DO NEW.`relmq never`", a->schema, a->table);
}

#define MAY_BE_HIDDEN                                                                                           \
	"the account %s cannot see whether %s and its triggers are gone: use an account with the right TRIGGER" \
	" on %s.*"

/* The server checks the right before it looks for the table, so any other error shows that the account has it. */
void relmq__adopt_check_gone(relmq__adoption *a)
{
	relmq__adopt_run(a, "%s", impossible_trigger(a));
	int error = a->err.native;
	if (relmq__db_is_outage(a->db.class) || !relmq__adopt_ignore_error(a, error))
		return;
	if (error != ER_TABLEACCESS_DENIED_ERROR && error != ER_DBACCESS_DENIED_ERROR)
		return;

	relmq__adopt_refuse(a, MAY_BE_HIDDEN, a->db.settings->user, a->name, a->schema);
}

void relmq__adopt_check_rights(relmq__adoption *a)
{
	try_unlocked(a, impossible_trigger(a));
	explain(a, "TRIGGER", a->table);
	if (relmq__adopt_ignore_error(a, ER_BINLOG_CREATE_ROUTINE_NEED_SUPER))
		relmq__adopt_refuse(a,
		    "a server with a binary log lets only SUPER change triggers: SET GLOBAL "
		    "log_bin_trust_function_creators = 1, or hand `--print sql` to a DBA");

	relmq__adopt_try_record(a);
	explain(a, "SELECT, INSERT, DELETE", a->records);
	if (relmq__adopt_ignore_error(a, ER_NO_SUCH_TABLE))
		relmq__adopt_refuse(a, "the table message_check is missing: run `relmq migrate`");

	if (a->values != NULL)
		relmq__adopt_check_writes(a);
}

void relmq__adopt_check_writes(relmq__adoption *a)
{
	relmq__adopt_run(a, "INSERT INTO message_outbox (routing_key, payload) SELECT '', '' FROM DUAL WHERE FALSE");
	explain(a, "INSERT", a->outbox);
	if (a->marks_new || !relmq__args_has(a->args, "--only-new"))
		relmq__adopt_run(a, "%s WHERE FALSE", relmq__adopt_settle_sql(a, ""));
	explain(a, a->set_sent != NULL ? "UPDATE" : "DELETE", a->table);
}

/* Tries to lock the table. A LOCK TABLES that waits stops all later writers. If one of them has read the table before,
 * the server ends that deadlock by failing the writer. So MariaDB is first asked for a moment in which the table is
 * free; MySQL has no such request. Only the old table is named, so that the locks are taken in a writer's order: the
 * triggers add the outbox. */
static bool try_lock(relmq__adoption *a, const char *table)
{
	for (int glances = a->db.is_mariadb ? (int) RELMQ_FAIL_NUMBER("adopt.glances", NOWAIT_TRIES) : 0; glances >= 0;
	     glances--) {
		relmq__adopt_run(a, "LOCK TABLES %s WRITE%s", table, glances > 0 ? " NOWAIT" : "");
		if (!relmq__adopt_ignore_error(a, ER_LOCK_WAIT_TIMEOUT) &&
		    !relmq__adopt_ignore_error(a, ER_LOCK_DEADLOCK))
			return true;
		(void) poll(NULL, 0, NOWAIT_PAUSE_MS);
	}
	return false;
}

void relmq__adopt_lock(relmq__adoption *a, const char *table, void (*meanwhile)(relmq__adoption *a))
{
	for (long long rounds = RELMQ_FAIL_NUMBER("adopt.lock_rounds", LOCK_ROUNDS); rounds > 0; rounds--) {
		if (meanwhile != NULL)
			meanwhile(a);

		relmq__adopt_run(a, "SET SESSION lock_wait_timeout = 1, wait_timeout = %d", LOCKED_IDLE_S);
		if (try_lock(a, table)) {
			explain(a, "LOCK TABLES", relmq__adopt_text(a, "%s.*", a->schema));
			return;
		}

		relmq__adopt_unlock(a);
		if (relmq__adopt_ok(a))
			relmq__db_log_blockers(&a->db, relmq__adopt_text(a, "%s or relmq's outbox", a->name), NULL);
		RELMQ_FAIL_POINT("adopt.lock_refused");
		if (rounds > 1)
			(void) poll(NULL, 0, (int) RELMQ_FAIL_NUMBER("adopt.lock_pause_ms", LOCK_PAUSE_MS));
	}

	relmq__adopt_refuse(
	    a, "a long transaction uses %s or relmq's outbox: repeat the command when it has ended", a->name);
}

void relmq__adopt_unlock(relmq__adoption *a)
{
	relmq__adopt_run(a, "UNLOCK TABLES");
	relmq__adopt_run(a, "SET SESSION lock_wait_timeout = %u, wait_timeout = 60", a->db.lock_wait_s);
}
