/* admin/install/setup/no_broker.c - with "broker": "none", a queue is its row in relmq_layout and its rows in
 * relmq_binding.
 *
 * One transaction writes them while it holds the row of relmq_broker. Each append shares that lock, so it routes by all
 * of a change or by none of it. */
#include <string.h>

#include "admin/install/setup/broker.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "program/program.h"
#include "records/queues/queue_write.h"

static relmq_code set_up_queue(relmq__setup *setup, const char *queue, const relmq__queue_row *row, relmq__error *err)
{
	char how[RELMQ__QUEUE_NAME_SIZE + 32];
	/* NULL: only dlx.queues names the queue. */
	const relmq__consumer_queue *consumed = relmq__settings_consumed(setup->settings, queue);
	const char *inbox = consumed != NULL ? consumed->name : queue;
	relmq_code code = RELMQ_OK;
	if (row != NULL && row->inbox[0] != '\0')
		return RELMQ_OK;

	if (!setup->dry_run && consumed != NULL)
		code = relmq__setup_inherit_retention(setup, consumed, err);
	if (!setup->dry_run && code == RELMQ_OK)
		code = relmq__queue_row_add_named(&setup->db, queue, inbox, err);

	(void) relmq__fit_text(how, sizeof(how), "its name is now %s", inbox);
	if (code == RELMQ_OK)
		relmq__setup_say(setup, true, "queue", queue, row == NULL ? "created" : how);
	return code;
}

static relmq_code set_up_queues(relmq__setup *setup, relmq__error *err)
{
	const relmq__dlx_settings *dlx = &setup->settings->dlx;
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; code == RELMQ_OK && i < dlx->queue_count; i++)
		code = set_up_queue(
		    setup, dlx->queues[i].queue, relmq__queue_rows_find(&setup->rows, dlx->queues[i].queue), err);

	for (size_t i = 0; code == RELMQ_OK && !setup->dry_run && i < setup->settings->consumer.queue_count; i++)
		code = relmq__queue_row_set_key_from(&setup->db, &setup->settings->consumer.queues[i], err);
	return code;
}

static relmq_code set_up_bindings(relmq__setup *setup, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; code == RELMQ_OK && i < setup->bindings.count; i++) {
		relmq__queue_binding *b = &setup->bindings.all[i];
		bool adds = b->configured && !b->recorded;
		if (adds && !setup->dry_run)
			code = relmq__binding_add(&setup->db, b, !setup->binds_now, err);
		if (code == RELMQ_OK && adds && !setup->dry_run && b->holder[0] == '\0')
			code = relmq__queue_lacks_bindings(&setup->db, b->queue, true, err);
		if (code == RELMQ_OK && adds)
			relmq__setup_say_binding(setup, b, "created");
	}

	for (size_t i = 0; code == RELMQ_OK && i < setup->bindings.count;
	     i++) { /* now it is known which are postponed */
		relmq__queue_binding *b = &setup->bindings.all[i];
		bool removes = relmq__setup_prunes(setup, b);
		if (removes && !setup->dry_run)
			code = relmq__setup_remove_binding(setup, b, err);
		if (code == RELMQ_OK && removes)
			relmq__setup_say_binding(setup, b, "removed");
	}
	return code;
}

static bool leaves_broker(const relmq__setup *setup)
{
	return setup->choice.chosen && setup->choice.broker != RELMQ__BROKER_NONE;
}

/* Writes all rows, inside the transaction. A dry run only reads, and accepts that the tables may not exist yet. */
static relmq_code change(relmq__setup *setup, relmq__error *err)
{
	relmq_code code = setup->dry_run ? relmq__broker_row_read(&setup->db, &setup->choice, err)
	                                 : relmq__broker_row_lock(&setup->db, &setup->choice, err);
	code = relmq__setup_unless_unmigrated(setup, code, err);

	if (code == RELMQ_OK)
		code = relmq__setup_read_rows(setup, err);
	if (code == RELMQ_OK && leaves_broker(setup))
		code = relmq__setup_leave_broker(setup, err);
	if (code == RELMQ_OK)
		code = set_up_queues(setup, err);
	if (code == RELMQ_OK)
		code = set_up_bindings(setup, err);

	RELMQ_FAIL_POINT("setup.rows_written");
	return code;
}

/* With a broker and "consumers": "one", only one process calls the service. A user may expect that here too. */
static void say_concurrency(const relmq__setup *setup)
{
	const relmq__consumer_settings *c = &setup->settings->consumer;
	char how[160];
	for (const relmq__consumer_queue *q = c->queues; q < c->queues + c->queue_count; q++) {
		(void) snprintf(how, sizeof(how),
		    "concurrency %lld is the limit of each process, because without a broker all consumers work at once",
		    (long long) q->concurrency);
		if (q->concurrency > 0 && q->consumers == RELMQ__CONSUMERS_ONE)
			relmq__setup_say(setup, false, "queue", q->queue, how);
	}
}

relmq_code relmq__setup_without_broker(relmq__setup *setup, relmq__error *err)
{
	const relmq__dlx_settings *dlx = &setup->settings->dlx;
	relmq_code code = relmq__setup_session(setup, err);

	if (code == RELMQ_OK && !setup->dry_run)
		code = relmq__broker_row_offer(&setup->db, RELMQ__BROKER_NONE, &setup->choice, err);
	if (code != RELMQ_OK)
		return code;

	code = relmq__db_begin(&setup->db, err);
	code = relmq__db_finish(&setup->db, code == RELMQ_OK ? change(setup, err) : code, err);

	if (code == RELMQ_OK && leaves_broker(setup))
		relmq__setup_say(
		    setup, true, "broker", "RabbitMQ", "left; start relays and consumers with this configuration");
	for (size_t i = 0; code == RELMQ_OK && !setup->dry_run && i < dlx->queue_count; i++)
		relmq__setup_say(setup, false, "queue", dlx->queues[i].queue, "ready, without a broker");
	if (code == RELMQ_OK)
		say_concurrency(setup);
	return code;
}
