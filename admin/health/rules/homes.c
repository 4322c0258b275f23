/* admin/health/rules/homes.c - the problem queue-stranger: consumers of another database use a queue of this one. */
#include "admin/health/rules/rule.h"

/* The command that queue-stranger suggests only lists consumers: a person must decide which database keeps the
 * queue. */
void relmq__find_queue_stranger(relmq__evaluation *e)
{
	const relmq__seen_queue *q = e->queue;
	const relmq__home *h = &q->home.seen;
	if (q->consumer == NULL)
		(void) relmq__evaluation_knows(e, &e->snapshot->broker);
	else if (h->state == RELMQ__HOME_OTHER || h->state == RELMQ__HOME_BESIDE)
		relmq__evaluation_yes(
		    e, 0, "the queue belongs to the database %s, and this database is %s", h->other, h->here);
	else if (h->other[0] != '\0')
		relmq__evaluation_yes(
		    e, 0, "the database %s has consumed the queue too, and this database is %s", h->other, h->here);
	else if (h->state == RELMQ__HOME_MOVED && h->renamed)
		relmq__evaluation_yes(e, 0,
		    "the queue was last consumed by the database %s, and this database is %s, whose consumers may be waiting",
		    h->place, h->here);
	else if (q->home.strangers > 0)
		relmq__evaluation_yes(e, 0, "%lld of its consumers report%s to another database, or to none%s%s",
		    (long long) q->home.strangers, q->home.strangers == 1 ? "s" : "",
		    q->home.hosts[0] != '\0' ? "; its consumers connect from " : "", q->home.hosts);
	else
		(void) (relmq__evaluation_knows(e, &e->snapshot->reports) &&
		    relmq__evaluation_knows_queue(e, &q->work) && relmq__evaluation_knows(e, &e->snapshot->broker) &&
		    relmq__evaluation_knows(e, &q->home.part));
}
