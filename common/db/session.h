/* db/session.h - one MySQL or MariaDB connection with the settings that every part
 * of relmq relies on: utf8mb4, time zone UTC, READ COMMITTED, strict mode, bounded
 * waits, no silent reconnect, autocommit on. Knows no table and no AMQP.
 *
 * OWNERSHIP one thread owns a session. BLOCKING every call is bounded by the
 * connect, read and write time-outs of the settings. */
#ifndef RELMQ_DB_SESSION_H
#define RELMQ_DB_SESSION_H

#include <mysql.h>
#include <stdint.h>
#include <stdlib.h>

#include "base/buf.h"
#include "base/error.h"
#include "db/classify.h"
#include "db/literal.h"
#include "db/writable.h"
#include "settings/hosts.h"
#include "settings/settings.h"

/* Begins a SELECT that waits only a second for a locked table. */
#define RELMQ__DB_MARIADB_SHORT_SELECT "SET STATEMENT lock_wait_timeout = 1 FOR SELECT"

typedef struct relmq__db {
	MYSQL *mysql; /* NULL while closed */
	const relmq__mysql_settings *settings;
	relmq__hosts hosts;         /* zero at first; kept from one opening to the next */
	bool is_mariadb;            /* the server, not the client library */
	bool read_only;             /* relmq__db_open_any() found no writable server */
	relmq__db_class class;      /* of the last failure on this session */
	unsigned lock_wait_s;       /* the limit of lock waits that the session has now */
	unsigned usual_lock_wait_s; /* the limit that the session was opened with */
	int64_t denied_ms;          /* when a right was first missing since the database was chosen; 0: never */
	bool limits_silence;        /* see relmq__db_limit_silence() */
	int64_t used_ms;            /* when the last statement was sent */
	relmq__writable writable;
	struct relmq__renewer *leases; /* of the locks that this session holds in a cluster (db/lock.h); or NULL */
	void (*end_leases)(struct relmq__renewer *leases); /* called when the session is closed */
	struct {                                           /* multi-statements: see db/multi_query.h */
		bool on, refused;
		bool lent;         /* an application's code has had the connection */
		bool stays_off;    /* that code is about to get the connection, or will get it again */
		size_t max_packet; /* 0: not asked yet */
	} together;
	struct { /* how another session finds this one; `id` is 0 behind a proxy that hides it */
		unsigned long id;
		int64_t server; /* a checksum of the server's name and start */
	} self;
	bool timed_out;               /* a statement was given up, and may still run in the server */
	struct relmq__timeout *watch; /* owned, or NULL: see db/timeout.c */
	struct {                      /* for a session that handlers use */
		bool tracked;         /* the server flags each result whose statement has changed the session */
		bool changed;
		bool lists_variables; /* the server shows the session its user variables, and it has begun with none */
		int64_t count;        /* the server's count of statements that change a session; 0: not known */
		int64_t limit_ms, own_limit_ms; /* MariaDB's max_statement_time: as relmq set it; the account's own */
		bool may_hold_locks;            /* a handler has run since the named locks were last freed */
		int64_t freed_locks_ms;         /* when that was */
		char set_role[256], renew_locks[256]; /* SQL that restores the role; the named locks; or "" */
	} state;
	struct { /* what the session had when it was new; read only for handlers: see db/server_defaults.c */
		relmq__isolation_level level;
		char sql_mode[320];      /* a literal with the strict modes and those that the session follows; or "" */
		char lacking_modes[300]; /* those that it does not follow, each with a comma before it */
		char time_zone[65];
	} server_defaults;
	struct { /* of the server's variables that a session takes only when it is new */
		uint64_t hash;
		int64_t compare_at_ms; /* 0: nobody has asked for that */
	} globals;
	struct {
		relmq__isolation_level level; /* in force; never RELMQ__LEVEL_SERVER */
		bool is_held;                 /* for a handler's transaction */
	} isolation;
	char time_zone[65]; /* a handler's zone, held and restored with the level; "": the session is in UTC */
	bool has_all_modes; /* it has the lacking modes for a C handler; held and restored likewise */
	struct {            /* see db/kept.c */
		struct relmq__kept *newest;
		size_t statements;
		struct relmq__db *outer; /* the session that the thread had lent before this one */
	} kept;
} relmq__db;

