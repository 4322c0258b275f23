/* db/server_defaults.c - reads a new session's variables, and switches the isolation level, the time zone and sql_mode
 * for handlers. */
#include <stdio.h>
#include <string.h>
#include <strings.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "db/session.h"

static const struct {
	const char *shown, *sql;
} levels[] = {
	[RELMQ__LEVEL_READ_COMMITTED] = { "READ-COMMITTED", "READ COMMITTED" },
	[RELMQ__LEVEL_SERVER] = { "no server shows this", NULL },
	[RELMQ__LEVEL_REPEATABLE_READ] = { "REPEATABLE-READ", "REPEATABLE READ" },
	[RELMQ__LEVEL_SERIALIZABLE] = { "SERIALIZABLE", "SERIALIZABLE" },
	[RELMQ__LEVEL_READ_UNCOMMITTED] = { "READ-UNCOMMITTED", "READ UNCOMMITTED" },
};

/* The parts of sql_mode that can change a statement's result. A session for handlers always has the followed ones. */
#define FOLLOWED_MODES                                                                            \
	"PIPES_AS_CONCAT,NO_AUTO_VALUE_ON_ZERO,NO_UNSIGNED_SUBTRACTION,TIME_TRUNCATE_FRACTIONAL," \
	"TIME_ROUND_FRACTIONAL,IGNORE_SPACE,REAL_AS_FLOAT,ALLOW_INVALID_DATES,PAD_CHAR_TO_FULL_LENGTH"
/* relmq's statements in a handler's transaction mean the same with these, but not all its other statements do. Only a C
 * handler gets them: for a `sql` handler, relmq's lexer must end a quote where the server does. */
#define HELD_MODES "ANSI_QUOTES,NO_BACKSLASH_ESCAPES,MSSQL,SIMULTANEOUS_ASSIGNMENT,HIGH_NOT_PRECEDENCE"
/* These would change the claim of a message too. */
#define REFUSED_MODES    "ORACLE,EMPTY_STRING_IS_NULL"
#define UNFOLLOWED_MODES HELD_MODES "," REFUSED_MODES

/* Writes each of the `wanted` modes that `sql_mode` has, with a comma before it. No wanted name is part of another
 * mode's name. `out` has room for all of them. */
static void select_modes(char *out, const char *sql_mode, const char *wanted)
{
	for (size_t len; *wanted != '\0'; wanted += len + (wanted[len] == ',')) {
		len = strcspn(wanted, ",");
		if (memmem(sql_mode, strlen(sql_mode), wanted, len) == NULL)
			continue;

		*out++ = ',';
		out = mempcpy(out, wanted, len);
	}
	*out = '\0';
}

static void follow_modes(relmq__db *db, const char *sql_mode)
{
	static const char strict[] = "'" RELMQ__DB_STRICT_MODES, followed[] = FOLLOWED_MODES RELMQ__DB_ZERO_DATE_MODES;
	char *literal = db->server_defaults.sql_mode;
	static_assert(sizeof(strict) + sizeof(followed) < sizeof(db->server_defaults.sql_mode), "room for all modes");
	static_assert(sizeof(UNFOLLOWED_MODES) < sizeof(db->server_defaults.lacking_modes), "room for all modes");

	select_modes(db->server_defaults.lacking_modes, sql_mode, UNFOLLOWED_MODES);

	select_modes(mempcpy(literal, strict, strlen(strict)), sql_mode, followed);
	memcpy(literal + strlen(literal), "'", sizeof("'"));
}

/* The session still has the server's limits. No max_join_size refuses a query without tables, and its LIMIT overrides
 * sql_select_limit. Each server reads only the comment with its own name for the level, also behind a proxy that claims
 * to be the other server. */
relmq_code relmq__server_defaults_read(relmq__db *db, relmq__error *err)
{
	enum { SQL_MODE, TIME_ZONE, LEVEL };
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT @@sql_mode, @@time_zone /*M! , @@tx_isolation */ /*!50720 , @@transaction_isolation */ LIMIT 1");

	db->server_defaults.level = RELMQ__LEVEL_REPEATABLE_READ;
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;
	if (row != NULL) {
		follow_modes(db, row[SQL_MODE] != NULL ? row[SQL_MODE] : "");
		(void) snprintf(db->server_defaults.time_zone, sizeof(db->server_defaults.time_zone), "%s",
		    row[TIME_ZONE] != NULL ? row[TIME_ZONE] : "");

		const char *level = mysql_num_fields(rows) > LEVEL && row[LEVEL] != NULL ? row[LEVEL] : "";
		for (size_t i = 0; i < sizeof(levels) / sizeof(levels[0]); i++)
			if (strcmp(level, levels[i].shown) == 0)
				db->server_defaults.level = (relmq__isolation_level) i;
	}

	mysql_free_result(rows);
	return code;
}

