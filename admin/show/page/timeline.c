/* admin/show/page/timeline.c - the page "/trace". Where a message is now comes before its timeline, because a phone
 * shows the top of a page first. */
#include <string.h>

#include "admin/show/page/acting.h"
#include "admin/trace/timeline/trace.h"

constexpr int64_t day_us = 86'400'000'000;

/* The tone of an event's name or a place's state. */
static const char *tone_of(const char *word)
{
	static const struct {
		const char *word, *tone;
	} tones[] = { { "done", "good" }, { "failed", "warn" }, { "refused", "warn" }, { "retrying", "warn" },
		{ "held", "warn" }, { "holding", "warn" }, { "behind", "warn" }, { "paused", "warn" },
		{ "parked", "warn" }, { "abandoned", "warn" }, { "lost", "warn" }, { "missing", "warn" },
		{ "undoing", "warn" }, { "stuck", "warn" }, { "service", "warn" }, { RELMQ__TRACE_STEP, "good" } };

	for (size_t i = 0; i < sizeof(tones) / sizeof(tones[0]); i++)
		if (strcmp(tones[i].word, word) == 0)
			return tones[i].tone;
	return "";
}

/* Names the message unless the headline does. An id with an escaped byte gets no link: the link would not find it. */
static void write_subject(relmq__buf *out, const relmq__page_search *search, const char *msg_id, const char *consumer,
    const char *saga, const char *service)
{
	const size_t len = strlen(msg_id);
	const bool named = len > 0 && (search->by_key || len != search->len || memcmp(msg_id, search->text, len) != 0);

	RELMQ__HTML(out, "<small>");
	if (named && strstr(msg_id, "\\x") == NULL)
		relmq__page_trace_link(out, msg_id, len);
	else if (named)
		RELMQ__HTML(out, "%s", msg_id);
	if (consumer[0] != '\0')
		RELMQ__HTML(out, "%sconsumer %s", named ? " · " : "", consumer);
	if (saga[0] != '\0')
		RELMQ__HTML(out, "%ssaga %s", named ? " · " : "", saga);
	if (service != NULL)
		RELMQ__HTML(
		    out, "%sat <b>%s</b>", named || consumer[0] != '\0' || saga[0] != '\0' ? " · " : "", service);
	RELMQ__HTML(out, "</small>");
}

/* The address names the queue, because an event has the same id in all its queues. */
static void write_message_button(relmq__buf *out, const relmq__trace_state *place, const char *page, const char *label)
{
	if (place->queue == NULL || place->queue[0] == '\0' || strstr(place->queue, "\\x") != NULL)
		return;

	RELMQ__HTML(
	    out, "<div class='buttons'><a class='button' href='%s?", place->msg_id[0] != '\0' ? page : "parked");
	relmq__html_parameter(out, "queue", place->queue);
	relmq__html_parameter(out, "id", place->msg_id[0] != '\0' ? place->msg_id : NULL);
	RELMQ__HTML(out, "'>%s</a></div>", place->msg_id[0] != '\0' ? label : "See the parked messages");
}

static void write_buttons(relmq__buf *out, const relmq__trace_state *place)
{
	if (!relmq__page_acts || place->service != NULL || strstr(place->msg_id, "\\x") != NULL)
		return;

	for (relmq__saga_state s = RELMQ__SAGA_RUNNING; place->saga[0] != '\0' && s <= RELMQ__SAGA_STUCK; s++)
		if (strcmp(place->state, relmq__sagas_state_word(s)) == 0)
			relmq__page_saga_buttons(out, place->saga, place->msg_id, s);

	if (strcmp(place->state, "paused") == 0)
		RELMQ__HTML(out, "<div class='buttons'><a class='button' href='./'>See the problem</a></div>");
	else if (place->is == RELMQ__IS_REFUSED || place->is == RELMQ__IS_ABANDONED)
		RELMQ__HTML(out, "<div class='buttons'><a class='button' href='outbox'>See the failed rows</a></div>");
	else if (place->is == RELMQ__IS_RETRYING || place->is == RELMQ__IS_DELAYED)
		write_message_button(out, place, "waiting", "Retry or park");
	else if (strcmp(place->state, "parked") == 0)
		write_message_button(out, place, "message", "Open the message");
}

