/* schema/migrate.c - applies the missing migrations statement by statement, under the lock. */
#include "schema/migrate.h"

#include "base/error.h"
#include "db/session.h"
#include "schema/create.h"
#include "schema/fix.h"
#include "schema/migrate_lock.h"
#include "schema/statement.h"

enum {
	IDLE_S = 60,              /* longest idle time of the session between two statements */
	LOCK_WAIT_S = 10,         /* longest wait of a statement that is no DDL */
	ALTER_MAX_MS = 86'400'000 /* an index of a large table is built in one statement */
};

/* --- the server's features ------------------------------------------------------------------- */

/* Checks that a server has the features that relmq needs. The check tries the features and ignores the version, because
 * a proxy reports a version of its own. */

static relmq_code fail_too_old(relmq__db *db, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	relmq_code code = relmq__db_askf(db, &res, err, "SELECT VERSION()");
	if (code != RELMQ_OK)
		return code;

	MYSQL_ROW row = mysql_fetch_row(res);
	(void) relmq__fail(err, RELMQ_ESCHEMA, RELMQ_F_FATAL,
	    "database server %s is too old (%s): relmq needs MySQL 8.0.16 or MariaDB 10.6, or "
	    "later",
	    db->hosts.text, row != NULL && row[0] != NULL ? row[0] : "no version");
	mysql_free_result(res);
	return RELMQ_ESCHEMA;
}

/* The relay's statements need JSON_TABLE and SKIP LOCKED. Also, relmq's sessions are READ COMMITTED, and such sessions
 * may not write when the binary log holds statements (error 1665). */
relmq_code relmq__server_verify(relmq__db *db, relmq__error *err)
{
	static const char sql[] = "SELECT @@log_bin AND @@binlog_format = 'STATEMENT'"
	                          " FROM (SELECT n FROM JSON_TABLE('[1]', '$[*]' COLUMNS"
	                          " (n INT PATH '$')) one) j"
	                          " FOR UPDATE SKIP LOCKED";
	int64_t by_statement = 0;
	relmq__error failure = {};

	relmq_code code = relmq__db_number(db, 0, &by_statement, &failure, "%s", sql);
	if (code == RELMQ_EDB && failure.native == ER_PARSE_ERROR)
		return fail_too_old(db, err);
	if (code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT)
		return RELMQ_OK; /* a server without binlog_format; any other cause shows at the next statement */

	if (code != RELMQ_OK && err != NULL)
		*err = failure;
	if (code != RELMQ_OK || by_statement == 0)
		return code;

	return relmq__fail(err, RELMQ_ESCHEMA, RELMQ_F_FATAL,
	    "database server %s has binlog_format = STATEMENT, which refuses relmq's transactions: set "
	    "it to ROW or MIXED",
	    db->hosts.text);
}

/* --- migrating ------------------------------------------------------------------------------- */

relmq_code relmq__migrate_open(relmq__db *db, relmq__mysql_settings *settings, relmq__error *err)
{
	settings->read_timeout_ms = ALTER_MAX_MS;
	relmq_code code = relmq__db_open_any(db, settings, LOCK_WAIT_S, true, err);
	/* The read time-out is a day, but a dead client must not keep the migration lock for that long. */
	return code == RELMQ_OK ? relmq__db_runf(db, NULL, err, "SET SESSION wait_timeout = %d", IDLE_S) : code;
}

int relmq__schema_newest(void)
{
	return relmq__versions.count;
}

/* *version is 0 when there is no schema, or when the first migration did not finish. */
static relmq_code read_version(
    relmq__db *db, const relmq__migrations *series, int *version, bool *table_missing, relmq__error *err)
{
	int64_t number = 0;
	relmq__error failure = {};

	relmq_code code = relmq__db_number(db, 0, &number, &failure, "SELECT MAX(version) FROM %s", series->table);
	*table_missing = code == RELMQ_EDB && failure.native == ER_NO_SUCH_TABLE;
	*version = (int) number;
	if (code == RELMQ_OK || *table_missing)
		return RELMQ_OK;

	if (err != NULL)
		*err = failure;
	return code;
}

static relmq_code refuse_newer(const relmq__db *db, int version, relmq__error *err)
{
	return relmq__fail(err, RELMQ_ESCHEMA, RELMQ_F_FATAL,
	    "database %s has relmq schema version %d, newer than this program's %d: "
	    "install a newer relmq",
	    db->settings->database, version, relmq__schema_newest());
}

/* DDL commits by itself. An interrupted migration runs again from its beginning, and may find a column or key already
 * added. CREATE TABLE has IF NOT EXISTS on both servers, but ALTER TABLE only on MariaDB. */
