/* consumer/handlers/saga/apply.c - changes a saga's state, progress and history, and prepares its next messages. */
#include <stdio.h>
#include <string.h>

#include "base/uuid.h"
#include "consumer/handlers/saga/parts.h"

enum {
	RENEWALS_MAX = 3, /* of one late time-out, so that a saga ends even under a lasting backlog */
	HISTORY_MAX = 200 /* entries of `history`; the first 100 and the last 100 are kept */
};

/* --- the history -------------------------------------------------------------------------- */

static json_t *last_entry(const relmq__saga *s)
{
	return json_array_get(s->history, json_array_size(s->history) - 1);
}

static void add_entry(relmq__saga *s)
{
	json_t *entry =
	    json_pack("{sI ss}", "at_us", (json_int_t) s->now_us, "event", relmq__saga_event_name(s->input.event));
	relmq__saga_set_text(s, entry, "step", s->input.step);
	relmq__saga_set_text(s, entry, "reply", s->input.reply);
	relmq__saga_set_text(s, entry, "reason", s->input.reason);

	if (json_array_size(s->history) >= HISTORY_MAX)
		(void) json_array_remove(s->history, HISTORY_MAX / 2);
	if (json_array_append_new(s->history, entry) != 0)
		s->failed = true;

	s->changed = true;
}

static void note_sent(relmq__saga *s, const char *what, const char *queue)
{
	relmq__saga_set_text(s, last_entry(s), "sent", what);
	relmq__saga_set_text(s, last_entry(s), "sent_step", relmq__saga_awaited(s));
	relmq__saga_set_text(s, last_entry(s), "to", queue);
}

/* Notes that a step is done, even if the answer is late: a repeated undo then knows that there is something to undo. */
static void note_done(relmq__saga *s)
{
	json_t *step = relmq__saga_step_in(s->progress, relmq__saga_find(s, s->input.step));
	if (step == NULL || relmq__saga_flag(step, "done"))
		return;
	relmq__saga_set(s, step, "done", json_true());
	relmq__saga_set_text(s, step, "reply", s->input.reply);
}

/* Says why the input makes the saga UNDOING or STUCK. */
static json_t *explain(const relmq__saga *s)
{
	const char *what = s->state == RELMQ__SAGA_RUNNING ? "step " : "the undo of step ";
	if (s->input.event == RELMQ__SAGA_ON_UNDO)
		return json_string("an operator asked for the undo");

	if (s->state != RELMQ__SAGA_UNDOING &&
	    (s->input.event == RELMQ__SAGA_ON_UNDONE || s->input.event == RELMQ__SAGA_ON_UNDO_FAILED))
		return json_string("a participant answered an undo that the saga does not know, as after a restore");

	if (s->at == RELMQ__SAGA_AT_OWN_UNDO)
		what = "the saga's own ";
	if (relmq__saga_is_timeout(s->input.event))
		return json_sprintf("%s%s was not answered in time", what, s->input.step);
	return json_sprintf(
	    "%s%s failed%s%s", what, s->input.step, s->input.reason[0] != '\0' ? ": " : "", s->input.reason);
}

/* --- messages ----------------------------------------------------------------------------- */

static void address(relmq__saga *s, json_t *headers)
{
	relmq__saga_set_text(s, headers, RELMQ__SAGA_H_ID, s->id);
	relmq__saga_set_text(s, headers, RELMQ__SAGA_H_NAME, s->name);
	relmq__saga_set_text(s, headers, RELMQ__SAGA_H_STEP, relmq__saga_awaited(s));
}

/* Cancels the current time-out. One from an earlier transition of the batch is simply never written. One that is due is
 * not deleted, because the relay may be sending it, and would report the row as gone. */
static void cancel_timeout(relmq__saga *s)
{
	if (s->timeout.queue != NULL)
		relmq__saga_message_clear(&s->timeout);
	else if (s->due_us > s->now_us)
		s->obsolete_timeout_id = s->timeout_id;
	s->timeout_id = "";
	s->due_us = 0;
}

