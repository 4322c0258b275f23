/* admin/health/rules/order.c - the rule about the order of a key at its consumers. */
#include <string.h>

#include "admin/health/rules/rule.h"

enum { LASTS_MS = 60 * 60 * 1000 };

static void check_redeliveries(relmq__evaluation *e)
{
	const relmq__report_incident *last = &e->queue->report->sum.overtaken;
	if (last->at_ms == 0 || e->snapshot->clock_us / 1000 - last->at_ms >= LASTS_MS)
		return;

	relmq__evaluation_trace(e, last->msg_id, strlen(last->msg_id));
	relmq__evaluation_yes(e, 0,
	    "%s ago, the broker delivered %s after a later message of its key; check that key's data, upgrade all"
	    " consumers, and run `relmq setup`",
	    relmq__evaluation_ago(e, last->at_ms).text, last->msg_id);
}

static void check_passed_retry(relmq__evaluation *e)
{
	const relmq__seen_messages *retry = &e->queue->passed_retry;
	if (!relmq__evaluation_knows(e, &e->queue->deferred.part) || retry->count == 0)
		return;

	relmq__evaluation_trace(e, retry->msg_id.text, retry->msg_id.len);
	relmq__evaluation_yes(e, 0,
	    "retries from before \"hold_key\" do not hold their keys, such as %s; later messages of their keys pass them"
	    " until they are done",
	    retry->msg_id.text);
}

void relmq__find_out_of_order(relmq__evaluation *e)
{
	const relmq__seen_queue *q = e->queue;
	bool holds_keys = false;
	if (!relmq__evaluation_knows(e, &e->snapshot->reports) || q->report == NULL)
		return;

	for (const relmq__process_report *p = NULL; (p = relmq__next_consumer(e, p)) != NULL;)
		holds_keys = holds_keys || p->report.wants.holds_keys;

	check_redeliveries(e);
	if (holds_keys)
		check_passed_retry(e);
}
