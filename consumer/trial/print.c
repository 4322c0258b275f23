/* consumer/trial/print.c - the lines of a trial, on stdout. */
#include <stdarg.h>
#include <stdlib.h>
#include <string.h>

#include "base/cell.h"
#include "base/utf8.h"
#include "consumer/trial/parts.h"

enum { BODY_SHOWN = 2000 };

void relmq__trial_say(const char *fmt, ...)
{
	char *line = NULL;
	va_list args;

	va_start(args, fmt);
	int len = vasprintf(&line, fmt, args);
	va_end(args);
	if (len < 0) {
		(void) puts("(out of memory)");
		return;
	}

	relmq__cell_print_whole(stdout, line, (size_t) len);
	(void) putchar('\n');
	(void) fflush(stdout);
	free(line);
}

void relmq__trial_say_body(const char *bytes, size_t len, size_t size)
{
	size_t shown = len > 0 ? relmq__utf8_cut(bytes, len, BODY_SHOWN) : 0;

	for (size_t at = 0; at < shown;) {
		const char *end = memchr(bytes + at, '\n', shown - at);
		size_t line = end != NULL ? (size_t) (end - bytes) - at : shown - at;
		(void) printf("    ");
		relmq__cell_print_whole(stdout, bytes + at, line);
		(void) putchar('\n');
		at += line + 1;
	}

	if (shown < size)
		relmq__trial_say("    ... %zu bytes in all", size);
}
