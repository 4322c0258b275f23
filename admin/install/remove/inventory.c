/* admin/install/remove/inventory.c - counts what depends on a work queue: messages, programs, open sagas and open
 * losses. */
#include <stddef.h>
#include <string.h>

#include "admin/install/remove/remove.h"
#include "base/cell.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/minmax.h"
#include "db/literal.h"
#include "outbox/status.h"
#include "program/program.h"
#include "program/proposal.h"
#include "records/homes/home.h"
#include "records/reports/report_read.h"
#include "records/saga/transitions.h"

enum { LOCK_WAIT_S = 10 };

/* Uninstalling works on any schema, and on what is left of one. */
static relmq_code unless_missing(const relmq__remover *r, relmq_code code)
{
	bool is_missing = r->err.native == ER_NO_SUCH_TABLE || r->err.native == ER_BAD_FIELD_ERROR;
	return code == RELMQ_EDB && is_missing ? RELMQ_OK : code;
}

relmq_code relmq__remover_open(relmq__remover *r)
{
	const relmq__settings *s = r->settings;

	r->err = (relmq__error){};
	if (s->broker != RELMQ__BROKER_NONE && s->rabbitmq.management_url[0] != '\0')
		relmq__management_open(&r->api, &s->rabbitmq, 0);

	relmq_code code = relmq__db_open_any(&r->db, &s->mysql, LOCK_WAIT_S, true, &r->err);
	if (code == RELMQ_OK)
		code = unless_missing(r, relmq__queue_rows_read(&r->db, &r->rows, &r->err));
	if (code == RELMQ_OK)
		code = unless_missing(r, relmq__bindings_read(&r->db, s, &r->bindings, &r->err));
	if (code == RELMQ_OK)
		code = unless_missing(r, relmq__broker_row_read(&r->db, &r->choice, &r->err));

	if (code == RELMQ_OK && s->broker == RELMQ__BROKER_NONE && r->choice.chosen && r->choice.broker != s->broker)
		/* the outbox uses RabbitMQ, whose queues may hold messages */
		return relmq__broker_row_differs(&r->err);
	return code == RELMQ_OK ? unless_missing(r, relmq__layouts_read(&r->db, &r->layouts, &r->err)) : code;
}

void relmq__remover_free(relmq__remover *r)
{
	if (r->api.broker != NULL)
		relmq__management_close(&r->api);
	relmq__conn_close(&r->conn, true);
	relmq__db_close(&r->db);
	relmq__queue_rows_free(&r->rows);
	relmq__layouts_free(&r->layouts);
	relmq__bindings_free(&r->bindings);
}

int relmq__remover_close(relmq__remover *r, const char *command, relmq_code code)
{
	relmq__remover_free(r);
	if (code == RELMQ_OK && !r->changes)
		(void) printf("this was a dry run: add --yes\n");
	(void) fflush(stdout);
	return code == RELMQ_OK ? RELMQ__EXIT_OK : relmq__program_fail("%s: %s", command, r->err.text);
}

relmq_code relmq__remover_sql(relmq__remover *r, const char *sql, const char *name, int64_t *number)
{
	relmq__buf text = { 0 };

	relmq__buf_adds(&text, sql);
	if (name != NULL)
		relmq__sql_bytes(&text, name, strlen(name));

	relmq_code code = number == NULL || text.failed ? relmq__db_run(&r->db, &text, NULL, &r->err)
	                                                : relmq__db_number(&r->db, 0, number, &r->err, "%s", text.data);
	relmq__buf_free(&text);
	return code == RELMQ_EDB && r->err.native == ER_NO_SUCH_TABLE ? RELMQ_OK : code;
}

static void end_line(const char *name)
{
	relmq__cell_put(stdout, "", name, "\n");
	(void) fflush(stdout);
}

void relmq__remover_say(const relmq__remover *r, const char *what, const char *name)
{
	(void) printf("%s %s ", r->changes ? "removed" : "would remove", what);
	end_line(name);
}

/* --- the broker --------------------------------------------------------------------- */

