/* admin/install/setup/prune.c - decides which bindings `relmq setup --prune` removes, and how long their guards stay.
 *
 * A rollback and the planned removal of a binding look alike. The guard outlasts the binding in both cases, and
 * consumers whose file lacks the binding park the events that are left. */
#include <string.h>

#include "admin/health/inspect/no_route.h"
#include "admin/install/remove/remove.h"
#include "admin/install/setup/broker.h"
#include "program/program.h"
#include "records/reports/report_read.h"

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
	if (b->dropped && setup->prune && b->guarded && b->recorded && !setup->binds_now)
		relmq__setup_say(setup, false, "note: binding", name,
		    "consumers with this file park the events that are left; if their handler knows them, add --bind-now");

	if (b->dropped && !setup->prune)
		(void) relmq__program_fail("setup: warning: binding %s stays%s, although the configuration lacks it%s: "
		                           "`relmq setup --prune` removes it",
		    relmq__binding_text(b, name), b->postponed ? " postponed" : "",
		    b->guarded && b->recorded ? ", so consumers with this file park its events" : "");

	return b->dropped && setup->prune;
}

relmq_code relmq__setup_remove_binding(relmq__setup *setup, const relmq__queue_binding *b, relmq__error *err)
{
	bool stays = b->guarded && !setup->binds_now;
	return relmq__binding_remove(&setup->db, b, stays ? RELMQ__GUARD_STAYS : RELMQ__GUARD_ENDS, err);
}

/* RabbitMQ does not count the messages that a consumer holds. Without a broker, a relay may still route by its own
 * file. Another queue or database may have some of the queue's messages, and the inventory leaves those out. */
static relmq_code review_guard(relmq__setup *setup, relmq__remover *r, const relmq__queue_binding *b)
{
	char name[RELMQ__BINDING_TEXT_SIZE];
	bool has_broker = setup->settings->broker != RELMQ__BROKER_NONE;
	relmq__inventory inventory = { .queue = b->queue };
	relmq_code code = !setup->binds_now ? relmq__inventory_take(r, &inventory) : RELMQ_OK;
	bool may_have_events = inventory.waiting + inventory.losses + inventory.missing > 0 ||
	    inventory.sharer != NULL || (has_broker && inventory.only_rows);
	bool ends = !may_have_events && (has_broker ? inventory.consumers : inventory.relays) == 0;

	if (code == RELMQ_OK && !setup->dry_run)
		code = relmq__setup_session(setup, &r->err);
	if (code == RELMQ_OK && !setup->dry_run)
		code = relmq__binding_remove(&setup->db, b, ends ? RELMQ__GUARD_ENDS : RELMQ__GUARD_STAYS, &r->err);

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