/* The awaited step in the plan. For the saga's own undo, the plan itself has `undo` and `within_ms`. */
static const json_t *awaited_plan(const relmq__saga *s)
{
	return s->at >= 0 ? relmq__saga_step_in(s->plan, s->at) : s->plan;
}

static int64_t within_us(const relmq__saga *s)
{
	return relmq__saga_number(awaited_plan(s), "within_ms") * 1000;
}

static void set_timeout(relmq__saga *s)
{
	relmq__saga_event event = s->state == RELMQ__SAGA_RUNNING ? RELMQ__SAGA_ON_LATE : RELMQ__SAGA_ON_UNDO_LATE;

	if (relmq__uuid7(s->timeout.id) != 0)
		s->failed = true;
	s->timeout_id = s->timeout.id;
	s->due_us = s->now_us + within_us(s);

	s->timeout.queue = relmq__saga_text(s->plan, "queue");
	s->timeout.headers = json_pack("{ss}", RELMQ__SAGA_H_ANSWER, relmq__saga_event_name(event));
	address(s, s->timeout.headers);
}

static void add_replies(relmq__saga *s)
{
	char name[sizeof(RELMQ__SAGA_H_REPLY_OF) + RELMQ__SAGA_NAME_MAX];
	for (int at = 0; relmq__saga_step_in(s->progress, at) != NULL; at++) {
		const char *step = relmq__saga_text(relmq__saga_step_in(s->plan, at), "name");
		const char *reply = relmq__saga_text(relmq__saga_step_in(s->progress, at), "reply");
		(void) snprintf(name, sizeof(name), RELMQ__SAGA_H_REPLY_OF "%s", step);
		relmq__saga_set_text(s, s->message.headers, name, reply);
	}
}

static void add_time(relmq__saga *s, const char *header, int64_t us)
{
	if (us != 0)
		relmq__saga_set(s, s->message.headers, header, json_sprintf("%lld", (long long) us));
}

/* Prepares s->message. Its id is ID/SAGA/, then the awaited step, then `suffix`. */
static void write_message(relmq__saga *s, const char *what, const char *queue, const char *suffix)
{
	relmq__saga_message *m = &s->message;

	m->queue = queue;
	(void) snprintf(m->id, sizeof(m->id), "%s/%s/%s%s", s->id, s->name, relmq__saga_awaited(s), suffix);
	m->headers = json_copy(json_object_get(s->plan, "headers"));
	m->properties = json_copy(json_object_get(s->plan, "properties"));

	address(s, m->headers);
	add_replies(s);
	relmq__saga_step_span_set_parent(s);
	add_time(
	    s, RELMQ__SAGA_H_COMMAND_US, relmq__saga_number(relmq__saga_step_in(s->progress, s->at), "command_us"));

	note_sent(s, what, queue);
}

static void await_answer(relmq__saga *s)
{
	relmq__saga_set_text(s, s->message.properties, "reply_to", relmq__saga_text(s->plan, "queue"));
	set_timeout(s);
}

static void write_undo(relmq__saga *s, const char *queue)
{
	bool skip = relmq__saga_flag(s->progress, "skip");
	write_message(s, skip ? "skip" : "undo", queue, s->at >= 0 ? "/undo" : "");

	json_t *headers = s->message.headers;
	add_time(s, RELMQ__SAGA_H_UNDO_US, relmq__saga_number(s->progress, "undo_us"));
	relmq__saga_set_text(s, headers, RELMQ__SAGA_H_REASON, relmq__saga_text(s->progress, "cause"));
	if (skip)
		relmq__saga_set_text(s, headers, RELMQ__SAGA_H_SKIP, "true");

	if (s->at >= 0) {
		const char *command = relmq__saga_text(relmq__saga_step_in(s->plan, s->at), "command");
		relmq__saga_set_text(s, headers, RELMQ__SAGA_H_COMMAND_QUEUE, command);
		bool done = relmq__saga_flag(relmq__saga_step_in(s->progress, s->at), "done");
		relmq__saga_set_text(s, headers, RELMQ__SAGA_H_DONE, done ? "true" : "false");
		relmq__saga_set(
		    s, headers, RELMQ__SAGA_H_UNDOES, json_sprintf("%s/%s/%s", s->id, s->name, relmq__saga_awaited(s)));
	}

	await_answer(s);
}

