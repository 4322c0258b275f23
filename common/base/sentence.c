/* base/sentence.c - finds the users' texts in a formatted sentence, and unmarks the commands in them.
 *
 * Such a text may hold any byte, so no byte can tell where it ends. The sentence is therefore formatted twice, with a
 * different mark around each text. The two results differ exactly at the marks. */
#include "base/sentence.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/code_span.h"
#include "base/shorten.h"

/* Appends the format, with `mark` before and after each conversion that takes a user's text. */
static void add_marked_format(relmq__buf *out, const char *fmt, char mark)
{
	bool in_code = false;
	for (size_t len; *fmt != '\0'; fmt += len) {
		len = *fmt == '%' ? 2 + strspn(fmt + 1, "-+ #0123456789.*hlzjt") : 1;
		if (*fmt == '`')
			in_code = !in_code;

		bool is_string = *fmt == '%' && fmt[len - 1] == 's';
		bool is_own = in_code || strncmp(fmt, RELMQ__OWN, len) == 0;
		size_t marks = is_string && !is_own ? 1 : 0;
		relmq__buf_add(out, &mark, marks);
		relmq__buf_add(out, fmt, len);
		relmq__buf_add(out, &mark, marks);
	}
}

/* The caller frees the result. NULL: out of memory. */
__attribute__((format(printf, 1, 0))) static char *format_marked(const char *fmt, char mark, va_list args)
{
	relmq__buf marked = { 0 };
	char *text = NULL;
	va_list copy;

	add_marked_format(&marked, fmt, mark);
	va_copy(copy, args);
#pragma GCC diagnostic push
#pragma GCC diagnostic ignored "-Wformat-nonliteral" /* it has the conversions of `fmt`, which the compiler checks */
	if (marked.failed || vasprintf(&text, relmq__buf_text(&marked), copy) < 0)
		text = NULL;
#pragma GCC diagnostic pop
	va_end(copy);

	relmq__buf_free(&marked);
	return text;
}

void relmq__sentence_vadd(relmq__buf *out, const char *fmt, va_list args)
{
	char *text = format_marked(fmt, '<', args);
	char *twin = format_marked(fmt, '>', args);
	if (text == NULL || twin == NULL)
		out->failed = true;

	bool is_users = false;
	for (size_t from = 0, at = 0; text != NULL && twin != NULL; at++) {
		bool is_last = text[at] == '\0';
		if (text[at] == twin[at] && !is_last)
			continue;

		text[at] = '\0';
		if (is_users)
			relmq__code_unmark_commands(text + from);
		relmq__buf_adds(out, text + from);
		if (is_last)
			break;

		from = at + 1;
		is_users = !is_users;
	}

	free(text);
	free(twin);
}

void relmq__sentence_add(relmq__buf *out, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	relmq__sentence_vadd(out, fmt, args);
	va_end(args);
}

relmq__sentence relmq__sentence_of(const char *fmt, ...)
{
	relmq__sentence made;
	relmq__buf whole = { 0 };
	va_list args;

	va_start(args, fmt);
	relmq__sentence_vadd(&whole, fmt, args);
	va_end(args);

	relmq__shorten(made.text, sizeof(made.text), whole.failed ? "out of memory" : relmq__buf_text(&whole));
	relmq__buf_free(&whole);
	return made;
}
