/* records/waiting/append.c - routes the messages, locks the ends of their lists, and inserts the rows. */
#include "records/waiting/append.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "base/hash.h"
#include "base/idset.h"
#include "base/minmax.h"
#include "base/uuid.h"
#include "db/list.h"
#include "mq/fields.h"
#include "records/homes/broker_row.h"
#include "records/message/conflict.h"
#include "records/message/source.h"
#include "records/routes/routes.h"
#include "records/waiting/arrivals.h"
#include "records/waiting/deferred_row.h"
#include "schema/migrate.h"

enum {
	INSERT_BYTES = 512 << 10, /* a longer INSERT is no faster */
	ROW_BYTES = 16 << 10,     /* of SQL for a parked row, beside the message */
	PARKED_GROWTH = 12,       /* most bytes of SQL for a parked header's byte: JSON escape, then hex */
	CONFLICT_TRIES = 3
};

typedef struct row { /* one message for one queue */
	const relmq__msg *msg;
	const char *consumer;
	amqp_bytes_t id, key;
	bool adds_key; /* key_from has found `key`, which becomes a header */
	bool due;      /* the row may be the first of its key's list, so it gets a due time */
	bool joined;   /* the message is a copy of an existing row, which counts it */
} row;

/* How a batch is inserted. An id that has a row already fails the transaction, which is then tried in the next way. */
typedef enum way {
	ALL_NEW,
	SOME_COPIES, /* as after a relay's death: copies are counted in their rows first */
	ONE_BY_ONE   /* an id is twice in the batch, or has another payload */
} way;

typedef struct batch {
	relmq__appender *a;
	relmq__append_item *items;
	size_t item_count;
	row *rows;
	size_t count, capacity;
	way way;
} batch;

void relmq__appender_free(relmq__appender *a)
{
	relmq__multi_query_free(&a->multi);
	relmq__deferred_table_free(&a->table);
}

/* --- routing --------------------------------------------------------------------------------- */

/* Stores the exchange and routing key in headers, because message_deferred has no columns for them. Removes the header
 * BCC, as a broker does after routing. */
static bool note_destination(relmq__msg *m)
{
	static const char *const dropped[] = { "BCC" };
	const amqp_table_entry_t added[] = {
		relmq__entry_text(RELMQ__DEFERRED_EXCHANGE, m->exchange),
		relmq__entry_text("x-relmq-routing-key", m->routing_key),
	};
	return relmq__msg_edit_headers(
	    m, dropped, 1, added, relmq__msg_header(m, RELMQ__DEFERRED_EXCHANGE) != NULL ? 0 : 2);
}

/* Sets the row's id and key. A replayed message may lack a message_id, because its consumer uses id_from; its row then
 * gets a new UUID. A message without a key uses its id as the key. */
static bool name_row(row *r, relmq__msg *m)
{
	char uuid[RELMQ__UUID_SIZE];
	bool has_id = (m->props._flags & AMQP_BASIC_MESSAGE_ID_FLAG) != 0 && m->props.message_id.len > 0;
	if (!has_id && relmq__uuid7(uuid) != 0)
		return false;

	r->msg = m;
	r->id = has_id ? m->props.message_id : relmq__msg_text(m, uuid);

	r->key = relmq__msg_header_bytes(m, "x-relmq-key");
	if (r->key.len == 0)
		r->key = r->id;
	r->key.len = relmq__min(r->key.len, RELMQ__DEFERRED_NAME_BYTES);
	return r->id.bytes != NULL;
}

/* A message in which key_from finds no key stays in a list of its own, and its consumer parks it. */
static row with_key_from(row r, relmq__msg *m, const char *key_from)
{
	char why[RELMQ__SOURCE_WHY_SIZE];
	relmq__error ignored; /* no consumer of this version starts with such a value */
	relmq__source from;
	if (relmq__source_parse_key(&from, key_from, &ignored) != RELMQ_OK || from.source == RELMQ__SOURCE_NONE)
		return r;

	if (from.source == RELMQ__SOURCE_QUEUE) {
		r.key = amqp_cstring_bytes(RELMQ__WHOLE_QUEUE);
	} else if (relmq__msg_header_bytes(m, "x-relmq-key").len == 0) {
		amqp_bytes_t key = relmq__source_read(&from, m, why);
		r.adds_key = key.len > 0;
		r.key = r.adds_key ? key : r.key;
	}
	return r;
}

