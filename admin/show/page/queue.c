/* admin/show/page/queue.c - the page "/queue": one work queue with its problems, charts, consumers and outcomes. */
#include <string.h>

#include "admin/health/inspect/reasons.h"
#include "admin/show/page/acting.h"
#include "admin/show/page/chart.h"

/* --- charts ---------------------------------------------------------------------------------- */

static void write_charts(
    relmq__buf *out, const relmq__view *view, const relmq__seen_queue *queue, const relmq__period *p)
{
	static const relmq__chart ready = { "Ready", offsetof(relmq__minute, ready), relmq__label_count };
	static const relmq__chart done = { "Done / min", offsetof(relmq__minute, done), relmq__label_count };
	static const relmq__chart latency = { "Latency, p99", offsetof(relmq__minute, latency_ms), relmq__label_span };
	static const relmq__chart retried = { "Retried / min", offsetof(relmq__minute, retried), relmq__label_count };
	static const relmq__chart parked = { "Parked", offsetof(relmq__minute, parked), relmq__label_count };

	const relmq__time_series *recent = relmq__chart_series(view, queue->name);
	const relmq__time_series *series = p->series != NULL ? p->series : recent;
	const relmq__minute now = relmq__figures_of_queue(view->snapshot, queue);

	RELMQ__HTML(out, "<section id='charts'>");
	relmq__page_ranges(out, view, "Charts", queue->name, p);
	RELMQ__HTML(out, "<div class='card charts large'>\n");

	relmq__chart_write(out, &ready, series, now.ready);
	relmq__chart_write(out, &done, series, relmq__chart_newest(&done, recent));
	relmq__chart_write(out, &latency, series, now.latency_ms);
	relmq__chart_write(out, &retried, series, relmq__chart_newest(&retried, recent));
	relmq__chart_write(out, &parked, series, now.parked);

	RELMQ__HTML(out, "</div></section>\n");
}

/* --- now ------------------------------------------------------------------------------------- */

static void write_amount(relmq__buf *out, const char *lead, relmq__amount a, const char *what)
{
	RELMQ__HTML(out, "%s%s%s %s", lead, relmq__at_least(a), relmq__label_count(a.count).text, what);
}

static void write_messages(relmq__buf *out, const relmq__snapshot *s, const relmq__seen_queue *queue)
{
	const relmq__deferred_counts *l = &queue->deferred;
	const int64_t retrying = relmq__seen_delayed(queue).count;

	if (!relmq__without_broker(s)) {
		RELMQ__HTML(out, "<dt>Messages</dt><dd>%s ready", relmq__label_count(queue->ready).text);
		if (retrying >= 0)
			RELMQ__HTML(out, " · %s waiting for a retry, for the service, or behind a held key",
			    relmq__label_count(retrying).text);
		RELMQ__HTML(out, "</dd>");
	}

	if (!l->part.known || (!relmq__without_broker(s) && queue->progress.deferred.count == 0))
		return;

	RELMQ__HTML(out, "<dt>%s</dt><dd>", relmq__without_broker(s) ? "Messages" : "In the database");
	for (int i = 0; i < RELMQ__DEFERRED_STATES; i++)
		if (i != RELMQ__DEFERRED_SERVICE || l->of[i].count > 0) /* most handlers have no service */
			write_amount(out, i > 0 ? " · " : "", l->of[i], relmq__deferred_state_words[i]);
	RELMQ__HTML(out, "%s</dd>", l->estimated ? " (states estimated)" : "");
}

static void write_consumers(relmq__buf *out, const relmq__snapshot *s, const relmq__seen_queue *queue)
{
	const relmq__reports *all = &s->consumers;

	RELMQ__HTML(out, "<dt>State</dt><dd>");
	relmq__page_queue_state(out, queue);

	for (size_t i = 0; s->reports.known && i < all->process_count; i++) {
		const relmq__report *r = &all->processes[i].report;
		if (all->processes[i].live && strcmp(all->processes[i].queue, queue->name) == 0)
			RELMQ__HTML(out, "<br><small>process %d on %s%s%s%s</small>", (int) r->pid, r->host,
			    r->wants.stopped_for_us != 0 ? " · stopped for the pause" : "",
			    r->wants.note[0] != '\0' ? " · " : "", r->wants.note);
	}

	RELMQ__HTML(out, "</dd>");
}

