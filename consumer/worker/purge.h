/* consumer/worker/purge.h - purges the message ids, steps and failures that are older than
 * consumer.inbox_retention, and finished sagas. Takes only rows of this process's queues, and several processes may
 * purge at once. consumer/inbox/README.md has the rules for its pace. */
#ifndef RELMQ_CONSUMER_WORKER_PURGE_H
#define RELMQ_CONSUMER_WORKER_PURGE_H

#include "consumer/worker/worker.h"
#include "db/purger.h"

/* One for each worker. */
typedef struct relmq__worker_purge {
	const relmq__worker_env *env;
	int64_t shortest_ms; /* of the inbox's and all sagas' retentions; 0: nothing is ever purged */
	bool has_open;       /* a walk may be open */
	size_t page_rows;
	size_t next_look, next_page, next_late; /* positions among the walks */
	int64_t look_ms, page_ms, late_ms;      /* when each of the three is due */
	int64_t actions_ms;                     /* when message_action is due */
	uint64_t received;                      /* the consumer's count of received messages at the last page */
	uint64_t finished;                      /* and of finished ones, at the last check for late walks */
	relmq__purger purger;
} relmq__worker_purge;

void relmq__worker_purge_init(relmq__worker_purge *p, const relmq__worker_env *e);
void relmq__worker_purge_free(relmq__worker_purge *p);
/** When relmq__worker_purge_tick() has something to do; INT64_MAX: nothing is purged. */
int64_t relmq__worker_purge_due_ms(const relmq__worker_purge *p);
/** For the one worker that does the upkeep, when due. RELMQ_EDB: the session is unusable.
 *  A skipped table is no error. */
[[nodiscard]] relmq_code relmq__worker_purge_tick(relmq__worker_purge *p, relmq__db *db, relmq__error *err);
/** For any worker, between its turns: purges only for a queue whose messages come faster than its rows go. */
[[nodiscard]] relmq_code relmq__worker_purge_keep_up(relmq__worker_purge *p, relmq__db *db, relmq__error *err);

#endif
