/* db/send_ahead.h - sends several requests before it reads the first answer. That saves round trips on a session whose
 * multi-statements must stay off, because an application's code gets the connection. Only db/multi_query.c uses this.
 *
 * Both servers answer such requests in order, and run each of them even if an earlier one has failed. A proxy that
 * reads the protocol may drop the connection instead, or leave a request unanswered. So a session sends ahead only if
 * its connection id shows that it talks to the server itself.
 *
 *     relmq__send_ahead_begin()    relmq__send_ahead_add() ...    relmq__send_ahead_flush()
 *     relmq__send_ahead_await(), and read the result ...          relmq__send_ahead_end() */
#ifndef RELMQ_DB_SEND_AHEAD_H
#define RELMQ_DB_SEND_AHEAD_H

#include "db/session.h"

bool relmq__send_ahead_is_possible(const relmq__db *db);

/** Holds the following requests back, so that they leave in one packet of the network. */
void relmq__send_ahead_begin(relmq__db *db);
/** Sends one statement, which must be shorter than 16 MiB and have one result. False: the connection has an error. */
[[nodiscard]] bool relmq__send_ahead_add(relmq__db *db, const char *sql, size_t len);
void relmq__send_ahead_flush(relmq__db *db);
/** Waits for the next statement's result, up to the session's read time-out. False: the connection has an error. */
[[nodiscard]] bool relmq__send_ahead_await(relmq__db *db);
/** A lost session may show such a proxy, but a KILL or a restart looks the same. So it only causes a test. */
void relmq__send_ahead_end(bool is_lost);
/** Call before relmq__send_ahead_begin(). After a lost session, it sends harmless requests ahead. If those are dropped,
 *  it fails, and no session of the process sends ahead for an hour. */
[[nodiscard]] relmq_code relmq__send_ahead_test(relmq__db *db, relmq__error *err);

#endif
