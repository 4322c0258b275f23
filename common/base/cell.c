/* base/cell.c - escapes text character by character, and cuts or pads it to a width. */
#include "base/cell.h"

#include <locale.h>
#include <pthread.h>
#include <string.h>
#include <wchar.h>

#include "base/utf8.h"

static locale_t utf8; /* the texts are UTF-8, whatever the process's own locale is */

static void open_locale(void)
{
	utf8 = newlocale(LC_CTYPE_MASK, "C.UTF-8", (locale_t) 0);
}

/* Such a character is invisible, as one that changes the direction of text, and a stand-in would not tell which. */
static bool is_escaped_in_cell(const char *character, size_t n)
{
	return n > 1 && !relmq__utf8_plain(character, n);
}

/* The columns that a character of `n` bytes takes. One that is not printed takes that of its stand-in. */
static int columns_of(const char *character, size_t n)
{
	static pthread_once_t once = PTHREAD_ONCE_INIT;
	if (n <= 1)
		return 1;
	if (is_escaped_in_cell(character, n))
		return (int) (n * strlen("\\xNN"));

	wchar_t wide = 0;
	(void) pthread_once(&once, open_locale);
	locale_t former = uselocale(utf8);
	int columns = mbrtowc(&wide, character, n, &(mbstate_t){}) == n ? wcwidth(wide) : -1;
	(void) uselocale(former);
	return columns >= 0 ? columns : 1;
}

int relmq__cell_width(const char *text, size_t len)
{
	int columns = 0;
	for (size_t i = 0; i < len;) {
		size_t n = relmq__utf8_width(text + i, len - i);
		columns += columns_of(text + i, n);
		i += n != 0 ? n : 1;
	}
	return columns;
}

/* Prints as many characters as fit into `width` columns, and sets `*used` to their columns. Returns the bytes
 * consumed. */
static size_t print_cut(FILE *out, const char *text, size_t len, int width, int *used)
{
	size_t i = 0;
	*used = 0;
	while (i < len) {
		size_t n = relmq__utf8_width(text + i, len - i);
		int columns = columns_of(text + i, n);
		if (columns > width - *used)
			break;

		if (is_escaped_in_cell(text + i, n))
			relmq__cell_print_whole(out, text + i, n);
		else if (!relmq__utf8_plain(text + i, n))
			(void) putc(n == 0 ? '?' : '.', out);
		else
			(void) fwrite(text + i, 1, n, out);
		*used += columns;
		i += n != 0 ? n : 1;
	}
	return i;
}

void relmq__cell_print(FILE *out, const char *text, size_t len, int width)
{
	int used;
	(void) print_cut(out, text, len, width, &used);
	for (; used < width; used++)
		(void) putc(' ', out);
}

void relmq__cell_print_last(FILE *out, const char *text, size_t len, int width)
{
	int used;
	size_t shown = print_cut(out, text, len, width, &used);
	(void) fputs(shown < len ? "...\n" : "\n", out);
}

void relmq__cell_print_whole(FILE *out, const char *text, size_t len)
{
	for (size_t i = 0; i < len;) {
		size_t n = relmq__utf8_width(text + i, len - i);
		size_t end = i + (n != 0 ? n : 1);
		bool plain = relmq__utf8_plain(text + i, n);
		for (; i < end; i++)
			if (plain)
				(void) putc(text[i], out);
			else
				(void) fprintf(out, "\\x%02x", (unsigned) (unsigned char) text[i]);
	}
}

void relmq__cell_put(FILE *out, const char *before, const char *text, const char *after)
{
	(void) fputs(before, out);
	relmq__cell_print_whole(out, text, strlen(text));
	(void) fputs(after, out);
}

bool relmq__cell_is_text(const char *bytes, size_t len)
{
	for (size_t i = 0; i < len;) {
		size_t n = relmq__utf8_width(bytes + i, len - i);
		if (!relmq__utf8_plain(bytes + i, n) && bytes[i] != '\n' && bytes[i] != '\t')
			return false;
		i += n;
	}
	return true;
}

void relmq__cell_print_body(FILE *out, const char *bytes, size_t len)
{
	if (relmq__cell_is_text(bytes, len))
		(void) fwrite(bytes, 1, len, out);
	else
		for (size_t i = 0; i < len; i++)
			(void) fprintf(out, "%02x%s", (unsigned) (unsigned char) bytes[i],
			    i % 32 == 31 && i + 1 < len ? "\n" : "");
	(void) putc('\n', out);
}

void relmq__age_text(int64_t s, char out[RELMQ__AGE_SIZE])
{
	if (s < 0)
		(void) snprintf(out, RELMQ__AGE_SIZE, "?");
	else if (s < 120)
		(void) snprintf(out, RELMQ__AGE_SIZE, "%llds", (long long) s);
	else if (s < 7200)
		(void) snprintf(out, RELMQ__AGE_SIZE, "%lldm", (long long) (s / 60));
	else if (s < 172800)
		(void) snprintf(out, RELMQ__AGE_SIZE, "%lldh", (long long) (s / 3600));
	else
		(void) snprintf(out, RELMQ__AGE_SIZE, "%lldd", (long long) (s / 86400));
}

relmq__age relmq__age_of(int64_t s)
{
	relmq__age age = { 0 };
	relmq__age_text(s, age.text);
	return age;
}
