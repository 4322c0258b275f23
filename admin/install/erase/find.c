/* admin/install/erase/find.c - finds the messages of a key. Searches the places in the order in which a message passes
 * them, so that one which moves on meanwhile is still found. Takes no lock. */
#include <string.h>

#include "admin/install/erase/erasure.h"
#include "admin/messages/outbox/outbox.h"
#include "base/error.h"
#include "dlx/table/parked_json.h"
#include "mq/encode.h"
#include "mq/fields.h"
#include "records/message/envelope.h"
#include "records/saga/saga.h"
#include "records/waiting/failure_table.h"

/* The first columns of each SELECT that has whole messages. */
enum { ROW, BORN, ID, KEY, QUEUE, PROPERTIES, HEADERS, PAYLOAD, MORE };

#define FIELD(column) ((amqp_bytes_t){ lengths[column], row[column] })

static relmq__row_name name_of(MYSQL_ROW row)
{
	return (relmq__row_name){ strtoull(row[ROW], NULL, 10), strtoull(row[BORN], NULL, 10) };
}

/* The known queue with this name, or with `by_inbox` with this name in the inbox. NULL: there is none. */
static const relmq__route_queue *queue_named(const relmq__erasure *e, const char *name, bool by_inbox)
{
	for (const relmq__route_queue *q = e->routes.queues; q < e->routes.queues + e->routes.queue_count; q++)
		if (strcmp(by_inbox ? q->consumer : q->queue, name) == 0)
			return q;
	return NULL;
}

static relmq__msg *new_message(relmq__erasure *e, amqp_bytes_t body)
{
	relmq__msg *msg = relmq__msg_new();
	if (msg != NULL && relmq__msg_set_body(msg, body.bytes, body.len))
		return msg;
	relmq__msg_free(msg);
	e->failure.code = relmq__fail_nomem(&e->failure);
	return NULL;
}

/* Scans the rows that may be the key's. `is_keyless` is SQL, and so is `or_else` for further such rows. */
static relmq_code scan(relmq__erasure *e, const char *table, const char *id, const char *columns,
    const char *is_keyless, const char *or_else, relmq__erasure_row_fn fn, relmq__error *err)
{
	relmq__buf condition = { 0 };
	relmq__sql_addf(&condition, "business_key = %s:bytes OR %s OR %s OR %s", e->key,
	    e->has_key_from ? is_keyless : "FALSE",
	    e->saga_keys.count > 0 ? "LOCATE('" RELMQ__SAGA_H_ID "', headers) > 0" : "FALSE", or_else);
	relmq_code code = relmq__erasure_scan(e, table, id, columns, relmq__buf_text(&condition), fn, NULL, err);
	relmq__buf_free(&condition);
	return code;
}

/* --- message_outbox -------------------------------------------------------------------------- */

enum { O_EXCHANGE = MORE, O_STATUS };

/* Only key_from needs the payload. */
#define OUTBOX_COLUMNS                                                                 \
	"o.id, " RELMQ__BORN_US(                                                       \
	    "o.created_at") ", o.msg_id, o.business_key, o.routing_key, o.properties," \
	                    " o.headers, IF(o.business_key = '', o.payload, ''), o.exchange, o.status"
#define COLUMN(column)                       \
	{                                    \
		row[column], lengths[column] \
	}

/* Marks the queues that get the row's message, and returns whether it is the key's. A row that no relay would send
 * still has its destination and its payload. */
static bool route(relmq__erasure *e, relmq__msg *msg, MYSQL_ROW row, const unsigned long *lengths)
{
	relmq__item item = { 0 };
	const relmq__row_columns columns = { .msg_id = COLUMN(ID),
		.business_key = COLUMN(KEY),
		.exchange = COLUMN(O_EXCHANGE),
		.routing_key = COLUMN(QUEUE),
		.headers = COLUMN(HEADERS),
		.properties = COLUMN(PROPERTIES),
		.payload = COLUMN(PAYLOAD) };

	if (!relmq__envelope(&item, msg, &columns) && !relmq__msg_set_body(msg, row[PAYLOAD], lengths[PAYLOAD]))
		e->failure.code = relmq__fail_nomem(&e->failure);

	bool covered = relmq__bytes_are(FIELD(KEY), e->key) || relmq__erasure_covers(e, msg, NULL);
	(void) relmq__routes_choose(&e->routes, msg);
	return covered;
}

/* Whether a queue that gets the routed row is meant. The routing key stands for a queue of another database. A row
 * is one message about one thing, so it is erased for all its queues or for none. */
