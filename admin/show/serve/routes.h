/* admin/show/serve/routes.h - the answer for each path. */
#ifndef RELMQ_ADMIN_SHOW_SERVE_ROUTES_H
#define RELMQ_ADMIN_SHOW_SERVE_ROUTES_H

#include <semaphore.h>

#include "admin/show/serve/inspector.h"
#include "admin/show/serve/jobs.h"
#include "admin/show/serve/server.h"
#include "admin/show/serve/services.h"

typedef struct relmq__web_routes {
	relmq__inspector *inspector;
	sem_t sessions;   /* how many more requests may open their own connections to the servers */
	relmq__jobs jobs; /* jobs.catalog is NULL without serve.actions */
	relmq__askers askers;
	sem_t traces; /* how many more traces may wait for other services or the broker */
} relmq__web_routes;

[[nodiscard]] relmq_code relmq__web_routes_init(
    relmq__web_routes *routes, relmq__inspector *inspector, relmq__error *err);
/** The `route` of relmq__web; `routes` is a relmq__web_routes. */
void relmq__web_routes_answer(void *routes, relmq__web_request *request);
/** Makes requests and actions end soon. */
void relmq__web_routes_stop(relmq__web_routes *routes);
/** Waits for the running actions, and frees `routes`. Call when no request runs any more. */
void relmq__web_routes_end(relmq__web_routes *routes);

/** The HTTP status of a failure. */
unsigned relmq__web_routes_status(relmq_code code);
/** Writes a page into the request. After a failure, the caller replaces the page by the error. */
typedef relmq_code relmq__web_route(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err);
/* metrics.c: a view in the text format of Prometheus. A value that is not known has no sample. */
void relmq__metrics_render(const relmq__view *view, relmq__buf *out);
/* health.c: a view as the JSON of /health. */
void relmq__health_render(const relmq__view *view, relmq__buf *out);
/* browsing.c */
relmq__web_route relmq__route_parked, relmq__route_waiting, relmq__route_message, relmq__route_outbox,
    relmq__route_sagas;
/* acting.c */
relmq__web_route relmq__route_preview, relmq__route_act, relmq__route_stop, relmq__route_action, relmq__route_actions,
    relmq__route_loss, relmq__route_acknowledge;

#endif
