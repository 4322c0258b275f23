/* publisher/reader/move.c - one pass over an adopted table: a list of its unsent rows, and a transaction for each batch
 * of them. README.md has the reasons. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/minmax.h"
#include "db/list.h"
#include "publisher/reader/parts.h"

enum { LIST_ROWS = 10000, BATCH_ROWS = 500, BATCH_BYTES = 4 << 20, HELD_KEYS = 1000 };

typedef struct listed {
	const char *id;
	size_t id_len;
	uint32_t key;      /* a hash of the row's key */
	int64_t bytes;     /* of the payload; -1: this transaction has not locked the row */
	uint32_t checksum; /* of a locked row, if `watches_ids` */
	bool chosen;       /* the next statement names this row */
} listed;

typedef struct mover {
	const atomic_bool *stop;
	relmq__db *db;
	const relmq__adopted *adopted;
	relmq__move_result *pass;
	relmq__buf sql;
	char listed_id[256]; /* SQL that converts j.id to the type of the table's row id */
	bool binary_ids;
	bool watches_ids; /* message ids are made of numeric row ids, which may begin again */
	relmq__taken_ids ids;
	uint32_t held[HELD_KEYS];
	size_t held_count;
} mover;

/* Must the row wait behind an unmoved row of its key? Once the list of held keys is full, every row must. */
static bool is_held(const mover *m, const listed *row)
{
	for (size_t i = 0; i < m->held_count; i++)
		if (m->held[i] == row->key)
			return true;
	return m->held_count == HELD_KEYS;
}

static void hold(mover *m, const listed *row)
{
	if (m->held_count == 0) {
		relmq__buf id = { 0 };
		relmq__buf_adds(&id, m->binary_ids ? "0x" : "");
		(m->binary_ids ? relmq__buf_add_hex : relmq__buf_add)(&id, row->id, row->id_len);
		(void) snprintf(m->pass->oldest_row, sizeof(m->pass->oldest_row), "%s", id.len > 0 ? id.data : "''");
		relmq__buf_free(&id);
	}

	if (!is_held(m, row))
		m->held[m->held_count++] = row->key;
}

static relmq__buf *statement(mover *m)
{
	relmq__buf_reset(&m->sql);
	return &m->sql;
}

/* Appends the chosen rows as the table NEW, in the list's order. j.n is a row's place in `rows`. */
static void join(mover *m, const listed *rows, size_t count, bool locking)
{
	char columns[64];
	size_t longest = 1;

	relmq__list_begin(&m->sql, locking ? RELMQ__DERIVED : "");
	for (size_t i = 0; i < count; i++) {
		if (!rows[i].chosen)
			continue;
		relmq__list_row(&m->sql);
		relmq__list_number(&m->sql, i);
		relmq__list_bytes(&m->sql, rows[i].id, rows[i].id_len);
		if (rows[i].id_len > longest)
			longest = rows[i].id_len;
	}

	(void) snprintf(columns, sizeof(columns), "n INT, id VARCHAR(%zu)", 2 * longest);
	relmq__list_end(&m->sql, columns, locking ? RELMQ__DERIVED_END : "");
	relmq__buf_addf(&m->sql, " STRAIGHT_JOIN %s AS NEW FORCE INDEX (%s) ON %s = %s", m->adopted->table,
	    m->adopted->row_index, m->adopted->row_id, m->listed_id);
}

static relmq_code lock_rows(mover *m, listed *rows, size_t count, relmq__error *err)
{
	MYSQL_RES *res;

	for (size_t i = 0; i < count; i++) {
		rows[i].chosen = !is_held(m, &rows[i]);
		rows[i].bytes = -1;
	}

	relmq__buf_addf(statement(m), "SELECT j.n, COALESCE(OCTET_LENGTH(%s), 0), " RELMQ__ROW_CHECKSUM " FROM",
	    m->adopted->payload, m->watches_ids ? m->adopted->row_key : "0",
	    m->watches_ids ? m->adopted->payload : "''");
	join(m, rows, count, true);
	relmq__buf_addf(&m->sql, " WHERE %s FOR UPDATE SKIP LOCKED", m->adopted->unsent);

	relmq_code code = relmq__db_ask(m->db, &m->sql, &res, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		listed *locked = &rows[strtoul(row[0], NULL, 10)];
		locked->bytes = strtoll(row[1], NULL, 10);
		locked->checksum = (uint32_t) strtoul(row[2], NULL, 10);
	}
	mysql_free_result(res);
	return code;
}

/* Chooses the locked rows whose key is not held, and returns their number. Cuts *count where the payloads exceed
 * BATCH_BYTES; a larger row goes alone. */
static size_t choose(mover *m, listed *rows, size_t *count)
{
	size_t chosen = 0, i = 0;

	for (int64_t bytes = 0; i < *count && (chosen == 0 || bytes + rows[i].bytes <= BATCH_BYTES); i++) {
		if (rows[i].bytes < 0)
			hold(m, &rows[i]);
		rows[i].chosen = !is_held(m, &rows[i]);
		chosen += rows[i].chosen;
		bytes += rows[i].chosen ? rows[i].bytes : 0;
	}

	*count = i;
	return chosen;
}

