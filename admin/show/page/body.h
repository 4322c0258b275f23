/* admin/show/page/body.h - shows the body of a message, and lets a person edit it without changing anything else. */
#ifndef RELMQ_ADMIN_SHOW_PAGE_BODY_H
#define RELMQ_ADMIN_SHOW_PAGE_BODY_H

#include "base/buf.h"

enum { RELMQ__BODY_SHOWN = 256 << 10, RELMQ__BODY_EXCERPT = 4 << 10 /* bytes of a body that a list shows */ };

#define RELMQ__BODY_NOT_EDITABLE                                                             \
	"a browser can edit only plain text of up to 256 KiB with one kind of line end: use" \
	" the option `--edit` of relmq parked replay"

/** Shows a body: JSON indented, text as it is, other bytes in hex. `bytes` is the beginning of a body of `size`
 *  bytes. */
void relmq__page_body(relmq__buf *out, const char *bytes, size_t len, uint64_t size);
/** Shows the lines in which two bodies differ. Bodies that are large, or no text, are shown one after the other. */
void relmq__page_difference(relmq__buf *out, const char *old, size_t old_len, const char *now, size_t now_len);

/** Would the body come back from a textarea as it went in? */
bool relmq__body_is_editable(const relmq__buf *body, uint64_t size);
/** The text for the textarea. JSON in one line is indented, if that can be taken back exactly. */
void relmq__body_to_text(relmq__buf *out, const relmq__buf *body);
/** The text for the textarea from which relmq__body_from_text() has made these bytes. */
void relmq__body_edited_to_text(relmq__buf *out, const relmq__buf *old, const char *bytes, size_t len);
/** Makes a body of the text that the browser sent, with the line ends and the JSON layout of the body `old`. */
void relmq__body_from_text(relmq__buf *out, const relmq__buf *old, const char *text, size_t len);

/* Shared by body.c and difference.c. */
/** Appends JSON with one member on each line. False, and nothing appended: no JSON, or too long when indented. */
bool relmq__body_indent(relmq__buf *out, const char *bytes, size_t len);
/** True if the bytes are only printable characters, tabs and line ends. */
bool relmq__body_is_text(const char *bytes, size_t len);

#endif
