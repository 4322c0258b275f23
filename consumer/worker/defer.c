/* consumer/worker/defer.c - chooses the deliveries that leave the prefetch for message_deferred: those that wait for
 * the service, those of blocked keys when they keep other keys in the broker, those that the broker would soon park for
 * their many deliveries, and those that wait so long for the queue's rate that the broker would take them back.
 *
 * A key moves from its first delivery on, in order. So a delivery that is in a call gets a row too: after a crash it
 * would otherwise join the end of the list. Its row waits for the claim, and is a duplicate if the call succeeds.
 *
 * Without a broker each delivery has its row already, and is only given back to the key scheduler. */
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/inbox/hashes.h"
#include "consumer/worker/parts.h"

enum {
	BLOCKED_MS = 2000, /* a waiting key counts as blocked this long after its delivery's first try */
	LOOK_MS = 100,
	RATE_MS = 300000, /* the longest wait for the rate; the broker's consumer timeout is 30 minutes by default */
	MOVE_MAX = 1000,
	MOVE_BYTES = 4 << 20
};

typedef struct move {
	relmq__worker_context *w;
	relmq__work_queue *q;
	relmq__idset keys, begun; /* the keys that move; those of them that have a delivery in `ds` */
	relmq_delivery *ds[MOVE_MAX];
	size_t count, returned; /* the deliveries in `ds`; those that went back to the key scheduler */
	const char *why;
} move;

/* --- which keys ------------------------------------------------------------------------------ */

static int64_t blocked_ms(void)
{
	return RELMQ_FAIL_NUMBER("defer.blocked_ms", BLOCKED_MS);
}

bool relmq__worker_call_hangs(const relmq_delivery *d)
{
	return relmq__delivery_is_leased(d) && d->call.start.began_us != 0 &&
	    relmq__now_us() - d->call.start.began_us >= blocked_ms() * 1000;
}

static bool is_blocked(const relmq_delivery *d, int64_t now_ms)
{
	bool waits = d->history.waits || d->not_before_ms > now_ms;
	return (waits && now_ms - d->worker.picked_ms >= blocked_ms()) || relmq__worker_call_hangs(d);
}

static bool has_idle_worker(const relmq__mailboxes *m)
{
	for (size_t i = 0; i < m->ordinary_count; i++)
		if (atomic_load(&m->workers[i].turn_ms) == 0 && !atomic_load(&m->workers[i].lacks_session))
			return true;
	return false;
}

/* Whether the prefetch is full although a message of another key could start. */
static bool needs_room(const relmq__worker_context *w, const relmq__work_queue *q, bool stuck)
{
	if (stuck && q->without_broker) /* the key scheduler takes only what it expects to run soon */
		return has_idle_worker(w->env->mailboxes);

	size_t prefetch = atomic_load(&q->agreed.prefetch);
	prefetch = relmq__min(q->prefetch, prefetch); /* a subscription may predate the agreement */
	if (atomic_load(&q->unacked) < prefetch - prefetch / 8)
		return false;

	if (q->concurrency > 0)
		return w->external.queues[q->index].calls.count < q->concurrency;
	return !stuck || has_idle_worker(w->env->mailboxes);
}

/* Puts the blocked keys into m->keys. True: they have most of the queue's deliveries that wait in this worker. */
static bool choose_blocked(move *m, bool stuck)
{
	size_t waiting = 0, blocked = 0;
	int64_t now_ms = relmq__now_ms();

	for (const relmq_delivery *d = TAILQ_FIRST(&m->w->queue.all); d != NULL; d = TAILQ_NEXT(d, link)) {
		if (d->queue_index != m->q->index)
			continue;
		if (stuck || is_blocked(d, now_ms))
			(void) relmq__idset_add(&m->begun, d->key.order);

		bool has_row = d->deferral.has_row || (d->row.key_batch != NULL && !m->q->without_broker);
		if (has_row || (relmq__delivery_is_leased(d) && d->call.start.began_us != 0))
			continue;
		waiting++;
		blocked += relmq__idset_has(&m->begun, d->key.order) && relmq__idset_add(&m->keys, d->key.order);
	}

	relmq__idset_clear(&m->begun);
	return 2 * blocked > waiting;
}

