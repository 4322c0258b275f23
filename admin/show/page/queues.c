/* admin/show/page/queues.c - the table of all work queues, a row each. */
#include <string.h>

#include "admin/show/page/chart.h"
#include "admin/show/page/parts.h"

void relmq__page_queue_link(relmq__buf *out, const char *name)
{
	RELMQ__HTML(out, "<a href='queue?");
	relmq__html_parameter(out, "name", name);
	RELMQ__HTML(out, "'>%s</a>", name);
}

void relmq__page_queue_state(relmq__buf *out, const relmq__seen_queue *queue)
{
	if (queue->work.state == RELMQ__QUEUE_MISSING)
		RELMQ__HTML(out, "<span class='tone stop'>missing</span>");
	else if (queue->work.state == RELMQ__QUEUE_NO_LEADER)
		RELMQ__HTML(out, "<span class='tone stop'>no leader</span>");
	else if (relmq__seen_pause(queue) != NULL)
		RELMQ__HTML(out, "<span class='tone warn'>%s</span>", queue->is_pausing ? "pausing" : "paused by hand");
	else if (queue->work.state != RELMQ__QUEUE_COUNTED)
		RELMQ__HTML(out, "not known");
	else if (queue->consumers == 0)
		RELMQ__HTML(out, "<span class='tone stop'>no consumer</span>");
	else
		RELMQ__HTML(
		    out, "%s consumer%s", relmq__label_count(queue->consumers).text, queue->consumers == 1 ? "" : "s");
}

/* The queue's first problem that its state and its numbers do not show already; or else its bottleneck. */
static void write_trouble(relmq__buf *out, const relmq__view *view, const relmq__seen_queue *queue)
{
	const relmq__findings *all = view->findings;

	for (const relmq__finding *f = all->items; f < all->items + all->count; f++) {
		if (!relmq__finding_is_problem(f) || !relmq__finding_is_of_queue(f, queue->name) ||
		    strcmp(f->name, "no-consumer") == 0 || strcmp(f->name, "parked") == 0 ||
		    queue->work.state == RELMQ__QUEUE_MISSING)
			continue;
		RELMQ__HTML(out, " · <span class='tone %s'>%s</span>", f->stands_still ? "stop" : "warn", f->name);
		return;
	}

	if (relmq__failing_of(view->snapshot, all, queue, &(relmq__failing){ 0 }))
		RELMQ__HTML(out, " · <span class='tone warn'>failing</span>");
	else if (view->snapshot->reports.known && queue->report != NULL &&
	    queue->report->sum.bottleneck.cause != RELMQ__CAUSE_NONE)
		RELMQ__HTML(out, " · bottleneck: %s", relmq__cause_names[queue->report->sum.bottleneck.cause]);
}

/* A zero is pale, so that the other numbers stand out. */
static void write_count(relmq__buf *out, const char *class, int64_t count, bool cut)
{
	RELMQ__HTML(out, "<td class='%s%s'>%s%s</td>", class, count <= 0 ? " zero" : "", relmq__label_count(count).text,
	    cut ? "+" : "");
}

static void write_deferred(
    relmq__buf *out, const relmq__seen_queue *queue, relmq__deferred_state state, const char *end)
{
	const relmq__amount a = queue->deferred.of[state];
	if (queue->deferred.part.known && a.count > 0)
		RELMQ__HTML(out, " · %s%s %s%s", relmq__at_least(a), relmq__label_count(a.count).text,
		    relmq__deferred_state_words[state], end);
}

static void write_row(relmq__buf *out, const relmq__view *view, const relmq__seen_queue *queue)
{
	static const relmq__chart done = { "", offsetof(relmq__minute, done), relmq__label_count };
	const relmq__snapshot *s = view->snapshot;
	const relmq__time_series *series = relmq__chart_series(view, queue->name);
	const relmq__minute now = relmq__figures_of_queue(s, queue);
	const int64_t rate = relmq__chart_newest(&done, series);

	RELMQ__HTML(out, "<tr><th scope='row'>");
	relmq__page_queue_link(out, queue->name);
	RELMQ__HTML(out, " <small>");
	relmq__page_queue_state(out, queue);

	if (!relmq__without_broker(s))
		write_deferred(out, queue, RELMQ__DEFERRED_WAITING, " in the database");
	write_deferred(out, queue, RELMQ__DEFERRED_SERVICE, "");
	write_deferred(out, queue, RELMQ__DEFERRED_HELD, "");
	write_trouble(out, view, queue);
	if (relmq__is_audited(s, queue))
		RELMQ__HTML(out, "<br>%s", relmq__audit_say(s, queue).text);
	RELMQ__HTML(out, "</small></th>");

	write_count(out, "", now.ready, relmq__without_broker(s) && queue->deferred.of[RELMQ__DEFERRED_WAITING].cut);
	write_count(out, "", relmq__seen_delayed(queue).count, relmq__seen_delayed(queue).cut);
	write_count(out, now.parked > 0 ? "tone warn" : "", now.parked, relmq__seen_parked(queue).cut);
	RELMQ__HTML(out, "<td class='wide%s'>%s</td>", now.latency_ms < 0 ? " zero" : "",
	    relmq__label_span(now.latency_ms).text);
	write_count(out, "wide", rate, false);

	RELMQ__HTML(out, "<td class='wide line'>");
	(void) relmq__chart_draw(out, &done, series, rate);
	RELMQ__HTML(out, "</td></tr>\n");
}

void relmq__page_queues(relmq__buf *out, const relmq__view *view)
{
	const relmq__snapshot *s = view->snapshot;

	RELMQ__HTML(out, "<section id='queues'><h2>Queues</h2>");
	if (s->queue_count == 0) {
		RELMQ__HTML(out,
		    "<p class='quiet'>The configuration names no queue in <code>consumer.queues</code> or"
		    " <code>dlx.queues</code>.</p></section>\n");
		return;
	}

	RELMQ__HTML(out,
	    "<div class='card'><table><thead><tr><th>Queue</th><th>Ready</th><th>Retrying or held</th>"
	    "<th id='parked'>Parked</th><th class='wide'>Latency, p99</th><th class='wide'>Done / min</th>"
	    "<th class='wide line'>last %s</th></tr></thead><tbody>\n",
	    relmq__range_of_view->words);

	for (size_t i = 0; i < s->queue_count; i++)
		write_row(out, view, &s->queues[i]);
	RELMQ__HTML(out, "</tbody></table></div></section>\n");
}
