/* consumer/transaction/handler_session.c - notices that a handler has changed its session, and undoes the change. */
#include "consumer/transaction/handler_session.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/minmax.h"

enum { FREE_LOCKS_MS = 100 }; /* between two releases of named locks, after handlers that should have taken none */

/* The variables that relmq's statements depend on, besides those that it sets when it opens a session. */
#define DEFAULTS(X)         X(unique_checks) X(foreign_key_checks) X(auto_increment_increment) X(auto_increment_offset)
#define AS_NAME(name)       "," #name
#define AS_ASSIGNMENT(name) ", " #name " = @@global." #name /* on MySQL, DEFAULT switches the checks off */

/* Whether the server prepares each new session. SET NAMES does not count, because relmq overrides it. */
#define ASK_FOR_INIT "SELECT @@init_connect NOT REGEXP '^ *(SET +NAMES [^,;]*;? *)?$'"

static bool runs_users_sql(const relmq__work_queue *q)
{
	return (q->handler != NULL && q->handler->ops->runs_user_code) ||
	    q->settings->handler.kind == RELMQ__HANDLER_SQL;
}

relmq__isolation_level relmq__handler_session_level(const relmq__work_queue *q)
{
	return runs_users_sql(q) ? (relmq__isolation_level) q->settings->isolation : RELMQ__LEVEL_READ_COMMITTED;
}

const char *relmq__handler_session_zone(const relmq__work_queue *q)
{
	return runs_users_sql(q) ? q->settings->time_zone : "UTC";
}

relmq_code relmq__handler_session_check(const relmq__work_queue *q, relmq__db *db, relmq__error *err)
{
	relmq__error why = {};
	relmq_code code = relmq__db_check_zone(db, relmq__handler_session_zone(q), &why);
	if (code == RELMQ_OK && q->handler->ops->runs_user_code)
		code = relmq__db_check_modes(db, &why);
	return code == RELMQ_OK ? code : relmq__work_queue_error(q, &why, err);
}

/* At its default, handler_timeout neither bounds a function, nor shortens the read time-out of a statement. */
relmq__time_limit relmq__handler_session_limit(const relmq__work_queue *q, const relmq__mysql_settings *s)
{
	enum { DEFAULT_MS = 30000 };
	bool is_code = q->handler != NULL && q->handler->ops->runs_user_code;

	if (!runs_users_sql(q))
		return (relmq__time_limit){ 0 };

	if (q->settings->handler_timeout_ms != DEFAULT_MS)
		return (relmq__time_limit){ q->settings->handler_timeout_ms,
			is_code ? RELMQ__LIMIT_CALL : RELMQ__LIMIT_STATEMENT };
	return (relmq__time_limit){ s->read_timeout_ms > DEFAULT_MS ? s->read_timeout_ms : DEFAULT_MS,
		is_code ? RELMQ__LIMIT_LIBRARY : RELMQ__LIMIT_STATEMENT };
}

/* A statement that the server or a proxy refuses is no failure here. */
static relmq_code unless_refused(const relmq__db *db, relmq_code code)
{
	return code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT ? RELMQ_OK : code;
}

/* Runs and frees the multi-query. Passes over refused statements. */
static relmq_code run_what_works(relmq__db *db, relmq__multi_query *multi, relmq__error *err)
{
	relmq_code code = relmq__multi_query_run(db, multi, err);
	while (code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT && multi->done < multi->count) {
		multi->done++;
		code = relmq__multi_query_run(db, multi, err);
	}
	relmq__multi_query_free(multi);
	return code;
}

/* Makes the server flag each result whose statement has changed the session, also in a trigger or a function. The named
 * variables are also listed there, which tells them from the user variables of a SET.
 * lock_wait_timeout is left out: after relmq's own SET STATEMENT for a SELECT, MariaDB reports that variable with the
 * next SET of a handler. A server that tracks transactions would flag the first write of each. */
