/* admin/setup/rows.c - keeps the queues' rows in step with the broker. A loss is committed before its queue is made
 * again, because a new queue looks like an empty one. */
#include <stdlib.h>
#include <string.h>

#include "admin/setup/broker.h"
#include "program/program.h"
#include "records/loss.h"
#include "records/queue_row.h"

enum { LOCK_WAIT_S = 10, NOT_KNOWN = -1, MISSING = -2 };

/* The next step of setup explains a refusal. */
static int64_t count(relmq__setup *u, const char *name)
{
	relmq_error err = RELMQ_ERROR_INIT;
	relmq__queue_info info;
	if (relmq__queue_inspect(&u->conn, name, &info, &err) == RELMQ_OK)
		return info.ready;
	return err.native == AMQP_NOT_FOUND ? MISSING : NOT_KNOWN;
}

static relmq_code note_loss(relmq__setup *u, relmq__db *db, const char *queue, relmq_error *err)
{
	char parking[RELMQ__QUEUE_NAME_SIZE];
	if (count(u, queue) != MISSING)
		return RELMQ_OK;
	relmq__ladder_parked_name(parking, queue);
	return relmq__loss_of_queue(
	    db, queue, count(u, parking) == MISSING, 0, "relmq setup found the queue missing", err);
}

static relmq_code add_row(relmq__setup *u, relmq__db *db, const relmq__dlx_queue *q, relmq_error *err)
{
	relmq__ladder_part part;
	int64_t ready = 0, in_ladder = 0;
	relmq_code code = relmq__queue_row_add(db, u->settings->rabbitmq.vhost, q, err);
	for (size_t i = 0; code == RELMQ_OK && relmq__ladder_part_at(q, u->cluster.version, i, &part); i++) {
		int64_t messages = count(u, part.name);
		if (messages < 0)
			return RELMQ_OK;
		*(strcmp(part.kind, "work") == 0 ? &ready : &in_ladder) += messages;
	}
	return code == RELMQ_OK ? relmq__queue_counted(db, q->queue, ready, in_ladder, err) : code;
}

static relmq_code print_losses(relmq__db *db, relmq_error *err)
{
	relmq__losses losses;
	relmq_code code = relmq__losses_read(db, &losses, err);
	(void) fflush(stdout);
	for (size_t i = 0; i < losses.count; i++)
		if (losses.items[i].queue[0] != '\0')
			(void) relmq__program_fail(
			    "setup: warning: the broker has lost queue %s: %s; see `relmq status`",
			    losses.items[i].queue, losses.items[i].text);
	free(losses.items);
	return code;
}

static relmq_code write_rows(relmq__setup *u, relmq__db *db, bool declared, relmq_error *err)
{
	const relmq__settings *s = u->settings;
	relmq__queue_rows rows;
	relmq_code code = relmq__queue_rows_read(db, &rows, err);
	for (size_t i = 0; code == RELMQ_OK && !declared && i < rows.count; i++)
		if (strcmp(rows.all[i].vhost, s->rabbitmq.vhost) == 0)
			code = note_loss(u, db, rows.all[i].queue, err);
	for (size_t i = 0; code == RELMQ_OK && declared && i < s->dlx.queue_count; i++) {
		const relmq__queue_row *row = relmq__queue_rows_find(&rows, s->dlx.queues[i].queue);
		if (row == NULL || row->vhost[0] == '\0' || strcmp(row->vhost, s->rabbitmq.vhost) == 0)
			code = add_row(u, db, &s->dlx.queues[i], err);
	}
	relmq__queue_rows_free(&rows);
	return code == RELMQ_OK && declared ? print_losses(db, err) : code;
}

/* An account without the rights could set the broker up before there were rows, and still can. */
bool relmq__setup_rows(relmq__setup *u, bool declared)
{
	relmq__db db;
	relmq_error err = RELMQ_ERROR_INIT;
	if (u->dry_run)
		return true;
	relmq_code code = relmq__db_open_any(&db, &u->settings->mysql, LOCK_WAIT_S, true, &err);
	if (code == RELMQ_OK)
		code = write_rows(u, &db, declared, &err);
	relmq__db_close(&db);
	bool denied = code == RELMQ_ESCHEMA || (code == RELMQ_EDB && err.native == ER_TABLEACCESS_DENIED_ERROR);
	if (code != RELMQ_OK)
		(void) relmq__program_fail(
		    "setup: %sthe queues' rows were not written: %s", denied ? "warning: " : "", err.text);
	return code == RELMQ_OK || denied;
}
