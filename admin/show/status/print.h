/* admin/show/status/print.h - what `relmq status` writes to standard output. */
#ifndef RELMQ_ADMIN_SHOW_STATUS_PRINT_H
#define RELMQ_ADMIN_SHOW_STATUS_PRINT_H

#include "admin/health/rules/findings.h"

void relmq__status_print_problems(const relmq__findings *findings, const relmq__snapshot *s, bool with_failing);
/** Prints the rules whose answer is not known, grouped by the reason. Leaves out those that a problem explains. */
void relmq__status_print_not_known(const relmq__findings *findings);
void relmq__status_print_state(const relmq__snapshot *s);
/** One JSON object. False: out of memory, and nothing was printed. */
bool relmq__status_print_json(
    const relmq__findings *findings, const relmq__snapshot *s, bool with_failing, bool with_state);

#endif
