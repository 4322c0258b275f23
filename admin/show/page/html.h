/* admin/show/page/html.h - the only way in which the page writes output. Markup comes from string
 * literals, and every argument is escaped, so a name or a reason cannot become markup. */
#ifndef RELMQ_ADMIN_SHOW_PAGE_HTML_H
#define RELMQ_ADMIN_SHOW_PAGE_HTML_H

#include <stdint.h>

#include "base/buf.h"

/** Appends markup, which must be a literal. Knows %s, %.*s (exactly that many bytes) and %d; any other conversion fails
 *  the buffer. Strings are safe in an element and in a quoted attribute. Unprintable bytes appear as \xNN,
 *  and text from right to left does not move its neighbours. */
#define RELMQ__HTML(out, ...) relmq__html_format(out, "" __VA_ARGS__)
void relmq__html_format(relmq__buf *out, const char *markup, ...) __attribute__((format(printf, 2, 3)));

/** Appends a sentence of relmq, escaped as by RELMQ__HTML. A command in backticks becomes code. */
void relmq__html_prose(relmq__buf *out, const char *text);

/** Appends bytes as the value of a URL's parameter. */
void relmq__html_url_value(relmq__buf *out, const char *bytes, size_t len);
/** Appends a parameter to an address that has its '?'; nothing if `value` is NULL. */
void relmq__html_parameter(relmq__buf *out, const char *name, const char *value);
/** Appends a body's text, escaped as by RELMQ__HTML, but keeps tabs and CRLF. */
void relmq__html_lines(relmq__buf *out, const char *text, size_t len);
/** Does `text` begin with a tab, LF or CRLF? */
bool relmq__html_is_blank(const char *text, size_t len);

/* Numbers and times as the page shows them. A label is returned by value, so `.text` can be an argument of RELMQ__HTML.
 * A negative number means "not known" and gives a dash. */
typedef struct relmq__label {
	char text[40];
} relmq__label;

relmq__label relmq__label_count(int64_t count);    /* "1,234,567" */
relmq__label relmq__label_number(uint64_t number); /* "1234567" */
relmq__label relmq__label_span(int64_t ms);        /* "25 ms", "2.5 s", "12 min", "3 h 5 min", "4 days" */
relmq__label relmq__label_time(int64_t unix_us);   /* "2025-03-01 03:04:05", in UTC */

#endif