/** Connects and sets the session up. On failure the session is closed, db->class is set, and `err` has one line with
 *  host, port and reason (wrong password, unreachable, unknown database, certificate) and no secret. A permanent
 *  failure has RELMQ_F_FATAL.
 *
 *  `lock_wait_s` bounds waits for row and metadata locks, and is cut to below the read time-out. The server drops the
 *  session after a minute (or two read time-outs) of silence.
 *
 *  Each call tries one server, starting with the first of the list. When that server could not be opened, or is or
 *  became read-only, the next call tries the next server. After any other loss the next call tries the same server,
 *  because that server was the writable one.
 *
 *  When the server becomes read-only, statements fail with the class RELMQ__DB_FAIL_OVER: see db/writable.h. A COMMIT
 *  that fails with that class has an unknown outcome, like one on a lost connection. */
[[nodiscard]] relmq_code relmq__db_open(
    relmq__db *db, const relmq__mysql_settings *settings, unsigned lock_wait_s, relmq__error *err);
/** For a command that runs once: tries each server in order until one is writable. When none is writable and `to_write`
 *  is false, a read-only server is accepted. `db` need not be initialized. */
[[nodiscard]] relmq_code relmq__db_open_any(
    relmq__db *db, const relmq__mysql_settings *settings, unsigned lock_wait_s, bool to_write, relmq__error *err);
/** For an open session that writes only relmq's own tables: with `minimal_row_images`, the binary log then gets only
 *  the keys and the changed columns of its rows. If the server refuses that, the process warns once and goes on. */
void relmq__db_log_less(relmq__db *db);
/** Idempotent. After a time-out, also ends the statement in the server. */
void relmq__db_close(relmq__db *db);
/** For the owner of a long-lived session, before new work and outside any transaction. Servers and proxies drop
 *  sessions that idle, and that is no outage. A session that was not used for two seconds is tested, and closed
 *  silently if it is gone or its server has become read-only; the owner then opens it as it did the first time. */
void relmq__db_close_if_dropped(relmq__db *db);
/** The silence after which the server drops a session with these settings. */
int64_t relmq__db_idle_ms(const relmq__mysql_settings *settings);
/** While `on`, the server drops the session after 8 s of silence already. So the locks of a transaction do not outlast
 *  a client that freezes or loses its network. Switch it off before the session may idle. Sends a statement only for a
 *  change. */
[[nodiscard]] relmq_code relmq__db_limit_silence(relmq__db *db, bool on, relmq__error *err);
/** While `on`, the session waits only a second for a lock. Sends a statement only for a change. */
[[nodiscard]] relmq_code relmq__db_limit_lock_waits(relmq__db *db, bool on, relmq__error *err);

/** Call before using db->mysql directly, so that the wait for the server is not taken for a hang: see
 *  base/loops.h. Also clears the thread's OpenSSL errors: see db/tls.h. */
void relmq__db_announce_wait(const relmq__db *db);
void relmq__db_end_wait(const relmq__db *db);

#define RELMQ__DB_STRICT_MODES                   \
	"STRICT_TRANS_TABLES,STRICT_ALL_TABLES," \
	"ERROR_FOR_DIVISION_BY_ZERO,NO_ENGINE_SUBSTITUTION"
#define RELMQ__DB_ZERO_DATE_MODES ",NO_ZERO_IN_DATE,NO_ZERO_DATE"
enum { RELMQ__DB_SETTINGS_SIZE = 1400 };
/** Writes and returns the SET that gives a session relmq's settings, except autocommit and the isolation level. */
const char *relmq__db_settings_sql(const relmq__db *db, char sql[RELMQ__DB_SETTINGS_SIZE]);

/* One statement, from a buffer or from a format of relmq__sql_addf(). RELMQ_ENOMEM: an append to the buffer had failed.
 * README.md says which function is for what. */

