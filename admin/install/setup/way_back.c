/* admin/install/setup/way_back.c - changes the row of relmq_broker from RabbitMQ to none, if nothing is left in the
 * broker.
 *
 * The order matters, and tests/model/broker.pml checks it. The caller has locked the row. No relay with RabbitMQ may
 * live. Then all leases end, so a relay that was only frozen can no longer delete a row. Only then are the queues
 * counted. A refusal rolls all of that back. */
#include <string.h>

#include "admin/install/remove/remove.h"
#include "admin/install/setup/broker.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "db/times.h"
#include "program/program.h"
#include "records/losses/loss.h"
#include "records/queues/queue_write.h"
#include "records/reports/report_read.h"

#define REFUSE(err, ...) relmq__fail(err, RELMQ_EINVAL, 0, "relmq cannot leave RabbitMQ yet: " __VA_ARGS__)
#define REPORTED(member) "JSON_EXTRACT(IF(JSON_VALID(report), report, NULL), '$." member "')"

/* Refuses while a relay with RabbitMQ is live or holds a lease, and then ends all leases. A relay that makes
 * way is not counted, but it holds no lease either. */
static relmq_code end_relays(relmq__setup *setup, relmq__error *err)
{
	int64_t relays = 0;
	relmq_code code = relmq__db_number(&setup->db, 0, &relays, err,
	    "SELECT COUNT(*) FROM (SELECT owner FROM outbox_relay WHERE expires_at > NOW(6)"
	    " UNION SELECT owner FROM outbox_lease WHERE expires_at > NOW(6) AND owner <> '') live"
	    " LEFT JOIN outbox_relay r ON r.owner = live.owner"
	    " WHERE " REPORTED("without_broker") " IS NULL");

	if (code == RELMQ_OK && relays > 0)
		return REFUSE(err,
		    "%lld relay(s) with RabbitMQ run: stop them, or wait for the lease of one that was killed",
		    (long long) relays);

	if (code != RELMQ_OK || setup->dry_run)
		return code;
	return relmq__db_runf(
	    &setup->db, NULL, err, "UPDATE outbox_lease SET owner = '', epoch = epoch + 1, expires_at = NOW(6)");
}

/* Refuses while a consumer runs with RabbitMQ: it would send its next retry into the broker. */
static relmq_code check_consumers(relmq__setup *setup, relmq__error *err)
{
	relmq__reports reports;
	relmq_code code = relmq__reports_read(&setup->db, &reports, err);

	for (size_t i = 0; code == RELMQ_OK && i < reports.process_count; i++)
		if (reports.processes[i].live && !reports.processes[i].report.wants.without_broker)
			code = REFUSE(err, "a consumer of %s runs with RabbitMQ: let it empty the queue, and stop it",
			    reports.processes[i].queue);

	relmq__reports_free(&reports);
	return code == RELMQ_ESCHEMA && setup->dry_run ? RELMQ_OK : code;
}

/* --- the broker ------------------------------------------------------------------------------ */

/* Refuses a section rabbitmq that has only default values: it would mean whichever broker runs on this machine. */
static relmq_code check_section(const relmq__rabbitmq_settings *r, relmq__error *err)
{
	relmq__settings usual;
	relmq_code code = relmq__settings_default(&usual, err);
	const relmq__rabbitmq_settings *d = &usual.rabbitmq;

	if (code == RELMQ_OK && r->host_count == 0 && r->port == d->port && strcmp(r->host, d->host) == 0 &&
	    strcmp(r->vhost, d->vhost) == 0 && strcmp(r->user, d->user) == 0 && r->management_url[0] == '\0')
		code = relmq__fail(err, RELMQ_ECONFIG, 0, "the section rabbitmq names no broker");

	relmq__settings_free(&usual);
	return code;
}

/* Refuses a binding of the broker that relmq's own bindings do not cover. Without a broker only those count, and every
 * exchange is a topic exchange. */
