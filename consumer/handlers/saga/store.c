/* consumer/handlers/saga/store.c - builds and runs the statements that lock, read and write a batch of sagas. */
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "consumer/handlers/saga/parts.h"
#include "db/list.h"
#include "db/times.h"
#include "outbox/saga_rows.h"
#include "records/saga/saga.h"

enum {
	PAYLOAD_READ_MAX = 4096, /* bytes; a larger payload is not read, but copied inside the server */
};

/* --- reading ------------------------------------------------------------------------------ */

enum {
	INDEX,
	NOW,
	STATE_AT,
	DUE_AT,
	STATE,
	STEP,
	TIMEOUT_ID,
	PLAN,
	PROGRESS,
	HISTORY,
	KEY,
	TYPE,
	CONTENT_TYPE,
	PAYLOAD
};

static void build_lock(relmq__saga_store *store)
{
	relmq__buf *sql = &store->sql;
	relmq__buf_addf(sql, "SELECT j.n, %s, %s, %s,", RELMQ__TIMESTAMP_US("NOW(6)"),
	    RELMQ__TIMESTAMP_US("s.state_at"), RELMQ__TIMESTAMP_US("s.due_at"));
	relmq__buf_addf(sql,
	    " s.state, s.step, s.timeout_id, s.plan, s.progress, s.history, s.business_key, s.type, s.content_type,"
	    " IF(OCTET_LENGTH(s.payload) <= %d, s.payload, NULL)",
	    PAYLOAD_READ_MAX);

	relmq__list_begin(sql, " FROM" RELMQ__DERIVED);
	for (size_t i = 0; i < store->count; i++) {
		const relmq__saga *s = &store->sagas[i];
		relmq__list_row(sql);
		relmq__list_number(sql, i);
		relmq__list_bytes(sql, s->id, strnlen(s->id, RELMQ_ID_SIZE - 1));
		relmq__list_bytes(sql, s->name, strnlen(s->name, RELMQ_ID_SIZE - 1));
	}
	relmq__list_end(sql, "n INT, id VARCHAR(510), name VARCHAR(510)",
	    RELMQ__DERIVED_END
	    " LEFT JOIN message_saga s FORCE INDEX (PRIMARY) ON s.id = UNHEX(j.id) AND s.name = UNHEX(j.name)"
	    " FOR UPDATE");
}

static bool is_whole(const relmq__saga *s)
{
	bool over = s->state == RELMQ__SAGA_DONE || s->state == RELMQ__SAGA_UNDONE;
	bool awaits = s->at == RELMQ__SAGA_AT_OWN_UNDO || relmq__saga_step_in(s->progress, s->at) != NULL;
	return s->state > RELMQ__SAGA_NEW && s->state <= RELMQ__SAGA_UNDONE && (over || awaits) &&
	    relmq__saga_step_in(s->plan, 0) != NULL && json_is_object(s->progress) && json_is_array(s->history);
}

static relmq_code read_row(relmq__saga *s, MYSQL_ROW row, const unsigned long *len, relmq__error *err)
{
	s->now_us = relmq__field_number(row[NOW]);
	s->at = RELMQ__SAGA_AT_NONE;
	s->timeout_id = "";

	if (row[STATE] == NULL)
		return RELMQ_OK;

	s->has_row = true;
	s->state = (relmq__saga_state) relmq__field_number(row[STATE]);
	s->state_us = relmq__field_number(row[STATE_AT]);
	s->due_us = relmq__field_number(row[DUE_AT]);
	s->timeout_id = row[TIMEOUT_ID];

	s->plan = json_loadb(row[PLAN], len[PLAN], 0, NULL);
	s->progress = json_loadb(row[PROGRESS], len[PROGRESS], 0, NULL);
	s->history = json_loadb(row[HISTORY], len[HISTORY], 0, NULL);
	s->at = relmq__saga_find(s, row[STEP]);

	s->key = (amqp_bytes_t){ len[KEY], row[KEY] };
	s->type = (amqp_bytes_t){ len[TYPE], row[TYPE] };
	s->content_type = (amqp_bytes_t){ len[CONTENT_TYPE], row[CONTENT_TYPE] };
	s->payload = (amqp_bytes_t){ len[PAYLOAD], row[PAYLOAD] };

	if (is_whole(s))
		return RELMQ_OK;
	return relmq__fail(
	    err, RELMQ_EINVAL, 0, "saga %s %s: its row in message_saga is damaged; restore the row", s->name, s->id);
}

relmq_code relmq__saga_store_lock(relmq__saga_store *store, relmq__error *err)
{
	build_lock(store);
	relmq_code code = relmq__db_ask(store->db, &store->sql, &store->rows, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(store->rows)) != NULL;)
		code = read_row(
		    &store->sagas[relmq__field_number(row[INDEX])], row, mysql_fetch_lengths(store->rows), err);
	return code;
}

/* --- writing ------------------------------------------------------------------------------ */

/* Appends a row to the INSERT of new sagas, or to the upsert of known ones. A known saga's row exists and is locked, so
 * its empty plan and payload are never stored. */