static relmq_code run(
    const relmq__migrate_lock *lock, const relmq__ddl_statement *s, relmq__fix_note *note, relmq__error *err)
{
	relmq__error failure = {};
	relmq_code code = relmq__statement_run(lock, s, RELMQ__ANY_ROWS, note, &failure);
	if (code == RELMQ_OK || failure.native == ER_DUP_FIELDNAME || failure.native == ER_DUP_KEYNAME)
		return RELMQ_OK;
	if (err != NULL)
		*err = failure;
	return code;
}

/* The rows of relmq_schema say whether this release has made the database from nothing: see records/homes/upgrade.h. */
static void add_record(relmq__buf *sql, const relmq__migrations *series, int first, int last, bool is_new)
{
	bool names_release = is_new && series == &relmq__versions;
	relmq__buf_addf(sql, "INSERT INTO %s (version%s) VALUES ", series->table, names_release ? ", created_by" : "");
	for (int version = first; version <= last; version++)
		relmq__buf_addf(sql, "%s(%d%s)", version > first ? ", " : "", version,
		    names_release ? ", '" RELMQ_VERSION "'" : "");
}

/* The versions come first. If somebody runs the script on the tables of an earlier release, it then ends at a duplicate
 * key, before it can record additions that those tables lack. */
void relmq__migrate_add_records(relmq__buf *sql)
{
	add_record(sql, &relmq__versions, 1, RELMQ__SCHEMA_ONE_INDEX, true);
	relmq__buf_adds(sql, ";\n");
	add_record(sql, &relmq__additions, 1, relmq__additions.count, true);
	relmq__buf_adds(sql, ";\n");
}

static relmq_code record(const relmq__migrate_lock *lock, const relmq__migrations *series, int first, int last,
    bool is_new, relmq__error *err)
{
	relmq__buf sql = { 0 };
	add_record(&sql, series, first, last, is_new);

	relmq_code code = relmq__migrate_lock_renew(lock, err);
	if (code == RELMQ_OK)
		code = relmq__db_run(lock->db, &sql, NULL, err);
	relmq__buf_free(&sql);
	return code;
}

/* After a kill in here, the migrations finish the work. The versions are recorded last, because a waiting program
 * begins when it finds its version. */
static relmq_code create_if_new(
    const relmq__migrate_lock *lock, const char *outbox_keys, bool *created, relmq__error *err)
{
	int version = outbox_keys != NULL ? RELMQ__SCHEMA_ONE_INDEX : RELMQ__SCHEMA_BASE;
	relmq_code code = relmq__schema_create(lock, outbox_keys, created, err);
	if (code != RELMQ_OK || !*created)
		return code;
	code = record(lock, &relmq__additions, 1, relmq__additions.count, true, err);
	return code == RELMQ_OK ? record(lock, &relmq__versions, 1, version, true, err) : code;
}

static relmq_code apply(const relmq__migrate_lock *lock, const relmq__migrations *series, const relmq__migration *m,
    relmq__fix_note *note, relmq__error *err)
{
	relmq__ddl_statement s;
	relmq_code code = RELMQ_OK;
	for (const char *at = m->sql; code == RELMQ_OK && relmq__ddl_next_statement(&at, &s);)
		code = run(lock, &s, note, err);
	return code == RELMQ_OK ? record(lock, series, m->version, m->version, false, err) : code;
}

static relmq_code advance(const relmq__migrate_lock *lock, const relmq__migrations *series, int target,
    relmq__fix_note *note, relmq__span *span, relmq__error *err)
{
	bool table_missing = false;
	relmq_code code = read_version(lock->db, series, &span->from, &table_missing, err);
	span->to = span->from;

	for (int i = 0; code == RELMQ_OK && i < series->count; i++) {
		const relmq__migration *m = &series->items[i];
		if (m->version <= span->from || m->version > target)
			continue;
		code = apply(lock, series, m, note, err);
		if (code == RELMQ_OK)
			span->to = m->version;
	}
	return code;
}

/* Compares the tables again under the lock, because another migration may have run meanwhile, and fixes them. `left`
 * gets a difference that stays. */
static relmq_code fix(const relmq__migrate_lock *lock, relmq__fix_note *note, relmq__error *left, relmq__error *err)
{
	relmq__differences all;
	relmq_code code = relmq__schema_compare(lock->db, &relmq__versions, &all, err);
	if (code == RELMQ_OK)
		code = relmq__fix_refuse_foreign(lock->db, &all, note, err);
	if (code == RELMQ_OK)
		code = relmq__fix(lock, &all, note, left, err);
	relmq__differences_free(&all);
	return code;
}

