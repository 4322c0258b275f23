/* base/sentence.h - printf() for a sentence that is later searched for commands, to complete them or to set them as
 * code.
 *
 * Only the format's own backticks mark code. Every string argument is taken for a user's text, such as a key, an id or
 * a reason, and cannot mark a command. There are two exceptions: an argument between the format's backticks, which the
 * caller has quoted for a shell; and an argument of RELMQ__OWN. */
#ifndef RELMQ_BASE_SENTENCE_H
#define RELMQ_BASE_SENTENCE_H

#include <stdarg.h>

#include "base/buf.h"

/** In place of "%s", for relmq's own words: a constant, the text of an error, or a sentence that was made here. */
#define RELMQ__OWN "%-s"

void relmq__sentence_add(relmq__buf *out, const char *fmt, ...) __attribute__((format(printf, 2, 3)));
void relmq__sentence_vadd(relmq__buf *out, const char *fmt, va_list args) __attribute__((format(printf, 2, 0)));

typedef struct relmq__sentence {
	char text[4096];
} relmq__sentence;

/** The sentence as a value, for the argument of an error. One that does not fit is shortened (base/shorten.h). */
relmq__sentence relmq__sentence_of(const char *fmt, ...) __attribute__((format(printf, 1, 2)));

#endif
