/* dlx/commands/edit.h - edits a parked message before a replay. Body and headers can change, the id stays,
 * and a header records the author and the change. Knows no connection. */
#ifndef RELMQ_DLX_COMMANDS_EDIT_H
#define RELMQ_DLX_COMMANDS_EDIT_H

#include "base/buf.h"
#include "mq/message.h"
#include "program/args.h"

enum { RELMQ__EDIT_HEADERS_MAX = 32 };

#define RELMQ__EDITED "x-relmq-edited" /* a list with one text for each edit, the latest last */

typedef struct relmq__edit {                          /* zero: nothing is changed */
	const char *file;                             /* the new body; NULL: the body stays */
	const char *why;                              /* in the person's words, or NULL */
	const char *headers[RELMQ__EDIT_HEADERS_MAX]; /* "NAME=VALUE" sets a header, "NAME" removes it */
	int header_count;
	bool forced; /* the new body is not checked */
	relmq__buf body;
} relmq__edit;

/** Takes --edit, --force, --header, --no-header and --why. Returns what is wrong with them, or NULL. */
const char *relmq__edit_init(relmq__edit *e, const relmq__args *a);
bool relmq__edit_is_wanted(const relmq__edit *e);
/** Reads the file and checks the header names.
 *  @retval RELMQ_EINVAL the text says what is wrong */
RELMQ_CHECK relmq_code relmq__edit_load(relmq__edit *e, relmq_error *err);
void relmq__edit_free(relmq__edit *e);

/** Changes the message. `what` gets the line that the header records.
 *  @retval RELMQ_EINVAL the edit changes nothing, the body is refused (body.h), or a value does not fit its header */
RELMQ_CHECK relmq_code relmq__edit_apply(const relmq__edit *e, relmq__msg *m, relmq__buf *what, relmq_error *err);

#endif
