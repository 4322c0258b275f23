/* consumer/failure/recorder.c - turns deliveries into rows of message_failure, and pauses after an error. */
#include "consumer/failure/recorder.h"

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/fallback.h"
#include "base/log.h"
#include "base/minmax.h"
#include "mq/topology.h"
#include "records/queues/ladder_names.h"

enum {
	ROWS_MAX = 100,   /* rows in one INSERT into message_failure */
	REST_FACTOR = 10, /* after a failed write, the pause is this multiple of the time that the write took */
	REST_MAX_MS = 60000,
	LOST_SESSIONS_MAX = 3 /* sessions in a row that are lost at a write, until the messages go on without rows */
};

/* Whether the thread needs a new session, whatever its statement. The server ends a wait for a lock before
 * read_timeout does, so a time-out means a silent server. Only a read_timeout of one second leaves no room for that. */
static bool needs_session(const relmq__recorder *r, int64_t began_ms)
{
	int64_t timeout_ms = r->mysql->read_timeout_ms;
	bool may_be_lock = timeout_ms <= r->db->lock_wait_s * INT64_C(1000) && relmq__now_ms() - began_ms >= timeout_ms;
	return r->db->class == RELMQ__DB_FAIL_OVER || (r->db->class == RELMQ__DB_RECONNECT && !may_be_lock);
}

static void pause_recording(relmq__recorder *r, int64_t began_ms, const relmq__error *err)
{
	int64_t now_ms = relmq__now_ms();

	r->from_ms = now_ms + relmq__min(REST_FACTOR * (now_ms - began_ms), REST_MAX_MS);
	if (needs_session(r, began_ms))
		r->lost.until_ms = now_ms + RELMQ_FAIL_NUMBER("recorder.rest_ms", REST_MAX_MS);

	(void) relmq__fallback_note(RELMQ__FALLBACK_UNRECORDED_FAILURES, "",
	    "relmq trace misses failures that cannot be recorded: %s", err->text);
	if (!atomic_exchange(r->error_logged, true))
		LOG_INFO("worker", "messages go on, but relmq trace will miss failures: %s", err->text);
}

/* Pauses the writes after an error, unless a new session ends it: the thread's next statement notices that need. */
static void note_error(relmq__recorder *r, int64_t began_ms, const relmq__error *err)
{
	if (!needs_session(r, began_ms))
		pause_recording(r, began_ms, err);
}

bool relmq__recorder_is_paused(const relmq__recorder *r)
{
	return relmq__now_ms() <= r->from_ms;
}

static relmq__failure failure_of(const relmq_delivery *d)
{
	relmq__failure f = { .consumer = d->consumer,
		.queue = d->queue,
		.reason = d->reason,
		.id = relmq__delivery_id_bytes(d),
		.key = relmq__delivery_key_bytes(d),
		.attempt = d->attempt,
		.created_us = relmq__msg_header_int(d->msg, "x-relmq-created-us", 0),
		.payload_hash = d->inbox.payload_hash,
		.type_hash = d->inbox.type_hash,
		.is_replay = d->order.is_replay,
		.is_unwatched = d->order.is_unwatched,
		.state = d->state == RELMQ__DELIVERY_ANSWERED ? RELMQ__FAILURE_ANSWERED : RELMQ__FAILURE_PARKED };

	if (d->verdict == RELMQ_RETRY && d->worker.delay_ms > 0) {
		bool holds = d->state == RELMQ__DELIVERY_DEFERRED && d->key.on_retry == RELMQ__WAITS_WITH_KEY;
		f.state = holds ? RELMQ__FAILURE_HELD : RELMQ__FAILURE_RETRYING;
		f.delay_ms = d->worker.delay_ms;
	}
	if (f.state == RELMQ__FAILURE_PARKED)
		f.order_hash = d->order.hash;
	return f;
}

/* Counts the session of a failed write once. A server that is away opens no new session, so an outage costs one. If new
 * sessions are lost too, a trigger, a proxy or a tool that kills sessions may stop this statement alone. */
static bool loses_every_session(relmq__recorder *r)
{
	if (r->db->class == RELMQ__DB_RECONNECT && r->db->mysql != NULL &&
	    mysql_thread_id(r->db->mysql) != r->lost.id) {
		r->lost.id = mysql_thread_id(r->db->mysql);
		r->lost.count++;
	}
	return r->lost.count >= LOST_SESSIONS_MAX;
}

/* Fails only for lack of a session. */
static relmq_code record(relmq__recorder *r, const relmq__failure *failures, size_t count, relmq__error *err)
{
	int64_t began_ms = relmq__now_ms();
	if (count == 0 || began_ms < r->from_ms)
		return RELMQ_OK;

	relmq_code code = relmq__failure_write(r->db, failures, count, err);
	if (code == RELMQ_EDB && needs_session(r, began_ms) && !loses_every_session(r))
		return code;

	r->lost.count = 0;
	if (code != RELMQ_OK)
		pause_recording(r, began_ms, err);
	else
		relmq__fallback_end(RELMQ__FALLBACK_UNRECORDED_FAILURES, "");
	return RELMQ_OK;
}

