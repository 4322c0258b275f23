/* consumer/handlers/saga/coordinator.c - locks, applies and writes the sagas of a batch, in the worker's
 * transaction. */
#include "consumer/handlers/saga/coordinator.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/handlers/factory.h"
#include "consumer/handlers/saga/parts.h"
#include "records/queues/queue_row.h"
#include "settings/settings.h"
#include "spans/context.h"

enum { GROUP_BYTES = 256 << 10 }; /* bounds the payloads of the messages in one group */

typedef struct coordinator {
	relmq__handler base;
	const relmq__saga_settings *kind;
} coordinator;

/* The messages whose sagas are locked by one statement, and written by one multi-query. */
typedef struct group {
	relmq__saga_input *inputs;
	size_t count;
	relmq__saga_store store;
	relmq__queue_rows queues; /* read at the group's first time-out */
} group;

static int by_primary_key(const void *a, const void *b)
{
	const relmq__saga *x = a, *y = b;
	int order = strcmp(x->id, y->id);
	return order != 0 ? order : strcmp(x->name, y->name);
}

static relmq_verdict read_group(const coordinator *c, group *g, relmq_delivery **ds, size_t n)
{
	for (size_t bytes = 0; g->count < n && bytes < GROUP_BYTES; bytes += ds[g->count++]->msg->body.len) {
		const char *wrong = relmq__saga_read(&g->inputs[g->count], c->kind, ds[g->count]);
		if (wrong != NULL) {
			relmq_delivery_reason(ds[g->count], "%s", wrong);
			return RELMQ_REJECT;
		}
	}
	return RELMQ_DONE;
}

/* Lists each saga of the group once, sorted, so that two workers lock their common sagas in the same order. */
static void list_sagas(group *g)
{
	relmq__saga *sagas = g->store.sagas;

	for (size_t i = 0; i < g->count; i++) {
		sagas[i].id = g->inputs[i].id;
		sagas[i].name = g->inputs[i].name;
	}

	qsort(sagas, g->count, sizeof(*sagas), by_primary_key);
	for (size_t i = 0; i < g->count; i++)
		if (i == 0 || by_primary_key(&sagas[g->store.count - 1], &sagas[i]) != 0)
			sagas[g->store.count++] = sagas[i];
}

static relmq__saga *saga_with(const group *g, const relmq__saga_input *in)
{
	const relmq__saga like = { .id = in->id, .name = in->name };
	relmq__saga *s = bsearch(&like, g->store.sagas, g->store.count, sizeof(like), by_primary_key);
	s->input = *in;
	return s;
}

/* Whether `done` comes for a step that was skipped without its participant, so that nothing has stopped its command. */
static bool is_effect_after_skip(const relmq__saga *s)
{
	if (s->input.event != RELMQ__SAGA_ON_DONE)
		return false;
	const json_t *step = relmq__saga_step_in(s->progress, relmq__saga_find(s, s->input.step));
	return relmq__saga_flag(step, "unconfirmed") && !relmq__saga_flag(step, "done");
}

/* Applies the input. Encodes the step's span first, as the transition forgets the step's start; keeps it if the step
 * ended. */
static bool apply_traced(relmq__saga *s, relmq__buf *span)
{
	relmq__saga_state state = s->state;
	int at = s->at;

	relmq__buf_reset(span);
	relmq__saga_step_span_encode(s, span);

	bool awaited = relmq__saga_apply(s);
	if (s->state == state && s->at == at)
		relmq__buf_reset(span);
	return awaited;
}

/* Parks an answer for an unknown saga or step: it may tell of an effect that nothing will undo, so an operator must see
 * it. */
static relmq_verdict apply(const coordinator *c, relmq__saga *s, relmq_delivery *d)
{
	relmq__saga_event event = s->input.event;

	if (relmq__saga_is_answer(event) && s->state == RELMQ__SAGA_NEW) {
		relmq_delivery_reason(
		    d, "saga %s %s is unknown: its retention is over, or it began in another database", s->name, s->id);
		return RELMQ_REJECT;
	}
	if (relmq__saga_is_answer(event) && relmq__saga_find(s, s->input.step) == RELMQ__SAGA_AT_NONE) {
		relmq_delivery_reason(
		    d, "saga %s %s has no step \"%s\": an answer must repeat saga-step", s->name, s->id, s->input.step);
		return RELMQ_REJECT;
	}
	if (is_effect_after_skip(s)) {
		relmq_delivery_reason(d,
		    "saga %s %s: step %s took effect although its undo was skipped: undo the step by hand, then drop this"
		    " message",
		    s->name, s->id, s->input.step);
		return RELMQ_REJECT;
	}

	if (event == RELMQ__SAGA_ON_START && s->state == RELMQ__SAGA_NEW)
		relmq__saga_begin(s, c->kind, d);
	if (event == RELMQ__SAGA_ON_START && s->input.reason[0] != '\0' && !s->failed) {
		relmq_delivery_reason(d, "%s", s->input.reason);
		return RELMQ_REJECT;
	}

	bool was_done = s->state == RELMQ__SAGA_DONE;
	bool awaited = apply_traced(s, &d->traced.step);

	relmq__context_log(d->msg, d->queue);
	if (awaited && (was_done || s->state == RELMQ__SAGA_STUCK)) {
		const char *why = relmq__saga_text(s->progress, was_done ? "cause" : "stuck");
		int shown = (int) strcspn(why, ":"); /* a participant's reason follows, and may quote a payload */
		LOG_WARN("saga", "%s %s %s: %.*s; see relmq saga show", s->name, s->id,
		    was_done ? "was DONE, and is undone" : "is STUCK", shown, why);
	}
	if (!awaited && !relmq__saga_is_timeout(event))
		LOG_INFO("saga", "%s %s is %s and does not await message %s (%s): ignored", s->name, s->id,
		    relmq__saga_state_name(s->state), s->input.message_id, relmq__saga_event_name(event));
	relmq__context_log(NULL, NULL);

	return RELMQ_DONE;
}

