/* admin/install/remove/removal.c - deletes the bindings, queues, policies and rows of a work queue in which nothing
 * waits. */
#include <string.h>

#include "admin/audit/rounds/audit.h"
#include "admin/health/alerts/store.h"
#include "admin/health/inspect/no_route.h"
#include "admin/install/remove/remove.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "program/program.h"
#include "program/proposal.h"
#include "records/homes/home.h"
#include "records/losses/loss.h"
#include "records/queues/queue_write.h"
#include "records/queues/retired.h"
#include "records/reports/report_write.h"
#include "records/waiting/failure_table.h"

/* Records and reports messages that arrived just before the queue's deletion. A quorum queue cannot be deleted "if
 * empty", so they are lost. */
static relmq_code fail_lost(relmq__remover *r, const char *queue, unsigned count)
{
	(void) relmq__loss_of_messages(&r->db, queue, count, "they came while the queue was retired", &r->err);
	return relmq__fail(&r->err, RELMQ_EBROKER, 0,
	    "%u message(s) reached %s while it was deleted, and are lost: stop their writer, and send them again",
	    count, queue);
}

static bool has_delivery(relmq__conn *c, long wait_us)
{
	amqp_frame_t frame;
	struct timeval wait = { .tv_usec = wait_us };
	bool found = false;

	relmq__conn_begin(c);
	while (!found) {
		if (amqp_simple_wait_frame_noblock(c->state, &frame, &wait) != AMQP_STATUS_OK)
			break;
		found = frame.frame_type == AMQP_FRAME_METHOD && frame.payload.method.id == AMQP_BASIC_DELIVER_METHOD;
	}
	relmq__conn_end(c);
	return found;
}

/* A queue without a leader counts 0 messages too, so a count is believed only if it includes this function's own
 * consumer. A message that this consumer receives goes back when the connection closes. */
relmq_code relmq__remover_check_empty(relmq__remover *r, const char *queue)
{
	enum { TRIES = 10, DELIVERY_US = 50000 };
	relmq__queue_info info = { 0 };

	relmq_code code = relmq__queue_consume(&r->conn, queue, 1, &r->err);
	for (int i = 0; code == RELMQ_OK && info.consumers == 0 && i < TRIES; i++) {
		code = relmq__queue_inspect(&r->conn, queue, &info, &r->err);
		if (code != RELMQ_OK)
			return code;

		bool has_message = info.ready > 0;
		if (!has_message)
			has_message = has_delivery(&r->conn, DELIVERY_US);
		if (has_message)
			return relmq__fail(&r->err, RELMQ_EINVAL, 0,
			    "a message has just reached %s: stop its writer, and try again", queue);
	}

	if (code == RELMQ_OK && info.consumers != 1)
		return relmq__fail(
		    &r->err, RELMQ_EBROKER, 0, "%s has a new consumer, or its leader is slow: try again", queue);
	return code;
}

relmq_code relmq__remover_delete_queue(relmq__remover *r, const char *queue)
{
	relmq_code code = relmq__remover_check_empty(r, queue);
	if (code != RELMQ_OK)
		return code;

	RELMQ_FAIL_POINT("remove.found_empty");
	relmq__conn_begin(&r->conn);
	const amqp_queue_delete_ok_t *deleted =
	    amqp_queue_delete(r->conn.state, RELMQ__CHANNEL, amqp_cstring_bytes(queue), 0, 0);
	relmq__conn_end(&r->conn);
	if (deleted == NULL)
		return relmq__conn_fail_reply(&r->conn, amqp_get_rpc_reply(r->conn.state), queue, &r->err);

	RELMQ_FAIL_POINT("remove.queue_deleted");
	unsigned lost = deleted->message_count;
	lost += has_delivery(&r->conn, 0);
	return lost > 0 ? fail_lost(r, queue, lost) : RELMQ_OK;
}

/* The layout is changed last: until then consumers take a late message from any partition that is left. A broker does
 * not count the messages that it delays for a consumer of 0.7.0, so message_failure must show none. */
