/* admin/setup/prune.c - decides which bindings `relmq setup --prune` removes, and how long their guards stay.
 *
 * A rollback and the planned removal of a binding look alike. From defaults 0.6 on, the guard outlasts the binding in
 * both cases, and consumers whose file lacks the binding park the events that are left. With earlier defaults the guard
 * ends with the binding, and consumers handle those events. */
#include <string.h>

#include "admin/problems/no_route.h"
#include "admin/remove/remove.h"
#include "admin/setup/broker.h"
#include "program/program.h"
#include "records/report_read.h"

/* The queue of a postponed binding to the same exchange, or NULL. That binding may take `b`'s events over, also for
 * another queue, whose file this set-up need not have. */
static const char *awaited_queue(const relmq__setup *setup, const relmq__queue_binding *b)
{
	for (const relmq__queue_binding *n = setup->bindings.all; n < setup->bindings.all + setup->bindings.count; n++)
		if ((n->configured ? n->holder[0] != '\0' : n->postponed && !n->dropped) && !n->recorded &&
		    strcmp(n->exchange, b->exchange) == 0)
			return b->recorded && !setup->binds_now ? n->queue : NULL;
	return NULL;
}

static bool keeps_guards(const relmq__setup *setup)
{
	return setup->settings->defaults >= RELMQ__DEFAULTS_0_6 && !setup->binds_now;
}

/* Says what becomes of the events that a removed binding has left in its queue. --bind-now is the user's own choice. */
static void tell_of_left_events(const relmq__setup *setup, const char *binding)
{
	if (keeps_guards(setup))
		relmq__setup_say(setup, false, "note: binding", binding,
		    "consumers with this file park the events that are left; if their handler knows them, add --bind-now");
	else if (!setup->binds_now)
		(void) relmq__program_fail(
		    "setup: warning: binding %s: consumers handle the events that are left, also after a rollback to a "
		    "handler that does not know them; with \"defaults\": \"0.6\" they park those events",
		    binding);
}

/* Only --prune removes a binding: in a rolling deploy an older configuration may be set up after a newer one, and a
 * removal would then lose events. */
bool relmq__setup_prunes(const relmq__setup *setup, const relmq__queue_binding *b)
{
	char name[RELMQ__BINDING_TEXT_SIZE];
	const char *awaited = b->dropped && setup->prune ? awaited_queue(setup, b) : NULL;

	if (awaited != NULL) {
		(void) relmq__program_fail("setup: warning: binding %s stays while a new one is postponed: restart the "
		                           "consumers of %s, and run `relmq setup --prune` again%s",
		    relmq__binding_text(b, name), awaited,
		    b->guarded && strcmp(awaited, b->queue) != 0
		        ? "; until then, consumers with this file park its events"
		        : "");
		return false;
	}

	if (b->dropped && setup->prune) {
		relmq__no_route_warn(stdout, setup->settings, &setup->bindings, b->exchange, b->routing_key);
		relmq__setup_say(setup, false, "note: binding", relmq__binding_text(b, name),
		    "restart the relays whose file has it, or they go on expecting it");
	}
	if (b->dropped && setup->prune && b->guarded && b->recorded)
		tell_of_left_events(setup, name);

	if (b->dropped && !setup->prune)
		(void) relmq__program_fail("setup: warning: binding %s stays%s, although the configuration lacks it%s: "
		                           "`relmq setup --prune` removes it",
		    relmq__binding_text(b, name), b->postponed ? " postponed" : "",
		    b->guarded && b->recorded ? ", so consumers with this file park its events" : "");

	return b->dropped && setup->prune;
}

/* To programs of 0.5.0, a guard that they heed looks like a postponed binding. So they get to see it only while it
 * `matters`, and not while one of their consumers would make the binding again. */
static relmq__guard staying_guard(relmq__setup *setup, const relmq__queue_binding *b, bool matters)
{
	char name[RELMQ__BINDING_TEXT_SIZE];
	relmq__reports all = { 0 };
	relmq_error ignored = RELMQ_ERROR_INIT;
	const relmq__report *maker = NULL;

	(void) !relmq__reports_read(&setup->db, &all, &ignored);
	for (const relmq__process_report *p = all.processes; p < all.processes + all.process_count; p++) {
		if (!p->live || p->report.version[0] != '\0' || strcmp(p->queue, b->queue) != 0)
			continue;
		matters = true;
		maker = relmq__binding_is_reported(b, &p->report) ? &p->report : maker;
	}

	if (maker != NULL)
		(void) relmq__program_fail(
		    "setup: warning: binding %s: consumers of 0.5.0 do not park the events that are "
		    "left: stop pid %lld on %s, and prune again before one starts with this file",
		    relmq__binding_text(b, name), (long long) maker->pid, maker->host);

	bool is_shown = matters && maker == NULL;
	relmq__reports_free(&all);
	return is_shown ? RELMQ__GUARD_STAYS_FOR_0_5 : RELMQ__GUARD_STAYS;
}

relmq_code relmq__setup_remove_binding(relmq__setup *setup, const relmq__queue_binding *b, relmq_error *err)
{
	bool stays = b->guarded && keeps_guards(setup);
	return relmq__binding_remove(
	    &setup->db, b, stays ? staying_guard(setup, b, b->recorded) : RELMQ__GUARD_ENDS, err);
}

/* RabbitMQ does not count the messages that a consumer holds. Without a broker, a relay may still route by its own
 * file. Another queue or database may have some of the queue's messages, and the inventory leaves those out. */
static relmq_code review_guard(relmq__setup *setup, relmq__remover *r, const relmq__queue_binding *b)
{
	char name[RELMQ__BINDING_TEXT_SIZE];
	bool has_broker = setup->settings->broker != RELMQ__BROKER_NONE;
	relmq__inventory inventory = { .queue = b->queue };
	relmq_code code = keeps_guards(setup) ? relmq__inventory_take(r, &inventory) : RELMQ_OK;
	bool may_have_events = inventory.waiting + inventory.losses + inventory.missing > 0 ||
	    inventory.sharer != NULL || (has_broker && inventory.only_rows);
	bool ends = !may_have_events && (has_broker ? inventory.consumers : inventory.relays) == 0;

	if (code == RELMQ_OK && !setup->dry_run)
		code = relmq__setup_session(setup, &r->err);
	if (code == RELMQ_OK && !setup->dry_run) {
		relmq__guard guard = ends ? RELMQ__GUARD_ENDS : staying_guard(setup, b, may_have_events);
		code = relmq__binding_remove(&setup->db, b, guard, &r->err);
	}

	if (code == RELMQ_OK && ends)
		relmq__setup_say(
		    setup, true, "binding", relmq__binding_text(b, name), "its events are no longer parked");
	return code;
}

void relmq__setup_review_guards(relmq__setup *setup)
{
	const relmq__queue_binding *first = setup->bindings.all + setup->bindings.count;
	relmq__remover r = { .settings = setup->settings };
	relmq_code code = relmq__remover_open(&r);

	for (const relmq__queue_binding *b = first; code == RELMQ_OK && b < first + setup->bindings.removed; b++)
		if (b->dropped &&
		    (setup->settings->broker == RELMQ__BROKER_NONE || relmq__setup_owns_row(setup, b->queue)))
			code = review_guard(setup, &r, b);

	if (code != RELMQ_OK)
		(void) relmq__program_fail("setup: warning: the guards of removed bindings stay: %s", r.err.text);
	relmq__remover_free(&r);
}
