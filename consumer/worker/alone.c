/* consumer/worker/alone.c - runs a message that may have crashed the process while no other handler runs. */
#include <time.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/loops.h"
#include "base/minmax.h"
#include "consumer/inbox/inbox.h"
#include "consumer/worker/parts.h"

enum {
	WAIT_MS =
	    5000, /* nobody waits for a run that is older, except C handlers and other messages that must run alone */
	POLL_MS = 10,
	REST_SHARE = 10 /* after a run alone, other messages may begin for a tenth of its time */
};

/* A worker announces its run before it looks for the other side's, and so does the worker that runs alone. So at least
 * one of the two sees the other. */
size_t relmq__alone_wait_for_other(relmq__worker_context *w)
{
	int64_t now_ms = relmq__now_ms();
	int64_t before_ms = atomic_exchange(&w->self->run_began_ms, now_ms);
	int64_t until_ms = atomic_load(&w->env->mailboxes->alone_until_ms);
	if (until_ms == 0)
		return w->picked_count;

	/* A C handler could crash beside that message, so it also waits for the time-out of that message's handler. */
	bool is_code = w->transaction.queue->handler->ops->runs_user_code;
	int64_t longer_ms = is_code ? atomic_load(&w->env->mailboxes->alone_timeout_ms) : 0;
	if (now_ms - longer_ms >= until_ms)
		return w->picked_count;

	atomic_store(&w->self->run_began_ms, before_ms);
	w->queue.queues[w->transaction.queue->index].not_before_ms = now_ms + POLL_MS;
	return 0;
}

void relmq__alone_note_turn_end(relmq__worker_context *w)
{
	if (!relmq__external_busy(&w->external) && !relmq__external_unsettled(&w->external))
		atomic_store(&w->self->run_began_ms, 0);
}

static bool others_have_messages(const relmq__worker_context *w)
{
	const relmq__mailboxes *m = w->env->mailboxes;
	for (size_t i = 0; i < m->worker_count; i++)
		if (&m->workers[i] != w->self && atomic_load(&m->workers[i].load) > 0)
			return true;
	return false;
}

/* After two restarts a whole prefetch has may_crash, which would take long one by one. So a message first gets a start
 * beside others, and runs alone only if an earlier process has left such a start unfinished. A start in a batch does
 * not count, so each crash leaves at most one message of each worker to run alone. */
static relmq_code is_needed(relmq__worker_context *w, relmq_delivery *d, bool *needed, relmq__error *err)
{
	relmq__inbox_state state = RELMQ__INBOX_NONE;
	*needed = d->may_crash && d->inbox.starts == 0;
	if (!*needed || !others_have_messages(w))
		return RELMQ_OK;

	*needed = false;
	if (d->inbox.has_shared_start)
		return RELMQ_OK;

	relmq_code code = relmq__inbox_known(&w->db, &w->transaction.sql, &d, 1, &state, err);
	if (code != RELMQ_OK || state == RELMQ__INBOX_DONE)
		return code;

	bool is_first = false;
	code = relmq__inbox_add_single_start(&w->db, &w->transaction.sql, d, &is_first, err);
	*needed = code == RELMQ_OK && !is_first;
	RELMQ_FAIL_POINT("consumer.start_recorded");
	return code;
}

static bool others_run(const relmq__worker_context *w)
{
	const relmq__mailboxes *m = w->env->mailboxes;
	for (size_t i = 0; i < m->worker_count; i++) {
		int64_t began_ms = atomic_load(&m->workers[i].run_began_ms);
		if (&m->workers[i] != w->self && began_ms != 0 && relmq__now_ms() < began_ms + WAIT_MS)
			return true;
	}
	return false;
}

/* Stops new runs, and waits for those of other workers. False: the delivery must wait for its turn. */
static bool stop_others(relmq__worker_context *w, relmq_delivery *d)
{
	relmq__mailboxes *m = w->env->mailboxes;
	int64_t none = 0, now_ms = relmq__now_ms(), rest_ms = atomic_load(&m->alone_from_ms) - now_ms;

	if (rest_ms > 0 && others_have_messages(w)) {
		d->not_before_ms = now_ms + rest_ms;
		return false;
	}

	if (!atomic_compare_exchange_strong(&m->alone_until_ms, &none, INT64_MAX)) {
		d->not_before_ms = now_ms + (none > now_ms ? POLL_MS : WAIT_MS); /* each try reads the inbox */
		return false;
	}

	atomic_store(&m->alone_timeout_ms, w->transaction.queue->settings->handler_timeout_ms);
	relmq__loop_wait(WAIT_MS + POLL_MS);
	while (others_run(w) && relmq__now_ms() < now_ms + WAIT_MS && !atomic_load(&w->env->control->draining))
		(void) nanosleep(&(struct timespec){ 0, 1'000'000 }, NULL);
	relmq__loop_resume();

	atomic_store(&m->alone_until_ms, relmq__now_ms() + WAIT_MS);
	return true;
}

/* A batch records its starts by itself, and an external handler's starts are counted with its claims. */
size_t relmq__alone_begin_if_needed(relmq__worker_context *w)
{
	if (w->picked_count > 1 || relmq__handler_is_external(w->transaction.queue->handler))
		return w->picked_count;

	relmq__error err;
	relmq_delivery *d = w->picked[0];
	w->run.single_began_ms = relmq__now_ms();
	relmq_code code = is_needed(w, d, &w->run.is_alone, &err);
	if (code != RELMQ_OK) {
		w->failures = 0;
		relmq__worker_single_failed(w, d, code, &err);
		return 0;
	}

	if (w->run.is_alone) {
		bool has_turn = stop_others(w, d);
		if (!has_turn) {
			relmq__pace_give_back(w);
			return 0;
		}
	}
	return 1;
}

void relmq__alone_end(relmq__worker_context *w)
{
	relmq__mailboxes *m = w->env->mailboxes;
	int64_t now_ms = relmq__now_ms(), took_ms = now_ms - (atomic_load(&m->alone_until_ms) - WAIT_MS);
	atomic_store(&m->alone_from_ms, now_ms + relmq__min(took_ms, WAIT_MS) / REST_SHARE);
	atomic_store(&m->alone_until_ms, 0);
}
