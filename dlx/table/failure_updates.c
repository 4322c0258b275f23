/* dlx/table/failure_updates.c - collects ids, and writes each list through a short database session of its own. */
#include "dlx/table/failure_updates.h"

#include <relmq/consumer.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "db/times.h"
#include "dlx/ladder/parked.h"
#include "program/program.h"
#include "records/message/conflict.h"
#include "records/queues/ladder_names.h"
#include "records/reports/report.h"
#include "schema/migrate.h"

enum {
	WAIT_MS = 2000, /* for the database; short, because the broker gets no heartbeat meanwhile */
	LOCK_WAIT_S = 1,
	LIST_MAX = 1000,
	LIST_MS = 5000
};

void relmq__failure_note(relmq__buf *rows, const relmq__msg *msg, relmq__failure f)
{
	relmq__parked what;
	char reason[RELMQ_REASON_SIZE]; /* the column's length */
	if ((msg->props._flags & AMQP_BASIC_MESSAGE_ID_FLAG) == 0)
		return;

	relmq__parked_read(msg, f.queue, &what);
	relmq__report_copy_text(reason, sizeof(reason), what.reason);
	f.reason = reason;
	f.id = msg->props.message_id;
	f.key = amqp_cstring_bytes(what.key);
	f.attempt = what.attempts > 0 ? (unsigned) what.attempts : 0;
	f.created_us = relmq__msg_header_int(msg, "x-relmq-created-us", 0);
	f.payload_hash = relmq__payload_hash(msg->body.bytes, msg->body.len);
	f.type_hash = relmq__type_hash(msg);
	relmq__failure_add_moved(rows, &f);
}

const char *relmq__configured_inbox(const relmq__settings *s, const char *queue)
{
	const relmq__consumer_queue *consumed = relmq__settings_consumed(s, queue);
	return consumed != NULL ? consumed->name : NULL;
}

void relmq__failure_updates_init(relmq__failure_updates *m, const relmq__settings *s, relmq__failure_state state)
{
	*m = (relmq__failure_updates){ .mysql = s->mysql, .settings = s, .state = state, .began_us = relmq__now_us() };
	m->mysql.connect_timeout_ms = m->mysql.read_timeout_ms = m->mysql.write_timeout_ms =
	    RELMQ_FAIL_PATIENT(WAIT_MS);
}

void relmq__failure_updates_add(relmq__failure_updates *m, amqp_bytes_t queue, const relmq__msg *msg)
{
	if (m->given_up || (msg->props._flags & AMQP_BASIC_MESSAGE_ID_FLAG) == 0)
		return;

	if (m->list.count == 0)
		m->listed_ms = relmq__now_ms();
	relmq__failure_list_add(&m->list, queue, msg->props.message_id);

	if (m->state == RELMQ__FAILURE_REPLAYED)
		return;

	char name[RELMQ__QUEUE_NAME_SIZE];
	(void) snprintf(name, sizeof(name), "%.*s", RELMQ__BYTES(queue));
	relmq__failure_note(
	    &m->rows, msg, (relmq__failure){ relmq__configured_inbox(m->settings, name), name, .state = m->state });
}

/* Marks the listed messages, except those that failed again after the command's start. That start is converted to the
 * database's clock, and comes out early, never late, so no new failure is overwritten. */
static relmq_code move(const relmq__failure_updates *m, relmq__db *db, relmq__error *err)
{
	char began[64];
	int64_t clock_us = 0;
	relmq_code code = relmq__db_number(db, 0, &clock_us, err, "SELECT " RELMQ__TIMESTAMP_US("NOW(6)"));
	(void) snprintf(began, sizeof(began), RELMQ__TIMESTAMP_AT("%lld"),
	    (long long) (clock_us - (relmq__now_us() - m->began_us)));
	return code == RELMQ_OK ? relmq__failure_move(db, &m->list, m->state, began, err) : code;
}

void relmq__failure_updates_write(relmq__failure_updates *m)
{
	relmq__db db;
	relmq__error err;
	if (m->list.count == 0)
		return;

	relmq_code code = relmq__db_open_any(&db, &m->mysql, LOCK_WAIT_S, true, &err);
	if (code == RELMQ_OK)
		code = move(m, &db, &err);
	if (code == RELMQ_OK)
		code = relmq__failure_write_moved(&db, &m->rows, m->state, false, &err);

	relmq__db_close(&db);
	relmq__failure_updates_free(m);

	m->given_up = code != RELMQ_OK;
	if (code != RELMQ_OK)
		m->failure = err;
}

void relmq__failure_updates_free(relmq__failure_updates *m)
{
	relmq__failure_list_free(&m->list);
	relmq__buf_free(&m->rows);
}

void relmq__failure_updates_warn(const relmq__failure_updates *m)
{
	if (m->failure.code != RELMQ_OK)
		(void) relmq__program_fail(
		    "warning: relmq trace will not know that the messages have moved: %s", m->failure.text);
}

void relmq__failure_updates_tick(relmq__failure_updates *m)
{
	if (m->list.count >= LIST_MAX || relmq__now_ms() - m->listed_ms >= LIST_MS)
		relmq__failure_updates_write(m);
}
