/* admin/install/remove/retire.c - `relmq queue retire`: moves what waits for a queue if it is told where, and removes
 * it. */
#include <string.h>

#include "admin/admin.h"
#include "admin/audit/recover/count.h"
#include "admin/install/remove/order.h"
#include "base/error.h"
#include "dlx/operate/operate.h"
#include "outbox/edit.h"
#include "outbox/indexes.h"
#include "program/program.h"
#include "records/losses/loss.h"
#include "records/queues/retention.h"
#include "records/waiting/deferred_table.h"
#include "records/waiting/failure_table.h"

enum { QUEUE_BYTES_MAX = RELMQ__QUEUE_NAME_SIZE - sizeof(".parked") };

/* Moves all waiting messages to `to`, the oldest of a key first. r->conn is closed first, because the move needs two
 * connections of its own, and the broker may limit their number. */
static relmq_code move(relmq__remover *r, const relmq__inventory *inventory, relmq__heir *heir, const char *parking)
{
	const char *to = inventory->heir;
	relmq__transfer t = { .broker = &r->settings->rabbitmq,
		.db = &r->db,
		.inbox = inventory->inbox,
		.heir = to,
		.shares_inbox =
		    !inventory->only_rows && inventory->sharer != NULL && strcmp(inventory->sharer, to) == 0,
		.settings = r->settings,
		.check = r->forces ? NULL : relmq__heir_check_order,
		.arg = heir };
	bool has_index = false; /* `relmq setup` makes it where sent rows are kept */

	relmq__conn_close(&r->conn, true);
	relmq_code code = relmq__index_exists(&r->db, RELMQ__INDEX_MSG_ID, &has_index, &r->err);
	t.sent_to = has_index ? inventory->queue : NULL;
	if (code == RELMQ_OK && !has_index && r->settings->publisher.keep_sent)
		(void) relmq__program_fail(
		    "warning: the outbox lacks the index msg_id, so neither the audit nor `relmq resend` "
		    "follows the moved messages");

	if (code == RELMQ_OK && inventory->deferred > 0)
		code = relmq__transfer_deferred(&t, to, &r->err);
	for (const struct relmq__member *m = inventory->members;
	     code == RELMQ_OK && m < inventory->members + inventory->member_count; m++)
		code = relmq__transfer_queue(&t, m->name, m->parks ? parking : to, m->parks, &r->err);
	if (code == RELMQ_OK)
		code = relmq__transfer_parked(&t, inventory->queue, to, &r->err);
	if (code == RELMQ_OK && inventory->unsent > 0)
		code = relmq__outbox_change_queue(&r->db, inventory->queue, to, &r->err);

	if (code == RELMQ_OK && (inventory->waiting > 0 || t.moved > 0))
		(void) printf("moved %lld message(s) to %s; %llu more had taken effect already, or were dropped\n",
		    (long long) t.moved + inventory->parked + inventory->unsent, to, (unsigned long long) t.done);

	relmq__buf_free(&t.ids);
	return code;
}

static relmq_code check_queue(relmq__remover *r, const char *name)
{
	relmq__queue_info info;
	relmq_code code = relmq__queue_inspect(&r->conn, name, &info, &r->err);
	if (code != RELMQ_OK && r->err.native == AMQP_NOT_FOUND)
		return relmq__fail(
		    &r->err, RELMQ_EINVAL, 0, "the broker has no queue %s: run `relmq setup` first", name);
	return code;
}

/* Rows of message_deferred move only to a queue whose inbox name is known. If that name were the old queue's, each row
 * would be appended onto itself, and then deleted. The inventory leaves out rows under a shared name, but sees the
 * sharing only if the target's row has its name. */
static relmq_code check_inbox(relmq__remover *r, const relmq__inventory *inventory, const relmq__queue_row *to)
{
	if (inventory->deferred > 0 && to->inbox[0] == '\0')
		return relmq__fail(
		    &r->err, RELMQ_EINVAL, 0, "%s has no name in the inbox yet: run `relmq setup` first", to->queue);
	return RELMQ_OK;
}

/* Checks that the target queue exists, and that the relays already send to the configured broker: otherwise messages
 * that they still append would overtake the moved ones. */
