/* admin/trying/message.h - the message that a command line describes, for `relmq send` and `relmq try`. */
#ifndef RELMQ_ADMIN_TRYING_MESSAGE_H
#define RELMQ_ADMIN_TRYING_MESSAGE_H

#include <relmq/outbox.h>

#include "base/buf.h"
#include "program/args.h"

typedef struct relmq__typed_message {
	relmq_msg msg;      /* borrows from the members below, and from the command line */
	const char *source; /* of the payload, for messages */
	bool claims_json;   /* by its file's name */
	relmq__buf payload, header_texts;
	relmq_header *headers;
} relmq__typed_message;

/* Both functions return an exit status, and print their errors under the command's name. */

/** Reads the bytes that the second operand or --text gives. Free `m` in any case. */
int relmq__typed_message_read(relmq__typed_message *m, const relmq__args *a);
/** Makes `msg` of those bytes and the options, for the queue that the first operand names, and checks it. */
int relmq__typed_message_build(relmq__typed_message *m, const relmq__args *a);
void relmq__typed_message_free(relmq__typed_message *m);

#endif
