/* schema/statement.h - runs one statement of a migration or of a fix, without harm to the other users of the server. */
#ifndef RELMQ_SCHEMA_STATEMENT_H
#define RELMQ_SCHEMA_STATEMENT_H

#include "schema/ddl.h"
#include "schema/migrate_lock.h"

/** Gets one line about a table. `fixed`: the line needs no action. May be NULL. */
typedef void relmq__fix_note(bool fixed, const char *line);

constexpr int64_t RELMQ__ANY_ROWS = INT64_MAX;

/** Renews the lock, and runs the statement as db/table_lock.h describes. `err` must not be NULL.
 *
 *  Some ALTERs copy the table, and keep its writers out meanwhile. For a table of more than `few_rows` rows, the server
 *  is told to refuse that. */
[[nodiscard]] relmq_code relmq__statement_run(const relmq__migrate_lock *lock, const relmq__ddl_statement *s,
    int64_t few_rows, relmq__fix_note *note, relmq__error *err);

/** Is the default of message_outbox.msg_id still UUID(), or is the table yet to be made? Any other default is either
 *  today's or the user's own, and no migration replaces it. */
[[nodiscard]] relmq_code relmq__default_id_is_old(relmq__db *db, bool *is_old, relmq__error *err);

/** Has the table a comment? No migration replaces one. False if the table is yet to be made. */
[[nodiscard]] relmq_code relmq__table_has_comment(relmq__db *db, relmq__ddl_text table, bool *has, relmq__error *err);

#endif