/* A message of message_deferred runs again when a session is lost. So after too many, its next run must end without
 * the write, however long that run takes. */
relmq_code relmq__record_failure(relmq__recorder *r, const relmq_delivery *d, relmq__error *err)
{
	relmq__failure f = failure_of(d);
	bool skips = d->row.key_batch != NULL && d->worker.taken_ms < r->lost.until_ms;
	return record(r, &f, f.id.len > 0 && !skips ? 1 : 0, err);
}

void relmq__record_key_batches(relmq__recorder *r, relmq__key_batch *first)
{
	relmq__error ignored; /* the rows of message_deferred show these failures too */
	relmq__failure failures[ROWS_MAX];
	size_t count = 0;

	for (relmq__key_batch *batch = first; batch != NULL; batch = TAILQ_NEXT(batch, link)) {
		for (size_t i = 0; i < batch->count && !batch->recorded; i++) {
			if (batch->ds[i]->state == RELMQ__DELIVERY_DEFERRED && batch->ds[i]->verdict != 0)
				failures[count++] = failure_of(batch->ds[i]);
			if (count == ROWS_MAX) {
				(void) record(r, failures, count, &ignored);
				count = 0;
			}
		}
		batch->recorded = true;
	}

	if (count == 0)
		return;
	(void) record(r, failures, count, &ignored);
	RELMQ_FAIL_POINT("consumer.held_recorded");
}

/* Marking the rows DONE keeps the search for late failures short. After a crash before that, the inbox still has the
 * truth. */
void relmq__record_recovered(relmq__recorder *r, relmq__failure_list *list)
{
	relmq__error err;
	int64_t began_ms = relmq__now_ms();
	if (began_ms >= r->from_ms && relmq__failure_move(r->db, list, RELMQ__FAILURE_DONE, "NOW(6)", &err) != RELMQ_OK)
		note_error(r, began_ms, &err);
	relmq__failure_list_free(list);
}

/* After a crash before this, the next message of the key ends the watch. */
void relmq__record_replayed(relmq__recorder *r, relmq__failure_list *list)
{
	relmq__error err;
	int64_t began_ms = relmq__now_ms();
	if (began_ms >= r->from_ms && relmq__failure_unwatch(r->db, list, &err) != RELMQ_OK)
		note_error(r, began_ms, &err);
	relmq__failure_list_free(list);
}

/* A missing table or column is refused at once, and must not pause the writes. */
MYSQL_RES *relmq__recorded_waiting(relmq__recorder *r, const char *consumer, const relmq__buf *ids, bool any_in_table)
{
	relmq__error err;
	MYSQL_RES *rows = NULL;
	int64_t began_ms = relmq__now_ms();

	if (began_ms < r->from_ms)
		return NULL;

	relmq_code code = relmq__failure_read_waiting(r->db, consumer, ids, any_in_table, &rows, &err);
	if (code == RELMQ_EDB && r->db->class != RELMQ__DB_PERMANENT)
		note_error(r, began_ms, &err);
	return rows;
}

bool relmq__recorded_renew_filter(relmq__recorder *r, relmq__work_queue *q)
{
	relmq__error err;
	MYSQL_RES *rows = NULL;
	int64_t began_us = relmq__now_us();
	if (!relmq__parked_filter_begin_read(&q->parked, began_us))
		return relmq__parked_filter_is_current(&q->parked, began_us);

	relmq_code code = RELMQ_OK;
	if (began_us / 1000 >= r->from_ms)
		code = relmq__failure_read_parked(
		    r->db, q->settings->queue, q->consumer, RELMQ__FILTER_MAX + 1, &rows, &err);
	if (code == RELMQ_EDB && r->db->class != RELMQ__DB_PERMANENT)
		note_error(r, began_us / 1000, &err);

	relmq__parked_filter_fill(&q->parked, rows, began_us);
	mysql_free_result(rows);
	return true;
}

bool relmq__recorded_failure(relmq__recorder *r, const relmq_delivery *d)
{
	relmq__error err;
	bool exists = false;
	int64_t began_ms = relmq__now_ms();
	if (began_ms >= r->from_ms &&
	    relmq__failure_exists(r->db, d->consumer, relmq__delivery_id_bytes(d), &exists, &err) != RELMQ_OK)
		note_error(r, began_ms, &err);
	return exists;
}

bool relmq__recorded_parking_is_complete(relmq__recorder *r, const char *queue)
{
	char parking[RELMQ__QUEUE_NAME_SIZE];
	relmq__error ignored;
	relmq__conn conn = { 0 };
	relmq__queue_info info = { 0 };
	int64_t recorded = 0;

	relmq__ladder_parked_name(parking, queue);
	relmq_code code = relmq__conn_open_any(&conn, r->rabbitmq, "relmq-consumer check", &ignored);
	if (code == RELMQ_OK)
		code = relmq__queue_inspect(&conn, parking, &info, &ignored);
	relmq__conn_close(&conn, code == RELMQ_OK);

	if (code != RELMQ_OK || info.ready == 0)
		return false;

	code = relmq__failure_count_parked(r->db, queue, (int64_t) info.ready + 1, &recorded, &ignored);
	return code == RELMQ_OK && recorded <= info.ready;
}
