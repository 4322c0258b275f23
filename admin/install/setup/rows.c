/* admin/install/setup/rows.c - keeps the queues' rows in step with the broker. A loss is committed before its queue is
 * made again, because a new queue looks like an empty one. */
#include <stdlib.h>
#include <string.h>

#include "admin/audit/recover/count.h"
#include "admin/install/setup/broker.h"
#include "program/program.h"
#include "records/losses/loss.h"
#include "records/queues/queue_write.h"

enum { NOT_KNOWN = -1, MISSING = -2 };

relmq_code relmq__setup_session(relmq__setup *setup, relmq__error *err)
{
	if (setup->db.mysql != NULL)
		relmq__db_close_if_dropped(&setup->db);
	return setup->db.mysql != NULL
	    ? RELMQ_OK
	    : relmq__db_open_any(&setup->db, &setup->settings->mysql, RELMQ__SETUP_LOCK_WAIT_S, !setup->dry_run, err);
}

relmq_code relmq__setup_unless_unmigrated(const relmq__setup *setup, relmq_code code, const relmq__error *err)
{
	bool is_missing = code == RELMQ_EDB && (err->native == ER_NO_SUCH_TABLE || err->native == ER_BAD_FIELD_ERROR);
	return setup->dry_run && is_missing ? RELMQ_OK : code;
}

relmq_code relmq__setup_read_rows(relmq__setup *setup, relmq__error *err)
{
	relmq_code code = relmq__queue_rows_read(&setup->db, &setup->rows, err);
	if (relmq__setup_unless_unmigrated(setup, code, err) == RELMQ_OK)
		code = relmq__bindings_read(&setup->db, setup->settings, &setup->bindings, err);
	return relmq__setup_unless_unmigrated(setup, code, err);
}

static bool has_no_broker_yet(const relmq__setup *setup)
{
	return setup->choice.broker == RELMQ__BROKER_NONE;
}

bool relmq__setup_owns_row(const relmq__setup *setup, const char *queue)
{
	const relmq__queue_row *row = relmq__queue_rows_find(&setup->rows, queue);
	return row == NULL || row->vhost[0] == '\0' || strcmp(row->vhost, setup->settings->rabbitmq.vhost) == 0 ||
	    has_no_broker_yet(setup);
}

#define EVIDENCE "relmq setup found the queue missing"

/* The queue's ready messages, MISSING or NOT_KNOWN. A refusal is not reported here: the next step of setup meets it
 * again, and explains it. */
static int64_t count(relmq__setup *setup, const char *name)
{
	relmq__error err = {};
	relmq__queue_info info;
	if (relmq__queue_inspect(&setup->conn, name, &info, &err) == RELMQ_OK)
		return info.ready;
	return err.native == AMQP_NOT_FOUND ? MISSING : NOT_KNOWN;
}

/* Operators delete an empty work queue to change its arguments, so a last count of 0 is no loss. But that count may be
 * old, and kept rows show what has come since. */
static relmq_code note_uncounted_loss(relmq__setup *setup, const char *queue, relmq__error *err)
{
	relmq__error ignored = {};
	int64_t is_counted = 0, lacking = 0;
	relmq_code code = relmq__db_number(&setup->db, 0, &is_counted, err,
	    "SELECT 1 FROM relmq_layout WHERE counted_at IS NOT NULL AND ready = 0 AND queue = %s:bytes", queue);

	if (code != RELMQ_OK || is_counted == 0)
		return code;

	code = relmq__resend_count(setup->settings, queue, &lacking, &ignored);
	if (code != RELMQ_OK || lacking == 0)
		return RELMQ_OK;

	code = relmq__loss_of_messages(&setup->db, queue, (unsigned) lacking, EVIDENCE RELMQ__PARKING_IS_INTACT, err);
	return code == RELMQ_OK ? relmq__queue_clear_counts(&setup->db, queue, err) : code;
}