static bool choose_often_redelivered(move *m)
{
	for (const relmq_delivery *d = TAILQ_FIRST(&m->w->queue.all); d != NULL; d = TAILQ_NEXT(d, link))
		if (d->queue_index == m->q->index && d->broker.delivered == RELMQ__DELIVERED_OFTEN &&
		    !d->deferral.has_row)
			(void) relmq__idset_add(&m->keys, d->key.order);
	return m->keys.count > 0;
}

/* Chooses the keys that have waited too long for the rate. A rate lowers the prefetch, but not during a backlog. */
static bool choose_overdue(move *m)
{
	int64_t before_ms = relmq__now_ms() - RELMQ_FAIL_NUMBER("defer.rate_ms", RATE_MS);
	if (m->q->rate.burst == 0)
		return false;

	for (const relmq_delivery *d = TAILQ_FIRST(&m->w->queue.all); d != NULL; d = TAILQ_NEXT(d, link)) {
		if (d->queue_index != m->q->index || d->row.key_batch != NULL || relmq__delivery_is_leased(d))
			continue;
		if (d->worker.taken_ms < before_ms)
			(void) relmq__idset_add(&m->keys, d->key.order);
	}
	return m->keys.count > 0;
}

void relmq__worker_note_waiting(relmq__worker_context *w, unsigned queue_index)
{
	relmq__deferral_state *known = &w->deferrals[queue_index];
	known->defer_at_ms = known->has_waiting ? known->defer_at_ms : 0;
	known->has_waiting = true;
}

/* Gives a waiting delivery from message_deferred back to the key scheduler, if it has failed or a probe has. Another
 * process may have a service that works. */
static void return_to_row(move *m, relmq_delivery *d, const relmq__gate *gate)
{
	relmq__error ignored; /* a final state needs no database */

	if (d->call.failed) {
		d->row.key_batch->broken = true;
		d->worker.delay_ms = d->not_before_ms > relmq__now_ms() ? d->not_before_ms - relmq__now_ms() : 0;
		relmq__worker_leave_to_row(d);
		(void) relmq__outcomes_pass(&m->w->outcomes, d, &ignored);
	} else if (d->worker.taken_ms * 1000 <= gate->failed_probe_us && !relmq__gate_passes(gate, &d->history)) {
		d->row.keeps_turn = true;
		relmq__outcomes_drop(&m->w->outcomes, d);
	} else {
		return;
	}

	m->returned++;
}

/* Such a message stays in the prefetch, so that those behind it stay in the broker, where they expire at no cost. */
static bool expires_in_broker(const relmq_delivery *d)
{
	return d->row.key_batch == NULL && (d->msg->props._flags & AMQP_BASIC_EXPIRATION_FLAG) != 0;
}

/* Makes all deliveries before a failed probe wait, and chooses the keys of all that wait for the service.
 * True: some are left to move. */
static bool choose_waiting(move *m)
{
	const relmq__gate *gate = &m->w->queue.queues[m->q->index].gate;
	bool any = false;

	for (relmq_delivery *d = TAILQ_FIRST(&m->w->queue.all), *next; d != NULL; d = next) {
		next = TAILQ_NEXT(d, link);
		if (d->queue_index != m->q->index || d->state != RELMQ__DELIVERY_QUEUED)
			continue;

		if (!d->history.waits && d->worker.taken_ms * 1000 <= gate->defer_before_us && !expires_in_broker(d)) {
			d->history.waits = true;
			d->history.judged_us = gate->defer_before_us;
		}

		if (!d->history.waits)
			continue;

		if (d->row.key_batch != NULL) {
			return_to_row(m, d, gate);
			continue;
		}

		any = true;
		(void) relmq__idset_add(&m->keys, d->key.order);
	}
	return any;
}

