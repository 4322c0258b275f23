# What Doxygen reads in place of a header. These rules keep markup out of the headers.

# The first comment is the header's chapter. That adds a line, so the guard loses one, and warnings name the right line.
1s|^/\*\*? relmq/[a-z_.]+ - |/** @file\
 * |
/^#define RELMQ_[A-Z]+_H$/d
# A word in capitals before two blanks, such as THREADS, heads a paragraph.
s|^(\s* \* )([A-Z]{4,})  +|\1@fact{\2} |
# These attributes are no part of a result's type.
s/^RELMQ_API (RELMQ_CHECK )?//
