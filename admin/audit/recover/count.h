/* admin/audit/recover/count.h - the comparison of `relmq resend`, for other commands. */
#ifndef RELMQ_ADMIN_AUDIT_RECOVER_COUNT_H
#define RELMQ_ADMIN_AUDIT_RECOVER_COUNT_H

#include "base/error.h"
#include "settings/values.h"

/** Counts the messages that `relmq resend --queue QUEUE` would send, which include those that wait in the broker. Reads
 *  the whole outbox through a session of its own, and changes and prints nothing. */
[[nodiscard]] relmq_code relmq__resend_count(
    const relmq__settings *s, const char *queue, int64_t *count, relmq__error *err);

#endif
