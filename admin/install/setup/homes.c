/* admin/install/setup/homes.c - refuses the queues that another database consumes, and records this database as the
 * home of the others. Only queues in consumer.queues have a home: a service may well declare a queue that it only
 * writes to. */
#include <poll.h>

#include "admin/install/setup/broker.h"
#include "program/program.h"

enum { LOOK_MS = 500 };

static void warn(const char *queue, const char *what, const char *detail)
{
	(void) fflush(stdout);
	(void) relmq__program_fail("setup: warning: queue %s %s%s", queue, what, detail);
}

/* A missing right to record the queue's home is only a warning, unless --take-queues or --share-queues was given: that
 * right on the broker is optional. */
static bool is_tolerable(relmq__setup *setup, const char *queue, const relmq__error *err)
{
	if (!relmq__home_is_denied(&setup->db, err) || setup->wish != RELMQ__HOME_KEEP)
		return relmq__setup_fail_amqp(setup, true, err);
	warn(queue,
	    err->code == RELMQ_EDB ? "is not guarded against other databases: the account must update relmq_layout: "
	                           : "is not guarded against other databases: " RELMQ__PERMISSIONS_REMEDY ": ",
	    err->text);
	return true;
}

/* Checks the queue's home. Prints an error and returns false if another database consumes the queue. A server's failure
 * is left to the later steps of the set-up. */
static bool look(relmq__setup *setup, relmq__home *h, relmq__error *err)
{
	relmq_code code = relmq__setup_session(setup, err);
	for (bool first = true; code == RELMQ_OK && (first || h->state == RELMQ__HOME_MOVED); first = false) {
		(void) poll(NULL, 0, first ? 0 : LOOK_MS);
		code = relmq__home_look(h, &setup->db, &setup->conn, setup->settings, err);
	}

	if (!relmq__home_refuses(h, err))
		return true;
	(void) relmq__program_fail("setup: the broker was not changed: %s", err->text);
	return false;
}

bool relmq__setup_check_homes(relmq__setup *setup)
{
	const relmq__consumer_settings *c = &setup->settings->consumer;
	relmq__error err = {};
	bool ok = true;

	for (size_t i = 0; i < c->queue_count; i++) {
		setup->homes[i].queue = c->queues[i].queue;
		if (setup->wish != RELMQ__HOME_KEEP)
			continue;
		if (!look(setup, &setup->homes[i], &err))
			ok = false;
	}
	return ok;
}

/* Records this database as the queue's home. If an earlier version has set the queue up here and nothing has consumed
 * it here, the first consumer records the home instead: this database may never consume the queue. */
static bool record(relmq__setup *setup, relmq__home *h)
{
	relmq__error err = {};
	const relmq__queue_row *row = relmq__queue_rows_find(&setup->rows, h->queue);
	bool keeps = setup->wish == RELMQ__HOME_KEEP;

	if (h->state == RELMQ__HOME_BESIDE)
		warn(h->queue, "has two databases: give --take-queues or --share-queues; the other is ", h->other);
	if (keeps && (h->state == RELMQ__HOME_BESIDE || (h->used_before && (row == NULL || row->inbox[0] == '\0'))))
		return true;

	if (!setup->dry_run) {
		relmq_code code = relmq__home_record(h, &setup->db, &setup->conn, setup->settings, setup->wish, &err);
		if (code != RELMQ_OK)
			return is_tolerable(setup, h->queue, &err);
	}

	if (!keeps)
		relmq__setup_say(setup, true, "queue", h->queue,
		    setup->wish == RELMQ__HOME_SHARE ? "any database may consume it"
		                                     : "belongs to this database; stop the consumers of any other");
	return true;
}

bool relmq__setup_record_homes(relmq__setup *setup)
{
	bool ok = true;
	for (size_t i = 0; ok && i < setup->settings->consumer.queue_count; i++)
		ok = record(setup, &setup->homes[i]);
	return ok;
}
