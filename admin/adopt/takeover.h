/* admin/adopt/takeover.h - the steps of an adoption by triggers, and of its undo. */
#ifndef RELMQ_ADMIN_ADOPT_TAKEOVER_H
#define RELMQ_ADMIN_ADOPT_TAKEOVER_H

#include "admin/adopt/adopt.h"

/** The command that finishes an interrupted adoption or undo, from its marker in the outbox; or "". */
const char *relmq__adopt_unfinished(relmq__adoption *a);
/** True if the outbox has the marker of an interrupted adoption, and not that of an undo. */
bool relmq__adopt_can_finish(relmq__adoption *a);
void relmq__adopt_take_over(relmq__adoption *a);
void relmq__adopt_undo(relmq__adoption *a);
/** Waits while the relay sends the rows that the outbox has now. Fails if some stay unsent. */
void relmq__adopt_await_outbox(relmq__adoption *a);

#endif
