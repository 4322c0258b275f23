/* admin/show/serve/routes.c - answers from the newest inspection; only a trace, a chart of another range and the pages
 * of actions ask the servers themselves. */
#include "admin/show/serve/routes.h"

#include <microhttpd.h>
#include <string.h>
#include <time.h>

#include "admin/audit/rounds/audit.h"
#include "admin/health/inspect/obstacles.h"
#include "admin/show/page/parts.h"
#include "admin/show/page/view.h"
#include "admin/show/serve/minutes.h"
#include "admin/trace/timeline/trace.h"
#include "base/error.h"
#include "base/failpoint.h"

enum {
	FRESH_WAIT_MS = 3000,
	LAST_WAIT_MS = 5000, /* both waits together stay below the 10 s that Prometheus allows by default */
	STALE_MS = 60000,
	SESSIONS = 2, /* requests that may have their own connections to the servers at once */
	SESSIONS_WITH_ACTIONS = 8,
	SESSION_WAIT_S = 5,
	LOCK_WAIT_S = 1
};

static const char html[] = "text/html; charset=utf-8";

static void answer_metrics(relmq__web_routes *routes, const relmq__view *view, relmq__web_request *r)
{
	(void) routes;
	r->type = "text/plain; version=0.0.4; charset=utf-8";
	relmq__metrics_render(view, &r->body);
}

static void answer_health(relmq__web_routes *routes, const relmq__view *view, relmq__web_request *r)
{
	(void) routes;
	r->type = "application/json";
	r->status = relmq__figures_standstill(view) == RELMQ__YES ? MHD_HTTP_SERVICE_UNAVAILABLE : MHD_HTTP_OK;
	relmq__health_render(view, &r->body);
}

/* Answers from a fresh inspection. If a silent server makes that slow, the previous inspection answers, which already
 * names that server. */
static relmq__inspection *get_inspection(relmq__web_routes *routes, relmq__web_request *r, bool for_page)
{
	relmq__inspector *inspector = routes->inspector;
	int64_t cache_ms = inspector->settings->serve.cache_ms;
	int64_t wait_ms = RELMQ_FAIL_PATIENT(FRESH_WAIT_MS);
	relmq__inspection *in = for_page ? relmq__inspector_get_page(inspector, cache_ms, wait_ms)
	                                 : relmq__inspector_get(inspector, cache_ms, wait_ms);

	if (in == NULL)
		in = relmq__inspector_get(inspector, cache_ms + STALE_MS, LAST_WAIT_MS);
	if (in == NULL)
		relmq__web_request_refuse(
		    r, MHD_HTTP_SERVICE_UNAVAILABLE, "the database or the broker has not answered yet: try again");
	return in;
}

static void with_view(relmq__web_routes *routes, relmq__web_request *r, bool for_page,
    void (*answer)(relmq__web_routes *, const relmq__view *, relmq__web_request *))
{
	relmq__inspection *in = get_inspection(routes, r, for_page);
	if (in != NULL)
		answer(routes, &in->view, r);
	relmq__inspection_release(in);
}

unsigned relmq__web_routes_status(relmq_code code)
{
	return code == RELMQ_EINVAL ? MHD_HTTP_BAD_REQUEST : MHD_HTTP_SERVICE_UNAVAILABLE;
}

static void end_session(relmq__web_routes *routes, relmq__db *db)
{
	relmq__db_close(db);
	mysql_thread_end();
	(void) sem_post(&routes->sessions);
}

static relmq_code await_slot(sem_t *slots, relmq__error *err)
{
	struct timespec until;
	(void) clock_gettime(CLOCK_REALTIME, &until);
	until.tv_sec += SESSION_WAIT_S;
	if (sem_timedwait(slots, &until) != 0)
		return relmq__fail(err, RELMQ_ETIMEDOUT, RELMQ_F_RETRY, "other requests are still running: try again");
	return RELMQ_OK;
}

/* Waits for a free slot, and opens a database session. After a success, the caller calls end_session(). */
static relmq_code begin_session(relmq__web_routes *routes, relmq__db *db, bool to_write, relmq__error *err)
{
	relmq_code code = await_slot(&routes->sessions, err);
	if (code != RELMQ_OK)
		return code;
	code = relmq__db_open_any(db, &routes->inspector->settings->mysql, LOCK_WAIT_S, to_write, err);
	if (code != RELMQ_OK)
		end_session(routes, db);
	return code;
}

