/* db/writable.h - keeps a session from working on a server that has become read-only.
 *
 * read_only stops most accounts, and their first write fails. But a session that only reads would never notice, and an
 * account with global rights can go on writing. So a session that was opened to write asks the server:
 * - once a second, before a statement outside a transaction;
 * - if the account is exempt from read_only, also before and after each commit. The first question keeps the
 *   transaction off the server. The second covers a switch between that question and the commit: the commit then counts
 *   as failed, no message is acked for it, and the work is repeated on the next server.
 *
 * A primary of Group Replication that has lost its majority is not read-only, but its commits hang. Where there is
 * another server to go to, the question of every fifth second includes the group. */
#ifndef RELMQ_DB_WRITABLE_H
#define RELMQ_DB_WRITABLE_H

#include <mysql.h>
#include <stddef.h>
#include <stdint.h>

typedef struct relmq__writable { /* zeroed: the session never asks whether its server is read-only */
	bool watched;
	bool exempt;      /* the account can write on a read-only server */
	bool may_lose;    /* set by the session's owner: a lost commit does no harm, so nothing is asked after one */
	int64_t asked_ms; /* when the server was last seen writable */
	int64_t group_ms; /* how long to wait for the replication group's answer; 0: the group is not asked */
	int64_t ask_group_at_ms;
	bool cut_off; /* the group has not answered, and the connection is shut down */
} relmq__writable;

typedef enum relmq__answer {
	RELMQ__WRITABLE,
	RELMQ__READ_ONLY,
	RELMQ__NO_ANSWER /* the connection has the error */
} relmq__answer;

/** Begins to watch a new session: two round trips. With `group_ms`, also watches the server's replication group, if it
 *  has one. */
relmq__answer relmq__writable_begin(relmq__writable *w, MYSQL *mysql, int64_t group_ms);
/** Asks the server whether it is read-only, in one round trip. Keeps the last statement's insert id, affected rows and
 *  count of warnings. */
relmq__answer relmq__writable_ask(relmq__writable *w, MYSQL *mysql);
/** Is it time to ask for read_only again? At most once a second, and never inside a transaction. */
bool relmq__writable_due(const relmq__writable *w, const MYSQL *mysql);
/** Would this statement, which has no result, commit something that read_only does not stop? */
bool relmq__writable_guards(const relmq__writable *w, const MYSQL *mysql, const char *sql, size_t len);

#endif
