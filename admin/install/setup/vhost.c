/* admin/install/setup/vhost.c - records or moves the outbox's virtual host, and lets the file's queues follow.
 *
 * The outbox moves when the new virtual host has the queues and bindings. The queues' rows follow when the old relays
 * have stopped sending. After a kill in between, status names the queues, and a consumer or the next run moves them. */
#include <poll.h>
#include <string.h>

#include "admin/install/setup/broker.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "mq/topology.h"
#include "program/program.h"
#include "records/losses/loss.h"

enum { LOOK_MS = 200, WAIT_LEASES = 2 };

static bool report(relmq_code code, const relmq__error *err)
{
	if (code != RELMQ_OK)
		(void) relmq__program_fail("setup: %s", err->text);
	return code == RELMQ_OK;
}

static relmq_code check_move(const relmq__vhost *v, relmq__error *err)
{
	if (v->without_broker)
		return relmq__fail(err, RELMQ_EINVAL, 0, "the outbox uses no broker yet: leave out --move-outbox");
	return RELMQ_OK;
}

static relmq_code compare(relmq__setup *setup, relmq__vhost *v, relmq__error *err)
{
	return relmq__setup_unless_unmigrated(setup, relmq__vhost_compare(&setup->db, setup->settings, v, err), err);
}

static relmq_code check_file(relmq__setup *setup, const relmq__vhost *v, relmq__error *err)
{
	relmq_code code = relmq__vhost_check_answers(v, setup->settings, &setup->rows, err);
	if (code == RELMQ_OK)
		code = relmq__vhost_check_sending(&setup->db, v, setup->settings, &setup->rows, err);
	return code;
}

bool relmq__setup_check_vhost(relmq__setup *setup)
{
	relmq__vhost v;
	relmq__error err = {};

	relmq_code code = compare(setup, &v, &err);
	if (code == RELMQ_OK)
		code = setup->moves_outbox ? check_move(&v, &err) : check_file(setup, &v, &err);

	if (code == RELMQ_OK && !setup->dry_run && v.record.former[0] != '\0') /* before this file adds queues there */
		(void) relmq__vhost_forget_former(&setup->db, &err);
	return report(code, &err);
}

/* --- the outbox ------------------------------------------------------------------------------ */

/* A file that is only for the tables has the default virtual host, which means nothing. */
static bool names_broker(const relmq__settings *s)
{
	return s->dlx.queue_count > 0 || strcmp(s->rabbitmq.vhost, "/") != 0 ||
	    (s->rabbitmq.password != NULL && s->rabbitmq.password[0] != '\0');
}

/* Once a relay has run, only a relay knows where the outbox was sent. */
static relmq_code record_first(relmq__setup *setup, relmq__vhost *v, relmq__error *err)
{
	const relmq__settings *s = setup->settings;
	bool is_first = v->record.name[0] == '\0' && !v->record.has_run && !v->without_broker;
	if (setup->dry_run || !is_first || !v->fits || !names_broker(s))
		return RELMQ_OK;
	return relmq__vhost_write(&setup->db, v, s->rabbitmq.vhost, err);
}

bool relmq__setup_record_vhost(relmq__setup *setup)
{
	relmq__vhost v;
	relmq__error err = {};
	relmq_code code = compare(setup, &v, &err);

	/* This file has no queues, so a virtual host that it names can only be meant for a relay. */
	const relmq__queue_rows no_rows = { 0 };
	if (code == RELMQ_OK && strcmp(setup->settings->rabbitmq.vhost, "/") != 0)
		code = relmq__vhost_check_sending(&setup->db, &v, setup->settings, &no_rows, &err);
	if (code == RELMQ_ECONFIG)
		return report(code, &err);

	if (code == RELMQ_OK)
		code = record_first(setup, &v, &err);
	return relmq__setup_rows_written(code, "the virtual hosts", &err);
}

/* A relay notices the move at its next renewal, and then releases its shards. */
static relmq_code await_old_relays(relmq__setup *setup, relmq__error *err)
{
	int64_t end_ms = relmq__now_ms() + WAIT_LEASES * setup->settings->publisher.lease_ms;

	do {
		relmq__other_relays others;
		relmq_code code = relmq__vhost_other_relays(&setup->db, setup->settings->rabbitmq.vhost, &others, err);
		if (code != RELMQ_OK || others.sending == 0)
			return code;
		(void) poll(NULL, 0, LOOK_MS);
	} while (relmq__now_ms() < end_ms);

	return relmq__fail(err, RELMQ_ETIMEDOUT, 0,
	    "the outbox has moved, but a relay of the old virtual host still has shards: stop it, and run this again");
}

static relmq_code move_outbox(relmq__setup *setup, relmq__vhost *v, relmq__error *err)
{
	const char *own = setup->settings->rabbitmq.vhost;

	relmq_code code = setup->dry_run ? RELMQ_OK : relmq__vhost_write(&setup->db, v, own, err);
	RELMQ_FAIL_POINT("setup.outbox_moved");
	(void) snprintf(v->name, sizeof(v->name), "%s", own);
	if (code == RELMQ_OK && !setup->dry_run)
		code = relmq__vhost_read(&setup->db, &v->record, err);
	if (code != RELMQ_OK)
		return code;

	if (!setup->dry_run && strcmp(v->record.name, own) != 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "a relay has just recorded its virtual host: run this again");

	relmq__setup_say(setup, !v->fits, "virtual host", own, "the outbox sends to it");
	return setup->dry_run ? RELMQ_OK : await_old_relays(setup, err);
}

/* Leaves in `v` where the outbox sends afterwards. Only --move-outbox moves it: an edited file may be that of a
 * consumer, whose relay stays where it is. */
