/* base/fit.c - formats a text whole, and then shortens it if it must. */
#include "base/fit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/shorten.h"
#include "base/utf8.h"

enum { WORK_SIZE = 4096 };

/* For a text that is too long even for `work`, which holds its start. Without memory, that start has to do. */
__attribute__((format(printf, 2, 0))) static void shorten_huge(char work[WORK_SIZE], const char *fmt, va_list args)
{
	char *huge = NULL;
	if (vasprintf(&huge, fmt, args) < 0) {
		size_t len = relmq__utf8_cut(work, WORK_SIZE - 1, WORK_SIZE - sizeof(RELMQ__GAP));
		memcpy(work + len, RELMQ__GAP, sizeof(RELMQ__GAP));
		return;
	}

	relmq__shorten(work, WORK_SIZE, huge);
	free(huge);
}

size_t relmq__fit_vtext(char *to, size_t size, const char *fmt, va_list args)
{
	char work[WORK_SIZE];
	va_list again;
	if (size == 0)
		return 0;

	va_copy(again, args);
	int formatted = vsnprintf(work, sizeof(work), fmt, args);
	if (formatted < 0)
		work[0] = '\0';
	if (formatted >= WORK_SIZE)
		shorten_huge(work, fmt, again);
	va_end(again);

	size_t len = strlen(work);
	if (len < size) {
		memcpy(to, work, len + 1);
		return len;
	}

	relmq__shorten(to, size, work);
	return strlen(to);
}

size_t relmq__fit_text(char *to, size_t size, const char *fmt, ...)
{
	va_list args;
	va_start(args, fmt);
	size_t len = relmq__fit_vtext(to, size, fmt, args);
	va_end(args);
	return len;
}
