/* json/print.h - prints JSON with one member on each line. Numbers, strings and names stay exactly as written. */
#ifndef RELMQ_JSON_PRINT_H
#define RELMQ_JSON_PRINT_H

#include <stddef.h>
#include <stdio.h>

/** `text` must have passed relmq__json_check(). Characters that are unsafe on a terminal become JSON escapes. The
 *  output ends with a newline. */
void relmq__json_print(FILE *out, const char *text, size_t len);

#endif
