/* admin/install/erase/erasure.c - what the steps of `relmq erase` share: which messages are the key's, and how tables
 * and queues are read. */
#include "admin/install/erase/erasure.h"

#include <string.h>

#include "admin/messages/waiting/waiting.h"
#include "base/array.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/sentence.h"
#include "db/purger.h"
#include "mq/fields.h"
#include "mq/topology.h"
#include "records/message/source.h"
#include "records/queues/ladder_names.h"
#include "records/saga/saga.h"

enum {
	PING_MS = 5000,   /* far below the silence after which the server drops a session */
	QUOTED_BYTES = 64 /* of an error text; reports and tickets cut a long one */
};

static bool keep(relmq__erasure *e, amqp_bytes_t *text)
{
	*text = relmq__msg_bytes(e->pool, text->len > 0 ? text->bytes : "", text->len);
	return text->bytes != NULL;
}

void relmq__erasure_add(relmq__erasure *e, relmq__stored m)
{
	amqp_bytes_t queue = amqp_cstring_bytes(m.queue), inbox = amqp_cstring_bytes(m.inbox != NULL ? m.inbox : "");

	if (!keep(e, &m.id) || !keep(e, &m.list) || !keep(e, &queue) || !keep(e, &inbox) ||
	    !relmq__array_make_room(&e->stored, e->count, &e->room, sizeof(m))) {
		e->failure.code = relmq__fail_nomem(&e->failure);
		return;
	}

	m.queue = queue.bytes;
	m.inbox = m.inbox != NULL ? inbox.bytes : NULL;
	e->stored[e->count++] = m;
	relmq__scope_note(e, m.queue);
	if (m.id.len > 0)
		(void) relmq__erasure_note(e, &e->ids, relmq__id_hash(m.id));
}

relmq_code relmq__erasure_tick(relmq__erasure *e, relmq__error *err)
{
	relmq__record_tick(e->record);

	if (e->failure.code == RELMQ_OK && relmq__now_ms() - e->db.used_ms > PING_MS)
		e->failure.code = relmq__db_runf(&e->db, NULL, &e->failure, "DO 0");
	if (e->failure.code == RELMQ_OK && *e->stop)
		e->failure.code = relmq__fail(&e->failure, RELMQ_ECLOSED, 0, "stopped by a signal");

	if (e->failure.code == RELMQ_OK)
		return relmq__record_check(e->record, err);
	*err = e->failure;
	return err->code;
}

/* --- what is the key's ----------------------------------------------------------------------- */

/* Undos and optional commands have a saga's payload, and answers its replies, but none of them has its business key. */
static bool is_of_saga(const relmq__erasure *e, const relmq__msg *msg)
{
	char key[RELMQ__SAGA_ID_MAX + RELMQ__SAGA_NAME_MAX + 2];
	amqp_bytes_t id = relmq__msg_header_bytes(msg, RELMQ__SAGA_H_ID);
	amqp_bytes_t name = relmq__msg_header_bytes(msg, RELMQ__SAGA_H_NAME);
	if (id.len == 0 || name.len == 0 || id.len + name.len + 1 >= sizeof(key))
		return false;
	int len = snprintf(key, sizeof(key), "%.*s/%.*s", RELMQ__BYTES(id), RELMQ__BYTES(name));
	return relmq__idset_has(&e->saga_keys, relmq__hash(key, (size_t) len));
}

static bool finds_key(const relmq__erasure *e, relmq__msg *msg, const relmq__route_queue *queue)
{
	char why[RELMQ__SOURCE_WHY_SIZE];
	relmq__error ignored; /* no consumer starts with such a key_from */
	relmq__source from;
	return queue != NULL && relmq__source_parse_key(&from, queue->key_from, &ignored) == RELMQ_OK &&
	    relmq__bytes_are(relmq__source_read(&from, msg, why), e->key);
}

/* An event without a key goes to several queues. If one of them finds the key in it, each copy has the key's data.
 * A message that has waited, or was resent to one queue, has its first destination in headers. */
