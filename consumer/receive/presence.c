/* consumer/receive/presence.c - inspects each queue and its ladder, and remembers which can be consumed. */
#include <stdlib.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/fallback.h"
#include "base/log.h"
#include "consumer/receive/parts.h"
#include "dlx/ladder/ladder.h"
#include "records/queues/queue_write.h"

enum { CHECK_MS = 2000, REVIEW_MS = 60000, HOME_TRIES = 3, LOCK_WAIT_S = 1 };

static const char subject[] = "receiver";

bool relmq__presence_init(relmq__presence *p, const relmq__settings *s, relmq__work_queue *queues, size_t count)
{
	*p = (relmq__presence){ .settings = s, .queues = queues, .queue_count = count };
	p->absent = calloc(p->queue_count, sizeof(*p->absent));
	p->last_delivery_ms = calloc(p->queue_count, sizeof(*p->last_delivery_ms));
	p->homes = calloc(p->queue_count, sizeof(*p->homes));
	p->soles = calloc(p->queue_count, sizeof(*p->soles));
	if (p->soles == NULL || p->homes == NULL || p->absent == NULL || p->last_delivery_ms == NULL)
		return false;

	/* Nobody has checked the arguments of a foreign queue, and this account may not be allowed to. */
	for (size_t i = 0; i < count; i++)
		p->soles[i].is_needed = queues[i].settings->on_retry == RELMQ__RETRY_HOLD_KEY &&
		    queues[i].dlx != NULL && queues[i].dlx->work_queue == RELMQ__QUEUE_FOREIGN;
	return true;
}

void relmq__presence_free(relmq__presence *p)
{
	for (size_t i = 0; i < p->queue_count; i++) {
		const char *queue = p->queues[i].settings->queue;
		relmq__fallback_end(RELMQ__FALLBACK_UNGUARDED_QUEUE, queue);
		relmq__fallback_end(RELMQ__FALLBACK_LADDER_ARGUMENTS, queue);
		relmq__fallback_end(RELMQ__FALLBACK_UNORDERED_QUEUE, queue);
	}

	free(p->soles);
	free(p->homes);
	free(p->absent);
	free(p->last_delivery_ms);
}

static void review_later(relmq__presence *p)
{
	if (p->review_at_ms == 0)
		p->review_at_ms = relmq__now_ms() + RELMQ_FAIL_NUMBER("presence.review_ms", REVIEW_MS);
}

/* --- arguments ------------------------------------------------------------------------------- */

static bool differs(relmq_code code, const relmq__error *err)
{
	return code != RELMQ_OK && err->native == AMQP_PRECONDITION_FAILED;
}

/* Takes the result of a comparison. */
static void note_difference(
    relmq__fallback_kind kind, const relmq__work_queue *q, relmq_code code, const relmq__error *err, const char *effect)
{
	if (code == RELMQ_OK)
		relmq__fallback_end(kind, q->settings->queue);
	if (!differs(code, err))
		return;

	if (relmq__fallback_note(kind, q->settings->queue, "%s: %s", effect, err->text))
		LOG_WARN(subject, "%s; %s", err->text, effect);
}

/* A queue with other arguments than expected is still consumed. The broker reveals a difference only by refusing a
 * declaration, and only to an account that may declare the queue. False: the comparison is incomplete, and may differ
 * another time. */
static bool check_arguments(const relmq__presence *p, relmq__work_queue *q, relmq__conn *c)
{
	relmq__error err;
	bool holds = q->settings->on_retry == RELMQ__RETRY_HOLD_KEY;
	bool all = q->dlx->consumers == RELMQ__CONSUMERS_ALL && q->dlx->work_queue == RELMQ__QUEUE_OWN;

	relmq_code code = relmq__ladder_compare_parking(c, q->dlx, &err);
	if (code != RELMQ_OK && err.native == AMQP_ACCESS_REFUSED) {
		if (!p->has_compared)
			LOG_WARN(
			    subject, "the queues' arguments are not checked: %s; " RELMQ__PERMISSIONS_REMEDY, err.text);
		return true; /* the other declarations would be refused, too */
	}
	note_difference(RELMQ__FALLBACK_LADDER_ARGUMENTS, q, code, &err, "what is parked may be lost there");
	bool is_as_expected = code == RELMQ_OK;

	bool parks = relmq__ladder_parks_itself(c, q->dlx);
	atomic_store(&q->parks, parks);
	code = parks || !(holds || all) ? RELMQ_OK : relmq__ladder_compare_work(c, q->dlx, &err);

	if (code == RELMQ_OK || differs(code, &err))
		p->soles[q - p->queues].is_needed = !all && code != RELMQ_OK;

	if (!all)
		note_difference(RELMQ__FALLBACK_UNORDERED_QUEUE, q, code, &err,
		    "the queue may lack x-single-active-consumer, so it is consumed only while it has no other consumer");
	else if (differs(code, &err) && !p->has_compared)
		LOG_WARN(
		    subject, "%s; with a single active consumer, one process works and the others stand by", err.text);
	return is_as_expected;
}