/* --- actions ------------------------------------------------------------------------------ */

/* Sets the state and the awaited step. `skip` and `undo_us` stay while the step does: a retry after a skip must skip
 * too. */
static void move(relmq__saga *s, relmq__saga_state state, int at)
{
	if (at != s->at) {
		(void) json_object_del(s->progress, "skip");
		(void) json_object_del(s->progress, "undo_us");
	}
	if (state != RELMQ__SAGA_STUCK)
		(void) json_object_del(s->progress, "stuck");
	(void) json_object_del(s->progress, "renewals");

	if (state != s->state)
		s->state_us = s->now_us;
	s->state = state;
	s->at = at;
	cancel_timeout(s);
}

static void next_command(relmq__saga *s)
{
	json_t *begun = json_object_get(s->progress, "steps");
	int at = (int) json_array_size(begun);
	const json_t *step = relmq__saga_step_in(s->plan, at);

	if (step == NULL) {
		const char *done = relmq__saga_text(s->plan, "done");
		move(s, RELMQ__SAGA_DONE, RELMQ__SAGA_AT_NONE);
		if (done[0] != '\0')
			write_message(s, "done", done, "done");
		return;
	}

	if (json_array_append_new(begun, json_pack("{sI}", "command_us", (json_int_t) s->now_us)) != 0)
		s->failed = true;

	move(s, RELMQ__SAGA_RUNNING, at);
	write_message(s, "command", relmq__saga_text(step, "command"), "");
	await_answer(s);
}

/* Goes backwards from `at` to the nearest undo. The saga's own undo stands before the first step. */
static void undo_from(relmq__saga *s, int at)
{
	for (; at >= RELMQ__SAGA_AT_OWN_UNDO; at--) {
		const char *queue = relmq__saga_text(at >= 0 ? relmq__saga_step_in(s->plan, at) : s->plan, "undo");
		if (queue[0] == '\0')
			continue;

		move(s, RELMQ__SAGA_UNDOING, at);
		if (relmq__saga_number(s->progress, "undo_us") == 0)
			relmq__saga_set(s, s->progress, "undo_us", json_integer(s->now_us));
		write_undo(s, queue);
		return;
	}

	move(s, RELMQ__SAGA_UNDONE, RELMQ__SAGA_AT_NONE);
}

/* A participant accepts an undo without its command. A later step counts as commanded with the last known one, because
 * a command that a restore has removed from the row was written after that. */
static void undo_all(relmq__saga *s)
{
	json_t *begun = json_object_get(s->progress, "steps");
	int last = (int) json_array_size(begun) - 1;
	json_int_t command_us = relmq__saga_number(relmq__saga_step_in(s->progress, last), "command_us");

	for (; relmq__saga_step_in(s->plan, last + 1) != NULL; last++)
		if (json_array_append_new(begun, json_pack("{sI}", "command_us", command_us)) != 0)
			s->failed = true;

	relmq__saga_set(s, s->progress, "cause", explain(s));
	undo_from(s, last);
}

