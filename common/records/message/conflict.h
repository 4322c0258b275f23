/* records/message/conflict.h - the headers that mark a message as a conflict, and the one that lets it run.
 *
 * A conflict has the id of a finished message, and another payload or type; for an event without a type, its routing
 * key counts. Or it has that message's step of once_per, and another payload. It is parked. The mark stays on the
 * message, so a consumer parks it again however it comes back, unless a person has forced the replay. Knows no database
 * and no connection. */
#ifndef RELMQ_RECORDS_MESSAGE_CONFLICT_H
#define RELMQ_RECORDS_MESSAGE_CONFLICT_H

#include "mq/message.h"

#define RELMQ__CONFLICT_H_FIRST "x-relmq-conflict" /* the id of the message that came first */
/* 16 hex digits, which are equal in the repeats of one conflict. They are fixed when the message is marked, so neither
 * an edit nor a change of `compare` gives a forced conflict a second effect. */
#define RELMQ__CONFLICT_H_HASH   "x-relmq-conflict-hash"
#define RELMQ__CONFLICT_H_FORCED "x-relmq-forced"

/** What the columns type_hash store: an even hash of the AMQP property `type`, or else an odd one of an event's first
 *  routing key. 0 stands for NULL: the message has no type, and was sent straight to its queue. */
uint32_t relmq__type_hash(const relmq__msg *m);

/** A type is compared only with a type, and a routing key only with a routing key: type_from gives a type only to the
 *  copy that runs. */
static inline bool relmq__types_differ(uint64_t a, uint64_t b)
{
	return a != 0 && b != 0 && a != b && a % 2 == b % 2;
}

/* The same as a SQL condition, in which NULL stands for 0. It is NULL or false if the types do not differ. */
#define RELMQ__SQL_TYPES_DIFFER(a, b) "(NULLIF(" a " ^ " b ", 0) & 1) = 0"
/* That condition for a row's type_hash and a message's, which the format takes. */
#define RELMQ__SQL_HAS_OTHER_TYPE RELMQ__SQL_TYPES_DIFFER("type_hash", "NULLIF(%u, 0)")

/** Marks `m` as a conflict with the message `first`, and takes back an earlier force. `hash` is that of the compared
 *  values, or of the payload. False: out of memory. */
bool relmq__conflict_mark(relmq__msg *m, amqp_bytes_t first, uint64_t hash);
/** Marks a message whose id another message has used, and gives it an id of its own: ID/conflict-HASH. So one id still
 *  names one message in all tables, and each copy of the conflict gets the same id. False: out of memory. */
bool relmq__conflict_mark_reused_id(relmq__msg *m, uint64_t payload_hash, uint64_t hash);

/** Whether `m` is marked, and not forced. */
bool relmq__conflict_stays_parked(const relmq__msg *m);
/** Whether `m` is marked and forced. */
bool relmq__conflict_is_forced(const relmq__msg *m);
/** Lets a message run for which relmq__conflict_stays_parked() holds. False: out of memory. */
bool relmq__conflict_force(relmq__msg *m);

/** The step of its own for a marked message: STEP/conflict-HASH, in its pool. Empty: out of memory. */
amqp_bytes_t relmq__conflict_step(relmq__msg *m, amqp_bytes_t step);

/* relmq__conflict_stays_parked() as a SQL condition, for the JSON text in message_parked.headers. */
#define RELMQ__SQL_CONFLICT_STAYS_PARKED                                                                  \
	"IF(JSON_VALID(headers), JSON_CONTAINS_PATH(headers, 'one', '$.\"" RELMQ__CONFLICT_H_FIRST "\"')" \
	" AND NOT JSON_CONTAINS_PATH(headers, 'one', '$.\"" RELMQ__CONFLICT_H_FORCED "\"'), FALSE)"

#endif
