/* admin/serve/routes.h - the answer for each path. */
#ifndef RELMQ_ADMIN_SERVE_ROUTES_H
#define RELMQ_ADMIN_SERVE_ROUTES_H

#include <semaphore.h>

#include "admin/serve/inspector.h"
#include "admin/serve/server.h"

typedef struct relmq__routes {
	relmq__inspector *inspector;
	sem_t traces; /* how many more traces may run */
} relmq__routes;

void relmq__routes_init(relmq__routes *routes, relmq__inspector *inspector);
/** The `route` of relmq__web; `routes` is a relmq__routes. */
void relmq__routes_answer(void *routes, relmq__request *request);

#endif
