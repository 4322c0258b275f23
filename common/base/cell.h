/* base/cell.h - prints untrusted bytes on a terminal. The output cannot move the cursor, forge a line or change
 * the direction of the surrounding text. */
#ifndef RELMQ_BASE_CELL_H
#define RELMQ_BASE_CELL_H

#include <stddef.h>
#include <stdint.h>
#include <stdio.h>

enum { RELMQ__AGE_SIZE = 24 };

/** The columns of a terminal that the text takes as a cell: two for a Chinese character, none for an accent. */
int relmq__cell_width(const char *text, size_t len);
/** Prints a table cell, cut or padded to `width` columns. A control character of ASCII becomes '.', any other
 *  unprintable character \xNN for each byte, and a byte that is not UTF-8 becomes '?'. */
void relmq__cell_print(FILE *out, const char *text, size_t len, int width);
/** Prints the last cell of a line and the newline. The cell is not padded; "..." marks a cut. */
void relmq__cell_print_last(FILE *out, const char *text, size_t len, int width);
/** Prints the whole text in one line, with unprintable bytes as \xNN. */
void relmq__cell_print_whole(FILE *out, const char *text, size_t len);
/** Like relmq__cell_print_whole(), for a string between two trusted texts. */
void relmq__cell_put(FILE *out, const char *before, const char *text, const char *after);
/** True when the bytes are only printable characters, tabs and newlines. */
bool relmq__cell_is_text(const char *bytes, size_t len);
/** Prints text unchanged, and other bytes in hex, 32 bytes a line. Ends with a newline. */
void relmq__cell_print_body(FILE *out, const char *bytes, size_t len);
/** Writes an age of `s` seconds as "90s", "12m", "5h" or "3d"; "?" if it is negative. */
void relmq__age_text(int64_t s, char out[RELMQ__AGE_SIZE]);

typedef struct relmq__age {
	char text[RELMQ__AGE_SIZE];
} relmq__age;

/** relmq__age_text() as a value, for an argument of printf(): relmq__age_of(s).text. */
relmq__age relmq__age_of(int64_t s);

#endif
