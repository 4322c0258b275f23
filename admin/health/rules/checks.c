/* admin/health/rules/checks.c - the rules about checks. Sentences reach the page and the alerts, so they hold counts,
 * and never a key, a value or the error of a side. */
#include "admin/health/rules/rule.h"
#include "base/cell.h"

#define SHRUNK "a side had less than half of its usual rows"

static void say_differs(relmq__evaluation *e, const relmq__seen_check *c)
{
	char counts[RELMQ__CHECK_KINDS * 40] = "";
	size_t len = 0;
	for (int kind = 0; kind < RELMQ__CHECK_MOVING; kind++)
		if (c->keys[kind] > 0)
			len += (size_t) snprintf(counts + len, sizeof(counts) - len, "%s%lld %s", len > 0 ? ", " : "",
			    (long long) c->keys[kind], relmq__seen_check_kinds[kind]);

	relmq__evaluation_yes(e, c->differs_since_us, "%s, as of %s ago%s%s%s", counts,
	    relmq__age_of(c->age_us / 1'000'000).text, c->shrunk ? "; " SHRUNK : "",
	    c->repaired > 0 ? "; repairs were written, and no run has confirmed them yet" : "",
	    c->failed ? "; the last run failed" : "");
}

void relmq__find_check_differs(relmq__evaluation *e)
{
	const relmq__seen_check *c = e->check;
	if (!relmq__evaluation_knows(e, &c->part))
		return;

	if (c->differs)
		say_differs(e, c);
	else if (c->failed)
		relmq__evaluation_not_known(e, "the last run of the check failed: `relmq status` shows the error");
	else if (!c->compared)
		relmq__evaluation_not_known(e, "the check has not run yet");
	else if (c->shrunk)
		relmq__evaluation_not_known(e, SHRUNK ": run the check again");
	else if (c->late)
		relmq__evaluation_not_known(e, "the last result of the check is too old");
}

void relmq__find_check_late(relmq__evaluation *e)
{
	const relmq__seen_check *c = e->check;
	char every[RELMQ__DURATION_SIZE];
	if (c->settings->every_ms == 0 || !relmq__evaluation_knows(e, &c->part) || !c->late)
		return;

	const char *failure = c->failed ? "; the last run failed" : "";
	relmq__duration_text(c->settings->every_ms, every);
	if (c->compared)
		relmq__evaluation_yes(e, c->deadline_us, "a result is due every %s, and the newest is %s old%s", every,
		    relmq__age_of(c->age_us / 1'000'000).text, failure);
	else
		relmq__evaluation_yes(e, 0, "a result is due every %s, and there is none yet%s", every, failure);
}