static relmq_code add_member(relmq__remover *r, relmq__inventory *inventory, const char *name, bool parks)
{
	relmq__queue_info info;

	for (size_t i = 0; i < inventory->member_count; i++)
		if (strcmp(inventory->members[i].name, name) == 0)
			return RELMQ_OK;

	if (relmq__queue_inspect(&r->conn, name, &info, &r->err) != RELMQ_OK)
		return r->err.native == AMQP_NOT_FOUND ? RELMQ_OK : r->err.code;
	if (inventory->member_count == RELMQ__MEMBERS_MAX)
		return relmq__fail(
		    &r->err, RELMQ_EINVAL, 0, "%s has too many retry tiers: delete some empty ones", inventory->queue);

	struct relmq__member *m = &inventory->members[inventory->member_count++];
	*m = (struct relmq__member){ .ready = info.ready, .consumers = info.consumers, .parks = parks };
	(void) snprintf(m->name, sizeof(m->name), "%s", name);

	inventory->waiting += info.ready;
	inventory->consumers = relmq__max(info.consumers, inventory->consumers);
	return RELMQ_OK;
}

/* The retry tiers of 0.7.0 may have messages until setup has deleted them. */
static relmq_code add_tier(relmq__remover *r, relmq__inventory *inventory, const char *delay)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	relmq__ladder_tier_name(name, inventory->queue, delay);
	return add_member(r, inventory, name, false);
}

/* 0.7.0 knew only one whole number with a short unit. A queue such as QUEUE.retry.1h30m or QUEUE.retry.5min is not
 * relmq's. */
static bool is_tier_delay(const char *text)
{
	const char *unit = text + strspn(text, "0123456789");
	bool is_short = strcmp(unit, "ms") == 0 || (strlen(unit) == 1 && strchr("smhd", unit[0]) != NULL);
	return text[0] != '0' && unit > text && is_short;
}

/* Adds the tiers and partitions that the management API lists: only the broker knows tiers from before the queue had a
 * row, and partitions that no consumer has used. A queue belongs to the ladder only if it sends its dead letters as
 * relmq's queues do. */
static relmq_code add_listed(relmq__remover *r, relmq__inventory *inventory, const char *parking, unsigned *partitions)
{
	char prefix[RELMQ__QUEUE_NAME_SIZE];
	json_t *queues = NULL;

	relmq_code code = relmq__management_ladder(&r->api, inventory->queue, &queues, &r->err);
	relmq__ladder_tier_name(prefix, inventory->queue, "");

	for (size_t i = 0; code == RELMQ_OK && i < json_array_size(queues); i++) {
		const json_t *q = json_array_get(queues, i);
		const char *name = relmq__member_text(q, "name");
		const char *target = relmq__member_text(json_object_get(q, "arguments"), "x-dead-letter-routing-key");
		int64_t number = relmq__partition_number(name, inventory->queue);
		if (strncmp(name, prefix, strlen(prefix)) == 0 && is_tier_delay(name + strlen(prefix)) &&
		    strcmp(target, inventory->queue) == 0)
			code = add_member(r, inventory, name, false);
		else if (number >= *partitions && number < RELMQ__PARTITIONS_MAX && strcmp(target, parking) == 0)
			*partitions = (unsigned) number + 1;
	}

	json_decref(queues);
	return code;
}

/* Counts the queues in the order in which messages move between them by themselves, so that no moving message is
 * missed. That order also has the oldest messages first. */
relmq_code relmq__inventory_of_broker(relmq__remover *r, relmq__inventory *inventory)
{
	const relmq__queue_row *row = relmq__queue_rows_find(&r->rows, inventory->queue);
	char delays[sizeof(row->tiers)], *rest = NULL, name[RELMQ__QUEUE_NAME_SIZE], parking[RELMQ__QUEUE_NAME_SIZE];
	const relmq__dlx_queue *ladder = relmq__settings_dlx(r->settings, inventory->queue);
	unsigned partitions = relmq__layouts_find(&r->layouts, inventory->queue)->highest;

	if (ladder != NULL && ladder->partitions > 1 && ladder->partitions > partitions)
		partitions = (unsigned) ladder->partitions;

	relmq__ladder_parked_name(parking, inventory->queue);
	(void) snprintf(delays, sizeof(delays), "%s", row != NULL ? row->tiers : "");

	relmq_code code = r->api.broker != NULL ? add_listed(r, inventory, parking, &partitions) : RELMQ_OK;
	for (char *d = strtok_r(delays, ",", &rest); code == RELMQ_OK && d != NULL; d = strtok_r(NULL, ",", &rest))
		code = add_tier(r, inventory, d);
	for (unsigned i = 0; code == RELMQ_OK && i < partitions; i++) {
		relmq__partition_name(name, inventory->queue, i);
		code = add_member(r, inventory, name, false);
	}

	if (code == RELMQ_OK && !inventory->keeps_work)
		code = add_member(r, inventory, inventory->queue, false);
	return code == RELMQ_OK ? add_member(r, inventory, parking, true) : code;
}

