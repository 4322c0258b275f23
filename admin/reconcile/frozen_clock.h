/* admin/reconcile/frozen_clock.h - stops the clock in the text of a SELECT, for a server that does not let a session
 * set its time (secure_timestamp). Asks no server. */
#ifndef RELMQ_ADMIN_RECONCILE_FROZEN_CLOCK_H
#define RELMQ_ADMIN_RECONCILE_FROZEN_CLOCK_H

#include "base/buf.h"

/** Appends `sql`, in which NOW(), CURDATE() and their kin are replaced by their values at `at_s` since 1970, with the
 *  same type and in the session's zone. */
void relmq__clock_stop(relmq__buf *out, const char *sql, int64_t at_s);

#endif
