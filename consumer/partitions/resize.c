/* consumer/partitions/resize.c - changes a queue's row in relmq_layout, and sends and answers markers. Every process
 * does all of this, and each statement names the epoch that it is meant for. */
#include <stdarg.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/partitions/route.h"
#include "db/literal.h"
#include "dlx/ladder/ladder.h"
#include "records/queues/queue_write.h"

enum { DECLARE_AGAIN_MS = 2000, NOTE_AGAIN_MS = 60000 };

static const char subject[] = "router";

void relmq__resize_blocked(relmq__queue_router *r, const relmq__error *why)
{
	if (r->resize_error.code == RELMQ_OK || strcmp(r->resize_error.text, why->text) != 0)
		LOG_WARN(subject, "queue %s: %s", r->name, why->text);
	r->resize_error = *why;
}

void relmq__resize_follow(relmq__queue_router *r, const relmq__layout *now)
{
	const relmq__layout *was = &r->layout;
	if (now->epoch != was->epoch || now->wanted != was->wanted || now->count != was->count) {
		r->seen_ms = relmq__now_ms();
		r->refresh_at_ms = 0; /* read the members again, or an old view of them could undo the change */
		for (size_t i = 0; i < RELMQ__PARTITIONS_MAX; i++)
			r->markers[i].due_ms = 0;
		if (relmq__layout_resizes(now))
			LOG_INFO(subject, "queue %s goes from %u to %u partition(s)", r->name, now->count, now->wanted);
		else
			LOG_INFO(subject, "queue %s has %u partition(s)", r->name, now->count);
	}

	for (size_t i = 0; i < RELMQ__PARTITIONS_MAX && now->epoch < was->epoch; i++) /* the row was deleted */
		atomic_store(&r->queue->partitioning.all[i].reached, 0);

	r->layout = *now;
	atomic_store(&r->queue->partitioning.count, now->count);
	relmq__work_queue_resizes(r->queue, relmq__layout_resizes(now));
}

/* --- the partitions -------------------------------------------------------------------------- */

/* Checks that the partitions exist: an account that may not declare queues uses those that `relmq setup` has made. */
static relmq_code find_all(relmq__conn *c, const relmq__queue_router *r, unsigned count, relmq__error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	relmq_code code = RELMQ_OK;
	for (unsigned i = 0; i < count && code == RELMQ_OK; i++) {
		relmq__partition_name(name, r->name, i);
		code = relmq__ladder_find(c, name, NULL, err);
	}
	return code;
}

/* Declares the partitions, but first checks the work queue: without a single active consumer it would have several
 * routers, and no order. */
static bool declare(relmq__queue_router *r, unsigned count)
{
	relmq__error err = {};
	relmq__conn conn = { .hosts = r->sender.conn.hosts };
	if (relmq__now_ms() < r->declare_at_ms)
		return false;

	relmq_code code = relmq__conn_open_any(&conn, &r->env->settings->rabbitmq, "relmq-consumer check", &err);
	if (code == RELMQ_OK) {
		code = relmq__ladder_compare_work(&conn, r->queue->dlx, &err);
		if (code == RELMQ_OK)
			code = relmq__ladder_declare_partitions(&conn, r->queue->dlx, count, &err);
		if (code != RELMQ_OK && err.native == AMQP_ACCESS_REFUSED)
			code = find_all(&conn, r, count, &err);
	} else {
		relmq__reporter_broker_failed(r->env->reporter, &err);
	}

	relmq__conn_close(&conn, code == RELMQ_OK);
	if (code == RELMQ_OK)
		return true;

	r->declare_at_ms = relmq__now_ms() + DECLARE_AGAIN_MS;
	relmq__resize_blocked(r, &err);
	return false;
}

static void replace_missing(relmq__queue_router *r)
{
	if (r->layout.count > 1) {
		if (!declare(r, r->layout.count))
			return;
	}

	r->missing = false;
	r->lost_ms = relmq__now_ms();
	(void) relmq__fail(&r->loss, RELMQ_EBROKER, 0,
	    "a partition of queue %s did not exist, and is declared again; if it held messages, they are lost: send"
	    " them again",
	    r->name);
	LOG_WARN(subject, "%s", r->loss.text);
}

/* --- markers --------------------------------------------------------------------------------- */

