/* admin/trace/actions/actions.c - what all actions share: the record, the subject's lock, the selection, the
 * outcome. */
#include "admin/trace/actions/actions.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/trace/actions/targets.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"

enum { LOCK_WAIT_S = 5, TURN_MS = 60000 /* the longest wait for another action on the same queue, outbox or saga */ };

struct relmq__action_run {
	relmq__catalog *catalog;
	relmq__db db;
	relmq__record record;
	relmq__buf what;
};

typedef struct target {
	const char *subject;
	relmq__choose_fn *choose;
	relmq__act_fn *act;
} target;

static target target_of(const relmq__action *a)
{
	if (a->kind <= RELMQ__ACT_DROP)
		return (target){ a->queue != NULL ? a->queue : "", relmq__catalog_choose, relmq__catalog_act };
	if (relmq__action_is_on_waiting(a->kind))
		return (target){ a->queue != NULL ? a->queue : "", relmq__choose_waiting, relmq__act_on_waiting };
	if (relmq__action_is_on_queue(a->kind))
		return (target){ a->queue != NULL ? a->queue : "", relmq__choose_queue, relmq__act_on_queue };
	if (a->kind <= RELMQ__ACT_SKIP)
		return (target){ "", relmq__choose_rows, relmq__act_on_rows };
	return (target){ a->saga != NULL ? a->saga : "", relmq__choose_saga, relmq__act_on_saga };
}

/* Finds the action's messages and gives them to `selection`, which the caller frees also after a failure. */
static relmq_code choose(relmq__catalog *c, relmq__db *db, const relmq__action *a, relmq__preview *preview,
    relmq__selection *selection, relmq__error *err)
{
	target t = target_of(a);
	relmq_code code = relmq__selection_open(selection, db, t.subject, preview, a->seal, err);
	if (code == RELMQ_OK)
		code = t.choose(c, db, a, selection, err);
	return code == RELMQ_OK ? relmq__selection_close(selection, err) : code;
}

relmq_code relmq__action_preview(
    relmq__catalog *c, relmq__db *db, const relmq__action *a, relmq__preview *out, relmq__error *err)
{
	relmq__selection selection;
	relmq_code code = choose(c, db, a, out, &selection, err);
	relmq__selection_free(&selection);
	return code;
}

static void add_name(relmq__buf *out, const char *label, const char *name)
{
	if (name != NULL)
		relmq__buf_addf(out, ", %s \"%s\"", label, name);
}

static const char *noun_of(relmq__action_kind kind)
{
	if (kind <= RELMQ__ACT_DROP)
		return "parked messages";
	return relmq__action_is_on_waiting(kind) ? "waiting messages" : "rows";
}

static void describe(relmq__buf *out, const relmq__action *a)
{
	if (relmq__action_is_on_queue(a->kind))
		relmq__buf_adds(out, "all consumers of the queue");
	else if (a->kind > RELMQ__ACT_SKIP)
		relmq__buf_addf(out, "saga %s", a->saga_id != NULL ? a->saga_id : "");
	else
		relmq__buf_addf(out, "%s %s", a->item_count > 0 ? "chosen" : "all", noun_of(a->kind));

	relmq__selection_describe(out, a);
	add_name(out, "to exchange", a->to_exchange);
	add_name(out, "to routing key", a->to_routing_key);
	if (a->rate > 0)
		relmq__buf_addf(out, ", %lld a second", (long long) a->rate);
	relmq__buf_adds(out, a->forced ? ", forced" : "");
}

static void free_run(relmq__action_run *run)
{
	relmq__db_close(&run->db);
	relmq__buf_free(&run->what);
	free(run);
}

relmq_code relmq__action_begin(relmq__catalog *c, const relmq__settings *s, const relmq__action *a, uint64_t *id,
    relmq__action_run **out, relmq__error *err)
{
	relmq__action_run *run = calloc(1, sizeof(*run));
	*out = NULL;
	*id = 0;
	if (run == NULL)
		return relmq__fail_nomem(err);

	describe(&run->what, a);
	run->catalog = c;
	run->record = (relmq__record){ &run->db, a, target_of(a).subject, run->what.data, .required = true };
	run->record.total = a->seal != NULL ? strtoull(a->seal, NULL, 10) : 0;

	relmq_code code = relmq__db_open_any(&run->db, &s->mysql, LOCK_WAIT_S, true, err);
	if (code == RELMQ_OK) {
		if (!relmq__record_begin(&run->record))
			code = relmq__record_check(&run->record, err);
	}
	*id = run->record.id;

	if (code == RELMQ_OK && !run->record.repeated)
		*out = run;
	else
		free_run(run);
	return code;
}

/* Waits for the named lock of the action's subject. A pause or resume does not wait: a long replay that holds the lock
 * may be the reason for the pause. */
static relmq_code wait_for_turn(relmq__action_run *run, relmq__error *err)
{
	int64_t end_ms = relmq__now_ms() + RELMQ_FAIL_NUMBER("action.turn_ms", TURN_MS);
	bool mine = relmq__action_is_on_queue(run->record.action->kind);
	relmq_code code = RELMQ_OK;

	while (code == RELMQ_OK && !mine && relmq__now_ms() < end_ms && !relmq__catalog_is_stopped(run->catalog)) {
		relmq__record_tick(&run->record);
		code = relmq__record_check(&run->record, err);
		if (code == RELMQ_OK)
			code = relmq__subject_lock(&run->db, run->record.subject, 1, &mine, err);
	}

	if (code != RELMQ_OK || mine)
		return code;
	return relmq__fail(
	    err, RELMQ_ETIMEDOUT, 0, "nothing was done: another action is at work here; try again when it has ended");
}

static void end_record(relmq__action_run *run, relmq_code code, const relmq__error *err)
{
	relmq__record *r = &run->record;
	char left[120] = "";
	bool all = code == RELMQ_OK && r->done >= r->total;

	if (!all)
		(void) snprintf(left, sizeof(left), "%llu were left out: they had gone, or another program had them",
		    (unsigned long long) (r->total - r->done));

	if (!all && relmq__catalog_is_stopped(run->catalog))
		relmq__record_end(r, RELMQ__ACTION_RUNNING, "relmq serve was stopped");
	else if (code != RELMQ_OK)
		relmq__record_end(r, RELMQ__ACTION_FAILED, err->text);
	else
		relmq__record_end(r, RELMQ__ACTION_DONE, left);

	if (r->failure.code != RELMQ_OK)
		LOG_WARN("serve", "action %llu ended after %llu message(s), and its record is not complete: %s",
		    (unsigned long long) r->id, (unsigned long long) r->done, r->failure.text);
}

void relmq__action_finish(relmq__action_run *run)
{
	relmq__record *r = &run->record;
	relmq__selection selection = { 0 };
	relmq__error err = {};

	relmq_code code = wait_for_turn(run, &err);
	if (code == RELMQ_OK)
		code = choose(run->catalog, &run->db, r->action, NULL, &selection, &err);
	if (code == RELMQ_OK)
		code = target_of(r->action).act(run->catalog, r, &selection, &err);

	end_record(run, code, &err);
	relmq__selection_free(&selection);
	free_run(run);
}
