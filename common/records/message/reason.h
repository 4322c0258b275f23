/* records/message/reason.h - tells which reasons of parked messages belong together.
 *
 * Reasons that differ only in an identifier form one group: "no order 4200017" and "no order 4200018". So words with
 * a digit count as equal, except short numbers, which are codes: 404, 1062. */
#ifndef RELMQ_RECORDS_MESSAGE_REASON_H
#define RELMQ_RECORDS_MESSAGE_REASON_H

enum { RELMQ__FOLDED_MAX = 255 };

/** Writes the text that all reasons of a group share. */
void relmq__reason_fold(const char *text, char out[RELMQ__FOLDED_MAX + 1]);

/** What a log line may say of a reason: all of it, or in a JSON log only its kind, since a handler or a server may
 *  have quoted the payload. Valid until the thread's next call. */
const char *relmq__reason_logged(const char *reason);

#endif
