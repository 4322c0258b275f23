/* outbox/status.h - the states of a row of message_outbox, and the special values of an adoption's rows. */
#ifndef RELMQ_OUTBOX_STATUS_H
#define RELMQ_OUTBOX_STATUS_H

/* The values of the column `status`. They are public and never change. */
typedef enum relmq__row_status {
	RELMQ__PENDING = 0,
	RELMQ__SENT = 1,
	RELMQ__FAILED = 2,
	RELMQ__ABANDONED = 3,
	RELMQ__SCHEDULED = 4
} relmq__row_status;

enum { RELMQ__OUTBOX_STATES = 5 };
enum { RELMQ__OUTBOX_UNSENT = ((1 << RELMQ__OUTBOX_STATES) - 1) & ~(1 << RELMQ__SENT) }; /* a bit for each state */

/* The values of relmq__row_status as text, for SQL statements. */
#define RELMQ__SQL_PENDING   "0"
#define RELMQ__SQL_SENT      "1"
#define RELMQ__SQL_FAILED    "2"
#define RELMQ__SQL_ABANDONED "3"
#define RELMQ__SQL_SCHEDULED "4"

/* A relay takes a due SCHEDULED row before it sends it: the row becomes PENDING, and keeps its next_retry_at. */
#define RELMQ__IS_TAKEN "(o.status = " RELMQ__SQL_PENDING " AND o.next_retry_at <= NOW(6))"
/* Since when a PENDING or a due SCHEDULED row is ready to be sent. In both, `o` is the outbox. */
#define RELMQ__READY_SINCE "IF(o.next_retry_at <= NOW(6), o.next_retry_at, o.created_at)"

/* The last_error of a SENT row that publisher.unroutable has dropped. */
#define RELMQ__DROPPED_ERROR "dropped: 312 NO_ROUTE"

/* The routing_key of an ABANDONED message whose adopted row has no routing key. */
#define RELMQ__NO_ROUTING_KEY "relmq.nowhere"

/* The marker is the row that stands for an unfinished adoption. It is no message, and is SCHEDULED for a time in 2038,
 * so that no relay sends it. */
#define RELMQ__MARKER_AT          "FROM_UNIXTIME(2145960001)"
#define RELMQ__MARKER_ROUTING_KEY "relmq.adopt"
#define RELMQ__IS_MARKER                                                          \
	"status = " RELMQ__SQL_SCHEDULED " AND next_retry_at = " RELMQ__MARKER_AT \
	" AND routing_key = '" RELMQ__MARKER_ROUTING_KEY "'"
/* The columns in which the marker keeps its facts. */
#define RELMQ__MARKER_TAG      "msg_id"      /* the adopted table's tag; see records/reports/check_row.h */
#define RELMQ__MARKER_TABLE    "last_error"  /* the adopted table's name */
#define RELMQ__MARKER_COMMAND  "payload"     /* the command that finishes the work */
#define RELMQ__MARKER_IDS_LEFT "retry_count" /* how many ids below the marker's own are still free for old rows */

/* A staged message is a new message that waits for the old rows of its adopted table, also SCHEDULED for 2038. */
#define RELMQ__STAGED_AT "FROM_UNIXTIME(2145960000)"
/* The column in which a staged message has its table's tag, then hex digits that identify its row in that table, and
 * then the fault for which it is to become ABANDONED, if any. */
#define RELMQ__STAGED_ORIGIN "last_error"
enum { RELMQ__STAGED_DIGITS = 32 };
#define RELMQ__SQL_STAGED_DIGITS "32"

#endif
