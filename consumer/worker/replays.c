/* consumer/worker/replays.c - lets a replay run only if it is safe, and notes the messages that may overtake a dead
 * letter. admission/README.md has the rules. */
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "consumer/delivery/conflict.h"
#include "consumer/inbox/hashes.h"
#include "consumer/inbox/inbox.h"
#include "consumer/worker/parts.h"
#include "db/list.h"

enum {
	FACTS_MS = 5000, /* what the inbox remembers changes slowly */
	RETRY_MS = 100   /* the least wait of a delivery after message_failure has failed */
};

/* Whether `d` waits in the worker for the queue of the pick, and has no outcome yet. */
static bool awaits_run(const relmq__worker_context *w, const relmq_delivery *d)
{
	return d->queue_index == w->transaction.queue->index && d->state == RELMQ__DELIVERY_QUEUED;
}

/* --- the keys that have a dead letter ---------------------------------------------------------- */

/* The filter lacks what another process has parked since it was read. That matters only for a key which has come here
 * from that process meanwhile. Any key may have done so if the filter could not be renewed. */
static bool may_lack_key(const relmq__parked_filter *f, int64_t now_us, const relmq_delivery *d)
{
	int64_t read_us = atomic_load(&f->read_us);
	bool is_current = read_us != 0 && now_us - read_us < RELMQ__PARKED_IDS_MS * INT64_C(1000);
	return d->order.hash != 0 && (!is_current || d->order.taken_over_us > read_us);
}

/* One question serves all deliveries that the worker has. */
static relmq_code ask_for_keys(relmq__worker_context *w, int64_t now_us, relmq__error *err)
{
	relmq__work_queue *q = w->transaction.queue;
	relmq__buf hashes = {};
	relmq__idset watched = {};
	relmq_delivery *d;

	TAILQ_FOREACH (d, &w->queue.all, link) {
		if (!awaits_run(w, d))
			continue;
		relmq__hashes_set_keys(d);
		if (may_lack_key(&q->parked, now_us, d))
			relmq__list_number(&hashes, d->order.hash);
	}

	relmq_code code = relmq__idset_init(&watched, 0) ? RELMQ_OK : relmq__fail_nomem(err);
	if (code == RELMQ_OK && (hashes.len > 0 || hashes.failed))
		code = relmq__overtaking_find_watched(&w->db, q->consumer, &hashes, &watched, err);

	TAILQ_FOREACH (d, &w->queue.all, link) {
		if (code != RELMQ_OK || !awaits_run(w, d))
			continue;
		d->order.taken_over_us = 0;
		if (watched.count > 0 && relmq__idset_has(&watched, d->order.hash))
			relmq__parked_filter_add_key(&q->parked, d->order.hash);
	}

	relmq__idset_free(&watched);
	relmq__buf_free(&hashes);
	return code;
}

size_t relmq__replays_learn_keys(relmq__worker_context *w)
{
	relmq__work_queue *q = w->transaction.queue;
	bool has_key = false;
	for (size_t i = 0; i < w->picked_count; i++)
		has_key = has_key || w->picked[i]->order.hash != 0;
	if (!has_key)
		return w->picked_count;

	int64_t began_us = relmq__now_us();
	(void) relmq__recorded_renew_filter(&w->outcomes.recorder, q);

	bool lacks_key = false;
	for (size_t i = 0; i < w->picked_count; i++)
		lacks_key = lacks_key || may_lack_key(&q->parked, began_us, w->picked[i]);

	relmq__error err;
	if (!lacks_key || ask_for_keys(w, began_us, &err) == RELMQ_OK)
		return w->picked_count;

	/* A message that ran now could overtake a dead letter unnoted. Messages without a key go on meanwhile. */
	int64_t took_ms = relmq__now_ms() - began_us / 1000;
	relmq_delivery *d;
	TAILQ_FOREACH (d, &w->queue.all, link)
		if (awaits_run(w, d) && d->order.hash != 0)
			relmq__worker_queue_back_off(&w->queue, d, relmq__now_ms() + RETRY_MS, took_ms);
	relmq__worker_recover(w, &err);
	return 0;
}

bool relmq__replays_concern(const relmq__work_queue *q, const relmq_delivery *d)
{
	return d->order.is_replay || (d->order.hash != 0 && relmq__parked_filter_has_key(&q->parked, d->order.hash));
}

