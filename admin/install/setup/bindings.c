/* admin/install/setup/bindings.c - creates the exchanges, binds the queues, and removes bindings for --prune.
 *
 * A binding's row is written before the binding, and deleted after it, so a kill leaves no binding that relmq has
 * forgotten. New bindings come before removals, so an event that fits an old and a new pattern is never unbound. */
#include <string.h>

#include "admin/audit/rounds/audit.h"
#include "admin/install/setup/broker.h"
#include "base/failpoint.h"
#include "program/program.h"
#include "program/proposal.h"

/* How an exchange that exists routes. A dry run declares nothing, so without the management API it may not know. */
static relmq__exchange_kind kind_of(relmq__setup *setup, const char *exchange)
{
	relmq__exchange_kind kind = { .delays = false };
	relmq__error err = {};

	if (setup->api.broker != NULL) {
		if (relmq__exchange_kind_ask(&setup->api, exchange, &kind, &err) == RELMQ_OK)
			return kind;
	}

	const char *type = relmq__exchange_type_try(setup->dry_run ? NULL : &setup->conn, exchange);
	(void) snprintf(kind.routes_as, sizeof(kind.routes_as), "%s", type);
	return kind;
}

static bool check_binding(relmq__setup *setup, const relmq__queue_binding *b)
{
	char name[RELMQ__BINDING_TEXT_SIZE];
	relmq__error err = {};
	relmq__setup_verifier v;

	relmq_code code = relmq__exchange_inspect(&setup->conn, b->exchange, &err);
	if (code != RELMQ_OK && err.native != AMQP_NOT_FOUND)
		return relmq__setup_fail_amqp(setup, true, &err);

	int faults = setup->faults;
	relmq__setup_verifier_init(&v, setup, "binding", relmq__binding_text(b, name));

	if (strcmp(b->exchange, "amq.default") == 0)
		relmq__verifier_found(
		    &v.verifier, RELMQ__FLAW_OTHER, "the default exchange takes no bindings: remove this one");
	else if (code != RELMQ_OK && relmq__exchange_is_reserved(b->exchange))
		relmq__verifier_found(&v.verifier, RELMQ__FLAW_OTHER,
		    "RabbitMQ keeps names with \"amq.\" for itself: choose another exchange");
	else if (code == RELMQ_OK && b->routing_key[0] != '\0')
		relmq__verify_binding(&v.verifier, b->routing_key, kind_of(setup, b->exchange).routes_as);

	if (setup->faults > faults)
		(void) relmq__program_fail("setup: the broker was not changed");
	return setup->faults == faults;
}

bool relmq__setup_check_bindings(relmq__setup *setup)
{
	bool ok = true;
	for (size_t i = 0; ok && i < setup->bindings.count; i++) {
		if (setup->bindings.all[i].configured)
			ok = check_binding(setup, &setup->bindings.all[i]);
	}
	return ok;
}

/* Are the queue's bindings recorded in relmq_binding for this virtual host? Not if the queue's row belongs to
 * another. */
static bool has_rows(const relmq__setup *setup, const char *queue)
{
	return relmq__setup_owns_row(setup, queue);
}

/* Adds a configured binding's rows, and deletes the row of any other. */
static bool write_row(relmq__setup *setup, relmq__queue_binding *b, bool guards)
{
	relmq__error err = {};

	if (!has_rows(setup, b->queue))
		b->holder[0] = '\0';
	if (setup->dry_run || !has_rows(setup, b->queue))
		return true;

	relmq_code code = relmq__setup_session(setup, &err);
	if (code == RELMQ_OK)
		code = b->configured ? relmq__binding_add(&setup->db, b, guards, &err)
		                     : relmq__setup_remove_binding(setup, b, &err);
	return relmq__setup_rows_written(code, "the bindings' rows", &err);
}

static bool add_exchange(relmq__setup *setup, const char *exchange)
{
	relmq__error err = {};

	if (relmq__exchange_inspect(&setup->conn, exchange, &err) == RELMQ_OK)
		return true;
	if (err.native != AMQP_NOT_FOUND)
		return relmq__setup_fail_amqp(setup, true, &err);

	relmq_code code = RELMQ_OK;
	if (!setup->dry_run)
		code = relmq__exchange_declare(&setup->conn, exchange, "topic", &err);
	if (code != RELMQ_OK)
		return relmq__setup_fail_amqp(setup, true, &err);

	relmq__setup_say(setup, true, "exchange", exchange, "created");
	return true;
}

bool relmq__setup_exchanges(relmq__setup *setup)
{
	const relmq__publisher_settings *p = &setup->settings->publisher;

	for (size_t i = 0; i < p->exchange_count; i++) {
		const char *exchange = p->exchanges[i];
		if (strcmp(exchange, "amq.default") == 0)
			continue;

		relmq__error err = {};
		if (relmq__exchange_is_reserved(exchange)) {
			relmq_code code = relmq__exchange_inspect(&setup->conn, exchange, &err);
			if (code == RELMQ_OK || err.native != AMQP_NOT_FOUND)
				continue;
			(void) relmq__program_fail("setup: publisher.exchanges: RabbitMQ keeps names with \"amq.\" for "
			                           "itself, and has no %s: choose another name",
			    relmq__shell_quoted(exchange).text);
			return false;
		}

		if (!add_exchange(setup, exchange))
			return false;
	}
	return true;
}

/* Has an earlier step seen to the binding's exchange? A dry run would otherwise announce it again. */
static bool has_exchange(const relmq__setup *setup, const relmq__queue_binding *b)
{
	const relmq__publisher_settings *p = &setup->settings->publisher;

	for (size_t i = 0; i < p->exchange_count; i++)
		if (strcmp(p->exchanges[i], b->exchange) == 0)
			return true;
	for (const relmq__queue_binding *before = setup->bindings.all; before < b; before++)
		if (before->configured && strcmp(before->exchange, b->exchange) == 0)
			return true;
	return false;
}

