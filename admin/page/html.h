/* admin/page/html.h - the only way in which the page writes output. Markup comes from string
 * literals, and every argument is escaped, so a name or a reason cannot become markup. */
#ifndef RELMQ_ADMIN_PAGE_HTML_H
#define RELMQ_ADMIN_PAGE_HTML_H

#include "base/buf.h"

/** Appends markup, which must be a literal. Knows %s, %.*s (exactly that many bytes) and %d; any other conversion fails
 *  the buffer. Strings are safe in an element and in a quoted attribute. Unprintable bytes appear as \xNN. */
#define RELMQ__HTML(out, ...) relmq__html_format(out, "" __VA_ARGS__)
void relmq__html_format(relmq__buf *out, const char *markup, ...) __attribute__((format(printf, 2, 3)));

/** Appends bytes as the value of a URL's parameter. */
void relmq__html_url_value(relmq__buf *out, const char *bytes, size_t len);

#endif
