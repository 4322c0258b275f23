/* admin/page/sagas.c - each kind of saga with its counts and its oldest stuck sagas. */
#include <string.h>

#include "admin/page/parts.h"

static void write_counts(relmq__buf *out, const relmq__seen_kind *kind)
{
	static const char *const captions[] = { "", "Running", "Undoing", "Stuck", "Done, 1 h", "Undone, 1 h" };
	RELMQ__HTML(out, "<div class='charts'>");
	for (int state = RELMQ__SAGA_RUNNING; state <= RELMQ__SAGA_UNDONE; state++)
		RELMQ__HTML(out, "<figure><figcaption>%s</figcaption><b class='%s'>%s</b></figure>", captions[state],
		    state == RELMQ__SAGA_STUCK && kind->stuck > 0 ? "tone warn" : "",
		    relmq__label_count(kind->counts[state]).text);
	RELMQ__HTML(out, "</div>\n");
}

static void write_example(relmq__buf *out, const relmq__seen_saga *saga)
{
	const int64_t since_us = saga->overdue ? saga->due_us : saga->state_us;
	RELMQ__HTML(out, "<li><div class='head'>");
	relmq__page_trace_link(out, saga->id, strlen(saga->id));
	RELMQ__HTML(out, "<small>%s for %s at step %s</small></div><p class='failure'>%s</p></li>\n",
	    saga->overdue ? "overdue" : "stuck", relmq__label_span((saga->now_us - since_us) / 1000).text, saga->step,
	    saga->overdue ? RELMQ__SAGAS_OVERDUE_REASON : saga->reason);
}

static void write_kind(relmq__buf *out, const relmq__seen_kind *kind)
{
	RELMQ__HTML(out, "<article class='card'><h3>%s</h3>", kind->name);
	write_counts(out, kind);
	if (kind->examples.count > 0) {
		RELMQ__HTML(out, "<ul class='rows'>\n");
		for (size_t i = 0; i < kind->examples.count; i++)
			write_example(out, &kind->examples.items[i]);
		RELMQ__HTML(out, "</ul>\n");
	}
	if (kind->stuck + kind->overdue > (int64_t) kind->examples.count)
		relmq__page_command(out, "relmq saga list --stuck");
	RELMQ__HTML(out, "</article>\n");
}

void relmq__page_sagas(relmq__buf *out, const relmq__view *view)
{
	const relmq__seen_kinds *kinds = &view->snapshot->sagas;
	if (kinds->count == 0 && view->settings->saga_count == 0)
		return;
	RELMQ__HTML(out, "<section id='sagas'><h2>Sagas</h2>\n");
	if (!kinds->part.known)
		relmq__page_not_known(out, kinds->part.why);
	for (size_t i = 0; kinds->part.known && i < kinds->count; i++)
		write_kind(out, &kinds->items[i]);
	RELMQ__HTML(out, "</section>\n");
}