static bool add_rows(batch *b, const relmq__routes *routes, relmq__msg *m, size_t queues)
{
	row named = { 0 };

	if (b->count + queues > b->capacity) {
		size_t capacity = 2 * b->capacity + queues + b->item_count;
		row *rows = realloc(b->rows, capacity * sizeof(*rows));
		if (rows == NULL)
			return false;
		b->rows = rows;
		b->capacity = capacity;
	}

	if (!name_row(&named, m))
		return false;

	for (size_t i = 0, first = b->count; i < routes->queue_count; i++) {
		bool is_new = routes->queues[i].chosen;
		named.consumer = routes->queues[i].consumer;
		for (size_t j = first; is_new && j < b->count; j++) /* during a rename, two queues have one name */
			is_new = strcmp(b->rows[j].consumer, named.consumer) != 0;
		if (is_new)
			b->rows[b->count++] = with_key_from(named, m, routes->queues[i].key_from);
	}
	return true;
}

/* Refuses a message whose INSERT into message_parked would exceed max_allowed_packet: it could never be parked. */
static relmq_code check_size(relmq__db *db, relmq__append_item *item, relmq__error *err)
{
	const relmq__msg *m = item->msg;
	size_t size = 2 * m->body.len + PARKED_GROWTH * relmq__props_size(&m->props) + ROW_BYTES;
	relmq_code code = relmq__db_check_size(db, size, err);
	if (code != RELMQ_ETOOBIG)
		return code;

	item->result = RELMQ__APPEND_TOO_BIG;
	(void) relmq__fit_text(item->reason, sizeof(item->reason),
	    "a message of %zu bytes is too large for message_deferred: %s; raise that, or send a reference",
	    m->body.len, err->text);
	return RELMQ_OK;
}

static bool chain_is_broken(const batch *b, const relmq__append_item *item)
{
	for (const relmq__append_item *earlier = b->items; item->chain != NULL && earlier < item; earlier++)
		if (earlier->chain == item->chain && earlier->result != RELMQ__APPENDED)
			return true;
	return false;
}

static relmq_code route(batch *b, relmq__routes *routes, relmq__error *err)
{
	bool all = true;
	for (relmq__append_item *item = b->items; item < b->items + b->item_count; item++) {
		size_t queues = relmq__routes_choose(routes, item->msg);
		relmq_code code = RELMQ_OK;

		item->result = RELMQ__APPENDED;
		if (!all && chain_is_broken(b, item)) {
			item->result = RELMQ__APPEND_HELD_BACK;
		} else if (queues > 0) {
			code = check_size(b->a->db, item, err);
		} else if (!item->may_drop) {
			item->result = RELMQ__APPEND_NO_ROUTE;
			relmq__routes_explain(routes, item->msg, item->reason, sizeof(item->reason));
		}
		if (code != RELMQ_OK)
			return code;

		all = all && item->result == RELMQ__APPENDED;
		if (item->result == RELMQ__APPENDED && queues > 0 && !add_rows(b, routes, item->msg, queues))
			return relmq__fail_nomem(err);
	}
	return RELMQ_OK;
}

/* --- copies ---------------------------------------------------------------------------------- */

/* Locks the rows of message_deferred that have the batch's ids. Locks through the index `position`, as the key
 * scheduler does: through the index msg_id, the two would lock in opposite orders and deadlock. */
static relmq_code lock_same_ids(batch *b, MYSQL_RES **found, relmq__error *err)
{
	relmq__appender *a = b->a;
	relmq__buf_reset(&a->table.sql);
	relmq__list_begin(&a->table.sql,
	    "SELECT e.i, d.position, " RELMQ__PAYLOAD_HASH_SQL ", d.type_hash"
	    " FROM (SELECT DISTINCT j.i, (SELECT l.position"
	    " FROM message_deferred l FORCE INDEX (msg_id) WHERE l.consumer = UNHEX(j.c) AND l.msg_id = UNHEX(j.m))"
	    " AS p FROM");

	for (const row *r = b->rows; r < b->rows + b->count; r++) {
		relmq__list_row(&a->table.sql);
		relmq__list_number(&a->table.sql, (uint64_t) (r - b->rows));
		relmq__list_bytes(&a->table.sql, r->consumer, strlen(r->consumer));
		relmq__list_bytes(&a->table.sql, r->id.bytes, r->id.len);
	}
	relmq__list_end(&a->table.sql, "i INT, c VARCHAR(510), m VARCHAR(510)",
	    ") e STRAIGHT_JOIN message_deferred d FORCE INDEX (position) ON d.position = e.p FOR UPDATE");

	size_t at = relmq__multi_query_add(&a->multi, &a->table.sql, RELMQ__MULTI_ROWS);
	relmq_code code = relmq__multi_query_run(a->db, &a->multi, err);
	*found = code == RELMQ_OK ? a->multi.results[at].rows : NULL;
	return code;
}

/* Takes each message that has a row with the same id, payload and type out of the batch, and raises that row's
 * `copies`. */