static relmq_code check_binding(relmq__setup *setup, relmq__remover *r, const char *queue, const json_t *listed)
{
	char type[RELMQ__EXCHANGE_TYPE_SIZE];
	const char *exchange = relmq__member_text(listed, "source"), *key = relmq__member_text(listed, "routing_key");
	if (exchange[0] == '\0')
		return RELMQ_OK;

	relmq_code code = relmq__management_exchange_type(&r->api, exchange, type, &r->err);
	if (code == RELMQ_OK && strcmp(type, "topic") != 0 && strcmp(type, "direct") != 0)
		key = "#";

	if (code == RELMQ_OK && relmq__bindings_find(&setup->bindings, queue, exchange, key) == NULL &&
	    relmq__bindings_find(&setup->bindings, queue, exchange, "#") == NULL)
		return REFUSE(&r->err,
		    "%s would miss events: add exchange \"%s\" with routing_key \"%s\" to its bindings, or give"
		    " --force",
		    queue, exchange, key);
	return code;
}

static relmq_code check_bindings(relmq__setup *setup, relmq__remover *r, const char *queue)
{
	json_t *listed = NULL;
	relmq_code code = relmq__management_bindings(&r->api, queue, &listed, &r->err);
	for (size_t i = 0; code == RELMQ_OK && i < json_array_size(listed); i++)
		code = check_binding(setup, r, queue, json_array_get(listed, i));
	json_decref(listed);
	return code;
}

/* May one routing key match both patterns? Words after a "#" are not compared. */
static bool may_overlap(const char *a, const char *b)
{
	for (;;) {
		size_t a_len = strcspn(a, "."), b_len = strcspn(b, ".");
		if ((a_len == 1 && *a == '#') || (b_len == 1 && *b == '#'))
			return true;

		bool any = (a_len == 1 && *a == '*') || (b_len == 1 && *b == '*');
		if (!any && (a_len != b_len || memcmp(a, b, a_len) != 0))
			return false;

		a += a_len;
		b += b_len;
		if (*a == '\0' || *b == '\0')
			return *a == *b || strncmp(*a == '\0' ? b : a, ".#", 2) == 0;
		a++;
		b++;
	}
}

/* Whether, without a broker, an event that matches this binding could count as sent: a queue of this database takes it,
 * or publisher.unroutable drops it. Any other event stays in the outbox, where status names it. */
static bool may_count_as_sent(const relmq__setup *setup, const char *exchange, const char *key)
{
	const relmq__unroutable_settings *rules = &setup->settings->publisher.unroutable;
	bool drops = rules->otherwise == RELMQ__UNROUTABLE_DROP;

	for (size_t i = 0; i < setup->bindings.count; i++) {
		const relmq__queue_binding *b = &setup->bindings.all[i];
		if (strcmp(b->exchange, exchange) == 0 && (drops || may_overlap(key, b->routing_key)))
			return true;
	}

	for (size_t i = 0; i < rules->event_count; i++) {
		const relmq__unroutable_event *e = &rules->events[i];
		if (strcmp(e->exchange, exchange) == 0 &&
		    (drops || (e->then == RELMQ__UNROUTABLE_DROP && may_overlap(key, e->routing_key))))
			return true;
	}

	return false;
}

/* Refuses a subscriber outside this database that would miss events in silence. */
static relmq_code check_subscriber(relmq__setup *setup, relmq__remover *r, const json_t *listed)
{
	const char *exchange = relmq__member_text(listed, "source"), *key = relmq__member_text(listed, "routing_key");
	const char *to = relmq__member_text(listed, "destination");
	char type[RELMQ__EXCHANGE_TYPE_SIZE];

	bool own = relmq__queue_rows_find(&setup->rows, to) != NULL;
	for (size_t i = 0; i < setup->settings->dlx.queue_count; i++)
		own = own || strcmp(setup->settings->dlx.queues[i].queue, to) == 0;
	if (own || !may_count_as_sent(setup, exchange, "#"))
		return RELMQ_OK;

	relmq_code code = relmq__management_exchange_type(&r->api, exchange, type, &r->err);
	if (code != RELMQ_OK ||
	    ((strcmp(type, "topic") == 0 || strcmp(type, "direct") == 0) && !may_count_as_sent(setup, exchange, key)))
		return code;

	return REFUSE(&r->err,
	    "%s is no queue of this database, and would miss its events to exchange \"%s\":"
	    " keep RabbitMQ, or give --force if it needs none",
	    to, exchange);
}

