/* admin/install/setup/tables.h - the database's part of `relmq setup`, which `relmq migrate` shares. */
#ifndef RELMQ_ADMIN_INSTALL_SETUP_TABLES_H
#define RELMQ_ADMIN_INSTALL_SETUP_TABLES_H

#include "outbox/indexes.h"

/** Migrates, and prints what has changed. `choice` is for an outbox that is created now. */
[[nodiscard]] relmq_code relmq__tables_migrate(
    relmq__db *db, const relmq__settings *s, int target, relmq__index_choice choice, relmq__error *err);
/** Adds and drops the outbox's optional indexes, and prints why. */
[[nodiscard]] relmq_code relmq__tables_set_indexes(
    relmq__db *db, const relmq__settings *s, relmq__index_choice choice, relmq__error *err);
/** Migrates, and adds the indexes that are needed. It drops an index only in a database that was new. */
[[nodiscard]] relmq_code relmq__tables_set_up(relmq__db *db, const relmq__settings *s, relmq__error *err);
/** Changes nothing. Prints what a migration would change, or with `as_sql` its statements. A NULL `db` stands for an
 *  empty database. That gets the final tables, and no ALTER.
 *  @retval RELMQ_ESCHEMA a table is foreign, or differs in a way that no statement fixes */
[[nodiscard]] relmq_code relmq__tables_preview(relmq__db *db, const relmq__settings *s, bool as_sql, relmq__error *err);
/** Closes the session and returns the exit status. Reports a failure, and for a missing right the GRANT. */
int relmq__tables_close(
    relmq__db *db, const char *command, const relmq__mysql_settings *s, relmq_code code, const relmq__error *err);

/* --- statements.c ---------------------------------------------------------------------------- */

/** Prepares the handlers' statements on the server. A failure is only a warning: the application's tables may be made
 *  later, and the consumer may have another account. */
void relmq__setup_statements(const relmq__settings *s);

#endif
