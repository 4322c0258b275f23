/* records/saga/saga_needs.h - the queues that open sagas still need. A saga keeps the plan with which it started, so
 * those queues are read from message_saga. A database without that table has no sagas. `err` is required. */
#ifndef RELMQ_RECORDS_SAGA_SAGA_NEEDS_H
#define RELMQ_RECORDS_SAGA_SAGA_NEEDS_H

#include "db/session.h"
#include "settings/values.h"

enum { RELMQ__SAGA_EXAMPLE_SIZE = 80 };

/** Finds an open saga that may still send to `queue`, or undo a command sent there. `example` gets its kind and its id,
 *  or "". */
[[nodiscard]] relmq_code relmq__sagas_need(
    relmq__db *db, const char *queue, char example[RELMQ__SAGA_EXAMPLE_SIZE], relmq__error *err);

/** Checks that the open sagas can end under the configuration `s`. Only logs a warning if that is uncertain, and passes
 *  if the account may not read the tables. With `at_start`, reads at most 50,000 sagas, and only warns for STUCK sagas.
 *  Both refusals have RELMQ_F_FATAL. RELMQ_ECONFIG: `s` gives an undo queue to another step's queue. RELMQ_EINVAL:
 *  nobody consumes a needed queue now; its consumer may yet start, so a supervisor must try again. */
[[nodiscard]] relmq_code relmq__sagas_fit(relmq__db *db, const relmq__settings *s, bool at_start, relmq__error *err);

#endif
