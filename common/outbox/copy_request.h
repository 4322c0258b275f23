/* outbox/copy_request.h - lets an account that may only UPDATE the outbox send a kept message to one queue.
 *
 * The account makes the SENT row PENDING, with a property that names the queue. The relay does not publish such a row.
 * It writes the copy that relmq__outbox_copy_rows() would have written, and makes the row SENT again. The row keeps its
 * times throughout, so the audit and the purge still know when it was sent. */
#ifndef RELMQ_OUTBOX_COPY_REQUEST_H
#define RELMQ_OUTBOX_COPY_REQUEST_H

#include "db/session.h"
#include "outbox/status.h"

/* The property: an object with a member for each queue, whose name is in hex digits. A relay before 0.7.0 abandons a
 * row that has it. */
#define RELMQ__COPY_TO "copy_to"
/* The SQL condition that a row, whose alias is given, waits for a relay to copy it. It is never NULL. */
#define RELMQ__REQUESTS_COPIES(o) \
	"(" o ".status = " RELMQ__SQL_PENDING " AND JSON_EXTRACT(" o ".properties, '$." RELMQ__COPY_TO "') IS NOT NULL)"
/* The same for one queue, which is an SQL expression. */
#define RELMQ__REQUESTS_COPY_FOR(o, queue) \
	"JSON_CONTAINS_PATH(" o ".properties, 'one', CONCAT('$." RELMQ__COPY_TO ".\"', HEX(" queue "), '\"'))"

/** Requests a copy for `queue` of each row of `ids`, a list of db/list.h, that is SENT or has a request already. */
RELMQ_CHECK relmq_code relmq__copies_request(
    relmq__db *db, const relmq__buf *ids, const char *queue, uint64_t *requested, relmq_error *err);
/** Makes those rows of `ids` SENT again that have a request. No copies are written. */
RELMQ_CHECK relmq_code relmq__copies_withdraw(relmq__db *db, const relmq__buf *ids, relmq_error *err);
/** Whether the column `properties`, which may be NULL, has a well-formed request. Does no I/O. */
bool relmq__copies_are_requested(const char *properties, size_t len);
/** Writes the copies of the first requests up to the row `last_id`, in one transaction and in the order of the rows.
 *  Writes none if one of those requests changes meanwhile. */
RELMQ_CHECK relmq_code relmq__copies_write(relmq__db *db, uint64_t last_id, relmq_error *err);

#endif