/* --- moving ---------------------------------------------------------------------------------- */

static bool can_move(const move *m, relmq_delivery *d)
{
	if (relmq__delivery_id_bytes(d).len == 0 || relmq__delivery_stale(d, &m->w->env->control->draining))
		return false;
	if (relmq__delivery_is_leased(d))
		return true;
	if (d->state != RELMQ__DELIVERY_QUEUED)
		return false;
	return relmq__mailboxes_load_body(m->w->env->mailboxes, d);
}

/* Lists in m->ds the deliveries of m->keys. A delivery that cannot move keeps the later ones of its key in the
 * worker. */
static relmq_code gather(move *m, relmq__error *err)
{
	size_t bytes = 0;
	relmq_delivery *d = TAILQ_FIRST(&m->w->queue.all);

	for (; d != NULL && m->count < MOVE_MAX && bytes < MOVE_BYTES; d = TAILQ_NEXT(d, link)) {
		bool has_row = d->row.key_batch != NULL || d->deferral.has_row;
		if (d->queue_index != m->q->index || has_row || !relmq__idset_has(&m->keys, d->key.order))
			continue;

		relmq_code code = relmq__deferred_prepare(&m->w->outcomes.deferred, d, err);
		if (code != RELMQ_OK && code != RELMQ_ETOOBIG)
			return code;
		/* If a delivery stays, so do the later ones of its key, which would otherwise overtake it. */
		bool moves = false;
		if (code == RELMQ_OK)
			moves = can_move(m, d);
		if (!moves) {
			relmq__idset_remove(&m->keys, d->key.order);
			continue;
		}

		if (!relmq__delivery_is_leased(d))
			relmq__hashes_set(d);
		d->deferral.leads = !relmq__idset_has(&m->begun, d->key.order);
		(void) relmq__idset_add(&m->begun, d->key.order);
		bytes += d->msg->body.len;
		m->ds[m->count++] = d;
	}
	return RELMQ_OK;
}

void relmq__worker_leave_to_row(relmq_delivery *d)
{
	if (relmq__state_is_final(d->state))
		return;
	if (d->state != RELMQ__DELIVERY_QUEUED)
		relmq__delivery_move(d, RELMQ__DELIVERY_QUEUED);
	relmq__delivery_move(d, RELMQ__DELIVERY_JOINING);
	relmq__delivery_move(d, RELMQ__DELIVERY_DEFERRED);
}

/* Writes the deliveries of m->keys to message_deferred, and counts them in m->count. Rows may exist even after a
 * failure. */
static relmq_code move_keys(move *m, relmq__error *err)
{
	relmq__worker_context *w = m->w;
	bool may_run = false;

	relmq_code code = gather(m, err);
	if (code == RELMQ_OK && m->count > 0)
		code = relmq__worker_check_layout(w->env, &w->db, m->ds, m->count, &may_run, err);

	if (may_run) {
		code = relmq__deferred_write(&w->outcomes.deferred, m->ds, m->count, err);
		m->q->deferred_version++;
	}

	if (code != RELMQ_OK || !may_run) {
		m->count = 0;
		return code;
	}

	RELMQ_FAIL_POINT("consumer.moved");

	w->deferrals[m->q->index].rows += (int64_t) m->count;
	w->deferrals[m->q->index].lists += (int64_t) m->count;
	for (size_t i = 0; i < m->count; i++) {
		m->ds[i]->deferral.has_row = true;
		if (relmq__delivery_is_leased(m->ds[i]))
			continue;
		relmq__worker_leave_to_row(m->ds[i]);
		(void) relmq__outcomes_pass(&w->outcomes, m->ds[i], err); /* a final state needs no database */
	}

	atomic_store(&m->q->has_deferred_keys, true);
	relmq__queue_wake(w->env->mailboxes->to_scheduler);
	return RELMQ_OK;
}

/* Without a broker: returns the blocked keys to the key scheduler. They are due again at once, behind all other due
 * keys. */
