/* records/message/step_row.h - what a row of message_step says about its step. */
#ifndef RELMQ_RECORDS_MESSAGE_STEP_ROW_H
#define RELMQ_RECORDS_MESSAGE_STEP_ROW_H

#include "base/buf.h"
#include "records/message/inbox.h"

/* Begins the name of a step of relmq/step.h while its function runs; a random number follows. So a function that
 * commits by itself does not mark its step as done. */
#define RELMQ__STEP_RUNNING "relmq running "

/* With once_per, the step of a message that has neither a type nor an event's routing key. Rows store it, so it must
 * never change. */
#define RELMQ__STEP_WITHOUT_TYPE "(no type)"

/** The parts of a once_per are joined by slashes. A backslash before their own slashes and backslashes keeps "a/b" and
 *  "c" apart from "a" and "b/c". Rows store the result, so its form must never change. */
static inline void relmq__entity_add_part(relmq__buf *entity, const char *part, size_t len)
{
	relmq__buf_adds(entity, entity->len > 0 ? "/" : "");
	for (size_t i = 0; i < len; i++) {
		relmq__buf_adds(entity, part[i] == '/' || part[i] == '\\' ? "\\" : "");
		relmq__buf_add(entity, &part[i], 1);
	}
}

/* Joins the row `s` of message_step to the row `i` of message_inbox for the message that it names, if there is one. */
#define RELMQ__SQL_JOIN_STEPS_MESSAGE \
	" LEFT JOIN message_inbox i FORCE INDEX (PRIMARY) ON i.consumer = s.consumer AND i.msg_id = s.msg_id"

/* The SQL condition that the step of `s` is done; never NULL. A row that names no message is a step of relmq/step.h.
 * A row of once_per is done when its message is, so no crash can come between the two. The payloads and the
 * idempotency keys must be the same, because an edited replay keeps its id, but may name another entity. */
#define RELMQ__SQL_STEP_IS_DONE                                                                        \
	"(s.msg_id IS NULL OR i.state = " RELMQ__SQL_INBOX_DONE " AND i.duplicate_of IS NULL"          \
	" AND i.lease_owner <> '" RELMQ__INBOX_PREEMPTED "'"                                           \
	" AND LEFT(i.lease_owner, LENGTH('" RELMQ__INBOX_REPLACED "')) <> '" RELMQ__INBOX_REPLACED "'" \
	" AND i.idempotency_key <=> s.idempotency_key"                                                 \
	" AND (i.payload_hash IS NULL OR i.payload_hash = s.payload_hash)) IS TRUE"

#endif
