/* admin/develop/trying/queues.h - the queues that relmq knows: those of the configuration, and those that other
 * services have set up in the same database. */
#ifndef RELMQ_ADMIN_DEVELOP_TRYING_QUEUES_H
#define RELMQ_ADMIN_DEVELOP_TRYING_QUEUES_H

#include "records/routes/routes.h"

typedef struct relmq__known_queues {
	relmq__routes routes;
	relmq__multi_query multi; /* holds the results that `routes` borrows */
} relmq__known_queues;

/** Leaves out a table that is missing, or that the account may not read. Free `k` in any case. */
[[nodiscard]] relmq_code relmq__known_queues_read(
    relmq__known_queues *k, relmq__db *db, const relmq__settings *s, relmq__error *err);
void relmq__known_queues_free(relmq__known_queues *k);

/** A hint for a mistyped queue: "; did you mean NAME?", or else a list of the first queues. Valid until the next
 *  call. */
const char *relmq__known_queues_hint(const relmq__known_queues *k, const char *typed);

#endif
