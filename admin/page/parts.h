/* admin/page/parts.h - the parts that the two pages are made of. A tone is a class of style.css: "good", "warn",
 * "stop" or "". */
#ifndef RELMQ_ADMIN_PAGE_PARTS_H
#define RELMQ_ADMIN_PAGE_PARTS_H

#include "admin/page/html.h"
#include "admin/page/page.h"
#include "admin/problems/findings.h"

/* layout.c */
void relmq__page_begin(relmq__buf *out, const char *title);
void relmq__page_end(relmq__buf *out);
/** A command to copy; nothing for NULL or "". */
void relmq__page_command(relmq__buf *out, const char *command);
void relmq__page_not_known(relmq__buf *out, const char *why);
void relmq__page_trace_link(relmq__buf *out, const char *msg_id, size_t len);
/** The forms that start a trace, filled in from `search`. */
void relmq__page_trace_forms(relmq__buf *out, const relmq__page_search *search);

/* The sections of the overview. */
void relmq__page_sagas(relmq__buf *out, const relmq__view *view);  /* nothing where sagas are not used */
void relmq__page_checks(relmq__buf *out, const relmq__view *view); /* nothing without checks */
void relmq__page_queues(relmq__buf *out, const relmq__view *view);
void relmq__page_relays(relmq__buf *out, const relmq__view *view);
void relmq__page_parked(relmq__buf *out, const relmq__view *view);

#endif
