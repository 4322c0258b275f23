/* admin/health/rules/adoptions.c - the rules about adoptions that are unfinished, broken or stalled. */
#include "admin/health/rules/rule.h"

static void say_each(relmq__evaluation *e, const relmq__seen_adoptions *all)
{
	if (!relmq__evaluation_knows(e, &all->part))
		return;

	if (all->incomplete_reason[0] != '\0')
		relmq__evaluation_not_known(e, all->incomplete_reason);

	for (const struct relmq__seen_adoption *seen = all->items; seen < all->items + all->count; seen++) {
		bool is_old = e->snapshot->clock_us - seen->since_us >= e->limits->rows_old_ms * 1000;
		if (seen->if_old && !is_old)
			continue;

		e->stands_still = seen->flow == RELMQ__ROWS_STOPPED || (seen->flow == RELMQ__ROWS_WAIT && is_old);
		e->subject = seen->table;
		relmq__buf_reset(&e->command);
		relmq__buf_adds(&e->command, seen->command);
		relmq__evaluation_yes(e, seen->since_us, RELMQ__OWN, seen->details);
	}
}

void relmq__find_adoption_unfinished(relmq__evaluation *e)
{
	say_each(e, &e->snapshot->unfinished);
}

void relmq__find_adoption_broken(relmq__evaluation *e)
{
	say_each(e, &e->snapshot->broken);
}

void relmq__find_adoption_stalled(relmq__evaluation *e)
{
	say_each(e, &e->snapshot->stalled);
}