static bool any_receiver_finds_key(relmq__erasure *e, relmq__msg *msg)
{
	relmq__msg as_sent = *msg;

	if (relmq__msg_header(msg, "x-relmq-exchange") != NULL) {
		as_sent.exchange = relmq__msg_header_bytes(msg, "x-relmq-exchange");
		as_sent.routing_key = relmq__msg_header_bytes(msg, "x-relmq-routing-key");
	}

	(void) relmq__routes_choose(&e->routes, &as_sent);
	for (const relmq__route_queue *q = e->routes.queues; q < e->routes.queues + e->routes.queue_count; q++)
		if (q->chosen && finds_key(e, msg, q))
			return true;
	return false;
}

bool relmq__erasure_covers(relmq__erasure *e, relmq__msg *msg, const relmq__route_queue *queue)
{
	amqp_bytes_t key = relmq__msg_header_bytes(msg, "x-relmq-key");
	if (relmq__bytes_are(key, e->key) || is_of_saga(e, msg))
		return true;
	return key.len == 0 && e->has_key_from && (finds_key(e, msg, queue) || any_receiver_finds_key(e, msg));
}

void relmq__erasure_check_saga(relmq__erasure *e, relmq__msg *msg)
{
	const char *id = relmq__msg_header_text(msg, RELMQ__SAGA_H_ID);
	if (id != NULL && relmq__msg_header(msg, RELMQ__SAGA_H_STEP) != NULL && !is_of_saga(e, msg) &&
	    e->failure.code == RELMQ_OK)
		e->failure.code = relmq__fail(&e->failure, RELMQ_EINVAL, 0, "%s",
		    relmq__sentence_of(
		        "saga %s of another database may be open, because one of its messages waits or is parked here:"
		        " let it end, or park and drop that message",
		        id)
		        .text);
}

void relmq__erasure_note_reason(relmq__erasure *e, const char *reason)
{
	if (reason != NULL && reason[0] != '\0' && strcmp(reason, RELMQ__ERASED) != 0)
		(void) relmq__erasure_note(e, &e->reasons, relmq__hash(reason, strnlen(reason, QUOTED_BYTES)));
}

/* A sentence has the reason in brackets, and a pause has ", last for message ID" behind it. */
static bool may_follow_reason(char c)
{
	return c == '\0' || c == ')' || c == ',';
}

bool relmq__erasure_quotes(const relmq__erasure *e, const char *text)
{
	for (size_t len = strnlen(text, QUOTED_BYTES); len > 0; len--) {
		bool may_end = len == QUOTED_BYTES || may_follow_reason(text[len]);
		if (may_end && relmq__idset_has(&e->reasons, relmq__hash(text, len)))
			return true;
	}
	return false;
}

/* --- tables ---------------------------------------------------------------------------------- */

/* Streams the rows, because a page of payloads may not fit into memory. */
static relmq_code read_page(
    relmq__erasure *e, const relmq__buf *sql, relmq__erasure_row_fn fn, void *arg, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_stream(&e->db, sql, &rows, err);
	if (code != RELMQ_OK)
		return code;

	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;)
		fn(e, row, mysql_fetch_lengths(rows), arg);
	code = relmq__db_end(&e->db, rows, err);
	return code == RELMQ_OK ? relmq__erasure_tick(e, err) : code;
}

relmq_code relmq__erasure_scan(relmq__erasure *e, const char *table, const char *id, const char *columns,
    const char *condition, relmq__erasure_row_fn fn, void *arg, relmq__error *err)
{
	const char *index = strcmp(id, "id") == 0 ? "PRIMARY" : id;
	const long long page = RELMQ_FAIL_NUMBER("erase.page_rows", RELMQ__PAGE_ROWS);
	relmq__buf sql = { 0 };
	int64_t last = 0;

	relmq_code code = relmq__db_number(&e->db, 0, &last, err, "SELECT MAX(%s) FROM %s", id, table);
	for (int64_t after = 0, end = 0; code == RELMQ_OK && after < last; after = end) {
		code = relmq__db_number(&e->db, last, &end, err,
		    "SELECT %s FROM %s FORCE INDEX (%s) WHERE %s > %lld AND %s <= %lld ORDER BY 1 LIMIT %lld, 1", id,
		    table, index, id, (long long) after, id, (long long) last, page - 1);

		relmq__buf_reset(&sql);
		relmq__sql_addf(&sql, "SELECT %s FROM %s o FORCE INDEX (%s) WHERE %s > %lld AND %s <= %lld AND (%s)",
		    columns, table, index, id, (long long) after, id, (long long) end, condition);
		if (code == RELMQ_OK)
			code = read_page(e, &sql, fn, arg, err);
	}

	relmq__buf_free(&sql);
	return code;
}

