/* admin/health/inspect/actions.c - finds an action that was cut short, and that no later action has made up for. */
#include "admin/health/inspect/parts.h"
#include "base/error.h"

enum { ACTIONS_READ = 200 };

constexpr int64_t told_us = INT64_C(86400) * 1'000'000;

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
	relmq__error err = {};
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