static relmq_code note_loss(relmq__setup *setup, const char *queue, relmq__error *err)
{
	char parking[RELMQ__QUEUE_NAME_SIZE];
	if (count(setup, queue) != MISSING)
		return RELMQ_OK;
	relmq__ladder_parked_name(parking, queue);
	relmq_code code = relmq__loss_of_queue(&setup->db, queue, count(setup, parking) == MISSING, 0, EVIDENCE, err);
	return code == RELMQ_OK ? note_uncounted_loss(setup, queue, err) : code;
}

static relmq_code add_row(relmq__setup *setup, const relmq__dlx_queue *q, relmq__error *err)
{
	relmq__ladder_part part;
	int64_t ready = 0, in_ladder = 0;
	relmq_code code = relmq__queue_row_add(&setup->db, setup->settings->rabbitmq.vhost, q->queue, err);
	if (code == RELMQ_OK && has_no_broker_yet(setup))
		code = relmq__queue_row_set_vhost(&setup->db, q->queue, setup->settings->rabbitmq.vhost, err);

	const relmq__consumer_queue *entry = relmq__settings_consumed(setup->settings, q->queue);
	if (code == RELMQ_OK && entry != NULL) {
		const relmq__queue_change change = { .takes_replies = relmq__entry_takes_replies(entry) };
		code = relmq__queue_row_agree(&setup->db, q->queue, &change, err);
	}

	for (size_t i = 0; code == RELMQ_OK && relmq__ladder_part_at(q, setup->cluster.version, i, &part); i++) {
		int64_t messages = count(setup, part.name);
		if (messages < 0)
			return RELMQ_OK;
		*(strcmp(part.kind, "work") == 0 ? &ready : &in_ladder) += messages;
	}

	return code == RELMQ_OK
	    ? relmq__queues_counted(&setup->db, (const char *[]){ q->queue }, 1, ready, in_ladder, err)
	    : code;
}

static relmq_code print_losses(relmq__db *db, relmq__error *err)
{
	relmq__losses losses;
	relmq_code code = relmq__losses_read(db, &losses, err);

	(void) fflush(stdout);
	for (size_t i = 0; i < losses.count; i++)
		if (relmq__loss_is_of_queue(&losses.items[i]))
			(void) relmq__program_fail(
			    "setup: warning: the broker has lost queue %s: %s; see `relmq status`",
			    losses.items[i].queue, losses.items[i].text);

	free(losses.items);
	return code;
}

static bool subscribes(const relmq__bindings *bindings, const char *queue)
{
	for (size_t i = 0; i < bindings->count; i++)
		if (strcmp(bindings->all[i].queue, queue) == 0)
			return true;
	return false;
}

/* While the outbox has no broker: marks queues as lacking their bindings before they are declared, and clears that flag
 * once the bindings are `made`. A service that only declares another service's queue does not make its bindings. */
static relmq_code note_bindings(relmq__setup *setup, bool made, relmq__error *err)
{
	const relmq__settings *s = setup->settings;
	relmq_code code = RELMQ_OK;

	for (const relmq__queue_row *row = setup->rows.all;
	     code == RELMQ_OK && row < setup->rows.all + setup->rows.count; row++) {
		bool consumed = relmq__settings_consumed(s, row->queue) != NULL;
		bool is_new = relmq__settings_dlx(s, row->queue) != NULL && strcmp(row->vhost, s->rabbitmq.vhost) != 0;

		bool changes = false;
		if (!made)
			changes = (consumed || is_new) && subscribes(&setup->bindings, row->queue);
		else if (consumed)
			changes = count(setup, row->queue) >= 0;
		if (changes)
			code = relmq__queue_lacks_bindings(&setup->db, row->queue, !made, err);
	}
	return code;
}

/* While the outbox has no broker, a missing queue is no loss. But the record that the queue was set up, perhaps on
 * another broker with the same virtual host, is cleared: that record would allow the change to RabbitMQ. */
