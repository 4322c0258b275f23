/* consumer/worker/agreement_values.c - what a queue's consumers must share: name, prefetch and on_retry. */
#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/worker/agreement_parts.h"

enum { STEADY_ROUNDS = 5 }; /* rounds before an agreed value falls: whoever raised it may not have reported yet */

/* --- the inbox's name ------------------------------------------------------------------------ */

/* The reports count too, because the queue's row may be that of another virtual host. */
relmq_code relmq__agreement_check_name(const relmq__agreement_step *s, relmq__error *err)
{
	relmq_code code = relmq__queue_row_check_name(s->row, s->q->consumer, err);
	if (code == RELMQ_OK && s->peers->other_inbox)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "queue %s: its running consumers have another \"name\", so a message could take effect twice: use"
		    " their name",
		    s->q->settings->queue);
	return code;
}

void relmq__agreement_find_shared_name(const relmq__agreement_step *s, const relmq__queue_rows *rows)
{
	const char *other = relmq__queue_rows_sharer(rows, s->q->settings->queue, s->q->consumer);
	bool was_known = atomic_exchange(&s->q->agreed.shares_name, other != NULL) && s->a->round > 0;
	if (other != NULL && !was_known)
		LOG_WARN("worker", "queue %s: " RELMQ__SHARED_NAME, s->q->settings->queue, other, s->q->consumer);
}

/* --- values that rise at once, and fall when that is safe ------------------------------------ */

/* Whether the queue and all partitions are subscribed. Otherwise returned messages may wait in the broker,
 * uncounted. */
static bool all_is_subscribed(const relmq__agreement_step *s)
{
	const relmq__partitioning *p = &s->q->partitioning;
	relmq__partition_set subscribed = atomic_load(&p->subscribed) | s->peers->subscribed;
	unsigned count = atomic_load(&p->count);
	for (unsigned i = 0; count > 1 && i < count; i++)
		if ((subscribed & relmq__partition_bit(i)) == 0)
			return false;
	return atomic_load(&p->consumed) && !relmq__work_queue_must_wait(s->q);
}

/* Lowers the prefetch only after several rounds in a row. After a hand-over or an outage, returned messages are in the
 * broker and no consumer counts them. And a peer without its database keeps its messages for seconds without a
 * report. */
static bool may_fall_to(relmq__agreement_step *s, int64_t wanted)
{
	relmq__agreed_queue *state = s->state;
	bool fits = s->peers->unacked <= wanted && state->wants.unacked_count <= wanted;
	bool has_looked = relmq__now_ms() - s->a->last_ms < STEADY_ROUNDS * s->a->round_ms;
	if (fits && has_looked && all_is_subscribed(s))
		state->small_rounds++;
	else
		state->small_rounds = 0;
	return state->steady_rounds >= STEADY_ROUNDS && state->small_rounds >= STEADY_ROUNDS;
}

static void agree_on_prefetch(relmq__agreement_step *s)
{
	int64_t own = s->state->wants.prefetch, value = s->row->prefetch;
	int64_t wanted = relmq__max(s->peers->prefetch, own);
	int64_t was = s->a->round == 0 ? value : (int64_t) atomic_load(&s->q->agreed.prefetch);

	if (value != was || !atomic_load(&s->q->partitioning.consumed) || atomic_load(&s->q->agreed.paused))
		s->state->steady_rounds = 0;
	if (wanted >= value)
		s->state->small_rounds = 0;

	if (wanted > value || (wanted < value && may_fall_to(s, wanted))) {
		value = wanted;
		s->change.prefetch = value;
		s->change.prefetch_was = s->row->prefetch;
	}

	if (value != was && s->peers->count > 0)
		atomic_store(&s->q->agreed.prefetch_changed_ms, relmq__now_ms());
	atomic_store(&s->q->agreed.prefetch, (size_t) value);

	if (value > own)
		RELMQ__EXPLAIN(s, "its prefetch falls from %lld to %lld when %s", (long long) value, (long long) own,
		    wanted > own ? "all consumers want that" : "the queue has no backlog");
}

/* The change back to "pass" is safe: messages join their key's list under any on_retry, so a held key stays in
 * order. */
static void agree_on_held_keys(relmq__agreement_step *s)
{
	bool wanted = s->state->wants.holds_keys || s->peers->holds_keys, value = s->row->holds_keys;

	if (value != atomic_load(&s->q->agreed.holds_keys))
		s->state->steady_rounds = 0;

	bool may_change = wanted || s->a->round == 0 || s->state->steady_rounds >= STEADY_ROUNDS;
	if (wanted != value && may_change) {
		value = wanted;
		s->change.holds_keys = value ? RELMQ__TURN_ON : RELMQ__TURN_OFF;
	}

	atomic_store(&s->q->agreed.holds_keys, value);
	if (value && !s->state->wants.holds_keys)
		RELMQ__EXPLAIN(s, "its on_retry becomes \"pass\" when all consumers want that");
}

/* With "consumers": "all" there is no order to keep, and so no common prefetch. */
void relmq__agree_on_values(relmq__agreement_step *s)
{
	s->state->steady_rounds++;
	if (s->q->settings->consumers != RELMQ__CONSUMERS_ALL && !s->q->without_broker)
		agree_on_prefetch(s);
	agree_on_held_keys(s);
	atomic_store(&s->q->agreed.has_old_peer, s->peers->is_older);
}
