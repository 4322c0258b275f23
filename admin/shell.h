/* admin/shell.h - quotes names for the commands that relmq suggests. */
#ifndef RELMQ_ADMIN_SHELL_H
#define RELMQ_ADMIN_SHELL_H

#include "base/buf.h"

/** Appends any bytes as one printable word of a shell: bare, as '...', or as $'...' if a byte is not printable. */
void relmq__shell_word(relmq__buf *out, const char *word, size_t len);

#endif
