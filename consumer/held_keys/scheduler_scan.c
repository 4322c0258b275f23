/* consumer/held_keys/scheduler_scan.c - finds the queues with due lists, and takes what each has room for. */
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "consumer/held_keys/scheduler.h"

enum {
	WAKE_MS = 60000,     /* between scans for stalled lists */
	WAKE_PAGE_MS = 1000, /* between two pages of a scan for stalled lists */
	DEAD_MS = 1000,      /* between two searches for the leases of dead processes */
	KEY_BATCH_PART = 8,  /* one key of an external handler gets an eighth of the room: its call may hang */
	UNCALLED_MS = 5000,  /* after a search for a waiting row that has never failed has found none */
	GATE_MS = 200        /* between two checks whether the service lets more rows be taken */
};

enum {                        /* for queues without a broker */
	ARRIVAL_MAX_MS = 100, /* the longest time between two polls, unless they are costly */
	IDLE_PART = 8,        /* polls are an eighth of the time since the last take apart */
	REST_FACTOR = 10,     /* and at least this multiple of a poll's own time */
	MANY_QUEUES = 16,     /* from this number on, a hint saves more than its statement costs */
	FAILS_MS = 10000      /* a failed call counts this long; longer than the pauses of an outage */
};

int64_t relmq__scheduler_arrival_poll_ms(const relmq__scheduler *k)
{
	int64_t ms = relmq__earlier((relmq__now_ms() - k->found_ms) / IDLE_PART, ARRIVAL_MAX_MS);
	int64_t rest_ms = relmq__earlier(REST_FACTOR * k->poll_cost_us / 1000, POLL_MAX_MS);
	ms = ms > rest_ms ? ms : rest_ms;
	return ms > ARRIVAL_MIN_MS ? ms : ARRIVAL_MIN_MS;
}

/* The bounds of the queue's next take. With 0 rows it gets nothing now; a finished delivery wakes this thread. */
static relmq__take bounds_of(relmq__scheduler *k, unsigned queue_index)
{
	relmq__work_queue *q = &k->env->queues[queue_index];
	size_t room = q->prefetch - q->held_in_flight;
	if (is_locked_out(k, queue_index) || atomic_load(&q->agreed.leaves))
		return (relmq__take){ 0 };
	if (!q->without_broker)
		return (relmq__take){ .rows = room,
			.keys = relmq__take_size_next(&k->sizes[queue_index], q->held_in_flight, true).keys,
			.per_key = relmq__handler_is_external(q->handler) ? 1 + room / KEY_BATCH_PART : room };
	/* Without addition 20, failed messages stay in flight, and others need room beside them. */
	int64_t failed_ms = k->keys.keeps_history ? 0 : relmq__breaker_health(&q->breaker).failed_us / 1000;
	bool fails = failed_ms != 0 && relmq__now_ms() - failed_ms < FAILS_MS;
	return relmq__take_size_next(&k->sizes[queue_index], q->held_in_flight, fails);
}

/* Whether a key batch of that kind is in flight that can be the next probe. A key batch that was taken before the last
 * failure does not count: it may be in a long call, and the queue would stand still until that ends. */
static bool has_probe(const relmq__scheduler *k, unsigned queue_index, bool waits)
{
	int64_t failed_ms = relmq__breaker_health(&k->env->queues[queue_index].breaker).failed_us / 1000;
	for (const relmq__key_batch *s = TAILQ_FIRST(&k->in_flight); s != NULL; s = TAILQ_NEXT(s, link))
		if (s->ds[0]->queue_index == queue_index && s->waits == waits && s->taken_ms >= failed_ms)
			return true;
	return false;
}

/* Cuts the bounds of a take to what the queue's gate would let run. Returns 0, or else the time until that may
 * change. */