relmq_code relmq__inventory_trim(relmq__remover *r, const relmq__inventory *inventory)
{
	const relmq__layout *l = relmq__layouts_find(&r->layouts, inventory->queue);
	const relmq__dlx_queue *ladder = relmq__settings_dlx(r->settings, inventory->queue);
	int64_t delayed = 0, kept = l->count > 1 ? l->count : 0;

	if (inventory->only_rows || ladder == NULL || relmq__layout_resizes(l) || ladder->partitions != l->count)
		return relmq__fail(&r->err, RELMQ_EINVAL, 0,
		    "%s must be this database's queue on RabbitMQ, and run with the partitions of this configuration",
		    inventory->queue);

	relmq_code code =
	    relmq__failure_count_in_broker(&r->db, inventory->queue, RELMQ__RETRIES_DELAYED, &delayed, &r->err);

	for (const struct relmq__member *m = inventory->members;
	     code == RELMQ_OK && m < inventory->members + inventory->member_count; m++) {
		if (relmq__partition_number(m->name, inventory->queue) < kept)
			continue;

		if (m->ready + delayed > 0)
			return relmq__fail(&r->err, RELMQ_EINVAL, 0, "%s %s messages: let a consumer finish them",
			    m->name, m->ready > 0 ? "has" : "may have delayed");
		code = r->changes ? relmq__remover_delete_queue(r, m->name) : RELMQ_OK;
		if (code == RELMQ_OK)
			relmq__remover_say(r, "queue", m->name);
	}

	return code == RELMQ_OK && r->changes ? relmq__layout_trim(&r->db, l, (unsigned) kept, &r->err) : code;
}

static relmq_code remove_policy(relmq__remover *r, const json_t *policies, const char *kind, const char *queue)
{
	char name[RELMQ__QUEUE_NAME_SIZE + 16];

	(void) snprintf(name, sizeof(name), "relmq.%s.%s", kind, queue);
	if (relmq__management_find(policies, name) == NULL)
		return RELMQ_OK;

	relmq__management_request request = { "policies", r->settings->rabbitmq.vhost, name, .deletes = true };
	relmq_code code = r->changes ? relmq__management_ask(&r->api, request, NULL, &r->err) : RELMQ_OK;
	if (code == RELMQ_OK)
		relmq__remover_say(r, "policy", name);

	/* A service's account has no tag policymaker, and a policy without its queue does no harm. */
	if (code != RELMQ_OK && r->err.native == RELMQ__HTTP_UNAUTHORIZED) {
		(void) fflush(stdout);
		(void) relmq__program_fail(
		    "warning: the account may not remove a policy; the broker's administrator can: "
		    "rabbitmqctl clear_policy -p %s %s",
		    relmq__shell_quoted(r->settings->rabbitmq.vhost).text, relmq__shell_quoted(name).text);
		return RELMQ_OK;
	}
	return code;
}

relmq_code relmq__remover_remove_policies(relmq__remover *r, const char *queue, const char *const *kinds)
{
	json_t *policies = NULL;

	if (r->api.broker == NULL) {
		(void) relmq__program_fail(
		    "warning: without rabbitmq.management_url, the policies relmq.*.%s stay: remove them with "
		    "rabbitmqctl clear_policy",
		    queue);
		return RELMQ_OK;
	}

	relmq__management_request request = { .resource = "policies", .vhost = r->settings->rabbitmq.vhost };
	relmq_code code = relmq__management_list(&r->api, request, &policies, &r->err);
	for (size_t i = 0; code == RELMQ_OK && kinds[i] != NULL; i++)
		code = remove_policy(r, policies, kinds[i], queue);

	json_decref(policies);
	return code;
}

/* Says which events lose their last subscriber with the queue's bindings. */
static void warn_of_events(relmq__remover *r, const char *queue)
{
	relmq__queue_binding *all = r->bindings.all, *end = all + r->bindings.count;
	for (relmq__queue_binding *b = all; b < end; b++)
		b->dropped = strcmp(b->queue, queue) == 0;
	for (const relmq__queue_binding *b = all; b < end; b++)
		if (b->dropped && b->recorded)
			relmq__no_route_warn(stdout, r->settings, &r->bindings, b->exchange, b->routing_key);
}