/* Otherwise the first message that must be parked would find out. The broker shows its other refusals at once. */
static void check_right_to_park(const relmq__presence *p, size_t queue, relmq__conn *c)
{
	relmq__error err = {};
	relmq_code code = relmq__default_exchange_try(c, p->queues[queue].settings->queue, &err);

	if (code != RELMQ_OK && err.native == AMQP_ACCESS_REFUSED)
		LOG_WARN(subject, "no message can be parked in the broker: %s; " RELMQ__PERMISSIONS_REMEDY, err.text);
}

/* A queue gets other arguments only by being deleted, which ends its subscription. So each new connection compares
 * again. A parking queue can be replaced unnoticed, so one that differs is also compared every minute. */
static void check_all_arguments(relmq__presence *p, size_t first, size_t end)
{
	relmq__error err;
	relmq__conn conn = { 0 };
	relmq_code code = relmq__conn_open(&conn, &p->settings->rabbitmq, "relmq-consumer check", &err);

	for (size_t i = first; i < end; i++) {
		atomic_store(&p->queues[i].parks, false); /* a wrong "true" would lose a message */
		bool is_settled = p->absent[i];
		if (!is_settled && conn.state != NULL)
			is_settled = check_arguments(p, &p->queues[i], &conn);
		if (!is_settled)
			review_later(p);
	}

	if (!p->has_compared && conn.state != NULL)
		check_right_to_park(p, first, &conn);

	p->has_compared = true;
	relmq__conn_close(&conn, code == RELMQ_OK);
}

/* --- the home ------------------------------------------------------------------------------- */

/* All queues of one check share a session, and one try to open it: each costs Oracle's library a tenth of a second. */
typedef struct session {
	relmq__db db;
	relmq__error refusal;
} session;

static relmq_code open_once(session *s, const relmq__mysql_settings *mysql, relmq__error *err)
{
	if (s->db.mysql == NULL && s->refusal.code == RELMQ_OK)
		s->refusal.code = relmq__db_open_any(&s->db, mysql, LOCK_WAIT_S, true, &s->refusal);
	if (s->refusal.code != RELMQ_OK)
		*err = s->refusal;
	return s->refusal.code;
}

/* Checks the queue's home, and records this database as the home unless it is refused. A refused database that has
 * never used the queue clears the virtual host in the queue's row, so that the right virtual host can have the row. */
static relmq_code take_home(const relmq__settings *s, relmq__home *h, relmq__db *db, relmq__conn *c, relmq__error *err)
{
	relmq_code code = relmq__home_look(h, db, c, s, err);
	if (code == RELMQ_OK && !relmq__home_refuses(h, NULL))
		code = relmq__home_record(h, db, c, s, RELMQ__HOME_KEEP, err);
	if (h->state == RELMQ__HOME_OTHER && h->place[0] == '\0')
		(void) relmq__queue_leave_vhost(db, h->queue, NULL);
	return code;
}

static relmq_code check_home(relmq__presence *p, relmq__conn *c, session *s, size_t i, relmq__error *why)
{
	relmq__home_check *check = &p->homes[i];
	check->home.queue = p->queues[i].settings->queue;

	relmq_code code = open_once(s, &p->settings->mysql, why);
	if (code == RELMQ_OK)
		code = take_home(p->settings, &check->home, &s->db, c, why);
	check->is_denied = code != RELMQ_OK && relmq__home_is_denied(&s->db, why);
	check->is_guarded = code == RELMQ_OK && !relmq__home_refuses(&check->home, why);

	if (code != RELMQ_OK)
		relmq__db_close(&s->db);
	return code;
}

#define UNGUARDED "queue %s is not guarded against other databases: %s"

