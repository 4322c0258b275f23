/* admin/trace/saga.h - puts the row of a saga into words, for `relmq trace`, `relmq saga show` and the page. */
#ifndef RELMQ_ADMIN_TRACE_SAGA_H
#define RELMQ_ADMIN_TRACE_SAGA_H

#include "admin/saga/rows.h"
#include "admin/trace/timeline.h"

/** Adds an event for each entry of the history, named after the state that followed, and one place. */
void relmq__trace_saga(relmq__trace *t, const relmq__seen_saga *saga);

#endif