static const char tracking[] =
    "SET session_track_transaction_info = OFF, session_track_state_change = 1, session_track_schema = 1,"
    " session_track_system_variables ="
    " 'session_track_state_change,autocommit,time_zone,timestamp,sql_mode,character_set_client,"
    "character_set_results,collation_connection,innodb_lock_wait_timeout,"
    "sql_select_limit,max_join_size,sql_safe_updates,completion_type" DEFAULTS(AS_NAME) "'";

static relmq_code track(relmq__db *db, relmq__error *err)
{
	relmq_code code = relmq__db_runf(db, NULL, err, "%s", tracking);
	db->state.tracked = code == RELMQ_OK && (db->mysql->server_status & SERVER_SESSION_STATE_CHANGED) != 0;

	code = unless_refused(db, code);
	if (code == RELMQ_OK)
		relmq__db_note_feature(!db->state.tracked,
		    "hides session tracking, so each message that may run a trigger or routine costs a reset");
	return code;
}

relmq_code relmq__handler_session_is_tracked(relmq__db *db, bool *is_tracked, relmq__error *err)
{
	relmq_code code = db->state.tracked ? RELMQ_OK : track(db, err);
	*is_tracked = db->state.tracked;
	return code;
}

/* Keeps the session's roles as SET ROLE takes them, because a reset leaves the roles as they are. */
static relmq_code note_roles(relmq__db *db, relmq__error *err)
{
	MYSQL_RES *rows = NULL;

	relmq_code code = relmq__db_askf(db, &rows, err, "SELECT CONCAT('SET ROLE ', COALESCE(%s, 'NONE'))",
	    db->is_mariadb ? "CONCAT('`', REPLACE(CURRENT_ROLE(), '`', '``'), '`')" : "CURRENT_ROLE()");

	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;
	bool fits = row != NULL && row[0] != NULL && strlen(row[0]) < sizeof(db->state.set_role);
	(void) snprintf(db->state.set_role, sizeof(db->state.set_role), "%s", fits ? row[0] : "DO 0");

	mysql_free_result(rows);
	return unless_refused(db, code);
}

/* A worker that holds named locks of its own has chosen the statement already (threads/liveness.c). A cluster may
 * refuse named locks altogether. */
static relmq_code prepare_to_free_locks(relmq__db *db, relmq__error *err)
{
	static const char free_all[] = "DO RELEASE_ALL_LOCKS()";
	if (db->state.renew_locks[0] != '\0')
		return RELMQ_OK;

	relmq_code code = relmq__db_runf(db, NULL, err, "%s", free_all);
	if (code == RELMQ_OK)
		memcpy(db->state.renew_locks, free_all, sizeof(free_all));
	return unless_refused(db, code);
}

relmq_code relmq__handler_session_lists_variables(relmq__db *db, bool *lists, relmq__error *err)
{
	int64_t has_variable = 0;
	*lists = false;
	if (!db->is_mariadb)
		return RELMQ_OK;

	relmq_code code = relmq__db_number(db, 0, &has_variable, err, "%s", RELMQ__ASK_FOR_VARIABLES);
	*lists = code == RELMQ_OK && has_variable == 0;
	return unless_refused(db, code);
}

#define ASK_FOR_COUNTS                                                                                     \
	"SHOW SESSION STATUS WHERE Variable_name IN ('Com_set_option', 'Com_set_role', 'Com_prepare_sql'," \
	" 'Com_create_table', 'Com_create_temporary_table', 'Com_lock_tables', 'Com_xa_start', 'Com_ha_open')"

/* Counts the statements of this session that can have changed it, also those of routines and triggers. No count tells
 * of a user variable that INTO or := has assigned. So with such a variable, a count that always grows joins the sum. */
static const char *ask_for_changes(const relmq__db *db)
{
	if (db->state.lists_variables)
		return ASK_FOR_COUNTS " OR Variable_name = 'Questions' AND EXISTS (" RELMQ__ASK_FOR_VARIABLES ")";
	return ASK_FOR_COUNTS;
}

static int64_t sum_changes(MYSQL_RES *rows)
{
	int64_t count = 0;
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;)
		count += relmq__field_number(row[1]);
	return count;
}

