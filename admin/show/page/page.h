/* admin/show/page/page.h - the HTML of `relmq serve`. These functions do no input or output, and any thread may call
 * them. The caller checks `out->failed`. All links are relative, so a proxy may add a prefix. */
#ifndef RELMQ_ADMIN_SHOW_PAGE_PAGE_H
#define RELMQ_ADMIN_SHOW_PAGE_PAGE_H

#include "admin/show/page/view.h"
#include "base/buf.h"

/** The texts of style.css and live.js, each ended by a NUL. */
extern const char *const relmq__page_style, *const relmq__page_script;

typedef struct relmq__page_search {
	const char *text; /* what the user typed: any bytes */
	size_t len;
	bool by_key;
} relmq__page_search;

/** What the charts of a page cover. */
typedef struct relmq__period {
	const relmq__range *range;
	const relmq__time_series *series; /* NULL: the view's own series, which covers relmq__range_of_view */
	const char *error;                /* why `range` cannot be shown; or NULL */
} relmq__period;

struct relmq__trace;

/* The overview and a queue's page load live.js, which keeps them up to date. */
void relmq__page_overview(const relmq__view *view, const relmq__period *p, relmq__buf *out);
/** `queue` is one of the snapshot's configured queues. */
void relmq__page_queue(
    const relmq__view *view, const relmq__seen_queue *queue, const relmq__period *p, relmq__buf *out);
/** Shows `trace`. If `trace` is NULL, shows the sentence `error`, or only the form if `error` is NULL too. */
void relmq__page_trace(
    const relmq__page_search *search, const struct relmq__trace *trace, const char *error, relmq__buf *out);

#endif