/* Adds the keys of the pick that have a watched dead letter or a replay. A filter also matches keys that have none. */
static relmq_code find_watched_keys(relmq__worker_context *w, relmq__idset *keys, relmq__error *err)
{
	relmq__work_queue *q = w->transaction.queue;
	relmq__buf doubtful = {};
	bool has_room = relmq__idset_init(keys, 0);

	for (size_t i = 0; i < w->picked_count && has_room; i++) {
		const relmq_delivery *d = w->picked[i];
		if (d->order.is_replay && d->order.hash != 0)
			has_room = relmq__idset_add(keys, d->order.hash);
		else if (!d->order.is_replay && relmq__replays_concern(q, d))
			relmq__list_number(&doubtful, d->order.hash);
	}

	relmq_code code = has_room && !doubtful.failed ? RELMQ_OK : relmq__fail_nomem(err);
	if (code == RELMQ_OK && doubtful.len > 0)
		code = relmq__overtaking_find_watched(&w->db, q->consumer, &doubtful, keys, err);
	relmq__buf_free(&doubtful);
	return code;
}

/* --- the facts --------------------------------------------------------------------------------- */

static relmq__dead_letter letter_of(const relmq_delivery *d)
{
	relmq__parked parked;
	relmq__parked_read(d->msg, d->queue, &parked);

	relmq__dead_letter letter = relmq__risk_letter(&parked, d->order.hash);
	letter.id = relmq__delivery_id_bytes(d);
	return letter;
}

static void list_id(relmq__buf *ids, const relmq_delivery *d)
{
	amqp_bytes_t id = relmq__delivery_id_bytes(d);
	relmq__list_bytes(ids, id.bytes, id.len);
}

static relmq_code read_inbox_facts(relmq__worker_context *w, relmq__error *err)
{
	const relmq__work_queue *q = w->transaction.queue;
	if (w->replays.queue == q && relmq__now_ms() < w->replays.until_ms)
		return RELMQ_OK;

	relmq_code code = relmq__risk_read_inbox(&w->replays.facts, &w->db, w->env->settings, q->settings->queue, err);
	w->replays.queue = code == RELMQ_OK ? q : NULL;
	w->replays.until_ms = relmq__now_ms() + RELMQ_FAIL_NUMBER("replay.facts_ms", FACTS_MS);
	return code;
}

/* Reads what is needed for the replays and the watched keys of the pick. */
static relmq_code read_facts(relmq__worker_context *w, const relmq__idset *keys, relmq__error *err)
{
	relmq__buf ids = {}, hashes = {};
	for (size_t i = 0; i < w->picked_count; i++) {
		if (w->picked[i]->order.is_replay)
			list_id(&ids, w->picked[i]);
		if (relmq__idset_has(keys, w->picked[i]->order.hash))
			relmq__list_number(&hashes, w->picked[i]->order.hash);
	}

	relmq_code code = ids.len > 0 ? read_inbox_facts(w, err) : RELMQ_OK;
	if (code == RELMQ_OK)
		code = relmq__overtaking_read_some(
		    &w->replays.facts.order, &w->db, w->transaction.queue->consumer, &ids, &hashes, err);

	relmq__buf_free(&ids);
	relmq__buf_free(&hashes);
	return code;
}

/* --- replays that nobody has watched ----------------------------------------------------------- */

static bool is_unwatched(const relmq__worker_context *w, const relmq_delivery *d)
{
	if (!d->order.is_replay || d->order.is_searched_for)
		return false;

	const relmq__dead_letter letter = letter_of(d);
	return relmq__overtaking_of(&w->replays.facts.order, &letter).needs_search;
}

/* A search of the inbox costs much, so it also serves the worker's other replays. A caller leaves those out: an earlier
 * message of their key may be in a call, and so not in the inbox yet. */
static bool shares_search(const relmq__worker_context *w, const relmq_delivery *d)
{
	if (!awaits_run(w, d) || !d->order.is_replay || d->order.is_searched_for ||
	    relmq__delivery_id_bytes(d).len == 0)
		return false;
	if (!w->self->is_caller)
		return true;

	for (size_t i = 0; i < w->picked_count; i++)
		if (w->picked[i] == d)
			return true;
	return false;
}