static bool is_for_scope(relmq__erasure *e, const char *routing_key)
{
	bool is_meant = false, has_queue = false;

	for (const relmq__route_queue *q = e->routes.queues; q < e->routes.queues + e->routes.queue_count; q++) {
		if (!q->chosen)
			continue;
		has_queue = true;
		is_meant = is_meant || relmq__scope_has(e, q->queue);
		relmq__scope_note(e, q->queue);
	}

	if (has_queue)
		return is_meant;

	relmq__scope_note(e, routing_key);
	return relmq__scope_has(e, routing_key);
}

static void take_outbox_row(relmq__erasure *e, MYSQL_ROW row, const unsigned long *lengths, void *arg)
{
	relmq__msg *msg = new_message(e, amqp_empty_bytes);
	bool covered = msg != NULL && route(e, msg, row, lengths);
	relmq__stored m = { RELMQ__IN_OUTBOX, name_of(row), FIELD(ID),
		.is_live = relmq__field_number(row[O_STATUS]) != RELMQ__SENT };
	size_t before = e->count;

	(void) arg;
	relmq__msg_free(msg);
	if (covered)
		covered = is_for_scope(e, row[QUEUE]);

	for (size_t i = 0; covered && m.is_live && i < e->routes.queue_count; i++) {
		m.queue = e->routes.queues[i].queue;
		m.inbox = e->routes.queues[i].consumer;
		if (e->routes.queues[i].chosen)
			relmq__erasure_add(e, m);
	}

	m.queue = m.is_live ? row[QUEUE] : "";
	m.inbox = NULL;
	if (covered && e->count == before)
		relmq__erasure_add(e, m);
}

static bool take_indexed_row(void *arg, MYSQL_ROW row, const unsigned long *lengths)
{
	relmq__erasure *e = arg;
	relmq__error ignored; /* the next tick reports it */
	take_outbox_row(e, row, lengths, NULL);
	return relmq__erasure_tick(e, &ignored) == RELMQ_OK;
}

/* The index `ready` finds the rows that have the key in their column. Any others need a scan of the table. */
static relmq_code find_in_outbox(relmq__erasure *e, relmq__error *err)
{
	const relmq__outbox_filter all = { .states = (1U << RELMQ__OUTBOX_STATES) - 1, .key = e->key };
	if (!e->has_key_from && e->saga_keys.count == 0)
		return relmq__outbox_each(&e->db, &all, OUTBOX_COLUMNS, take_indexed_row, e, err);
	return scan(e, "message_outbox", "id", OUTBOX_COLUMNS, "business_key = ''", "FALSE", take_outbox_row, err);
}

/* --- message_deferred ------------------------------------------------------------------------ */

/* A list may be named after a message's id, or hold a whole queue. So its name decides only for a damaged row. */
static void take_deferred_row(relmq__erasure *e, MYSQL_ROW row, const unsigned long *lengths, void *arg)
{
	const relmq__route_queue *queue = queue_named(e, row[QUEUE], true);
	if (!relmq__scope_has(e, queue != NULL ? queue->queue : row[QUEUE]))
		return;

	relmq__msg *msg = new_message(e, FIELD(PAYLOAD));
	(void) arg;
	if (msg == NULL)
		return;

	bool is_whole = relmq__props_decode(msg, FIELD(PROPERTIES), FIELD(HEADERS));
	if (is_whole ? relmq__erasure_covers(e, msg, queue)
	             : relmq__bytes_are(FIELD(KEY), e->key) && !relmq__bytes_are(FIELD(ID), e->key)) {
		relmq__erasure_check_saga(e, msg);
		relmq__erasure_note_reason(e, row[MORE]);
		relmq__erasure_add(e,
		    (relmq__stored){ RELMQ__IN_DEFERRED, name_of(row),
		        is_whole && relmq__id_of(msg).len > 0 ? relmq__id_of(msg) : FIELD(ID),
		        queue != NULL ? queue->queue : row[QUEUE], row[QUEUE], FIELD(KEY), true });
	}

	relmq__msg_free(msg);
}

static relmq_code find_deferred(relmq__erasure *e, relmq__error *err)
{
	relmq__buf in_headers = { 0 };
	relmq__sql_addf(&in_headers, "LOCATE(%s:bytes, headers) > 0", e->key);
	relmq_code code = scan(e, "message_deferred", "position",
	    "position, " RELMQ__BORN_US(
	        "created_at") ", msg_id, business_key, consumer, properties, headers, payload, reason",
	    "LOCATE('x-relmq-key', headers) = 0", relmq__buf_text(&in_headers), take_deferred_row, err);
	relmq__buf_free(&in_headers);
	return code;
}

/* --- parked messages ------------------------------------------------------------------------- */