/* --- tables and broker together ----------------------------------------------------- */

#define COUNT(rows) "SELECT COUNT(*) FROM " rows
#define IN(member)  offsetof(relmq__inventory, member)

static const struct dependent {
	size_t member;
	const char *count, *of_queue; /* SQL for all queues, and its ending for one queue, or NULL */
	const char *what, *remedy;
} dependents[] = {
	{ IN(relays), COUNT("outbox_relay WHERE expires_at > NOW(6)"), NULL, "relay(s) run", "stop them" },
	{ IN(consumers), COUNT("relmq_consumer WHERE " RELMQ__REPORT_LIVE), " AND queue = ", "consumer(s) run",
	    "stop them" },
	{ IN(unsent), COUNT("message_outbox WHERE status <> " RELMQ__SQL_SENT),
	    " AND exchange = '' AND routing_key = ", "row(s) of message_outbox are not sent",
	    "see `relmq outbox list --status pending,failed,abandoned,scheduled`" },
	{ IN(deferred), COUNT("message_deferred"), " WHERE consumer = ", "message(s) wait in message_deferred",
	    "see `relmq waiting list`" },
	{ IN(parked), COUNT("message_parked WHERE replayed_at IS NULL"),
	    " AND queue = ", "message(s) are in message_parked", "see `relmq parked list`" },
	{ IN(sagas), COUNT("message_saga WHERE state <= " RELMQ__SQL_SAGA_STUCK), NULL, "saga(s) have not ended",
	    "see `relmq saga list`" },
	{ IN(losses), COUNT("relmq_loss WHERE acknowledged_at IS NULL"), " AND queue = ", "loss(es) are open",
	    "resend and acknowledge, as `relmq status` says" },
	{ IN(missing), "SELECT SUM(missing) FROM relmq_audit", " WHERE queue = ", "sent message(s) are missing",
	    "resend or acknowledge, as `relmq status` says" },
	{ 0 },
};

/* An account with rights to single tables may lack those that hold no message. */
static relmq_code count(relmq__remover *r, relmq__inventory *inventory, const struct dependent *d)
{
	char sql[160];
	int64_t *n = (int64_t *) (void *) ((char *) inventory + d->member);
	bool of_queue = inventory->queue != NULL && d->of_queue != NULL;

	*n = 0;
	if ((n == &inventory->sagas && inventory->queue != NULL) ||
	    (n == &inventory->unsent && inventory->keeps_work) ||
	    (n == &inventory->deferred && inventory->sharer != NULL))
		return RELMQ_OK;

	const char *name = NULL;
	if (of_queue)
		name = n == &inventory->deferred ? inventory->inbox : inventory->queue;
	(void) snprintf(sql, sizeof(sql), "%s%s", d->count, of_queue ? d->of_queue : "");
	relmq_code code = relmq__remover_sql(r, sql, name, n);

	bool is_optional = n == &inventory->relays || n == &inventory->losses || n == &inventory->missing;
	return is_optional && code == RELMQ_EDB && r->err.native == ER_TABLEACCESS_DENIED_ERROR ? RELMQ_OK : code;
}

static relmq_code count_rows(relmq__remover *r, relmq__inventory *inventory)
{
	relmq_code code = RELMQ_OK;
	for (const struct dependent *d = dependents; code == RELMQ_OK && d->count != NULL; d++)
		code = count(r, inventory, d);
	inventory->waiting = inventory->unsent + inventory->deferred + inventory->parked;
	return code == RELMQ_OK && inventory->queue != NULL
	    ? relmq__sagas_need(&r->db, inventory->queue, inventory->saga, &r->err)
	    : code;
}

