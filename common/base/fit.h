/* base/fit.h - snprintf() for a text that a person will read.
 *
 * Such a text passes through buffers of fixed size. The smallest is that of the public relmq_error, which cannot grow.
 * A text that does not fit is shortened (base/shorten.h), and its thread remembers the last few of those. When the same
 * thread formats the short form into a larger buffer, such as a line of the log, the whole text takes its place. Only
 * another thread, and an application that reads a relmq_error, see the short form. */
#ifndef RELMQ_BASE_FIT_H
#define RELMQ_BASE_FIT_H

#include <stdarg.h>
#include <stddef.h>

enum { RELMQ__FIT_WHOLE_SIZE = 1536 }; /* of a remembered text: holds a sentence with four names of 255 bytes */

/** Formats into the `size` bytes at `to`, and returns the length of the result. An argument may point into `to`.
 *  Cannot fail. */
size_t relmq__fit_text(char *to, size_t size, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
size_t relmq__fit_vtext(char *to, size_t size, const char *fmt, va_list args) __attribute__((format(printf, 3, 0)));

/** For a text that was formatted in another way: replaces each short form in it, if `size` bytes hold the result. */
void relmq__fit_restore(char *text, size_t size);

#endif
