/* admin/health/rules/actions.c - the rule about an action that was cut short. */
#include <stdio.h>
#include <string.h>

#include "admin/health/rules/rule.h"
#include "records/message/erased.h"

/* The problem's text goes out in alerts, so it leaves out who ran the action, and why. */
void relmq__find_action_cut_short(relmq__evaluation *e)
{
	const relmq__seen_action *a = &e->snapshot->cut_short.oldest;
	size_t count = e->snapshot->cut_short.count;
	char total[32] = "", more[40] = "";
	if (!relmq__evaluation_knows(e, &e->snapshot->cut_short.part) || count == 0)
		return;

	bool is_of_queue = a->kind <= RELMQ__ACT_DROP || relmq__action_is_on_waiting(a->kind);
	if (is_of_queue)
		relmq__evaluation_advise(
		    e, a->kind <= RELMQ__ACT_DROP ? "relmq parked list --by reason" : "relmq waiting list");
	else if (a->kind != RELMQ__ACT_UNKNOWN)
		relmq__evaluation_advise(e, a->kind <= RELMQ__ACT_SKIP ? "relmq outbox list" : "relmq saga list");
	if (is_of_queue && a->subject[0] != '\0')
		relmq__evaluation_command(e, " --queue ", a->subject, strlen(a->subject));

	if (a->total > 0)
		(void) snprintf(total, sizeof(total), " of %llu", (unsigned long long) a->total);
	if (count > 1)
		(void) snprintf(more, sizeof(more), "; and %zu more", count - 1);

	bool erases = a->kind == RELMQ__ACT_UNKNOWN && strcmp(a->kind_name, RELMQ__ERASE_KIND) == 0;
	relmq__evaluation_yes(e, a->seen_us, "action %llu (%s, %s) had done at least %llu%s message(s)%s%s",
	    (unsigned long long) a->id, a->kind == RELMQ__ACT_UNKNOWN ? a->kind_name : relmq__action_names[a->kind],
	    a->subject[0] != '\0' ? a->subject : "outbox", (unsigned long long) a->done, total,
	    erases ? "; erase its key again" : "", more);
}