static relmq_code join_copies(batch *b, relmq__error *err)
{
	relmq__buf copies = { 0 };
	MYSQL_RES *found;
	size_t left = 0;
	relmq_code code = lock_same_ids(b, &found, err);
	if (code != RELMQ_OK)
		return code;

	for (MYSQL_ROW same; (same = mysql_fetch_row(found)) != NULL;) {
		row *r = &b->rows[strtoul(same[0], NULL, 10) % b->count];
		uint64_t payload_hash = strtoull(same[2], NULL, 10),
		         type_hash = (uint64_t) relmq__field_number(same[3]);
		r->joined = payload_hash == relmq__payload_hash(r->msg->body.bytes, r->msg->body.len) &&
		    !relmq__types_differ(type_hash, relmq__type_hash(r->msg));
		if (r->joined)
			relmq__deferred_table_list_copy(&copies, strtoull(same[1], NULL, 10), r->msg);
	}

	relmq__deferred_table_join(&b->a->table, &b->a->multi, &copies);
	relmq__buf_free(&copies);

	for (const row *r = b->rows; r < b->rows + b->count; r++)
		if (!r->joined)
			b->rows[left++] = *r;
	b->count = left;
	return RELMQ_OK;
}

/* --- the ends of the lists ------------------------------------------------------------------- */

/* Adds the batch's first row of each key to the statement, and marks that row as due. Two keys with the same hash would
 * leave a row without a due time, which the key scheduler repairs within a minute. */
static bool add_first_rows(batch *b)
{
	relmq__buf *sql = &b->a->table.sql;
	relmq__idset seen;
	bool ok = relmq__idset_init(&seen, b->count);

	for (row *r = b->rows; ok && r < b->rows + b->count; r++) {
		uint64_t hash =
		    relmq__hash(r->key.bytes, r->key.len) + 31 * relmq__hash(r->consumer, strlen(r->consumer));
		r->due = !relmq__idset_has(&seen, hash);
		if (!r->due)
			continue;

		ok = relmq__idset_add(&seen, hash);
		relmq__list_row(sql);
		relmq__list_number(sql, (uint64_t) (r - b->rows));
		relmq__list_bytes(sql, r->consumer, strlen(r->consumer));
		relmq__list_bytes(sql, r->key.bytes, r->key.len);
	}

	relmq__idset_free(&seen);
	return ok;
}

/* Locks the last row of each key's list. Such a list cannot end before COMMIT, so the new rows just follow, without a
 * due time. A last row that is in flight is not locked, because the key scheduler is about to need that lock. In that
 * case, and for a key without a list, the first new row is due; the key scheduler clears that time if the row has to
 * wait. */
static relmq_code lock_ends(batch *b, relmq__error *err)
{
	relmq__appender *a = b->a;

	relmq__buf_reset(&a->table.sql);
	relmq__list_begin(&a->table.sql,
	    "SELECT e.i FROM (SELECT DISTINCT j.i, j.k, (SELECT l.position FROM message_deferred l FORCE INDEX (PRIMARY)"
	    " WHERE l.consumer = UNHEX(j.c) AND l.business_key = UNHEX(j.k) ORDER BY l.position DESC LIMIT 1) AS p FROM");
	if (!add_first_rows(b))
		return relmq__fail_nomem(err);
	relmq__list_end(&a->table.sql, "i INT, c VARCHAR(510), k VARCHAR(510)",
	    ") e STRAIGHT_JOIN message_deferred d FORCE INDEX (position) ON d.position = e.p"
	    " WHERE d.starts = 0 AND d.business_key = UNHEX(e.k) FOR UPDATE SKIP LOCKED");

	size_t at = relmq__multi_query_add(&a->multi, &a->table.sql, RELMQ__MULTI_ROWS);
	relmq_code code = relmq__multi_query_run(a->db, &a->multi, err);

	for (MYSQL_ROW found; code == RELMQ_OK && (found = mysql_fetch_row(a->multi.results[at].rows)) != NULL;)
		b->rows[strtoul(found[0], NULL, 10) % b->count].due = false;
	return code;
}

/* --- inserting ------------------------------------------------------------------------------- */

/* Adds the row to the batch's statements for message_deferred. With ONE_BY_ONE every new row is due, because the
 * message before it may have counted as a copy of a row anywhere in the key's list. */
