/* consumer/worker/once_per.c - keeps a message from its handler if another message has done its step, or is doing it.
 * inbox/once_per.h has the statements. Also notices where `id_from` or `once_per` does less than it seems to. */
#include "consumer/inbox/once_per.h"

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/admission/admission.h"
#include "consumer/delivery/conflict.h"
#include "consumer/worker/parts.h"
#include "mq/fields.h"
#include "records/message/envelope.h"
#include "spans/context.h"

enum {
	WAIT_MS = 100,      /* between two looks at a step that another message is doing */
	LOOKS_AFTER = 20,   /* picks that are looked up in advance after a duplicate, as those come in bursts */
	COMPARE_IDS_MS = 50 /* between two comparisons of a pick's ids with id_from */
};

/* --- the look --------------------------------------------------------------------------------- */

static bool is_external(const relmq__worker_context *w)
{
	return relmq__handler_is_external(w->transaction.queue->handler);
}

/* Whether the delivery's own earlier run may have left a row. */
static bool may_have_row(const relmq__worker_context *w, const relmq_delivery *d)
{
	if (d->once.must_look || d->may_crash)
		return true;
	return is_external(w) && (d->attempt > 1 || d->history.has_failed);
}

/* A look costs a round trip, and most steps have no row. So it is made only if a claim has met a row, or probably
 * would. A single message in a transaction loses little by a claim that fails. */
static bool should_look(const relmq__worker_context *w)
{
	if (!relmq__once_any_step(w->picked, w->picked_count))
		return false;

	for (size_t i = 0; i < w->picked_count; i++)
		if (may_have_row(w, w->picked[i]))
			return true;

	bool failure_is_cheap = w->picked_count == 1 && !is_external(w);
	return !failure_is_cheap && atomic_load(&w->transaction.queue->step_looks) > 0;
}

static relmq_code look_and_record(relmq__worker_context *w, relmq__error *err)
{
	relmq__work_queue *q = w->transaction.queue;
	const relmq__once_look look = { .db = &w->db,
		.sql = &w->transaction.sql,
		.handler_timeout_ms = q->settings->handler_timeout_ms,
		.keeps_leases = relmq__now_ms() < atomic_load(&w->env->sessions->grace_until_ms) };

	if (atomic_load(&q->step_looks) > 0)
		atomic_fetch_sub(&q->step_looks, 1);

	relmq_code code = relmq__once_look_up(&look, w->picked, w->picked_count, err);
	if (code != RELMQ_OK)
		return code;

	for (size_t i = 0; i < w->picked_count; i++) {
		relmq__repair_judge_step(w->picked[i]);
		relmq__conflict_judge_step(w->picked[i]);
	}
	return relmq__once_record_duplicates(&w->db, &w->transaction.sql, w->picked, w->picked_count, err);
}

/* --- what follows from it --------------------------------------------------------------------- */

static void drop(relmq__worker_context *w, relmq_delivery *d)
{
	relmq__work_queue *q = w->transaction.queue;
	amqp_bytes_t holder = d->once.found.holder;

	RELMQ_FAIL_POINT("consumer.duplicate_recorded");
	LOG_ABOUT(d->msg, d->queue,
	    relmq__repeats_log(&q->once_log,
	        "queue %s: message %s is a duplicate by once_per: %s%s has done the same step", d->queue,
	        relmq_delivery_id(d), holder.len > 0 ? "message " : "an earlier handler",
	        holder.len > 0 ? (const char *) holder.bytes : ""));

	atomic_store(&q->step_looks, LOOKS_AFTER);
	relmq__delivery_move(d, RELMQ__DELIVERY_DUPLICATE);
	(void) relmq__worker_pass_on(w, d);
}

/* Passes on the duplicates. The others move to the front of the pick. Returns their number. */
static size_t drop_duplicates(relmq__worker_context *w)
{
	size_t kept = 0;

	for (size_t i = 0; i < w->picked_count; i++) {
		if (w->picked[i]->once.found.state == RELMQ__STEP_DONE)
			drop(w, w->picked[i]);
		else
			w->picked[kept++] = w->picked[i];
	}

	if (kept < w->picked_count)
		relmq__worker_succeeded(w);
	return kept;
}

/* Prepares the delivery for its claim. False: it cannot run in this pick, at this position. */
static bool may_claim(const relmq__worker_context *w, relmq_delivery *d, size_t position)
{
	relmq__step_state state = d->once.found.state;
	d->once.must_look = state != RELMQ__STEP_UNKNOWN; /* what was found holds for one claim only */

	if (d->state == RELMQ__DELIVERY_REJECT) /* a later turn passes it on */
		return false;
	if (state == RELMQ__STEP_IN_PROGRESS) {
		RELMQ_FAIL_POINT("consumer.step_in_progress");
		d->not_before_ms = relmq__now_ms() + WAIT_MS;
		return false;
	}
	if (state != RELMQ__STEP_UNFINISHED || is_external(w))
		return true;

	/* An earlier external handler's service may have done the step. Only a single message's claim asks that. */
	d->worker.isolated = true;
	d->inbox.claims_first = true;
	return position == 0;
}

