/* db/times.h - SQL text that converts between the database's times and microseconds. Knows no session and no table.
 *
 * Each argument is a string literal with SQL: a column, an expression, or a conversion of the format that the text goes
 * into, such as "%s". An argument appears once in the text, and NULL gives NULL. Only the last three macros have a % of
 * their own. Some texts are sums or products without brackets: add brackets before an operator that binds more tightly.
 *
 *     relmq__db_number(db, 0, &oldest_us, err,
 *         "SELECT " RELMQ__EPOCH_US("MIN(t)") " FROM x WHERE t < " RELMQ__BEFORE_NOW, (long long) age_us);
 *
 * "Microseconds since 1970" has two kinds. Both give the same number in a session whose time zone is UTC, as relmq's
 * own sessions are (db/session.h). The zone may be another on an application's connection (db/guest.h), and after a
 * handler's or a check's SET time_zone. To turn a number back into a time, use the kind that made it. */
#ifndef RELMQ_DB_TIMES_H
#define RELMQ_DB_TIMES_H

/* --- by the calendar: the usual choice in relmq's own sessions -------------------------------- */

/* These count from 1970-01-01 00:00:00 to the date and time of day that the session sees. They take a DATETIME as it is
 * stored, and work beyond 2038. For a TIMESTAMP or NOW(), the number is the instant only if the session is in UTC. */

#define RELMQ__EPOCH          "TIMESTAMP '1970-01-01 00:00:00'"
#define RELMQ__EPOCH_US(time) RELMQ__BETWEEN_US("'1970-01-01'", time)
#define RELMQ__EPOCH_MS(time) RELMQ__EPOCH_US(time) " DIV 1000"
#define RELMQ__TIME_AT(us)    RELMQ__EPOCH " + INTERVAL " us " MICROSECOND"

/* --- by the instant: for a TIMESTAMP column, in a session with any time zone ------------------ */

/* The server gives the instant that a TIMESTAMP column stores, whatever the session's zone. It reads any other time,
 * such as a DATETIME, as a time in that zone, where an hour occurs twice when summer time ends. Outside the server's
 * range, which ends in 2038 on older servers, the result is 0 or NULL. */

#define RELMQ__TIMESTAMP_US(time) "CAST(" RELMQ__DECIMAL_US(time) " AS SIGNED)"
/* The same number before the cast, for SQL that needs another type. Its text may end in ".000000". */
#define RELMQ__DECIMAL_US(time) "UNIX_TIMESTAMP(" time ") * 1000000"
/* The time in the session's zone. `us` is multiplied, so a sum needs brackets. For a value that C has, and 0 for NULL,
 * see relmq__sql_time() in db/literal.h. */
#define RELMQ__TIMESTAMP_AT(us) "FROM_UNIXTIME(" us " * 0.000001)"

/* --- lengths of time -------------------------------------------------------------------------- */

/* These also go by the calendar, so a change to or from summer time in the session's zone would count as an hour.
 * A length is signed: the age of a future time is negative. "Now" is the start of the statement. */

#define RELMQ__BETWEEN_US(from, to) "TIMESTAMPDIFF(MICROSECOND, " from ", " to ")"
#define RELMQ__AGE_US(time)         RELMQ__BETWEEN_US(time, "NOW(6)")
#define RELMQ__UNTIL_US(time)       RELMQ__BETWEEN_US("NOW(6)", time)
#define RELMQ__NOW_PLUS(us)         "NOW(6) + INTERVAL " us " MICROSECOND"
#define RELMQ__NOW_MINUS(us)        "NOW(6) - INTERVAL " us " MICROSECOND"

/* --- times for a format ----------------------------------------------------------------------- */

/* Each takes the format's next argument: microseconds as a long long. RELMQ__MOMENT goes by the calendar. */

#define RELMQ__MOMENT     "(" RELMQ__TIME_AT("%lld") ")"
#define RELMQ__FROM_NOW   RELMQ__NOW_PLUS("%lld")
#define RELMQ__BEFORE_NOW RELMQ__NOW_MINUS("%lld")

#endif
