/* json/stream.c - follows JSON's grammar one byte at a time. */
#include "json/stream.h"

#include <string.h>

static bool is_blank(char c)
{
	return c == ' ' || c == '\n' || c == '\r' || c == '\t';
}

/* A word is a number or a literal, such as -1.5e+3 or null. */
static bool is_in_word(char c)
{
	bool is_letter = (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z');
	return is_letter || (c >= '0' && c <= '9') || c == '-' || c == '+' || c == '.';
}

/* Called at the colon behind a name of the outermost object. */
static void begin_member(relmq__json_stream *s)
{
	char why[1];
	if (s->name_len > sizeof(s->name) || !relmq__json_check(s->name, s->name_len, why, sizeof(why)))
		return;

	for (relmq__json_picked *m = s->members; m < s->members + RELMQ__JSON_PICKED && m->name != NULL; m++) {
		if (!relmq__json_string_equals(s->name + 1, s->name_len - 2, m->name, strlen(m->name)))
			continue;
		if (m->value.len > 0)
			s->fault = "a member occurs twice";
		m->value.max = RELMQ__JSON_PICKED_MAX;
		s->reading = m;
	}
}

static void begin_value(relmq__json_stream *s, char c)
{
	s->expected = RELMQ__JSON_COMMA_OR_BRACKET;
	if (c == '"') {
		s->in_string = true;
	} else if (is_in_word(c)) {
		s->in_word = true;
	} else if (c != '{' && c != '[') {
		s->fault = "a value is expected";
	} else if (s->depth == RELMQ__JSON_DEPTH_MAX) {
		s->fault = "it is nested too deeply";
	} else {
		s->end_brackets[s->depth++] = c == '{' ? '}' : ']';
		s->expected = c == '{' ? RELMQ__JSON_NAME_OR_BRACKET : RELMQ__JSON_VALUE_OR_BRACKET;
	}
}

/* Takes a byte that is not blank, and is outside strings and words. */
static void read_token(relmq__json_stream *s, char c)
{
	bool may_close = s->expected == RELMQ__JSON_VALUE_OR_BRACKET || s->expected == RELMQ__JSON_NAME_OR_BRACKET ||
	    s->expected == RELMQ__JSON_COMMA_OR_BRACKET;
	if (may_close && s->depth > 0 && c == s->end_brackets[s->depth - 1]) {
		s->depth--;
		s->expected = RELMQ__JSON_COMMA_OR_BRACKET;
		return;
	}

	switch (s->expected) {
	case RELMQ__JSON_START:
		if (c != '\xef' && c != '\xbb' && c != '\xbf') /* the byte order mark */
			begin_value(s, c);
		break;
	case RELMQ__JSON_VALUE:
	case RELMQ__JSON_VALUE_OR_BRACKET:
		begin_value(s, c);
		break;
	case RELMQ__JSON_NAME:
	case RELMQ__JSON_NAME_OR_BRACKET:
		if (c != '"')
			s->fault = "a name in double quotes is expected";
		s->in_string = true;
		s->name_len = 0;
		s->expected = RELMQ__JSON_COLON;
		break;
	case RELMQ__JSON_COLON:
		if (c != ':')
			s->fault = "a colon is expected";
		else if (s->depth == 1)
			begin_member(s);
		s->expected = RELMQ__JSON_VALUE;
		break;
	case RELMQ__JSON_COMMA_OR_BRACKET:
		if (s->depth > 0 && c == ',')
			s->expected = s->end_brackets[s->depth - 1] == '}' ? RELMQ__JSON_NAME : RELMQ__JSON_VALUE;
		else if (s->depth > 0)
			s->fault = "a comma or a closing bracket is expected";
		else if (c != '\0') /* a program in C may send its string's end too */
			s->fault = "more text follows the value";
		break;
	}
}

static void read_byte(relmq__json_stream *s, char c)
{
	bool ends_member = s->depth == 1 && !s->in_string && (c == ',' || c == '}');
	if (ends_member)
		s->reading = NULL;
	if (s->reading != NULL)
		relmq__buf_add(&s->reading->value, &c, 1);

	bool was_in_string = s->in_string;
	s->in_word = s->in_word && is_in_word(c);
	if (s->is_escaped) {
		s->is_escaped = false;
	} else if (s->in_string) {
		s->in_string = c != '"';
		s->is_escaped = c == '\\';
	} else if (!s->in_word && !is_blank(c)) {
		read_token(s, c);
	}

	if (s->expected == RELMQ__JSON_COLON && (was_in_string || s->in_string)) {
		if (s->name_len < sizeof(s->name))
			s->name[s->name_len] = c >= 'A' && c <= 'Z' ? (char) (c - 'A' + 'a') : c;
		s->name_len++;
	}
}

void relmq__json_stream_read(relmq__json_stream *s, const char *bytes, size_t n)
{
	for (size_t i = 0; i < n && s->fault == NULL; i++) {
		read_byte(s, bytes[i]);
		s->offset++;
	}
}

bool relmq__json_stream_is_blank(const relmq__json_stream *s)
{
	return s->expected == RELMQ__JSON_START;
}

bool relmq__json_stream_is_open(const relmq__json_stream *s)
{
	return s->fault == NULL && (relmq__json_stream_is_blank(s) || s->depth > 0 || s->in_string);
}

void relmq__json_stream_free(relmq__json_stream *s)
{
	for (size_t i = 0; i < RELMQ__JSON_PICKED; i++)
		relmq__buf_free(&s->members[i].value);
}
