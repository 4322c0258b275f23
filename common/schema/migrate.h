/* schema/migrate.h - bring a database to the schema this library needs. Knows no AMQP. */
#ifndef RELMQ_SCHEMA_MIGRATE_H
#define RELMQ_SCHEMA_MIGRATE_H

#include <relmq/version.h>

#include "db/session.h"
#include "schema/fix.h"
#include "schema/schema.h"

#define RELMQ__SQL_MARK_AS_NEW "UPDATE relmq_schema SET created_by = '" RELMQ_VERSION "' WHERE version = 1"

/** The newest version that this library knows: the number of the last file in common/schema. */
int relmq__schema_newest(void);

/** How many migrations of a series a database had before and after. */
typedef struct relmq__span {
	int from, to;
} relmq__span;

typedef struct relmq__migrated {
	relmq__span versions, additions;
} relmq__migrated;

/** Opens a session that suits migrations: one statement may take a day. Changes `settings`, which must outlive the
 *  session. `db` need not be initialized; close it also after a failure. */
[[nodiscard]] relmq_code relmq__migrate_open(relmq__db *db, relmq__mysql_settings *settings, relmq__error *err);

/** Makes one query.
 *  @retval RELMQ_ESCHEMA with RELMQ_F_FATAL: the server is unsuitable, and the text says what to do */
[[nodiscard]] relmq_code relmq__server_verify(relmq__db *db, relmq__error *err);

/**
 * Fix the tables that exist, then apply the missing versions up to `target`, then the missing additions. Several
 * callers may run at once, and the next call finishes a migration that was cut short. Nothing is ever taken back.
 *
 * A database without any of relmq's tables gets its final ones instead, whatever `target` is. `outbox_keys` are then
 * the secondary keys of its outbox at version 7; NULL: those of tables.sql, at version 6.
 * @retval RELMQ_ESCHEMA the database is newer than this library, the server is unsuitable, or a table is foreign
 * (nothing was changed); or all else is done, and a table still differs
 */
[[nodiscard]] relmq_code relmq__migrate_to(relmq__db *db, int target, const char *outbox_keys, relmq__fix_note *note,
    relmq__migrated *done, relmq__error *err);
/** Like relmq__migrate_to(), up to RELMQ__SCHEMA_BASE. @param[out] from,to versions before and after */
[[nodiscard]] relmq_code relmq__migrate(relmq__db *db, int *from, int *to, relmq__error *err);
/** Appends the statements that record all migrations in a database whose tables were just created, at version 7. */
void relmq__migrate_add_records(relmq__buf *sql);
/** Fills an emptied relmq_schema or relmq_schema_addition, if the tables are those that all migrations make. Otherwise
 *  changes nothing, which is no failure. Runs no DDL on the tables. */
[[nodiscard]] relmq_code relmq__migrate_refill(relmq__db *db, relmq__error *err);
/** The spans that relmq__migrate() would report. Changes nothing. */
[[nodiscard]] relmq_code relmq__migrate_preview(relmq__db *db, relmq__migrated *would, relmq__error *err);

/**
 * RELMQ_OK when the database has a version from RELMQ__SCHEMA_BASE to the newest, whatever its additions are.
 * Otherwise RELMQ_ESCHEMA with RELMQ_F_FATAL and one line that says what to do. If an earlier session of a daemon
 * `has_passed`, an emptied relmq_schema passes too.
 */
[[nodiscard]] relmq_code relmq__schema_check_version(relmq__db *db, bool has_passed, relmq__error *err);
/** For a command: the same, and the database must have all additions. */
[[nodiscard]] relmq_code relmq__schema_check(relmq__db *db, relmq__error *err);

/**
 * For status, trace and uninstall, which work on any schema: can this session read a column? *has is false when the
 * table or the column is missing or the account has no right to it. One round trip that reads no row; call it outside a
 * transaction. `relmq migrate` can turn a no into a yes at any time. `table` and `column` are constants: they are not
 * quoted.
 */
[[nodiscard]] relmq_code relmq__schema_has(
    relmq__db *db, const char *table, const char *column, bool *has, relmq__error *err);
/** For a command that cannot do without a table. Asks as relmq__schema_has() does.
 *  @retval RELMQ_ESCHEMA the column cannot be read; the text says what to do */
[[nodiscard]] relmq_code relmq__schema_require(relmq__db *db, const char *table, const char *column, relmq__error *err);

#endif