static relmq_code with_session(
    relmq__web_routes *routes, relmq__web_request *r, relmq__web_route *route, relmq__error *err)
{
	relmq__db db;
	relmq_code code = begin_session(routes, &db, r->post && !r->of_service, err);
	if (code != RELMQ_OK)
		return code;
	code = route(routes, &db, r, err);
	end_session(routes, &db);
	return code;
}

/* The charts' time range that the request asks for; the default if it names none that exists. */
static const relmq__range *range_of(const relmq__web_request *r)
{
	const char *name = relmq__form_text(&r->form, "range");
	for (const relmq__range *range = relmq__ranges; name != NULL && range->name != NULL; range++)
		if (strcmp(range->name, name) == 0)
			return range;
	return relmq__range_of_view;
}

/* `queue` NULL: the overview, whose charts are those of the outbox. */
static void answer_live(
    relmq__web_routes *routes, const relmq__view *view, const relmq__seen_queue *queue, relmq__web_request *r)
{
	relmq__db db;
	relmq__time_series series;
	relmq__error err = {};
	relmq__period period = { .range = range_of(r) };

	if (period.range != relmq__range_of_view && view->series_count > 0) {
		relmq_code code = begin_session(routes, &db, false, &err);
		if (code == RELMQ_OK) {
			code = relmq__minutes_read_range(&db, view->snapshot,
			    queue != NULL ? queue->name : RELMQ__MINUTES_OUTBOX, period.range, &series, &err);
			end_session(routes, &db);
		}
		period.series = code == RELMQ_OK ? &series : NULL;
		period.error = code == RELMQ_OK ? NULL : err.text;
	}

	r->type = html;
	r->live = true;
	if (queue != NULL)
		relmq__page_queue(view, queue, &period, &r->body);
	else
		relmq__page_overview(view, &period, &r->body);
}

static void answer_page(relmq__web_routes *routes, const relmq__view *view, relmq__web_request *r)
{
	relmq__service_answer services[RELMQ__SERVICES_MAX];
	relmq__view whole = *view;
	relmq__askers_read(&routes->askers, services);
	whole.services = routes->askers.count > 0 ? services : NULL;
	answer_live(routes, &whole, NULL, r);
	for (size_t i = 0; i < routes->askers.count; i++)
		json_decref(services[i].json);
}

static void answer_queue(relmq__web_routes *routes, const relmq__view *view, relmq__web_request *r)
{
	const char *name = relmq__form_text(&r->form, "name");
	const relmq__seen_queue *queue = name != NULL ? relmq__figures_queue(view->snapshot, name) : NULL;
	if (queue != NULL)
		answer_live(routes, view, queue, r);
	else
		relmq__web_request_refuse(
		    r, MHD_HTTP_NOT_FOUND, "the configuration names no such queue; / lists the queues");
}

/* `q` comes from the box, into which people paste blanks too. A link's `id` is exact. */
static relmq__page_search search_of(const relmq__web_request *r)
{
	const char *typed = relmq__form_text(&r->form, "q"), *key = relmq__form_text(&r->form, "key");
	const char *text = key != NULL ? key : relmq__form_text(&r->form, "id");
	if (typed == NULL)
		return text != NULL ? (relmq__page_search){ text, strlen(text), key != NULL }
		                    : (relmq__page_search){ .text = "" };

	relmq__page_search search = { .text = typed + strspn(typed, " \t") };
	search.len = strlen(search.text);
	while (search.len > 0 && strchr(" \t", search.text[search.len - 1]) != NULL)
		search.len--;
	return search;
}

static relmq_code open_for_trace(void *routes, relmq__db *db, relmq__error *err)
{
	return begin_session(routes, db, false, err);
}

static void close_for_trace(void *routes, relmq__db *db)
{
	end_session(routes, db);
}

static relmq_code show_trace(
    relmq__web_routes *routes, relmq__web_request *r, const relmq__page_search *search, relmq__error *err)
{
	[[gnu::cleanup(relmq__buf_free)]] relmq__buf value = {};
	relmq__trace trace;

	relmq__buf_add(&value, search->text, search->len);
	relmq_code code = value.failed ? relmq__fail_nomem(err) : await_slot(&routes->traces, err);
	if (code != RELMQ_OK)
		return code;

	const relmq__trace_question q = { relmq__buf_text(&value), .as_id = !search->by_key, .as_key = true };
	code = relmq__trace_everywhere(&trace, routes->inspector->settings, &q,
	    &(relmq__trace_sessions){ open_for_trace, close_for_trace, routes }, err);
	(void) sem_post(&routes->traces);

	if (code == RELMQ_OK)
		relmq__page_trace(search, &trace, NULL, &r->body);
	relmq__trace_free(&trace);
	return code;
}