static int64_t pass_gate(const relmq__scheduler *k, unsigned queue_index, relmq__take *bounds)
{
	relmq__work_queue *q = &k->env->queues[queue_index];
	const relmq__gate gate = relmq__breaker_gate(&q->breaker);
	int64_t now_us = relmq__now_us();
	if (!k->keys.keeps_history || (bounds->kind == RELMQ__TAKE_NEW && !gate.paused))
		return 0;
	if (gate.paused && has_probe(k, queue_index, false)) /* a new message goes first */
		return GATE_MS;
	if (bounds->kind == RELMQ__TAKE_NEW) {
		*bounds = (relmq__take){ 1, 1, 1, RELMQ__TAKE_NEWEST };
		return 0;
	}
	if (gate.waiting_room == 0 && gate.waiting_probe_at_us > now_us) {
		if (gate.probe_at_us > now_us || k->due[queue_index].uncalled_at_ms > now_us / 1000 ||
		    has_probe(k, queue_index, true))
			return relmq__earlier((gate.waiting_probe_at_us - now_us) / 1000 + 1, GATE_MS);
		*bounds = (relmq__take){ 1, 1, 1, RELMQ__TAKE_UNCALLED }; /* only failed messages rest so long */
		return 0;
	}
	int64_t room = gate.waiting_room > 0 ? (int64_t) gate.waiting_room - (int64_t) q->waiting_in_flight
	                                     : !has_probe(k, queue_index, true);
	if (room <= 0)
		return GATE_MS;
	bounds->rows = (size_t) relmq__earlier((int64_t) bounds->rows, room);
	return 0;
}

static relmq_code take(
    relmq__scheduler *k, unsigned queue_index, const relmq__take *bounds, size_t *keys, relmq_error *err)
{
	struct relmq__key_batch_list taken = TAILQ_HEAD_INITIALIZER(taken);
	size_t rows = 0, failed = 0;
	k->took_ms = relmq__now_ms();
	relmq_code code = k->keys.has_lease ? RELMQ_OK : relmq__deferred_keys_hold_lease(&k->keys, err);
	if (code == RELMQ_OK)
		code = relmq__deferred_keys_take(&k->keys, &k->due[queue_index], bounds, &taken, err);
	for (relmq__key_batch *s; (s = TAILQ_FIRST(&taken)) != NULL; ++*keys) {
		TAILQ_REMOVE(&taken, s, link);
		rows += s->count;
		failed += s->ds[0]->history.has_failed;
		if (code == RELMQ_OK)
			relmq__scheduler_hand_over(k, s, queue_index);
		else
			relmq__key_batch_free(s);
	}
	relmq__take_size_took(&k->sizes[queue_index], bounds, rows, *keys, failed);
	return code;
}

/* Takes due rows of one kind, and hands them to workers. Leaves *due_ms at 0 if more may be due. */
static relmq_code take_due(
    relmq__scheduler *k, unsigned queue_index, relmq__take_kind kind, int64_t *due_ms, relmq_error *err)
{
	size_t keys = 0;
	if (*due_ms != 0)
		return RELMQ_OK;
	relmq__take bounds = bounds_of(k, queue_index);
	bounds.kind = kind;
	if (bounds.rows > 0 && (*due_ms = pass_gate(k, queue_index, &bounds)) != 0)
		return RELMQ_OK;
	relmq_code code = bounds.rows > 0 ? take(k, queue_index, &bounds, &keys, err) : RELMQ_OK;
	if (keys == 0 && bounds.kind == RELMQ__TAKE_UNCALLED)
		k->due[queue_index].uncalled_at_ms = relmq__now_ms() + UNCALLED_MS;
	if (keys > 0)
		k->found_ms = relmq__now_ms();
	else /* the due rows are locked by another session, or the queue has no room */
		*due_ms = k->env->without_broker ? relmq__scheduler_arrival_poll_ms(k) : POLL_MIN_MS;
	return relmq__scheduler_pause_if_locked(k, queue_index, code, err);
}

