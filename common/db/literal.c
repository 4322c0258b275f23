/* db/literal.c - writes values in hex unless they are plain, so that nothing needs an escape; formats statements. */
#include "db/literal.h"

#include <assert.h>
#include <float.h>
#include <jansson.h>
#include <stdlib.h>
#include <string.h>

#include "base/utf8.h"

void relmq__sql_bytes(relmq__buf *b, const void *bytes, size_t n)
{
	relmq__buf_adds(b, "X'");
	relmq__buf_add_hex(b, bytes, n);
	relmq__buf_adds(b, "'");
}

void relmq__sql_text(relmq__buf *b, const char *utf8, size_t n)
{
	relmq__buf_adds(b, "_utf8mb4 ");
	relmq__sql_bytes(b, utf8, n);
}

void relmq__sql_any_text(relmq__buf *b, const char *bytes, size_t n)
{
	relmq__buf_adds(b, "_utf8mb4 X'");
	for (size_t width; n > 0; bytes += width, n -= width) {
		width = relmq__utf8_width(bytes, n);
		relmq__buf_add_hex(b, width > 0 ? bytes : "?", width > 0 ? width : 1);
		width = width > 0 ? width : 1;
	}
	relmq__buf_adds(b, "'");
}

/* Printing numbers with 15 digits loses nothing: only headers have fractions, and they keep longer numbers as text. */
void relmq__sql_json(relmq__buf *b, const char *before, const json_t *value)
{
	char *text = json_dumps(value, JSON_COMPACT | JSON_REAL_PRECISION(DBL_DIG));
	b->failed = b->failed || text == NULL;
	relmq__buf_adds(b, before);
	relmq__sql_text(b, text, text != NULL ? strlen(text) : 0);
	free(text);
}

void relmq__sql_time(relmq__buf *b, const char *before, int64_t us)
{
	long long seconds = us / 1'000'000;
	long long fraction = us % 1'000'000;

	relmq__buf_adds(b, before);
	if (us == 0)
		relmq__buf_adds(b, "NULL");
	else
		relmq__buf_addf(b, "FROM_UNIXTIME(%lld.%06lld)", seconds, fraction);
}

/* Plain text stays readable in the server's logs, and also serves where the grammar takes no hex, as in XA START. */
static void add_text(relmq__buf *b, const char *text, size_t n)
{
	for (size_t i = 0; i < n; i++) {
		if (text[i] < ' ' || text[i] > '~' || text[i] == '\'' || text[i] == '\\') {
			relmq__sql_any_text(b, text, n);
			return;
		}
	}

	relmq__buf_add(b, "'", 1);
	relmq__buf_add(b, text, n);
	relmq__buf_add(b, "'", 1);
}

static void add_name(relmq__buf *b, const char *name, size_t n)
{
	relmq__buf_add(b, "`", 1);
	for (size_t i = 0; i < n; i++)
		relmq__buf_add(b, name[i] == '`' ? "``" : name + i, name[i] == '`' ? 2 : 1);
	relmq__buf_add(b, "`", 1);
}

void relmq__sql_table(relmq__buf *b, const char *database, const char *table)
{
	relmq__sql_addf(b, "%s:name.%s:name", database, table);
}

static bool skip(const char **fmt, const char *word)
{
	size_t n = strlen(word);
	bool found = strncmp(*fmt, word, n) == 0;
	*fmt += found ? n : 0;
	return found;
}

/* Appends the argument of a %s, quoted as the suffix at *fmt says: ":text", ":bytes", ":name" or none. */
static void add_string(relmq__buf *b, const char **fmt, const char *text, size_t n)
{
	if (skip(fmt, ":text"))
		add_text(b, text, n);
	else if (skip(fmt, ":bytes"))
		relmq__sql_bytes(b, text, n);
	else if (skip(fmt, ":name"))
		add_name(b, text, n);
	else
		relmq__buf_add(b, text, n);
}

/* Appends the argument of the conversion at *fmt, which is no %s. A width must be written as digits. */
static void add_number(relmq__buf *b, const char **fmt, va_list *args)
{
	char spec[16] = "";
	size_t n = strspn(*fmt + 1, "+- 0123456789.lz") + 2;
	assert(n < sizeof(spec) && strchr("cdfgux", (*fmt)[n - 1]) != NULL);
	memcpy(spec, *fmt, n);
	*fmt += n;

	/* NOLINTBEGIN(bugprone-branch-clone): the branches differ in the argument's type */
	if (spec[n - 1] == 'f' || spec[n - 1] == 'g')
		relmq__buf_addf(b, spec, va_arg(*args, double));
	else if (strstr(spec, "ll") != NULL)
		relmq__buf_addf(b, spec, va_arg(*args, long long));
	else if (spec[n - 2] == 'l')
		relmq__buf_addf(b, spec, va_arg(*args, long));
	else if (spec[n - 2] == 'z')
		relmq__buf_addf(b, spec, va_arg(*args, size_t));
	else
		relmq__buf_addf(b, spec, va_arg(*args, int));
	/* NOLINTEND(bugprone-branch-clone) */
}

void relmq__sql_vaddf(relmq__buf *b, const char *fmt, va_list args)
{
	va_list rest;
	va_copy(rest, args);

	do {
		size_t plain = strcspn(fmt, "%");
		relmq__buf_add(b, fmt, plain);
		fmt += plain;

		if (skip(&fmt, "%s")) {
			const char *text = va_arg(rest, const char *);
			b->failed = b->failed || text == NULL;
			add_string(b, &fmt, text, text != NULL ? strlen(text) : 0);
		} else if (skip(&fmt, "%.*s")) {
			size_t n = (size_t) va_arg(rest, int);
			add_string(b, &fmt, va_arg(rest, const char *), n);
		} else if (skip(&fmt, "%%")) {
			relmq__buf_add(b, "%", 1);
		} else if (*fmt == '%') {
			add_number(b, &fmt, &rest);
		}
	} while (*fmt != '\0');

	va_end(rest);
}

void relmq__sql_addf(relmq__buf *b, const char *fmt, ...)
{
	RELMQ__SQL_ADD_ARGUMENTS(b, fmt);
}