/* --- changes ---------------------------------------------------------------------------------- */

enum { COMPARE_MS = 10000 };

static relmq_code hash_globals(relmq__db *db, uint64_t *hash, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT CONCAT_WS(';', @@global.time_zone, @@global.system_time_zone, @@global.%s, @@global.sql_mode,"
	    " @@global.init_connect, @@global.max_allowed_packet, @@global.foreign_key_checks, @@global.unique_checks)",
	    db->is_mariadb ? "tx_isolation" : "transaction_isolation");

	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;
	if (row != NULL && row[0] != NULL)
		*hash = relmq__hash(row[0], strlen(row[0]));
	mysql_free_result(rows);

	db->globals.compare_at_ms = relmq__now_ms() + RELMQ_FAIL_NUMBER("session.globals_ms", COMPARE_MS);

	bool is_refused = code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT;
	relmq__db_note_feature(is_refused, "hides the global variables, so only a new session follows a SET GLOBAL");
	return is_refused ? RELMQ_OK : code;
}

relmq_code relmq__server_defaults_note(relmq__db *db, relmq__error *err)
{
	return hash_globals(db, &db->globals.hash, err);
}

void relmq__db_close_if_outdated(relmq__db *db)
{
	relmq__error ignored; /* a lost session fails the owner's next statement too */
	uint64_t hash = db->globals.hash;
	if (db->mysql == NULL || db->globals.compare_at_ms == 0 || relmq__now_ms() < db->globals.compare_at_ms)
		return;

	if (hash_globals(db, &hash, &ignored) == RELMQ_OK && hash != db->globals.hash)
		relmq__db_close(db);
}

/* --- the time zone ---------------------------------------------------------------------------- */

static bool is_unset(const char *zone)
{
	return zone == NULL || zone[0] == '\0';
}

bool relmq__zone_is_utc(const char *zone)
{
	return is_unset(zone) || strcasecmp(zone, "UTC") == 0;
}

/* The value of the variable time_zone for a queue's key; "" for UTC, whose name a server knows only from its tables. */
static const char *zone_value(const relmq__db *db, const char *zone)
{
	if (relmq__zone_is_utc(zone))
		return "";
	return strcmp(zone, "server") == 0 ? db->server_defaults.time_zone : zone;
}

relmq_code relmq__db_hold_zone(relmq__db *db, const char *zone, relmq__error *err)
{
	const char *value = zone_value(db, zone);
	if (strcmp(value, db->time_zone) == 0)
		return RELMQ_OK;

	relmq_code code = relmq__db_runf(db, NULL, err, "SET time_zone = %s:text", value[0] != '\0' ? value : "+00:00");
	if (code == RELMQ_OK)
		(void) snprintf(db->time_zone, sizeof(db->time_zone), "%s", value);
	return code;
}

/* The server's zone is compared at two times of the year, because London has UTC only in winter. */
static relmq_code compare_with_utc(relmq__db *db, int64_t *differs, relmq__error *err)
{
	return relmq__db_number(db, 0, differs, err,
	    "SELECT MAX(CONVERT_TZ(t, '+00:00', %s:text) <> t)"
	    " FROM (SELECT NOW() AS t UNION SELECT NOW() + INTERVAL 6 MONTH) times",
	    db->server_defaults.time_zone);
}

/* Only the application knows whether its DATETIME columns have the server's local time, or UTC. */
static relmq_code require_utc_server(relmq__db *db, relmq__error *err)
{
	int64_t differs = 0;
	relmq_code code = compare_with_utc(db, &differs, err);
	if (code != RELMQ_OK || differs == 0)
		return code;

	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "the server's time zone %s is not UTC, so NOW() and DATETIME columns could be hours off; give the queue"
	    " \"time_zone\": \"server\" if your application stores local time, or \"time_zone\": \"UTC\"",
	    db->server_defaults.time_zone);
}

relmq_code relmq__db_check_zone(relmq__db *db, const char *zone, relmq__error *err)
{
	const char *value = zone_value(db, zone);
	int64_t is_known = 0;
	if (is_unset(zone))
		return require_utc_server(db, err);
	if (value[0] == '\0')
		return RELMQ_OK;

	relmq_code code =
	    relmq__db_number(db, 0, &is_known, err, "SELECT CONVERT_TZ(NOW(), '+00:00', %s:text) IS NOT NULL", value);
	if (code != RELMQ_OK || is_known)
		return code;
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "time_zone: the server knows no zone \"%s\"; load its time zone tables, or write an offset such as +08:00",
	    value);
}

