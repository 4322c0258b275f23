/* admin/install/setup/names.c - the queues' names in the inbox. A renamed queue keeps its name, so that an event which
 * both the old and the new queue get takes effect once. */
#include <string.h>

#include "admin/install/setup/broker.h"
#include "program/program.h"
#include "records/queues/queue_write.h"
#include "records/queues/retention.h"

/* Are the recorded bindings of `other` those of the entry, which itself has none yet? */
static bool inherits_bindings(const relmq__bindings *all, const relmq__consumer_queue *q, const char *other)
{
	size_t same = 0, own = 0;
	for (const relmq__queue_binding *b = all->all; b < all->all + all->count; b++) {
		bool is_own = strcmp(b->queue, q->queue) == 0, is_others = b->recorded && strcmp(b->queue, other) == 0;
		if (is_own ? b->recorded
		           : is_others && relmq__bindings_find(all, q->queue, b->exchange, b->routing_key) == NULL)
			return false;

		own += is_own;
		same += is_others;
	}
	return same > 0 && same == own;
}

/* Only a warning, because the other queue may be another service's. */
static void warn_of_rename(const relmq__setup *setup, const relmq__consumer_queue *q)
{
	for (const relmq__queue_row *row = setup->rows.all; row < setup->rows.all + setup->rows.count; row++)
		if (relmq__settings_dlx(setup->settings, row->queue) == NULL &&
		    inherits_bindings(&setup->bindings, q, row->queue))
			(void) relmq__program_fail(
			    "setup: warning: queue %s has the bindings of %s, which this file lacks: if "
			    "that is a rename, set \"name\": \"%s\", or events can take effect twice",
			    q->queue, row->queue, row->inbox[0] != '\0' ? row->inbox : row->queue);
}

/* The queue whose name in the inbox `q` has too, or NULL. A queue that nobody has consumed yet has no recorded name. */
static const char *sharer_of(const relmq__setup *setup, const relmq__consumer_queue *q)
{
	const relmq__queue_row *named = relmq__queue_rows_find(&setup->rows, q->name);
	if (named != NULL && named->inbox[0] == '\0' && relmq__settings_dlx(setup->settings, q->name) == NULL)
		return named->queue;
	return relmq__queue_rows_sharer(&setup->rows, q->queue, q->name);
}

void relmq__setup_tell_of_names(const relmq__setup *setup)
{
	const relmq__consumer_settings *c = &setup->settings->consumer;
	for (const relmq__consumer_queue *q = c->queues; q < c->queues + c->queue_count; q++) {
		const char *other = sharer_of(setup, q);
		if (other != NULL)
			(void) relmq__program_fail(
			    "setup: note: queue %s: " RELMQ__SHARED_NAME, q->queue, other, q->name);
		else
			warn_of_rename(setup, q);
	}
}

/* A consumer refuses the same. This check lets a deploy fail before the old consumers are stopped. */
relmq_code relmq__setup_check_names(relmq__setup *setup, relmq__error *err)
{
	const relmq__settings *s = setup->settings;
	const relmq__consumer_settings *c = &s->consumer;
	relmq__queue_rows rows;
	relmq_code code = relmq__setup_unless_unmigrated(setup, relmq__queue_rows_read(&setup->db, &rows, err), err);

	for (const relmq__consumer_queue *q = c->queues; code == RELMQ_OK && q < c->queues + c->queue_count; q++) {
		const relmq__queue_row *row = relmq__queue_rows_find(&rows, q->queue);
		if (!setup->shares_name)
			code = relmq__queue_rows_check_sharing(&rows, q->queue, q->name, err);
		if (code != RELMQ_OK || row == NULL)
			continue;

		bool has_vhost = row->vhost[0] != '\0' && s->broker != RELMQ__BROKER_NONE;
		if (!has_vhost || strcmp(row->vhost, s->rabbitmq.vhost) == 0)
			code = relmq__queue_row_check_name(row, q->name, err);
	}

	relmq__queue_rows_free(&rows);
	return code;
}

relmq_code relmq__setup_inherit_retention(relmq__setup *setup, const relmq__consumer_queue *q, relmq__error *err)
{
	relmq__retention kept = { 0 };
	const char *queue = q->queue, *other = sharer_of(setup, q);
	if (other == NULL || relmq__queue_rows_find(&setup->rows, queue) != NULL)
		return RELMQ_OK;

	relmq_code code = relmq__setup_session(setup, err);
	if (code == RELMQ_OK)
		code = relmq__retention_read(&setup->db, setup->settings, other, &kept, err);
	if (code != RELMQ_OK || !kept.recorded)
		return code;

	code = relmq__queue_row_add(&setup->db, NULL, queue, err);
	return code == RELMQ_OK ? relmq__queues_set_retention(&setup->db, &queue, 1, kept.ms, kept.forgotten_us, err)
	                        : code;
}

static relmq_code record_name(relmq__setup *setup, const char *queue, const char *name, relmq__error *err)
{
	const relmq__queue_row *row = relmq__queue_rows_find(&setup->rows, queue);
	if ((row != NULL && row->inbox[0] != '\0') || !relmq__setup_owns_row(setup, queue))
		return RELMQ_OK;
	relmq_code code = relmq__setup_session(setup, err);
	return code == RELMQ_OK
	    ? relmq__queue_row_agree(&setup->db, queue, &(relmq__queue_change){ .inbox = name }, err)
	    : code;
}

bool relmq__setup_record_shared_names(relmq__setup *setup)
{
	const relmq__consumer_settings *c = &setup->settings->consumer;
	relmq__error err = {};
	relmq_code code = RELMQ_OK;

	for (const relmq__consumer_queue *q = c->queues; code == RELMQ_OK && q < c->queues + c->queue_count; q++) {
		const char *other = setup->dry_run ? NULL : sharer_of(setup, q);
		if (other == NULL)
			continue;

		if (setup->is_made[relmq__settings_dlx(setup->settings, q->queue) - setup->ladders])
			code = relmq__setup_inherit_retention(setup, q, &err);
		if (code == RELMQ_OK)
			code = record_name(setup, other, q->name, &err);
		if (code == RELMQ_OK)
			code = record_name(setup, q->queue, q->name, &err);
	}

	return relmq__setup_rows_written(code, "the queues' names", &err);
}
