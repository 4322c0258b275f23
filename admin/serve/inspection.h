/* admin/serve/inspection.h - a view together with the memory behind it. Any thread may hold an inspection. */
#ifndef RELMQ_ADMIN_SERVE_INSPECTION_H
#define RELMQ_ADMIN_SERVE_INSPECTION_H

#include <stdatomic.h>

#include "admin/problems/findings.h"
#include "admin/serve/view.h"

typedef struct relmq__inspection {
	relmq__view view;
	atomic_int holders;
	relmq__settings settings; /* a shallow copy, whose thresholds no reload changes */
	relmq__snapshot *snapshot;
	relmq__findings findings;
	relmq__series *series;
	struct relmq__reasons *reasons;
} relmq__inspection;

/** Blocks for the time-outs of the servers at most. The caller is the first holder. NULL: out of memory. */
relmq__inspection *relmq__inspection_new(const relmq__settings *s);
/** The last holder frees the inspection. Accepts NULL. */
void relmq__inspection_release(relmq__inspection *inspection);

#endif
