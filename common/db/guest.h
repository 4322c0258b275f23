/* db/guest.h - works on an application's connection, inside the application's transaction. These functions never begin,
 * end or replace the connection or the transaction. They assume nothing about character set, sql_mode, time zone or
 * isolation level. */
#ifndef RELMQ_DB_GUEST_H
#define RELMQ_DB_GUEST_H

#include "db/session.h"

/** Is a transaction open, as far as the last answers of the server tell? */
bool relmq__guest_in_transaction(const MYSQL *mysql);

/** Asks the server for the transaction's state, unless its last answer has told it. `subject` begins an error text.
 *  `last_error` gets the number of the error that may have changed that state, or 0. */
[[nodiscard]] relmq_code relmq__guest_refresh(
    MYSQL *mysql, const char *subject, unsigned *last_error, relmq__error *err);

/** Checks that the next statement will belong to the application's transaction. `subject` begins an error text.
 *
 *  @retval RELMQ_ENOTX no transaction is open
 *  @retval RELMQ_EDB   an earlier error has ended the transaction, or the connection is lost */
[[nodiscard]] relmq_code relmq__guest_check(MYSQL *mysql, const char *subject, relmq__error *err);

/** Call before text statements in the transaction. Stops a client with automatic reconnect from sending them on a new
 *  connection, where each would commit at once. */
void relmq__guest_hold(MYSQL *mysql);

/** Asks whether the client library learns of each USE statement, so that MYSQL.db names the current database. If it
 *  does not, a statement that was prepared earlier may belong to another database. Call inside a transaction. */
[[nodiscard]] relmq_code relmq__guest_sees_use(MYSQL *mysql, bool *sees, relmq__error *err);

/** Fills `err` with RELMQ_EDB and RELMQ_F_TX_LOST, and with RELMQ_F_RETRY unless the error `number` is permanent. */
relmq_code relmq__guest_fail(
    const char *subject, unsigned number, const char *state, const char *text, relmq__error *err);

/** Wraps the connection as a session. Never close that session. */
relmq__db relmq__guest_session(MYSQL *mysql);

#endif