static bool take_from_broker(relmq__erasure *e, const relmq__route_queue *queue, relmq__msg *msg)
{
	if (!relmq__erasure_covers(e, msg, queue))
		return false;

	relmq__erasure_check_saga(e, msg);
	relmq__erasure_note_reason(e, relmq__msg_header_text(msg, "x-relmq-reason"));
	relmq__erasure_add(e,
	    (relmq__stored){ RELMQ__IN_PARKING, .id = relmq__id_of(msg), .queue = queue->queue,
	        .inbox = queue->consumer, .is_live = true });
	return false;
}

enum { P_REASON = MORE, P_REPLAYED };

static void take_parked_row(relmq__erasure *e, MYSQL_ROW row, const unsigned long *lengths, void *arg)
{
	char why[200];
	if (!relmq__scope_has(e, row[QUEUE]))
		return;

	const relmq__route_queue *queue = queue_named(e, row[QUEUE], false);
	relmq__msg *msg = new_message(e, FIELD(PAYLOAD));
	json_t *properties = json_loadb(row[PROPERTIES], lengths[PROPERTIES], 0, NULL);
	json_t *headers = json_loadb(row[HEADERS], lengths[HEADERS], 0, NULL);

	(void) arg;

	bool is_whole = msg != NULL && relmq__parked_props_read(msg, properties, headers, why, sizeof(why));
	if (relmq__bytes_are(FIELD(KEY), e->key) || (is_whole && relmq__erasure_covers(e, msg, queue))) {
		if (is_whole && row[P_REPLAYED] == NULL)
			relmq__erasure_check_saga(e, msg);
		relmq__erasure_note_reason(e, row[P_REASON]);
		relmq__erasure_add(e,
		    (relmq__stored){ RELMQ__IN_PARKED, name_of(row), FIELD(ID), row[QUEUE],
		        queue != NULL ? queue->consumer : NULL, .is_live = row[P_REPLAYED] == NULL });
	}

	json_decref(properties);
	json_decref(headers);
	relmq__msg_free(msg);
}

/* A message that was saved before its drop or its edit. */
static void take_action_row(relmq__erasure *e, MYSQL_ROW row, const unsigned long *lengths, void *arg)
{
	enum { A_MESSAGE = KEY };
	char why[200] = "";
	const char *queue = "";
	relmq__msg *msg = relmq__parked_from_json(row[A_MESSAGE], lengths[A_MESSAGE], &queue, why, sizeof(why));

	(void) arg;

	if (msg == NULL && why[0] == '\0')
		e->failure.code = relmq__fail_nomem(&e->failure);
	if (msg != NULL && relmq__scope_has(e, queue) && relmq__erasure_covers(e, msg, queue_named(e, queue, false)))
		relmq__erasure_add(e, (relmq__stored){ RELMQ__IN_ACTION, name_of(row), FIELD(ID), .queue = queue });

	relmq__msg_free(msg);
}

/* --- message_failure ------------------------------------------------------------------------- */

enum { F_CONSUMER, F_ID, F_QUEUE, F_STATE, F_REASON, F_FIRST_REASON };

#define FAILURE_COLUMNS "f.consumer, f.msg_id, f.queue, f.state, f.reason, f.first_reason"
#define FAILURES(index) "SELECT " FAILURE_COLUMNS " FROM message_failure f FORCE INDEX (" index ") WHERE "

static bool is_undo(amqp_bytes_t id)
{
	static const char end[] = "/" RELMQ__SAGA_OWN_UNDO;
	return id.len >= strlen(end) && memcmp((const char *) id.bytes + id.len - strlen(end), end, strlen(end)) == 0;
}

/* Runs `sql`. A row that was erased before still gives its id, which a report or a ticket may have. An undo
 * is not cancelled by this row alone, which does not tell whether its saga is open. With `found`, an unfinished message
 * counts only if that set has it. */