static relmq_code check_target(
    relmq__remover *r, const relmq__inventory *inventory, const char *to, const char *parking)
{
	if (r->settings->broker == RELMQ__BROKER_NONE && relmq__queue_rows_find(&r->rows, to) == NULL)
		return relmq__fail(&r->err, RELMQ_EINVAL, 0, "there is no queue %s: run `relmq setup` first", to);
	if (r->settings->broker == RELMQ__BROKER_NONE)
		return check_inbox(r, inventory, relmq__queue_rows_find(&r->rows, to));
	if (r->choice.broker == RELMQ__BROKER_NONE)
		return relmq__fail(&r->err, RELMQ_EINVAL, 0,
		    "no relay sends to RabbitMQ yet: set \"broker\": \"none\" for this command");

	relmq_code code = check_queue(r, to);
	if (code == RELMQ_OK && inventory->parked > 0 && relmq__queue_rows_find(&r->rows, to) == NULL &&
	    relmq__settings_dlx(r->settings, to) == NULL)
		return relmq__fail(&r->err, RELMQ_EINVAL, 0,
		    "%s is no queue of this database, so message_parked cannot move: run `relmq parked drop` with"
		    " the earlier configuration, and `relmq parked import --queue` at its service",
		    to);
	return code == RELMQ_OK ? check_queue(r, parking) : code;
}

/* What else can be done with the waiting messages, as the end of a sentence. */
static const char *other_remedy(const relmq__inventory *inventory)
{
	if (inventory->waiting == inventory->deferred)
		return "; --discard deletes them";
	if (inventory->unsent > 0)
		return "; delete scheduled rows of message_outbox that you no longer want";
	return "";
}

/* Refuses a queue of another database, whose inbox relmq can neither read nor tell what the retired queue has done. */
static relmq_code read_heir(relmq__remover *r, const relmq__inventory *inventory, relmq__heir *heir)
{
	relmq__inventory of_heir = { .queue = inventory->heir };
	relmq_code code = relmq__inventory_take(r, &of_heir);
	if (code != RELMQ_OK)
		return code;

	bool is_named = relmq__queue_rows_find(&r->rows, of_heir.queue) != NULL ||
	    relmq__settings_dlx(r->settings, of_heir.queue) != NULL;
	if (is_named && (!of_heir.only_rows || r->settings->broker == RELMQ__BROKER_NONE))
		return relmq__heir_read(heir, r, inventory, &of_heir);

	return relmq__fail(&r->err, RELMQ_EINVAL, 0,
	    "another database consumes %s, where a copy of a handled message would take effect again, and a key's order"
	    " can break: let a consumer finish the messages of %s, or add --force",
	    of_heir.queue, inventory->queue);
}

static relmq_code empty(relmq__remover *r, relmq__inventory *inventory, const char *to)
{
	char parking[RELMQ__QUEUE_NAME_SIZE];
	[[gnu::cleanup(relmq__heir_free)]] relmq__heir heir = { 0 };

	if (to == NULL)
		return relmq__fail(&r->err, RELMQ_EINVAL, 0,
		    "%lld message(s) of %s wait: let a consumer finish them, or move them with --to %s%s",
		    (long long) inventory->waiting, inventory->queue,
		    inventory->sharer != NULL ? inventory->sharer : "QUEUE", other_remedy(inventory));

	relmq__ladder_parked_name(parking, to);
	relmq_code code = check_target(r, inventory, to, parking);
	if (code == RELMQ_OK && !r->forces)
		code = read_heir(r, inventory, &heir);

	/* The consumers of a shared name purge old ids again once this queue is unbound, so its old copies go first. */
	if (code == RELMQ_OK && r->changes && inventory->sharer != NULL) {
		code = move(r, inventory, &heir, parking);
		if (code == RELMQ_OK)
			code = relmq__inventory_take(r, inventory);
	}

	if (code == RELMQ_OK)
		code = relmq__inventory_unbind(r, inventory);
	if (code == RELMQ_OK && !r->changes)
		(void) printf("would move %lld message(s) to %s, behind those that it has%s\n",
		    (long long) inventory->waiting, to,
		    r->forces ? "" : ", but stop at one that a newer message of its key may have overtaken");

	if (code != RELMQ_OK || !r->changes)
		return code;

	code = relmq__inventory_take(r, inventory); /* again, with the events that came before the unbinding */
	if (code == RELMQ_OK)
		code = move(r, inventory, &heir, parking);
	if (code == RELMQ_OK)
		code = relmq__inventory_take(r, inventory);

	if (code == RELMQ_OK && inventory->waiting > 0)
		return relmq__fail(&r->err, RELMQ_EINVAL, 0,
		    "messages still reach %s: stop their writer, and try again", inventory->queue);
	return code;
}

/* Deletes the queue's bindings and its rows in message_deferred. Without a broker, the bindings of a service that is
 * gone go on collecting events there. */