static relmq_code copy_and_mark(mover *m, const listed *rows, size_t count, relmq__error *err)
{
	int64_t unsent = 0;

	relmq__buf_addf(statement(m),
	    "INSERT INTO message_outbox (" RELMQ__MESSAGE_COLUMNS ", status, last_error) SELECT %s FROM",
	    m->adopted->message);
	join(m, rows, count, false);
	relmq_code code = relmq__db_run(m->db, &m->sql, NULL, err);
	if (code != RELMQ_OK)
		return code;

	RELMQ_FAIL_POINT("reader.copied");

	/* On MariaDB the marking statement waits for no lock: a wait in an index could close a deadlock, and the server
	 * might roll back the application's transaction. */
	relmq__buf_addf(statement(m), "%s%s",
	    m->db->is_mariadb ? "SET STATEMENT innodb_lock_wait_timeout = 0 FOR " : "",
	    m->adopted->set_sent != NULL ? "UPDATE" : "DELETE NEW FROM");
	join(m, rows, count, false);
	if (m->adopted->set_sent != NULL)
		relmq__buf_addf(&m->sql, " SET %s", m->adopted->set_sent);
	code = relmq__db_run(m->db, &m->sql, NULL, err);
	if (code != RELMQ_OK)
		return code;

	RELMQ_FAIL_POINT("reader.marked");
	relmq__buf_adds(statement(m), "SELECT 1 FROM");
	join(m, rows, count, false);
	code = relmq__db_number(
	    m->db, 0, &unsent, err, "%s WHERE %s LIMIT 1", relmq__buf_text(&m->sql), m->adopted->unsent);
	return unsent != 0
	    ? relmq__fail(err, RELMQ_EINVAL, 0, "a row stays unsent when it is marked: look at the UPDATE triggers")
	    : code;
}

/* Records the highest of the chosen rows. Sets *stops instead if the table gives its row ids again. */
static relmq_code watch_ids(mover *m, const listed *rows, size_t count, bool *stops, relmq__error *err)
{
	int64_t lowest = INT64_MAX;

	for (size_t i = 0; i < count; i++)
		if (rows[i].chosen && relmq__field_number(rows[i].id) < lowest)
			lowest = relmq__field_number(rows[i].id);

	relmq_code code = relmq__taken_ids_read(m->db, m->adopted, &m->ids, err);
	if (code == RELMQ_OK)
		code = relmq__taken_ids_check(m->db, m->adopted, &m->ids, lowest, stops, err);
	if (code != RELMQ_OK || *stops)
		return code;

	for (size_t i = 0; i < count; i++)
		if (rows[i].chosen)
			relmq__taken_ids_add(
			    &m->ids, (relmq__taken_row){ relmq__field_number(rows[i].id), rows[i].checksum });
	return relmq__taken_ids_write(m->db, m->adopted, &m->ids, err);
}

static relmq_code move_batch(mover *m, listed *rows, size_t *count, relmq__error *err)
{
	int64_t ours = 0;
	size_t chosen = 0;
	bool stops = false;

	relmq_code code = relmq__db_begin(m->db, err);
	if (code == RELMQ_OK)
		code = relmq__db_number(m->db, 0, &ours, err,
		    "SELECT 1 FROM relmq_adoption WHERE id = %s FOR UPDATE SKIP LOCKED", m->adopted->id);
	m->pass->taken = code == RELMQ_OK && ours == 0;

	/* The copy in message_outbox and the mark in the adopted table commit together, so each row moves once. */
	if (ours != 0)
		code = lock_rows(m, rows, *count, err);
	if (ours != 0 && code == RELMQ_OK)
		chosen = choose(m, rows, count);
	if (chosen > 0 && m->watches_ids)
		code = watch_ids(m, rows, *count, &stops, err);
	if (chosen > 0 && code == RELMQ_OK && !stops)
		code = copy_and_mark(m, rows, *count, err);

	code = relmq__db_finish(m->db, code, err);
	if (code == RELMQ_OK && stops)
		return relmq__fail(err, RELMQ_ECONFIG, 0,
		    "row ids up to %lld are given again, as after TRUNCATE, a swap or a restore, and inboxes would"
		    " drop their messages; mark any row that was sent before, and repeat the command with --yes for new"
		    " message ids",
		    (long long) m->ids.reused_up_to);

	if (code == RELMQ_OK && chosen > 0) {
		m->pass->moved += chosen;
		RELMQ_FAIL_POINT("reader.moved");
	}
	return code;
}

/* Could a single row have caused the error? Not in SQLSTATE class 42: a missing table, column or right fails every
 * row. */
static bool may_be_one_row(const mover *m, const relmq__error *err)
{
	if (m->db->mysql == NULL)
		return false;
	if (err->code == RELMQ_EINVAL)
		return true;
	return err->code == RELMQ_EDB && m->db->class == RELMQ__DB_PERMANENT && strncmp(err->sqlstate, "42", 2) != 0;
}