/* Reads the rows of the replays that share the search, and searches as far back as they need. */
static relmq_code search_inbox(relmq__worker_context *w, relmq__error *err)
{
	relmq__overtaking_facts *facts = &w->replays.facts.order;
	const char *consumer = w->transaction.queue->consumer;
	relmq__buf ids = {};
	relmq_delivery *d;

	TAILQ_FOREACH (d, &w->queue.all, link) {
		if (shares_search(w, d)) {
			relmq__hashes_set_keys(d);
			list_id(&ids, d);
		}
	}
	relmq_code code = relmq__overtaking_read_some(facts, &w->db, consumer, &ids, &(relmq__buf){}, err);
	relmq__buf_free(&ids);
	if (code != RELMQ_OK)
		return code;

	int64_t after_us = INT64_MAX;
	TAILQ_FOREACH (d, &w->queue.all, link) {
		if (!shares_search(w, d))
			continue;

		const relmq__dead_letter letter = letter_of(d);
		const relmq__overtaking order = relmq__overtaking_of(facts, &letter);
		if (order.needs_search)
			after_us = relmq__min(after_us, order.parked_us);
	}
	return after_us < INT64_MAX ? relmq__overtaking_search_inbox(facts, &w->db, consumer, after_us, err) : RELMQ_OK;
}

/* Judges the order of the replays that nobody has watched. From then on, one that is in order is watched like any other
 * dead letter. Any other keeps its verdict until its turn, and that verdict cannot improve. */
static relmq_code begin_watching(relmq__worker_context *w, relmq__error *err)
{
	relmq__work_queue *q = w->transaction.queue;
	relmq__buf rows = {};
	relmq_delivery *d;

	relmq_code code = search_inbox(w, err);
	if (code != RELMQ_OK)
		return code;

	TAILQ_FOREACH (d, &w->queue.all, link) {
		if (!shares_search(w, d))
			continue;

		const relmq__dead_letter letter = letter_of(d);
		const relmq__overtaking order = relmq__overtaking_of(&w->replays.facts.order, &letter);
		if (!order.is_unwatched)
			continue;

		relmq__overtaking_add_unwatched(
		    &rows, q->consumer, d->queue, relmq__delivery_key_bytes(d), &letter, &order);
		d->order.is_searched_for = order.verdict != RELMQ__IN_ORDER;
		d->order.verdict = order.verdict;
	}

	if (rows.len > 0 || rows.failed)
		code = relmq__overtaking_write_unwatched(&w->db, &rows, err);
	relmq__buf_free(&rows);

	TAILQ_FOREACH (d, &w->queue.all, link)
		if (shares_search(w, d) && d->order.hash != 0)
			relmq__parked_filter_add_key(&q->parked, d->order.hash);
	return code;
}

/* --- admitting --------------------------------------------------------------------------------- */

/* Rejects a replay with a risk that its flags do not overrule. One whose id is done goes on, to end as a duplicate or a
 * conflict. But a conflict gets a new id and place, so its order is judged here. */
static relmq_code judge_replay(relmq__worker_context *w, relmq_delivery *d, const relmq__dead_letter *letter,
    const relmq__overtaking *order, relmq__error *err)
{
	relmq__replay_flags flags = relmq__replay_flags_of(d->msg);
	relmq__risk risk = relmq__risk_of(&w->replays.facts, letter, order, flags);
	bool is_late = order->was_overtaken && !flags.out_of_order;
	if (risk == RELMQ__RISK_NONE && !is_late)
		return RELMQ_OK;

	relmq__inbox_state state;
	relmq_code code = relmq__inbox_known(&w->db, &w->transaction.sql, &d, 1, &state, err);
	if (code != RELMQ_OK)
		return code;

	if (state == RELMQ__INBOX_DONE && !(is_late && relmq__conflict_reuses_id(d)))
		return RELMQ_OK;
	if (is_late)
		risk = RELMQ__RISK_OVERTAKEN;

	/* Later messages have passed it already, so on_park must not make the next ones wait. */
	if (order->verdict != RELMQ__IN_ORDER || is_late)
		d->deferral.is_refused = true;

	relmq_delivery_reason(d, "its replay is refused: %s; `relmq parked replay %s` runs it", relmq__risk_text(risk),
	    relmq__risk_flag(risk));
	relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	return RELMQ_OK;
}

