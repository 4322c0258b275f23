/* consumer/worker/upkeep.h - what one worker does between its turns: it reads the database's clock and the layouts, and
 * purges message ids, steps and failures that are older than consumer.inbox_retention, and finished sagas.
 *
 * The purge deletes one page, then pauses for a multiple of the page's time. It takes only rows of this process's
 * consumer names, oldest first. It skips locked rows, which the next round finds. Several processes may purge at
 * once. */
#ifndef RELMQ_CONSUMER_WORKER_UPKEEP_H
#define RELMQ_CONSUMER_WORKER_UPKEEP_H

#include "consumer/worker/worker.h"
#include "db/purger.h"

enum { RELMQ__DB_TIME_SIZE = 32 };

typedef struct relmq__upkeep {
	const relmq__worker_env *env;
	int64_t clock_ms; /* when to read the database's clock again */
	relmq__purger pace;
	size_t walk;                     /* the queue and table that this round has reached */
	char after[RELMQ__DB_TIME_SIZE]; /* the time up to which that table is purged; "": not begun */
	size_t page;                     /* rows */
	uint64_t received;               /* messages, until the last page */
	bool late;                       /* since then more messages arrived than a page holds */
} relmq__upkeep;

void relmq__upkeep_init(relmq__upkeep *u, const relmq__worker_env *e);
void relmq__upkeep_free(relmq__upkeep *u);

/** Does the work that is due. RELMQ_EDB: the session is unusable. A failure that only delays the purge is no error. */
RELMQ_CHECK relmq_code relmq__upkeep_tick(relmq__upkeep *u, relmq__db *db, relmq_error *err);
/** The time until work is due. */
int64_t relmq__upkeep_wait_ms(const relmq__upkeep *u);

#endif
