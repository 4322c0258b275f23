/* records/message/step_row.h - what a row of message_step says about its step. */
#ifndef RELMQ_RECORDS_MESSAGE_STEP_ROW_H
#define RELMQ_RECORDS_MESSAGE_STEP_ROW_H

#include "records/message/inbox.h"

/* Begins the name of a step of relmq/step.h while its function runs; a random number follows. So a function that
 * commits by itself does not mark its step as done. */
#define RELMQ__STEP_RUNNING "relmq running "

/* With once_per, the step of a message that has neither a type nor an event's routing key. Rows store it, so it must
 * never change. */
#define RELMQ__STEP_WITHOUT_TYPE "(no type)"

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
