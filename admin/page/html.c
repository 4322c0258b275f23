/* admin/page/html.c - see html.h. */
#include "admin/page/html.h"

#include <stdarg.h>
#include <string.h>

#include "base/utf8.h"

static void add_text(relmq__buf *out, const char *text, size_t len)
{
	for (size_t at = 0, width; at < len; at += width) {
		width = relmq__utf8_width(text + at, len - at);
		if (text[at] != '\n' && !relmq__utf8_plain(text + at, width)) {
			relmq__buf_addf(out, "\\x%02x", (unsigned char) text[at]);
			width = 1;
		} else if (strchr("<>&\"'", text[at]) != NULL) {
			relmq__buf_addf(out, "&#%d;", text[at]);
		} else {
			relmq__buf_add(out, text + at, width);
		}
	}
}

void relmq__html_format(relmq__buf *out, const char *markup, ...)
{
	va_list args;
	va_start(args, markup);
	for (const char *mark; !out->failed && (mark = strchr(markup, '%')) != NULL;) {
		relmq__buf_add(out, markup, (size_t) (mark - markup));
		if (mark[1] == 's') {
			const char *text = va_arg(args, const char *);
			add_text(out, text, text != NULL ? strlen(text) : 0);
			markup = mark + 2;
		} else if (mark[1] == 'd') {
			relmq__buf_addf(out, "%d", va_arg(args, int));
			markup = mark + 2;
		} else if (strncmp(mark, "%.*s", 4) == 0) {
			int len = va_arg(args, int);
			add_text(out, va_arg(args, const char *), len > 0 ? (size_t) len : 0);
			markup = mark + 4;
		} else {
			out->failed = true;
		}
	}
	va_end(args);
	relmq__buf_adds(out, markup);
}

void relmq__html_url_value(relmq__buf *out, const char *bytes, size_t len)
{
	for (size_t i = 0; i < len; i++) {
		unsigned char c = (unsigned char) bytes[i];
		if ((c >= '0' && c <= '9') || (c >= 'a' && c <= 'z') || (c >= 'A' && c <= 'Z') || c == '-' || c == '.')
			relmq__buf_add(out, &c, 1);
		else
			relmq__buf_addf(out, "%%%02X", c);
	}
}