void relmq__erasure_list_ids(const relmq__erasure *e, size_t *at, relmq__buf *list)
{
	relmq__buf_reset(list);
	for (size_t end = *at + RELMQ__PAGE_ROWS; *at < e->count && *at < end; ++*at) {
		const relmq__stored *m = &e->stored[*at];
		if (m->id.len == 0 || relmq__stored_runs(e, m))
			continue;

		relmq__list_row(list);
		relmq__list_bytes(list, m->id.bytes, m->id.len);
		relmq__list_bytes(list, m->queue, strlen(m->queue));
		relmq__list_number(list, m->row.born_us);
	}
}

/* --- the broker ------------------------------------------------------------------------------ */

typedef struct walking {
	relmq__erasure *e;
	const relmq__route_queue *queue;
	bool (*drops)(relmq__erasure *e, const relmq__route_queue *queue, relmq__msg *msg);
	volatile sig_atomic_t stop;
} walking;

static bool on_message(void *arg, relmq__msg *msg)
{
	walking *s = arg;
	return s->drops(s->e, s->queue, msg);
}

/* The caller's next tick reports the failure. */
static void on_meanwhile(void *arg)
{
	walking *s = arg;
	relmq__error ignored;
	s->stop = relmq__erasure_tick(s->e, &ignored) != RELMQ_OK;
}

/* The retry tiers of 0.7.0 are not searched, so they must be empty. */
static relmq_code check_old_tiers(const relmq__rabbitmq_settings *broker, relmq__queue_row row, relmq__error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE], *rest = row.tiers;
	relmq__conn conn = { 0 };

	relmq_code code = relmq__conn_open_any(&conn, broker, "relmq erase", err);
	while (code == RELMQ_OK && rest != NULL) {
		relmq__queue_info info = { 0 };
		relmq__ladder_tier_name(name, row.queue, strsep(&rest, ","));

		code = relmq__queue_inspect(&conn, name, &info, err);
		if (code != RELMQ_OK && err->native == AMQP_NOT_FOUND)
			code = RELMQ_OK;
		else if (code == RELMQ_OK && info.ready > 0)
			code = relmq__fail_from(err, RELMQ_EBROKER, 0, RELMQ_FROM_AMQP, 0,
			    "%s, a retry tier of 0.7.0, is not searched: wait until its messages have come back", name);
	}

	relmq__conn_close(&conn, true);
	return code;
}

/* After a failure that is no answer of the broker, the next queue would only wait for the same time-out. */
void relmq__erasure_walk(relmq__erasure *e, const relmq__route_queue *queue,
    bool (*drops)(relmq__erasure *e, const relmq__route_queue *queue, relmq__msg *msg))
{
	walking s = { e, queue, drops, 0 };
	relmq__discarder discarder = { on_message, on_meanwhile, &s, &s.stop };
	relmq__waiting_queue known;
	relmq__error err = {};

	if (e->finder.settings->broker == RELMQ__BROKER_NONE || !relmq__scope_has(e, queue->queue) ||
	    (e->unread.code != RELMQ_OK && e->unread.origin != RELMQ_FROM_AMQP) ||
	    !relmq__waiting_queue_of(&e->finder, queue->queue, 0, &known))
		return;

	relmq_code code = relmq__reading_await(&e->db, queue->queue, &err);
	if (code == RELMQ_OK) {
		code = relmq__discard_parked(&e->finder.settings->rabbitmq, queue->queue, &discarder, &err);
		relmq__reading_end(&e->db, queue->queue);
	}

	const relmq__queue_row *row = relmq__queue_rows_find(&e->finder.queues, queue->queue);
	if (code == RELMQ_OK && row != NULL && row->tiers[0] != '\0')
		code = check_old_tiers(&e->finder.settings->rabbitmq, *row, &err);
	if (code != RELMQ_OK && e->unread.code == RELMQ_OK)
		e->unread = err;
}
