/* consumer/held_keys/scheduler_scan.c - takes the due lists that each queue has room for. */
#include "base/minmax.h"
#include "consumer/held_keys/scheduler.h"

enum {
	KEY_BATCH_PART = 8, /* one key of an external handler gets an eighth of the room: its call may hang */
	UNCALLED_MS = 5000, /* after a search for a waiting row that has never failed has found none */
	GATE_MS = 200       /* between two checks whether the service lets more rows be taken */
};

relmq__take relmq__scheduler_bounds(relmq__scheduler *scheduler, unsigned queue_index)
{
	relmq__work_queue *q = &scheduler->env->queues[queue_index];
	size_t room = q->prefetch - q->held_in_flight;
	if (is_locked_out(scheduler, queue_index) || atomic_load(&q->agreed.leaves))
		return (relmq__take){ 0 };

	if (!q->without_broker)
		return (relmq__take){ .rows = room,
			.keys = relmq__take_size_next(&scheduler->sizes[queue_index], q->held_in_flight, true).keys,
			.per_key = relmq__handler_is_external(q->handler) ? 1 + room / KEY_BATCH_PART : room };

	return relmq__take_size_next(&scheduler->sizes[queue_index], q->held_in_flight, false);
}

/* Whether a key batch of that kind is in flight that can be the next probe. A key batch that was taken before the last
 * failure does not count: it may be in a long call, and the queue would stand still until that ends. */
static bool has_probe(const relmq__scheduler *scheduler, unsigned queue_index, bool waits)
{
	int64_t failed_ms = relmq__breaker_health(&scheduler->env->queues[queue_index].breaker).failed_us / 1000;
	for (const relmq__key_batch *batch = TAILQ_FIRST(&scheduler->in_flight); batch != NULL;
	     batch = TAILQ_NEXT(batch, link))
		if (batch->ds[0]->queue_index == queue_index && batch->waits == waits && batch->taken_ms >= failed_ms)
			return true;
	return false;
}

/* Cuts the bounds of a take to what the queue's gate would let run. Returns 0, or else the time until that may
 * change. */
static int64_t pass_gate(const relmq__scheduler *scheduler, unsigned queue_index, relmq__take *bounds)
{
	relmq__work_queue *q = &scheduler->env->queues[queue_index];
	const relmq__gate gate = relmq__breaker_gate(&q->breaker);
	int64_t now_us = relmq__now_us();
	if (bounds->kind == RELMQ__TAKE_NEW && !gate.paused)
		return 0;

	if (gate.paused && has_probe(scheduler, queue_index, false)) /* a new message goes first */
		return GATE_MS;
	if (bounds->kind == RELMQ__TAKE_NEW) {
		*bounds = (relmq__take){ 1, 1, 1, RELMQ__TAKE_NEWEST };
		return 0;
	}

	if (gate.waiting_room == 0 && gate.waiting_probe_at_us > now_us) {
		if (gate.probe_at_us > now_us || scheduler->due[queue_index].uncalled_at_ms > now_us / 1000 ||
		    has_probe(scheduler, queue_index, true))
			return relmq__min((gate.waiting_probe_at_us - now_us) / 1000 + 1, GATE_MS);
		*bounds = (relmq__take){ 1, 1, 1, RELMQ__TAKE_UNCALLED }; /* only failed messages rest so long */
		return 0;
	}

	int64_t room = gate.waiting_room > 0 ? (int64_t) gate.waiting_room - (int64_t) q->waiting_in_flight
	                                     : !has_probe(scheduler, queue_index, true);
	if (room <= 0)
		return GATE_MS;
	bounds->rows = relmq__min(bounds->rows, (size_t) room);
	return 0;
}

/* Without a broker, two queues with one name share all their messages. */
static bool shares_name(const relmq__work_queue *q)
{
	return !q->without_broker && atomic_load(&q->agreed.shares_name);
}

static relmq_code take(
    relmq__scheduler *scheduler, unsigned queue_index, const relmq__take *bounds, size_t *keys, relmq__error *err)
{
	struct relmq__key_batch_list taken = TAILQ_HEAD_INITIALIZER(taken);
	const relmq__work_queue *q = &scheduler->env->queues[queue_index];
	size_t rows = 0, failed = 0;

	scheduler->took_ms = relmq__now_ms();
	scheduler->due[queue_index].only_of = shares_name(q) ? q->settings->queue : NULL;
	relmq_code code = scheduler->keys.has_lease ? RELMQ_OK : relmq__deferred_keys_hold_lease(&scheduler->keys, err);
	if (code == RELMQ_OK)
		code = relmq__deferred_keys_take(&scheduler->keys, &scheduler->due[queue_index], bounds, &taken, err);

	for (relmq__key_batch *batch; (batch = TAILQ_FIRST(&taken)) != NULL; ++*keys) {
		TAILQ_REMOVE(&taken, batch, link);
		rows += batch->count;
		failed += batch->ds[0]->history.has_failed;
		/* Without a committed lease another process could run the key at the same time. */
		if (code == RELMQ_OK)
			relmq__scheduler_hand_over(scheduler, batch, queue_index);
		else
			relmq__key_batch_free(batch);
	}

	relmq__take_size_took(&scheduler->sizes[queue_index], bounds, rows, *keys, failed);
	return code;
}

