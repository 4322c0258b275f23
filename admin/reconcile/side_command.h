/* admin/reconcile/side_command.h - a side that is a command: runs the command and reads its output. */
#ifndef RELMQ_ADMIN_RECONCILE_SIDE_COMMAND_H
#define RELMQ_ADMIN_RECONCILE_SIDE_COMMAND_H

#include "admin/reconcile/result.h"
#include "admin/reconcile/sink.h"

/** Blocks until the command has ended or the sink is cancelled. Only exit status 0 is a success. `look` is 1 or 2. */
RELMQ_CHECK relmq_code relmq__output_read(
    const relmq__check_side *side, const relmq__check_result *run, int look, relmq__sink *sink, relmq_error *err);

#endif