static relmq_code discard(relmq__remover *r, relmq__inventory *inventory)
{
	uint64_t count = (uint64_t) inventory->deferred;

	relmq_code code = relmq__inventory_unbind(r, inventory);
	if (code == RELMQ_OK && r->changes)
		code = relmq__deferred_table_clear(&r->db, inventory->inbox, &count, &r->err);
	if (code == RELMQ_OK)
		(void) printf(
		    "%s %llu message(s)\n", r->changes ? "discarded" : "would discard", (unsigned long long) count);
	return code;
}

/* Is this a queue of relmq's? A mistyped name must not remove another program's queue. */
static bool is_known(const relmq__remover *r, const relmq__inventory *inventory)
{
	return relmq__queue_rows_find(&r->rows, inventory->queue) != NULL ||
	    inventory->deferred + inventory->parked > 0 ||
	    (inventory->member_count > 0 && inventory->members[inventory->member_count - 1].parks);
}

static int64_t ready_in(const relmq__inventory *inventory)
{
	int64_t ready = 0;
	for (size_t i = 0; i < inventory->member_count; i++)
		ready += inventory->members[i].ready;
	return ready;
}

/* The audit follows a queue only while it has a consumer, and ends with the queue. So the sent messages that have not
 * arrived, `lacking`, must still wait in the broker. Any more are recorded as a loss, which a person can resend or give
 * up. After a rename, an interrupted move may have taken them to the queue that stays, whose audit follows them. */
static relmq_code check_unaudited(relmq__remover *r, const relmq__inventory *inventory, int64_t lacking)
{
	relmq__inventory stays = { .queue = relmq__renamed_to(r, inventory) };

	if (lacking > 0 && stays.queue != NULL) {
		if (relmq__inventory_take(r, &stays) != RELMQ_OK)
			return r->err.code;
	}

	lacking -= ready_in(inventory) + ready_in(&stays);
	if (inventory->keeps_work || (inventory->only_rows && r->settings->broker != RELMQ__BROKER_NONE))
		lacking = 0;

	if (lacking <= 0)
		return RELMQ_OK;

	static const char evidence[] = "relmq queue retire has not found them" RELMQ__PARKING_IS_INTACT;
	relmq_code code = RELMQ_OK;
	if (r->changes)
		code = relmq__loss_of_messages(&r->db, inventory->queue, (unsigned) lacking, evidence, &r->err);
	if (code != RELMQ_OK)
		return code;

	return relmq__fail(&r->err, RELMQ_EINVAL, 0,
	    "%lld sent message(s) of %s are lost: `relmq resend` sends them again%s", (long long) lacking,
	    inventory->queue, r->changes ? "; see `relmq status`" : "");
}

/* Only while both queues of a rename exist does a drop at one count for the copy in the other. */
static relmq_code check_dropped(relmq__remover *r, const relmq__inventory *inventory)
{
	relmq__error ignored = {}; /* without these tables, no drop counts for both */
	relmq__queue_info other = { 0 };
	int64_t dropped = 0;
	if (inventory->sharer == NULL || inventory->only_rows)
		return RELMQ_OK;

	relmq_code code = relmq__db_number(&r->db, 0, &dropped, &ignored,
	    "SELECT COUNT(*) FROM message_failure WHERE queue = %s:bytes AND state = " RELMQ__SQL_FAILURE_DROPPED
	    " AND state_at > (SELECT MIN(GREATEST(a.recorded_at, b.recorded_at)) FROM relmq_binding a"
	    " JOIN relmq_binding b USING (exchange, routing_key) WHERE a.queue = %s:bytes AND b.queue = %s:bytes)",
	    inventory->queue, inventory->queue, inventory->sharer);
	if (code != RELMQ_OK || dropped == 0)
		return RELMQ_OK;

	code = relmq__queue_inspect(&r->conn, inventory->sharer, &other, &ignored);
	if (code != RELMQ_OK || other.ready == 0)
		return RELMQ_OK;

	return relmq__fail(&r->err, RELMQ_EINVAL, 0,
	    "%s may have copies of events that were dropped at %s: let it run empty first", inventory->sharer,
	    inventory->queue);
}

/* The events of an exchange would reach neither queue. */
static relmq_code check_postponed(relmq__remover *r, const relmq__inventory *inventory)
{
	const char *next = inventory->heir != NULL ? inventory->heir : inventory->sharer;
	const relmq__bindings *bindings = &r->bindings;
	for (size_t i = 0; next != NULL && i < bindings->count; i++)
		if (bindings->all[i].postponed && strcmp(bindings->all[i].queue, next) == 0)
			return relmq__fail(&r->err, RELMQ_EINVAL, 0,
			    "a binding of %s is still postponed: start its consumers first", next);
	return RELMQ_OK;
}

