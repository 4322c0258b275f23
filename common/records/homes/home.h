/* records/homes/home.h - a work queue's home: the database whose consumers take the queue's messages. A second database
 * on the same queue, such as that of staging, would take messages away without an error anywhere. README.md has the
 * rules.
 *
 * A place is a database's name on one server, such as "shop@db1.1a2b3c4d". The queue's row and the broker each keep two
 * places: where the database first used the queue, which serves as the home's name, and where it last did. */
#ifndef RELMQ_RECORDS_HOMES_HOME_H
#define RELMQ_RECORDS_HOMES_HOME_H

#include "db/session.h"
#include "mq/connection.h"

enum { RELMQ__PLACE_SIZE = 256 };

#define RELMQ__HOME_SHARED "shared" /* in place of a database's name: any database may consume the queue */

typedef enum relmq__home_state {
	RELMQ__HOME_FREE,   /* the broker names no database, or was not asked */
	RELMQ__HOME_HERE,   /* the broker names this database, or the queue is shared */
	RELMQ__HOME_MOVED,  /* the broker names this database at another place: a failover, or a copy */
	RELMQ__HOME_COPY,   /* like MOVED, and the queue has consumers that do not report to this database */
	RELMQ__HOME_BESIDE, /* like OTHER, but this database used the queue before homes were recorded */
	RELMQ__HOME_OTHER   /* the broker names another database */
} relmq__home_state;

/** Zero at first, except for `queue`. */
typedef struct relmq__home {
	const char *queue;
	relmq__home_state state;
	char other[RELMQ__PLACE_SIZE]; /* the other database or place, for messages; "": there is none */

	/* From the database. */
	char name[RELMQ__PLACE_SIZE], place[RELMQ__PLACE_SIZE]; /* in the queue's row, or "" */
	char here[RELMQ__PLACE_SIZE];
	bool renamed;        /* `place` has another database's name than `here`, which replication never causes */
	bool used_before;    /* this database has used the queue without recording a home */
	int64_t reported_us; /* the newest report of a subscribed consumer */
	bool has_consumer;   /* a subscribed consumer has a live report */

	struct {                           /* while the state is MOVED or COPY */
		int64_t first_ms, last_ms; /* when the queue was seen with consumers */
		int64_t reported_us;       /* the outer reported_us, as it was at first_ms */
	} watch;
} relmq__home;

/** Appends SQL for the session's place. `vhost` is SQL too. */
void relmq__place_add_sql(relmq__buf *sql, const relmq__db *db, const char *vhost);

/** Reads the database's facts with one statement, which takes no lock. RELMQ_EDB also for a missing column or right. */
[[nodiscard]] relmq_code relmq__home_read(relmq__home *h, relmq__db *db, const relmq__settings *s, relmq__error *err);
[[nodiscard]] relmq_code relmq__homes_read(
    relmq__home *const *homes, size_t count, relmq__db *db, const relmq__settings *s, relmq__error *err);
/** After relmq__home_read(): sets `state`, though never to COPY, and `other`. With HERE, `other` is the place of a copy
 *  that has used the queue since this database did. A refusal closes the channel, which is then opened again. */
[[nodiscard]] relmq_code relmq__home_ask(relmq__home *h, relmq__conn *c, relmq__error *err);
/** Calls relmq__home_read() and _ask(), and changes neither server. Repeat while the state is MOVED, which becomes HERE
 *  or COPY within 15 s or the lifetime of a report. COPY can become HERE too. A failure keeps the state. */
[[nodiscard]] relmq_code relmq__home_look(
    relmq__home *h, relmq__db *db, relmq__conn *c, const relmq__settings *s, relmq__error *err);
/** True if this database must not take the queue's messages, for now or for good. Sets `why` to RELMQ_ECONFIG then. */
bool relmq__home_refuses(const relmq__home *h, relmq__error *why);

typedef enum relmq__home_wish { RELMQ__HOME_KEEP, RELMQ__HOME_TAKE, RELMQ__HOME_SHARE } relmq__home_wish;

/** Records the home in the queue's row, which must exist, and on the broker. With RELMQ__HOME_KEEP, first call
 *  relmq__home_look() and check relmq__home_refuses(). May be repeated. RELMQ_ECONFIG: another database was faster. */
[[nodiscard]] relmq_code relmq__home_record(
    relmq__home *h, relmq__db *db, relmq__conn *c, const relmq__settings *s, relmq__home_wish wish, relmq__error *err);
/** Deletes the two exchanges that record the queue's home on the broker. */
[[nodiscard]] relmq_code relmq__home_forget(relmq__conn *c, const char *queue, relmq__error *err);

/** Whether `err` means that the account lacks a right, or the schema the columns for homes. The caller then goes on,
 *  and the queue is not guarded against other databases. */
bool relmq__home_is_denied(const relmq__db *db, const relmq__error *err);

#endif