/** Runs a statement, and drops any rows. `affected` may be NULL. */
[[nodiscard]] relmq_code relmq__db_run(relmq__db *db, const relmq__buf *sql, uint64_t *affected, relmq__error *err);
[[nodiscard]] relmq_code relmq__db_runf(relmq__db *db, uint64_t *affected, relmq__error *err, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/** Stores the rows on the client. Free them with mysql_free_result(). *out is NULL after a failure. */
[[nodiscard]] relmq_code relmq__db_ask(relmq__db *db, const relmq__buf *sql, MYSQL_RES **out, relmq__error *err);
[[nodiscard]] relmq_code relmq__db_askf(relmq__db *db, MYSQL_RES **out, relmq__error *err, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));
/** Reads the first column of the first row as a number; `otherwise` when there is no row or it is NULL. For a buffer,
 *  pass "%s" and relmq__buf_text(). */
[[nodiscard]] relmq_code relmq__db_number(relmq__db *db, int64_t otherwise, int64_t *out, relmq__error *err,
    const char *fmt, ...) __attribute__((format(printf, 5, 6)));
/** A field of a result row as a number; 0 for NULL. */
static inline int64_t relmq__field_number(const char *text)
{
	return text != NULL ? strtoll(text, NULL, 10) : 0;
}
/** Like relmq__db_ask(), but streams the rows (mysql_use_result). Read all rows, then call relmq__db_end(), which
 *  reports a connection that was lost meanwhile. */
[[nodiscard]] relmq_code relmq__db_stream(relmq__db *db, const relmq__buf *sql, MYSQL_RES **out, relmq__error *err);
[[nodiscard]] relmq_code relmq__db_end(relmq__db *db, MYSQL_RES *res, relmq__error *err);

/** Like relmq__db_run(), but waits only a second for a row or gap lock: for a thread that has other work. The
 *  statement goes in a multi-query (db/multi_query.h). */
[[nodiscard]] relmq_code relmq__db_run_short_wait(
    relmq__db *db, const relmq__buf *sql, uint64_t *affected, relmq__error *err);

/** Call right after an INSERT IGNORE of one row. *inserted is false when the key exists, but also after other faults,
 *  which IGNORE turns into warnings: so the caller must read the row. An insert with a warning is RELMQ_EINTERNAL: the
 *  server changed a value, and two keys could have become equal. */
[[nodiscard]] relmq_code relmq__db_inserted(
    const relmq__db *db, const relmq__buf *sql, uint64_t affected, bool *inserted, relmq__error *err);
/** Checks `len` against max_allowed_packet. The server drops a client that sends a larger statement, which would look
 *  like an outage. RELMQ_ETOOBIG names the limit. */
[[nodiscard]] relmq_code relmq__db_check_size(relmq__db *db, size_t len, relmq__error *err);

/* For db/multi_query.c. */

/** Gives the connection the error that it had in `last`, a copy of mysql->net. */
void relmq__db_put_error_back(MYSQL *mysql, const NET *last);
/** Reads the result that has arrived; *rows is NULL if the statement returns none. False: its rows did not all come. */
[[nodiscard]] bool relmq__db_store(MYSQL *mysql, MYSQL_RES **rows);
/** Like mysql_next_result(), but keeps the last result's count of rows. Without that count, a writer on this session
 *  would have to ask whether the transaction is still open (db/guest.c). */
int relmq__db_next_result(MYSQL *mysql);
/** Sends what must come before the statement, such as the question whether the server is still writable. */
[[nodiscard]] relmq_code relmq__db_prepare_to_send(relmq__db *db, const char *sql, size_t len, relmq__error *err);
/** Sends one or more statements, and waits for the first result. */
[[nodiscard]] relmq_code relmq__db_send(relmq__db *db, const char *sql, size_t len, relmq__error *err);
/** Asks the server whether it is still writable (db/writable.h), and rolls back if not. `sql` only names the statement
 *  in the error. */
[[nodiscard]] relmq_code relmq__db_confirm_writable(relmq__db *db, const char *sql, size_t len, relmq__error *err);

/* A transaction. Every path from its beginning, also from a failed one, leads to relmq__db_finish() or
 * relmq__db_give_up():
 *
 *     unsigned tries = 0;
 *     do {
 *             code = relmq__db_begin(db, err);
 *             if (code == RELMQ_OK)
 *                     code = work(db, err);
 *             code = relmq__db_finish(db, code, err);
 *     } while (relmq__db_again(db, code, &tries, 3));
 */
