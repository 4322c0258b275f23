/* db/multi_query.h - sends several statements in one round trip, and reads their results in order. Knows no table.
 *
 *     relmq__multi_query_begin(multi);
 *     size_t read = relmq__multi_query_add(multi, sql, RELMQ__MULTI_ROWS);      // `sql` is copied
 *     code = relmq__multi_query_run(db, multi, err);
 *     if (code == RELMQ_OK)
 *             row = mysql_fetch_row(multi->results[read].rows);
 *
 * The server stops at the first statement that fails. It does not stop for what only the caller can check, such as a
 * count of 0, so a COMMIT that depends on such a result belongs in a later multi-query. A multi-query that writes
 * outside a transaction must set `commits`.
 *
 * A session switches multi-statements on at its first multi-query. Where a server or proxy refuses that, and on an
 * application's connection, the statements go one by one with the same results. Only those that are marked by
 * relmq__multi_query_send_ahead() may then share a round trip with the statement before. */
#ifndef RELMQ_DB_MULTI_QUERY_H
#define RELMQ_DB_MULTI_QUERY_H

#include "db/session.h"

typedef enum relmq__multi_query_kind {
	RELMQ__MULTI_PLAIN = 0, /* one result; rows are dropped */
	RELMQ__MULTI_ROWS,      /* one result; rows are kept */
	RELMQ__MULTI_VARIABLES, /* like PLAIN, for a SET of user variables, which counts as no change of the session */
	RELMQ__MULTI_BEGIN,     /* like PLAIN, for START TRANSACTION, which MySQL flags like a change of the session */
	RELMQ__MULTI_CALL,      /* any number of results with rows, which are dropped, and then one without */
	RELMQ__MULTI_ANY        /* unknown results; the next statement takes another round trip */
} relmq__multi_query_kind;

typedef struct relmq__multi_query_result {
	uint64_t affected; /* 0 for a statement that returns rows */
	unsigned warnings;
	bool reports_variables,
	    reports_change; /* the result has an entry of these two of the server's session trackers */
	MYSQL_RES *rows;    /* for the kind RELMQ__MULTI_ROWS; the multi-query frees them */
	relmq__multi_query_kind kind;
	size_t from, to; /* the statement's text in `sql` */
	bool goes_ahead; /* see relmq__multi_query_send_ahead() */
} relmq__multi_query_result;

/* A zeroed struct is ready for use. */
typedef struct relmq__multi_query {
	relmq__buf sql;
	relmq__multi_query_result *results; /* one for each statement; valid below `done` */
	size_t count, capacity;
	size_t done;  /* how many statements have succeeded; after a failure, the position of the failed one */
	bool commits; /* the multi-query commits, so the run checks that the server is writable: see db/writable.h */
	bool ran_past_failure; /* the last run had sent statements ahead, behind the one that failed */
} relmq__multi_query;

/** Appends one statement without a ";", and returns its position. A lack of memory, also in `sql`, fails the run. */
size_t relmq__multi_query_add(relmq__multi_query *multi, const relmq__buf *sql, relmq__multi_query_kind kind);
/** Like relmq__multi_query_add(), for a constant statement without rows. */
size_t relmq__multi_query_say(relmq__multi_query *multi, const char *sql);
/** Like relmq__multi_query_add(), for a constant statement whose rows are wanted. */
size_t relmq__multi_query_ask(relmq__multi_query *multi, const char *sql);
/** Marks the last statement as one that does no harm if it runs after a failure of those before it, and then runs
 *  again. So it need not wait for their answers where multi-statements are off: see db/send_ahead.h. A run still ends
 *  at the first failure, and drops the later results. This statement and the one before must have one result each. */
void relmq__multi_query_send_ahead(relmq__multi_query *multi);
/** Appends START TRANSACTION. */
void relmq__multi_query_add_begin(relmq__multi_query *multi);
/** Resets the multi-query, and appends START TRANSACTION. */
void relmq__multi_query_begin(relmq__multi_query *multi);
/** Appends COMMIT as the last statement. After a failed run, call relmq__db_give_up() as after any failure. */
void relmq__multi_query_commit(relmq__multi_query *multi);

/** Runs the statements from `done` on; more may be added and run afterwards. Fails like relmq__db_run(), and no result
 *  stays unread. RELMQ_ETOOBIG: a single statement exceeds max_allowed_packet, and was not sent.
 *
 *  Takes one round trip for each megabyte, or for each max_allowed_packet if that is less. The session's read time-out
 *  bounds each statement. */
[[nodiscard]] relmq_code relmq__multi_query_run(relmq__db *db, relmq__multi_query *multi, relmq__error *err);

/** The most bytes of SQL that one round trip carries. A longer statement is sent alone. */
size_t relmq__multi_query_room(const relmq__db *db);

/** Forgets the statements and frees their rows. */
void relmq__multi_query_reset(relmq__multi_query *multi);
void relmq__multi_query_free(relmq__multi_query *multi);

/** Call before an application's code gets db->mysql: switches multi-statements off, until
 *  relmq__multi_query_end_lending(). */
[[nodiscard]] relmq_code relmq__multi_query_lend(relmq__db *db, relmq__error *err);
/** Lets multi-queries switch multi-statements on again, if that saves more round trips than the switching costs. */
static inline void relmq__multi_query_end_lending(relmq__db *db)
{
	db->together.stays_off = false;
}
/** Call after an application's code has had db->mysql: selects the configured database again, if the code has selected
 *  another. The session keeps the code's last error, unless the selection fails. First drops the results that the code
 *  has left unread; false: one of those was an error. */
bool relmq__multi_query_take_back(relmq__db *db);

#endif
