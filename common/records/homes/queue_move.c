/* records/homes/queue_move.c - moves a queue's row to another virtual host. Nothing watches the old queue afterwards,
 * so it is counted when nothing can reach or leave it, and one transaction records what is left and changes the row. */
#include <string.h>

#include "base/failpoint.h"
#include "base/fit.h"
#include "mq/topology.h"
#include "records/homes/vhost.h"
#include "records/losses/loss.h"
#include "records/queues/queue_write.h"
#include "records/reports/report_read.h"

typedef struct old_queue {
	relmq__conn conn;
	bool is_counted;
	unsigned messages, consumers;
} old_queue;

static relmq_code find_users(
    relmq__db *db, const relmq__queue_row *row, const char *outbox, bool *is_used, relmq__error *err)
{
	relmq__other_relays relays;
	relmq__reports reports = { 0 };
	relmq_code code = relmq__vhost_other_relays(db, outbox, &relays, err);
	if (code == RELMQ_OK)
		code = relmq__reports_read(db, &reports, err);

	*is_used = relays.sending > 0;
	for (size_t i = 0; i < reports.process_count; i++) {
		const relmq__process_report *p = &reports.processes[i];
		if (p->live && strcmp(p->queue, row->queue) == 0 && strcmp(p->report.wants.vhost, row->vhost) == 0)
			*is_used = true;
	}

	relmq__reports_free(&reports);
	return code;
}

/* Without its work queue, the virtual host may be another broker's of the same name. */
static void add_part(old_queue *q, const char *name, bool is_work)
{
	relmq__error err = {};
	relmq__queue_info info = { 0 };
	if (!q->is_counted)
		return;

	if (relmq__queue_inspect(&q->conn, name, &info, &err) != RELMQ_OK)
		q->is_counted = !is_work && err.native == AMQP_NOT_FOUND;
	q->messages += info.ready;
	q->consumers += is_work ? info.consumers : 0;
}

/* Counts in the order in which messages move by themselves, so that none is missed. */
static void count(old_queue *q, const relmq__settings *s, const relmq__queue_row *row, unsigned partitions)
{
	relmq__error ignored = {};
	relmq__queue_row copy = *row;
	relmq__rabbitmq_settings broker = s->rabbitmq;
	char name[RELMQ__QUEUE_NAME_SIZE], queue[201], *rest = NULL;

	(void) snprintf(queue, sizeof(queue), "%.200s", row->queue);
	broker.vhost = copy.vhost;
	q->is_counted = relmq__conn_open_any(&q->conn, &broker, "relmq move", &ignored) == RELMQ_OK;

	for (const char *t = strtok_r(copy.tiers, ",", &rest); t != NULL; t = strtok_r(NULL, ",", &rest)) {
		relmq__ladder_tier_name(name, queue, t);
		add_part(q, name, false);
	}

	for (unsigned i = 0; i < partitions; i++) {
		relmq__partition_name(name, queue, i);
		add_part(q, name, false);
	}

	add_part(q, queue, true);
	relmq__ladder_parked_name(name, queue);
	add_part(q, name, false);
	relmq__conn_close(&q->conn, q->is_counted);
}

static relmq_code write_move(
    relmq__db *db, const relmq__queue_row *row, const char *vhost, const old_queue *q, relmq__error *err)
{
	char evidence[200], old[100];
	int64_t last_count = -1;
	relmq_code code = relmq__db_number(db, -1, &last_count, err,
	    "SELECT GREATEST(COALESCE(ready, 0), 0) + COALESCE(in_ladder, 0) FROM relmq_layout"
	    " WHERE queue = %s:bytes AND vhost = %s:bytes FOR UPDATE",
	    row->queue, row->vhost);

	if (code != RELMQ_OK || last_count < 0) /* another process was faster */
		return code;

	relmq__report_copy_text(old, sizeof(old), row->vhost);
	(void) relmq__fit_text(evidence, sizeof(evidence),
	    RELMQ__QUEUE_HAS_MOVED ", and they %s left in the virtual host %s", q->is_counted ? "were" : "may be", old);

	if (!q->is_counted && last_count > 0)
		code = relmq__loss_of_count(db, row->queue, true, -1, evidence, err);
	else if (!q->is_counted || q->messages > 0)
		code = relmq__loss_of_messages(db, row->queue, q->messages, evidence, err);

	RELMQ_FAIL_POINT("queue.moving");
	return code == RELMQ_OK ? relmq__queue_change_vhost(db, row->queue, vhost, err) : code;
}

static relmq_code count_parts(
    relmq__db *db, const relmq__settings *s, const relmq__queue_row *row, old_queue *q, relmq__error *err)
{
	int64_t partitions = 0;
	relmq_code code = relmq__db_number(db, 0, &partitions, err,
	    "SELECT LEAST(GREATEST(highest, 0), %d) FROM relmq_layout WHERE queue = %s:bytes", RELMQ__PARTITIONS_MAX,
	    row->queue);
	if (code == RELMQ_OK)
		count(q, s, row, (unsigned) partitions);
	return code;
}

relmq_code relmq__queue_count_left(
    relmq__db *db, const relmq__settings *s, const relmq__queue_row *row, int64_t *messages, relmq__error *err)
{
	old_queue q = { 0 };
	relmq_code code = count_parts(db, s, row, &q, err);
	*messages = q.is_counted ? (int64_t) q.messages : -1;
	return code;
}

relmq_code relmq__queue_move_here(relmq__db *db, const relmq__settings *s, const relmq__queue_row *row,
    const char *outbox, relmq__queue_move *out, relmq__error *err)
{
	old_queue q = { 0 };
	bool is_used = false;
	*out = RELMQ__MOVE_WAITS;

	relmq_code code = find_users(db, row, outbox, &is_used, err);
	if (code == RELMQ_OK && !is_used)
		code = count_parts(db, s, row, &q, err);
	if (code != RELMQ_OK || is_used)
		return code;

	if (q.consumers > 0) {
		*out = RELMQ__MOVE_STRANGER;
		return RELMQ_OK;
	}
	*out = q.is_counted ? RELMQ__MOVE_DONE : RELMQ__MOVE_UNCOUNTED;

	code = relmq__db_begin(db, err);
	if (code == RELMQ_OK)
		code = write_move(db, row, s->rabbitmq.vhost, &q, err);
	return relmq__db_finish(db, code, err);
}
