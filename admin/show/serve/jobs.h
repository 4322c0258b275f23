/* admin/show/serve/jobs.h - the actions that run, each on a thread of its own, so that none needs its browser. */
#ifndef RELMQ_ADMIN_SHOW_SERVE_JOBS_H
#define RELMQ_ADMIN_SHOW_SERVE_JOBS_H

#include <pthread.h>

#include "admin/show/page/plan.h"
#include "admin/show/serve/access.h"
#include "admin/trace/actions/actions.h"

enum { RELMQ__JOBS_MAX = 8, RELMQ__WHY_SIZE = 1001 };

typedef struct relmq__job { /* an action, with all the memory that it points to */
	relmq__plan plan;
	char who[RELMQ__USER_SIZE], why[RELMQ__WHY_SIZE];
	relmq__action_run *run;
	pthread_t thread;
} relmq__job;

typedef struct relmq__jobs {
	const relmq__settings *settings;
	relmq__catalog *catalog;
	pthread_mutex_t lock;
	struct {
		bool taken;
		relmq__job *job; /* NULL until the request that has taken the slot hands the job over */
	} slots[RELMQ__JOBS_MAX];
} relmq__jobs;

/** Accepts NULL. */
void relmq__job_free(relmq__job *job);
/** Starts the job, takes it, and waits up to a second for its end. `*id` is the action's id in the record, also if the
 *  same action had begun before, which sets `*is_repeated`. */
[[nodiscard]] relmq_code relmq__jobs_start(
    relmq__jobs *all, relmq__job *job, uint64_t *id, bool *is_repeated, relmq__error *err);
/** Waits for the running actions. Call after relmq__catalog_stop(), when no request runs any more. */
void relmq__jobs_end(relmq__jobs *all);

#endif
