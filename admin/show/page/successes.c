/* admin/show/page/successes.c - the latest successes of one queue, or of all. */
#include "admin/health/inspect/latest.h"
#include "admin/show/page/parts.h"

enum { SHOWN_OF_ALL = 5 };

typedef struct entry {
	const relmq__success *success;
	const char *queue;
	const struct relmq__success_facts *facts;
	bool knows_failures;
} entry;

/* Inserts `e` into `all`, which keeps the newest `max` entries, newest first. Returns the new count. */
static size_t insert(entry *all, size_t count, size_t max, entry e)
{
	size_t at = count;
	for (; at > 0 && all[at - 1].success->at_us < e.success->at_us; at--)
		if (at < max)
			all[at] = all[at - 1];
	if (at < max)
		all[at] = e;
	return count < max ? count + 1 : max;
}

static void write_entry(relmq__buf *out, const entry *e, bool with_queue, int64_t clock_us)
{
	const struct relmq__success_facts *f = e->facts;

	RELMQ__HTML(out, "<li class='head'>");
	relmq__page_trace_link(out, e->success->id, e->success->id_len);

	RELMQ__HTML(out, "<small>%s%s", with_queue ? e->queue : "", with_queue ? " · " : "");
	if (f->type[0] != '\0')
		RELMQ__HTML(out, "type %s · ", f->type);
	if (f->key[0] != '\0')
		RELMQ__HTML(out, "key %s · ", f->key);
	if (f->written_us != 0 && f->written_us <= e->success->at_us)
		RELMQ__HTML(out, "took %s · ", relmq__label_span((e->success->at_us - f->written_us) / 1000).text);
	RELMQ__HTML(out, "done %s", e->knows_failures && f->failures == 0 ? "at attempt 1, " : "");
	relmq__page_ago(out, e->success->at_us, clock_us);
	RELMQ__HTML(out, "</small>");

	if (f->failures > 0)
		RELMQ__HTML(out, "<p class='failure quiet'>After %s failure%s: %s</p>",
		    relmq__label_count(f->failures).text, f->failures == 1 ? "" : "s", f->reason);
	RELMQ__HTML(out, "</li>\n");
}

void relmq__page_successes(relmq__buf *out, const relmq__view *view, const relmq__seen_queue *only)
{
	const relmq__snapshot *s = view->snapshot;
	entry newest[RELMQ__LATEST_MAX];
	size_t count = 0, max = only != NULL ? RELMQ__LATEST_MAX : SHOWN_OF_ALL;
	const char *why = view->latest == NULL ? "the inbox has not been read" : NULL;

	for (size_t i = 0; view->latest != NULL && i < s->queue_count; i++) {
		const relmq__latest *l = &view->latest[i];
		if (only != NULL && only != &s->queues[i])
			continue;
		why = l->part.known ? why : l->part.why;
		for (size_t n = 0; l->part.known && n < l->count; n++)
			count = insert(newest, count, max,
			    (entry){ &l->items[n], s->queues[i].name, &l->facts[n], l->knows_failures });
	}

	RELMQ__HTML(out, "<section id='successes'><h2>Latest successes</h2>");
	if (count > 0)
		RELMQ__HTML(out, "<ul class='card rows touched'>\n");
	for (size_t i = 0; i < count; i++)
		write_entry(out, &newest[i], only == NULL, s->clock_us);
	if (count > 0)
		RELMQ__HTML(out, "</ul>");

	if (why != NULL)
		relmq__page_not_known(out, why);
	else if (count == 0)
		RELMQ__HTML(out, "<p class='quiet'>The inbox has none.</p>");

	RELMQ__HTML(out, "</section>\n");
}