bool relmq__server_zone_differs(relmq__db *db)
{
	int64_t differs = 0;
	relmq__error ignored; /* a lost session fails the caller's next statement too */
	return compare_with_utc(db, &differs, &ignored) == RELMQ_OK && differs != 0;
}

bool relmq__db_zone_has_summer_time(relmq__db *db, const char *zone)
{
	const char *value = zone_value(db, zone);
	int64_t offsets = 0;
	relmq__error ignored; /* a lost session fails the caller's next statement too */
	if (value[0] == '\0')
		return false;

	relmq_code code = relmq__db_number(db, 0, &offsets, &ignored,
	    "SELECT COUNT(DISTINCT TIMESTAMPDIFF(MINUTE, t, CONVERT_TZ(t, '+00:00', %s:text)))"
	    " FROM (SELECT NOW() AS t UNION SELECT NOW() + INTERVAL 4 MONTH"
	    " UNION SELECT NOW() + INTERVAL 8 MONTH) times",
	    value);
	return code == RELMQ_OK && offsets > 1;
}

/* --- sql_mode --------------------------------------------------------------------------------- */

relmq_code relmq__db_hold_modes(relmq__db *db, bool on, relmq__error *err)
{
	char held[sizeof("," HELD_MODES)];
	if (db->server_defaults.lacking_modes[0] == '\0' || on == db->has_all_modes)
		return RELMQ_OK;

	select_modes(held, on ? db->server_defaults.lacking_modes : "", HELD_MODES);
	relmq_code code =
	    relmq__db_runf(db, NULL, err, "SET sql_mode = CONCAT(%s, %s:text)", db->server_defaults.sql_mode, held);
	if (code == RELMQ_OK)
		db->has_all_modes = on;
	return code;
}

relmq_code relmq__db_check_modes(const relmq__db *db, relmq__error *err)
{
	char refused[sizeof("," REFUSED_MODES)];
	select_modes(refused, db->server_defaults.lacking_modes, REFUSED_MODES);
	if (refused[0] == '\0')
		return RELMQ_OK;

	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "a C handler cannot get the server's sql_mode %s, so its statements could mean something else than in your"
	    " application; remove that mode from the server's default, and let the application set it for its sessions",
	    refused + 1);
}

/* --- the isolation level ---------------------------------------------------------------------- */

relmq_code relmq__db_hold_level(relmq__db *db, relmq__isolation_level level, relmq__error *err)
{
	level = level == RELMQ__LEVEL_SERVER ? db->server_defaults.level : level;
	db->isolation.is_held = true;
	if (level == db->isolation.level)
		return RELMQ_OK;

	relmq_code code =
	    relmq__db_runf(db, NULL, err, "SET SESSION TRANSACTION ISOLATION LEVEL %s", levels[level].sql);
	if (code == RELMQ_OK)
		db->isolation.level = level;
	return code;
}

static bool begins(const char *sql, size_t len, const char *words)
{
	return len > strlen(words) && memcmp(sql, words, strlen(words)) == 0;
}

/* Outside a transaction, a single SELECT reads the same rows at every level from READ COMMITTED up. */
relmq_code relmq__db_restore_level(relmq__db *db, const char *sql, size_t len, relmq__error *err)
{
	if (db->isolation.is_held || db->mysql == NULL)
		return RELMQ_OK;

	if (db->time_zone[0] != '\0' || db->has_all_modes) {
		db->isolation.is_held = true; /* or the SET would come back here */
		relmq_code code = relmq__db_hold_zone(db, "UTC", err);
		if (code == RELMQ_OK)
			code = relmq__db_hold_modes(db, false, err);
		relmq__db_release_level(db);
		if (code != RELMQ_OK)
			return code;
	}

	if (db->isolation.level == RELMQ__LEVEL_READ_COMMITTED)
		return RELMQ_OK;

	bool is_select = (begins(sql, len, "SELECT ") || begins(sql, len, RELMQ__DB_MARIADB_SHORT_SELECT)) &&
	    memchr(sql, ';', len) == NULL;
	if (is_select && db->isolation.level != RELMQ__LEVEL_READ_UNCOMMITTED)
		return RELMQ_OK;

	relmq_code code = relmq__db_hold_level(db, RELMQ__LEVEL_READ_COMMITTED, err);
	relmq__db_release_level(db);
	return code;
}