static void add_saga(relmq__buf *sql, const relmq__saga *s)
{
	if (sql->len > 0)
		relmq__buf_adds(sql, ",");
	else
		relmq__buf_addf(sql,
		    "INSERT INTO message_saga (state, id, name, step, reason, timeout_id, state_at, due_at, progress,"
		    " history, plan, %s) VALUES ",
		    s->has_row ? "payload" : "started_at, payload, business_key, type, content_type");

	relmq__sql_addf(sql, "(%d,%s:bytes,%s:bytes,%s:bytes,%s:bytes,%s:bytes", (int) s->state, s->id, s->name,
	    relmq__saga_awaited(s), relmq__saga_text(s->progress, s->state == RELMQ__SAGA_STUCK ? "stuck" : "cause"),
	    s->timeout_id);
	relmq__sql_time(sql, ",", s->state_us);
	relmq__sql_time(sql, ",", s->due_us);
	relmq__sql_json(sql, ",", s->progress);
	relmq__sql_json(sql, ",", s->history);

	if (s->has_row) {
		relmq__buf_adds(sql, ",'','')");
		return;
	}

	relmq__sql_json(sql, ",", s->plan);
	relmq__sql_time(sql, ",", s->now_us);
	relmq__sql_addf(sql, ",%.*s:bytes,%.*s:bytes,%.*s:bytes,%.*s:bytes)", RELMQ__BYTES(s->payload),
	    RELMQ__BYTES(s->key), RELMQ__BYTES(s->type), RELMQ__BYTES(s->content_type));
}

/* Whether the message gets the saga's business key. A row that the broker refuses holds its key. An undo must not wait
 * behind such a command, and an optional command must not hold back the next step. */
static bool has_key(const relmq__saga *s)
{
	return s->state != RELMQ__SAGA_UNDOING && !relmq__saga_flag(relmq__saga_step_in(s->plan, s->at), "optional");
}

void relmq__saga_store_take(relmq__saga_store *store, relmq__saga *s)
{
	const relmq__saga_message *m = &s->message;
	bool is_large = s->payload.bytes == NULL || s->payload.len > PAYLOAD_READ_MAX;
	if (m->queue == NULL)
		return;

	s->failed = s->failed || m->headers == NULL || m->properties == NULL;
	relmq__outbox_add_command(&store->messages,
	    &(relmq__command_row){ m->id, m->queue, m->headers, m->properties, 0,
	        has_key(s) ? s->key : amqp_empty_bytes, s->type, s->content_type, s->payload, is_large ? s->id : NULL,
	        s->name });
	relmq__saga_message_clear(&s->message);
}

static void add_timeout(relmq__buf *sql, const relmq__saga *s)
{
	char key[RELMQ_ID_SIZE];
	if (s->timeout.queue == NULL)
		return;

	(void) snprintf(key, sizeof(key), "%s/%s", s->id, s->name);
	sql->failed = sql->failed || s->timeout.headers == NULL;
	relmq__outbox_add_command(sql,
	    &(relmq__command_row){ s->timeout.id, s->timeout.queue, s->timeout.headers, .due_us = s->due_us,
	        .key = amqp_cstring_bytes(key), .type = amqp_cstring_bytes(RELMQ__SAGA_TIMEOUT_TYPE) });
}

/* Adds the statement in store->sql to the multi-query, unless it is empty. */
static void add_statement(relmq__saga_store *store)
{
	if (store->sql.len > 0 || store->sql.failed)
		(void) relmq__multi_query_add(&store->multi, &store->sql, RELMQ__MULTI_PLAIN);
}

static void add_sagas(relmq__saga_store *store, bool known)
{
	relmq__buf *sql = &store->sql;
	relmq__buf_reset(sql);

	for (const relmq__saga *s = store->sagas; s < store->sagas + store->count; s++) {
		sql->failed = sql->failed || s->failed || store->messages.failed;
		if (s->changed && s->has_row == known)
			add_saga(sql, s);
	}

	if (known && sql->len > 0)
		relmq__buf_adds(sql,
		    " ON DUPLICATE KEY UPDATE state = VALUES(state), step = VALUES(step), reason = VALUES(reason),"
		    " state_at = VALUES(state_at), due_at = VALUES(due_at), timeout_id = VALUES(timeout_id),"
		    " progress = VALUES(progress), history = VALUES(history)");

	add_statement(store);
}

static void add_messages(relmq__saga_store *store)
{
	relmq__buf *sql = &store->sql;
	relmq__buf_reset(sql);
	relmq__buf_add(sql, store->messages.data, store->messages.len);
	for (const relmq__saga *s = store->sagas; s < store->sagas + store->count; s++)
		if (s->changed)
			add_timeout(sql, s);
	add_statement(store);
}

static void add_delete(relmq__saga_store *store)
{
	relmq__buf ids = { 0 };
	for (const relmq__saga *s = store->sagas; s < store->sagas + store->count; s++)
		if (s->obsolete_timeout_id != NULL)
			relmq__list_bytes(&ids, s->obsolete_timeout_id, strlen(s->obsolete_timeout_id));

	relmq__buf_reset(&store->sql);
	if (ids.len > 0 || ids.failed)
		relmq__outbox_delete_timeouts(&store->sql, &ids);
	add_statement(store);
	relmq__buf_free(&ids);
}

/* The DELETE comes last, because it may fail: without the index msg_id, an obsolete time-out stays in the outbox. It
 * arrives later, and changes nothing. */
relmq_code relmq__saga_store_write(relmq__saga_store *store, relmq__error *err)
{
	add_sagas(store, false);
	add_sagas(store, true);
	add_messages(store);

	size_t needed = store->multi.count;
	add_delete(store);

	relmq_code code = relmq__multi_query_run(store->db, &store->multi, err);
	bool only_delete = code == RELMQ_EDB && store->multi.done == needed;
	return only_delete && err->native == RELMQ__ER_NO_SUCH_INDEX ? RELMQ_OK : code;
}

void relmq__saga_store_free(relmq__saga_store *store)
{
	for (size_t i = 0; i < store->count; i++)
		relmq__saga_free(&store->sagas[i]);
	mysql_free_result(store->rows);
	relmq__buf_free(&store->sql);
	relmq__buf_free(&store->messages);
	relmq__multi_query_free(&store->multi);
}
