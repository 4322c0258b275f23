/* records/name_change.c - looks for sagas and parked messages that need a queue's ids under its old name. */
#include "records/name_change.h"

#include <string.h>

#include "base/error.h"
#include "mq/topology.h"
#include "records/ladder_names.h"
#include "records/saga_needs.h"
#include "settings/settings.h"

static relmq_code refuse(const char *queue, const char *risk, const char *remedy, relmq_error *err)
{
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "queue %.60s: under a new \"name\", %s: keep the old one%s", queue, risk, remedy);
}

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
static relmq_code check_sagas(
    relmq__db *db, const relmq__settings *s, const relmq__consumer_queue *q, const char *was, relmq_error *err)
{
	char example[RELMQ__SAGA_EXAMPLE_SIZE];
	int64_t has_ids = 0;

	relmq_code code = relmq__db_number(
	    db, 0, &has_ids, err, "SELECT 1 FROM message_inbox WHERE consumer = %s:bytes LIMIT 1", was);
	if (code != RELMQ_OK || has_ids == 0)
		return code;

	if (is_participant(&s->consumer, q))
		return refuse(q->queue, "a saga's undo could be lost or run twice",
		    ", or give the step a new pair of queues", err);

	code = relmq__sagas_need(db, q->queue, example, err);
	if (code == RELMQ_OK && example[0] != '\0')
		return refuse(q->queue, "a message of an open saga could take effect twice",
		    " until `relmq saga list` shows no open saga", err);
	return code;
}

static relmq_code count_parking_queue(const relmq__settings *s, const char *queue, int64_t *count, relmq_error *err)
{
	char parking[RELMQ__QUEUE_NAME_SIZE];
	relmq__conn conn = { 0 };
	relmq__queue_info info = { 0 };
	relmq_error cause = RELMQ_ERROR_INIT;
	relmq__ladder_parked_name(parking, queue);

	relmq_code code = relmq__conn_open_any(&conn, &s->rabbitmq, "relmq name change", &cause);
	if (code == RELMQ_OK)
		code = relmq__queue_inspect(&conn, parking, &info, &cause);
	relmq__conn_close(&conn, true);

	*count = info.ready;
	if (code == RELMQ_OK || cause.native == AMQP_NOT_FOUND)
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_EINVAL, RELMQ_F_FATAL,
	    "queue %.40s keeps its old \"name\", because relmq cannot tell whether messages are parked: %.100s", queue,
	    cause.text);
}

/* A parked message may be the copy of one that is done, or be meant for a step of once_per that is done. */
static relmq_code check_parked(relmq__db *db, const relmq__settings *s, const char *queue, relmq_error *err)
{
	int64_t parked = 0;
	relmq_code code = relmq__db_number(db, 0, &parked, err,
	    "SELECT 1 FROM message_parked WHERE queue = %s:bytes AND replayed_at IS NULL LIMIT 1", queue);
	if (code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT) /* a consumer needs no right to this table */
		code = RELMQ_OK;

	if (code == RELMQ_OK && parked == 0 && s->broker != RELMQ__BROKER_NONE)
		code = count_parking_queue(s, queue, &parked, err);

	if (code == RELMQ_OK && parked > 0)
		return refuse(queue, "a parked message could take effect twice",
		    " until you have replayed or dropped all that `relmq parked list` shows", err);
	return code;
}

relmq_code relmq__name_change_check(
    relmq__db *db, const relmq__settings *s, const relmq__consumer_queue *q, const char *was, relmq_error *err)
{
	if (s->defaults < RELMQ__DEFAULTS_0_7)
		return RELMQ_OK;

	relmq_code code = check_sagas(db, s, q, was, err);
	if (code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT) /* only a coordinator must read message_saga */
		code = RELMQ_OK;

	if (code == RELMQ_OK)
		code = check_parked(db, s, q->queue, err);
	return code;
}