static relmq_code check_subscribers(relmq__setup *setup, relmq__remover *r)
{
	json_t *listed = NULL;
	relmq__management_request all = { .resource = "bindings", .vhost = setup->settings->rabbitmq.vhost };
	relmq_code code = relmq__management_ask(&r->api, all, &listed, &r->err);
	for (size_t i = 0; code == RELMQ_OK && i < json_array_size(listed); i++)
		code = check_subscriber(setup, r, json_array_get(listed, i));
	json_decref(listed);
	return code;
}

/* A queue that was counted once, and cannot be counted now, may have had messages. Refuses, or with --force records the
 * loss. */
static relmq_code give_up_queue(relmq__setup *setup, const char *queue, relmq__error *err)
{
	int64_t counted = 0;
	relmq_code code = RELMQ_OK;

	if (relmq__queue_rows_find(&setup->rows, queue) != NULL)
		code = relmq__db_number(&setup->db, 0, &counted, err,
		    "SELECT 1 FROM relmq_layout WHERE counted_at IS NOT NULL AND " RELMQ__SQL_NOT_RETIRING
		    " AND queue = %s:bytes",
		    queue);

	if (counted > 0 && !setup->force)
		code = REFUSE(err, "this broker lacks %s: check the section rabbitmq, or give --force", queue);
	else if (counted > 0 && !setup->dry_run)
		code = relmq__loss_of_count(&setup->db, queue, true, -1, "relmq setup --force left the broker", err);
	if (counted > 0 && code == RELMQ_OK)
		relmq__setup_say(setup, true, "queue", queue, "recorded as lost; `relmq resend` finds its messages");
	return code;
}

static relmq_code check_members(relmq__setup *setup, relmq__remover *r, const relmq__inventory *inventory)
{
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; i < inventory->member_count; i++)
		if (inventory->members[i].ready > 0)
			return REFUSE(&r->err, "%lld message(s) are in %s: %s", (long long) inventory->members[i].ready,
			    inventory->members[i].name,
			    inventory->members[i].parks
			        ? "let `relmq parked watch` move them to message_parked, or replay them"
			        : "let a consumer with RabbitMQ finish them");

	if (inventory->consumers > 0)
		return REFUSE(
		    &r->err, "%s or its ladder has a consumer, which may hold messages: stop it", inventory->queue);

	for (size_t i = 0; code == RELMQ_OK && !setup->dry_run && i < inventory->member_count; i++)
		code = relmq__remover_check_empty(r, inventory->members[i].name);
	return code == RELMQ_OK && r->api.broker != NULL && !setup->force ? check_bindings(setup, r, inventory->queue)
	                                                                  : code;
}

/* Checks that one work queue's ladder is empty. `found` counts the work queues that the broker has. */
static relmq_code check_queue(relmq__setup *setup, relmq__remover *r, const char *queue, size_t *found)
{
	relmq__inventory inventory = { .queue = queue };
	const relmq__queue_row *row = relmq__queue_rows_find(&setup->rows, queue);

	bool elsewhere =
	    row != NULL && row->vhost[0] != '\0' && strcmp(row->vhost, setup->settings->rabbitmq.vhost) != 0;
	if (elsewhere && !setup->force)
		return REFUSE(&r->err, "%s is in the virtual host %s: check rabbitmq.vhost, or retire that queue",
		    queue, row->vhost);

	relmq_code code = r->conn.state != NULL && !elsewhere ? relmq__inventory_of_broker(r, &inventory) : RELMQ_OK;
	*found += inventory.member_count > 0;
	if (code != RELMQ_OK)
		return code;
	return inventory.member_count > 0 ? check_members(setup, r, &inventory) : give_up_queue(setup, queue, &r->err);
}