static relmq_code take_failures(
    relmq__erasure *e, relmq__buf *sql, const relmq__idset *found, relmq__idset *seen, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_ask(&e->db, sql, &rows, err);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		if (!relmq__scope_has(e, row[F_QUEUE]))
			continue;

		const unsigned long *lengths = mysql_fetch_lengths(rows);
		int64_t state = relmq__field_number(row[F_STATE]);
		bool is_live =
		    state == RELMQ__FAILURE_RETRYING || state == RELMQ__FAILURE_PARKED || state == RELMQ__FAILURE_HELD;
		if (is_live && found != NULL && !relmq__idset_has(found, relmq__stored_name(row[F_QUEUE], FIELD(F_ID))))
			continue;

		(void) relmq__erasure_note(e, &e->ids, relmq__id_hash(FIELD(F_ID)));
		relmq__erasure_note_reason(e, row[F_REASON]);
		relmq__erasure_note_reason(e, row[F_FIRST_REASON]);

		if ((is_live || strcmp(row[F_REASON], RELMQ__ERASED) != 0) &&
		    relmq__erasure_note(e, seen, relmq__stored_name(row[F_CONSUMER], FIELD(F_ID))))
			relmq__erasure_add(e,
			    (relmq__stored){ RELMQ__IN_FAILURE, .id = FIELD(F_ID), .queue = row[F_QUEUE],
			        .inbox = row[F_CONSUMER], .is_live = is_live && !is_undo(FIELD(F_ID)) });
	}

	mysql_free_result(rows);
	relmq__buf_reset(sql);
	return code == RELMQ_OK ? relmq__erasure_tick(e, err) : code;
}

/* The rows without a key that have the id of a message of the key. An id is unique only in its queue, so such a row
 * alone cancels nothing: it may be somebody else's. */
static relmq_code find_keyless_failures(relmq__erasure *e, relmq__idset *seen, relmq__error *err)
{
	relmq__buf sql = { 0 }, ids = { 0 };
	relmq__idset found;

	relmq_code code = relmq__idset_init(&found, 0) ? RELMQ_OK : relmq__fail_nomem(err);
	for (const relmq__stored *m = e->stored; code == RELMQ_OK && m < e->stored + e->count; m++)
		(void) relmq__erasure_note(e, &found, relmq__stored_name(m->queue, m->id));

	for (size_t at = 0, end = e->count; code == RELMQ_OK && at < end;) {
		relmq__erasure_list_ids(e, &at, &ids);
		relmq__list_join(&sql, "SELECT " FAILURE_COLUMNS " FROM", &ids, RELMQ__ERASURE_ID_COLUMNS,
		    " STRAIGHT_JOIN message_failure f FORCE INDEX (msg_id) ON f.msg_id = UNHEX(j.id)"
		    " WHERE f.business_key = ''");
		code = take_failures(e, &sql, &found, seen, err);
	}

	relmq__idset_free(&found);
	relmq__buf_free(&ids);
	relmq__buf_free(&sql);
	return code;
}

/* A row without a key is also the key's if its id begins with ID/NAME/ of a saga. */
static relmq_code find_failures(relmq__erasure *e, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__idset seen;
	relmq_code code = relmq__idset_init(&seen, 0) ? RELMQ_OK : relmq__fail_nomem(err);

	mysql_data_seek(e->sagas, 0);
	for (MYSQL_ROW saga; code == RELMQ_OK && (saga = mysql_fetch_row(e->sagas)) != NULL;) {
		relmq__sql_addf(&sql,
		    FAILURES("business_key") "business_key = CONCAT(%s:bytes, '/', %s:bytes) UNION ALL " FAILURES(
		        "msg_id") "msg_id > CONCAT(%s:bytes, '/', %s:bytes, '/')"
		                  " AND msg_id < CONCAT(%s:bytes, '/', %s:bytes, CHAR(ASCII('/') + 1)) AND business_key = ''",
		    saga[0], saga[1], saga[0], saga[1], saga[0], saga[1]);
		code = take_failures(e, &sql, NULL, &seen, err);
	}

	relmq__sql_addf(&sql, FAILURES("business_key") "business_key = %s:bytes", e->key);
	if (code == RELMQ_OK)
		code = take_failures(e, &sql, NULL, &seen, err);
	if (code == RELMQ_OK)
		code = find_keyless_failures(e, &seen, err);

	relmq__idset_free(&seen);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__erase_find(relmq__erasure *e, relmq__error *err)
{
	relmq_code code = find_in_outbox(e, err);
	if (code == RELMQ_OK)
		code = find_deferred(e, err);

	for (size_t i = 0; code == RELMQ_OK && i < e->routes.queue_count; i++) {
		relmq__erasure_walk(e, &e->routes.queues[i], take_from_broker);
		code = relmq__erasure_tick(e, err);
	}

	if (code == RELMQ_OK)
		code = scan(e, "message_parked", "id",
		    "id, " RELMQ__BORN_US("parked_at") ", msg_id, business_key, queue, properties, headers, payload,"
		                                       " reason, replayed_at",
		    "business_key = ''", "FALSE", take_parked_row, err);
	if (code == RELMQ_OK)
		code = relmq__erasure_scan(e, "message_action", "id",
		    "id, " RELMQ__BORN_US("created_at") ", msg_id, message", "message IS NOT NULL", take_action_row,
		    NULL, err);

	return code == RELMQ_OK ? find_failures(e, err) : code;
}