static relmq_code place_outbox(relmq__setup *setup, relmq__vhost *v, relmq__error *err)
{
	if (setup->moves_outbox)
		return move_outbox(setup, v, err);

	if (!v->fits)
		relmq__setup_say(setup, false, "note: virtual host", v->name,
		    "the outbox sends to it, also what this file's handlers write; for a relay, " RELMQ__VHOST_REMEDY);
	return record_first(setup, v, err);
}

/* --- the queues ------------------------------------------------------------------------------ */

static bool is_missing(relmq__setup *setup, const char *queue)
{
	relmq__error err = {};
	relmq__queue_info info;
	relmq_code code = relmq__queue_inspect(&setup->conn, queue, &info, &err);
	return code != RELMQ_OK && err.native == AMQP_NOT_FOUND;
}

bool relmq__setup_note_late_queues(relmq__setup *setup)
{
	relmq__vhost_record outbox = { 0 };
	relmq__error err = {};

	relmq_code code = relmq__setup_session(setup, &err);
	if (code == RELMQ_OK && !setup->dry_run)
		code = relmq__vhost_read(&setup->db, &outbox, &err);

	bool follows = outbox.former[0] != '\0' && strcmp(outbox.name, setup->settings->rabbitmq.vhost) == 0;
	for (size_t i = 0; follows && code == RELMQ_OK && i < setup->rows.count; i++) {
		const relmq__queue_row *row = &setup->rows.all[i];
		if (strcmp(row->vhost, outbox.former) != 0 || relmq__settings_dlx(setup->settings, row->queue) == NULL)
			continue;
		if (is_missing(setup, row->queue))
			code = relmq__loss_of_late_move(&setup->db, row->queue, &err);
	}

	return relmq__setup_rows_written(code, "the losses", &err);
}

static relmq_code move_queue(
    relmq__setup *setup, const relmq__queue_row *row, const char *outbox, bool *moved, relmq__error *err)
{
	static const char *const results[] = {
		[RELMQ__MOVE_WAITS] = "is still in use; let its consumers empty it, and restart them with this file",
		[RELMQ__MOVE_STRANGER] = "has a consumer that does not report here; its records stay while that runs",
		[RELMQ__MOVE_DONE] = "its records have moved here",
		[RELMQ__MOVE_UNCOUNTED] =
		    "its records have moved here, but it could not be counted: see that it is empty",
	};

	char name[RELMQ__QUEUE_NAME_SIZE + RELMQ__VHOST_SIZE + 32], preview[100];
	int64_t left = 0;
	relmq__queue_move result = RELMQ__MOVE_DONE;
	relmq_code code = setup->dry_run
	    ? relmq__queue_count_left(&setup->db, setup->settings, row, &left, err)
	    : relmq__queue_move_here(&setup->db, setup->settings, row, outbox, &result, err);

	(void) relmq__fit_text(name, sizeof(name), "%s of the virtual host %s", row->queue, row->vhost);
	(void) snprintf(
	    preview, sizeof(preview), "its records move here, and %lld message(s) are left there", (long long) left);
	if (left < 0)
		result = RELMQ__MOVE_UNCOUNTED;
	if (code == RELMQ_OK)
		relmq__setup_say(setup, true, "queue", name, left > 0 ? preview : results[result]);

	*moved = *moved || (!setup->dry_run && result >= RELMQ__MOVE_DONE);
	return code;
}

/* Without --move-outbox, only the rows of the former virtual host move: elsewhere, a second queue of that name may be
 * in use. A queue that another service consumes moves with that service's file, which has its bindings. */
static relmq_code move_queues(relmq__setup *setup, const relmq__vhost *v, bool *moved, relmq__error *err)
{
	const relmq__settings *s = setup->settings;
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; code == RELMQ_OK && i < setup->rows.count; i++) {
		const relmq__queue_row *row = &setup->rows.all[i];
		bool is_left = strcmp(row->vhost, v->record.former) == 0;
		if (relmq__setup_owns_row(setup, row->queue) || !(is_left || setup->moves_outbox))
			continue;

		if (relmq__settings_consumed(s, row->queue) != NULL ||
		    (relmq__settings_dlx(s, row->queue) != NULL && row->inbox[0] == '\0'))
			code = move_queue(setup, row, v->name, moved, err);
		else if (is_left)
			relmq__setup_say(setup, false, "note: queue", row->queue,
			    "is still in the old virtual host, and gets no messages:"
			    " run `relmq setup` with its service's file too");
	}

	return code;
}

/* The earlier steps have written no counts and no bindings for the rows of another virtual host. */
static bool complete_rows(relmq__setup *setup)
{
	relmq__error err = {};
	relmq__queue_rows_free(&setup->rows);
	relmq__bindings_free(&setup->bindings);
	relmq_code code = relmq__setup_read_rows(setup, &err);
	if (!report(code, &err))
		return false;

	if (!relmq__setup_rows(setup, true))
		return false;
	return relmq__setup_bindings(setup);
}

bool relmq__setup_vhost(relmq__setup *setup)
{
	relmq__vhost v = { 0 };
	relmq__error err = {};
	bool moved = false;

	relmq_code code = relmq__setup_session(setup, &err);
	if (code == RELMQ_OK)
		code = compare(setup, &v, &err);
	if (code != RELMQ_OK || v.without_broker)
		return report(code, &err);

	code = place_outbox(setup, &v, &err);
	if (code == RELMQ_OK)
		code = move_queues(setup, &v, &moved, &err);
	if (code == RELMQ_OK && !setup->dry_run && v.record.former[0] != '\0')
		code = relmq__vhost_forget_former(&setup->db, &err);

	if (code != RELMQ_OK)
		return report(code, &err);

	if (!moved)
		return true;
	return complete_rows(setup);
}