/* Refuses foreign tables before the lock is taken: Galera's lock creates a table, and a refusal changes nothing. */
static relmq_code check_before_lock(relmq__db *db, relmq__fix_note *note, bool *differs, relmq__error *err)
{
	relmq__differences all = { 0 };
	relmq_code code = relmq__server_verify(db, err);
	if (code != RELMQ_OK)
		return code;

	code = relmq__schema_compare(db, &relmq__versions, &all, err);
	*differs = code != RELMQ_OK || all.count > 0;
	if (code == RELMQ_OK)
		code = relmq__fix_refuse_foreign(db, &all, note, err);
	else if (code == RELMQ_EDB && db->class == RELMQ__DB_RETRY_TX)
		code = RELMQ_OK; /* another migration's DDL was in the way: the comparison under the lock decides */

	relmq__differences_free(&all);
	return code;
}

relmq_code relmq__migrate_to(
    relmq__db *db, int target, const char *outbox_keys, relmq__fix_note *note, relmq__migrated *done, relmq__error *err)
{
	relmq__migrate_lock lock;
	relmq__error left = {};
	bool differs = false, created = false;
	*done = (relmq__migrated){ 0 };

	relmq_code code = check_before_lock(db, note, &differs, err);
	if (code == RELMQ_OK)
		code = relmq__migrate_lock_take(&lock, db, err);
	if (code != RELMQ_OK)
		return code;

	code = create_if_new(&lock, outbox_keys, &created, err);
	if (code == RELMQ_OK && differs)
		code = fix(&lock, note, &left, err);
	if (code == RELMQ_OK)
		code = advance(&lock, &relmq__versions, target, note, &done->versions, err);
	if (code == RELMQ_OK && done->versions.from > relmq__schema_newest())
		code = refuse_newer(db, done->versions.from, err);
	if (code == RELMQ_OK)
		code = advance(&lock, &relmq__additions, relmq__additions.count, note, &done->additions, err);

	/* Tables without any record are new too: a framework has loaded them, or their creation was cut short. */
	if (code == RELMQ_OK && done->versions.from == 0)
		code = relmq__db_runf(db, NULL, err, "%s", RELMQ__SQL_MARK_AS_NEW);
	relmq__migrate_lock_release(&lock);

	if (created)
		done->versions.from = done->additions.from = 0;
	if (code == RELMQ_OK && left.code != RELMQ_OK && err != NULL)
		*err = left;
	return code != RELMQ_OK ? code : left.code;
}

relmq_code relmq__migrate(relmq__db *db, int *from, int *to, relmq__error *err)
{
	relmq__migrated done;
	relmq_code code = relmq__migrate_to(db, RELMQ__SCHEMA_BASE, NULL, NULL, &done, err);
	*from = done.versions.from;
	*to = done.versions.to;
	return code;
}

relmq_code relmq__migrate_preview(relmq__db *db, relmq__migrated *would, relmq__error *err)
{
	bool table_missing = false;
	*would = (relmq__migrated){ .versions.to = RELMQ__SCHEMA_BASE, .additions.to = relmq__additions.count };

	relmq_code code = relmq__server_verify(db, err);
	if (code == RELMQ_OK)
		code = read_version(db, &relmq__versions, &would->versions.from, &table_missing, err);
	if (code == RELMQ_OK && would->versions.from > relmq__schema_newest())
		code = refuse_newer(db, would->versions.from, err);
	if (code == RELMQ_OK)
		code = read_version(db, &relmq__additions, &would->additions.from, &table_missing, err);

	if (would->versions.from > would->versions.to)
		would->versions.to = would->versions.from;
	if (would->additions.from > would->additions.to)
		would->additions.to = would->additions.from;
	return code;
}

/* --- emptied tables -------------------------------------------------------------------------- */

static relmq_code record_if_empty(
    const relmq__migrate_lock *lock, const relmq__migrations *series, int last, relmq__error *err)
{
	int version = 0;
	bool table_missing = false;
	relmq_code code = read_version(lock->db, series, &version, &table_missing, err);
	return code == RELMQ_OK && version == 0 ? record(lock, series, 1, last, true, err) : code;
}

