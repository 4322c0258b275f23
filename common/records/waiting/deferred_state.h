/* records/waiting/deferred_state.h - what the message in a row of message_deferred is doing. Status, metrics, the page,
 * trace and `relmq waiting` all take the state from here. No column holds it, because it changes with the clock. */
#ifndef RELMQ_RECORDS_WAITING_DEFERRED_STATE_H
#define RELMQ_RECORDS_WAITING_DEFERRED_STATE_H

#include "db/session.h"
#include "records/message/inbox.h"
#include "records/waiting/deferred_row.h"

/* Each state's constant, its name in options, JSON and metrics, and its words after a count. */
#define RELMQ__DEFERRED_STATE_LIST(X)                                                                              \
	X(WAITING, "waiting", "waiting")                 /* is due, or behind a row that does not hold its key */  \
	X(RUNNING, "running", "running")                 /* is in an open call, or is a first row under a lease */ \
	X(RETRYING, "retrying", "retrying")              /* is a first row whose delay has not ended */            \
	X(SERVICE, "service", "waiting for the service") /* is a first row that runs when the service answers */   \
	X(HELD, "held", "held")                          /* is behind a row that holds its key */

typedef enum relmq__deferred_state {
#define X(constant, name, words) RELMQ__DEFERRED_##constant,
	RELMQ__DEFERRED_STATE_LIST(X)
#undef X
	    RELMQ__DEFERRED_STATES,
	/* Is none of the listed states: its message does not wait, but is parked, and is shown and counted as that. */
	RELMQ__DEFERRED_PLACEHOLDER = RELMQ__DEFERRED_STATES
} relmq__deferred_state;

extern const char *const relmq__deferred_state_names[RELMQ__DEFERRED_STATES];
extern const char *const relmq__deferred_state_words[RELMQ__DEFERRED_STATES];

/* In the SQL below, `d` is the row, `f` the first row of its key, and `i` the message's row of message_inbox. */

#define RELMQ__SQL_JOIN_FIRST_ROW                                                  \
	" STRAIGHT_JOIN message_deferred f FORCE INDEX (position) ON f.position =" \
	" (SELECT l.position FROM message_deferred l FORCE INDEX (PRIMARY)"        \
	" WHERE l.consumer = d.consumer AND l.business_key = d.business_key"       \
	" ORDER BY l.consumer, l.business_key, l.position LIMIT 1)"
#define RELMQ__SQL_JOIN_INBOX \
	" LEFT JOIN message_inbox i FORCE INDEX (PRIMARY) ON i.consumer = d.consumer AND i.msg_id = d.msg_id"
#define RELMQ__SQL_CALL_IS_OPEN "i.lease_until > NOW(6)"
/* A message that is done is not listed, and no command changes it, although its row stays for a while. */
#define RELMQ__SQL_IS_NOT_DONE "NOT i.state <=> " RELMQ__SQL_INBOX_DONE
/* A duplicate counts until a consumer takes its key, as it would in a broker. */
#define RELMQ__SQL_IS_COUNTED "(" RELMQ__SQL_IS_NOT_DONE " OR (" RELMQ__SQL_DEFERRED_LEASED("f") ") IS NOT TRUE)"

typedef struct relmq__deferred_sql { /* expressions that suit one database's schema */
	char state[896];             /* the state of `d`; needs `f` and `i` */
	char first_state[448];       /* the state of `f`, as far as that row alone tells */
	char holds_key[160];         /* whether `f` has failed, waits for its service, or waits for a delay */
	const char *outage_since;    /* since when `f` waits for its service, also while it is the probe; else NULL */
	const char *failing_since;   /* since when outage_limit counts for `f`; else NULL */
} relmq__deferred_sql;

/** One round trip that reads no row. */
[[nodiscard]] relmq_code relmq__deferred_sql_make(relmq__db *db, relmq__deferred_sql *out, relmq__error *err);
/** Appends the state of `d` for somebody who waits until the time `due_by`: a row whose key runs by then is WAITING.
 *  The condition `is_down` says whether the service for which `f` waits counts as down. Needs `f`, and today's
 *  schema. */
void relmq__deferred_add_state_by(relmq__buf *sql, const char *due_by, const char *is_down);

#endif
