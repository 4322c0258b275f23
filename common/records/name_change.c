/* records/name_change.c - looks for sagas and messages that need a queue's ids under its old name. */
#include "records/name_change.h"

#include <string.h>

#include "base/error.h"
#include "mq/topology.h"
#include "outbox/status.h"
#include "records/saga_needs.h"
#include "settings/settings.h"

static relmq_code refuse(const char *queue, const char *risk, const char *remedy, relmq_error *err)
{
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL, "queue %s: under a new \"name\", %s: keep the old one%s",
	    queue, risk, remedy);
}

/* A consumer needs no right to the tables of sagas, of parked messages and of the outbox. Without it, nobody knows
 * whether the old name is still needed. */
static relmq_code refuse_if_denied(const char *queue, relmq_code code, relmq_error *err)
{
	if (code != RELMQ_EDB || err->native != ER_TABLEACCESS_DENIED_ERROR)
		return code;
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "queue %s: a change of its \"name\" cannot be checked: keep the name, or grant the account SELECT on"
	    " message_saga, message_outbox and message_parked",
	    queue);
}

/* --- sagas ----------------------------------------------------------------------------------- */

/* Does the queue get the commands or the undos of a step that can be undone? */
static bool is_participant(const relmq__consumer_settings *c, const relmq__consumer_queue *q)
{
	for (size_t i = 0; i < c->queue_count; i++)
		if (strcmp(c->queues[i].undoes, q->queue) == 0)
			return true;
	return q->undoes[0] != '\0';
}

/* Under a new name, an undo would take its command for one that never ran, and a repeated undo would run again. A
 * participant may not see the coordinator's database, so any id of its queues may belong to an open saga. */
static relmq_code check_sagas(relmq__db *db, const relmq__settings *s, const relmq__consumer_queue *q, relmq_error *err)
{
	char example[RELMQ__SAGA_EXAMPLE_SIZE];
	if (is_participant(&s->consumer, q))
		return refuse(q->queue, "a saga's undo could be lost or run twice",
		    ", or give the step a new pair of queues", err);

	relmq_code code = relmq__sagas_need(db, q->queue, example, err);
	if (code == RELMQ_OK && example[0] != '\0')
		return refuse(q->queue, "a message of an open saga could take effect twice",
		    " until `relmq saga list` shows no open saga", err);
	return code;
}

/* --- messages -------------------------------------------------------------------------------- */

typedef struct message_counts {
	int64_t parked, waiting;
} message_counts;

/* A queue that does not exist counts as empty. */
static relmq_code add_ready(relmq__conn *conn, const char *queue, int64_t *count, relmq_error *err)
{
	relmq__queue_info info = { 0 };
	relmq_code code = relmq__queue_inspect(conn, queue, &info, err);

	*count += info.ready;
	return code == RELMQ_OK || err->native == AMQP_NOT_FOUND ? RELMQ_OK : code;
}

/* Counts in the direction in which messages move, so that one which moves meanwhile is still seen. */
static relmq_code count_ladder(relmq__conn *conn, const char *queue, const char *tiers, unsigned partitions,
    message_counts *counts, relmq_error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE], delays[sizeof(((relmq__queue_row *) NULL)->tiers)], *rest = NULL;
	relmq_code code = RELMQ_OK;
	(void) snprintf(delays, sizeof(delays), "%s", tiers);

	for (char *d = strtok_r(delays, ",", &rest); code == RELMQ_OK && d != NULL; d = strtok_r(NULL, ",", &rest)) {
		relmq__ladder_tier_name(name, queue, d);
		code = add_ready(conn, name, &counts->waiting, err);
	}

	if (code == RELMQ_OK)
		code = add_ready(conn, queue, &counts->waiting, err);

	for (unsigned i = 0; code == RELMQ_OK && i < partitions; i++) {
		relmq__partition_name(name, queue, i);
		code = add_ready(conn, name, &counts->waiting, err);
	}

	relmq__ladder_parked_name(name, queue);
	return code == RELMQ_OK ? add_ready(conn, name, &counts->parked, err) : code;
}

