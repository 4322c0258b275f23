/* admin/problems/bottleneck.h - puts into words what holds a queue back, for the rules, `relmq status` and the page. */
#ifndef RELMQ_ADMIN_PROBLEMS_BOTTLENECK_H
#define RELMQ_ADMIN_PROBLEMS_BOTTLENECK_H

#include "admin/problems/snapshot.h"

typedef struct relmq__bottleneck_text {
	char text[RELMQ_REASON_SIZE + 256]; /* may quote a handler: escape it before showing it */
} relmq__bottleneck_text;

/** `lead`, then what holds the queue back, for how long, and what to do. "" if nothing does, or `q` is NULL. */
relmq__bottleneck_text relmq__bottleneck_say(const relmq__snapshot *s, const relmq__queue_report *q, const char *lead);

#endif
