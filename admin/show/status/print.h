/* admin/show/status/print.h - what `relmq status` writes to standard output. */
#ifndef RELMQ_ADMIN_SHOW_STATUS_PRINT_H
#define RELMQ_ADMIN_SHOW_STATUS_PRINT_H

#include "admin/health/rules/findings.h"

/* --- text.c ---------------------------------------------------------------------------------- */

void relmq__status_print_problems(const relmq__findings *findings, const relmq__snapshot *s, bool with_failing);
/** Prints the rules whose answer is not known, grouped by the reason. Leaves out those that a problem explains. With
 *  `in_short`, "all 100 queues" stands for their names. */
void relmq__status_print_not_known(const relmq__findings *findings, const relmq__snapshot *s, bool in_short);
/** Every figure of every part, for --all. */
void relmq__status_print_state(const relmq__snapshot *s);

/* Pieces of that state, which the summary prints for what is not well. */
void relmq__status_print_relay(const relmq__snapshot *s, const relmq__seen_relay *relay);
/** With `in_short`, leaves out the partitions and the parking queue that are empty and well. */
void relmq__status_print_queue(const relmq__snapshot *s, const relmq__seen_queue *q, bool in_short);
void relmq__status_print_outcomes(const relmq__report_counts *c);
void relmq__status_print_consumers_of(const relmq__snapshot *s, const relmq__queue_report *q);
void relmq__status_print_audit_of(const relmq__snapshot *s, const relmq__seen_queue *q);
void relmq__status_print_saga(const relmq__seen_kind *kind);
void relmq__status_print_check(const relmq__seen_check *c);
void relmq__status_print_process(const relmq__seen_process *p);
void relmq__status_print_schema(const relmq__snapshot *s);

/* --- summary.c ------------------------------------------------------------------------------- */

/** A line for each part, and under it the details of whatever is not well. */
void relmq__status_print_summary(const relmq__snapshot *s);

/* --- json.c ---------------------------------------------------------------------------------- */

/** One JSON object. False: out of memory, and nothing was printed. */
bool relmq__status_print_json(
    const relmq__findings *findings, const relmq__snapshot *s, bool with_failing, bool with_state);

#endif