/* A heir with another name in the inbox does not know what this queue has done. That is recorded before any message
 * moves, so that no replay or resend repeats an effect there. */
static relmq_code tell_heir(relmq__remover *r, const relmq__inventory *inventory)
{
	const relmq__queue_row *heir =
	    inventory->heir != NULL ? relmq__queue_rows_find(&r->rows, inventory->heir) : NULL;
	if (!r->changes || heir == NULL || strcmp(heir->inbox, inventory->inbox) == 0)
		return RELMQ_OK;

	return relmq__retention_hand_over(
	    &r->db, r->settings, inventory->queue, inventory->inbox, heir->queue, &r->err);
}

static relmq_code retire(relmq__remover *r, relmq__inventory *inventory, bool discards, bool trims)
{
	int64_t lacking = 0; /* counted first, so that a message which is sent meanwhile does not seem lost */
	relmq_code code = RELMQ_OK;

	if (r->settings->audit && !trims)
		code = relmq__resend_count(r->settings, inventory->queue, &lacking, &r->err);
	if (code == RELMQ_OK)
		code = relmq__inventory_take(r, inventory);
	if (code != RELMQ_OK)
		return code;

	relmq__inventory_print(inventory);
	if (trims ? inventory->consumers > 0 : relmq__inventory_is_needed(inventory))
		return relmq__fail(&r->err, RELMQ_EINVAL, 0, "%s %s: deal with the lines above, and try again",
		    inventory->queue, inventory->consumers > 0 ? "or its ladder has a consumer" : "is still needed");
	if (!is_known(r, inventory))
		return relmq__fail(&r->err, RELMQ_EINVAL, 0, "relmq has no work queue %s: check the name%s",
		    inventory->queue, r->settings->broker == RELMQ__BROKER_NONE ? "" : ", and rabbitmq.vhost");

	if (trims)
		return relmq__inventory_trim(r, inventory);

	if (r->settings->serve.secret[0] != '\0' && !inventory->only_rows && relmq__renamed_to(r, inventory) == NULL)
		(void) relmq__program_fail(
		    "note: another service's audit does not follow its messages beyond %s: before the "
		    "queue is removed, run `relmq resend` there, to replace any that are lost",
		    inventory->queue);

	code = check_postponed(r, inventory);
	if (code == RELMQ_OK)
		code = check_dropped(r, inventory);
	if (code == RELMQ_OK)
		code = check_unaudited(r, inventory, lacking);

	if (code == RELMQ_OK)
		code = tell_heir(r, inventory);
	if (code == RELMQ_OK && (inventory->waiting > 0 || (inventory->sharer != NULL && inventory->heir != NULL)))
		code = discards && inventory->waiting == inventory->deferred ? discard(r, inventory)
		                                                             : empty(r, inventory, inventory->heir);
	return code == RELMQ_OK ? relmq__inventory_remove(r, inventory) : code;
}

int relmq__admin_retire(const relmq__settings *s, const relmq__args *a)
{
	const char *to = relmq__args_text(a, "--to");
	if (a->operand_count != 1 || a->operands[0][0] == '\0' || strlen(a->operands[0]) > QUEUE_BYTES_MAX)
		return relmq__program_misuse("queue retire takes the name of one work queue");

	relmq__inventory inventory = {
		.queue = a->operands[0], .heir = to, .keeps_work = relmq__args_has(a, "--keep-queue")
	};

	if (to != NULL && strcmp(to, inventory.queue) == 0)
		return relmq__program_misuse("queue retire: --to must name another queue");

	bool discards = relmq__args_has(a, "--discard"), trims = relmq__args_has(a, "--partitions");
	if ((to != NULL) + discards + trims > 1)
		return relmq__program_misuse("queue retire: give only one of --to, --discard and --partitions");

	if (to == NULL && relmq__args_has(a, "--force"))
		return relmq__program_misuse("queue retire: --force needs --to");

	bool named = relmq__settings_dlx(s, inventory.queue) != NULL;
	for (size_t i = 0; i < s->saga_count; i++)
		named = named || relmq__settings_saga_names(&s->sagas[i], inventory.queue);
	if (named && !trims)
		return relmq__program_fail(
		    "queue retire: the configuration still names %s: remove it there first", inventory.queue);

	relmq__remover r = { .settings = s,
		.changes = relmq__args_has(a, "--yes"),
		.retires = true,
		.forces = relmq__args_has(a, "--force") };
	relmq_code code = relmq__remover_open(&r);
	return relmq__remover_close(
	    &r, "queue retire", code == RELMQ_OK ? retire(&r, &inventory, discards, trims) : code);
}
