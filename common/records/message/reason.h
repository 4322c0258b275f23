/* records/message/reason.h - tells what kind a failure's reason is, for where the reason itself must not appear. */
#ifndef RELMQ_RECORDS_MESSAGE_REASON_H
#define RELMQ_RECORDS_MESSAGE_REASON_H

typedef struct relmq__reason_kind {
	char text[64];
} relmq__reason_kind;

/** All that a log or an alert may say of a reason, in which a handler or a server may have quoted the payload: its
 *  kind, such as "HTTP 422" or "statement 2: error 1062". "" for a reason in a handler's own words. */
relmq__reason_kind relmq__reason_kind_of(const char *reason);
/** The kind, and the command that shows the rest. Valid until the thread's next call. */
const char *relmq__reason_logged(const char *reason);

#endif