/* If the work queue stays, only the bindings' rows are deleted: the queue is another program's, which may have made the
 * same bindings. */
relmq_code relmq__inventory_unbind(relmq__remover *r, const relmq__inventory *inventory)
{
	char name[RELMQ__BINDING_TEXT_SIZE];
	bool on_broker = r->changes && !inventory->only_rows && !inventory->keeps_work;
	relmq_code code = RELMQ_OK;

	if (r->retires && !inventory->keeps_work)
		warn_of_events(r, inventory->queue);
	if (r->changes && relmq__renamed_to(r, inventory) != NULL && !r->bindings.unreadable)
		code = relmq__bindings_backdate(&r->db, inventory->queue, inventory->sharer, &r->err);

	for (size_t i = 0; code == RELMQ_OK && i < r->bindings.count; i++) {
		relmq__queue_binding *b = &r->bindings.all[i];
		if (!(b->recorded || b->postponed) || strcmp(b->queue, inventory->queue) != 0)
			continue;

		if (on_broker)
			code = relmq__queue_unbind(&r->conn, b->queue, b->exchange, b->routing_key, &r->err);
		if (code == RELMQ_OK && r->changes)
			code = relmq__binding_remove(&r->db, b, RELMQ__GUARD_STAYS, &r->err);
		if (code == RELMQ_OK)
			relmq__remover_say(
			    r, inventory->keeps_work ? "the row of binding" : "binding", relmq__binding_text(b, name));
		b->recorded = b->postponed = false;
	}
	return code;
}

/* Locks relmq_broker, which every append locks in share mode, and fails if a message has arrived. So an append is
 * either counted here, or finds the queue's row gone, which without a broker is the queue. */
static relmq_code hold_appends(relmq__remover *r, const relmq__inventory *inventory)
{
	int64_t deferred = 0;

	relmq_code code = relmq__broker_row_lock(&r->db, &r->choice, &r->err);

	if (code == RELMQ_OK && inventory->sharer == NULL)
		code = relmq__remover_sql(
		    r, "SELECT COUNT(*) FROM message_deferred WHERE consumer = ", inventory->inbox, &deferred);
	RELMQ_FAIL_POINT("remove.appends_held");

	if (deferred > 0)
		return relmq__fail(&r->err, RELMQ_EINVAL, 0,
		    "a message has just reached %s: stop its writer, and try again", inventory->queue);
	return code;
}

/* An account with rights to single tables may lack this one, whose rows then stay as they are. */
static relmq_code optional(const relmq__remover *r, relmq_code code)
{
	bool is_lacking = r->err.native == ER_NO_SUCH_TABLE || r->err.native == ER_TABLEACCESS_DENIED_ERROR;
	return code == RELMQ_EDB && is_lacking ? RELMQ_OK : code;
}

/* The heir has the parked messages. The sharer has the rows of message_deferred, and may be the older queue, whose
 * handler must get no event of this queue's bindings. */
static relmq_code hand_over(relmq__remover *r, const relmq__inventory *inventory)
{
	const relmq__queue_row *heir =
	    inventory->heir != NULL ? relmq__queue_rows_find(&r->rows, inventory->heir) : NULL;
	const relmq__consumer_queue *entry =
	    heir != NULL ? relmq__settings_consumed(r->settings, inventory->heir) : NULL;
	const char *inbox = NULL;
	if (heir != NULL && heir->inbox[0] != '\0')
		inbox = heir->inbox;
	else if (entry != NULL)
		inbox = entry->name;

	relmq_code code = RELMQ_OK;
	if (inbox != NULL)
		code =
		    optional(r, relmq__failures_hand_over(&r->db, inventory->queue, inventory->heir, inbox, &r->err));
	if (code == RELMQ_OK && inventory->sharer != NULL)
		code = optional(r,
		    relmq__failures_hand_over(&r->db, inventory->queue, inventory->sharer, inventory->inbox, &r->err));
	if (code == RELMQ_OK && inventory->sharer != NULL)
		code = optional(r, relmq__guards_hand_over(&r->db, inventory->queue, inventory->sharer, &r->err));

	if (code == RELMQ_OK && relmq__renamed_to(r, inventory) != NULL)
		code = optional(r, relmq__audit_hand_over(&r->db, inventory->queue, inventory->sharer, &r->err));
	return code == RELMQ_OK
	    ? relmq__retired_add(&r->db, inventory->queue, inventory->inbox, relmq__renamed_to(r, inventory), &r->err)
	    : code;
}