static relmq_code count_changes(relmq__db *db, int64_t *count, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err, "%s", ask_for_changes(db));

	*count = code == RELMQ_OK ? sum_changes(rows) : 0;
	mysql_free_result(rows);
	return code == RELMQ_EDB && relmq__db_took_too_long(err) ? RELMQ_OK : unless_refused(db, code);
}

/* No KILL of relmq's account reaches a routine or trigger of another, but MariaDB can end each statement in it. The
 * limit also applies to relmq's statements, so it leaves them time to wait for a lock. */
static relmq_code limit_statements(relmq__db *db, int64_t ms, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	ms = 1000 + (ms > db->lock_wait_s * INT64_C(1000) ? ms : db->lock_wait_s * INT64_C(1000));

	if (db->state.own_limit_ms == 0)
		code = relmq__db_number(
		    db, INT64_MAX, &db->state.own_limit_ms, err, "SELECT CEIL(NULLIF(@@max_statement_time, 0) * 1000)");

	ms = relmq__min(ms, db->state.own_limit_ms);
	if (code == RELMQ_OK && ms != db->state.limit_ms)
		code = relmq__db_runf(db, NULL, err, "SET max_statement_time = %lld / 1000", (long long) ms);
	db->state.limit_ms = ms;

	return unless_refused(db, code);
}

relmq_code relmq__handler_session_begin(relmq__db *db, bool is_code, relmq__time_limit limit,
    relmq__isolation_level level, const char *zone, relmq__error *err)
{
	relmq__multi_query_end_lending(db); /* a transaction that failed at its claim has not ended it */

	relmq_code code = relmq__db_hold_level(db, level, err);
	if (code == RELMQ_OK)
		code = relmq__db_hold_zone(db, zone, err);
	if (code == RELMQ_OK)
		code = relmq__db_hold_modes(db, is_code, err);

	bool is_new = db->state.set_role[0] == '\0';
	if (code == RELMQ_OK && is_new)
		code = track(db, err);
	if (code == RELMQ_OK && is_new)
		code = note_roles(db, err);
	if (code == RELMQ_OK && is_new)
		code = prepare_to_free_locks(db, err);
	if (code == RELMQ_OK && is_new)
		code = relmq__handler_session_lists_variables(db, &db->state.lists_variables, err);
	if (code == RELMQ_OK)
		code = relmq__db_limit_silence(db, !is_code, err);

	bool server_limits = db->is_mariadb && db->watch != NULL && limit.ms > 0;
	if (code == RELMQ_OK && server_limits)
		code = limit_statements(db, limit.ms, err);
	if (code == RELMQ_OK && is_code)
		code = relmq__multi_query_lend(db, err);
	bool needs_count = db->state.count == 0 || db->writable.group_ms > 0; /* a replication group's test uses SET */
	if (code == RELMQ_OK && is_code && needs_count)
		code = count_changes(db, &db->state.count, err);

	db->state.changed = false;
	return code;
}

static void build_settings(relmq__db *db, relmq__buf *sql)
{
	char settings[RELMQ__DB_SETTINGS_SIZE];
	db->state.limit_ms = 0;
	db->time_zone[0] = '\0';
	db->has_all_modes = false;
	relmq__buf_addf(sql, "%s" DEFAULTS(AS_ASSIGNMENT) ", %s = DEFAULT", relmq__db_settings_sql(db, settings),
	    db->is_mariadb ? "max_statement_time" : "max_execution_time");
}

static void add_role_and_level(relmq__db *db, relmq__multi_query *multi)
{
	(void) relmq__multi_query_say(multi, db->state.set_role);
	(void) relmq__multi_query_say(multi, "SET SESSION TRANSACTION ISOLATION LEVEL READ COMMITTED, READ WRITE");
	db->isolation.level = RELMQ__LEVEL_READ_COMMITTED;
}