/* Moves the rows in batches. A batch that the server refuses is halved until the bad row is found. */
static relmq_code move_listed(mover *m, listed *rows, size_t total, relmq__error *err)
{
	for (size_t at = 0, size = BATCH_ROWS; at < total && !m->pass->taken && !atomic_load(m->stop);) {
		if (is_held(m, &rows[at])) {
			at++;
			continue;
		}

		size_t count = relmq__min(total - at, size);
		int64_t began_us = relmq__now_us();
		relmq_code code = move_batch(m, rows + at, &count, err);
		if (code == RELMQ_OK) {
			at += count;
			size = relmq__min(2 * size, BATCH_ROWS);
			continue;
		}

		if (!may_be_one_row(m, err)) {
			hold(m, &rows[at]);
			return code;
		}

		m->pass->overhead_us += relmq__now_us() - began_us;
		size = (count + 1) / 2;
		if (count == 1 && m->pass->refusal.code == RELMQ_OK)
			m->pass->refusal = *err;
		if (count == 1)
			hold(m, &rows[at]);
	}
	return RELMQ_OK;
}

/* Builds m->listed_id. The index on the row id is used only for a value of the column's own collation, which the
 * application's migrations may change at any time. */
static void learn_id_type(mover *m, const MYSQL_FIELD *id, const char *charset, const char *collation)
{
	bool number = IS_NUM(id->type);
	m->watches_ids = number && relmq__reader_ids_are_row_ids(m->adopted);
	m->binary_ids = !number && strcmp(charset, "binary") == 0;

	if (number || m->binary_ids)
		(void) snprintf(m->listed_id, sizeof(m->listed_id), "%s",
		    number ? "CAST(UNHEX(j.id) AS DECIMAL(65))" : "UNHEX(j.id)");
	else
		(void) snprintf(m->listed_id, sizeof(m->listed_id),
		    "CONVERT(CONVERT(UNHEX(j.id) USING utf8mb4) USING %s) COLLATE %s", charset, collation);
}

static relmq_code list(mover *m, MYSQL_RES **res, relmq__error *err)
{
	const relmq__adopted *adopted = m->adopted;
	long long limit = RELMQ_FAIL_NUMBER("reader.list_rows", LIST_ROWS);
	int64_t began_us = relmq__now_us();

	relmq__buf_addf(statement(m), "SELECT %s, %s, CHARSET(%s), COLLATION(%s) FROM %s AS NEW WHERE %s",
	    adopted->row_id, adopted->row_key, adopted->row_id, adopted->row_id, adopted->table, adopted->unsent);
	if (m->held_count > 0)
		relmq__buf_addf(&m->sql, " AND %s NOT IN (", adopted->row_key);
	for (size_t i = 0; i < m->held_count; i++)
		relmq__buf_addf(&m->sql, "%u%c", m->held[i], i + 1 < m->held_count ? ',' : ')');
	relmq__buf_addf(&m->sql, " ORDER BY %s LIMIT %lld", adopted->row_order, limit);

	relmq_code code = relmq__db_ask(m->db, &m->sql, res, err);
	m->pass->overhead_us += relmq__now_us() - began_us;
	m->pass->more = code == RELMQ_OK && (long long) mysql_num_rows(*res) == limit;
	return code;
}

static relmq_code list_and_move(mover *m, relmq__error *err)
{
	enum { ID, KEY, CHARSET, COLLATION };
	MYSQL_RES *res;
	size_t count = 0;

	relmq_code code = list(m, &res, err);
	if (code != RELMQ_OK)
		return code;

	listed *rows = calloc(mysql_num_rows(res) + 1, sizeof(*rows));
	for (MYSQL_ROW row; rows != NULL && (row = mysql_fetch_row(res)) != NULL; count++) {
		if (count == 0)
			learn_id_type(m, mysql_fetch_fields(res), row[CHARSET], row[COLLATION]);
		rows[count].id = row[ID] != NULL ? row[ID] : "";
		rows[count].id_len = mysql_fetch_lengths(res)[ID];
		rows[count].key = row[KEY] != NULL ? (uint32_t) strtoul(row[KEY], NULL, 10) : 0;
	}
	code = rows != NULL ? move_listed(m, rows, count, err) : relmq__fail_nomem(err);

	free(rows);
	mysql_free_result(res);
	return code;
}

/* Rows of held keys may fill a whole list, so the table is listed again without those keys. The loop ends, because each
 * repeat needs a further held key. */
relmq_code relmq__reader_move(
    const atomic_bool *stop, relmq__db *db, const relmq__adopted *adopted, relmq__move_result *out, relmq__error *err)
{
	mover m = { .stop = stop, .db = db, .adopted = adopted, .pass = out };
	relmq_code code;
	bool may_find_more;

	do {
		size_t held = m.held_count;
		code = list_and_move(&m, err);
		may_find_more =
		    out->more && m.held_count > held; /* the next list leaves out the keys that are now held */
	} while (code == RELMQ_OK && may_find_more && out->moved < BATCH_ROWS);

	relmq__buf_free(&m.sql);
	return code;
}