[[nodiscard]] relmq_code relmq__db_begin(relmq__db *db, relmq__error *err);
/** Begins at the level REPEATABLE READ. Takes two round trips. */
[[nodiscard]] relmq_code relmq__db_begin_snapshot(relmq__db *db, bool read_only, relmq__error *err);
/** Commits if `code` is RELMQ_OK. After any other code, or a failed COMMIT, calls relmq__db_give_up() and returns that
 *  failure. A COMMIT that fails with an outage has an unknown outcome: the transaction may have been committed. */
[[nodiscard]] relmq_code relmq__db_finish(relmq__db *db, relmq_code code, relmq__error *err);
/** Rolls back after a failure. If ROLLBACK fails, the session is closed, which makes the server roll back. Returns
 *  `code` and keeps db->class. */
relmq_code relmq__db_give_up(relmq__db *db, relmq_code code);
/** Counts a try. True: the work ended in a conflict (a deadlock, a lock wait), the session is open, and fewer than
 *  `max` tries were made. Never true after an outage, so work with an unknown outcome is not repeated. */
bool relmq__db_again(const relmq__db *db, relmq_code code, unsigned *tries, unsigned max);

/** Translate the connection's last error: fills `err` (RELMQ_EDB, native, sqlstate, one line of
 *  text; RELMQ_F_RETRY and RELMQ_F_TX_LOST unless permanent) and db->class. */
relmq_code relmq__db_fail(relmq__db *db, const char *doing, relmq__error *err);
/** For a handler's transaction: did the last statement end in a deadlock over an AUTO-INC lock? The servers give that
 *  the error of an exhausted counter. If so, fills `err` as for a deadlock; if not, the session keeps its error. */
bool relmq__db_lost_auto_increment(relmq__db *db, relmq__error *err);
/** Like relmq__db_fail(), with the first words of the statement as `doing`. */
relmq_code relmq__db_fail_statement(relmq__db *db, const char *sql, size_t len, relmq__error *err);
/** Fails with RELMQ__DB_FAIL_OVER as if the server had refused a write: for a server that was found to be read-only. */
relmq_code relmq__db_fail_read_only(relmq__db *db, const char *doing, relmq__error *err);

/* --- refusal.c ------------------------------------------------------------------------------- */

/* Both functions note a fallback (base/fallback.h), or end it. `effect` says what goes wrong meanwhile. It also tells
 * the fallback from others, so give each place in the code a text of its own. */

/** Whether the error means that a table or a column is missing, or that the account has no right to it. */
bool relmq__db_is_refusal(unsigned number);
/** Does this error mean that the account lacks a right on a table, a column or a routine? */
bool relmq__db_lacks_right(unsigned number);
/** How many statements of this process have failed with such an error. For any thread. */
uint64_t relmq__db_refusals(void);
void relmq__db_count_refusal(unsigned number);
/** Call with the result of each statement that an optional feature goes on without if the account lacks the right. */
void relmq__db_note_right(relmq_code code, const relmq__error *err, const char *effect);
/** Call when a session has asked for a feature. `effect` follows the words "the server or a proxy". */
void relmq__db_note_feature(bool is_refused, const char *effect);

/* --- server_defaults.c ----------------------------------------------------------------------- */

/* What a new session of the application gets from the server: the isolation level, sql_mode and the time zone. A
 * handler's session can follow each. docs/reference/SQL_HANDLERS.md lists what stays different. */

/** Fills db->server_defaults. Call before the first SET of a new session, so that init_connect counts too. */
[[nodiscard]] relmq_code relmq__server_defaults_read(relmq__db *db, relmq__error *err);

/** Call for a new session that should follow a later SET GLOBAL: see relmq__db_close_if_outdated(). */
[[nodiscard]] relmq_code relmq__server_defaults_note(relmq__db *db, relmq__error *err);
/** Call outside any transaction. Closes the session if a new one would get another time zone, isolation level,
 *  sql_mode, max_allowed_packet, or checks of keys. Asks the server at most every 10 s. */
void relmq__db_close_if_outdated(relmq__db *db);

/** Gives the session a handler's isolation level, until relmq__db_release_level(). Call outside a transaction. The
 *  level is the session's, so it also holds for a transaction that a procedure begins by itself. */
