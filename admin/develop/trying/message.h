/* admin/develop/trying/message.h - the message that a command line describes, for `relmq send` and `relmq try`. */
#ifndef RELMQ_ADMIN_DEVELOP_TRYING_MESSAGE_H
#define RELMQ_ADMIN_DEVELOP_TRYING_MESSAGE_H

#include <relmq/outbox.h>

#include "base/buf.h"
#include "program/args.h"

typedef struct relmq__typed_message {
	relmq_msg msg;      /* borrows from the members below, and from the command line */
	const char *source; /* how error texts name the payload */
	bool claims_json;   /* the file's name ends in .json or .jsonl */
	bool is_export;     /* the payload is what `relmq parked export` writes */
	relmq__buf payload, header_texts;
	relmq_header *headers;
} relmq__typed_message;

/* The functions that read and build a message return an exit status, and print their errors under the command's
 * name. */

/** Reads the bytes that the second operand or --text gives. Free `m` in any case. */
int relmq__typed_message_read(relmq__typed_message *m, const relmq__args *a);
/** Makes m->msg of the payload and the options, for the queue that the first operand names, and checks it. */
int relmq__typed_message_build(relmq__typed_message *m, const relmq__args *a);
void relmq__typed_message_free(relmq__typed_message *m);
/** The first option that describes the message, or NULL. */
const char *relmq__typed_message_option(const relmq__args *a);

typedef struct relmq__export_record { /* zeroed before the first record */
	const char *text;             /* valid JSON, in the payload */
	size_t len, number;
	char wrong[200]; /* why the records have ended early; or "" */
} relmq__export_record;

/** Moves to the next message of an export: JSON objects on one line or several, also in arrays. False: the end. */
bool relmq__typed_message_next(const relmq__typed_message *m, relmq__export_record *e);

#endif
