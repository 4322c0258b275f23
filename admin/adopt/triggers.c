/* admin/adopt/triggers.c - the text of the three triggers, and the rights and the lock that a change of them needs.
 * Each body is one statement, so that no tool needs another delimiter. */
#include <poll.h>

#include "admin/adopt/adopt.h"
#include "base/failpoint.h"
#include "outbox/status.h"

enum {
	LOCK_ROUNDS = 10,
	LOCK_PAUSE_MS = 2000, /* after a round, in which writers have waited for a second */
	NOWAIT_TRIES = 200,   /* on MariaDB, a round begins with so many tries that do not wait */
	NOWAIT_PAUSE_MS = 3,
	LOCKED_IDLE_S = 10 /* the server ends a session that has the lock and is silent for so long */
};

const char *relmq__trigger_name(relmq__adoption *a, relmq__trigger t)
{
	static const char *const kinds[RELMQ__TRIGGERS] = { "stage", "send", "mark" };
	const char *all = relmq__adopt_text(a, "%s%s%s", a->table, a->outbox, a->values);
	return relmq__adopt_text(a, "relmq_%s_%s", relmq__adopt_digest(a, all), kinds[t]);
}

const char *relmq__staged_row(relmq__adoption *a)
{
	return relmq__adopt_text(a, "LEFT(SHA2(%s, 256), 32)", a->row_id->text);
}

const char *relmq__trigger_create(relmq__adoption *a, relmq__trigger t)
{
	const char *head = relmq__adopt_text(a, "CREATE TRIGGER %s.%s %s INSERT ON %s FOR EACH ROW", a->schema,
	    relmq__trigger_name(a, t), t == RELMQ__MARK ? "BEFORE" : "AFTER", a->table);
	if (t == RELMQ__MARK)
		return relmq__adopt_text(a, "%s\nSET %s", head, a->mark);
	const char *state = t == RELMQ__SEND
	    ? relmq__adopt_text(a, "IF(%s IS NULL, " RELMQ__SQL_PENDING ", " RELMQ__SQL_ABANDONED "), NULL,\n  %s",
	          a->fault, a->fault)
	    : relmq__adopt_text(a, RELMQ__SQL_SCHEDULED ", " RELMQ__STAGED_AT ", CONCAT_WS('', '%s', %s, %s)", a->tag,
	          relmq__staged_row(a), a->fault);
	return relmq__adopt_text(a,
	    "%s\nINSERT INTO %s\n  (" RELMQ__MESSAGE_COLUMNS
	    ", status, next_retry_at, last_error)\nVALUES (\n  %s,\n  %s)",
	    head, a->outbox, a->values, state);
}

const char *relmq__trigger_drop(relmq__adoption *a, relmq__trigger t)
{
	return relmq__adopt_text(a, "DROP TRIGGER %s.%s", a->schema, relmq__adopt_identifier(a, a->triggers[t]));
}

static void explain(relmq__adoption *a, const char *right, const char *on)
{
	if (relmq__adopt_ignore_error(a, ER_TABLEACCESS_DENIED_ERROR) ||
	    relmq__adopt_ignore_error(a, ER_DBACCESS_DENIED_ERROR) ||
	    relmq__adopt_ignore_error(a, ER_COLUMNACCESS_DENIED_ERROR))
		relmq__adopt_refuse(a, "the account %s lacks a right: GRANT %s ON %s, or hand `--print sql` to a DBA",
		    a->db.settings->user, right, on);
}

/* While a session has locked one table, the server refuses a statement on another, but only after its rights. */
static void try_unlocked(relmq__adoption *a, const char *sql)
{
	(void) relmq__adopt_run(a, "LOCK TABLES relmq_schema READ");
	explain(a, "LOCK TABLES", relmq__adopt_text(a, "%s.*", relmq__adopt_identifier(a, a->db.settings->database)));
	(void) relmq__adopt_run(a, "%s", sql);
	(void) relmq__adopt_ignore_error(a, ER_TABLE_NOT_LOCKED);
	(void) relmq__adopt_run(a, "UNLOCK TABLES");
}