static void give_keys_back(move *m)
{
	for (relmq_delivery *d = TAILQ_FIRST(&m->w->queue.all), *next; d != NULL; d = next) {
		next = TAILQ_NEXT(d, link);
		if (d->queue_index != m->q->index || d->state != RELMQ__DELIVERY_QUEUED ||
		    !relmq__idset_has(&m->keys, d->key.order))
			continue;

		relmq__outcomes_drop(&m->w->outcomes, d);
		m->returned++;
	}
}

static relmq_code move_unless_full(move *m, relmq__error *err)
{
	relmq_code code = relmq__room_count(m->w, m->q, err);
	return code == RELMQ_OK && !m->w->outcomes.deferred.full ? move_keys(m, err) : code;
}

/* Moves the queue's deliveries that cannot start, and sets the time of the next search for them. */
static relmq_code defer_queue(move *m, bool stuck, relmq__error *err)
{
	relmq__deferral_state *known = &m->w->deferrals[m->q->index];
	relmq_code code = RELMQ_OK;

	if (known->often_redelivered)
		known->often_redelivered = choose_often_redelivered(m);
	bool must_move = known->often_redelivered || choose_overdue(m);
	if (known->has_waiting)
		known->has_waiting = choose_waiting(m);

	if (must_move) {
		m->why = known->often_redelivered ? "the broker has delivered them many times"
		                                  : "they have waited long for the queue's rate";
		code = move_keys(m, err);
	} else if (m->keys.count > 0) {
		m->why = "they wait for the handler's service";
		code = relmq__room_count(m->w, m->q, err);
		if (code == RELMQ_OK && relmq__room_for_outage(m->w, m->q))
			code = move_keys(m, err);
	} else if (needs_room(m->w, m->q, stuck) && choose_blocked(m, stuck)) {
		m->why = "their keys are blocked and fill the prefetch";
		if (m->q->without_broker)
			give_keys_back(m);
		else
			code = move_unless_full(m, err);
	}

	known->defer_at_ms = relmq__now_ms() + (m->count + m->returned > 0 ? 0 : LOOK_MS);
	return code;
}

/* Returns how many deliveries were moved. A failure moves none; a lost session shows at the worker's next statement. */
static size_t try_queue(relmq__worker_context *w, relmq__work_queue *q, bool stuck)
{
	relmq__error err;
	move m = { .w = w, .q = q };

	bool has_memory = relmq__idset_init(&m.keys, 0) && relmq__idset_init(&m.begun, 0);
	relmq_code code = has_memory ? defer_queue(&m, stuck, &err) : relmq__fail_nomem(&err);
	if (code != RELMQ_OK) {
		w->deferrals[q->index].defer_at_ms = relmq__now_ms() + BLOCKED_MS;
		relmq__repeats_log(&q->defer_log, "queue %s: messages that cannot start stay in the prefetch: %s",
		    q->settings->queue, err.text);
	} else if (m.count > 0) {
		relmq__repeats_log(&q->defer_log,
		    "queue %s: %zu message(s) go on waiting in message_deferred, because %s", q->settings->queue,
		    m.count, m.why);
	}

	relmq__idset_free(&m.keys);
	relmq__idset_free(&m.begun);
	return m.count + m.returned;
}

bool relmq__worker_defer(relmq__worker_context *w, bool stuck)
{
	size_t moved = 0;
	int64_t now_ms = relmq__now_ms();

	for (size_t i = 0; i < w->env->queue_count && w->db.mysql != NULL; i++) {
		relmq__work_queue *q = &w->env->queues[i];
		const relmq__deferral_state *known = &w->deferrals[i];
		if (w->queue.queues[i].count == 0 || now_ms < known->defer_at_ms)
			continue;

		bool may_have_to_move = known->has_waiting || known->often_redelivered || q->rate.burst > 0;
		if (may_have_to_move || needs_room(w, q, stuck))
			moved += try_queue(w, q, stuck);
	}
	return moved > 0;
}
