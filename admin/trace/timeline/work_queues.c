/* admin/trace/timeline/work_queues.c - finds the work queues that may hide messages from a trace. Reading such a queue
 * would change its order, so it is only counted. */
#include <string.h>

#include "admin/trace/timeline/search.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "mq/topology.h"
#include "records/queues/ladder_names.h"
#include "records/queues/layout.h"
#include "records/reports/report_read.h"

enum { CONNECT_MS = 1500 /* a service has 5 s for its answer */, LATE_MS = 1000 /* of a consumer's report */ };

static const char *printable(relmq__trace *t, const char *text)
{
	return relmq__trace_printable(t, text, strlen(text));
}

bool relmq__trace_add_queue_gap(relmq__trace *t, const char *queue)
{
	return relmq__trace_add_gap(t, relmq__trace_format(t, "queue %s", printable(t, queue)));
}

/* --- the connection -------------------------------------------------------------------------- */

bool relmq__trace_connect(relmq__trace_search *s, relmq__conn *conn, relmq__rabbitmq_settings *broker)
{
	relmq__error err = {};
	if (s->code != RELMQ_OK || s->lacks_broker || s->settings->broker == RELMQ__BROKER_NONE ||
	    s->settings->dlx.queue_count == 0)
		return false;

	*broker = s->settings->rabbitmq;
	broker->connect_timeout_ms = relmq__min(broker->connect_timeout_ms,
	    RELMQ_FAIL_PATIENT(CONNECT_MS) * (s->question->is_patient ? RELMQ__TRACE_PATIENCE : 1));
	if (relmq__conn_open_any(conn, broker, "relmq trace", &err) != RELMQ_OK)
		relmq__trace_disconnect(s, conn, &err);
	return !s->lacks_broker;
}

void relmq__trace_disconnect(relmq__trace_search *s, relmq__conn *conn, const relmq__error *err)
{
	relmq__conn_close(conn, err == NULL);
	s->lacks_broker = err != NULL;
	if (err != NULL && relmq__trace_add_gap(s->trace, "the broker"))
		relmq__trace_add_note(
		    s->trace, "the queues cannot be counted or searched: %s", printable(s->trace, err->text));
}

/* --- counting -------------------------------------------------------------------------------- */

/* Adds the queue's subscribers to `*consumers`. */
static relmq_code count_queue(
    relmq__trace *t, relmq__conn *c, const char *queue, bool is_partition, uint32_t *consumers, relmq__error *err)
{
	relmq__queue_info info = {};
	const char *name = printable(t, queue);
	relmq_code code = relmq__queue_inspect(c, queue, &info, err);
	if (code != RELMQ_OK && !relmq__queue_is_away(err) && err->native != AMQP_ACCESS_REFUSED)
		return code;

	*consumers += info.consumers;
	if (code == RELMQ_OK && info.ready > 0 && relmq__trace_add_queue_gap(t, queue))
		relmq__trace_add_note(t, "queue %s reports %u ready message(s)%s; a work queue cannot be searched",
		    name, info.ready, !is_partition && info.consumers == 0 ? " and no consumer" : "");
	else if (code != RELMQ_OK && err->native != AMQP_NOT_FOUND && relmq__trace_add_queue_gap(t, queue))
		relmq__trace_add_note(t, "queue %s %s, so its messages are not known", name,
		    err->native == RELMQ__QUEUE_DOWN ? "is down" : "may not be counted by this account");
	else if (code != RELMQ_OK && !is_partition)
		relmq__trace_add_note(t, "queue %s does not exist", name);
	return RELMQ_OK;
}

/* The broker does not count what it has delivered, so only the reports show what the queue's consumers hold. One that
 * is frozen, or is cut off from the database, stays subscribed and reports no more. */
static void count_fetched(relmq__trace_search *s, const relmq__reports *reports, const char *queue, uint32_t consumers)
{
	const int64_t fresh_ms =
	    s->now_us / 1000 - s->settings->consumer.report_interval_ms - RELMQ_FAIL_PATIENT(LATE_MS);
	int64_t fetched = 0;
	size_t fresh = 0, late = 0;

	for (const relmq__process_report *p = reports->processes; p < reports->processes + reports->process_count;
	     p++) {
		if (!p->live || strcmp(p->queue, queue) != 0)
			continue;
		fetched += p->report.wants.unacked_count;
		fresh += p->reported_at_ms >= fresh_ms;
		late += p->reported_at_ms < fresh_ms;
	}

	const bool is_silent =
	    consumers > 0 && (late > 0 || (fresh == 0 && relmq__settings_consumed(s->settings, queue) != NULL));
	if (fetched > 0 && relmq__trace_add_queue_gap(s->trace, queue))
		relmq__trace_add_note(s->trace,
		    "the consumers of queue %s had fetched %lld unfinished message(s) at their last reports, which cannot be"
		    " searched",
		    printable(s->trace, queue), (long long) fetched);
	else if (is_silent && relmq__trace_add_queue_gap(s->trace, queue))
		relmq__trace_add_note(s->trace, "a consumer of queue %s does not report, and may have fetched messages",
		    printable(s->trace, queue));
}

/* Without the rights to read layouts or reports, the trace knows no partitions, and each consumer counts as silent. */
void relmq__trace_count_work(relmq__trace_search *s)
{
	const relmq__dlx_settings *dlx = &s->settings->dlx;
	relmq__rabbitmq_settings broker;
	relmq__conn conn = {};
	relmq__layouts layouts = {};
	relmq__reports reports = {};
	relmq__error err = {}, unread;

	if (!relmq__trace_connect(s, &conn, &broker))
		return;

	relmq_code code = relmq__layouts_read(s->db, &layouts, s->err);
	s->code = layouts.unreadable ? RELMQ_OK : code;
	(void) relmq__reports_read(s->db, &reports, &unread);

	code = RELMQ_OK;
	for (const relmq__dlx_queue *q = dlx->queues; q < dlx->queues + dlx->queue_count && code == RELMQ_OK; q++) {
		char name[RELMQ__QUEUE_NAME_SIZE];
		uint32_t consumers = 0;

		code = count_queue(s->trace, &conn, q->queue, false, &consumers, &err);
		for (unsigned i = 0; i < relmq__layouts_find(&layouts, q->queue)->highest && code == RELMQ_OK; i++) {
			relmq__partition_name(name, q->queue, i);
			code = count_queue(s->trace, &conn, name, true, &consumers, &err);
		}
		count_fetched(s, &reports, q->queue, consumers);
	}

	relmq__trace_disconnect(s, &conn, code != RELMQ_OK ? &err : NULL);
	relmq__reports_free(&reports);
	relmq__layouts_free(&layouts);
}