static relmq_code count_in_broker(relmq__db *db, const relmq__settings *s, const char *queue, const char *tiers,
    message_counts *counts, relmq_error *err)
{
	relmq__conn conn = { 0 };
	relmq_error cause = RELMQ_ERROR_INIT;
	int64_t partitions = 0;

	relmq_code code =
	    relmq__db_number(db, 0, &partitions, err, "SELECT highest FROM relmq_layout WHERE queue = %s:bytes", queue);
	if (code != RELMQ_OK)
		return code;

	code = relmq__conn_open_any(&conn, &s->rabbitmq, "relmq name change", &cause);
	if (code == RELMQ_OK)
		code = count_ladder(&conn, queue, tiers, (unsigned) partitions, counts, &cause);
	relmq__conn_close(&conn, true);

	if (code == RELMQ_OK)
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_EINVAL, RELMQ_F_FATAL,
	    "queue %s keeps its old \"name\", because relmq cannot tell whether messages wait: %s", queue, cause.text);
}

/* The broker does not show ids. So any message in it may be the copy of one that is done, or be meant for a step of
 * once_per that is done. */
static relmq_code check_messages(
    relmq__db *db, const relmq__settings *s, const char *queue, const char *tiers, relmq_error *err)
{
	message_counts counts = { 0 };
	relmq_code code = relmq__db_number(db, 0, &counts.parked, err,
	    "SELECT 1 FROM message_parked WHERE queue = %s:bytes AND replayed_at IS NULL LIMIT 1", queue);

	if (code == RELMQ_OK && counts.parked == 0 && s->broker != RELMQ__BROKER_NONE)
		code = count_in_broker(db, s, queue, tiers, &counts, err);

	if (code == RELMQ_OK && counts.parked > 0)
		return refuse(queue, "a parked message could take effect twice",
		    " until you have replayed or dropped all that `relmq parked list` shows", err);
	if (code == RELMQ_OK && counts.waiting > 0)
		return refuse(queue, "a waiting message could take effect twice",
		    " until the queue and its retry tiers have run empty", err);
	return code;
}

/* The inbox has the id of an unsent row after `relmq resend`, after a relay's crash, and if one of an event's queues
 * has refused it. */
static relmq_code check_outbox(relmq__db *db, const relmq__queue_row *row, relmq_error *err)
{
	char risk[80];
	int64_t id = 0;

	relmq_code code = relmq__db_number(db, 0, &id, err,
	    "SELECT o.id FROM message_outbox o FORCE INDEX (ready) STRAIGHT_JOIN message_inbox i FORCE INDEX (PRIMARY)"
	    " ON i.consumer = %s:bytes AND i.msg_id = o.msg_id"
	    " WHERE o.status IN (" RELMQ__SQL_PENDING ", " RELMQ__SQL_FAILED ", " RELMQ__SQL_ABANDONED ") LIMIT 1",
	    row->inbox);
	if (code != RELMQ_OK || id == 0)
		return code;

	(void) snprintf(risk, sizeof(risk), "row %lld of the outbox could take effect twice", (long long) id);
	return refuse(row->queue, risk, " until that row is sent or deleted; see `relmq outbox show`", err);
}

/* --- the check ------------------------------------------------------------------------------- */

static relmq_code has_rows(relmq__db *db, const char *table, const char *name, bool *has, relmq_error *err)
{
	int64_t found = 0;
	relmq_code code =
	    relmq__db_number(db, 0, &found, err, "SELECT 1 FROM %s WHERE consumer = %s:bytes LIMIT 1", table, name);

	*has = found != 0;
	return code;
}

relmq_code relmq__name_change_check(relmq__db *db, const relmq__settings *s, const relmq__consumer_queue *q,
    const relmq__queue_row *row, relmq_error *err)
{
	bool has_ids = false, has_steps = false;

	/* A name without ids and steps has nothing to forget, as after a deploy that has only parked messages. */
	relmq_code code = has_rows(db, "message_inbox", row->inbox, &has_ids, err);
	if (code == RELMQ_OK)
		code = has_rows(db, "message_step", row->inbox, &has_steps, err);
	if (code != RELMQ_OK || !(has_ids || has_steps))
		return code;

	/* The outbox comes before the broker, so that a row which is sent meanwhile is still seen. */
	if (has_ids)
		code = check_sagas(db, s, q, err);
	if (code == RELMQ_OK)
		code = check_outbox(db, row, err);
	if (code == RELMQ_OK)
		code = check_messages(db, s, q->queue, row->tiers, err);
	return refuse_if_denied(q->queue, code, err);
}
