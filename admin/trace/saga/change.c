/* admin/trace/saga/change.c - retries, skips or undoes a saga, and says so for `relmq saga`. The coordinator's table of
 * transitions decides what happens. */
#include <string.h>

#include "admin/trace/saga/command.h"
#include "base/cell.h"
#include "base/fit.h"
#include "program/program.h"
#include "program/proposal.h"
#include "json/write.h"

enum { UNDO_SIZE = 96 };

static const struct {
	const char *needs, *written, *advice;
} words[] = {
	[RELMQ__SAGA_ON_RETRY] = { "STUCK or UNDOING", "is sent again", "" },
	[RELMQ__SAGA_ON_SKIP] = { "STUCK, or with --force UNDOING", "is sent as a skip",
	    "; wait until the saga has moved on, and only then undo by hand what is left;"
	    " if the participant can never confirm it, add --force" },
	[RELMQ__SAGA_ON_UNDO] = { "RUNNING", "is sent", "" },
};

static int print_json(const relmq__seen_saga *saga, const relmq__saga_change *change)
{
	relmq__buf out = { 0 };

	relmq__json_object(&out, NULL);
	relmq__sagas_json_text(&out, "id", saga->id);
	relmq__sagas_json_text(&out, "saga", saga->name);
	relmq__sagas_json_text(&out, "before", relmq__sagas_state_word(change->before));
	relmq__sagas_json_text(&out, "state", relmq__sagas_state_word(change->after));
	relmq__sagas_json_text(&out, "step", change->step);
	if (change->passed[0] != '\0')
		relmq__sagas_json_text(&out, "unconfirmed", change->passed);
	return relmq__sagas_json_print(&out);
}

static const char *undo_of(const char *step, char room[UNDO_SIZE])
{
	if (step[0] == '\0' || strcmp(step, RELMQ__SAGA_OWN_UNDO) == 0)
		return step[0] == '\0' ? "no undo" : "its own undo";
	(void) relmq__fit_text(room, UNDO_SIZE, "the undo of step %s", step);
	return room;
}

static void print_text(const relmq__seen_saga *saga, const relmq__saga_change *change, relmq__saga_event event)
{
	char undo[UNDO_SIZE], line[512];
	bool passed = change->passed[0] != '\0';

	(void) relmq__fit_text(line, sizeof(line), "saga %s, id %s is now %s: %s", saga->name, saga->id,
	    relmq__saga_state_name(change->after), undo_of(passed ? change->passed : change->step, undo));
	relmq__cell_print_whole(stdout, line, strlen(line));

	if (passed)
		(void) printf(" is skipped (%s); drop the step's queued and parked messages, then look at the"
		              " participant's data, and undo by hand what is left\n",
		    change->why_passed);
	else
		(void) printf(" %s%s\n", words[event].written, words[event].advice);
}

relmq__saga_order relmq__sagas_order(const relmq__action *a)
{
	/* actions and events both list retry, skip, undo in this order */
	int nth = (int) a->kind - RELMQ__ACT_SAGA_RETRY;
	return (relmq__saga_order){ a->saga, a->saga_id, (relmq__saga_event) (RELMQ__SAGA_ON_RETRY + nth),
		.forced = a->forced };
}

relmq_code relmq__sagas_act(
    relmq__record *r, const relmq__seen_saga *saga, bool as_seen, relmq__saga_change *out, relmq__error *err)
{
	relmq__saga_order order = relmq__sagas_order(r->action);
	const relmq__touched touched = { saga->id, .msg_id_len = strlen(saga->id) };

	order.step = as_seen && order.event != RELMQ__SAGA_ON_UNDO ? saga->step : NULL;
	*out = (relmq__saga_change){ .found = true, .before = saga->state };
	if (!relmq__saga_order_applies(&order, saga->state))
		return RELMQ_OK;

	r->total = 1;
	bool recorded = relmq__record_add(r, &touched);
	if (recorded)
		recorded = relmq__record_write(r);
	if (!recorded)
		return relmq__record_check(r, err);

	relmq_code code = relmq__saga_operate(r->db, &order, out, err);
	r->done = code == RELMQ_OK && out->changed;
	return code;
}

static int change_saga(
    relmq__record *record, const relmq__seen_saga *saga, const relmq__sagas_request *r, relmq__error *err)
{
	relmq__saga_change change;

	if (relmq__sagas_act(record, saga, false, &change, err) != RELMQ_OK)
		return relmq__program_fail("saga %s: %s; look at `relmq saga show%s` before you repeat the command",
		    r->verb, err->text, relmq__shell_last(saga->id).text);

	if (!change.changed)
		return relmq__program_fail("saga %s: %s is %s, and %s needs a saga that is %s; nothing was changed",
		    r->verb, r->id, change.found ? relmq__saga_state_name(change.before) : "deleted", r->verb,
		    words[r->event].needs);

	if (r->json)
		return print_json(saga, &change);
	print_text(saga, &change, r->event);
	return RELMQ__EXIT_OK;
}

int relmq__sagas_change(relmq__db *db, const relmq__sagas *found, const relmq__sagas_request *r)
{
	const relmq__seen_saga *saga = &found->items[0];
	relmq__command_action c;
	relmq__error err = {};
	if (found->count > 1)
		return relmq__program_fail(
		    "saga %s: %zu sagas have the id %s; choose one, as with --saga %s or --saga %s", r->verb,
		    found->count, r->id, saga[0].name, saga[1].name);

	int nth = (int) r->event - RELMQ__SAGA_ON_RETRY;
	relmq__command_action_init(
	    &c, (relmq__action_kind) (RELMQ__ACT_SAGA_RETRY + nth), relmq__args_text(r->args, "--why"), r->args);
	c.action.saga = c.record.subject = saga->name;
	c.action.saga_id = saga->id;
	c.action.forced = r->forced;
	c.record.db = db;

	return relmq__command_action_end(&c, change_saga(&c.record, saga, r, &err), &err);
}
