/* consumer/receive/presence.c - inspects each queue and its ladder, and remembers which can be consumed. */
#include <stdlib.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/log.h"
#include "consumer/receive/parts.h"
#include "dlx/ladder/ladder.h"
#include "records/queue_write.h"

enum { CHECK_MS = 2000, HOME_TRIES = 3, LOCK_WAIT_S = 1 };

static const char subject[] = "receiver";

bool relmq__presence_init(relmq__presence *p, const relmq__settings *s, relmq__work_queue *queues, size_t count)
{
	*p = (relmq__presence){ .settings = s, .queues = queues, .queue_count = count };
	p->absent = calloc(p->queue_count, sizeof(*p->absent));
	p->last_delivery_ms = calloc(p->queue_count, sizeof(*p->last_delivery_ms));
	p->homes = calloc(p->queue_count, sizeof(*p->homes));
	return p->homes != NULL && p->absent != NULL && p->last_delivery_ms != NULL;
}

void relmq__presence_free(relmq__presence *p)
{
	free(p->homes);
	free(p->absent);
	free(p->last_delivery_ms);
}

/* --- arguments ------------------------------------------------------------------------------- */

static bool differs(relmq_code code, const relmq_error *err)
{
	return code != RELMQ_OK && err->native == AMQP_PRECONDITION_FAILED;
}

/* A queue with other arguments than expected gets a warning, and is still consumed. The broker reveals a difference
 * only by refusing a declaration, and only to an account that may declare the queue. */
static void check_arguments(relmq__work_queue *q, relmq__conn *c)
{
	relmq_error err;
	bool holds = q->settings->on_retry == RELMQ__RETRY_HOLD_KEY;
	bool all = q->dlx->consumers == RELMQ__CONSUMERS_ALL && q->dlx->work_queue == RELMQ__QUEUE_OWN;

	relmq_code code = relmq__ladder_compare_around(c, q->dlx, &err);
	if (code != RELMQ_OK && err.native == AMQP_ACCESS_REFUSED)
		return; /* the other declarations would be refused, too */
	if (differs(code, &err))
		LOG_WARN(subject, "%s; what fails may be lost there, or not come back", err.text);

	q->parks = relmq__ladder_parks_itself(c, q->dlx);
	if (q->parks || !(holds || all))
		return;

	code = relmq__ladder_compare_work(c, q->dlx, &err);
	if (!differs(code, &err))
		return;

	LOG_WARN(subject, "%s; %s", err.text,
	    all ? "with a single active consumer, one process works and the others stand by"
	        : "on_retry \"hold_key\" keeps the order of a key only where the queue has a single active consumer");
}

static void check_all_arguments(relmq__presence *p)
{
	relmq_error err;
	relmq__conn conn = { 0 };
	if (p->checked)
		return;

	p->checked = true;
	relmq_code code = relmq__conn_open(&conn, &p->settings->rabbitmq, "relmq-consumer check", &err);

	for (size_t i = 0; i < p->queue_count && conn.state != NULL; i++)
		if (!p->absent[i])
			check_arguments(&p->queues[i], &conn);
	relmq__conn_close(&conn, code == RELMQ_OK);
}

/* --- the home ------------------------------------------------------------------------------- */

/* All queues of one check share a session, and one try to open it: each costs Oracle's library a tenth of a second. */
typedef struct session {
	relmq__db db;
	relmq_error refusal;
} session;

static relmq_code open_once(session *s, const relmq__mysql_settings *mysql, relmq_error *err)
{
	if (s->db.mysql == NULL && s->refusal.code == RELMQ_OK)
		s->refusal.code = relmq__db_open_any(&s->db, mysql, LOCK_WAIT_S, true, &s->refusal);
	if (s->refusal.code != RELMQ_OK)
		*err = s->refusal;
	return s->refusal.code;
}

/* Checks the queue's home, and records this database as the home unless it is refused. A refused database that has
 * never used the queue clears the virtual host in the queue's row, so that the right virtual host can have the row. */
static relmq_code take_home(const relmq__settings *s, relmq__home *h, relmq__db *db, relmq__conn *c, relmq_error *err)
{
	relmq_code code = relmq__home_look(h, db, c, s, err);
	if (code == RELMQ_OK && !relmq__home_refuses(h, NULL))
		code = relmq__home_record(h, db, c, s, RELMQ__HOME_KEEP, err);
	if (h->state == RELMQ__HOME_OTHER && h->place[0] == '\0')
		(void) !relmq__queue_leave_vhost(db, h->queue, NULL);
	return code;
}

