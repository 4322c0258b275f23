/* records/inbox.h - what a row of message_inbox says about its message. */
#ifndef RELMQ_RECORDS_INBOX_H
#define RELMQ_RECORDS_INBOX_H

typedef enum relmq__inbox_state { /* contract v1; 0: no row */
	RELMQ__INBOX_NONE = 0,
	RELMQ__INBOX_DONE = 1,
	RELMQ__INBOX_PROCESSING = 2,
	RELMQ__INBOX_EXTERNAL /* never stored: PROCESSING by an external handler, told only for `spares_external` */
} relmq__inbox_state;

/* The lease_owner of a DONE row whose message no handler has finished. A worker's name has colons. */
#define RELMQ__INBOX_PREEMPTED "preempted"
/* The same where a repair stands in for the message. The repair's id follows. */
#define RELMQ__INBOX_REPLACED "repair "

#endif