static relmq_code forget_set_up(relmq__setup *setup, const char *queue, relmq__error *err)
{
	if (count(setup, queue) != MISSING)
		return RELMQ_OK;
	relmq_code code = relmq__queue_clear_counts(&setup->db, queue, err);
	return code == RELMQ_OK && subscribes(&setup->bindings, queue)
	    ? relmq__queue_lacks_bindings(&setup->db, queue, true, err)
	    : code;
}

static relmq_code write_rows(relmq__setup *setup, bool declared, relmq__error *err)
{
	const relmq__settings *s = setup->settings;
	relmq_code code = relmq__setup_session(setup, err);

	if (code == RELMQ_OK && !declared && has_no_broker_yet(setup))
		code = note_bindings(setup, false, err);
	for (size_t i = 0; code == RELMQ_OK && !declared && i < setup->rows.count; i++)
		if (strcmp(setup->rows.all[i].vhost, s->rabbitmq.vhost) == 0)
			code = has_no_broker_yet(setup) ? forget_set_up(setup, setup->rows.all[i].queue, err)
			                                : note_loss(setup, setup->rows.all[i].queue, err);

	for (size_t i = 0; code == RELMQ_OK && declared && i < s->dlx.queue_count; i++)
		if (relmq__setup_owns_row(setup, s->dlx.queues[i].queue))
			code = add_row(setup, &s->dlx.queues[i], err);
	return code == RELMQ_OK && declared ? print_losses(&setup->db, err) : code;
}

bool relmq__setup_rows_written(relmq_code code, const char *what, const relmq__error *err)
{
	if (code != RELMQ_OK)
		(void) relmq__program_fail("setup: %s were not written: %s", what, err->text);
	return code == RELMQ_OK;
}

bool relmq__setup_rows(relmq__setup *setup, bool declared)
{
	relmq__error err = {};
	if (setup->dry_run)
		return true;

	relmq_code code = write_rows(setup, declared, &err);
	return relmq__setup_rows_written(code, "the queues' rows", &err);
}

/* --- other services -------------------------------------------------------------------------- */

static bool tell_of_change(relmq__setup *setup)
{
	char awaited[RELMQ__AWAITED_SIZE];
	relmq__error err = {};

	relmq_code code = relmq__setup_session(setup, &err);
	if (code == RELMQ_OK)
		code = note_bindings(setup, true, &err);
	if (code == RELMQ_OK)
		code = relmq__broker_row_awaited(&setup->db, setup->settings->rabbitmq.vhost, awaited, &err);
	if (code != RELMQ_OK)
		return relmq__setup_rows_written(code, "the queues' rows", &err);

	if (awaited[0] != '\0')
		relmq__setup_say(
		    setup, false, "broker: the change to RabbitMQ waits for", awaited, RELMQ__AWAITED_REMEDY);
	else
		(void) printf(
		    "broker: RabbitMQ is ready, and not in use yet: restart the consumers with this configuration, "
		    "and then the relays\n");
	return true;
}

/* A relay counts an event as sent if it reaches any subscriber, so nobody would notice that a missing queue has not got
 * it. */
bool relmq__setup_tell_of_others(relmq__setup *setup)
{
	for (size_t i = 0; i < setup->rows.count; i++) {
		const char *queue = setup->rows.all[i].queue;
		if (relmq__settings_dlx(setup->settings, queue) != NULL || !relmq__setup_owns_row(setup, queue))
			continue;
		if (!has_no_broker_yet(setup) && !subscribes(&setup->bindings, queue))
			continue;

		if (count(setup, queue) == MISSING)
			(void) relmq__program_fail(
			    "setup: warning: the broker lacks queue %s, which would miss its messages: "
			    "run `relmq setup` with its configuration before a relay sends to RabbitMQ",
			    queue);
	}

	if (!has_no_broker_yet(setup) || setup->dry_run)
		return true;
	return tell_of_change(setup);
}