/* False: the queue is another database's, or may be, as `why` says. A check that fails refuses nothing, and is repeated
 * at the next connection. */
static bool is_at_home(relmq__presence *p, relmq__conn *c, session *s, size_t i, relmq_error *why)
{
	relmq__home_check *check = &p->homes[i];
	relmq__home *h = &check->home;
	if (check->passed)
		return true;

	const relmq__home_state was = h->state;
	h->queue = p->queues[i].settings->queue;
	relmq_code code = open_once(s, &p->settings->mysql, why);
	if (code == RELMQ_OK)
		code = take_home(p->settings, h, &s->db, c, why);
	bool denied = code != RELMQ_OK && relmq__home_is_denied(&s->db, why);
	if (code != RELMQ_OK)
		relmq__db_close(&s->db);

	if (relmq__home_refuses(h, why)) {
		if (h->state != was)
			RELMQ_LOG(
			    h->state == RELMQ__HOME_MOVED ? RELMQ_LOG_INFO : RELMQ_LOG_WARN, subject, "%s", why->text);
		return false;
	}

	if (code != RELMQ_OK)
		LOG_INFO(subject, "queue %s is not guarded against other databases: %s", h->queue, why->text);
	else if (h->state == RELMQ__HOME_BESIDE)
		LOG_WARN(subject, "queue %s is also consumed by another database: see `relmq status`", h->queue);

	bool has_answer = code == RELMQ_OK || denied;
	if (!has_answer)
		check->failures++;
	check->passed = has_answer || check->failures == HOME_TRIES;
	return true;
}

/* --- presence -------------------------------------------------------------------------------- */

/* A queue that is missing or down is logged once, and is no failure. */
static relmq_code check_one(relmq__presence *p, relmq__conn *c, session *s, size_t i, relmq_error *err)
{
	bool was_absent = p->absent[i];

	relmq_code code = relmq__ladder_check(c, p->queues[i].dlx, err);
	if (code != RELMQ_OK && !relmq__queue_is_away(err))
		return code;

	p->absent[i] = true;
	if (code == RELMQ_OK)
		p->absent[i] = !is_at_home(p, c, s, i, err);
	p->count += (size_t) p->absent[i] - (size_t) was_absent;
	if (code != RELMQ_OK && !was_absent && p->queue_count > 1)
		LOG_WARN(subject, "%s; the other queues are consumed meanwhile", err->text);
	return RELMQ_OK;
}

relmq_code relmq__presence_check(relmq__presence *p, relmq__conn *c, relmq_error *err)
{
	relmq_error missing = RELMQ_ERROR_INIT;
	relmq_code code = RELMQ_OK;
	session s = { 0 };

	for (size_t i = 0; i < p->queue_count && code == RELMQ_OK; i++) {
		code = check_one(p, c, &s, i, &missing);
		if (code == RELMQ_OK && p->homes[i].home.state == RELMQ__HOME_OTHER)
			code = missing.code;
	}
	relmq__db_close(&s.db);

	if (code != RELMQ_OK) {
		*err = missing;
		return code;
	}

	if (p->count == p->queue_count) {
		*err = missing;
		return err->code = RELMQ_EBROKER;
	}

	check_all_arguments(p);
	return RELMQ_OK;
}

bool relmq__presence_found(relmq__presence *p, unsigned *index)
{
	relmq_error err;
	relmq__conn conn = { 0 };
	session s = { 0 };
	bool found = false;
	if (p->count == 0 || relmq__now_ms() < p->check_at_ms)
		return false;

	relmq_code code = relmq__conn_open(&conn, &p->settings->rabbitmq, "relmq-consumer check", &err);
	for (unsigned i = 0; i < p->queue_count && code == RELMQ_OK && !found; i++) {
		if (!p->absent[i])
			continue;
		code = check_one(p, &conn, &s, i, &err);
		found = code == RELMQ_OK && !p->absent[i];
		*index = i;
	}

	relmq__db_close(&s.db);
	relmq__conn_close(&conn, code == RELMQ_OK);

	if (!found)
		p->check_at_ms = relmq__now_ms() + relmq__jitter_ms(CHECK_MS);
	return found;
}

/* --- silence --------------------------------------------------------------------------------- */

bool relmq__presence_silent(const relmq__presence *p)
{
	int64_t renew_after = p->settings->consumer.renew_after_ms;
	for (size_t i = 0; i < p->queue_count && renew_after > 0; i++)
		if (!p->absent[i] && relmq__now_ms() - p->last_delivery_ms[i] >= renew_after)
			return true;
	return false;
}
