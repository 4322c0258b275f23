/* dlx/operate/edit.h - edits a parked message before a replay. Body and headers can change, the id stays,
 * and a header records the author and the change. Knows no connection. */
#ifndef RELMQ_DLX_OPERATE_EDIT_H
#define RELMQ_DLX_OPERATE_EDIT_H

#include "base/buf.h"
#include "base/error.h"
#include "mq/message.h"
#include "records/actions/action.h"
#include "records/message/envelope.h"

enum { RELMQ__EDIT_HEADERS_MAX = 32 };

typedef struct relmq__edit {
	const relmq__action *action; /* who, why, the new body (NULL: it stays), and `forced` */
	const char *source;          /* how error texts name the new body, such as "order.json" */
	const char *force;           /* how error texts name the way to force an edit, such as "--force" */
	const char *headers[RELMQ__EDIT_HEADERS_MAX]; /* "NAME=VALUE" sets a header, "NAME" removes it */
	int header_count;
	bool is_typed; /* the page has shown the body, so no final line end or byte order mark is taken off */
} relmq__edit;

/** @retval RELMQ_EINVAL a header's name is one that relmq writes */
[[nodiscard]] relmq_code relmq__edit_check(const relmq__edit *e, relmq__error *err);

/** Changes the message. `what` gets the line that the header records.
 *  @retval RELMQ_EINVAL the edit changes nothing, the body is refused (edit.c), or a value does not fit its header */
[[nodiscard]] relmq_code relmq__edit_apply(const relmq__edit *e, relmq__msg *m, relmq__buf *what, relmq__error *err);

#endif