/* message_inbox keeps its rows: a queue of this name may come back, and get copies of old messages. */
static relmq_code delete_rows(relmq__remover *r, const relmq__inventory *inventory)
{
	static relmq_code (*const deletes[])(relmq__db *, const char *, relmq__error *) = { relmq__failures_delete,
		relmq__reports_delete, relmq__audit_delete, relmq__queue_row_delete };

	relmq_code code = relmq__db_begin(&r->db, &r->err);
	if (code == RELMQ_OK && r->choice.broker == RELMQ__BROKER_NONE)
		code = hold_appends(r, inventory);
	if (code == RELMQ_OK && r->retires)
		code = hand_over(r, inventory);

	if (code == RELMQ_OK)
		code = optional(r, relmq__guards_delete(&r->db, inventory->queue, &r->err));
	if (code == RELMQ_OK)
		code = optional(r, relmq__tickets_give_up(&r->db, inventory->queue, NULL, &r->err));
	for (size_t i = 0; code == RELMQ_OK && i < sizeof(deletes) / sizeof(deletes[0]); i++) {
		code = deletes[i](&r->db, inventory->queue, &r->err);
		code = code == RELMQ_EDB && r->err.native == ER_NO_SUCH_TABLE ? RELMQ_OK : code;
	}

	return relmq__db_finish(&r->db, code, &r->err);
}

static relmq_code remove_rows(relmq__remover *r, const relmq__inventory *inventory)
{
	RELMQ_FAIL_POINT("remove.before_rows");
	relmq_code code = r->changes ? delete_rows(r, inventory) : RELMQ_OK;
	if (code == RELMQ_OK && relmq__queue_rows_find(&r->rows, inventory->queue) != NULL)
		relmq__remover_say(r, "the row and the reports of", inventory->queue);
	return code;
}

/* The queue's row is first marked as retiring, so that its deletion is not reported as a loss. */
relmq_code relmq__inventory_remove(relmq__remover *r, const relmq__inventory *inventory)
{
	relmq_code code = relmq__inventory_unbind(r, inventory);

	if (inventory->only_rows && r->settings->broker != RELMQ__BROKER_NONE)
		(void) relmq__program_fail(
		    "warning: queue %s stays on the broker, for another database", inventory->queue);

	if (code != RELMQ_OK || inventory->only_rows)
		return code == RELMQ_OK ? remove_rows(r, inventory) : code;

	if (r->changes)
		code = relmq__queue_retiring(&r->db, inventory->queue, &r->err);
	if (code == RELMQ_EDB && (r->err.native == ER_BAD_FIELD_ERROR || r->err.native == ER_NO_SUCH_TABLE))
		code = RELMQ_OK;

	for (size_t i = 0; code == RELMQ_OK && i < inventory->member_count; i++) {
		code = r->changes ? relmq__remover_delete_queue(r, inventory->members[i].name) : RELMQ_OK;
		if (code == RELMQ_OK)
			relmq__remover_say(r, "queue", inventory->members[i].name);
	}

	if (code == RELMQ_OK)
		code = relmq__remover_remove_policies(
		    r, inventory->queue, (const char *[]){ "work", "tier", "parked", NULL });

	if (code == RELMQ_OK && r->changes) {
		bool is_forgotten = relmq__home_forget(&r->conn, inventory->queue, &r->err) == RELMQ_OK;
		if (!is_forgotten && r->err.native != AMQP_ACCESS_REFUSED)
			code = r->err.code;
	}
	return code == RELMQ_OK ? remove_rows(r, inventory) : code;
}
