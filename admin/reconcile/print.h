/* admin/reconcile/print.h - shows a complete run to people and to programs. `limit` is the number of keys of each
 * kind. */
#ifndef RELMQ_ADMIN_RECONCILE_PRINT_H
#define RELMQ_ADMIN_RECONCILE_PRINT_H

#include "admin/reconcile/result.h"
#include "base/buf.h"

RELMQ_CHECK relmq_code relmq__check_print(const relmq__check_result *run, uint64_t limit, relmq_error *err);
/** Adds members to the JSON object in `out`, and flushes `out` to stdout after each finding. */
RELMQ_CHECK relmq_code relmq__check_print_json(
    const relmq__check_result *run, uint64_t limit, relmq__buf *out, relmq_error *err);
/** Appends the JSON array for message_check.examples. */
RELMQ_CHECK relmq_code relmq__check_examples(const relmq__check_result *run, relmq__buf *out, relmq_error *err);

#endif
