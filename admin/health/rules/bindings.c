/* admin/health/rules/bindings.c - the rule that each queue has its bindings. An event counts as sent when one queue
 * has it, so nothing else shows that another queue has missed it. */
#include "admin/health/rules/rule.h"

/* The name of the binding's holder, if any, follows the text. */
static const char *consequence_of(const relmq__snapshot *s, const relmq__queue_binding *b)
{
	if (b->holder[0] != '\0')
		return "it gets no such events until all its consumers run with the new file: restart ";
	if (relmq__without_broker(s) && !b->postponed)
		return "it gets such events only from a relay whose own file has the binding";
	return "it gets no such events, also when other queues do";
}

void relmq__find_binding_missing(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	const relmq__seen_queue *q = e->queue;
	char more[40] = "";

	if (q == NULL) {
		if (relmq__evaluation_knows(e, &s->all_queues))
			(void) relmq__evaluation_knows(e, &s->all_bindings);
		return;
	}

	const relmq__queue_binding *b = q->bindings.first;
	if (b == NULL) {
		if (q->consumer == NULL)
			(void) relmq__evaluation_knows(e, &s->all_bindings);
		if (q->bindings.expected)
			(void) relmq__evaluation_knows(e, &q->bindings.part);
		return;
	}

	if (q->bindings.missing > 1)
		(void) snprintf(more, sizeof(more), ", and %zu more", q->bindings.missing - 1);
	relmq__evaluation_yes(e, 0, "exchange %s with \"%s\"%s; %s%s%s", b->exchange, b->routing_key, more,
	    consequence_of(s, b), b->holder,
	    q->consumer == NULL && !b->postponed ? "; set it up with its own configuration" : "");
}
