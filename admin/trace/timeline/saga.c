/* admin/trace/timeline/saga.c - a sentence for each entry of a saga's history, and the command that helps now. */
#include <stdlib.h>
#include <string.h>

#include "admin/trace/timeline/timeline.h"
#include "base/cell.h"

#define TEXT(...) relmq__trace_format(t, __VA_ARGS__)

static const char *printable(relmq__trace *t, const char *text)
{
	return relmq__trace_printable(t, text, strlen(text));
}

static const char *member(relmq__trace *t, const json_t *entry, const char *name)
{
	const json_t *value = json_object_get(entry, name);
	return relmq__trace_printable(t, json_string_value(value), json_string_length(value));
}

static const char *bracketed(relmq__trace *t, const char *label, const char *text)
{
	return text[0] != '\0' ? TEXT(" (%s%s)", label, text) : "";
}

static const char *undo_of(relmq__trace *t, const char *step)
{
	return strcmp(step, RELMQ__SAGA_OWN_UNDO) == 0 ? "the saga's own undo" : TEXT("the undo of %s", step);
}

/* --- the past ----------------------------------------------------------------------- */

static const char *event_text(relmq__trace *t, const json_t *entry)
{
	const char *name = member(t, entry, "event"), *step = member(t, entry, "step");
	relmq__saga_event event = RELMQ__SAGA_ON_START;
	while (event <= RELMQ__SAGA_ON_UNDO && strcmp(name, relmq__saga_event_name(event)) != 0)
		event++;

	switch (event) {
	case RELMQ__SAGA_ON_START:
		return "the saga started";
	case RELMQ__SAGA_ON_DONE:
		return TEXT("%s is done", step);
	case RELMQ__SAGA_ON_FAILED:
		return TEXT("%s failed", step);
	case RELMQ__SAGA_ON_LATE:
		return TEXT("%s timed out", step);
	case RELMQ__SAGA_ON_UNDONE:
		return TEXT("%s is confirmed", undo_of(t, step));
	case RELMQ__SAGA_ON_UNDO_FAILED:
		return TEXT("%s failed", undo_of(t, step));
	case RELMQ__SAGA_ON_UNDO_LATE:
		return TEXT("%s timed out", undo_of(t, step));
	case RELMQ__SAGA_ON_RETRY:
	case RELMQ__SAGA_ON_SKIP:
	case RELMQ__SAGA_ON_UNDO:
		return TEXT("an operator ran saga %s", name);
	}
	return TEXT("%s %s", name, step); /* an event of a newer version of relmq */
}

static const char *what_followed(relmq__trace *t, const json_t *entry)
{
	const char *sent = member(t, entry, "sent");

	if (json_is_true(json_object_get(entry, "ignored")))
		return "; this answer was not awaited";
	if (strcmp(sent, "time-out") == 0 && member(t, entry, "reason")[0] != '\0')
		return "; the wait begins again";
	if (strcmp(sent, "time-out") == 0)
		return "; the time-out was itself late, so the wait begins again";

	if (strcmp(sent, "done") == 0)
		sent = "final message";
	return sent[0] != '\0' ? TEXT("; %s sent to %s", sent, member(t, entry, "to")) : "";
}

/* --- the present -------------------------------------------------------------------- */

static const char *distance(relmq__trace *t, const relmq__seen_saga *saga, int64_t at_us)
{
	char span[RELMQ__AGE_SIZE];
	relmq__age_text(llabs(at_us - saga->now_us) / 1'000'000, span);
	return TEXT("%s", span);
}

static bool undo_timed_out(relmq__trace *t, const relmq__seen_saga *saga)
{
	for (size_t i = json_array_size(saga->history); i > 0; i--) {
		const char *event = member(t, json_array_get(saga->history, i - 1), "event");
		if (strcmp(event, RELMQ__SAGA_ANSWER_UNDO_FAILED) == 0)
			return false;
		if (strcmp(event, relmq__saga_event_name(RELMQ__SAGA_ON_UNDO_LATE)) == 0)
			return true;
	}
	return false;
}

/* Was the last message that the saga sent, time-outs aside, a skip? Each undo that is sent after a skip is a skip
 * too. */
static bool skip_was_tried(relmq__trace *t, const relmq__seen_saga *saga)
{
	for (size_t i = json_array_size(saga->history); i > 0; i--) {
		const char *sent = member(t, json_array_get(saga->history, i - 1), "sent");
		if (sent[0] != '\0' && strcmp(sent, "time-out") != 0)
			return strcmp(sent, "skip") == 0;
	}
	return false;
}

static const char *where_it_stands(relmq__trace *t, const relmq__seen_saga *saga)
{
	const char *state = relmq__saga_state_name(saga->state), *step = printable(t, saga->step);
	const char *reason = bracketed(t, "", printable(t, saga->reason)), *age = distance(t, saga, saga->state_us);

	if (saga->state == RELMQ__SAGA_STUCK && skip_was_tried(t, saga))
		return TEXT("has been STUCK for %s, because the skip of %s is not confirmed; bring the participant back"
		            " and skip again; only if it is gone for good, add --force",
		    age, undo_of(t, step));
	if (saga->state == RELMQ__SAGA_STUCK && undo_timed_out(t, saga))
		return TEXT("has been STUCK for %s, and goes on when %s is answered; if the participant runs, retry;"
		            " if its queue does not exist, set that up",
		    age, undo_of(t, step));
	if (saga->state == RELMQ__SAGA_STUCK)
		return TEXT("has been STUCK for %s; remove the cause, then retry %s", age, undo_of(t, step));

	if (saga->due_us == 0)
		return TEXT("has been %s for %s%s", state, age, reason);

	const char *left = distance(t, saga, saga->due_us);
	return TEXT("is %s%s and waits for %s; the time limit %s%s", state, reason,
	    saga->state == RELMQ__SAGA_RUNNING ? TEXT("step %s", step) : undo_of(t, step),
	    saga->due_us > saga->now_us ? TEXT("ends in %s", left) : TEXT("ended %s ago", left),
	    saga->overdue ? ", but no time-out has reached a coordinator" : "");
}

static const char *what_helps(relmq__trace *t, const relmq__seen_saga *saga)
{
	relmq__buf command = { 0 };
	if (saga->state != RELMQ__SAGA_STUCK)
		return saga->overdue ? RELMQ__TRACE_ASK_STATUS : "";
	relmq__sagas_command(&command, skip_was_tried(t, saga) ? "skip" : "retry", saga);
	return relmq__trace_take(t, &command);
}

void relmq__trace_saga(relmq__trace *t, const relmq__seen_saga *saga)
{
	const char *id = printable(t, saga->id), *name = printable(t, saga->name);

	if (!json_is_array(saga->history))
		relmq__trace_add_note(t, "the history of saga %s, id %s is damaged", name, id);

	for (size_t i = 0; i < json_array_size(saga->history); i++) {
		const json_t *entry = json_array_get(saga->history, i);
		const char *text = TEXT("%s%s%s%s", event_text(t, entry), bracketed(t, "", member(t, entry, "reason")),
		    bracketed(t, "reply: ", member(t, entry, "reply")), what_followed(t, entry));
		relmq__trace_add_event(t,
		    &(relmq__trace_event){ json_integer_value(json_object_get(entry, "at_us")), id, "",
		        relmq__sagas_state_word(relmq__sagas_state_after(entry)), text, name, .service = NULL });
	}

	relmq__trace_add_state(t,
	    &(relmq__trace_state){ id, "", relmq__sagas_state_word(saga->state), where_it_stands(t, saga),
	        what_helps(t, saga), .saga = name });
	t->saga_count++;
}