static void act(relmq__saga *s, relmq__saga_action action)
{
	switch (action) {
	case RELMQ__SAGA_IGNORE:
		relmq__saga_set(s, last_entry(s), "ignored", json_true());
		break;
	case RELMQ__SAGA_NEXT_COMMAND:
		next_command(s);
		break;
	case RELMQ__SAGA_UNDO_THIS:
		if (s->state == RELMQ__SAGA_RUNNING)
			relmq__saga_set(s, s->progress, "cause", explain(s));
		if (s->input.event == RELMQ__SAGA_ON_SKIP)
			relmq__saga_set(s, s->progress, "skip", json_true());
		undo_from(s, s->at);
		break;
	case RELMQ__SAGA_UNDO_ALL:
		undo_all(s);
		break;
	case RELMQ__SAGA_UNDO_PREVIOUS:
		if (s->input.unconfirmed && s->at >= 0)
			relmq__saga_set(s, relmq__saga_step_in(s->progress, s->at), "unconfirmed", json_true());
		undo_from(s, s->at - 1);
		break;
	case RELMQ__SAGA_CALL_OPERATOR:
		relmq__saga_set(s, s->progress, "stuck", explain(s));
		move(s, RELMQ__SAGA_STUCK, s->at);
		break;
	}
}

/* --- the input ---------------------------------------------------------------------------- */

static relmq__saga_step_kind kind_of_step(const relmq__saga *s)
{
	const json_t *step = relmq__saga_step_in(s->plan, s->at);
	if (s->input.step != NULL && strcmp(s->input.step, relmq__saga_awaited(s)) != 0)
		return RELMQ__SAGA_NOT_AWAITED;
	return relmq__saga_flag(step, "optional") ? RELMQ__SAGA_OPTIONAL : RELMQ__SAGA_REQUIRED;
}

static relmq__saga_action action_of(const relmq__saga *s)
{
	if (relmq__saga_is_timeout(s->input.event) && strcmp(s->input.message_id, s->timeout_id) != 0)
		return RELMQ__SAGA_IGNORE; /* an old time-out, which was on its way when a new one replaced it */
	/* With an unconfirmed skip, the operator answers in the participant's place. */
	return relmq__saga_transition(
	    s->state, s->input.unconfirmed ? RELMQ__SAGA_ON_UNDONE : s->input.event, kind_of_step(s));
}

/* Whether a time-out is so late that an outage may have delayed the command or its answer too. */
static bool tells_of_outage(const relmq__saga *s)
{
	return relmq__saga_is_timeout(s->input.event) &&
	    s->now_us - s->due_us > relmq__saga_number(s->plan, "grace_ms") * 1000;
}

const char *relmq__saga_needed_queue(const relmq__saga *s)
{
	if (s->state == RELMQ__SAGA_UNDOING)
		return relmq__saga_text(awaited_plan(s), "undo");
	if (s->state == RELMQ__SAGA_RUNNING && !relmq__saga_flag(awaited_plan(s), "optional"))
		return relmq__saga_text(awaited_plan(s), "command");
	return "";
}

int64_t relmq__saga_waits_since_us(const relmq__saga *s)
{
	return s->due_us - within_us(s);
}

static void renew_timeout(relmq__saga *s)
{
	cancel_timeout(s);
	set_timeout(s);
	note_sent(s, "time-out", s->timeout.queue);
}

bool relmq__saga_apply(relmq__saga *s)
{
	relmq__saga_action action = action_of(s);
	if (action == RELMQ__SAGA_IGNORE && !relmq__saga_is_answer(s->input.event))
		return false;

	add_entry(s);
	if (s->input.event == RELMQ__SAGA_ON_DONE)
		note_done(s);

	int64_t renewals = relmq__saga_number(s->progress, "renewals");
	if (s->input.was_paused) {
		relmq__saga_set_text(s, last_entry(s), "reason", "the queue was paused by hand");
		renew_timeout(s);
	} else if (tells_of_outage(s) && renewals < RENEWALS_MAX) {
		relmq__saga_set(s, s->progress, "renewals", json_integer(renewals + 1));
		renew_timeout(s);
	} else {
		act(s, action);
	}

	relmq__saga_set_text(s, last_entry(s), "state", relmq__saga_state_name(s->state));
	return action != RELMQ__SAGA_IGNORE;
}
