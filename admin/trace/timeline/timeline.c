/* admin/trace/timeline/timeline.c - the lists of a trace, and the texts that it owns until it is freed. */
#include "admin/trace/timeline/timeline.h"

#include <stdarg.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/sentence.h"
#include "base/utf8.h"
#include "program/proposal.h"
#include "program/table.h"

struct relmq__trace_text {
	struct relmq__trace_text *next;
	char text[];
};

const char *relmq__trace_format(relmq__trace *t, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	int len = vsnprintf(NULL, 0, fmt, args);
	va_end(args);

	struct relmq__trace_text *made = len >= 0 ? malloc(sizeof(*made) + (size_t) len + 1) : NULL;
	if (made == NULL) {
		t->failed = true;
		return "";
	}

	va_start(args, fmt);
	(void) vsnprintf(made->text, (size_t) len + 1, fmt, args);
	va_end(args);

	made->next = t->texts;
	t->texts = made;
	return made->text;
}

const char *relmq__trace_take(relmq__trace *t, relmq__buf *buf)
{
	t->failed = t->failed || buf->failed;
	const char *text = buf->len > 0 ? relmq__trace_format(t, "%s", buf->data) : "";
	relmq__buf_free(buf);
	return text;
}

const char *relmq__trace_printable(relmq__trace *t, const char *bytes, size_t len)
{
	relmq__buf out = { 0 };

	for (size_t i = 0; i < len;) {
		size_t width = relmq__utf8_width(bytes + i, len - i);
		bool plain = relmq__utf8_plain(bytes + i, width);
		if (plain)
			relmq__buf_add(&out, bytes + i, width);
		else
			relmq__buf_addf(&out, "\\x%02x", (unsigned) (unsigned char) bytes[i]);
		i += plain ? width : 1;
	}

	return relmq__trace_take(t, &out);
}

const char *relmq__trace_word(relmq__trace *t, const char *bytes, size_t len)
{
	relmq__buf out = { 0 };
	relmq__shell_word(&out, bytes, len);
	return relmq__trace_take(t, &out);
}

const char *relmq__trace_operand(relmq__trace *t, const char *bytes, size_t len)
{
	relmq__buf out = { 0 };
	relmq__shell_operand(&out, bytes, len);
	return relmq__trace_take(t, &out);
}

const char *relmq__trace_command(relmq__trace *t, const char *command)
{
	relmq__buf out = { 0 };
	relmq__proposal_command(&out, command);
	return relmq__trace_take(t, &out);
}

bool relmq__trace_asks_status(const char *command)
{
	return strncmp(command, RELMQ__TRACE_ASK_STATUS, strlen(RELMQ__TRACE_ASK_STATUS)) == 0;
}

/* Frees `made`. */
static const char *complete_sentence(relmq__trace *t, relmq__buf *made)
{
	relmq__buf out = { 0 };
	relmq__proposal_sentence(&out, relmq__trace_take(t, made));
	return relmq__trace_take(t, &out);
}

void relmq__trace_time(int64_t at_us, char out[RELMQ__TRACE_TIME_SIZE])
{
	time_t seconds = (time_t) (at_us / 1'000'000);
	struct tm utc = { 0 };
	(void) gmtime_r(&seconds, &utc);
	size_t len = strftime(out, RELMQ__TRACE_TIME_SIZE, "%Y-%m-%d %H:%M:%S", &utc);
	(void) snprintf(out + len, RELMQ__TRACE_TIME_SIZE - len, ".%03d", (int) (at_us / 1000 % 1000));
}

void relmq__trace_begin_line(const relmq__trace_event *e, int width)
{
	const relmq__table_column layout[] = { { "", width, .whole = true }, { "", .open = true }, { 0 } };
	char at[RELMQ__TRACE_TIME_SIZE];
	relmq__trace_time(e->at_us, at);
	(void) printf("%s UTC  ", at);
	relmq__table_text(&(relmq__table){ stdout, .columns = layout }, e->name);
}

static void *grow(relmq__trace *t, void *list, size_t count, size_t size)
{
	void *longer = realloc(list, (count + 1) * size);
	t->failed = t->failed || longer == NULL;
	return longer;
}

void relmq__trace_add_event(relmq__trace *t, const relmq__trace_event *event)
{
	relmq__trace_event *events = grow(t, t->events, t->event_count, sizeof(*events));
	if (events == NULL)
		return;

	size_t at = t->event_count++;
	for (; at > 0 && events[at - 1].at_us > event->at_us; at--)
		events[at] = events[at - 1];
	events[at] = *event;
	t->events = events;
}

void relmq__trace_add_state(relmq__trace *t, const relmq__trace_state *state)
{
	relmq__trace_state *states = grow(t, t->states, t->state_count, sizeof(*states));
	if (states == NULL)
		return;

	relmq__trace_state *added = &states[t->state_count++];
	*added = *state;
	t->states = states;

	if (state->service == NULL) {
		relmq__buf text = { 0 };
		relmq__sentence_add(&text, "%s", state->text);
		if (state->advice != NULL)
			relmq__buf_addf(&text, "; %s", state->advice);

		added->text = complete_sentence(t, &text);
		added->command = relmq__trace_command(t, state->command);
	}
}

void relmq__trace_add_note(relmq__trace *t, const char *fmt, ...)
{
	const char **notes = grow(t, t->notes, t->note_count, sizeof(*notes));
	if (notes == NULL)
		return;

	relmq__buf note = { 0 };
	va_list args;
	va_start(args, fmt);
	relmq__sentence_vadd(&note, fmt, args);
	va_end(args);

	notes[t->note_count++] = complete_sentence(t, &note);
	t->notes = notes;
}

bool relmq__trace_add_gap(relmq__trace *t, const char *place)
{
	for (size_t i = 0; i < t->gap_count; i++)
		if (strcmp(t->gaps[i], place) == 0)
			return false;

	const char **gaps = grow(t, t->gaps, t->gap_count, sizeof(*gaps));
	if (gaps == NULL)
		return false;

	gaps[t->gap_count++] = place;
	t->gaps = gaps;
	return true;
}

void relmq__trace_add_path(relmq__trace *t, relmq__trace_path path)
{
	relmq__trace_path *paths = grow(t, t->paths, t->path_count, sizeof(*paths));
	if (paths == NULL)
		return;

	path.is_new = path.from[0] != '\0';
	for (size_t i = 0; i < t->path_count && path.is_new; i++)
		path.is_new = strcmp(paths[i].from, path.from) != 0;

	paths[t->path_count++] = path;
	t->paths = paths;
}

void relmq__trace_free(relmq__trace *t)
{
	while (t->texts != NULL) {
		struct relmq__trace_text *next = t->texts->next;
		free(t->texts);
		t->texts = next;
	}

	free(t->events);
	free(t->states);
	free(t->notes);
	free(t->gaps);
	free(t->paths);
	*t = (relmq__trace){ 0 };
}
