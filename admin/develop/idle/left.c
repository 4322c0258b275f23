/* admin/develop/idle/left.c - keeps and prints the lines about what is left. */
#include <stdarg.h>

#include "admin/develop/idle/parts.h"
#include "base/cell.h"
#include "base/fit.h"

void relmq__left_add(relmq__left *left, relmq__left_kind kind, const char *fmt, ...)
{
	char line[2048];
	va_list args;
	va_start(args, fmt);
	(void) relmq__fit_vtext(line, sizeof(line), fmt, args);
	va_end(args);
	relmq__buf_add(&left->lines[kind], line, strlen(line) + 1);
}

int relmq__left_status(const relmq__left *left)
{
	for (int kind = RELMQ__LEFT_DUE; kind < RELMQ__LEFT_END; kind++)
		if (left->lines[kind].len > 0 || left->lines[kind].failed)
			return kind;
	return 0;
}

void relmq__left_print(const relmq__left *left)
{
	static const char *const words[] = { [RELMQ__LEFT_DUE] = "unfinished: ", "parked: ", "failed: ", "waits: " };
	for (int kind = RELMQ__LEFT_DUE; kind < RELMQ__LEFT_END; kind++) {
		const relmq__buf *lines = &left->lines[kind];
		for (size_t at = 0; at < lines->len; at += strlen(lines->data + at) + 1)
			relmq__cell_put(stdout, words[kind], lines->data + at, "\n");
	}
	(void) fflush(stdout);
}

void relmq__left_free(relmq__left *left)
{
	for (int kind = RELMQ__LEFT_DUE; kind < RELMQ__LEFT_END; kind++)
		relmq__buf_free(&left->lines[kind]);
	relmq__buf_free(&left->activity);
	*left = (relmq__left){ 0 };
}