/* Sets inventory->only_rows if another database may use the queue, which must then stay on the broker. A missing
 * right or column is no failure: no home can have been recorded then. */
static relmq_code check_home(relmq__remover *r, relmq__inventory *inventory)
{
	relmq__home h = { .queue = inventory->queue };
	relmq_code code = relmq__home_look(&h, &r->db, &r->conn, r->settings, &r->err);
	inventory->only_rows = h.state == RELMQ__HOME_OTHER || h.state == RELMQ__HOME_BESIDE ||
	    h.state == RELMQ__HOME_COPY || (h.renamed && h.state != RELMQ__HOME_FREE) ||
	    strcmp(h.name, RELMQ__HOME_SHARED) == 0;
	return code != RELMQ_OK && relmq__home_is_denied(&r->db, &r->err) ? RELMQ_OK : code;
}

relmq_code relmq__inventory_take(relmq__remover *r, relmq__inventory *inventory)
{
	if (inventory->queue == NULL)
		return count_rows(r, inventory);

	const relmq__queue_row *row = relmq__queue_rows_find(&r->rows, inventory->queue);
	inventory->inbox = row != NULL && row->inbox[0] != '\0' ? row->inbox : inventory->queue;
	inventory->member_count = 0;
	inventory->sharer = relmq__queue_rows_sharer(&r->rows, inventory->queue, inventory->inbox);

	inventory->only_rows = r->settings->broker == RELMQ__BROKER_NONE;
	if (inventory->only_rows)
		return count_rows(r, inventory);

	if (row != NULL && row->vhost[0] != '\0' && strcmp(row->vhost, r->settings->rabbitmq.vhost) != 0)
		return relmq__fail(&r->err, RELMQ_EINVAL, 0,
		    "queue %s is in the virtual host %s: retire it with a configuration for that", inventory->queue,
		    row->vhost);

	relmq_code code = count_rows(r, inventory);
	relmq__conn_renew_or_close(&r->conn);
	if (code == RELMQ_OK && r->conn.state == NULL)
		code = relmq__conn_open_idle(&r->conn, &r->settings->rabbitmq, "relmq removal", &r->err);
	if (code == RELMQ_OK)
		code = check_home(r, inventory);
	return code == RELMQ_OK && !inventory->only_rows ? relmq__inventory_of_broker(r, inventory) : code;
}

void relmq__inventory_print(const relmq__inventory *inventory)
{
	char remedy[1024];
	for (const struct relmq__member *m = inventory->members; m < inventory->members + inventory->member_count;
	     m++) {
		if (m->ready == 0)
			continue;
		(void) printf("%lld message(s) in queue ", (long long) m->ready);
		end_line(m->name);
	}

	for (const struct dependent *d = dependents; d->count != NULL; d++) {
		int64_t n = *(const int64_t *) (const void *) ((const char *) inventory + d->member);
		if (n == 0 || (inventory->queue != NULL && d->of_queue == NULL))
			continue;
		if (inventory->queue != NULL)
			relmq__cell_put(stdout, "queue ", inventory->queue, ": ");
		else if (d->of_queue != NULL) /* the lines of the queues follow, and count the same things */
			(void) fputs("in all: ", stdout);
		relmq__proposal_copy(remedy, sizeof(remedy), d->remedy);
		(void) printf("%lld %s: %s\n", (long long) n, d->what, remedy);
	}

	if (inventory->queue != NULL && inventory->saga[0] != '\0') {
		relmq__cell_put(
		    stdout, "queue ", inventory->queue, ": open sagas still need it and its consumer, such as ");
		relmq__proposal_copy(remedy, sizeof(remedy), ": see `relmq saga list`\n");
		relmq__cell_put(stdout, "", inventory->saga, remedy);
	}
}

bool relmq__inventory_is_needed(const relmq__inventory *inventory)
{
	return inventory->losses + inventory->missing + inventory->consumers + inventory->sagas > 0 ||
	    inventory->saga[0] != '\0';
}
