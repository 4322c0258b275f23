/* admin/lookup/state.h - what a message can be doing, and the SQL that reads that from a row of each table. This is the
 * only place that gives a row a state. where.h asks all tables about an id; a command that lists the rows of one table
 * uses that table's SQL. */
#ifndef RELMQ_ADMIN_LOOKUP_STATE_H
#define RELMQ_ADMIN_LOOKUP_STATE_H

#include "base/buf.h"

/* Whether somebody who waits for a message has an answer. */
typedef enum relmq__ending {
	RELMQ__NO_ENDING,
	RELMQ__ENDS_DONE,
	RELMQ__ENDS_FAILED /* it will not take effect unless a person acts */
} relmq__ending;

/* Each state's constant, its ending, and its name in an answer to another service, which never asks for the outbox. */
/* clang-format off */
#define RELMQ__MESSAGE_STATE_LIST(X) \
	/* In no table that holds it: */ \
	X(UNKNOWN, NO_ENDING, "unknown") /* in a queue or a handler, lost, forgotten, or in another database */ \
	X(STARTED, NO_ENDING, "started") /* a handler began, and no outcome is recorded */ \
	X(RETRYING_ELSEWHERE, NO_ENDING, "retrying") /* has failed, and has no row in message_deferred */ \
	X(REPLAYED, NO_ENDING, "replayed") /* and no outcome is recorded since */ \
	X(LOST, NO_ENDING, "lost") /* was parked, and a loss of its queue was noticed since */ \
	/* In the outbox: */ \
	X(UNSENT, NO_ENDING, NULL) \
	X(SCHEDULED, NO_ENDING, NULL) \
	X(BEHIND, NO_ENDING, NULL) /* a refused or earlier row holds it up */ \
	X(REFUSED, NO_ENDING, NULL) /* and waits for the relay's next attempt */ \
	X(ABANDONED, ENDS_FAILED, NULL) \
	/* From here on, the message has reached its queue. */ \
	X(PARKED, ENDS_FAILED, "parked") /* in the parking queue */ \
	X(PARKED_IN_TABLE, ENDS_FAILED, "parked-in-table") \
	X(TO_BE_REPLAYED, ENDS_FAILED, "to-be-replayed") /* in message_parked, with a time for its replay */ \
	/* In message_deferred; see records/waiting/deferred_state.h: */ \
	X(WAITING, NO_ENDING, "deferred") \
	X(LEASED, NO_ENDING, "deferred") /* to a consumer */ \
	X(RETRYING, NO_ENDING, "deferred") \
	X(AWAITING_SERVICE, NO_ENDING, "deferred") \
	X(HELD, NO_ENDING, "deferred") \
	X(DELAYED, NO_ENDING, "deferred") /* like RETRYING, but it has never failed */ \
	/* At or past its handler: */ \
	X(RUNNING, NO_ENDING, "running") /* leased to an external handler */ \
	X(DROPPED, ENDS_FAILED, "dropped") \
	X(ANSWERED, ENDS_FAILED, "answered") /* a saga's command that the consumer gave up on */ \
	/* From here on, the inbox has finished its id. */ \
	X(REPLACED, ENDS_FAILED, "replaced") /* by a repair */ \
	X(PREEMPTED, ENDS_FAILED, "preempted") \
	X(DONE, ENDS_DONE, "done")

typedef enum relmq__message_state {
#define X(constant, ending, name) RELMQ__IS_##constant,
	RELMQ__MESSAGE_STATE_LIST(X)
#undef X
} relmq__message_state;
/* clang-format on */

enum { RELMQ__MESSAGE_STATES = RELMQ__IS_DONE + 1 };

extern const relmq__ending relmq__message_endings[RELMQ__MESSAGE_STATES];
extern const char *const relmq__message_state_names[RELMQ__MESSAGE_STATES];

/** The message is in the outbox, and no refusal of its own keeps it there. */
static inline bool relmq__message_awaits_relay(relmq__message_state state)
{
	return state >= RELMQ__IS_UNSENT && state <= RELMQ__IS_BEHIND;
}

static inline bool relmq__message_is_deferred(relmq__message_state state)
{
	return state >= RELMQ__IS_WAITING && state <= RELMQ__IS_DELAYED;
}

/* Each function appends an SQL expression for the state of a row of its table. The arguments are SQL too. */

/** For an unsent row. The conditions say whether its next_retry_at counts as not reached, and whether another row holds
 *  it up. */
void relmq__state_in_outbox(relmq__buf *sql, const char *is_delayed, const char *is_behind);
/** `deferred_state` gives a relmq__deferred_state; `f` must be the first row of the row's key. */
void relmq__state_in_deferred(relmq__buf *sql, const char *deferred_state);
void relmq__state_in_inbox(relmq__buf *sql);
void relmq__state_in_parked(relmq__buf *sql);
/** For message_failure. `is_lost`: whether its parking queue was lost after the row got its state. */
void relmq__state_in_failure(relmq__buf *sql, const char *is_lost);
/** For a row of message_action whose action `a` is a drop, an erasure, a replay or an edit. */
void relmq__state_in_action(relmq__buf *sql);

#endif