/* Call after a check of a queue that is consumed, whatever the check has found. */
static void note_guard(relmq__presence *p, const relmq__home_check *check, const relmq__error *why)
{
	const char *queue = check->home.queue;
	if (check->is_guarded) {
		relmq__fallback_end(RELMQ__FALLBACK_UNGUARDED_QUEUE, queue);
		return;
	}

	review_later(p);
	if (relmq__fallback_note(RELMQ__FALLBACK_UNGUARDED_QUEUE, queue, UNGUARDED, queue, why->text))
		LOG_INFO(subject, UNGUARDED, queue, why->text);
}

/* False: the queue is another database's, or may be, as `why` says. A check that fails refuses nothing. */
static bool is_at_home(relmq__presence *p, relmq__conn *c, session *s, size_t i, relmq__error *why)
{
	relmq__home_check *check = &p->homes[i];
	const relmq__home *h = &check->home;
	if (check->passed)
		return true;

	const relmq__home_state was = h->state;
	relmq_code code = check_home(p, c, s, i, why);

	if (relmq__home_refuses(h, why)) {
		if (h->state != was)
			RELMQ_LOG(
			    h->state == RELMQ__HOME_MOVED ? RELMQ_LOG_INFO : RELMQ_LOG_WARN, subject, "%s", why->text);
		return false;
	}

	note_guard(p, check, why);
	if (code == RELMQ_OK && h->state == RELMQ__HOME_BESIDE)
		LOG_WARN(subject, "queue %s is also consumed by another database: see `relmq status`", h->queue);

	bool has_answer = code == RELMQ_OK || check->is_denied;
	if (!has_answer)
		check->failures++;
	check->passed = has_answer || check->failures == HOME_TRIES;
	return true;
}

/* A process that already consumes a queue is not refused here, because that could stop the right database. */
static void review_homes(relmq__presence *p)
{
	relmq__error why = {};
	relmq__conn conn = { 0 };
	session s = { 0 };

	for (size_t i = 0; i < p->queue_count; i++) {
		if (p->absent[i] || p->homes[i].is_guarded)
			continue;

		relmq_code code = RELMQ_OK;
		if (conn.state == NULL)
			code = relmq__conn_open(&conn, &p->settings->rabbitmq, "relmq-consumer check", &why);
		if (code != RELMQ_OK) {
			review_later(p);
			break;
		}

		(void) check_home(p, &conn, &s, i, &why);
		note_guard(p, &p->homes[i], &why);
		if (p->homes[i].is_guarded)
			p->homes[i].passed = true;
	}

	relmq__db_close(&s.db);
	relmq__conn_close(&conn, true);
}

void relmq__presence_review(relmq__presence *p)
{
	if (p->review_at_ms == 0 || relmq__now_ms() < p->review_at_ms)
		return;

	p->review_at_ms = 0;
	review_homes(p);
	check_all_arguments(p, 0, p->queue_count);
}

/* --- presence -------------------------------------------------------------------------------- */

/* A queue that is missing or down is logged once, and is no failure. */
static relmq_code check_one(relmq__presence *p, relmq__conn *c, session *s, size_t i, relmq__error *err)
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

relmq_code relmq__presence_check(relmq__presence *p, relmq__conn *c, size_t first, size_t end, relmq__error *err)
{
	relmq__error missing = {};
	relmq_code code = RELMQ_OK;
	session s = { 0 };

	for (size_t i = first; i < end && code == RELMQ_OK; i++) {
		code = check_one(p, c, &s, i, &missing);
		if (code == RELMQ_OK && p->homes[i].home.state == RELMQ__HOME_OTHER)
			code = missing.code;
	}
	relmq__db_close(&s.db);

	if (code != RELMQ_OK) {
		*err = missing;
		return code;
	}

	/* A channel with only some of the queues stays open, because the missing ones are looked for only meanwhile. */
	if (p->count == p->queue_count && end - first == p->queue_count) {
		*err = missing;
		return err->code = RELMQ_EBROKER;
	}

	check_all_arguments(p, first, end);
	return RELMQ_OK;
}

bool relmq__presence_found(relmq__presence *p, unsigned *index)
{
	relmq__error err;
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

	if (found)
		check_all_arguments(p, *index, *index + 1);
	else
		p->check_at_ms = relmq__now_ms() + relmq__jitter_ms(CHECK_MS);
	return found;
}

/* --- silence --------------------------------------------------------------------------------- */

bool relmq__presence_silent(const relmq__presence *p, size_t first, size_t end)
{
	int64_t renew_after = p->settings->consumer.renew_after_ms;
	for (size_t i = first; i < end && renew_after > 0; i++)
		if (!p->absent[i] && relmq__now_ms() - p->last_delivery_ms[i] >= renew_after)
			return true;
	return false;
}