void relmq__adopt_check_rights(relmq__adoption *a)
{
	try_unlocked(a,
	    relmq__adopt_text(a, "CREATE TRIGGER %s.relmq_never AFTER INSERT ON %s FOR EACH ROW DO NEW.`relmq never`",
	        a->schema, a->table));
	explain(a, "TRIGGER", a->table);
	if (relmq__adopt_ignore_error(a, ER_BINLOG_CREATE_ROUTINE_NEED_SUPER))
		relmq__adopt_refuse(a,
		    "a server with a binary log lets only SUPER change triggers: SET GLOBAL "
		    "log_bin_trust_function_creators = 1, or hand `--print sql` to a DBA");
	(void) relmq__adopt_run(a, "DELETE FROM message_check WHERE FALSE");
	explain(a, "SELECT, INSERT, DELETE", a->records);
	if (relmq__adopt_ignore_error(a, ER_NO_SUCH_TABLE))
		relmq__adopt_refuse(a, "the table message_check is missing: run `relmq migrate`");
	if (a->values == NULL)
		return;
	(void) relmq__adopt_run(
	    a, "INSERT INTO message_outbox (routing_key, payload) SELECT '', '' FROM DUAL WHERE FALSE");
	explain(a, "INSERT", a->outbox);
	if (a->marks_new || !relmq__args_has(a->args, "--only-new"))
		(void) relmq__adopt_run(a, "%s WHERE FALSE", relmq__adopt_settle(a, ""));
	explain(a, a->mark != NULL ? "UPDATE" : "DELETE", a->table);
}

/* A request that waits stops all later writers. If one of them has read the table before, the server ends that deadlock
 * by failing the writer. So MariaDB is first asked for a moment in which the table is free; MySQL has no such request.
 * Only the old table is named, so that the locks are taken in a writer's order: the triggers add the outbox. */
static bool try_lock(relmq__adoption *a)
{
	for (int glances = a->db.is_mariadb ? (int) RELMQ_FAIL_NUMBER("adopt.glances", NOWAIT_TRIES) : 0; glances >= 0;
	     glances--) {
		(void) relmq__adopt_run(a, "LOCK TABLES %s WRITE%s", a->table, glances > 0 ? " NOWAIT" : "");
		if (!relmq__adopt_ignore_error(a, ER_LOCK_WAIT_TIMEOUT) &&
		    !relmq__adopt_ignore_error(a, ER_LOCK_DEADLOCK))
			return true;
		(void) poll(NULL, 0, NOWAIT_PAUSE_MS);
	}
	return false;
}

void relmq__adopt_lock(relmq__adoption *a, void (*meanwhile)(relmq__adoption *a))
{
	for (long long rounds = RELMQ_FAIL_NUMBER("adopt.lock_rounds", LOCK_ROUNDS); rounds > 0; rounds--) {
		if (meanwhile != NULL)
			meanwhile(a);
		(void) relmq__adopt_run(a, "SET SESSION lock_wait_timeout = 1, wait_timeout = %d", LOCKED_IDLE_S);
		if (try_lock(a)) {
			explain(a, "LOCK TABLES", relmq__adopt_text(a, "%s.*", a->schema));
			return;
		}
		relmq__adopt_unlock(a);
		RELMQ_FAIL_POINT("adopt.lock_refused");
		if (rounds > 1)
			(void) poll(NULL, 0, (int) RELMQ_FAIL_NUMBER("adopt.lock_pause_ms", LOCK_PAUSE_MS));
	}
	relmq__adopt_refuse(a,
	    "a long transaction uses %s or relmq's outbox: find it in information_schema.INNODB_TRX, and repeat the "
	    "command when it has ended",
	    a->name);
}

void relmq__adopt_unlock(relmq__adoption *a)
{
	(void) relmq__adopt_run(a, "UNLOCK TABLES");
	(void) relmq__adopt_run(a, "SET SESSION lock_wait_timeout = %u, wait_timeout = 60", a->db.lock_wait_s);
}
