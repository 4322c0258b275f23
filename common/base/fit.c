/* base/fit.c - formats a text, and keeps the whole form of those that a thread has had to shorten. */
#include "base/fit.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/shorten.h"
#include "base/utf8.h"

enum {
	REMEMBERED = 4,       /* an error is often wrapped once or twice, and cleaning up may fail too */
	SHORT_MIN_BYTES = 24, /* less could stand in another text by chance */
	SHORT_SIZE = 400,
	WORK_SIZE = 4096
};

typedef struct shortened {
	char short_form[SHORT_SIZE]; /* "": the entry is unused */
	char whole[RELMQ__FIT_WHOLE_SIZE];
} shortened;

static _Thread_local shortened recent[REMEMBERED]; /* the newest is first */

static void remember(const char *short_form, const char *whole)
{
	size_t len = strlen(short_form);
	if (len < SHORT_MIN_BYTES || len >= SHORT_SIZE)
		return;

	/* An entry with the same short form gives way, or else the oldest. */
	size_t leaving = 0;
	while (leaving < REMEMBERED - 1 && strcmp(recent[leaving].short_form, short_form) != 0)
		leaving++;
	memmove(&recent[1], &recent[0], leaving * sizeof(recent[0]));

	memcpy(recent[0].short_form, short_form, len + 1);
	relmq__shorten(recent[0].whole, sizeof(recent[0].whole), whole);
}

void relmq__fit_restore(char *text, size_t size)
{
	for (const shortened *s = recent; s < recent + REMEMBERED && s->short_form[0] != '\0'; s++) {
		char *at = strstr(text, s->short_form);
		if (at == NULL)
			continue;

		size_t short_len = strlen(s->short_form), whole_len = strlen(s->whole);
		if (strlen(text) - short_len + whole_len >= size)
			continue;

		memmove(at + whole_len, at + short_len, strlen(at + short_len) + 1);
		memcpy(at, s->whole, whole_len);
	}
}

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

	relmq__fit_restore(work, sizeof(work));
	size_t len = strlen(work);
	if (len < size) {
		memcpy(to, work, len + 1);
		return len;
	}

	relmq__shorten(to, size, work);
	remember(to, work);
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
