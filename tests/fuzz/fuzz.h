/* fuzz.h - what the fuzz targets share.
 *
 * A target is one file that passes arbitrary bytes to one part of relmq and checks the result. A target is linked
 * twice: with libFuzzer, which searches for new inputs, and with replay.c, which runs the kept inputs as a unit
 * test. */
#ifndef RELMQ_FUZZ_H
#define RELMQ_FUZZ_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/buf.h"
#include "mq/message.h"

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size);

/* Prints the failed condition and ends the process. libFuzzer then saves the input. */
#define FUZZ_CHECK(condition, ...)                                                                         \
	do {                                                                                               \
		if (!(condition)) {                                                                        \
			(void) fprintf(stderr, "%s:%d: not so: %s\n    ", __FILE__, __LINE__, #condition); \
			(void) fprintf(stderr, __VA_ARGS__);                                               \
			(void) fputc('\n', stderr);                                                        \
			abort();                                                                           \
		}                                                                                          \
	} while (0)

/* A line "---" separates the parts of an input. */
typedef struct fuzz_input {
	const char *at; /* NULL: nothing is left */
	size_t left;
} fuzz_input;

/** Returns a NUL-terminated copy of the next part, so that the sanitizers see a read past its end. `data` is NULL when
 * no part is left. Free the copy with relmq__buf_free(). */
static inline relmq__buf fuzz_next(fuzz_input *in)
{
	static const char between[] = "\n---\n";
	relmq__buf part = { 0 };
	if (in->at == NULL)
		return part;
	const char *end = memmem(in->at, in->left, between, sizeof(between) - 1);
	part.len = end != NULL ? (size_t) (end - in->at) : in->left;
	part.data = malloc(part.len + 1);
	FUZZ_CHECK(part.data != NULL, "no memory");
	memcpy(part.data, in->at, part.len);
	part.data[part.len] = '\0';
	in->left -= part.len + (end != NULL ? sizeof(between) - 1 : 0);
	in->at = end != NULL ? end + sizeof(between) - 1 : NULL;
	return part;
}

static inline fuzz_input fuzz_begin(const uint8_t *data, size_t size)
{
	return (fuzz_input){ (const char *) data, size };
}

static inline bool fuzz_same(const relmq__buf *a, const relmq__buf *b)
{
	return a->len == b->len && (a->len == 0 || memcmp(a->data, b->data, a->len) == 0);
}

/** The whole text, for FUZZ_CHECK. */
#define FUZZ_TEXT(b) (int) (b)->len, (b)->data != NULL ? (b)->data : ""

#endif