/* The link changes nothing, so a read-only page has it too. */
static void write_other_message(relmq__buf *out, const char *label, const char *id)
{
	if (id == NULL || id[0] == '\0' || strstr(id, "\\x") != NULL)
		return;

	RELMQ__HTML(out, "<p>%s: ", label);
	relmq__page_trace_link(out, id, strlen(id));
	RELMQ__HTML(out, "</p>");
}

static void write_verdict(relmq__buf *out, const relmq__trace *trace)
{
	const char *tone = "";
	if (trace->outcome == RELMQ__TRACED_FAILED)
		tone = "warn";
	else if (trace->outcome == RELMQ__TRACED_DONE && trace->gap_count == 0)
		tone = "good";

	RELMQ__HTML(out, "<p class='card sentence %s' id='verdict'>%s</p>\n", tone, trace->verdict);
}

static void write_places(relmq__buf *out, const relmq__page_search *search, const relmq__trace *trace)
{
	const char *subject = trace->message_count == 0 ? "This" : "The message";

	RELMQ__HTML(out, "<section id='now'><h2>Now</h2>\n");
	for (size_t i = 0; i < trace->state_count; i++) {
		const relmq__trace_state *place = &trace->states[i];

		RELMQ__HTML(out, "<article class='card %s'><div class='head'><h3 class='tone'>%s</h3>",
		    tone_of(place->state), place->state);
		write_subject(out, search, place->msg_id, place->consumer, place->saga, place->service);
		RELMQ__HTML(out, "</div><p>%s ", place->saga[0] != '\0' ? "The saga" : subject);
		relmq__html_prose(out, place->text);
		RELMQ__HTML(out, "</p>");

		write_other_message(out, "The message that came first", place->duplicate_of);
		write_other_message(out, "The message that must run first", place->waits_for);
		relmq__page_command(out, place->command);
		write_buttons(out, place);
		RELMQ__HTML(out, "</article>\n");
	}

	for (size_t i = 0; i < trace->note_count; i++)
		relmq__page_prose(out, "quiet", trace->notes[i]);
	RELMQ__HTML(out, "</section>\n");
}

void relmq__page_timeline(relmq__buf *out, const relmq__page_search *search, const relmq__trace *trace)
{
	if (trace->event_count == 0)
		return;

	RELMQ__HTML(out, "<section id='timeline'><h2>Timeline, UTC</h2><div class='card'><ol class='timeline'>\n");
	for (size_t i = 0; i < trace->event_count; i++) {
		const relmq__trace_event *event = &trace->events[i];
		const relmq__label at = relmq__label_time(event->at_us);
		const char *hour = strchr(at.text, ' ');
		const bool same_day = i > 0 && event->at_us / day_us == event[-1].at_us / day_us;

		RELMQ__HTML(out, "<li class='%s'><div class='head'><b>%s</b><small><time>%s</time>",
		    tone_of(event->name), event->name, same_day && hour != NULL ? hour + 1 : at.text);
		if (i > 0 && event->at_us - event[-1].at_us >= 1000)
			RELMQ__HTML(out, " · +%s", relmq__label_span((event->at_us - event[-1].at_us) / 1000).text);
		RELMQ__HTML(out, "</small></div><p>%s</p>", event->text);
		write_subject(out, search, event->msg_id, event->consumer, event->saga, event->service);
		RELMQ__HTML(out, "</li>\n");
	}

	RELMQ__HTML(out, "</ol></div></section>\n");
}

void relmq__page_trace(const relmq__page_search *search, const relmq__trace *trace, const char *error, relmq__buf *out)
{
	relmq__page_begin(out, "Trace");
	if (search->len > 0)
		RELMQ__HTML(out, "<h1 class='search'><small>Trace of%s</small><br>%.*s</h1>\n",
		    search->by_key ? " the key" : "", (int) search->len, search->text);
	else
		RELMQ__HTML(out, "<h1>Trace a message</h1>\n");

	relmq__page_trace_form(out, search);
	if (trace != NULL) {
		write_verdict(out, trace);
		write_places(out, search, trace);
		relmq__page_timeline(out, search, trace);
	} else if (error != NULL) {
		relmq__page_sentence(out, error);
	}

	relmq__page_end(out);
}
