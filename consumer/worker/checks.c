/* consumer/worker/checks.c - what stands between a pick and its handler. The list at the end has all checks in their
 * order. For a plain queue that works well, each check lets the whole pick pass. */
#include <assert.h>

#include "base/clock.h"
#include "consumer/admission/admission.h"
#include "consumer/delivery/expiration.h"
#include "consumer/inbox/hashes.h"
#include "consumer/inbox/inbox.h"
#include "consumer/worker/parts.h"

enum { END_SILENT_MS = 1000 };

static bool is_external(const relmq__worker_context *w)
{
	return relmq__handler_is_external(w->transaction.queue->handler);
}

/* The dead consumer that had a redelivered message may have left a transaction open, which would lock the message's
 * id. */
static size_t end_silent_sessions(relmq__worker_context *w)
{
	bool is_redelivered = w->picked[0]->broker.delivered != RELMQ__DELIVERED_ONCE;
	if (is_redelivered && relmq__now_ms() >= w->end_silent_at_ms) {
		relmq__liveness_end_silent(&w->db, w->external.process, w->env->settings->consumer.lease_ms);
		w->end_silent_at_ms = relmq__now_ms() + END_SILENT_MS;
	}
	return w->picked_count;
}

static size_t follow_layout(relmq__worker_context *w)
{
	relmq__error err;
	bool may_run = false;
	if (relmq__worker_check_layout(w->env, &w->db, w->picked, w->picked_count, &may_run, &err) != RELMQ_OK)
		relmq__worker_recover(w, &err);
	return may_run ? w->picked_count : 0;
}

static size_t load_bodies(relmq__worker_context *w)
{
	for (size_t i = 0; i < w->picked_count; i++) {
		if (!relmq__mailboxes_load_body(w->env->mailboxes, w->picked[i])) {
			relmq__outcomes_drop(&w->outcomes, w->picked[i]);
			return 0;
		}
	}
	return w->picked_count;
}

/* From this time, defer.c counts how long a delivery has been blocked. */
static size_t note_first_pick(relmq__worker_context *w)
{
	int64_t now_ms = relmq__now_ms();
	for (size_t i = 0; i < w->picked_count; i++)
		if (w->picked[i]->worker.picked_ms == 0)
			w->picked[i]->worker.picked_ms = now_ms;
	return w->picked_count;
}

/* A delivery that has got its outcome in an earlier turn is picked by itself, when it is the first of its key. */
static size_t pass_on_outcome(relmq__worker_context *w)
{
	if (w->picked[0]->state == RELMQ__DELIVERY_QUEUED)
		return w->picked_count;

	(void) relmq__worker_pass_on(w, w->picked[0]);
	return 0;
}

static size_t obey_handlers_pause(relmq__worker_context *w)
{
	int64_t until_ms = atomic_load(&w->transaction.queue->paused_until_ms);
	if (until_ms <= relmq__now_ms())
		return w->picked_count;

	relmq__worker_queue_pause(&w->queue, w->picked[0]->queue_index, until_ms);
	return 0;
}

/* A message without an id must not run, because a copy could not be recognised. identity.c has set the reason. */
static size_t reject_without_id(relmq__worker_context *w)
{
	relmq_delivery *first = w->picked[0];
	if (relmq__delivery_id_bytes(first).len > 0)
		return w->picked_count;

	relmq__delivery_move(first, RELMQ__DELIVERY_REJECT);
	(void) relmq__worker_pass_on(w, first);
	return 0;
}

static size_t hash_messages(relmq__worker_context *w)
{
	for (size_t i = 0; i < w->picked_count; i++)
		relmq__hashes_set(w->picked[i]);
	return w->picked_count;
}

/* If some picked deliveries are copies of a message that has failed, the others run in the next turn. */
static size_t drop_copies(relmq__worker_context *w)
{
	if (!relmq__copies_drop(&w->outcomes.recorder, w->transaction.queue, w->picked, w->picked_count))
		return w->picked_count;

	for (size_t i = 0; i < w->picked_count; i++)
		if (w->picked[i]->state == RELMQ__DELIVERY_DUPLICATE)
			(void) relmq__worker_pass_on(w, w->picked[i]);
	return 0;
}

/* A later turn passes on a command or undo that gets its outcome here, so the order within its key is kept. */
static size_t admit_saga_messages(relmq__worker_context *w)
{
	relmq__error err;
	bool finished = false;
	size_t n = w->picked_count;

	int64_t began_ms = relmq__now_ms();
	const relmq__participant participant = { .settings = &w->env->settings->consumer,
		.queue = w->transaction.queue,
		.clock_ahead_us = atomic_load(&w->env->stats->clock_ahead_us) };
	relmq_code code =
	    relmq__participant_admit(&participant, &w->db, &w->transaction.sql, w->picked, &n, &finished, &err);

	if (finished)
		relmq__worker_succeeded(w);
	if (code == RELMQ_OK)
		return n;

	if (n > 1)
		relmq__worker_batch_db_failed(w, w->picked, n, &err);
	else
		relmq__worker_db_failed(w, w->picked[0], relmq__now_ms() - began_ms, &err);
	return 0;
}

/* Cuts the pick before an event whose binding this process's file lacks, and rejects such an event if it is the first.
 * A later turn passes it on. */