/* Takes due rows of one kind, and hands them to workers. Leaves *due_ms at 0 if more may be due. */
static relmq_code take_due(
    relmq__scheduler *scheduler, unsigned queue_index, relmq__take_kind kind, int64_t *due_ms, relmq__error *err)
{
	size_t keys = 0;
	if (*due_ms != 0)
		return RELMQ_OK;

	relmq__take bounds = relmq__scheduler_bounds(scheduler, queue_index);
	bounds.kind = kind;
	if (bounds.rows > 0)
		*due_ms = pass_gate(scheduler, queue_index, &bounds);
	if (*due_ms != 0)
		return RELMQ_OK;

	relmq_code code = bounds.rows > 0 ? take(scheduler, queue_index, &bounds, &keys, err) : RELMQ_OK;
	if (keys == 0 && bounds.kind == RELMQ__TAKE_UNCALLED)
		scheduler->due[queue_index].uncalled_at_ms = relmq__now_ms() + UNCALLED_MS;

	if (keys > 0)
		scheduler->found_ms = relmq__now_ms();
	else if (scheduler->due[queue_index].only_of != NULL) /* the due rows may be the other queue's, for long */
		*due_ms = GATE_MS;
	else /* the due rows are locked by another session, or the queue has no room */
		*due_ms = scheduler->env->without_broker ? relmq__scheduler_arrival_poll_ms(scheduler) : POLL_MIN_MS;
	if (keys > 0 && keys == scheduler->due[queue_index].arrived) { /* all arrivals are taken */
		scheduler->due[queue_index].consumer = NULL;
		*due_ms = relmq__scheduler_arrival_poll_ms(scheduler);
	}

	return relmq__scheduler_pause_if_locked(scheduler, queue_index, code, err);
}

/* While the service answers, waiting and new rows take turns to get the queue's room. */
static relmq_code take_both(relmq__scheduler *scheduler, unsigned queue_index, relmq__error *err)
{
	relmq__next_due *due = &scheduler->due[queue_index];
	relmq_code code = RELMQ_OK;
	bool waiting_first = due->waiting_ms == 0 && !due->waiting_was_first &&
	    relmq__breaker_gate(&scheduler->env->queues[queue_index].breaker).waiting_room > 0;
	if (due->consumer != NULL)
		due->waiting_was_first = waiting_first;

	if (!waiting_first)
		code = take_due(scheduler, queue_index, RELMQ__TAKE_NEW, &due->new_ms, err);
	if (code == RELMQ_OK)
		code = take_due(scheduler, queue_index, RELMQ__TAKE_OLDEST, &due->waiting_ms, err);
	if (code == RELMQ_OK && waiting_first)
		code = take_due(scheduler, queue_index, RELMQ__TAKE_NEW, &due->new_ms, err);
	return code;
}

relmq_code relmq__scheduler_scan(relmq__scheduler *scheduler, int64_t *wait_ms, relmq__error *err)
{
	bool all = relmq__now_ms() >= scheduler->wake_at_ms, leftovers = false;

	relmq_code code = relmq__scheduler_end_dead_leases(scheduler, wait_ms, err);
	if (code == RELMQ_OK && all)
		code = relmq__scheduler_wake(scheduler, err);
	if (code == RELMQ_OK)
		code = relmq__scheduler_poll(scheduler, all, err);

	for (unsigned i = 0; i < scheduler->env->queue_count && code == RELMQ_OK; i++) {
		bool was_due = scheduler->due[i].new_ms == 0;
		code = take_both(scheduler, i, err);
		int64_t due_ms = relmq__min(scheduler->due[i].new_ms, scheduler->due[i].waiting_ms);
		if (scheduler->due[i].consumer != NULL)
			relmq__scheduler_note_quiet(scheduler, i, was_due, due_ms);
		*wait_ms = relmq__min(due_ms, *wait_ms);
		leftovers = leftovers || (!has_deferred_keys(scheduler, i) && due_ms != INT64_MAX);
	}

	if (code == RELMQ_OK)
		scheduler->leftovers = leftovers;
	return code;
}
