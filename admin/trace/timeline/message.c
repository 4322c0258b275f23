/* admin/trace/timeline/message.c - turns the rows of one message id into events and places. Several tables may know a
 * message. Each row offers a place in words, and lookup/where.h says which offer is true for each consumer. */
#include <string.h>

#include "admin/audit/rounds/audit.h"
#include "admin/trace/timeline/rows.h"

/* The state of a row in message_deferred changes with the clock, also between two statements of one snapshot. */
static bool agree(relmq__message_state a, relmq__message_state b)
{
	return a == b || (relmq__message_is_deferred(a) && relmq__message_is_deferred(b));
}

/* The first offer with the state that relmq__where_find() has given for the question; or NULL. A duplicate is done for
 * that function, and its row of message_failure may say "done" too, so a duplicate's offer goes before the others. */
static const struct offer *true_offer(const relmq__traced *traced, size_t question)
{
	const struct offer *found = NULL;

	for (const struct offer *o = traced->offers; o < traced->offers + traced->offer_count; o++) {
		if (o->question != question || !agree(o->place.is, traced->questions[question].state))
			continue;
		if (found == NULL || o->place.duplicate_of != NULL)
			found = o;
	}
	return found;
}

static const struct offer *offer_of_letter(const relmq__traced *traced, size_t question)
{
	for (const struct offer *o = traced->offers; o < traced->offers + traced->offer_count; o++)
		if (o->question == question && o->letter != NULL)
			return o;
	return NULL;
}

/* Whether the tables lag behind a message that was seen in its parking queue. The broker records nothing when it parks
 * a message. */
static bool is_outdated(const relmq__traced *traced, const relmq__where *w)
{
	if (w->state == RELMQ__IS_REPLAYED || w->state == RELMQ__IS_DROPPED)
		return w->at_us < traced->search->letters.read_us;
	return w->state == RELMQ__IS_UNKNOWN || w->state == RELMQ__IS_STARTED ||
	    w->state == RELMQ__IS_RETRYING_ELSEWHERE || w->state == RELMQ__IS_LOST;
}

/* The offer to show for the question; or NULL. */
static const struct offer *choose_offer(relmq__traced *traced, size_t question)
{
	const relmq__where *w = &traced->questions[question];
	const struct offer *seen = offer_of_letter(traced, question);

	if (seen != NULL && is_outdated(traced, w)) {
		if (seen->letter->dead_lettered_s >= 0)
			relmq__trace_add_event(traced->trace,
			    &(relmq__trace_event){ seen->letter->dead_lettered_s * 1'000'000, traced->id,
			        seen->place.consumer, "parked", "by the broker", "", NULL, RELMQ__EVENT_PARKED });
		return seen;
	}

	if (seen != NULL && w->state > RELMQ__IS_PARKED && w->state != RELMQ__IS_DROPPED)
		relmq__trace_add_note(traced->trace, "a copy of %s %s", traced->id, seen->place.text);
	return true_offer(traced, question);
}

/* Adds one of the offered places to the trace for each consumer. */
static void choose_places(relmq__traced *traced, const relmq__trace_id *id)
{
	relmq__trace_search *s = traced->search;

	for (size_t i = 0; i < traced->question_count; i++) {
		traced->questions[i].id = id->bytes;
		traced->questions[i].id_len = id->len;
	}

	if (s->code == RELMQ_OK)
		s->code = relmq__where_find(&s->finder, traced->questions, traced->question_count, false, s->err);

	for (size_t i = 0; i < traced->question_count; i++) {
		const struct offer *o = choose_offer(traced, i);
		if (o == NULL)
			continue;

		relmq__trace_add_state(traced->trace, &o->place);
		traced->sent = false;
	}
}

static void note_missing(relmq__traced *traced)
{
	relmq__trace_add_note(traced->trace, "the audit has found %s missing at queue %s", traced->id, text(traced, 1));
}

/* An event may be done at one subscriber, and lost at another, which then has no row of it. */
static void read_sought(relmq__traced *traced)
{
	relmq__trace_rows(traced, note_missing,
	    TEXT("SELECT '', queue FROM message_sought FORCE INDEX (msg_id) WHERE msg_id = %s AND state = %d LIMIT %d",
	        traced->literal, RELMQ__SOUGHT_MISSING, ROWS_MAX));
}

void relmq__trace_message(relmq__trace_search *s, const relmq__trace_id *id)
{
	relmq__trace *t = s->trace;
	size_t places_before = t->state_count;
	relmq__traced traced = { .search = s, .trace = t, .raw_id = id };

	traced.id = relmq__trace_printable(t, id->bytes, id->len);
	traced.literal = relmq__trace_literal(t, id->bytes, id->len);
	traced.operand = relmq__trace_operand(t, id->bytes, id->len);

	if (s->finder.has_actions)
		relmq__trace_actions(&traced);
	relmq__trace_outbox(&traced);
	if (s->finder.has_failures)
		relmq__trace_failures(&traced);
	relmq__trace_parked(&traced);
	relmq__trace_dead_letters(&traced);
	relmq__trace_deferred(&traced);
	relmq__trace_inbox(&traced);
	relmq__trace_steps_of_id(s, id);
	if (s->has_sought)
		read_sought(&traced);
	if (traced.acted_on != NULL)
		relmq__trace_offer_recorded(&traced);

	choose_places(&traced, id);
	if (traced.sent)
		add_state(&traced, RELMQ__IS_UNKNOWN, "sent",
		    without_broker(&traced)
		        ? "was sent, and no queue has a record of it any more"
		        : "was sent: it lies in a queue, a handler has it, or another program took it",
		    RELMQ__TRACE_ASK_STATUS);

	t->message_count += t->state_count > places_before;
}

void relmq__trace_message_without_id(relmq__trace_search *s, const char *queue, const char *place, const char *reason)
{
	relmq__trace *t = s->trace;
	const char *shown = relmq__trace_printable(t, queue, strlen(queue));

	if (t->message_count >= RELMQ__TRACE_MESSAGES_MAX) {
		t->more = true;
		return;
	}

	relmq__trace_add_state(t,
	    &(relmq__trace_state){ "", shown, "parked",
	        relmq__trace_format(
	            t, "has no id, and is parked in %s%s%s", place, reason[0] != '\0' ? ": " : "", reason),
	        relmq__trace_format(t, "relmq parked list --queue %s", relmq__trace_word(t, queue, strlen(queue))), "",
	        .queue = shown, .is = RELMQ__IS_PARKED });
	t->message_count++;
}