static void add_row(batch *b, const row *r)
{
	relmq__deferred_table *t = &b->a->table;
	relmq__msg noted = { .props = r->msg->props, .exchange = r->msg->exchange, .routing_key = r->msg->routing_key };
	const relmq__deferred_row values = { .consumer = r->consumer,
		.key = r->key,
		.id = r->id,
		.body = r->msg->body,
		.props = &noted.props,
		.due_in_ms = r->due || b->way == ONE_BY_ONE ? 0 : -1 };

	init_amqp_pool(&noted.pool, 1024);
	if (!note_destination(&noted) || (r->adds_key && !relmq__source_set_key(&noted, r->key)))
		b->a->multi.sql.failed = true;
	else if (b->way == ONE_BY_ONE)
		relmq__deferred_table_add_or_join(t, &b->a->multi, &values, r->msg);
	else
		relmq__deferred_table_add(t, &values);
	empty_amqp_pool(&noted.pool);
}

/* Fails with a duplicate key if an id has a row already. */
static void insert_new(batch *b)
{
	relmq__buf *sql = &b->a->table.sql;
	for (const row *r = b->rows, *end = r + b->count; r < end;) {
		relmq__buf_reset(sql);
		for (const row *first = r; r < end && (r == first || sql->len + 2 * r->msg->body.len < INSERT_BYTES);
		     r++)
			add_row(b, r);
		(void) relmq__multi_query_add(&b->a->multi, sql, RELMQ__MULTI_PLAIN);
	}
}

static relmq_code insert_and_commit(batch *b, relmq__error *err)
{
	relmq__appender *a = b->a;

	relmq_code code = b->count > 0 && b->way == SOME_COPIES ? join_copies(b, err) : RELMQ_OK;
	if (code == RELMQ_OK && b->count > 0 && b->way != ONE_BY_ONE)
		code = lock_ends(b, err);
	if (code != RELMQ_OK)
		return code;

	for (size_t i = 0; i < b->count && b->way == ONE_BY_ONE; i++)
		add_row(b, &b->rows[i]);
	if (b->way != ONE_BY_ONE)
		insert_new(b);

	RELMQ_FAIL_POINT("append.locked");
	relmq__multi_query_commit(&a->multi);
	return relmq__multi_query_run(a->db, &a->multi, err);
}

/* --- the transaction ------------------------------------------------------------------------- */

static relmq_code append_once(batch *b, relmq__routes *routes, relmq__error *err)
{
	relmq__appender *a = b->a;

	relmq__multi_query_begin(&a->multi);
	relmq__buf_reset(&a->table.sql);
	relmq__buf_adds(&a->table.sql, RELMQ__BROKER_ROW_SHARED);

	size_t broker_at = relmq__multi_query_add(&a->multi, &a->table.sql, RELMQ__MULTI_ROWS);
	size_t routes_at = relmq__routes_ask(&a->multi);

	relmq_code code = relmq__multi_query_run(a->db, &a->multi, err);
	if (code != RELMQ_OK)
		return code;

	MYSQL_ROW is_none = mysql_fetch_row(a->multi.results[broker_at].rows);
	if (is_none == NULL || is_none[0][0] != '1')
		return relmq__broker_row_differs(err);
	if (!relmq__routes_read(routes, a->settings, &a->multi, routes_at))
		return relmq__fail_nomem(err);

	b->count = 0;
	code = relmq__routes_withhold(routes, a->db, a->settings, err);
	code = code == RELMQ_OK ? route(b, routes, err) : code;
	return code == RELMQ_OK ? insert_and_commit(b, err) : code;
}

static bool met_copy(batch *b, relmq_code code, const relmq__error *err)
{
	if (code != RELMQ_EDB || err->native != ER_DUP_ENTRY || b->way == ONE_BY_ONE || b->a->db->mysql == NULL)
		return false;
	b->way = b->way == ALL_NEW ? SOME_COPIES : ONE_BY_ONE;
	return true;
}

relmq_code relmq__append(relmq__appender *a, relmq__append_item *items, size_t count, relmq__error *err)
{
	batch b = { .a = a, .items = items, .item_count = count };
	unsigned tries = 0;

	relmq_code code = a->checked ? RELMQ_OK : relmq__broker_row_require_none(a->db, err);
	if (code != RELMQ_OK)
		return code;
	a->checked = true;

	do {
		relmq__routes routes = { 0 };
		code = append_once(&b, &routes, err);
		relmq__routes_free(&routes);
		relmq__multi_query_reset(&a->multi);

		if (code != RELMQ_OK)
			(void) relmq__db_give_up(a->db, code);
	} while (met_copy(&b, code, err) || relmq__db_again(a->db, code, &tries, CONFLICT_TRIES));

	free(b.rows);
	relmq__buf_trim(&a->table.sql, INSERT_BYTES);
	if (code != RELMQ_OK)
		return code;

	RELMQ_FAIL_POINT("append.committed");
	relmq__arrivals_announce();
	return code;
}
