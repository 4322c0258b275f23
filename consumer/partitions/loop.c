/* consumer/partitions/loop.c - the router's loop. A turn takes deliveries and confirms, then reads the layouts, and
 * only then acts: so one read tells where the new deliveries go, and whether the confirmed ones may be acked. */
#include <poll.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "base/loops.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "consumer/partitions/route.h"
#include "consumer/partitions/router.h"

enum {
	IDLE_MS = 250,
	LOSS_MS = 3'600'000, /* how long the report tells of a deleted partition */
	BUSY_MS = 20,        /* between turns while messages wait, or a resize runs */
	REPORT_MS = 50,      /* between two updates of the report */
	STOP_MS = 2000       /* at a stop, the wait for the last confirms */
};

typedef struct router {
	const relmq__router_env *env;
	relmq__db db;
	relmq__session_slot slot;
	relmq__outage outage;  /* no database session can be opened */
	relmq__outage trouble; /* a session opens, but its statements fail */
	bool waiting;          /* the thread waits for a database session */
	relmq__layouts layouts;
	relmq__queue_router **routes; /* by index of the queue; NULL: its partitioning is not in use */
	struct pollfd *fds;
	int64_t report_at_ms, stop_by_ms;
} router;

/* NOLINTBEGIN(bugprone-assignment-in-if-condition): the `if` lets the caller's block skip queues without a route */
#define EACH_ROUTE(t, r)                                      \
	for (size_t at = 0; at < (t)->env->queue_count; at++) \
		if (((r) = (t)->routes[at]) != NULL)
/* NOLINTEND(bugprone-assignment-in-if-condition) */

/* --- routes ---------------------------------------------------------------------------------- */

static void free_route(relmq__queue_router *r)
{
	relmq__forward_free(r);
	relmq__repeats_end(&r->log);
	free(r);
}

static relmq__queue_router *new_route(const relmq__router_env *e, relmq__work_queue *q)
{
	relmq__queue_router *r = calloc(1, sizeof(*r));
	if (r == NULL)
		return NULL;

	r->env = e;
	r->queue = q;
	r->name = q->settings->queue;
	r->layout.count = r->layout.wanted = 1;
	relmq__repeats_init(&r->log, RELMQ_LOG_WARN, "router");

	if (relmq__forward_init(r))
		return r;
	free_route(r);
	return NULL;
}

/* False: out of memory, and the consumer ends. */
static bool add_route(router *t, size_t index)
{
	relmq__error err;
	if (t->routes[index] == NULL)
		t->routes[index] = new_route(t->env, &t->env->queues[index]);
	if (t->routes[index] != NULL)
		return true;

	(void) relmq__fail_nomem(&err);
	relmq__control_fail(t->env->control, &err);
	return false;
}

static void take_new(router *t)
{
	const relmq__router_env *e = t->env;
	for (relmq_delivery *d; (d = relmq__queue_pop(e->mailboxes->to_router)) != NULL;) {
		if (add_route(t, d->queue_index)) {
			TAILQ_INSERT_TAIL(&t->routes[d->queue_index]->deliveries, d, link);
			continue;
		}
		relmq__delivery_drop(d);
		relmq__mailboxes_return(e->mailboxes, d);
	}

	for (size_t i = 0; i < e->queue_count; i++)
		if (atomic_load(&e->queues[i].partitioning.in_use))
			(void) add_route(t, i);
}

/* --- the database ---------------------------------------------------------------------------- */

static relmq_code read_layouts(router *t, relmq__error *err)
{
	relmq__queue_router *r;
	relmq_code code = relmq__layouts_read(&t->db, &t->layouts, err);
	if (code != RELMQ_OK)
		return code;

	EACH_ROUTE (t, r) {
		relmq__resize_follow(r, relmq__layouts_find(&t->layouts, r->name));
	}
	return RELMQ_OK;
}
static relmq_code advance_layout(router *t, relmq__queue_router *r, bool *changed, relmq__error *err)
{
	relmq_code code = relmq__members_refresh(r, &t->db, err);
	return code == RELMQ_OK ? relmq__resize_advance(r, &t->db, changed, err) : code;
}

/* Reads the layouts, and advances the resizes. True: each route's layout was just read. */
static bool refresh_layouts(router *t)
{
	relmq__error err;
	relmq__queue_router *r;
	const relmq__router_env *e = t->env;
	bool changed = false;

	if (t->db.mysql == NULL &&
	    (atomic_load(&e->control->draining) || (!t->waiting && !relmq__session_pool_ready(e->sessions))))
		return false;
	if (relmq__outage_wait_ms(&t->trouble) > 0)
		return false;
	if (!relmq__session_pool_open(e->sessions, &t->db, &t->slot, &t->outage, &t->waiting))
		return false;

	relmq_code code = read_layouts(t, &err);
	EACH_ROUTE (t, r) {
		if (code == RELMQ_OK && !atomic_load(&e->control->draining))
			code = advance_layout(t, r, &changed, &err);
	}
	if (code == RELMQ_OK && changed)
		code = read_layouts(t, &err);

	if (code == RELMQ_OK) {
		relmq__outage_over(&t->trouble);
		return true;
	}

	relmq__outage_failed(&t->trouble, &err);
	relmq__db_close(&t->db);
	return false;
}

/* --- the report ------------------------------------------------------------------------------ */

static const char *trouble_of(const router *t, const relmq__queue_router *r, bool refused)
{
	bool has_work = !TAILQ_EMPTY(&r->deliveries) || relmq__layout_resizes(&r->layout);

	if (r->resize_error.code != RELMQ_OK)
		return r->resize_error.text;
	if (has_work && r->sender.blocked)
		return "rabbitmq has an alarm and blocks the router: free memory or disk space on the broker";
	if (has_work && (t->outage.down || t->trouble.down))
		return "the router cannot read relmq_layout: see the consumer's log";
	if (r->lost_ms != 0 && relmq__now_ms() - r->lost_ms < LOSS_MS)
		return r->loss.text;
	return refused || (has_work && r->broker.down) ? r->send_error.text : "";
}