/* Checks all queues. Programs of 0.3.0 wrote no rows for their queues, so the only sign of a wrong broker address may
 * be that the broker has none of the queues. */
static relmq_code check_queues(relmq__setup *setup, relmq__remover *r)
{
	const relmq__dlx_settings *dlx = &setup->settings->dlx;
	size_t found = 0;
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; code == RELMQ_OK && i < setup->rows.count; i++)
		code = check_queue(setup, r, setup->rows.all[i].queue, &found);
	for (size_t i = 0; code == RELMQ_OK && i < dlx->queue_count; i++)
		if (relmq__queue_rows_find(&setup->rows, dlx->queues[i].queue) == NULL)
			code = check_queue(setup, r, dlx->queues[i].queue, &found);

	if (code == RELMQ_OK && found == 0 && dlx->queue_count > 0 && !setup->force)
		return REFUSE(
		    &r->err, "this broker has none of the queues: check the section rabbitmq, or give --force");
	return code;
}

static relmq_code check_broker(relmq__setup *setup, relmq__error *err)
{
	relmq__error why = {};
	relmq__settings with_broker = *setup->settings;
	with_broker.broker = RELMQ__BROKER_RABBITMQ;
	relmq__remover r = { .settings = &with_broker };

	bool named = check_section(&with_broker.rabbitmq, &why) == RELMQ_OK;
	relmq_code code = relmq__remover_open(&r);
	bool is_connected = false;
	if (code == RELMQ_OK && named)
		is_connected = relmq__conn_open_idle(&r.conn, &with_broker.rabbitmq, "relmq setup", &why) == RELMQ_OK;
	if (code == RELMQ_OK && !is_connected) {
		relmq__conn_close(&r.conn, false);
		if (setup->force)
			(void) relmq__program_fail(
			    "setup: warning: the broker's queues were not counted: %s", why.text);
		else
			code = REFUSE(&r.err, "its queues must be counted; --force says that it is gone: %s", why.text);
	}

	if (code == RELMQ_OK)
		code = check_queues(setup, &r);
	if (code == RELMQ_OK && r.api.broker != NULL && !setup->force &&
	    setup->bindings.count + setup->settings->publisher.unroutable.event_count > 0)
		code = check_subscribers(setup, &r);

	if (code == RELMQ_OK && r.api.broker == NULL && !setup->force && setup->settings->service_count > 0)
		code = REFUSE(
		    &r.err, "the other `services` would miss this database's messages: keep RabbitMQ, or give --force");

	if (code == RELMQ_OK && r.conn.state != NULL && r.api.broker == NULL)
		(void) relmq__program_fail(
		    "setup: warning: without rabbitmq.management_url, bindings that were made by hand"
		    " cannot be seen: name each in its queue's `bindings`, or the queue misses events."
		    " Queues of other databases get no more events from this one");

	if (code != RELMQ_OK)
		*err = r.err;
	relmq__remover_free(&r);
	return code;
}

relmq_code relmq__setup_leave_broker(relmq__setup *setup, relmq__error *err)
{
	relmq_code code = end_relays(setup, err);
	if (code == RELMQ_OK)
		code = check_consumers(setup, err);
	if (code == RELMQ_OK)
		code = check_broker(setup, err);

	RELMQ_FAIL_POINT("setup.broker_counted");
	if (code != RELMQ_OK || setup->dry_run)
		return code;

	code = relmq__queue_rows_leave_broker(&setup->db, err);
	if (code == RELMQ_OK)
		code = relmq__vhost_reset(&setup->db, "", err);
	return code == RELMQ_OK ? relmq__broker_row_set(&setup->db, RELMQ__BROKER_NONE, err) : code;
}
