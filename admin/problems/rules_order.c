/* admin/problems/rules_order.c - the rule about the order of a key at its consumers. */
#include <string.h>

#include "admin/problems/rule.h"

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

/* A consumer of 0.1.0 neither counts nor records its retries. */
static void check_unrecorded(relmq__evaluation *e)
{
	const relmq__seen_queue *q = e->queue;
	long long in_tiers = relmq__seen_in_tiers(q);

	for (size_t i = 0; i < q->tier_count; i++)
		(void) relmq__evaluation_knows_queue(e, &q->tiers[i]);
	if (in_tiers == 0)
		return;

	relmq__evaluation_advise(e, RELMQ__NO_COMMAND);
	relmq__evaluation_yes(e, 0,
	    "%lld retries of an older consumer wait in a tier; later messages of their keys pass them until they are"
	    " back",
	    in_tiers);
}

/* Only a retry with a key counts: messages without a key use the retry tiers even with "hold_key". */
static void check_tiers(relmq__evaluation *e)
{
	const relmq__seen_queue *q = e->queue;
	const relmq__seen_messages *retry = &q->retrying;
	if (!relmq__evaluation_knows(e, &retry->part))
		return;

	if (retry->key.len > 0) {
		relmq__evaluation_trace(e, retry->msg_id.text, retry->msg_id.len);
		relmq__evaluation_yes(e, 0,
		    "retries from before \"hold_key\" wait in a tier, such as %s; later messages of their keys pass them"
		    " until they are back",
		    retry->msg_id.text);
	} else if (retry->count == 0 && q->report->sum.total.retried == 0) {
		check_unrecorded(e);
	}
}

void relmq__find_out_of_order(relmq__evaluation *e)
{
	const relmq__seen_queue *q = e->queue;
	bool holds_keys = false, older = false;
	if (!relmq__evaluation_knows(e, &e->snapshot->reports) || q->report == NULL)
		return;

	for (const relmq__process_report *p = NULL; (p = relmq__next_consumer(e, p)) != NULL;) {
		holds_keys = holds_keys || p->report.wants.holds_keys;
		older = older || p->report.wants.prefetch == 0;
	}

	check_redeliveries(e);
	if (holds_keys) {
		check_tiers(e);
	} else if (older && q->consumer != NULL && q->consumer->on_retry != RELMQ__RETRY_HOLD_KEY &&
	    relmq__evaluation_knows(e, &q->held.part) && q->held.count > 0 && q->held.reason[0] == '\0') {
		relmq__evaluation_trace(e, q->held.msg_id.text, q->held.msg_id.len);
		relmq__evaluation_yes(e, 0,
		    "an older consumer ignores message_deferred, so later messages of its key can pass %s; upgrade that"
		    " consumer",
		    q->held.msg_id.text);
	}
}
