/* db/kept.h - the prepared statements and other state that an application's code keeps for a session, through the
 * functions relmq_session_* of relmq/consumer.h. That code knows only the MYSQL, so each thread notes the sessions that
 * it has lent. */
#ifndef RELMQ_DB_KEPT_H
#define RELMQ_DB_KEPT_H

#include "db/session.h"

/** Call before and after the application's code, on its thread. Pairs may nest, as for a step in a handler. */
void relmq__kept_begin_call(relmq__db *db);
void relmq__kept_end_call(const relmq__db *db);
/** Releases all that is kept. Call before the session is closed or reset. */
void relmq__kept_release(relmq__db *db);

#endif
