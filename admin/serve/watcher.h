/* admin/serve/watcher.h - a thread that asks for an inspection every alerts.interval, passes the snapshot to the
 * tickets, and writes the rows of each minute. */
#ifndef RELMQ_ADMIN_SERVE_WATCHER_H
#define RELMQ_ADMIN_SERVE_WATCHER_H

#include "admin/alerts/alerts.h"
#include "admin/serve/inspector.h"

typedef struct relmq__watcher {
	relmq__inspector *inspector;
	relmq__alerts *alerts;
	pthread_t thread;
	int64_t written_minute;
	bool cannot_write; /* and the log has said so */
} relmq__watcher;

/** Returns 0, or the errno of pthread_create(). */
int relmq__watcher_start(relmq__watcher *w, relmq__inspector *inspector, relmq__alerts *alerts);
/** Call after relmq__inspector_stop(). Waits for a running write. */
void relmq__watcher_end(relmq__watcher *w);

#endif
