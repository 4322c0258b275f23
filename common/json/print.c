/* json/print.c - indents checked text token by token. */
#include "base/utf8.h"
#include "json/text.h"

static void start_line(FILE *out, unsigned depth)
{
	(void) putc('\n', out);
	for (unsigned i = 0; i < depth; i++)
		(void) fputs("  ", out);
}

/* Decodes a code point. No unprintable character has more than three bytes. */
static unsigned point_of(const char *s, size_t width)
{
	const unsigned char *c = (const unsigned char *) s;
	if (width == 1)
		return c[0];
	if (width == 2)
		return (c[0] & 0x1fU) << 6 | (c[1] & 0x3fU);
	return (c[0] & 0x0fU) << 12 | (c[1] & 0x3fU) << 6 | (c[2] & 0x3fU);
}

/* Prints a string with its quotes and returns the position after the string. */
static const char *print_string(FILE *out, const char *at, const char *end)
{
	(void) putc(*at++, out);

	while (at < end && *at != '"') {
		size_t width = *at == '\\' ? 2 : relmq__utf8_width(at, (size_t) (end - at));
		if (*at == '\\' || relmq__utf8_plain(at, width))
			(void) fwrite(at, 1, width, out);
		else
			(void) fprintf(out, "\\u%04x", point_of(at, width));
		at += width;
	}

	(void) putc('"', out);
	return at + 1;
}

void relmq__json_print(FILE *out, const char *text, size_t len)
{
	unsigned depth = 0;
	const char *end = text + len;
	for (const char *at = relmq__json_skip_blanks(text, end); at < end; at = relmq__json_skip_blanks(at, end)) {
		if (*at == '"') {
			at = print_string(out, at, end);
			continue;
		}

		char c = *at++;
		if (c == '}' || c == ']')
			start_line(out, --depth);
		(void) putc(c, out);

		if (c == ':')
			(void) putc(' ', out);
		if (c == ',')
			start_line(out, depth);
		if (c != '{' && c != '[')
			continue;

		at = relmq__json_skip_blanks(at, end);
		if (*at == '}' || *at == ']') /* an empty object or array */
			(void) putc(*at++, out);
		else
			start_line(out, ++depth);
	}

	(void) putc('\n', out);
}