/* For the first delivery of its key in the pick. A crash after any of these statements is harmless: the message has not
 * run, and comes here again. */
static relmq_code admit(relmq__worker_context *w, relmq_delivery *d, relmq__error *err)
{
	const relmq__overtaking_facts *facts = &w->replays.facts.order;
	relmq_code code = RELMQ_OK;

	size_t count;
	const relmq__follower *followers = relmq__overtaking_followers(facts, d->order.hash, &count);
	for (size_t i = 0; i < count && code == RELMQ_OK; i++)
		code = relmq__overtaking_settle_follower(&w->db, d->consumer, &followers[i], err);

	relmq__overtaking order = {};
	if (code == RELMQ_OK && d->order.is_replay) {
		const relmq__dead_letter letter = letter_of(d);
		order = relmq__overtaking_of(facts, &letter);
		if (d->order.is_searched_for)
			order.verdict = d->order.verdict;
		code = judge_replay(w, d, &letter, &order, err);
	}
	if (code != RELMQ_OK || d->state != RELMQ__DELIVERY_QUEUED || d->order.hash == 0)
		return code;

	code = relmq__overtaking_follow(
	    &w->db, d->consumer, d->order.hash, relmq__delivery_id_bytes(d), order.parked_us, err);
	RELMQ_FAIL_POINT("consumer.followed");
	return code;
}

/* Sets *passing to the number of deliveries that may run. A later turn passes on a replay that is rejected. */
static relmq_code admit_pick(relmq__worker_context *w, relmq__idset *keys, size_t *passing, relmq__error *err)
{
	relmq_code code = read_facts(w, keys, err);

	for (size_t i = 0; i < w->picked_count && code == RELMQ_OK; i++) {
		if (!is_unwatched(w, w->picked[i]))
			continue;

		code = begin_watching(w, err);
		if (code == RELMQ_OK)
			code = read_facts(w, keys, err);
		break;
	}

	relmq__idset admitted = {};
	if (code == RELMQ_OK && !relmq__idset_init(&admitted, keys->count))
		code = relmq__fail_nomem(err);

	for (*passing = 0; code == RELMQ_OK && *passing < w->picked_count; ++*passing) {
		relmq_delivery *d = w->picked[*passing];
		if (relmq__idset_has(&admitted, d->order.hash))
			break;

		bool is_watched = relmq__idset_has(keys, d->order.hash);
		if (is_watched || d->order.is_replay)
			code = admit(w, d, err);
		if (d->state != RELMQ__DELIVERY_QUEUED)
			break;
		if (is_watched && !relmq__idset_add(&admitted, d->order.hash))
			code = relmq__fail_nomem(err);
	}

	relmq__idset_free(&admitted);
	return code;
}

size_t relmq__replays_admit(relmq__worker_context *w)
{
	/* The question for its list waits for the opening only if the delivery was no concern a moment ago. */
	bool is_concerned = false;
	bool has_replay = false;
	for (size_t i = 0; i < w->picked_count && !w->transaction.opening.checks_list; i++) {
		is_concerned = is_concerned || relmq__replays_concern(w->transaction.queue, w->picked[i]);
		has_replay = has_replay || w->picked[i]->order.is_replay;
	}
	if (!is_concerned)
		return w->picked_count;

	relmq__error err;
	relmq__idset keys = {};
	size_t passing = w->picked_count;
	int64_t began_ms = relmq__now_ms();

	relmq_code code = find_watched_keys(w, &keys, &err);
	if (code == RELMQ_OK && (has_replay || keys.count > 0))
		code = admit_pick(w, &keys, &passing, &err);
	relmq__idset_free(&keys);
	if (code == RELMQ_OK)
		return passing;

	/* The failure is not the message's, so it costs no attempt. Other keys go on meanwhile. */
	for (size_t i = 0; i < w->picked_count; i++)
		if (relmq__replays_concern(w->transaction.queue, w->picked[i]))
			relmq__worker_queue_back_off(
			    &w->queue, w->picked[i], relmq__now_ms() + RETRY_MS, relmq__now_ms() - began_ms);
	relmq__worker_recover(w, &err);
	return 0;
}
