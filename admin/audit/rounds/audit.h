/* admin/audit/rounds/audit.h - compares the outbox's sent rows with what each queue's consumers have recorded. The
 * result is in relmq_audit, where an inspection reads it. README.md has the rules. */
#ifndef RELMQ_ADMIN_AUDIT_ROUNDS_AUDIT_H
#define RELMQ_ADMIN_AUDIT_ROUNDS_AUDIT_H

#include "admin/audit/services/subscriber.h"
#include "admin/health/inspect/snapshot.h"

/* The values of message_sought.state. */
typedef enum relmq__sought_state {
	RELMQ__SOUGHT_PARKED,
	RELMQ__SOUGHT_RETRYING,
	RELMQ__SOUGHT_UNSURE, /* no table knows the message, but the broker may have it */
	RELMQ__SOUGHT_ABSENT, /* was not found, and is missing if it is not found once more */
	RELMQ__SOUGHT_MISSING,
	RELMQ__SOUGHT_NO_MORE /* never stored: the message is accounted for, or cannot be judged */
} relmq__sought_state;

/* SQL about a row `m` of message_sought: a person has given up the message, as far as it was sent until m.sent_at. Such
 * a row has the state of a parked message, and is never due. */
#define RELMQ__SQL_NEVER    "TIMESTAMP '9999-01-01 00:00:00'"
#define RELMQ__SQL_GIVEN_UP "m.state = 0 AND m.due_at = " RELMQ__SQL_NEVER

typedef struct relmq__round {
	int64_t budget_ms;   /* after this time, a queue gets only one page of each kind */
	int64_t patience_ms; /* an obstacle is stored only if the queue is not accounted for up to so long ago */
	bool behind;         /* result: the time did not suffice */
	bool skipped;        /* result: another process holds the audit's lock */
	/* NULL: audits the queues of this database. Else those in this answer to RELMQ__ASK_STATUS, whose `why` is set if
	 * the service fails in the round. */
	relmq__service_answer *service;
} relmq__round;

/** Moves the audit of each queue on as far as the snapshot allows, through a session of its own. Does nothing while
 *  another process audits. A queue's failure is stored as its obstacle. */
[[nodiscard]] relmq_code relmq__audit_round(const relmq__snapshot *s, relmq__round *round, relmq__error *err);

/** Writes the answer to RELMQ__ASK_QUEUE about a queue of this database, through a session of its own. The asking
 *  audit knows that what was parked until `emptied_ago_us` ago has left the parking queue; 0: it does not. */
[[nodiscard]] relmq_code relmq__audit_tell(
    const relmq__snapshot *s, const relmq__seen_queue *q, int64_t emptied_ago_us, relmq__buf *out, relmq__error *err);

/** Why RabbitMQ or a consumer may still have a message that the queue got before `time_us`, by the database's clock;
 *  NULL: neither has. Needs no audit, and does no I/O. The text is borrowed from the snapshot. */
const char *relmq__queue_may_have_older(const relmq__snapshot *s, const relmq__seen_queue *q, int64_t time_us);

/** Begins the audit of a queue at the present time, unless it has begun. */
[[nodiscard]] relmq_code relmq__audit_begin(relmq__db *db, const char *queue, const char *inbox, relmq__error *err);
/** Records the type of an exchange; "" if it is not known. */
[[nodiscard]] relmq_code relmq__audit_note_exchange(
    relmq__db *db, const char *exchange, const char *type, relmq__error *err);

/** After a rename: the audit of `renamed_to` goes back to where that of `queue` stands, and takes its messages. The
 *  caller then deletes the queue's rows. */
[[nodiscard]] relmq_code relmq__audit_hand_over(
    relmq__db *db, const char *queue, const char *renamed_to, relmq__error *err);

/* For the next two functions, tables that are missing or may not be read are no failure. */

/** Gives up on the missing and the unjudged messages of `queue`, or with NULL of all queues, and counts them. The
 *  missing ones are remembered while the outbox has rows that old. */
[[nodiscard]] relmq_code relmq__audit_acknowledge(
    relmq__db *db, const char *queue, const char *who, const char *why, int64_t *count, relmq__error *err);
/** Deletes the rows of a queue that is removed. */
[[nodiscard]] relmq_code relmq__audit_delete(relmq__db *db, const char *queue, relmq__error *err);

#endif
