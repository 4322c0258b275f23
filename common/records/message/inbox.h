/* records/message/inbox.h - what a row of message_inbox says about its message. */
#ifndef RELMQ_RECORDS_MESSAGE_INBOX_H
#define RELMQ_RECORDS_MESSAGE_INBOX_H

#include <stddef.h>

typedef enum relmq__inbox_state { /* contract v1; 0: no row */
	RELMQ__INBOX_NONE = 0,
	RELMQ__INBOX_DONE = 1,
	RELMQ__INBOX_PROCESSING = 2,
	RELMQ__INBOX_EXTERNAL /* never stored: PROCESSING, and an external handler holds the claim */
} relmq__inbox_state;

/* Values of relmq__inbox_state as text, for SQL statements. */
#define RELMQ__SQL_INBOX_DONE       "1"
#define RELMQ__SQL_INBOX_PROCESSING "2"

/* The lease_owner of a DONE row whose id was claimed before any handler finished the message, as by a saga's undo or
 * `relmq erase`. No worker has this name, because a worker's name has colons. */
#define RELMQ__INBOX_PREEMPTED "preempted"
/* The lease_owner of a DONE row whose message a repair has replaced. The repair's id follows. */
#define RELMQ__INBOX_REPLACED "repair "
/* The lease_owner of a PROCESSING row whose handler has committed by itself. A number follows. */
#define RELMQ__INBOX_TXN_TOKEN "running "

/* Only an external handler's claim raises `epoch` from 0, so the column also tells whether such a handler has had the
 * message. Its service may then have committed. */
#define RELMQ__SQL_INBOX_WAS_EXTERNAL   "epoch > 0"
#define RELMQ__SQL_INBOX_NEVER_EXTERNAL "epoch = 0"
/* A PROCESSING row that counts no start only records a shared start: a crash in its batch proves nothing about its
 * message. */
#define RELMQ__SQL_INBOX_NO_STARTS "attempts = 0"

/* An external handler may claim a message in its own transaction, in a row beside the consumer's. These functions give
 * that row's name and id. Both are visible ASCII of at most 255 bytes. Handlers store them, so their form must never
 * change. False: out of memory. */
#define RELMQ__INBOX_HANDLER "/relmq-handler" /* ends the name of a handler's claim */
enum { RELMQ__INBOX_TEXT_SIZE = 256 };
bool relmq__inbox_handler_name(char out[RELMQ__INBOX_TEXT_SIZE], const char *consumer);
bool relmq__inbox_handler_id(char out[RELMQ__INBOX_TEXT_SIZE], const void *id, size_t len);

#endif
