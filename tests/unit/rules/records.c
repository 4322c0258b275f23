/* rules/records.c - the cases of the rules about adoptions, sagas, actions and checks. */
#include "unit/rules/cases.h"

/* --- adoptions ---------------------------------------------------------------------- */

#define ADOPT "relmq adopt events --map payload=body"

/* The inspection words the details and the command. */
static void adoption_cases(relmq__seen_adoptions *all)
{
	GIVEN(all->count = 1,
	    all->items[0] = (struct relmq__seen_adoption){
	        "shop.events", ADOPT, "the details", AGO_US(SECOND), false, RELMQ__ROWS_MOVE });
	YES("shop.events ... the details", .command = ADOPT, .since_ms = SECOND);
	YES_IF((all->items[0].since_us = AGO_US(5 * MINUTE)), "the details", .flow = MOVES);
	YES_IF((all->items[0].flow = RELMQ__ROWS_STOPPED), "the details", .flow = STANDS_STILL);
	YES_IF((all->items[0].flow = RELMQ__ROWS_WAIT, all->items[0].since_us = AGO_US(5 * MINUTE - 1)), "the details",
	    .flow = MOVES);
	YES_IF((all->items[0].flow = RELMQ__ROWS_WAIT, all->items[0].since_us = AGO_US(5 * MINUTE)), "the details",
	    .flow = STANDS_STILL);
	YES_IF((TEXT(all->incomplete_reason, "took too long")), "the details");
	NO_IF(all->count = 0);
	NO_IF(the.subject = "shop.mails");
	NOT_KNOWN_IF("took too long", TEXT(all->incomplete_reason, "took too long"), the.subject = "shop.mails");
	NOT_KNOWN_IF(UNREADABLE, MISSING(all->part));
}

RULE(adoption_unfinished, "shop.events")
{
	adoption_cases(&s->unfinished);
	YES("relmq adopt has not finished", .flow = MOVES);
}

RULE(adoption_broken, "shop.events")
{
	adoption_cases(&s->broken);
	YES("triggers");
}

RULE(adoption_stalled, "shop.events")
{
	struct relmq__seen_adoption *seen = &s->stalled.items[0];
	adoption_cases(&s->stalled);
	YES_IF((seen->if_old = true, seen->since_us = AGO_US(5 * MINUTE)), "are not sent");
	NO_IF(seen->if_old = true, seen->since_us = AGO_US(5 * MINUTE - 1));
}

/* --- sagas -------------------------------------------------------------------------- */

static void sagas(int64_t stuck, int64_t overdue)
{
	s->sagas.count = the.kind.examples.count = 1;
	TEXT(the.kind.name, "checkout");
	the.kind.stuck = stuck;
	the.kind.overdue = overdue;
	the.saga = (relmq__seen_saga){ .id = "o-7", .name = "checkout", .step = "pay", .reason = "no refund" };
	the.saga.overdue = stuck == 0;
	the.saga.state_us = AGO_US(HOUR);
	the.saga.due_us = AGO_US(2 * MINUTE);
}

static void orders_coordinates(const char *kind)
{
	static relmq__saga_settings saga;
	saga = (relmq__saga_settings){ .name = (char *) kind, .queue = "orders" };
	the.settings.sagas = &saga;
	the.settings.saga_count = 1;
}

RULE(saga_stuck, "checkout")
{
	GIVEN(sagas(1, 0), orders_coordinates("checkout"));
	YES("checkout ... 1, namely o-7 at step pay (no refund)", .command = "relmq saga show --saga checkout o-7",
	    .since_ms = HOUR, .flow = MOVES);
	YES_IF((sagas(2, 1)), ": 3, such as o-7", .command = "relmq saga list --stuck --saga checkout");
	YES_IF((sagas(1000, 0)), "at least 1000");
	YES_IF((s->sagas.capped = true), "at least 1", .command = "relmq saga list --stuck --saga checkout");
	YES_IF((paused_by_hand(HOUR)), "o-7");
	NO_IF(the.kind.stuck = 0, the.kind.examples.count = 0);
	NOT_KNOWN_IF("only the first", s->sagas.capped = true, the.subject = "refund");
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->sagas.part));

	GIVEN(sagas(0, 1), orders_coordinates("checkout"));
	YES("o-7 ... no time-out has reached a coordinator", .since_ms = 2 * MINUTE);
	NO_IF(paused_by_hand(HOUR));
	YES_IF((paused_by_hand(HOUR), the.settings.saga_count = 0), "o-7");
	YES_IF((paused_by_hand(HOUR), orders_coordinates("refund")), "o-7");
}