/* The first statement goes by itself: a multi-query may have to ask the server something first. */
static relmq_code restore(relmq__db *db, relmq__multi_query *multi, relmq__error *err)
{
	relmq__buf sql = { 0 };

	build_settings(db, &sql);
	relmq_code code = relmq__db_run(db, &sql, NULL, err);
	relmq__buf_free(&sql);

	if (code == RELMQ_OK && (db->mysql->server_status & SERVER_STATUS_IN_TRANS) == 0)
		(void) relmq__multi_query_say(multi, "SET autocommit = 1"); /* inside a transaction that would commit */
	add_role_and_level(db, multi);
	if (code == RELMQ_OK)
		code = run_what_works(db, multi, err);

	relmq__multi_query_free(multi);
	if (code == RELMQ_OK)
		(void) relmq__multi_query_take_back(db);
	return code;
}

size_t relmq__handler_session_ask_for_changes(const relmq__db *db, relmq__multi_query *multi)
{
	size_t at = relmq__multi_query_ask(multi, ask_for_changes(db));
	relmq__multi_query_send_ahead(multi);
	return at;
}

void relmq__handler_session_read_changes(relmq__db *db, MYSQL_RES *rows)
{
	db->state.changed |= rows == NULL || sum_changes(rows) != db->state.count;
}

relmq_code relmq__handler_session_restore(relmq__db *db, bool must_ask, bool succeeded, relmq__error *err)
{
	relmq__multi_query multi = { 0 };
	int64_t before = db->state.count, count = before;
	if (db->settings == NULL || db->mysql == NULL)
		return RELMQ_OK;

	relmq__multi_query_end_lending(db);
	relmq_code code = must_ask && !db->state.changed ? count_changes(db, &count, err) : RELMQ_OK;
	db->state.changed |= count != before;
	if (code != RELMQ_OK || !db->state.changed)
		return code;

	if (succeeded)
		(void) relmq__multi_query_say(&multi, "UNLOCK TABLES");
	(void) relmq__multi_query_say(&multi, "SET timestamp = DEFAULT");
	code = restore(db, &multi, err);
	if (code != RELMQ_OK)
		return code;

	(void) relmq__multi_query_say(
	    &multi, "DROP TEMPORARY TABLE IF EXISTS message_inbox, message_outbox, message_step");
	return run_what_works(db, &multi, err);
}

void relmq__handler_session_add_locks(relmq__db *db, relmq__multi_query *multi)
{
	db->state.may_hold_locks = false;
	db->state.freed_locks_ms = relmq__now_ms();
	if (db->state.renew_locks[0] == '\0')
		return;

	(void) relmq__multi_query_say(multi, db->state.renew_locks);
	relmq__multi_query_send_ahead(multi);
}

void relmq__handler_session_add_locks_if_due(relmq__db *db, relmq__multi_query *multi)
{
	db->state.may_hold_locks = true;
	if (relmq__now_ms() - db->state.freed_locks_ms >= FREE_LOCKS_MS)
		relmq__handler_session_add_locks(db, multi);
}

/* Waits twice as long as a COMMIT does, so a busy worker needs no round trip for this. */
relmq_code relmq__handler_session_free_overdue_locks(relmq__db *db, relmq__error *err)
{
	relmq__multi_query multi = { 0 };
	if (!db->state.may_hold_locks || relmq__now_ms() - db->state.freed_locks_ms < 2 * FREE_LOCKS_MS)
		return RELMQ_OK;

	relmq__handler_session_add_locks(db, &multi);
	return run_what_works(db, &multi, err);
}

static relmq_code reconnect(relmq__db *db, relmq__multi_query *multi, relmq__error *err)
{
	const relmq__db old = *db;
	relmq__db_close(db);
	relmq_code code = relmq__db_open(db, old.settings, old.usual_lock_wait_s, err);
	db->globals = old.globals;
	db->globals.compare_at_ms =
	    relmq__min(old.globals.compare_at_ms, relmq__now_ms()); /* it may be another server */
	memcpy(db->state.renew_locks, old.state.renew_locks, sizeof(old.state.renew_locks));
	relmq__handler_session_add_locks(db, multi);
	return code == RELMQ_OK ? run_what_works(db, multi, err) : code;
}

/* Prepares a session that was just reset, in one round trip. False: the server has an init_connect, or something is
 * refused, so the statements must go one by one. */