[[nodiscard]] relmq_code relmq__db_hold_level(relmq__db *db, relmq__isolation_level level, relmq__error *err);
/** Gives the session a queue's `time_zone`. Call after relmq__db_hold_level(); the zone is held as long. */
[[nodiscard]] relmq_code relmq__db_hold_zone(relmq__db *db, const char *zone, relmq__error *err);
/** @retval RELMQ_ECONFIG with RELMQ_F_FATAL: the server does not know this value of a queue's `time_zone`, or the value
 *  is empty although new sessions are not in UTC */
[[nodiscard]] relmq_code relmq__db_check_zone(relmq__db *db, const char *zone, relmq__error *err);
/** Whether a value of a queue's `time_zone` leaves the session as it is. */
bool relmq__zone_is_utc(const char *zone);
/** Whether new sessions get a time zone that differs from UTC, now or in half a year. False also after a failure. */
bool relmq__server_zone_differs(relmq__db *db);
/** Whether the offset of a queue's zone changes within the coming year. */
bool relmq__db_zone_has_summer_time(relmq__db *db, const char *zone);
/** While `on`, the session also has the server's modes that change how a statement is read. Call after
 *  relmq__db_hold_level(); they are held as long. Sends nothing if the server has no such mode. */
[[nodiscard]] relmq_code relmq__db_hold_modes(relmq__db *db, bool on, relmq__error *err);
/** @retval RELMQ_ECONFIG with RELMQ_F_FATAL: the server has a mode that relmq__db_hold_modes() cannot give */
[[nodiscard]] relmq_code relmq__db_check_modes(const relmq__db *db, relmq__error *err);
/** Sends nothing: the session returns to READ COMMITTED, UTC and its own modes only before a statement that needs it.
 *  So a worker that runs one message after another sets the level once. */
static inline void relmq__db_release_level(relmq__db *db)
{
	db->isolation.is_held = false;
}
/** For relmq__db_send(): returns to READ COMMITTED if `sql` needs that. */
[[nodiscard]] relmq_code relmq__db_restore_level(relmq__db *db, const char *sql, size_t len, relmq__error *err);

/* --- timeout.c ------------------------------------------------------------------------------- */

/* Gives a handler's statements a time-out of their own, and ends a statement that relmq has given up.
 *
 * No client library can change its read time-out on an open connection. So a session for handlers is opened with the
 * longest time-out that it will need, and a thread shuts its socket down when a shorter one is over. That thread first
 * asks on a second session whether the statement is running, which tells a slow handler from a silent server. */

typedef struct relmq__time_limit {
	int64_t ms; /* 0: relmq's own statements, which have the read time-out */
	enum {
		RELMQ__LIMIT_STATEMENT, /* for each statement that relmq sends */
		RELMQ__LIMIT_CALL,      /* for an application's function, which sends statements itself */
		RELMQ__LIMIT_LIBRARY    /* also for such a function, but only the client library's time-out ends it */
	} kind;
} relmq__time_limit;

/** Call before a handler runs. Has no effect on a session whose settings have no handler_timeout_ms. */
void relmq__timeout_begin(relmq__db *db, relmq__time_limit limit);
/** Has the running handler exceeded its limit? */
bool relmq__timeout_exceeded(const relmq__db *db);
/** Call when the handler has returned. True: it has exceeded its limit while the server was well, and the session is
 *  lost. */
bool relmq__timeout_end(relmq__db *db);

/* For session.c. */

/** Notes how to find the newly opened session in the server, and starts the thread if the session is for handlers. */
[[nodiscard]] relmq_code relmq__timeout_open(relmq__db *db, relmq__error *err);
/** Notes that a wait for the server begins or has ended. */
void relmq__timeout_wait(const relmq__db *db, bool waits);
/** Stops the thread. After a time-out, ends the statement in the server; a silent server delays that by a second. */
void relmq__timeout_close(relmq__db *db);

/* What an application's code keeps for a session (db/kept.c). */

/** Call before and after the application's code, on its thread. Pairs may nest, as for a step in a handler. */
void relmq__kept_begin_call(relmq__db *db);
void relmq__kept_end_call(relmq__db *db, bool succeeded);
/** Releases all that is kept. Call before the session is closed or reset. */
void relmq__kept_release(relmq__db *db);

#endif