static void write_pause(relmq__buf *out, const relmq__hand_pause *pause, int64_t clock_us)
{
	RELMQ__HTML(out, "<dt>Pause</dt><dd class='failure' id='pause'>");
	relmq__page_ago(out, pause->since_us, clock_us);
	RELMQ__HTML(out, " by %s%s%s</dd>", pause->who, pause->why[0] != '\0' ? ": " : "", pause->why);
}

/* Without serve.actions, a paused queue shows the command to resume. */
static void write_buttons(relmq__buf *out, const relmq__seen_queue *queue)
{
	const bool paused = relmq__seen_pause(queue) != NULL;
	const relmq__action a = { paused ? RELMQ__ACT_RESUME : RELMQ__ACT_PAUSE, .queue = queue->name };
	const bool acts = relmq__page_acts && queue->row != NULL;

	RELMQ__HTML(out, "<div class='buttons'>");
	if (relmq__page_has_waiting(queue)) {
		RELMQ__HTML(out, "<a class='button' href='waiting?");
		relmq__html_parameter(out, "queue", queue->name);
		RELMQ__HTML(out, "'>Waiting messages and open calls</a>");
	}
	if (acts)
		relmq__page_button(out, &a, paused ? "Resume…" : "Pause…");
	RELMQ__HTML(out, "</div>");

	if (!acts && paused) {
		RELMQ__HTML(out,
		    "<p class='quiet'>Messages run again after this command, so ask whoever paused the queue:</p>");
		relmq__page_propose(out, "relmq queue resume", queue->name);
	}
}

static void write_holder(relmq__buf *out, const char *lead, const relmq__process_report *p)
{
	if (p != NULL)
		RELMQ__HTML(out, " · %sprocess %d on %s", lead, (int) p->report.pid, p->report.host);
}

static void write_partitions(relmq__buf *out, const relmq__seen_queue *queue)
{
	RELMQ__HTML(out, "<dt>Partitions</dt><dd><p>%s · %s not yet routed", relmq__seen_layout(queue).text,
	    relmq__label_count(queue->work.ready).text);
	write_holder(out, "routed by ", queue->router);
	RELMQ__HTML(out, "</p><ul class='partitions'>\n");

	for (unsigned i = 0; i < queue->partition_count; i++) {
		const relmq__seen_partition *p = &queue->partitions[i];
		if (!relmq__seen_partition_matters(queue, i))
			continue;

		RELMQ__HTML(out, "<li><b>p%d</b> %s ready<small>", (int) i, relmq__label_count(p->queue.ready).text);
		if (p->queue.state == RELMQ__QUEUE_MISSING || p->queue.consumers == 0)
			RELMQ__HTML(
			    out, " · <span class='tone stop'>%s</span>", p->queue.exists ? "no consumer" : "missing");
		else
			write_holder(out, "", p->holder);
		RELMQ__HTML(out, "</small></li>\n");
	}

	RELMQ__HTML(out, "</ul></dd>");
}

static void write_last_failure(relmq__buf *out, const relmq__report_failure *failure, int64_t clock_us)
{
	RELMQ__HTML(out, "<dt>Last failure</dt><dd class='failure'>");
	relmq__page_trace_link(out, failure->msg_id, strlen(failure->msg_id));
	RELMQ__HTML(out, ", ");
	relmq__page_ago(out, failure->at_ms * 1000, clock_us);
	RELMQ__HTML(out, " · %s</dd>", failure->reason);
}

static void write_hint(relmq__buf *out, const char *title, relmq__bottleneck_text hint)
{
	if (hint.text[0] != '\0')
		RELMQ__HTML(out, "<dt>%s</dt><dd>%s</dd>", title, hint.text);
}

