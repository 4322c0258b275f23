/* json/path.c - parses a path, and skips through checked text to its value. */
#include "json/path.h"

#include <stdint.h>
#include <string.h>

#include "json/text.h"

/* --- walking text that is known to be valid JSON -------------------------------------- */

typedef struct reader {
	const char *at, *end;
} reader;

static bool is_digit(char c)
{
	return c >= '0' && c <= '9';
}

static bool is_blank(char c)
{
	return c == ' ' || c == '\t' || c == '\n' || c == '\r';
}

static void skip_blanks(reader *r)
{
	r->at = relmq__json_skip_blanks(r->at, r->end);
}

/* Jumps from quote to quote, because most bytes are in strings. A quote ends the string unless an odd number of
 * backslashes comes before the quote. */
static void skip_string(reader *r)
{
	const char *from = ++r->at, *quote, *plain;
	do {
		quote = memchr(r->at, '"', (size_t) (r->end - r->at));
		for (plain = quote; plain > from && plain[-1] == '\\';)
			plain--;
		r->at = quote + 1;
	} while ((quote - plain) % 2 != 0);
}

static void skip_container(reader *r)
{
	size_t open = 0;
	do {
		if (*r->at == '"') {
			skip_string(r);
			continue;
		}

		if (*r->at == '{' || *r->at == '[')
			open++;
		else if (*r->at == '}' || *r->at == ']')
			open--;
		r->at++;
	} while (open > 0);
}

static relmq__json_kind kind_at(char c)
{
	switch (c) {
	case '{':
		return RELMQ__JSON_OBJECT;
	case '[':
		return RELMQ__JSON_ARRAY;
	case '"':
		return RELMQ__JSON_STRING;
	case 't':
		return RELMQ__JSON_TRUE;
	case 'f':
		return RELMQ__JSON_FALSE;
	case 'n':
		return RELMQ__JSON_NULL;
	default:
		return RELMQ__JSON_NUMBER;
	}
}

static void skip_word(reader *r)
{
	while (r->at < r->end && !is_blank(*r->at) && strchr(",]}", *r->at) == NULL)
		r->at++;
}

/* Returns the next value and moves the reader past the value. */
static relmq__json_value next_value(reader *r)
{
	skip_blanks(r);
	relmq__json_value v = { kind_at(*r->at), r->at, 0 };

	if (v.kind == RELMQ__JSON_OBJECT || v.kind == RELMQ__JSON_ARRAY)
		skip_container(r);
	else if (v.kind == RELMQ__JSON_STRING)
		skip_string(r);
	else
		skip_word(r);

	v.len = (size_t) (r->at - v.text);
	if (v.kind == RELMQ__JSON_STRING) {
		v.text++;
		v.len -= 2;
	}

	skip_blanks(r);
	return v;
}

/* Finds one member or element. An object is read to its end, to detect a second member with the same name. */
static relmq__json_value step_into(relmq__json_value in, const relmq__json_step *step)
{
	static const relmq__json_value twice = { RELMQ__JSON_TWICE, "", 0 };
	relmq__json_value found = { RELMQ__JSON_MISSING, "", 0 };
	if (in.kind != (step->name != NULL ? RELMQ__JSON_OBJECT : RELMQ__JSON_ARRAY))
		return found;

	reader r = { in.text + 1, in.text + in.len };
	skip_blanks(&r);
	for (size_t i = 0; *r.at != '}' && *r.at != ']'; i++) {
		bool here = i == step->index;

		if (step->name != NULL) {
			relmq__json_value name = next_value(&r);
			here = relmq__json_string_equals(name.text, name.len, step->name, step->len);
			r.at++; /* ':' */
		}

		relmq__json_value v = next_value(&r);
		if (here && found.kind != RELMQ__JSON_MISSING)
			return twice;
		if (here)
			found = v;
		if (here && step->name == NULL)
			break;

		if (*r.at == ',')
			r.at++;
		skip_blanks(&r);
	}
	return found;
}

relmq__json_value relmq__json_find(const char *text, size_t len, const relmq__json_step *steps, size_t count)
{
	reader r = { text, text + len };
	return relmq__json_find_in(next_value(&r), steps, count);
}

/* rest->text is at the "[" or "," before the next element, or at the "]". */
relmq__json_value relmq__json_take_element(relmq__json_value *rest)
{
	reader r = { rest->text + (*rest->text != ']'), rest->text + rest->len };
	skip_blanks(&r);
	if (*r.at == ']')
		return (relmq__json_value){ RELMQ__JSON_MISSING, "", 0 };

	relmq__json_value v = next_value(&r);
	rest->text = r.at;
	rest->len = (size_t) (r.end - r.at);
	return v;
}

relmq__json_value relmq__json_find_in(relmq__json_value v, const relmq__json_step *steps, size_t count)
{
	for (size_t i = 0; i < count && v.kind != RELMQ__JSON_TWICE; i++)
		v = step_into(v, &steps[i]);
	return v;
}

/* --- the path ------------------------------------------------------------------------ */

static bool is_name_byte(char c)
{
	return is_digit(c) || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '_' || (unsigned char) c >= 0x80;
}

/* read_name() and read_index() return the length of the step at `text`, or 0 for a malformed step. */
static size_t read_name(const char *text, size_t len, relmq__json_step *step)
{
	size_t n = 1;
	if (len > 1 && text[1] == '"') {
		const char *quote = memchr(text + 2, '"', len - 2);
		*step = (relmq__json_step){ text + 2, quote != NULL ? (size_t) (quote - text) - 2 : 0, 0 };
		return quote != NULL ? step->len + 3 : 0;
	}

	while (n < len && is_name_byte(text[n]))
		n++;
	*step = (relmq__json_step){ text + 1, n - 1, 0 };
	return n > 1 ? n : 0;
}

static size_t read_index(const char *text, size_t len, relmq__json_step *step)
{
	enum { DIGITS_MAX = 9 };
	size_t n = 1;
	*step = (relmq__json_step){ NULL, 0, 0 };
	for (; n < len && is_digit(text[n]) && n <= DIGITS_MAX; n++)
		step->index = step->index * 10 + (size_t) (text[n] - '0');
	return n > 1 && n < len && text[n] == ']' ? n + 1 : 0;
}

size_t relmq__json_steps(const char *text, size_t len, relmq__json_step steps[RELMQ__JSON_STEPS_MAX], size_t *count)
{
	size_t used = 0;
	*count = 0;
	while (used < len && (text[used] == '.' || text[used] == '[')) {
		size_t n = 0;
		if (*count < RELMQ__JSON_STEPS_MAX)
			n = text[used] == '.' ? read_name(text + used, len - used, &steps[*count])
			                      : read_index(text + used, len - used, &steps[*count]);

		if (n == 0) {
			*count = SIZE_MAX;
			return used;
		}

		*count += 1;
		used += n;
	}
	return used;
}
