/* schema/create.h - gives a new installation its final tables from tables.sql: one statement each, and no ALTER. */
#ifndef RELMQ_SCHEMA_CREATE_H
#define RELMQ_SCHEMA_CREATE_H

#include "schema/migrate_lock.h"

/** Whether the database has none of relmq's tables. */
[[nodiscard]] relmq_code relmq__schema_is_absent(relmq__db *db, bool *is_absent, relmq__error *err);
/** Appends the statements that relmq__schema_create() runs, without comments. Each ends with ";\n". */
void relmq__schema_add_script(relmq__buf *sql, const char *outbox_keys);
/** Does nothing if the database has any of relmq's tables. Otherwise creates them all; the caller records the
 *  migrations that they stand for. `outbox_keys`, unless NULL, replace the secondary keys of the outbox. */
[[nodiscard]] relmq_code relmq__schema_create(
    const relmq__migrate_lock *lock, const char *outbox_keys, bool *created, relmq__error *err);

#endif
