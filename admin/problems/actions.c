/* admin/problems/actions.c - finds an action that was cut short, and that no later action has made up for. */
#include "admin/problems/parts.h"
#include "admin/problems/rule.h"
#include "base/error.h"
#include "records/erased.h"

enum { ACTIONS_READ = 200 };

static const int64_t told_us = INT64_C(86400) * 1'000'000;

/* Whether the action `a` was cut short recently, and no later action on the same subject has finished. The later
 * actions are those from `newest` up to `a`. A pause is never half done, and makes up for no other action. */
static bool is_open(const relmq__seen_action *newest, const relmq__seen_action *a, int64_t now_us)
{
	if (a->state != RELMQ__ACTION_CUT_SHORT || now_us - a->seen_us > told_us || relmq__action_is_on_queue(a->kind))
		return false;

	for (const relmq__seen_action *later = newest; later < a; later++)
		if (later->state == RELMQ__ACTION_DONE && later->began_us > a->seen_us &&
		    (later->kind < RELMQ__ACT_PAUSE || strcmp(later->kind_name, a->kind_name) == 0) &&
		    strcmp(later->subject, a->subject) == 0)
			return false;
	return true;
}

/* Without serve.actions, an installation need not have the table message_action. */
void relmq__inspect_actions(relmq__db *db, relmq__snapshot *s)
{
	relmq_error err = RELMQ_ERROR_INIT;
	relmq__seen_action *all = calloc(ACTIONS_READ, sizeof(*all));
	size_t count = 0;

	relmq_code code = all != NULL ? relmq__actions_read(db, UINT64_MAX, all, ACTIONS_READ, &count, &err)
	                              : relmq__fail_nomem(&err);
	if (code == RELMQ_ESCHEMA && !s->settings->serve.actions)
		code = RELMQ_OK;

	for (size_t i = 0; i < count && db->read_only; i++)
		if (all[i].state == RELMQ__ACTION_RUNNING && s->clock_us - all[i].seen_us <= told_us)
			code = relmq__fail(&err, RELMQ_EDB, 0, "a read-only database does not know which actions run");
	(void) relmq__known_set(&s->cut_short.part, code, &err);

	for (size_t i = 0; i < count; i++)
		if (is_open(all, &all[i], s->clock_us)) {
			s->cut_short.count++;
			s->cut_short.oldest = all[i];
		}

	free(all);
}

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
