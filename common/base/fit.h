/* base/fit.h - snprintf() for a text that a person will read. One that does not fit is shortened (base/shorten.h). */
#ifndef RELMQ_BASE_FIT_H
#define RELMQ_BASE_FIT_H

#include <stdarg.h>
#include <stddef.h>

/** Formats into the `size` bytes at `to`, and returns the length of the result. An argument may point into `to`.
 *  Cannot fail. */
size_t relmq__fit_text(char *to, size_t size, const char *fmt, ...) __attribute__((format(printf, 3, 4)));
size_t relmq__fit_vtext(char *to, size_t size, const char *fmt, va_list args) __attribute__((format(printf, 3, 0)));

#endif