static bool prepare_at_once(relmq__db *db)
{
	relmq__error ignored;
	relmq__multi_query multi = { 0 };
	relmq__buf sql = { 0 };

	build_settings(db, &sql);
	relmq__buf_adds(&sql, ", autocommit = 1");
	(void) relmq__multi_query_add(&multi, &sql, RELMQ__MULTI_PLAIN);
	size_t init = relmq__multi_query_ask(&multi, ASK_FOR_INIT), tracks = relmq__multi_query_say(&multi, tracking);
	add_role_and_level(db, &multi);
	relmq__handler_session_add_locks(db, &multi);

	relmq_code code = relmq__multi_query_run(db, &multi, &ignored);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(multi.results[init].rows) : NULL;
	bool lacks_init = row != NULL && row[0] != NULL && row[0][0] == '0';
	bool is_ready = lacks_init && multi.results[tracks].reports_change;

	relmq__multi_query_free(&multi);
	relmq__buf_free(&sql);
	if (!is_ready)
		return false;
	return relmq__multi_query_take_back(db);
}

/* A reset would close the statements that a C handler keeps by itself, and it undoes the server's init_connect. In both
 * cases the handler gets a new connection, which it must be ready for anyway. */
static relmq_code reset(relmq__db *db, relmq__multi_query *multi, relmq__error *err)
{
	int64_t has_init = 0;

	relmq__kept_release(db);
	if (db->mysql->stmts != NULL)
		return reconnect(db, multi, err);

	relmq__db_announce_wait(db);
	bool failed = mysql_reset_connection(db->mysql) != 0;
	relmq__db_end_wait(db);

	if (failed)
		return RELMQ_EDB;

	if (db->together.on && db->state.tracked) {
		if (prepare_at_once(db))
			return RELMQ_OK;
	}

	relmq_code code = unless_refused(db, relmq__db_number(db, 0, &has_init, err, "%s", ASK_FOR_INIT));
	if (code != RELMQ_OK)
		return code;
	if (has_init)
		return reconnect(db, multi, err);

	relmq__handler_session_add_locks(db, multi);
	if (track(db, err) != RELMQ_OK)
		return RELMQ_EDB;
	return restore(db, multi, err);
}

void relmq__handler_session_end(relmq__db *db, bool has_locks)
{
	relmq__error ignored;
	relmq__multi_query multi = { 0 };
	relmq__db_class class = db->class;
	if (db->settings == NULL || db->mysql == NULL)
		return;

	if (!db->state.changed && !has_locks)
		relmq__handler_session_add_locks(db, &multi);
	relmq_code code = db->state.changed ? reset(db, &multi, &ignored) : run_what_works(db, &multi, &ignored);
	if (code != RELMQ_OK)
		relmq__db_close(db);

	relmq__multi_query_free(&multi);
	db->state.changed = false;
	db->class = class;
}

/* An error has no flag, but the server keeps its report of a change for the next result that has one. Switching the
 * tracker off gives such a result, and is the one SET that is not itself reported as a change. A user variable that
 * INTO or := assigns is never reported. */
void relmq__handler_session_roll_back(relmq__db *db)
{
	relmq__error ignored;
	relmq__multi_query multi = { 0 };

	size_t question = relmq__multi_query_say(&multi, "SET session_track_state_change = 0");
	(void) relmq__multi_query_say(&multi, "ROLLBACK");
	(void) relmq__multi_query_say(&multi, "SET session_track_state_change = 1");
	relmq__handler_session_add_locks(db, &multi);
	size_t variables = relmq__multi_query_ask(&multi, RELMQ__ASK_FOR_VARIABLES);

	bool has_run = relmq__multi_query_run(db, &multi, &ignored) == RELMQ_OK;
	if (has_run) {
		db->state.changed = !multi.results[question].reports_variables ||
		    multi.results[question].reports_change || mysql_num_rows(multi.results[variables].rows) > 0;
	} else {
		(void) relmq__db_give_up(db, RELMQ_OK);
		db->state.changed = true;
	}

	relmq__multi_query_free(&multi);
	relmq__handler_session_end(db, true);
}
