/* admin/messages/pause/pause.h - a queue's pause by hand, for the command, the page and the rules. Prints nothing. */
#ifndef RELMQ_ADMIN_MESSAGES_PAUSE_PAUSE_H
#define RELMQ_ADMIN_MESSAGES_PAUSE_PAUSE_H

#include "records/actions/action_table.h"
#include "records/queues/queue_row.h"
#include "records/reports/report_read.h"

/** Reads the queue's row.
 *  @retval RELMQ_EINVAL the queue has no row; the text offers a similar name
 *  @retval RELMQ_ESCHEMA the columns are missing, or the account may not read them */
[[nodiscard]] relmq_code relmq__pause_read(relmq__db *db, const char *queue, relmq__queue_row *out, relmq__error *err);
/** Pauses or resumes the queue r->subject, as r->action says. r->done stays 0 if the queue was in that state
 *  already. */
[[nodiscard]] relmq_code relmq__pause_switch(relmq__record *r, relmq__error *err);

typedef struct relmq__pause_progress { /* how far a queue's consumers obey its pause; borrows the reports */
	size_t stopped, going;         /* `going`: not stopped yet */
	size_t subscribed;             /* processes that are subscribed, in whichever state */
	size_t resting;                /* processes that have stopped for any pause, also for an earlier one */
	const relmq__report *first;    /* the process that started first among those `going` */
	const relmq__report *silent;   /* a process whose report has expired before it stopped; its handler may run */
	bool awaits_silent;            /* a call of that process may still be within its time limit */
	bool has_stopped;              /* the queue is paused, and there is nothing left to wait for */
} relmq__pause_progress;

/** The one answer to whether a pause has taken hold. `subscribers` is the broker's count of the queue's consumers, with
 *  those that write no report; below 0: not known, which the caller must tell its reader. */
relmq__pause_progress relmq__pause_progress_of(
    const relmq__reports *all, const relmq__queue_row *row, int64_t subscribers);

#endif
