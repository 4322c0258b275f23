/* records/message/reason.h - tells which reasons of parked messages belong together, and what kind a reason is.
 *
 * Reasons that differ only in an identifier form one group: "no order 4200017" and "no order 4200018". So words with
 * a digit count as equal, except short numbers, which are codes: 404, 1062. */
#ifndef RELMQ_RECORDS_MESSAGE_REASON_H
#define RELMQ_RECORDS_MESSAGE_REASON_H

enum { RELMQ__FOLDED_MAX = 255 };

/** Writes the text that all reasons of a group share. */
void relmq__reason_fold(const char *text, char out[RELMQ__FOLDED_MAX + 1]);

typedef struct relmq__reason_kind {
	char text[64];
} relmq__reason_kind;

/** All that a log or an alert may say of a reason, in which a handler or a server may have quoted the payload: its
 *  kind, such as "HTTP 422" or "statement 2: error 1062". "" for a reason in a handler's own words. */
relmq__reason_kind relmq__reason_kind_of(const char *reason);
/** The kind, and the command that shows the rest. Valid until the thread's next call. */
const char *relmq__reason_logged(const char *reason);

#endif
