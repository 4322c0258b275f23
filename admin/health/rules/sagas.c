/* admin/health/rules/sagas.c - the rule about sagas. No cause hides it: a stuck saga outlasts its cause. */
#include <string.h>

#include "admin/health/rules/rule.h"

static void say_stuck(relmq__evaluation *e, const relmq__seen_kind *kind)
{
	const relmq__seen_saga *oldest = &kind->examples.items[0];
	bool capped = e->snapshot->sagas.capped || kind->stuck >= RELMQ__ROWS_SAMPLED;
	long long count = kind->stuck + kind->overdue;

	if (count == 1 && !capped) {
		relmq__buf_reset(&e->command);
		relmq__sagas_command(&e->command, "show", oldest);
	} else {
		relmq__evaluation_command(e, " --saga ", kind->name, strlen(kind->name));
	}

	relmq__evaluation_example(e, oldest->id, strlen(oldest->id));

	/* The coordinator's own words end at the first colon, and a participant's reason follows. */
	const char *why = oldest->overdue ? RELMQ__SAGAS_OVERDUE_REASON : oldest->reason;
	size_t shown = e->is_for_alerts ? strcspn(why, ":") : strlen(why);
	e->withholds = why[shown] != '\0';
	relmq__evaluation_yes(e, oldest->overdue ? oldest->due_us : oldest->state_us, "%s%lld, %s %s at step %s (%.*s)",
	    capped ? "at least " : "", count, count == 1 ? "namely" : "such as", oldest->id, oldest->step, (int) shown,
	    why);
}

/* Whether the saga's queue is paused by hand. Its time-outs wait in that queue, so its sagas become overdue. */
static bool is_paused(const relmq__snapshot *s, const char *kind)
{
	for (const relmq__seen_queue *q = s->queues; q < s->queues + s->queue_count; q++) {
		const relmq__saga_settings *saga = relmq__settings_saga(s->settings, q->name);
		if (saga != NULL && strcmp(saga->name, kind) == 0)
			return relmq__seen_at_rest(q);
	}
	return false;
}

void relmq__find_saga_stuck(relmq__evaluation *e)
{
	const relmq__seen_kinds *kinds = &e->snapshot->sagas;
	if (!relmq__evaluation_knows(e, &kinds->part))
		return;

	if (kinds->capped)
		relmq__evaluation_not_known(e, "only the first 1000 overdue sagas and 100 kinds of saga are read");

	for (size_t i = 0; i < kinds->count; i++) {
		e->subject = kinds->items[i].name;
		if (kinds->items[i].examples.count > 0 &&
		    (kinds->items[i].stuck > 0 || !is_paused(e->snapshot, e->subject)))
			say_stuck(e, &kinds->items[i]);
	}
}
