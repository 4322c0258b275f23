/* admin/health/rules/alerts.c - the rule about alerts that a recipient has not accepted. */
#include "admin/health/rules/rule.h"

void relmq__find_alert_undelivered(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	if (relmq__evaluation_knows(e, &s->undelivered.part) && s->undelivered.count > 0)
		relmq__evaluation_yes(e, s->undelivered.since_us,
		    "alerts.%s has not accepted %lld alert(s); the log of relmq serve says why",
		    s->undelivered.recipient, (long long) s->undelivered.count);
}
