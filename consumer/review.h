/* consumer/review.h - judges the text of the queues, their handlers and the checks. All programs use it, so that
 * they agree on a configuration. Opens none of a handler's files, and runs no statement. */
#ifndef RELMQ_CONSUMER_REVIEW_H
#define RELMQ_CONSUMER_REVIEW_H

#include "db/session.h"
#include "settings/config.h"

/** Adds an error to `notes` for each mistake. Contacts no server. */
void relmq__consumer_review(const relmq__settings *s, relmq__config_notes *notes);
/** Has the server prepare the statements of an sql handler, as a consumer does at its start. RELMQ_ECONFIG names the
 *  first statement that the server refuses. For `relmq setup`: also prints the warnings about the statements. */
[[nodiscard]] relmq_code relmq__consumer_prepare(
    const relmq__consumer_queue *q, relmq__db *db, void (*warn)(const char *line), relmq__error *err);

#endif
