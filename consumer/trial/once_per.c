/* consumer/trial/once_per.c - says what the queue's once_per would do with a message. Writes nothing. */
#include "consumer/inbox/once_per.h"

#include "consumer/admission/admission.h"
#include "consumer/delivery/conflict.h"
#include "consumer/trial/parts.h"

static bool is_external(const relmq__trial *t)
{
	return relmq__handler_kind_is_external(t->queue.settings->handler.kind);
}

static relmq_code look_up(relmq__trial *t, relmq_delivery *d, relmq__error *err)
{
	relmq__db db;
	relmq__buf sql = { 0 };
	const relmq__once_look look = { .db = &db,
		.sql = &sql,
		.handler_timeout_ms = t->queue.settings->handler_timeout_ms,
		.keeps_leases = true };

	relmq_code code = relmq__db_open_any(&db, &t->settings->mysql, RELMQ__TRIAL_LOCK_WAIT_S, true, err);
	if (code == RELMQ_OK)
		code = relmq__once_check(&db, err);
	if (code == RELMQ_OK)
		code = relmq__once_look_up(&look, &d, 1, err);
	if (code == RELMQ_OK && is_external(t))
		code = relmq__once_preview_claim(&db, &sql, d, err);

	relmq__db_close(&db);
	relmq__buf_free(&sql);
	return code;
}

static void say_duplicate(const relmq_delivery *d)
{
	const relmq__found_step *found = &d->once.found;

	if (found->holder.len == 0)
		relmq__trial_say("outcome: duplicate: message_step has this step, so no handler would run");
	else
		relmq__trial_say("outcome: duplicate: message %s has done this step%s, so no handler would run",
		    (const char *) found->holder.bytes,
		    relmq__delivery_has_other_payload(d) ? ", with another payload" : "");
}

/* A trial stores nothing. So the replay of a message repeats the trial's key only if that message keeps its key. */
static bool may_get_other_key(const relmq_delivery *d)
{
	bool was_claimed = d->inbox.epoch > 1;
	return was_claimed && !d->once.keeps_key;
}

static void choose_key(const relmq__trial *t, relmq_delivery *d)
{
	(void) relmq__once_choose_key(d);

	if (may_get_other_key(d))
		relmq__trial_say(
		    "note: a replay of this message may get another idempotency key; replay it to call the service");
	else if (t->may_act)
		relmq__trial_say("note: --call records no step, so a later message for this step runs too");
}

relmq_code relmq__trial_say_step(relmq__trial *t, relmq_delivery *d, relmq__error *err)
{
	relmq__trial_say("once_per: entity %.*s, step %.*s", (int) d->once.entity.len,
	    (const char *) d->once.entity.bytes, (int) d->once.step.len, (const char *) d->once.step.bytes);

	/* A request can be shown without the database, but --call must not repeat an effect. */
	relmq_code code = look_up(t, d, err);
	if (code != RELMQ_OK && !t->may_act) {
		relmq__trial_say("note: it is not known whether the step is done: %s", err->text);
		return RELMQ_OK;
	}
	if (code != RELMQ_OK)
		return code;

	relmq__repair_judge_step(d);
	relmq__conflict_judge_step(d);
	if (d->once.found.state == RELMQ__STEP_DONE)
		say_duplicate(d);
	else if (d->once.found.state == RELMQ__STEP_IN_PROGRESS)
		relmq__trial_say("note: a handler has another message for this step, so a consumer would wait for it");
	else if (is_external(t) && d->state != RELMQ__DELIVERY_REJECT)
		choose_key(t, d);
	return RELMQ_OK;
}

bool relmq__trial_may_repeat_step(const relmq_delivery *d)
{
	return d->once.found.state == RELMQ__STEP_IN_PROGRESS || may_get_other_key(d);
}
