/* admin/page/queues.c - one card for each work queue. */
#include <string.h>

#include "admin/page/chart.h"
#include "admin/page/parts.h"
#include "admin/serve/figures.h"

static void write_state(relmq__buf *out, const relmq__seen_queue *queue)
{
	const int64_t consumers = queue->consumers, retrying = relmq__figures_retrying(queue);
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
	write_state(out, queue);
	RELMQ__HTML(out, "</small></div><div class='charts'>\n");
	relmq__chart_write(out, &ready, series, now.ready);
	relmq__chart_write(out, &done, series, relmq__chart_newest(&done, series));
	relmq__chart_write(out, &latency, series, now.latency_ms);
	relmq__chart_write(out, &retried, series, relmq__chart_newest(&retried, series));
	relmq__chart_write(out, &parked, series, now.parked);
	RELMQ__HTML(out, "</div>");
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
