/* admin/page/queues.c - one card for each work queue, and its parked messages by reason. */
#include <string.h>

#include "admin/page/chart.h"
#include "admin/page/parts.h"
#include "admin/problems/findings.h"
#include "admin/serve/reasons.h"
#include "admin/serve/view.h"
#include "admin/shell.h"

static void write_state(relmq__buf *out, const relmq__snapshot *s, const relmq__seen_queue *queue)
{
	const int64_t consumers = queue->consumers, retrying = relmq__figures_retrying(s, queue);
	if (queue->work.state == RELMQ__QUEUE_MISSING)
		RELMQ__HTML(out, "<span class='tone stop'>missing</span>");
	else if (queue->work.state == RELMQ__QUEUE_NO_LEADER)
		RELMQ__HTML(out, "<span class='tone stop'>no leader</span>");
	else if (queue->work.state != RELMQ__QUEUE_COUNTED)
		RELMQ__HTML(out, "not known");
	else if (consumers == 0)
		RELMQ__HTML(out, "<span class='tone stop'>no consumer</span>");
	else
		RELMQ__HTML(out, "%s consumer%s", relmq__label_count(consumers).text, consumers == 1 ? "" : "s");
	if (retrying > 0)
		RELMQ__HTML(out, " · %s waiting for a retry", relmq__label_count(retrying).text);
}

/* A failure from before the charts begin is left out. */
static void write_last_failure(relmq__buf *out, const relmq__report_failure *failure, int64_t clock_us)
{
	const int64_t age_s = clock_us / 1000000 - failure->at_ms / 1000;
	if (age_s / 60 >= RELMQ__CHART_MINUTES)
		return;
	RELMQ__HTML(out,
	    "<p class='quiet failure'>Last failure, %s ago: ", relmq__label_span(age_s > 0 ? age_s * 1000 : 0).text);
	relmq__page_trace_link(out, failure->msg_id, strlen(failure->msg_id));
	RELMQ__HTML(out, " · %s</p>", failure->reason);
}

static void write_holder(relmq__buf *out, const char *lead, const relmq__process_report *p)
{
	if (p != NULL)
		RELMQ__HTML(out, " · %sprocess %d on %s", lead, (int) p->report.pid, p->report.host);
}