static void answer_trace(relmq__web_routes *routes, relmq__web_request *r)
{
	const relmq__page_search search = search_of(r);
	relmq__error err = {};

	r->type = html;
	if (search.len == 0) {
		relmq__page_trace(&search, NULL, NULL, &r->body);
		return;
	}

	relmq_code code = show_trace(routes, r, &search, &err);
	if (code != RELMQ_OK) {
		r->status = relmq__web_routes_status(code);
		relmq__page_trace(&search, NULL, err.text, &r->body);
	}
}

/* Answers /waiting, and the pages that exist only with serve.actions. False: the path is none of them. Only a POST
 * changes anything. */
static bool answer_for_actions(relmq__web_routes *routes, relmq__web_request *r)
{
	static const struct {
		const char *path;
		relmq__web_route *route;
		bool changes;
	} table[] = {
		{ "/parked", relmq__route_parked, false },
		{ "/waiting", relmq__route_waiting, false },
		{ "/message", relmq__route_message, false },
		{ "/outbox", relmq__route_outbox, false },
		{ "/sagas", relmq__route_sagas, false },
		{ "/preview", relmq__route_preview, false },
		{ "/act", relmq__route_act, true },
		{ "/stop", relmq__route_stop, true },
		{ "/action", relmq__route_action, false },
		{ "/actions", relmq__route_actions, false },
		{ "/loss", relmq__route_loss, false },
		{ "/acknowledge", relmq__route_acknowledge, true },
	};

	for (size_t i = 0; i < sizeof(table) / sizeof(table[0]); i++) {
		if (strcmp(r->path, table[i].path) != 0 ||
		    (routes->jobs.catalog == NULL && table[i].route != relmq__route_waiting))
			continue;

		relmq__error err = {};
		r->type = html;
		relmq_code code = table[i].changes && !r->post
		    ? relmq__fail(&err, RELMQ_EINVAL, 0, "an action begins only with the button of its preview")
		    : with_session(routes, r, table[i].route, &err);

		if (code != RELMQ_OK) {
			r->status = relmq__web_routes_status(code);
			relmq__buf_reset(&r->body);
			relmq__page_error(&r->body, err.text);
		}
		return true;
	}
	return false;
}

static relmq_code tell_trace(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err)
{
	const char *id = relmq__form_text(&r->form, "id"), *key = relmq__form_text(&r->form, "key");
	const char *value = key != NULL ? key : id;
	const relmq__trace_question q = { value != NULL ? value : "", .as_id = key == NULL && id != NULL,
		.as_key = value != NULL, .ids = relmq__form_text(&r->form, "ids") };
	relmq__trace trace;

	relmq_code code = relmq__trace_here(&trace, db, routes->inspector->settings, &q, err);
	if (code == RELMQ_OK)
		relmq__trace_json(&trace, true, &r->body);
	relmq__trace_free(&trace);
	return code;
}

static relmq_code tell_ids(relmq__web_routes *routes, relmq__db *db, relmq__web_request *r, relmq__error *err)
{
	relmq__finder finder;
	relmq_code code = relmq__finder_open(&finder, db, routes->inspector->settings, err);
	if (code == RELMQ_OK)
		code = relmq__subscriber_write_ids(&r->body, &finder, relmq__form_text(&r->form, "name"),
		    relmq__form_text(&r->form, "inbox"), relmq__form_text(&r->form, "ids"),
		    relmq__form_text(&r->form, "renamed") != NULL, err);
	relmq__finder_free(&finder);
	return code;
}

static relmq_code tell_queue(
    relmq__web_routes *routes, const relmq__snapshot *s, relmq__web_request *r, relmq__error *err)
{
	const relmq__seen_queue *q = relmq__consumed_queue(s, relmq__form_text(&r->form, "name"));
	if (!s->tables.known)
		return relmq__fail(err, RELMQ_EDB, 0, "%s", s->tables.why);
	if (q == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, RELMQ__OBSTACLE_RETIRED);

	relmq_code code = await_slot(&routes->sessions, err);
	if (code != RELMQ_OK)
		return code;

	code = relmq__audit_tell(s, q, (int64_t) relmq__form_number(&r->form, "emptied_ago_us"), &r->body, err);
	mysql_thread_end();
	(void) sem_post(&routes->sessions);
	return code;
}

