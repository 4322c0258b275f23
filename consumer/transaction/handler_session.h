/* consumer/transaction/handler_session.h - keeps what a handler does to its session from relmq's own statements and
 * from other messages. README.md has the rules. Knows no message.
 *
 *     relmq__handler_session_begin()     START TRANSACTION, handler
 *     relmq__handler_session_restore()   relmq's own statements, COMMIT or ROLLBACK
 *     relmq__handler_session_end()
 *
 * `is_code`: the handler is an application's function, whose results relmq does not see. The functions do nothing on an
 * application's own connection. */
#ifndef RELMQ_CONSUMER_TRANSACTION_HANDLER_SESSION_H
#define RELMQ_CONSUMER_TRANSACTION_HANDLER_SESSION_H

#include "consumer/queue/work_queue.h"
#include "db/multi_query.h"

/* Has a row if a user variable of a handler has a value. Only MariaDB has that table. */
#define RELMQ__ASK_FOR_VARIABLES                          \
	"SELECT 1 FROM information_schema.USER_VARIABLES" \
	" WHERE VARIABLE_VALUE IS NOT NULL AND LEFT(VARIABLE_NAME, 6) <> 'relmq_'"

/** Call between messages. Whether RELMQ__ASK_FOR_VARIABLES works, and finds no variable, such as one of
 *  init_connect. */
[[nodiscard]] relmq_code relmq__handler_session_lists_variables(relmq__db *db, bool *lists, relmq__error *err);
/** Call between messages. Whether the server, and any proxy, flags a statement that has changed the session. */
[[nodiscard]] relmq_code relmq__handler_session_is_tracked(relmq__db *db, bool *is_tracked, relmq__error *err);

/** The time-out of a queue's handler; 0 ms unless that is a `sql` or C handler. */
relmq__time_limit relmq__handler_session_limit(const relmq__work_queue *q, const relmq__mysql_settings *s);
/** The isolation level of a queue's handler. A saga's coordinator touches only relmq's tables, and keeps theirs. */
relmq__isolation_level relmq__handler_session_level(const relmq__work_queue *q);
/** The time zone of a queue's handler, for relmq__db_hold_zone(). */
const char *relmq__handler_session_zone(const relmq__work_queue *q);
/** Call for each new session. RELMQ_ECONFIG with RELMQ_F_FATAL: with this server's time zone or sql_mode, the queue's
 *  handler could store wrong values. */
[[nodiscard]] relmq_code relmq__handler_session_check(const relmq__work_queue *q, relmq__db *db, relmq__error *err);

/** From now on, db->state.changed tells whether the session was changed. Lends the session to code
 *  (db/multi_query.h), and holds level, zone and modes (db/server_defaults.c). Only code may leave its transaction
 *  alone for long, so any other handler's session gets the short limit of silence. */
[[nodiscard]] relmq_code relmq__handler_session_begin(relmq__db *db, bool is_code, relmq__time_limit limit,
    relmq__isolation_level level, const char *zone, relmq__error *err);
/** Appends the question whether code has changed the session, and returns its position. */
size_t relmq__handler_session_ask_for_changes(const relmq__db *db, relmq__multi_query *multi);
/** Sets db->state.changed by the answer to that question. */
void relmq__handler_session_read_changes(relmq__db *db, MYSQL_RES *rows);
/** If the session was changed, restores what relmq's own statements depend on. Leaves the transaction open, except
 *  that `succeeded` frees locked tables, which commits. `must_ask`: code has run since the last such question. */
[[nodiscard]] relmq_code relmq__handler_session_restore(
    relmq__db *db, bool must_ask, bool succeeded, relmq__error *err);

/** Appends the statement that frees the handler's named locks, and takes relmq's own again. It follows the COMMIT. */
void relmq__handler_session_add_locks(relmq__db *db, relmq__multi_query *multi);
/** The same for a handler that takes no named lock, by what is known of the schema: at most every 100 ms. That frees
 *  the locks of a trigger that is too new to be known. */
void relmq__handler_session_add_locks_if_due(relmq__db *db, relmq__multi_query *multi);
/** Call between transactions. Frees the named locks if no COMMIT has followed the one that left them alone. */
[[nodiscard]] relmq_code relmq__handler_session_free_overdue_locks(relmq__db *db, relmq__error *err);

/** On MariaDB: rolls back a `sql` handler's statements, and ends like relmq__handler_session_end(). That takes one
 *  round trip unless the failed statement has changed the session. */
void relmq__handler_session_roll_back(relmq__db *db);
/** Call after the transaction. Resets a changed session, or closes it if that fails. Keeps db->class. `has_locks`: the
 *  COMMIT has dealt with the named locks. */
void relmq__handler_session_end(relmq__db *db, bool has_locks);

#endif
