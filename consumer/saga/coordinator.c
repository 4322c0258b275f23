/* consumer/saga/coordinator.c - locks, applies and writes the sagas of a batch, in the worker's transaction. */
#include "consumer/saga/coordinator.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/saga/apply.h"
#include "consumer/saga/input.h"
#include "consumer/saga/store.h"

enum { GROUP_MAX = 100, GROUP_BYTES = 256 << 10 }; /* messages, and their payloads, that share statements */

typedef struct coordinator {
	relmq__handler base;
	const relmq__saga_settings *kind;
} coordinator;

static bool is_in(const relmq__saga_store *store, const relmq__saga *s)
{
	for (const relmq__saga *other = store->sagas; other < store->sagas + store->count; other++)
		if (strcmp(other->id, s->id) == 0 && strcmp(other->name, s->name) == 0)
			return true;
	return false;
}

/* Stops before the second message of one saga, which must see what the first has written. */
static relmq_verdict read_group(const coordinator *c, relmq__saga_store *store, relmq_delivery **ds, size_t n)
{
	for (size_t i = 0, bytes = 0; i < n && bytes < GROUP_BYTES; i++) {
		const char *wrong = relmq__saga_read(&store->sagas[i], c->kind, ds[i]);
		if (wrong != NULL) {
			relmq_delivery_reason(ds[i], "%s", wrong);
			return RELMQ_REJECT;
		}
		if (is_in(store, &store->sagas[i]))
			break;
		store->count++;
		bytes += ds[i]->msg->body.len;
	}
	return RELMQ_DONE;
}

/* No participant has stopped the command of a step whose skip was not confirmed. */
static bool is_effect_after_skip(const relmq__saga *s)
{
	if (s->input.event != RELMQ__SAGA_ON_DONE)
		return false;
	const json_t *step = relmq__saga_step_in(s->progress, relmq__saga_find(s, s->input.step));
	return relmq__saga_flag(step, "unconfirmed") && !relmq__saga_flag(step, "done");
}

/* An answer without a saga or step may tell of an effect that nothing will undo, so an operator must see it. */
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
	bool awaited = relmq__saga_apply(s);
	if (event == RELMQ__SAGA_ON_START && s->input.reason[0] != '\0')
		LOG_WARN("saga", "%s %s: %s", s->name, s->id, s->input.reason);
	if (awaited && s->state == RELMQ__SAGA_STUCK)
		LOG_WARN("saga", "%s %s is STUCK: %s; see relmq saga show", s->name, s->id,
		    relmq__saga_text(s->progress, "stuck"));
	if (!awaited && !relmq__saga_is_timeout(event))
		LOG_INFO("saga", "%s %s is %s and does not await message %s (%s): ignored", s->name, s->id,
		    relmq__saga_state_name(s->state), s->input.message_id, relmq__saga_event_name(event));
	return RELMQ_DONE;
}

static relmq_verdict failed(relmq_delivery *d, const relmq_error *err)
{
	relmq_delivery_reason(d, "%s", err->text);
	return err->code == RELMQ_ETOOBIG ? RELMQ_REJECT : RELMQ_RETRY;
}

static relmq_verdict run_group(const coordinator *c, relmq__saga_store *store, relmq_delivery **ds)
{
	relmq_error err = RELMQ_ERROR_INIT;
	if (relmq__saga_store_lock(store, &err) != RELMQ_OK)
		return failed(ds[0], &err);
	RELMQ_FAIL_POINT("saga.locked");
	for (size_t i = 0; i < store->count; i++)
		if (apply(c, &store->sagas[i], ds[i]) != RELMQ_DONE)
			return RELMQ_REJECT;
	return relmq__saga_store_write(store, &err) == RELMQ_OK ? RELMQ_DONE : failed(ds[0], &err);
}

static relmq_verdict run_batch(relmq__handler *base, relmq_delivery **ds, size_t n, size_t *ran, relmq__db *db,
    relmq__buf *scratch, int64_t until_ms)
{
	const coordinator *c = (const coordinator *) base;
	size_t most = n < GROUP_MAX ? n : GROUP_MAX;
	relmq__saga *sagas = calloc(most, sizeof(*sagas));
	relmq__saga_store store = { .db = db, .sagas = sagas };
	(void) scratch;
	(void) until_ms;
	if (sagas == NULL) {
		relmq_delivery_reason(ds[0], "out of memory");
		return RELMQ_RETRY;
	}
	relmq_verdict verdict = read_group(c, &store, ds, most);
	if (verdict == RELMQ_DONE)
		verdict = run_group(c, &store, ds);
	*ran = store.count;
	relmq__saga_store_free(&store);
	free(sagas);
	return verdict;
}

static relmq_verdict run(relmq__handler *base, relmq_delivery *d, relmq__db *db, relmq__buf *scratch)
{
	size_t ran;
	return run_batch(base, &d, 1, &ran, db, scratch, 0);
}

static relmq_code check(relmq__handler *base, relmq__db *db, relmq_error *err)
{
	(void) base;
	return relmq__saga_store_check(db, err);
}

static void close_coordinator(relmq__handler *base)
{
	free(base);
}

relmq_code relmq__handler_saga_open(relmq__handler **out, const relmq__saga_settings *kind, relmq_error *err)
{
	static const relmq__handler_ops ops = {
		.run = run, .run_batch = run_batch, .check = check, .close = close_coordinator
	};
	coordinator *c = malloc(sizeof(*c));
	if (c == NULL)
		return relmq__fail_nomem(err);
	*c = (coordinator){ .base = { .ops = &ops }, .kind = kind };
	*out = &c->base;
	return RELMQ_OK;
}