/* Finds out whether the binding exists. Without the management API only its row tells, so the caller binds again, which
 * changes nothing if the binding exists. */
static bool find(relmq__setup *setup, const relmq__queue_binding *b, bool *exists)
{
	relmq__error err = {};
	json_t *listed = NULL;
	*exists = b->recorded;
	if (setup->api.broker == NULL)
		return true;

	if (relmq__management_bindings(&setup->api, b->queue, &listed, &err) != RELMQ_OK)
		return relmq__setup_fail_api(setup, &err);
	*exists = relmq__management_binds(listed, b->exchange, b->routing_key);
	json_decref(listed);
	return true;
}

/* Is this the queue of another program, which has not declared it yet? */
static bool lacks_foreign_queue(relmq__setup *setup, const char *queue)
{
	relmq__error err = {};
	if (relmq__settings_dlx(setup->settings, queue)->work_queue != RELMQ__QUEUE_FOREIGN)
		return false;

	relmq_code code = relmq__queue_inspect(&setup->conn, queue, NULL, &err);
	return code != RELMQ_OK && err.native == AMQP_NOT_FOUND;
}

/* A binding that RabbitMQ has already is not postponed, and gets no new guard: its consumers get its events anyway. */
static bool add_binding(relmq__setup *setup, relmq__queue_binding *b)
{
	char name[RELMQ__BINDING_TEXT_SIZE];
	relmq__error err = {};
	bool exists = false, binds = !setup->dry_run;

	if (lacks_foreign_queue(setup, b->queue)) {
		relmq__setup_say(setup, false, "binding", relmq__binding_text(b, name), "missing, as its queue is");
		return true;
	}

	if (!find(setup, b, &exists))
		return false;
	if (!b->recorded) {
		bool guards = !setup->binds_now && (!exists || b->guarded);
		if (!write_row(setup, b, guards))
			return false;
	}
	binds = binds && b->holder[0] == '\0';

	RELMQ_FAIL_POINT("setup.binding_recorded");
	if (binds && !(exists && setup->api.broker != NULL)) {
		relmq_code code = relmq__queue_bind(&setup->conn, b->queue, b->exchange, b->routing_key, &err);
		if (code != RELMQ_OK)
			return relmq__setup_fail_amqp(setup, true, &err);
	}

	if (!exists)
		relmq__setup_say_binding(setup, b, "created");
	else if (binds)
		relmq__setup_say(setup, false, "binding", relmq__binding_text(b, name), "verified");
	return true;
}

static bool remove_binding(relmq__setup *setup, relmq__queue_binding *b)
{
	relmq__error err = {};
	if (!setup->dry_run) {
		relmq_code code = relmq__queue_unbind(&setup->conn, b->queue, b->exchange, b->routing_key, &err);
		if (code != RELMQ_OK)
			return relmq__setup_fail_amqp(setup, true, &err);
	}

	RELMQ_FAIL_POINT("setup.unbound");
	if (!write_row(setup, b, false))
		return false;

	relmq__setup_say_binding(setup, b, "removed");
	return true;
}

/* Whether RabbitMQ should have the binding. While the outbox has no broker, a binding that was removed from the
 * configuration is in force until --prune, so a change to RabbitMQ keeps that binding. */
static bool is_wanted(const relmq__setup *setup, const relmq__queue_binding *b)
{
	return b->configured ||
	    (b->dropped && b->recorded && !setup->prune && setup->choice.broker == RELMQ__BROKER_NONE);
}

/* Records the type of a binding's exchange for the audit and `relmq resend`, once for each exchange. Without the
 * management API, the type of an exchange with an alternate exchange as its argument stays unknown. */
static bool note_exchange(relmq__setup *setup, const relmq__queue_binding *b)
{
	relmq__error err = {};

	for (const relmq__queue_binding *before = setup->bindings.all; before < b; before++)
		if (has_rows(setup, before->queue) && strcmp(before->exchange, b->exchange) == 0)
			return true;

	if (!has_rows(setup, b->queue))
		return true;
	if (relmq__exchange_inspect(&setup->conn, b->exchange, &err) != RELMQ_OK)
		return true;

	/* The audit cannot know when a delayed message should have arrived, nor how another plugin routes. */
	const relmq__exchange_kind kind = kind_of(setup, b->exchange);
	bool is_plugins = kind.delays || strncmp(kind.routes_as, "x-", 2) == 0;

	relmq_code code = relmq__setup_session(setup, &err);
	if (code == RELMQ_OK)
		code = relmq__audit_note_exchange(&setup->db, b->exchange, is_plugins ? "" : kind.routes_as, &err);
	return relmq__setup_rows_written(code, "the exchanges' types", &err);
}

bool relmq__setup_bindings(relmq__setup *setup)
{
	relmq__queue_binding *all = setup->bindings.all;
	bool ok = relmq__setup_exchanges(setup);

	for (size_t i = 0; ok && i < setup->bindings.count; i++) {
		if (!is_wanted(setup, &all[i]))
			continue;

		if (!has_exchange(setup, &all[i]))
			ok = add_exchange(setup, all[i].exchange);
		if (ok)
			ok = add_binding(setup, &all[i]);
	}

	for (size_t i = 0; ok && !setup->dry_run && i < setup->bindings.count; i++)
		ok = note_exchange(setup, &all[i]);

	for (size_t i = 0; ok && i < setup->bindings.count; i++) {
		if (!has_rows(setup, all[i].queue))
			continue;
		if (relmq__setup_prunes(setup, &all[i]))
			ok = remove_binding(setup, &all[i]);
	}

	return ok;
}