/* Runs in a transaction, in which the comparison sees the new rows. RELMQ_ESCHEMA: the tables are not as they say. */
static relmq_code record_and_compare(const relmq__migrate_lock *lock, relmq__error *err)
{
	relmq__differences all = { 0 };
	int64_t one_index = 0;
	relmq_code code = relmq__db_number(lock->db, 0, &one_index, err,
	    "SELECT 1 FROM information_schema.statistics WHERE table_schema = DATABASE()"
	    " AND table_name = 'message_outbox' AND index_name = 'ready' AND column_name = 'next_retry_at'");

	if (code == RELMQ_OK)
		code = record_if_empty(
		    lock, &relmq__versions, one_index != 0 ? RELMQ__SCHEMA_ONE_INDEX : RELMQ__SCHEMA_BASE, err);
	if (code == RELMQ_OK)
		code = record_if_empty(lock, &relmq__additions, relmq__additions.count, err);

	if (code == RELMQ_OK)
		code = relmq__schema_compare(lock->db, &relmq__versions, &all, err);
	code = code == RELMQ_OK && all.count > 0 ? RELMQ_ESCHEMA : code;
	relmq__differences_free(&all);
	return code;
}

relmq_code relmq__migrate_refill(relmq__db *db, relmq__error *err)
{
	relmq__migrate_lock lock;
	int64_t has_both = 0;
	relmq_code code =
	    relmq__db_number(db, 0, &has_both, err, "SELECT 1 FROM relmq_schema, relmq_schema_addition LIMIT 1");
	if (code != RELMQ_OK || has_both != 0)
		return code;

	code = relmq__migrate_lock_take(&lock, db, err);
	if (code != RELMQ_OK)
		return code;

	code = relmq__db_begin(db, err);
	code = relmq__db_finish(db, code == RELMQ_OK ? record_and_compare(&lock, err) : code, err);
	relmq__migrate_lock_release(&lock);
	return code == RELMQ_ESCHEMA ? RELMQ_OK : code;
}

/* --- checking -------------------------------------------------------------------------------- */

relmq_code relmq__schema_check_version(relmq__db *db, bool has_passed, relmq__error *err)
{
	int version = 0;
	bool table_missing = false;
	relmq_code code = relmq__server_verify(db, err);
	if (code == RELMQ_OK)
		code = read_version(db, &relmq__versions, &version, &table_missing, err);
	if (code != RELMQ_OK || (version >= RELMQ__SCHEMA_BASE && version <= relmq__schema_newest()))
		return code;

	if (table_missing)
		return relmq__fail(err, RELMQ_ESCHEMA, RELMQ_F_FATAL,
		    "database %s has no relmq schema: run `relmq setup`", db->settings->database);
	if (version == 0 && has_passed)
		return RELMQ_OK;
	if (version > relmq__schema_newest())
		return refuse_newer(db, version, err);
	return relmq__fail(err, RELMQ_ESCHEMA, RELMQ_F_FATAL,
	    "database %s has relmq schema version %d and this program needs %d: run `relmq setup`",
	    db->settings->database, version, RELMQ__SCHEMA_BASE);
}

/* The additions are applied in their order, and every account may read relmq_schema. */
relmq_code relmq__schema_check(relmq__db *db, relmq__error *err)
{
	bool has_last_addition = false;
	relmq_code code = relmq__schema_check_version(db, false, err);
	if (code == RELMQ_OK)
		code = relmq__schema_has(db, "relmq_schema", "created_by", &has_last_addition, err);
	if (code != RELMQ_OK || has_last_addition)
		return code;

	return relmq__fail(err, RELMQ_ESCHEMA, RELMQ_F_FATAL,
	    "database %s has the tables of an earlier release: run `relmq setup`", db->settings->database);
}

/* Asks for the column itself and not for the count of additions: an account with rights on single tables may be
 * unable to read the count, or the new table. */
relmq_code relmq__schema_has(relmq__db *db, const char *table, const char *column, bool *has, relmq__error *err)
{
	int64_t unused = 0;
	relmq__error failure = {};

	relmq_code code = relmq__db_number(db, 0, &unused, &failure, "SELECT %s FROM %s LIMIT 0", column, table);
	*has = code == RELMQ_OK;
	if (*has || failure.native == ER_NO_SUCH_TABLE || failure.native == ER_BAD_FIELD_ERROR ||
	    failure.native == RELMQ__ER_NO_SUCH_INDEX || failure.native == ER_TABLEACCESS_DENIED_ERROR ||
	    failure.native == ER_COLUMNACCESS_DENIED_ERROR) {
		db->class = RELMQ__DB_OK;
		return RELMQ_OK;
	}

	if (err != NULL)
		*err = failure;
	return code;
}

relmq_code relmq__schema_require(relmq__db *db, const char *table, const char *column, relmq__error *err)
{
	bool has = false;
	relmq_code code = relmq__schema_has(db, table, column, &has, err);
	if (code != RELMQ_OK || has)
		return code;
	return relmq__fail(
	    err, RELMQ_ESCHEMA, 0, "%s cannot be read: run `relmq migrate`, and check the account's rights", table);
}
