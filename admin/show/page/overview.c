/* admin/show/page/overview.c - the page "/": its headline and the order of its sections. */
#include "admin/show/page/parts.h"

static void write_acknowledged(relmq__buf *out, const relmq__unsafe_settings *all)
{
	for (const relmq__unsafe_setting *s = all->items; s < all->items + all->count; s++) {
		const relmq__acknowledgement *a = &s->acknowledgement;
		if (s->is_acknowledged)
			RELMQ__HTML(out, "<p class='quiet'>Acknowledged: %s, at %s UTC by %s%s%s</p>\n", s->subject,
			    a->at, a->who, a->why[0] != '\0' ? ": " : "", a->why);
	}
}

void relmq__page_overview(const relmq__view *view, const relmq__period *p, relmq__buf *out)
{
	int64_t problems = 0, failing = (int64_t) relmq__failing_count(view->snapshot, view->findings);
	bool stands_still = false, all_known = true;

	for (size_t i = 0; i < view->findings->count; i++) {
		const relmq__finding *finding = &view->findings->items[i];
		all_known = all_known && finding->answer != RELMQ__NOT_KNOWN;
		if (relmq__finding_is_problem(finding)) {
			problems++;
			stands_still = stands_still || finding->stands_still;
		}
	}

	const relmq__headline counted = relmq__page_headline(problems, stands_still, failing);
	const char *headline = all_known ? "No problems" : "No known problems";
	const char *tone = all_known ? "good" : "";
	if (counted.text[0] != '\0') {
		headline = counted.text;
		tone = stands_still ? "stop" : "warn";
	}

	relmq__page_begin_live(out, headline, view, p);
	RELMQ__HTML(out, "<h1 class='%s'>%s</h1>", tone, headline);
	relmq__page_inspected(out, view);
	relmq__page_trace_form(out, &(relmq__page_search){ .text = "" });

	relmq__page_problems(out, view, NULL);
	relmq__page_services(out, view);
	relmq__page_queues(out, view);
	if (view->snapshot->queue_count > 0)
		relmq__page_successes(out, view, NULL);
	relmq__page_sagas(out, view);
	relmq__page_relays(out, view, p);
	relmq__page_checks(out, view);
	write_acknowledged(out, &view->snapshot->durability.unsafe);
	relmq__page_versions(out, view->snapshot);
	relmq__page_unanswered(out, view->findings);

	relmq__page_end(out);
}