static void write_now(relmq__buf *out, const relmq__snapshot *s, const relmq__seen_queue *queue)
{
	RELMQ__HTML(out, "<section id='now'><dl class='card'>");
	write_consumers(out, s, queue);

	if (relmq__seen_pause(queue) != NULL)
		write_pause(out, relmq__seen_pause(queue), s->clock_us);
	write_messages(out, s, queue);
	if (relmq__seen_partitioned(queue))
		write_partitions(out, queue);
	if (relmq__is_audited(s, queue))
		RELMQ__HTML(out, "<dt>Audit</dt><dd>%s</dd>", relmq__audit_say(s, queue).text);

	write_hint(out, "Bottleneck", relmq__bottleneck_say(s, queue->report, ""));
	write_hint(out, "Batches", relmq__batches_say(queue->report));
	write_hint(out, "Order", relmq__keyless_say(s, queue->report));
	if (queue->report != NULL && queue->report->sum.total.once_per_drops > 0)
		RELMQ__HTML(out, "<dt>Dropped by once_per</dt><dd>%s</dd>",
		    relmq__label_count((int64_t) queue->report->sum.total.once_per_drops).text);
	write_hint(out, "Ids", relmq__unused_id_from_say(s, queue->report));
	write_hint(out, "Sagas", relmq__unused_once_per_say(s, queue->report));
	if (queue->report != NULL && queue->report->sum.failure.at_ms > 0)
		write_last_failure(out, &queue->report->sum.failure, s->clock_us);

	RELMQ__HTML(out, "</dl>");
	write_buttons(out, queue);
	RELMQ__HTML(out, "</section>\n");
}

/* --- parked messages ------------------------------------------------------------------------- */

static void write_groups(relmq__buf *out, const relmq__reasons *reasons, int64_t parked)
{
	RELMQ__HTML(out, "<ul class='rows reasons'>\n");

	for (size_t i = 0; i < reasons->count; i++) {
		const relmq__reason_group *group = &reasons->groups[i];
		RELMQ__HTML(out, "<li><b>%s</b><p><span>%s</span><small>%s ", relmq__label_count(group->count).text,
		    group->reason[0] != '\0' ? group->reason : "(no reason given)",
		    group->count > 1 ? "Trace the newest:" : "Trace:");
		relmq__page_trace_link(out, group->msg_id.text, group->msg_id.len);
		RELMQ__HTML(out, "</small></p></li>\n");
		parked -= group->count;
	}

	if (parked > 0)
		RELMQ__HTML(out,
		    "<li><b>%s</b><p class='quiet'>not grouped here; the command lists all reasons</p></li>\n",
		    relmq__label_count(parked).text);
	RELMQ__HTML(out, "</ul>\n");
}

static void write_parked(relmq__buf *out, const relmq__view *view, const relmq__seen_queue *queue)
{
	const relmq__snapshot *s = view->snapshot;
	const relmq__reasons *reasons = view->reasons != NULL ? &view->reasons[queue - s->queues] : NULL;
	const int64_t parked = relmq__reasons_parked(queue);

	RELMQ__HTML(out, "<section id='parked'><h2>Parked messages</h2>");
	if (parked == 0) {
		RELMQ__HTML(out, "<p class='quiet'>%s</p></section>\n",
		    relmq__figures_of_queue(s, queue).parked < 0 ? "Not known." : "No message is parked.");
		return;
	}

	RELMQ__HTML(out, "<article class='card'><h3>%s%s parked</h3>\n", relmq__label_count(parked).text,
	    relmq__seen_parked(queue).cut ? " or more" : "");
	if (reasons != NULL && reasons->part.known)
		write_groups(out, reasons, parked);
	else
		relmq__page_not_known(
		    out, reasons != NULL ? reasons->part.why : "the reasons cannot be read from the database");

	if (relmq__page_acts) {
		RELMQ__HTML(out, "<div class='buttons'><a class='button' href='parked?");
		relmq__html_parameter(out, "queue", queue->name);
		RELMQ__HTML(out, "'>Browse</a></div>");
	} else {
		relmq__page_propose(out, "relmq parked list --by reason --queue", queue->name);
	}

	RELMQ__HTML(out, "</article></section>\n");
}

/* --- the page -------------------------------------------------------------------------------- */

void relmq__page_queue(const relmq__view *view, const relmq__seen_queue *queue, const relmq__period *p, relmq__buf *out)
{
	relmq__page_begin_live(out, queue->name, view, p);
	RELMQ__HTML(out, "<h1><small><a href='./#queues'>Queues</a> /</small> %s</h1>", queue->name);
	relmq__page_inspected(out, view);

	relmq__page_problems(out, view, queue->name);
	write_now(out, view->snapshot, queue);
	write_charts(out, view, queue, p);
	write_parked(out, view, queue);
	relmq__page_successes(out, view, queue);

	relmq__page_end(out);
}
