/* base/utf8.h - validates UTF-8, and tells which characters are safe on a terminal. */
#ifndef RELMQ_BASE_UTF8_H
#define RELMQ_BASE_UTF8_H

#include <stddef.h>

/** Length of the character at `s` (1 to 4 bytes), or 0 when the character is malformed. Overlong forms, surrogates and
 *  code points above U+10FFFF are malformed. */
size_t relmq__utf8_width(const char *s, size_t n);
bool relmq__utf8_ok(const char *s, size_t n);
/** Largest length <= `max` at which `s` can be cut without splitting a character. */
size_t relmq__utf8_cut(const char *s, size_t n, size_t max);
/** In place: each byte that is part of no character becomes '?'. */
void relmq__utf8_sanitize(char *s, size_t n);
/** Is the character at `s` safe to print? `width` comes from relmq__utf8_width(). Not safe are malformed bytes (width
 *  0), control characters of one or two bytes, and characters that change the direction of text. */
bool relmq__utf8_plain(const char *s, size_t width);

/** Bytes of the UTF-8 byte order mark that `s` starts with: 3 or 0. */
size_t relmq__utf8_bom(const char *s, size_t n);
/** "UTF-16" or "UTF-32" when the first four bytes of a text show that encoding; else NULL. */
const char *relmq__utf8_other_encoding(const char *s, size_t n);

#endif