static relmq_verdict failed(relmq_delivery *d, const relmq__error *err)
{
	relmq_delivery_reason(d, "%s", err->text);
	return err->code == RELMQ_ETOOBIG ? RELMQ_REJECT : RELMQ_RETRY;
}

/* A participant cannot answer while its queue is paused by hand, so a time-out does not count if the wait has met a
 * pause. Otherwise a pause would undo every saga that reaches the step. */
static relmq_code note_pause(group *g, relmq__saga *s, relmq__error *err)
{
	if (!relmq__saga_is_timeout(s->input.event) || strcmp(s->input.message_id, s->timeout_id) != 0)
		return RELMQ_OK;

	relmq_code code = RELMQ_OK;
	if (g->queues.all == NULL)
		code = relmq__queue_rows_read(g->store.db, &g->queues, err);

	const relmq__queue_row *row = relmq__queue_rows_find(&g->queues, relmq__saga_needed_queue(s));
	if (row != NULL)
		s->input.was_paused = row->pause.since_us != 0 || row->pause.resumed_us > relmq__saga_waits_since_us(s);
	return code;
}

/* The transitions run in the order of the messages, and several of one saga work on the same record in memory. */
static relmq_verdict run_group(const coordinator *c, group *g, relmq_delivery **ds)
{
	relmq__error err = {};
	list_sagas(g);

	if (relmq__saga_store_lock(&g->store, &err) != RELMQ_OK)
		return failed(ds[0], &err);
	RELMQ_FAIL_POINT("saga.locked");

	for (size_t i = 0; i < g->count; i++) {
		relmq__saga *s = saga_with(g, &g->inputs[i]);
		relmq_code code = note_pause(g, s, &err);
		if (code != RELMQ_OK)
			return failed(ds[0], &err);

		if (apply(c, s, ds[i]) != RELMQ_DONE)
			return RELMQ_REJECT;
		relmq__saga_store_take(&g->store, s);
	}

	if (relmq__saga_store_write(&g->store, &err) != RELMQ_OK)
		return failed(ds[0], &err);
	return RELMQ_DONE;
}

static relmq_verdict run_batch(relmq__handler *base, relmq_delivery **ds, size_t n, size_t *ran, relmq__db *db,
    relmq__buf *scratch, int64_t until_ms)
{
	const coordinator *c = (const coordinator *) base;
	group g = { .inputs = calloc(n, sizeof(*g.inputs)),
		.store = { .db = db, .sagas = calloc(n, sizeof(*g.store.sagas)) } };
	relmq_verdict verdict = RELMQ_RETRY;
	(void) scratch;
	(void) until_ms;

	if (g.inputs == NULL || g.store.sagas == NULL)
		relmq_delivery_reason(ds[0], "out of memory");
	else
		verdict = read_group(c, &g, ds, n);
	if (verdict == RELMQ_DONE)
		verdict = run_group(c, &g, ds);

	*ran = g.count;
	relmq__saga_store_free(&g.store);
	relmq__queue_rows_free(&g.queues);
	free(g.store.sagas);
	free(g.inputs);
	return verdict;
}

static relmq_verdict run(relmq__handler *base, relmq_delivery *d, relmq__db *db, relmq__buf *scratch)
{
	size_t ran;
	return run_batch(base, &d, 1, &ran, db, scratch, 0);
}

static void close_coordinator(relmq__handler *base)
{
	free(base);
}

relmq_code relmq__handler_saga_open(relmq__handler **out, const relmq__saga_settings *kind, relmq__error *err)
{
	static const relmq__handler_ops ops = { .run = run, .run_batch = run_batch, .close = close_coordinator };

	coordinator *c = malloc(sizeof(*c));
	if (c == NULL)
		return relmq__fail_nomem(err);

	*c = (coordinator){ .base = { .ops = &ops }, .kind = kind };
	*out = &c->base;
	return RELMQ_OK;
}

static relmq_code open_saga(
    relmq__handler **out, const relmq__settings *s, const relmq__consumer_queue *q, relmq__error *err)
{
	return relmq__handler_saga_open(out, relmq__settings_saga(s, q->queue), err);
}

const relmq__handler_factory relmq__saga_factory = { .open = open_saga };