static void write_partitions(relmq__buf *out, const relmq__seen_queue *queue)
{
	RELMQ__HTML(out, "<p class='quiet'>%s · %s not yet routed", relmq__seen_layout(queue).text,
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
	RELMQ__HTML(out, "</ul>");
}

static void write_queue(relmq__buf *out, const relmq__view *view, const relmq__seen_queue *queue)
{
	static const relmq__chart ready = { "Ready", offsetof(relmq__minute, ready), relmq__label_count };
	static const relmq__chart done = { "Done / min", offsetof(relmq__minute, done), relmq__label_count };
	static const relmq__chart latency = { "Latency, p99", offsetof(relmq__minute, latency_ms), relmq__label_span };
	static const relmq__chart retried = { "Retried / min", offsetof(relmq__minute, retried), relmq__label_count };
	static const relmq__chart parked = { "Parked", offsetof(relmq__minute, parked), relmq__label_count };
	const relmq__series *series = relmq__chart_series(view, queue->name);
	const relmq__minute now = relmq__figures_of_queue(view->snapshot, queue);
	RELMQ__HTML(out, "<article class='card'><div class='head'><h3>%s</h3><small>", queue->name);
	write_state(out, view->snapshot, queue);
	RELMQ__HTML(out, "</small></div><div class='charts'>\n");
	relmq__chart_write(out, &ready, series, now.ready);
	relmq__chart_write(out, &done, series, relmq__chart_newest(&done, series));
	relmq__chart_write(out, &latency, series, now.latency_ms);
	relmq__chart_write(out, &retried, series, relmq__chart_newest(&retried, series));
	relmq__chart_write(out, &parked, series, now.parked);
	RELMQ__HTML(out, "</div>");
	if (relmq__seen_partitioned(queue))
		write_partitions(out, queue);
	const relmq__bottleneck_text bottleneck = relmq__bottleneck_say(view->snapshot, queue->report, "Bottleneck: ");
	if (bottleneck.text[0] != '\0')
		RELMQ__HTML(out, "<p class='quiet failure'>%s</p>", bottleneck.text);
	if (queue->report != NULL)
		write_last_failure(out, &queue->report->sum.failure, view->snapshot->clock_us);
	RELMQ__HTML(out, "</article>\n");
}

void relmq__page_queues(relmq__buf *out, const relmq__view *view)
{
	RELMQ__HTML(out, "<section id='queues'><h2>Queues</h2><p class='quiet'>");
	if (view->snapshot->queue_count == 0)
		RELMQ__HTML(out,
		    "The configuration names no queue in <code>consumer.queues</code> or <code>dlx.queues</code>.");
	else if (view->series_count == 0)
		RELMQ__HTML(
		    out, "No charts: the table <code>relmq_minute</code> cannot be read. A dash means not known.");
	else
		RELMQ__HTML(
		    out, "Now, and the last %d hours. A dash or a gap means not known.", RELMQ__CHART_MINUTES / 60);
	RELMQ__HTML(out, "</p>\n");
	for (size_t i = 0; i < view->snapshot->queue_count; i++)
		write_queue(out, view, &view->snapshot->queues[i]);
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

static void write_commands(relmq__buf *out, bool without_broker, const relmq__seen_queue *queue)
{
	if (queue->parking.ready > 0 || without_broker) {
		relmq__buf command = { 0 };
		relmq__buf_adds(&command, "relmq-dlx list --by reason --queue ");
		relmq__shell_word(&command, queue->name, strlen(queue->name));
		relmq__page_command(out, command.failed ? NULL : command.data);
		relmq__buf_free(&command);
	}
	if (queue->parked.count > 0 && !without_broker)
		relmq__page_command(
		    out, "SELECT queue, reason, COUNT(*) FROM message_parked WHERE replayed_at IS NULL GROUP BY 1, 2;");
}

static void write_parked(
    relmq__buf *out, const relmq__snapshot *s, const relmq__seen_queue *queue, const relmq__reasons *reasons)
{
	const int64_t parked = relmq__reasons_parked(queue);
	RELMQ__HTML(out, "<article class='card'><div class='head'><h3>%s</h3><small>%s%s parked</small></div>\n",
	    queue->name, relmq__label_count(parked).text, queue->parked.count >= RELMQ__ROWS_SAMPLED ? " or more" : "");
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
		write_commands(out, relmq__without_broker(s), queue);
	}
	RELMQ__HTML(out, "</article>\n");
}

void relmq__page_parked(relmq__buf *out, const relmq__view *view)
{
	const relmq__snapshot *snapshot = view->snapshot;
	int shown = 0, not_known = 0;
	RELMQ__HTML(out, "<section id='parked'><h2>Parked messages</h2>\n");
	for (size_t i = 0; i < snapshot->queue_count; i++) {
		const relmq__seen_queue *queue = &snapshot->queues[i];
		if (relmq__reasons_parked(queue) > 0) {
			write_parked(out, snapshot, queue, view->reasons != NULL ? &view->reasons[i] : NULL);
			shown++;
		} else if (relmq__figures_of_queue(snapshot, queue).parked < 0) {
			not_known++;
		}
	}
	if (not_known > 0)
		RELMQ__HTML(
		    out, "<p class='quiet'>Not known for %d queue%s.</p>\n", not_known, not_known == 1 ? "" : "s");
	else if (shown == 0)
		RELMQ__HTML(out, "<p class='quiet'>%s</p>\n",
		    snapshot->queue_count > 0 ? "No message is parked." : "The configuration names no queue.");
	RELMQ__HTML(out, "</section>\n");
}
