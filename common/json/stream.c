/* json/stream.c - follows the text one byte at a time. */
#include "json/stream.h"

#include <string.h>

static bool is_blank(char c)
{
	return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

/* Copies the value of a member of the outermost object, from behind its colon to the next comma or the object's end. */
static void follow_value(relmq__json_stream *s, char c)
{
	bool is_outermost = s->first == '{' && s->depth == 1 && !s->in_string;
	if (is_outermost && (c == ',' || c == '}'))
		s->reading = NULL;

	if (s->reading != NULL) {
		relmq__buf_add(&s->reading->value, &c, 1);
	} else if (is_outermost && c == ':' && s->named != NULL) {
		s->reading = s->named;
		s->reading->value.max = RELMQ__JSON_PICKED_MAX;
		relmq__buf_reset(&s->reading->value);
	}
}

/* A name is sought without regard to strings. So it is also noticed where a stray quote has put them out of step. */
static void follow_names(relmq__json_stream *s, char c)
{
	if (!is_blank(c))
		s->named = NULL;
	memmove(s->recent, s->recent + 1, sizeof(s->recent) - 1);
	s->recent[sizeof(s->recent) - 1] = c;
	if (c != '"')
		return;

	for (relmq__json_picked *m = s->members; m < s->members + RELMQ__JSON_PICKED && m->name != NULL; m++) {
		size_t len = strlen(m->name);
		if (memcmp(s->recent + sizeof(s->recent) - len, m->name, len) == 0) {
			s->named = m;
			m->is_stray = true;
		}
	}
}

static void follow_brackets(relmq__json_stream *s, char c)
{
	if (s->is_escaped) {
		s->is_escaped = false;
	} else if (c == '"') {
		s->in_string = !s->in_string;
	} else if (s->in_string) {
		s->is_escaped = c == '\\';
	} else if (c == '{' || c == '[') {
		s->depth++;
	} else if (c == '}' || c == ']') {
		s->depth--;
	}

	for (size_t i = 0; s->depth == 0 && i < RELMQ__JSON_PICKED; i++)
		s->members[i].is_stray = false;
}

void relmq__json_stream_read(relmq__json_stream *s, const char *bytes, size_t n)
{
	for (size_t i = 0; i < n && s->first != '['; i++) {
		const char c = bytes[i];
		bool is_closed = s->first == '{' && s->depth == 0;
		if (c == '\0' && !is_closed)
			s->has_nul = true;

		follow_value(s, c);
		if (!s->is_escaped)
			follow_names(s, c);

		if (s->depth > 0) {
			follow_brackets(s, c);
		} else if (s->first == '\0' && !is_blank(c) && strchr("\xef\xbb\xbf", c) == NULL) {
			s->first = c;
			s->depth = c == '{';
		}
	}
}

bool relmq__json_stream_is_open(const relmq__json_stream *s)
{
	return s->first == '\0' || s->depth > 0;
}

void relmq__json_stream_free(relmq__json_stream *s)
{
	for (size_t i = 0; i < RELMQ__JSON_PICKED; i++)
		relmq__buf_free(&s->members[i].value);
}
