/* program/progress.c - decides when a progress line is due, and writes it for a terminal or a file. */
#include "program/progress.h"

#include <stdarg.h>
#include <stdio.h>
#include <unistd.h>

#include "base/clock.h"
#include "program/program.h"

enum { FIRST_MS = 1000, AGAIN_MS = 250, LINE_MS = 10000 };

bool relmq__progress_line_is_due(relmq__progress_line *p)
{
	int64_t now = relmq__now_ms();
	if (p->next_ms == 0) {
		p->terminal = isatty(STDERR_FILENO) == 1;
		p->next_ms = now + (p->terminal ? FIRST_MS : LINE_MS);
	}
	return now >= p->next_ms;
}

void relmq__progress_line_say(relmq__progress_line *p, const char *fmt, ...)
{
	char text[200];
	va_list args;
	va_start(args, fmt);
	(void) vsnprintf(text, sizeof(text), fmt, args);
	va_end(args);

	p->next_ms = relmq__now_ms() + (p->terminal ? AGAIN_MS : LINE_MS);
	if (p->terminal)
		(void) fprintf(stderr, "\r%s\x1b[K", text);
	else
		(void) relmq__program_fail("%s", text);

	p->shown = p->terminal;
}

void relmq__progress_line_clear(relmq__progress_line *p)
{
	if (p->shown)
		(void) fputs("\r\x1b[K", stderr);
	p->shown = false;
}