/* While the service answers, waiting and new rows take turns to get the queue's room. */
static relmq_code take_both(relmq__scheduler *k, unsigned queue_index, relmq_error *err)
{
	relmq__next_due *due = &k->due[queue_index];
	relmq_code code = RELMQ_OK;
	bool waiting_first = due->waiting_ms == 0 && !due->waiting_was_first &&
	    relmq__breaker_gate(&k->env->queues[queue_index].breaker).waiting_room > 0;
	due->waiting_was_first = due->consumer != NULL ? waiting_first : due->waiting_was_first;
	if (!waiting_first)
		code = take_due(k, queue_index, RELMQ__TAKE_NEW, &due->new_ms, err);
	if (code == RELMQ_OK)
		code = take_due(k, queue_index, RELMQ__TAKE_OLDEST, &due->waiting_ms, err);
	if (code == RELMQ_OK && waiting_first)
		code = take_due(k, queue_index, RELMQ__TAKE_NEW, &due->new_ms, err);
	return code;
}

static bool list_positions(const relmq__scheduler *k, relmq__idset *positions)
{
	bool ok = relmq__idset_init(positions, 0);
	for (const relmq__key_batch *s = TAILQ_FIRST(&k->in_flight); ok && s != NULL; s = TAILQ_NEXT(s, link))
		ok = relmq__idset_add(positions, s->ds[0]->row.position);
	return ok;
}

/* Frees the rows of dead processes. The search is repeated until it finds none, because locked rows are skipped. */
static relmq_code end_dead_leases(relmq__scheduler *k, relmq_error *err)
{
	relmq__session_pool *sessions = k->env->sessions;
	relmq__idset in_flight;
	int64_t checksum = 0, asked_ms = relmq__now_ms();
	bool any = false;
	if (asked_ms < k->dead_at_ms || !k->keys.may_lease)
		return RELMQ_OK;
	relmq_code code = relmq__deferred_keys_find_dead(&k->keys, &checksum, err);
	if (code == RELMQ_OK)
		relmq__session_pool_note_stall(sessions, asked_ms);
	k->dead_at_ms = relmq__now_ms() + DEAD_MS;
	k->keys.in_grace = relmq__now_ms() < atomic_load(&sessions->grace_until_ms);
	if (code != RELMQ_OK || checksum == k->dead_checksum || !k->keys.may_lease)
		return code;
	any = k->keys.in_grace; /* the search must be repeated afterwards */
	code = list_positions(k, &in_flight) ? RELMQ_OK : relmq__fail_nomem(err);
	for (unsigned i = 0; i < k->env->queue_count && code == RELMQ_OK; i++) {
		any = any || is_locked_out(k, i);
		if (!is_locked_out(k, i))
			code = relmq__scheduler_pause_if_locked(k, i,
			    relmq__deferred_keys_end_dead_leases(
			        &k->keys, k->env->queues[i].consumer, &in_flight, &any, err),
			    err);
	}
	k->dead_checksum = code == RELMQ_OK && !any ? checksum : UNCHECKED;
	relmq__idset_free(&in_flight);
	return code;
}

static relmq_code wake(relmq__scheduler *k, relmq_error *err)
{
	bool more = false;
	relmq_code code = RELMQ_OK;
	while (code == RELMQ_OK && !more && k->wake_queue < k->env->queue_count) {
		const char *consumer = k->env->queues[k->wake_queue].consumer;
		code = relmq__deferred_keys_wake(&k->keys, consumer, &more, err);
		code = relmq__scheduler_pause_if_locked(k, k->wake_queue, code, err);
		if (code == RELMQ_OK && !more)
			k->wake_queue++;
	}
	if (code != RELMQ_OK)
		return code;
	if (!more)
		k->wake_queue = 0;
	k->wake_at_ms = relmq__now_ms() + (more ? WAKE_PAGE_MS : WAKE_MS);
	return RELMQ_OK;
}

static void end_quiet(void *arg, const char *consumer)
{
	relmq__scheduler *k = arg;
	for (unsigned i = 0; i < k->env->queue_count; i++)
		if (strcmp(k->env->queues[i].consumer, consumer) == 0)
			k->due[i].quiet_until_ms = 0;
}