/* --- actions ------------------------------------------------------------------------ */

RULE(action_cut_short, "")
{
	relmq__seen_action *a = &s->cut_short.oldest;
	GIVEN(s->cut_short.count = 1, a->id = 9, a->kind = RELMQ__ACT_DROP, a->done = 30, a->seen_us = AGO_US(HOUR),
	    TEXT(a->subject, "orders"));
	YES("action 9 (drop, orders) ... at least 30 message",
	    .command = "relmq parked list --by reason --queue orders", .since_ms = HOUR, .flow = MOVES);
	YES_IF((a->total = 80, s->cut_short.count = 3), "30 of 80 ... and 2 more");
	YES_IF((a->kind = RELMQ__ACT_SKIP, a->subject[0] = '\0'), "(skip, outbox)", .command = "relmq outbox list");
	YES_IF((a->kind = RELMQ__ACT_SAGA_RETRY), "saga-retry", .command = "relmq saga list");
	YES_IF((a->kind = RELMQ__ACT_UNKNOWN, TEXT(a->kind_name, "archive")), "(archive, ", .command = "");
	NO_IF(s->cut_short.count = 0);
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->cut_short.part));
}

RULE(alert_undelivered, "")
{
	GIVEN(s->undelivered.count = 3, s->undelivered.recipient = "url", s->undelivered.since_us = AGO_US(HOUR));
	YES("alerts.url has not accepted 3 alert(s)", .command = "relmq test-alert", .since_ms = HOUR, .flow = MOVES);
	NO_IF(s->undelivered.count = 0);
	NOT_KNOWN_IF(UNREADABLE, MISSING(s->undelivered.part));
}

/* --- checks ------------------------------------------------------------------------- */

RULE(check_differs, "totals")
{
	relmq__seen_check *c = &the.check;
	NO_IF(c->keys[RELMQ__CHECK_MOVING] = 5);
	NOT_KNOWN_IF("has not run yet", c->compared = false);
	NOT_KNOWN_IF("too old", c->late = true);
	NOT_KNOWN_IF("the last run ... failed", c->failed = true);
	NOT_KNOWN_IF("less than half", c->shrunk = true);
	NOT_KNOWN_IF(UNREADABLE, MISSING(c->part));

	GIVEN(c->differs = true, c->keys[RELMQ__CHECK_MISSING] = 2, c->keys[RELMQ__CHECK_TWICE] = 1,
	    c->keys[RELMQ__CHECK_MOVING] = 5, c->age_us = US(10 * MINUTE), c->differs_since_us = AGO_US(DAY));
	YES("totals differ: 2 missing, 1 twice, as of 10m ago", .command = "relmq reconcile totals", .since_ms = DAY,
	    .flow = MOVES);
	YES_IF((c->repaired = 3), "repairs were written"); /* only a run without a difference ends the problem */
	YES_IF((c->failed = true), "the last run failed");
	YES_IF((c->shrunk = true), "less than half");
	YES_IF((c->late = true), "2 missing");
}

RULE(check_late, "totals")
{
	relmq__seen_check *c = &the.check;
	GIVEN(c->late = true, c->age_us = US(30 * HOUR), c->deadline_us = AGO_US(HOUR));
	YES("totals ... every 1d ... 30h old", .command = "relmq reconcile totals", .since_ms = HOUR, .flow = MOVES);
	YES_IF((c->failed = true), "the last run failed");
	YES_IF((c->compared = false), "none yet");
	NO_IF(c->late = false);
	NO_IF(the.check_settings.every_ms = 0, MISSING(c->part));
	HIDDEN_IF("database-read-only", read_only());
	NOT_KNOWN_IF(UNREADABLE, MISSING(c->part));
}
