/* admin/show/page/sagas.c - each kind of saga with its counts and its oldest stuck sagas, and the page "/sagas". */
#include <string.h>

#include "admin/show/page/acting.h"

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

void relmq__page_saga_buttons(relmq__buf *out, const char *name, const char *id, relmq__saga_state state)
{
	relmq__action a = { RELMQ__ACT_SAGA_UNDO, .saga = name, .saga_id = id };

	RELMQ__HTML(out, "<div class='buttons'>");
	if (state == RELMQ__SAGA_RUNNING) {
		relmq__page_button(out, &a, "Undo…");
	} else {
		a.kind = RELMQ__ACT_SAGA_RETRY;
		relmq__page_button(out, &a, "Retry…");
		a.kind = RELMQ__ACT_SAGA_SKIP;
		if (state == RELMQ__SAGA_STUCK)
			relmq__page_button(out, &a, "Skip…");
		a.forced = true;
		relmq__page_button(out, &a, "Skip by force…");
	}
	RELMQ__HTML(out, "</div>");
}

static void write_saga(relmq__buf *out, const relmq__seen_saga *saga, bool with_name)
{
	const int64_t since_us = saga->overdue ? saga->due_us : saga->state_us;

	RELMQ__HTML(out, "<li><div class='head'>");
	relmq__page_trace_link(out, saga->id, strlen(saga->id));
	RELMQ__HTML(out, "<small>%s%s%s for %s at step %s</small></div><p class='failure'>%s</p>",
	    with_name ? saga->name : "", with_name ? " · " : "",
	    saga->overdue ? "overdue" : relmq__sagas_state_word(saga->state),
	    relmq__label_span((saga->now_us - since_us) / 1000).text, saga->step,
	    saga->overdue ? RELMQ__SAGAS_OVERDUE_REASON : saga->reason);

	if (relmq__page_acts)
		relmq__page_saga_buttons(out, saga->name, saga->id, saga->state);
	RELMQ__HTML(out, "</li>\n");
}

static void write_kind(relmq__buf *out, const relmq__seen_kind *kind)
{
	RELMQ__HTML(out, "<article class='card'><h3>%s</h3>", kind->name);
	write_counts(out, kind);

	if (kind->examples.count > 0) {
		RELMQ__HTML(out, "<ul class='rows'>\n");
		for (size_t i = 0; i < kind->examples.count; i++)
			write_saga(out, &kind->examples.items[i], false);
		RELMQ__HTML(out, "</ul>\n");
	}

	if (kind->stuck + kind->overdue > (int64_t) kind->examples.count)
		relmq__page_propose(out, "relmq saga list --stuck --saga", kind->name);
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

void relmq__page_saga_list(
    relmq__buf *out, const char *name, relmq__saga_state state, const relmq__sagas *sagas, bool more)
{
	relmq__page_begin(out, "Sagas");
	RELMQ__HTML(out, "<h1>Sagas%s%s</h1><p class='tabs'>", name != NULL ? " of the kind " : "", name);

	for (relmq__saga_state s = RELMQ__SAGA_STUCK; s >= RELMQ__SAGA_RUNNING; s--) {
		RELMQ__HTML(out, "<a aria-current='%s' href='sagas?state=%s", s == state ? "page" : "false",
		    relmq__sagas_state_word(s));
		relmq__html_parameter(out, "saga", name);
		RELMQ__HTML(out, "'>%s</a>", relmq__sagas_state_word(s));
	}

	RELMQ__HTML(out, "</p><ul class='card rows' id='sagas'>\n");
	for (size_t i = 0; i < sagas->count; i++)
		write_saga(out, &sagas->items[i], name == NULL);
	if (sagas->count == 0)
		RELMQ__HTML(out, "<li class='quiet'>No saga is %s.</li>", relmq__sagas_state_word(state));
	if (more)
		RELMQ__HTML(out, "<li class='quiet'>These are the oldest. To find another, trace its id or key.</li>");

	RELMQ__HTML(out, "</ul>\n");
	relmq__page_end(out);
}