static bool has_many_queues(const relmq__scheduler *k)
{
	return k->env->without_broker && k->env->queue_count >= MANY_QUEUES;
}

/* A queue that can take no message now is not asked for, and counts as having a list that is due at the next poll. */
static relmq_code ask_queues(relmq__scheduler *k, bool all, bool quick, relmq_error *err)
{
	bool skips_quiet = quick && has_many_queues(k);
	int64_t now_ms = relmq__now_ms();
	for (unsigned i = 0; i < k->env->queue_count; i++) {
		int64_t quiet_ms = skips_quiet ? k->due[i].quiet_until_ms - now_ms : 0;
		bool wanted = all || has_deferred_keys(k, i) || k->leftovers;
		bool asks = wanted && quiet_ms <= 0 && bounds_of(k, i).rows > 0;
		k->due[i].consumer = asks ? k->env->queues[i].consumer : NULL;
		k->due[i].new_ms = quiet_ms > 0 ? quiet_ms : wanted ? k->poll_ms : INT64_MAX;
		k->due[i].waiting_ms = INT64_MAX;
		if (quiet_ms <= 0)
			k->due[i].quiet_until_ms = 0;
	}
	return relmq__deferred_keys_due(&k->keys, k->due, k->env->queue_count, quick, err);
}

/* Without a broker, most polls are quick: they read only around the present, and of many queues they ask only those
 * that have work or new rows. Full polls take a tenth of the time, and find the rest. The positions may have gone back,
 * so they are forgotten once a minute. */
static relmq_code read_due_times(relmq__scheduler *k, bool all, relmq_error *err)
{
	int64_t began_us = relmq__now_us();
	bool quick = k->env->without_broker && !all && relmq__now_ms() < k->poll_all_at_ms;
	k->newest = all ? 0 : k->newest;
	relmq_code code =
	    has_many_queues(k) ? relmq__deferred_keys_newest(&k->keys, &k->newest, end_quiet, k, err) : RELMQ_OK;
	if (code == RELMQ_OK)
		code = ask_queues(k, all, quick, err);
	int64_t cost_us = relmq__now_us() - began_us;
	if (!quick)
		k->poll_all_at_ms = relmq__now_ms() +
		    RELMQ_FAIL_NUMBER(
		        "consumer.poll_all_ms", relmq__earlier(REST_FACTOR * cost_us / 1000, POLL_MAX_MS));
	/* After one slow quick poll, the pause may be so long that only full polls follow. */
	k->poll_cost_us = quick ? cost_us : relmq__earlier(cost_us, k->poll_cost_us);
	return code;
}

relmq_code relmq__scheduler_scan(relmq__scheduler *k, int64_t *wait_ms, relmq_error *err)
{
	bool all = relmq__now_ms() >= k->wake_at_ms, leftovers = false;
	relmq_code code = end_dead_leases(k, err);
	if (code == RELMQ_OK && all)
		code = wake(k, err);
	if (code == RELMQ_OK)
		code = read_due_times(k, all, err);
	for (unsigned i = 0; i < k->env->queue_count && code == RELMQ_OK; i++) {
		code = take_both(k, i, err);
		int64_t due_ms = relmq__earlier(k->due[i].new_ms, k->due[i].waiting_ms);
		if (k->due[i].consumer != NULL && due_ms == INT64_MAX && atomic_load(&k->env->queues[i].unacked) == 0)
			relmq__tally_nothing_waits(relmq__reporter_tally(k->env->sessions->reporter), i);
		if (k->due[i].consumer != NULL && k->env->queues[i].held_in_flight == 0)
			k->due[i].quiet_until_ms = relmq__now_ms() + relmq__earlier(due_ms, WAKE_MS);
		*wait_ms = due_ms < *wait_ms ? due_ms : *wait_ms;
		leftovers = leftovers || (!has_deferred_keys(k, i) && due_ms != INT64_MAX);
	}
	if (code == RELMQ_OK)
		k->leftovers = leftovers;
	return code;
}