/* Answers with the facts of one queue, or with the summary. Without an inspection, get_inspection() has refused. */
static relmq_code tell_from_inspection(
    relmq__web_routes *routes, relmq__web_request *r, bool of_queue, relmq__error *err)
{
	relmq__inspection *in = get_inspection(routes, r, false);
	if (in == NULL)
		return RELMQ_OK;

	relmq_code code = RELMQ_OK;
	if (of_queue)
		code = tell_queue(routes, in->snapshot, r, err);
	else
		relmq__buf_add(&r->body, in->summary.data, in->summary.len);

	relmq__inspection_release(in);
	return code;
}

/* The routes for other services. They only read, and ask no other service. */
static void answer_service(relmq__web_routes *routes, relmq__web_request *r)
{
	const char *route = r->path + strlen(RELMQ__SERVICE_ROUTES);
	const bool of_queue = strcmp(route, "queue") == 0;
	relmq__error err = {};
	relmq_code code = RELMQ_OK;

	r->type = "application/json";
	if (strcmp(route, "trace") == 0)
		code = with_session(routes, r, tell_trace, &err);
	else if (!of_queue && strcmp(route, "status") != 0)
		relmq__web_request_refuse(r, MHD_HTTP_NOT_FOUND, "no such route; there are status, trace and queue");
	else if (of_queue && relmq__form_text(&r->form, "name") == NULL)
		code = relmq__fail(&err, RELMQ_EINVAL, 0, "the field `name` must name a queue");
	else if (of_queue && relmq__form_text(&r->form, "ids") != NULL)
		code = with_session(routes, r, tell_ids, &err);
	else
		code = tell_from_inspection(routes, r, of_queue, &err);

	if (code != RELMQ_OK)
		relmq__web_request_refuse(r, relmq__web_routes_status(code), err.text);
}

static void answer_file(relmq__web_request *r, const char *type, const char *text)
{
	r->type = type;
	relmq__buf_adds(&r->body, text);
}

relmq_code relmq__web_routes_init(relmq__web_routes *routes, relmq__inspector *inspector, relmq__error *err)
{
	const relmq__settings *s = inspector->settings;
	*routes = (relmq__web_routes){ inspector, .jobs = { s, .lock = PTHREAD_MUTEX_INITIALIZER } };
	(void) sem_init(&routes->sessions, 0, s->serve.actions ? SESSIONS_WITH_ACTIONS : SESSIONS);
	(void) sem_init(&routes->traces, 0, s->serve.actions ? SESSIONS_WITH_ACTIONS : SESSIONS);
	if (!s->serve.actions)
		return RELMQ_OK;

	relmq__page_acts = true;
	routes->jobs.catalog = relmq__catalog_new(s);
	return routes->jobs.catalog != NULL ? RELMQ_OK : relmq__fail_nomem(err);
}

void relmq__web_routes_stop(relmq__web_routes *routes)
{
	relmq__services_stop();
	if (routes->jobs.catalog != NULL)
		relmq__catalog_stop(routes->jobs.catalog);
}

void relmq__web_routes_end(relmq__web_routes *routes)
{
	relmq__web_routes_stop(routes);
	relmq__askers_end(&routes->askers);
	relmq__jobs_end(&routes->jobs);
	if (routes->jobs.catalog != NULL)
		relmq__catalog_free(routes->jobs.catalog);
}

void relmq__web_routes_answer(void *routes, relmq__web_request *request)
{
	if (request->of_service)
		answer_service(routes, request);
	else if (strcmp(request->path, "/") == 0)
		with_view(routes, request, true, answer_page);
	else if (strcmp(request->path, "/queue") == 0)
		with_view(routes, request, true, answer_queue);
	else if (strcmp(request->path, "/metrics") == 0)
		with_view(routes, request, false, answer_metrics);
	else if (strcmp(request->path, "/health") == 0)
		with_view(routes, request, false, answer_health);
	else if (strcmp(request->path, "/trace") == 0)
		answer_trace(routes, request);
	else if (strcmp(request->path, "/style.css") == 0)
		answer_file(request, "text/css; charset=utf-8", relmq__page_style);
	else if (strcmp(request->path, "/live.js") == 0)
		answer_file(request, "text/javascript; charset=utf-8", relmq__page_script);
	else if (!answer_for_actions(routes, request))
		relmq__web_request_refuse(request, MHD_HTTP_NOT_FOUND,
		    "no such page; there are /, /trace, /metrics and /health, so a proxy must remove its path prefix");
}
