/* base/shorten.h - shortens a sentence for people so that it still says what happened, and what to do. */
#ifndef RELMQ_BASE_SHORTEN_H
#define RELMQ_BASE_SHORTEN_H

#include <stddef.h>

#define RELMQ__GAP "..." /* stands for each part that is left out */

/** Copies `text` into the `size` bytes at `to`, which is another buffer. If the text is too long, its very long names
 *  lose their middle. If that is not enough, it loses the words before its last clauses, which have the advice. No
 *  character is cut, and a command between backticks stays whole or is left out. */
void relmq__shorten(char *to, size_t size, const char *text);

#endif