size_t relmq__once_admit(relmq__worker_context *w)
{
	relmq__error err;
	int64_t began_ms = relmq__now_ms();
	if (!should_look(w))
		return w->picked_count;

	if (look_and_record(w, &err) != RELMQ_OK) {
		for (size_t i = 0; i < w->picked_count; i++)
			w->picked[i]->once.must_look = true;

		if (w->picked_count > 1)
			relmq__worker_batch_db_failed(w, w->picked, w->picked_count, &err);
		else
			relmq__worker_db_failed(w, w->picked[0], relmq__now_ms() - began_ms, &err);
		return 0;
	}

	size_t left = drop_duplicates(w), passing = left;
	for (size_t i = 0; i < left; i++)
		if (!may_claim(w, w->picked[i], i) && i < passing)
			passing = i;

	bool runs_by_itself = passing > 0 && w->picked[0]->worker.isolated;
	return runs_by_itself ? 1 : passing;
}

/* --- steps that another worker of this process has -------------------------------------------- */

/* A claim waits for the transaction that has its step. A few repeats of one slow message would so hold up all workers.
 * Within the process, the queue's slots let them wait without a claim. A step whose slot is taken by another one goes
 * unnoted, and only the database keeps its messages apart. */
size_t relmq__once_avoid_open_steps(relmq__worker_context *w)
{
	relmq__work_queue *q = w->transaction.queue;
	if (q->once_per.part_count == 0 || is_external(w))
		return w->picked_count;

	for (size_t i = 0; i < w->picked_count; i++) {
		relmq_delivery *d = w->picked[i];
		uint64_t in_slot = 0, hash = d->once.hash;
		if (!relmq__delivery_has_step(d) || w->run.open_step_count == RELMQ__RUN_STEPS_MAX)
			continue;

		bool is_noted =
		    atomic_compare_exchange_strong(&q->open_steps[hash % RELMQ__STEP_SLOTS], &in_slot, hash);
		if (is_noted) {
			w->open_steps[w->run.open_step_count++] = hash;
		} else if (in_slot == hash) {
			d->once.must_look = true;
			d->not_before_ms = relmq__now_ms() + WAIT_MS;
			return i;
		}
	}
	return w->picked_count;
}

void relmq__once_end_run(relmq__worker_context *w)
{
	for (size_t i = 0; i < w->run.open_step_count; i++)
		atomic_store(&w->transaction.queue->open_steps[w->open_steps[i] % RELMQ__STEP_SLOTS], 0);
}

/* --- settings that do less than they seem to -------------------------------------------------- */

/* Whether the message has an id, and another value where `id_from` looks. relmq itself has chosen the id of a saga's
 * message or a repair, and an edit may have changed the value. */
static bool overrules_id_from(const relmq__work_queue *q, relmq_delivery *d)
{
	char why[RELMQ__SOURCE_WHY_SIZE];
	if (d->saga.role != RELMQ__ROLE_NONE || relmq__is_repair(d) || relmq__msg_header(d->msg, RELMQ__EDITED) != NULL)
		return false;

	amqp_bytes_t value = relmq__source_read(&q->identity, d->msg, why);
	return value.len > 0 && !relmq__bytes_equal(value, relmq__delivery_id_bytes(d));
}

static bool names_a_value(const relmq__source *from)
{
	return from->source == RELMQ__SOURCE_HEADER || from->source == RELMQ__SOURCE_PAYLOAD ||
	    from->source == RELMQ__SOURCE_CORRELATION_ID;
}

/* Reading the value may parse the payload, so a busy queue does it only now and then. */
static void notice_unused_id_from(relmq__worker_context *w)
{
	relmq__work_queue *q = w->transaction.queue;
	int64_t at_ms = atomic_load(&q->compare_ids_at_ms), now_ms = relmq__now_ms();
	if (now_ms < at_ms || !atomic_compare_exchange_strong(&q->compare_ids_at_ms, &at_ms, now_ms + COMPARE_IDS_MS))
		return;

	for (size_t i = 0; i < w->picked_count; i++) {
		relmq_delivery *d = w->picked[i];
		if (!overrules_id_from(q, d))
			continue;

		if (atomic_exchange(&q->compare_ids_at_ms, INT64_MAX) == INT64_MAX)
			return;
		relmq__tally_id_from_unused(w->transaction.tally, d);
		LOG_WARN("worker", "queue %s: " RELMQ__ID_FROM_UNUSED, d->queue, relmq_delivery_id(d));
		return;
	}
}

static void notice_saga_message(relmq__worker_context *w)
{
	relmq__work_queue *q = w->transaction.queue;

	for (size_t i = 0; i < w->picked_count; i++) {
		relmq_delivery *d = w->picked[i];
		if (d->saga.role == RELMQ__ROLE_NONE || atomic_exchange(&q->has_met_saga, true))
			continue;

		relmq__tally_once_per_unused(w->transaction.tally, d);
		LOG_WARN("worker", "queue %s: " RELMQ__ONCE_PER_UNUSED, d->queue, relmq_delivery_id(d));
	}
}

size_t relmq__once_notice_unused(relmq__worker_context *w)
{
	const relmq__work_queue *q = w->transaction.queue;

	if (q->once_per.part_count > 0)
		notice_saga_message(w);
	else if (names_a_value(&q->identity))
		notice_unused_id_from(w);
	return w->picked_count;
}