/* Priority 0, because on RabbitMQ 4.3 a message without a priority overtakes those with a low one. */
static void send_marker(relmq__queue_router *r, unsigned partition, int64_t epoch)
{
	relmq__marker *m = &r->markers[partition];
	if (m->item.props != NULL || relmq__now_ms() < m->due_ms)
		return;

	relmq__partition_name(m->queue, r->name, partition);
	m->header =
	    (amqp_table_entry_t){ amqp_cstring_bytes(RELMQ__H_MARKER), { AMQP_FIELD_KIND_I64, { .i64 = epoch } } };
	m->props = (amqp_basic_properties_t){ .delivery_mode = AMQP_DELIVERY_PERSISTENT,
		.headers = { 1, &m->header },
		.message_id = amqp_cstring_bytes("relmq-marker"),
		._flags = AMQP_BASIC_DELIVERY_MODE_FLAG | AMQP_BASIC_HEADERS_FLAG | AMQP_BASIC_MESSAGE_ID_FLAG |
		    AMQP_BASIC_PRIORITY_FLAG };
	m->item = (relmq__item){ .routing_key = amqp_cstring_bytes(m->queue), .props = &m->props };

	if (!relmq__forward_send(r, &m->item))
		m->item.props = NULL;
}

/* Notes in the queue's row which partitions refuse messages near the delivery limit. That keeps new routers from
 * subscribing, until the partition has taken a marker. The messages cannot wait in message_deferred instead, because
 * earlier ones of their keys are in the partition. */
static void follow_refusals(relmq__queue_router *r, relmq__db *db)
{
	relmq__error ignored; /* a later turn writes it again */
	relmq__partition_set in_use = r->layout.count > 1 ? relmq__partitions_below(r->layout.count) : 0;
	relmq__partition_set noted = atomic_load(&r->queue->partitioning.refusing);
	relmq__partition_set now = ((noted & ~r->taking) | relmq__forward_near_limit(r)) & in_use;

	r->taking = 0;
	atomic_store(&r->queue->partitioning.refusing, now);

	if (now != noted && relmq__now_ms() >= r->note_at_ms) {
		relmq_code code = relmq__layout_set_refusing(db, r->name, now, &ignored);
		if (code != RELMQ_OK)
			r->note_at_ms = relmq__now_ms() + (db->class == RELMQ__DB_PERMANENT ? NOTE_AGAIN_MS : 0);
	}

	for (unsigned i = 0; i < r->layout.count; i++)
		if ((now & relmq__partition_bit(i)) != 0)
			send_marker(r, i, RELMQ__PROBE_EPOCH);
}

/* --- the row --------------------------------------------------------------------------------- */

static relmq_code begin(relmq__queue_router *r, relmq__db *db, relmq__error *err)
{
	relmq_code code = relmq__layout_begin_resize(db, r->name, &r->layout, r->agreed, err);
	if (code == RELMQ_OK)
		RELMQ_FAIL_POINT("resize.begun");
	return code;
}

/* Notes in `drained` the partitions whose marker was reached. A marker of a newer epoch than was read waits a turn. */
static relmq_code answer(relmq__queue_router *r, relmq__db *db, bool *changed, relmq__error *err)
{
	int64_t current = r->layout.epoch + 1;
	relmq__partition_set reached = 0;

	for (unsigned i = 0; i < r->layout.count; i++)
		reached |= atomic_load(&r->queue->partitioning.all[i].reached) == current ? relmq__partition_bit(i) : 0;
	reached &= relmq__layout_undrained(&r->layout);
	if (reached == 0)
		return RELMQ_OK;

	*changed = true;
	relmq_code code = relmq__layout_add_drained(db, &r->layout, reached, err);
	if (code == RELMQ_OK)
		RELMQ_FAIL_POINT("resize.answered");
	return code;
}

static relmq_code continue_resize(relmq__queue_router *r, relmq__db *db, bool *changed, relmq__error *err)
{
	relmq__partition_set undrained = relmq__layout_undrained(&r->layout);
	for (unsigned i = 0; i < r->layout.count; i++)
		if ((undrained & relmq__partition_bit(i)) != 0)
			send_marker(r, i, r->layout.epoch);

	if (undrained != 0 || relmq__now_ms() - r->seen_ms < RELMQ__RESIZE_MS)
		return answer(r, db, changed, err);

	RELMQ_FAIL_POINT("resize.ending");
	*changed = true;
	return relmq__layout_end_resize(db, &r->layout, err);
}

relmq_code relmq__resize_advance(relmq__queue_router *r, relmq__db *db, bool *changed, relmq__error *err)
{
	const relmq__layout *l = &r->layout;
	if (atomic_load(&r->queue->agreed.paused)) /* nobody would take the markers out of the partitions */
		return RELMQ_OK;

	if (r->missing)
		replace_missing(r);
	if (!relmq__layout_resizes(l))
		follow_refusals(r, db);

	bool differs = r->agreed != 0 && r->agreed != l->wanted;
	bool begins = differs && r->was_consumed;
	if (begins && r->agreed != 1 && r->agreed != l->count)
		begins = declare(r, r->agreed);
	if (begins) {
		*changed = true;
		return begin(r, db, err);
	}

	relmq_code code = relmq__layout_resizes(l) ? continue_resize(r, db, changed, err) : RELMQ_OK;
	if (code == RELMQ_OK && r->agreed == l->wanted && !r->missing)
		r->resize_error.code = RELMQ_OK;
	return code;
}
