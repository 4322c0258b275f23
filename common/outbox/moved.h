/* outbox/moved.h - keeps the outbox's sent rows true when their messages are moved to another queue. */
#ifndef RELMQ_OUTBOX_MOVED_H
#define RELMQ_OUTBOX_MOVED_H

#include "db/session.h"

/** Records that the messages `ids` were sent to the work queue `to` just now, so that the audit and `relmq resend` seek
 *  them there. A sent row for the queue `from` is addressed to `to`. An event's row may be needed for other queues, so
 *  it gets a sent copy for `to`. `ids` lists message ids (db/list.h). Needs the index msg_id. May be repeated. */
[[nodiscard]] relmq_code relmq__outbox_note_moved(
    relmq__db *db, const relmq__buf *ids, const char *from, const char *to, relmq__error *err);

#endif