static size_t admit_events(relmq__worker_context *w)
{
	size_t known = 0;
	while (known < w->picked_count && !relmq__foreign_bindings_match(w->transaction.queue, w->picked[known]))
		known++;
	if (known > 0)
		return known;

	/* `relmq setup --bind-now` may have ended the guard since the last round. It does so before it binds. */
	relmq__error err;
	int64_t began_ms = relmq__now_ms();
	relmq_code code = relmq__foreign_bindings_renew(&w->db, w->env->settings, w->transaction.queue, &err);
	if (code == RELMQ_EDB) {
		relmq__worker_db_failed(w, w->picked[0], relmq__now_ms() - began_ms, &err);
		return 0;
	}
	if (!relmq__foreign_bindings_match(w->transaction.queue, w->picked[0]))
		return 1;

	relmq_delivery_reason(
	    w->picked[0], "the consumer's file lacks this event's binding: replay it when the binding is back");
	relmq__delivery_move(w->picked[0], RELMQ__DELIVERY_REJECT);
	return 0;
}

/* Cuts the pick before a message that has expired, and rejects such a message if it is the first. A later turn passes
 * it on. One whose id is done goes on, to end as a duplicate or a conflict. */
static size_t reject_expired(relmq__worker_context *w)
{
	size_t fresh = 0;
	for (; fresh < w->picked_count; fresh++) {
		relmq_delivery *d = w->picked[fresh];
		if (relmq__expiration_applies(d))
			relmq__expiration_read(d, relmq__totals_clock_us(w->env->stats));
		if (relmq__expiration_has_passed(d))
			break;
	}
	if (fresh > 0)
		return fresh;

	relmq__error err;
	relmq__inbox_state state;
	relmq_delivery *d = w->picked[0];
	if (relmq__inbox_known(&w->db, &w->transaction.sql, &d, 1, &state, &err) != RELMQ_OK) {
		relmq__worker_recover(w, &err);
		return 0;
	}
	if (state == RELMQ__INBOX_DONE)
		return 1;

	relmq_delivery_reason(d, "expired: it was not consumed within the time that it had");
	relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	return 0;
}

/* Cuts the pick so that a repair runs by itself, and an original that came before it runs first. A later turn passes on
 * a repair that does not run. */
static size_t admit_repair(relmq__worker_context *w)
{
	size_t ordinary = 0;
	while (ordinary < w->picked_count && !relmq__is_repair(w->picked[ordinary]))
		ordinary++;
	if (ordinary > 0)
		return ordinary;

	relmq__error err;
	relmq_delivery *d = w->picked[0];
	int64_t began_ms = relmq__now_ms();
	if (relmq__repair_admit(&w->db, &w->transaction.sql, d, &err) != RELMQ_OK) {
		relmq__worker_db_failed(w, d, relmq__now_ms() - began_ms, &err);
		return 0;
	}

	if (relmq__state_is_final(d->state))
		relmq__worker_succeeded(w);
	return d->state == RELMQ__DELIVERY_QUEUED ? 1 : 0;
}

static size_t avoid_locked_claims(relmq__worker_context *w)
{
	bool any_is_locked = relmq__external_find_locked(&w->external, w->picked, w->picked_count, false);
	return any_is_locked ? 0 : w->picked_count;
}

static size_t limit_batch(relmq__worker_context *w)
{
	if (is_external(w))
		return w->picked_count;

	bool runs_singly =
	    atomic_load(&w->transaction.queue->could_batch) || !relmq__transaction_may_batch(&w->transaction);
	return runs_singly ? 1 : w->picked_count;
}

/* During an outage the breaker lets only one probe run. An external handler asks its breaker for each call. */
static size_t ask_breaker(relmq__worker_context *w)
{
	if (is_external(w))
		return w->picked_count;

	relmq__breaker *breaker = &w->transaction.queue->breaker;
	w->run.has_start = relmq__breaker_begin(breaker, &w->picked[0]->history, relmq__now_us(), &w->run.start);
	if (!w->run.has_start) {
		relmq__pace_give_back(w);
		return 0;
	}

	for (size_t i = 0; i < w->picked_count; i++) {
		w->picked[i]->call.start = w->run.start;
		w->picked[i]->call.failed = false;
	}
	return w->run.start.is_probe ? 1 : w->picked_count;
}

/* Each check, and the feature that needs it. */
static relmq__check_fn *const checks[] = {
	end_silent_sessions,          /* crashes */
	follow_layout,                /* partitions */
	load_bodies,                  /* bodies that wait in a file */
	note_first_pick,              /* blocked keys */
	pass_on_outcome,              /* outcomes of earlier turns */
	obey_handlers_pause,          /* pauses by a C handler */
	reject_without_id,            /* `id_from` */
	relmq__pace_obey_pause,       /* pauses by hand */
	relmq__alone_wait_for_other,  /* crashes */
	hash_messages,                /* conflicts, and the trace of a key */
	drop_copies,                  /* copies of a failing message */
	relmq__once_notice_unused,    /* `id_from` and `once_per` */
	relmq__once_admit,            /* `once_per` */
	admit_saga_messages,          /* sagas */
	relmq__replays_learn_keys,    /* replays */
	relmq__lists_join,            /* held keys */
	admit_events,                 /* bindings */
	reject_expired,               /* `expiration` */
	relmq__replays_admit,         /* replays */
	admit_repair,                 /* repairs */
	avoid_locked_claims,          /* external handlers */
	limit_batch,                  /* batches */
	relmq__once_avoid_open_steps, /* `once_per` */
	relmq__pace_obey_rate,        /* `rate` */
	ask_breaker,                  /* outages */
	relmq__alone_begin_if_needed, /* crashes */
};

void relmq__checks_cut_pick(relmq__worker_context *w)
{
	for (size_t i = 0; i < sizeof(checks) / sizeof(checks[0]) && w->picked_count > 0; i++) {
		size_t passing = checks[i](w);
		assert(passing <= w->picked_count);
		w->picked_count = passing;
	}
}
