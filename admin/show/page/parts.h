/* admin/show/page/parts.h - the parts that the pages are made of. A tone is a class of style.css: "good", "warn",
 * "stop" or "". */
#ifndef RELMQ_ADMIN_SHOW_PAGE_PARTS_H
#define RELMQ_ADMIN_SHOW_PAGE_PARTS_H

#include "admin/health/rules/findings.h"
#include "admin/show/page/html.h"
#include "admin/show/page/page.h"
#include "program/proposal.h"

enum { RELMQ__PAGE_ROWS = 50 };

/* layout.c */
/** Do the pages lead to actions? Set before the first request. */
extern bool relmq__page_acts;
void relmq__page_begin(relmq__buf *out, const char *title);
/** As relmq__page_begin(), for a page that keeps itself up to date through live.js. */
void relmq__page_begin_live(relmq__buf *out, const char *title, const relmq__view *view, const relmq__period *p);
void relmq__page_end(relmq__buf *out);
/** The line under a headline, with the time of the inspection. */
void relmq__page_inspected(relmq__buf *out, const relmq__view *view);
void relmq__page_ago(relmq__buf *out, int64_t at_us, int64_t clock_us);
/** Writes a heading with links that choose the time range of the charts: those of `queue`, or with NULL of the
 *  outbox. */
void relmq__page_ranges(
    relmq__buf *out, const relmq__view *view, const char *heading, const char *queue, const relmq__period *p);
/** Shows a shell command for the user to copy; nothing for NULL or "". */
void relmq__page_command(relmq__buf *out, const char *command);
/** Shows a command for this installation. `value`, unless it is NULL, is quoted and follows `lead`. */
void relmq__page_propose(relmq__buf *out, const char *lead, const char *value);
/** A paragraph of these classes, with relmq__html_prose(). */
void relmq__page_prose(relmq__buf *out, const char *classes, const char *text);
void relmq__page_not_known(relmq__buf *out, const char *why);
void relmq__page_trace_link(relmq__buf *out, const char *msg_id, size_t len);
/** The box that starts a trace, filled in from `search`. */
void relmq__page_trace_form(relmq__buf *out, const relmq__page_search *search);
/** Show an error: as a sentence within a page, and as a whole page. */
void relmq__page_sentence(relmq__buf *out, const char *error);
void relmq__page_error(relmq__buf *out, const char *error);
/** A box to tick, for one item of an action. */
void relmq__page_checkbox(relmq__buf *out, const char *item, const char *name);
/** Writes the links to the previous and the next page of a list. `address` is markup, and is freed. */
void relmq__page_prev_next(relmq__buf *out, relmq__buf *address, uint64_t offset, uint64_t shown, bool more);

/* timeline.c */
void relmq__page_timeline(relmq__buf *out, const relmq__page_search *search, const struct relmq__trace *trace);

/* problems.c */
/** False if the page "/waiting" is known to have nothing of the queue. */
bool relmq__page_has_waiting(const relmq__seen_queue *queue);
/** Writes the problems, first those that stop messages. With a `queue`, only the problems that concern that queue. */

typedef struct relmq__headline {
	char text[100];
} relmq__headline;

/** Such as "1 problem, messages stand still, 2 queues are failing"; "" without problems and failing queues. */
relmq__headline relmq__page_headline(int64_t problems, bool stands_still, int64_t failing);
void relmq__page_problems(relmq__buf *out, const relmq__view *view, const char *queue);
void relmq__page_unanswered(relmq__buf *out, const relmq__findings *findings);

/* queues.c */
void relmq__page_queue_link(relmq__buf *out, const char *name);
/** Writes the queue's state in a few words, such as "2 consumers". */
void relmq__page_queue_state(relmq__buf *out, const relmq__seen_queue *queue);

/* The sections of the overview. */
void relmq__page_sagas(relmq__buf *out, const relmq__view *view); /* writes nothing if sagas are not used */
void relmq__page_versions(relmq__buf *out, const relmq__snapshot *s);
void relmq__page_checks(relmq__buf *out, const relmq__view *view);   /* writes nothing if no check is configured */
void relmq__page_services(relmq__buf *out, const relmq__view *view); /* writes nothing without other services */
void relmq__page_queues(relmq__buf *out, const relmq__view *view);
void relmq__page_relays(relmq__buf *out, const relmq__view *view, const relmq__period *p);
/** Writes the latest successes of the queue `only`, or with NULL of all queues. */
void relmq__page_successes(relmq__buf *out, const relmq__view *view, const relmq__seen_queue *only);

#endif
