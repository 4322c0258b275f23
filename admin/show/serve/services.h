/* admin/show/serve/services.h - a thread for each other service, which asks for its summary every alerts.interval and
 * then audits its queues. No request and no other thread waits for these threads. */
#ifndef RELMQ_ADMIN_SHOW_SERVE_SERVICES_H
#define RELMQ_ADMIN_SHOW_SERVE_SERVICES_H

#include "admin/show/serve/inspector.h"

typedef struct relmq__asker {
	relmq__inspector *inspector;
	pthread_t thread;
	pthread_mutex_t lock;
	relmq__service_answer newest;
} relmq__asker;

typedef struct relmq__askers {
	relmq__asker all[RELMQ__SERVICES_MAX];
	size_t count;
} relmq__askers;

/** relmq__round.patience_ms for `relmq serve`. The problem audit-stalled needs the obstacle after
 *  alerts.message_stuck. */
int64_t relmq__audit_patience_ms(const relmq__snapshot *s);

/** Returns 0, or the errno of pthread_create(). `askers` starts as zero. */
int relmq__askers_start(relmq__askers *askers, relmq__inspector *inspector);
/** Copies the newest answer of each service. The caller frees each `json`. */
void relmq__askers_read(relmq__askers *askers, relmq__service_answer out[RELMQ__SERVICES_MAX]);
/** Call after relmq__inspector_stop() and relmq__services_stop(), when no request runs any more. */
void relmq__askers_end(relmq__askers *askers);

#endif
