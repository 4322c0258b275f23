/* db/server_defaults.h - what a new session of the application gets from the server: the isolation level, sql_mode and
 * the time zone. A handler's session follows the first two. docs/guides/HANDLERS.md lists what stays different. */
#ifndef RELMQ_DB_SERVER_DEFAULTS_H
#define RELMQ_DB_SERVER_DEFAULTS_H

#include "db/session.h"

/** Fills db->server_defaults. Call before the first SET of a new session, so that init_connect counts too. */
RELMQ_CHECK relmq_code relmq__server_defaults_read(relmq__db *db, relmq_error *err);

/** Gives the session a handler's isolation level, until relmq__db_release_level(). Call outside a transaction. The
 *  level is the session's, so it also holds for a transaction that a procedure begins by itself. */
RELMQ_CHECK relmq_code relmq__db_hold_level(relmq__db *db, relmq__isolation_level level, relmq_error *err);
/** Sends nothing: the session returns to READ COMMITTED only before a statement that needs it. So a worker that runs
 *  one message after another sets the level once. */
static inline void relmq__db_release_level(relmq__db *db)
{
	db->isolation.is_held = false;
}
/** For relmq__db_send(): returns to READ COMMITTED if `sql` needs that. */
RELMQ_CHECK relmq_code relmq__db_restore_level(relmq__db *db, const char *sql, size_t len, relmq_error *err);

/** Calls `warn` with one line for each setting of this server under which a statement means something else in a
 *  handler than in the application. */
void relmq__server_defaults_compare(relmq__db *db, void (*warn)(const char *line));

#endif
