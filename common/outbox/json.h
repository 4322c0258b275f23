/* outbox/json.h - a message's headers and properties as the JSON objects of their columns. The JSON is pure
 * ASCII, so a connection of any character set passes it unchanged. */
#ifndef RELMQ_OUTBOX_JSON_H
#define RELMQ_OUTBOX_JSON_H

#include <relmq/outbox.h>

#include "base/buf.h"
#include "base/error.h"

/**
 * Empties `b`, and writes the message's headers into it as a JSON object; nothing if there are none.
 * @retval RELMQ_EINVAL  no name, no value, a name twice, or bytes that are not UTF-8
 * @retval RELMQ_ETOOBIG a name of over 255 bytes, or 120 KiB together
 */
[[nodiscard]] relmq_code relmq__outbox_headers(relmq__buf *b, const relmq_msg *m, relmq__error *err);

/** Like relmq__outbox_headers(), for the message's properties. @retval RELMQ_EINVAL out of range, or bytes that are not
 *  UTF-8
 *  @retval RELMQ_ETOOBIG a text of over 255 bytes */
[[nodiscard]] relmq_code relmq__outbox_properties(relmq__buf *b, const relmq_msg *m, relmq__error *err);

/** Copies `msg`, checks its members and fills in the defaults. The copy borrows what `msg` points to. */
[[nodiscard]] relmq_code relmq__outbox_read(relmq_msg *out, const relmq_msg *msg, relmq__error *err);

/** Runs the checks of relmq_outbox_add() that need no database. No I/O. */
[[nodiscard]] relmq_code relmq__outbox_check(const relmq_msg *m, relmq__error *err);

#endif