static void describe(const router *t, relmq__queue_router *r, relmq__report_partitions *out)
{
	const relmq__partitioning *p = &r->queue->partitioning;

	out->routes = atomic_load(&p->routes);
	out->owned = atomic_load(&p->owned);
	out->subscribed = atomic_load(&p->subscribed);
	out->active = atomic_load(&p->active);
	out->refusing = relmq__forward_refusing(r);

	const char *trouble = trouble_of(t, r, out->refusing != 0);
	relmq__utf8_sanitize(out->trouble, relmq__fit_text(out->trouble, sizeof(out->trouble), "%s", trouble));
	if (trouble[0] == '\0' || r->trouble_since_ms == 0)
		r->trouble_since_ms = trouble[0] != '\0' ? relmq__now_ms() : 0;
	out->trouble_ms = trouble[0] != '\0' ? relmq__now_ms() - r->trouble_since_ms : 0;

	relmq__repeats_tick(&r->log);
}

static void report(router *t)
{
	const relmq__router_env *e = t->env;
	if (relmq__now_ms() < t->report_at_ms)
		return;
	t->report_at_ms = relmq__now_ms() + REPORT_MS;

	for (size_t i = 0; i < e->queue_count; i++) {
		relmq__report_partitions now = { 0 };
		now.wanted = e->queues[i].settings->partitions;
		if (t->routes[i] != NULL)
			describe(t, t->routes[i], &now);
		relmq__reporter_partitions(
		    e->reporter, i, &now, t->routes[i] != NULL ? t->routes[i]->layout.highest : 0);
	}
}

/* --- the thread ------------------------------------------------------------------------------ */

static bool is_busy(const relmq__queue_router *r)
{
	return !TAILQ_EMPTY(&r->deliveries) ||
	    (relmq__layout_resizes(&r->layout) && !atomic_load(&r->queue->agreed.paused));
}

/* After subscribing, reads the members at once: the first deliveries must wait for that, as it may begin a resize. */
static bool needs_layout(relmq__queue_router *r)
{
	bool consumed = atomic_load(&r->queue->partitioning.consumed);
	if (consumed && !r->was_consumed)
		r->refresh_at_ms = 0;
	r->was_consumed = consumed;
	return is_busy(r) || relmq__now_ms() >= r->refresh_at_ms;
}

static void turn(router *t)
{
	relmq__queue_router *r;
	bool due = false;
	if (t->stop_by_ms == 0 && atomic_load(&t->env->control->draining))
		t->stop_by_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(STOP_MS);

	take_new(t);
	EACH_ROUTE (t, r) {
		relmq__forward_read_confirms(r);
		if (t->stop_by_ms != 0 && r->sender.window.count > 0 &&
		    (r->sender.blocked || relmq__now_ms() >= t->stop_by_ms))
			relmq__sender_lost(&r->sender);
		due = needs_layout(r) || due;
	}

	bool fresh = false;
	if (due)
		fresh = refresh_layouts(t);
	EACH_ROUTE (t, r) {
		relmq__forward_pass(r, fresh);
	}

	if (due)
		relmq__mailboxes_wake_receiver(t->env->mailboxes);
	report(t);
}

static void wait_for_work(router *t)
{
	relmq__queue_router *r;
	nfds_t n = 0;
	int64_t wait_ms = IDLE_MS;

	t->fds[n++] = (struct pollfd){ .fd = relmq__queue_fd(t->env->mailboxes->to_router), .events = POLLIN };
	EACH_ROUTE (t, r) {
		wait_ms = relmq__min(wait_ms, is_busy(r) ? BUSY_MS : 2 * REPORT_MS);
		wait_ms = relmq__min(wait_ms, relmq__sender_sleep_ms(&r->sender));
		t->fds[n++] = (struct pollfd){ .fd = relmq__conn_fd(&r->sender.conn), .events = POLLIN };
	}

	(void) poll(t->fds, n, (int) wait_ms);
	relmq__queue_clear_wake(t->env->mailboxes->to_router);
}

static void run(router *t)
{
	relmq__queue_router *r;

	relmq__loop_begin("router");
	while (!atomic_load(&t->env->control->quit)) {
		relmq__loop_turn();
		turn(t);
		wait_for_work(t);
	}
	relmq__loop_end();

	take_new(t);
	EACH_ROUTE (t, r) {
		free_route(r);
	}

	relmq__layouts_free(&t->layouts);
	relmq__db_close(&t->db);
	if (t->db.settings != NULL)
		mysql_thread_end(); /* frees what the client library keeps for a thread */
}

void *relmq__router_main(void *arg)
{
	relmq__error err;
	router t = { .env = arg };
	t.outage = (relmq__outage) RELMQ__OUTAGE_INIT("router", "the database");
	t.trouble = (relmq__outage) RELMQ__OUTAGE_INIT("router", "relmq_layout");
	t.outage.where = t.trouble.where = t.db.hosts.text;

	t.routes = calloc(t.env->queue_count, sizeof(relmq__queue_router *));
	t.fds = calloc(t.env->queue_count + 1, sizeof(*t.fds));
	if (t.routes != NULL && t.fds != NULL) {
		run(&t);
	} else {
		(void) relmq__fail_nomem(&err);
		relmq__control_fail(t.env->control, &err);
	}

	free(t.routes);
	free(t.fds);
	return NULL;
}
