/* dlx/table/parked_table.c - the statements: a long INSERT, and those that lease, read and finish due rows. */
#include "dlx/table/parked_table.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "base/hash.h"
#include "base/log.h"
#include "base/utf8.h"
#include "db/literal.h"
#include "dlx/ladder/parked.h"
#include "dlx/table/parked_json.h"

enum {
	STATEMENT_BYTES = 1 << 20, /* a longer INSERT is no faster */
	COLUMN_BYTES = 1024,       /* columns that only repeat a header may be cut */
	REASON_BYTES = 1023,
	TAKE_BYTES = 8 << 20, /* of payloads leased at once; the first row is taken at any size */
};

#define LEASE_END "NOW(6) + INTERVAL 60 SECOND"

static const char subject[] = "message_parked";

void relmq__parked_table_free(relmq__parked_table *t)
{
	relmq__buf_free(&t->sql);
	relmq__buf_free(&t->row);
	relmq__buf_free(&t->properties);
	relmq__buf_free(&t->headers);
}

/* --- storing ------------------------------------------------------------------------------- */

static void add_bytes(relmq__buf *sql, const char *text)
{
	if (text == NULL)
		relmq__buf_adds(sql, "NULL");
	else
		relmq__sql_bytes(sql, text, strnlen(text, COLUMN_BYTES));
	relmq__buf_adds(sql, ",");
}

/* The time comes from the relay's header, else from the timestamp. Either may be out of range for a date. */
static void add_published(relmq__buf *sql, const relmq__msg *msg)
{
	constexpr int64_t second_us = 1'000'000;
	constexpr int64_t end_s = INT32_MAX;
	int64_t us = relmq__msg_header_int(msg, "x-relmq-created-us", 0);
	bool stamped = (msg->props._flags & AMQP_BASIC_TIMESTAMP_FLAG) != 0;
	if (us == 0 && stamped && msg->props.timestamp < (uint64_t) end_s)
		us = (int64_t) msg->props.timestamp * second_us;

	if (us < second_us || us >= end_s * second_us)
		us = 0;

	relmq__sql_time(sql, "", us);
	relmq__buf_adds(sql, ",");
}

/* A message without an id gets no digest: two different messages may then be equal in every byte. */
static bool add_digest(relmq__parked_table *t, const relmq__msg *msg, const char *queue)
{
	unsigned char digest[RELMQ__DIGEST_SIZE];
	amqp_bytes_t id = msg->props.message_id;
	const relmq__part parts[] = { { queue, strlen(queue) }, { id.bytes, id.len },
		{ t->properties.data, t->properties.len }, { t->headers.data, t->headers.len },
		{ msg->body.bytes, msg->body.len } };

	if ((msg->props._flags & AMQP_BASIC_MESSAGE_ID_FLAG) == 0) {
		relmq__buf_adds(&t->row, "NULL");
		return true;
	}

	bool ok = relmq__digest(digest, parts, sizeof(parts) / sizeof(parts[0]));
	relmq__sql_bytes(&t->row, digest, sizeof(digest));
	return ok;
}

static bool build_row(relmq__parked_table *t, const relmq__msg *msg, const char *queue)
{
	relmq__buf *row = &t->row;
	relmq__parked what;
	bool has_id = (msg->props._flags & AMQP_BASIC_MESSAGE_ID_FLAG) != 0;
	relmq__parked_read(msg, queue, &what);

	relmq__buf_trim(row, STATEMENT_BYTES);
	relmq__buf_reset(&t->properties);
	relmq__buf_reset(&t->headers);
	relmq__parked_props_write(&t->properties, &msg->props);
	relmq__parked_headers_write(&t->headers, msg);

	relmq__buf_adds(row, "(");
	add_bytes(row, queue);
	if (has_id)
		relmq__sql_bytes(row, msg->props.message_id.bytes, msg->props.message_id.len);
	relmq__buf_adds(row, has_id ? "," : "NULL,");

	add_bytes(row, what.key);
	add_bytes(row, what.type);
	relmq__sql_any_text(row, what.reason, relmq__utf8_cut(what.reason, strlen(what.reason), REASON_BYTES));
	relmq__buf_addf(row, ",%lld,", (long long) what.attempts);
	add_bytes(row, what.exchange);
	add_bytes(row, what.routing_key);
	add_published(row, msg);

	relmq__sql_text(row, t->properties.data, t->properties.len);
	relmq__buf_adds(row, ",");
	relmq__sql_text(row, t->headers.data, t->headers.len);
	relmq__buf_adds(row, ",");
	relmq__sql_bytes(row, msg->body.bytes, msg->body.len);
	relmq__buf_adds(row, ",");

	bool has_digest = add_digest(t, msg, queue);
	if (t->placeholder != 0)
		relmq__buf_addf(row, ",%llu", (unsigned long long) t->placeholder);
	relmq__buf_adds(row, ")");
	return has_digest && !row->failed && !t->properties.failed && !t->headers.failed;
}

relmq_code relmq__parked_table_add(relmq__parked_table *t, const relmq__msg *msg, const char *queue, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	if (!build_row(t, msg, queue))
		return relmq__fail_nomem(err);

	if (t->sql.len > 0 && t->sql.len + t->row.len > STATEMENT_BYTES)
		code = relmq__parked_table_write(t, err);
	if (code == RELMQ_OK)
		code = relmq__db_check_size(t->db, t->row.len + COLUMN_BYTES, err);
	if (code != RELMQ_OK)
		return code;

	if (t->sql.len > 0)
		relmq__buf_adds(&t->sql, ",");
	else
		relmq__buf_addf(&t->sql,
		    "INSERT INTO message_parked (queue, msg_id, business_key, type, reason, attempts, exchange,"
		    " routing_key, published_at, properties, headers, payload, digest%s) VALUES ",
		    t->placeholder != 0 ? ", placeholder" : "");
	relmq__buf_add(&t->sql, t->row.data, t->row.len);
	return RELMQ_OK;
}

relmq_code relmq__parked_table_write(relmq__parked_table *t, relmq__error *err)
{
	if (t->sql.len == 0 && !t->sql.failed)
		return RELMQ_OK;

	/* LAST_INSERT_ID(id) makes the server report the id of a row that is there already. */
	relmq__buf_addf(&t->sql, " ON DUPLICATE KEY UPDATE %s",
	    t->placeholder != 0 ? "id = LAST_INSERT_ID(id), placeholder = VALUES(placeholder)"
	                        : "parked_at = parked_at");
	relmq_code code = relmq__db_run(t->db, &t->sql, NULL, err);
	relmq__buf_trim(&t->sql, 2 * STATEMENT_BYTES);
	return code;
}

relmq_code relmq__parked_table_insert(
    relmq__db *db, const relmq__msg *msg, const char *queue, uint64_t placeholder, uint64_t *id, relmq__error *err)
{
	relmq__parked_table t = { .db = db, .placeholder = placeholder };
	relmq_code code = relmq__parked_table_add(&t, msg, queue, err);
	if (code == RELMQ_OK)
		code = relmq__parked_table_write(&t, err);
	relmq__parked_table_free(&t);

	/* A question, because the check that the server is writable may have followed the INSERT. */
	int64_t inserted = 0;
	if (code == RELMQ_OK && placeholder != 0)
		code = relmq__db_number(db, 0, &inserted, err, "SELECT LAST_INSERT_ID()");
	*id = (uint64_t) inserted;
	return code;
}

/* --- replaying ----------------------------------------------------------------------------- */

#define DUE                                                                                     \
	" FROM message_parked FORCE INDEX (replay) WHERE replayed_at IS NULL AND replay_at <= " \
	"NOW(6)"

static void join_rows(relmq__buf *sql, const char *head, const relmq__row_name *names, size_t count)
{
	relmq__buf_reset(sql);
	relmq__list_begin(sql, head);
	for (size_t i = 0; i < count; i++)
		relmq__list_name(sql, names[i]);
	relmq__list_end(
	    sql, RELMQ__LIST_NAMES, RELMQ__JOIN_BY_ID("message_parked", "p") " AND " RELMQ__IS_BORN("p.parked_at"));
}

/* Reads a row's id and creation time from the first two columns of a result. */
static relmq__row_name name_in(MYSQL_ROW row)
{
	return (relmq__row_name){ strtoull(row[0], NULL, 10), strtoull(row[1], NULL, 10) };
}

static relmq_code update_rows(
    relmq__parked_table *t, const char *change, const relmq__row_name *names, size_t count, relmq__error *err)
{
	join_rows(&t->sql, "UPDATE", names, count);
	relmq__buf_adds(&t->sql, change);
	relmq_code code = relmq__db_run(t->db, &t->sql, NULL, err);
	relmq__buf_reset(&t->sql);
	return code;
}

/* Leases the due rows for a minute, and clears their digest: a message may fail and be parked again before its replay
 * is confirmed, and then needs a new row. */
static relmq_code lease(relmq__parked_table *t, relmq__row_name *names, size_t *count, relmq__error *err)
{
	MYSQL_RES *due = NULL;
	size_t bytes = 0;

	relmq__buf_reset(&t->sql);
	relmq__buf_addf(&t->sql,
	    "SELECT id, " RELMQ__PARKED_BORN_US ", OCTET_LENGTH(payload)" DUE
	    " ORDER BY replay_at, id LIMIT %d FOR UPDATE SKIP LOCKED",
	    RELMQ__TAKE_MAX);

	relmq_code code = relmq__db_ask(t->db, &t->sql, &due, err);
	relmq__buf_reset(&t->sql);
	if (code != RELMQ_OK)
		return code;

	for (MYSQL_ROW row; (row = mysql_fetch_row(due)) != NULL;) {
		bytes += strtoull(row[2], NULL, 10);
		if (*count > 0 && bytes > TAKE_BYTES)
			break;
		names[(*count)++] = name_in(row);
	}
	mysql_free_result(due);

	if (*count == 0)
		return RELMQ_OK;
	return update_rows(t, " SET p.replay_at = " LEASE_END ", p.digest = NULL", names, *count, err);
}

enum { ROW_ID, ROW_BORN, ROW_QUEUE, ROW_MSG_ID, ROW_PROPERTIES, ROW_HEADERS, ROW_PAYLOAD };

static bool read_props(relmq__msg *m, MYSQL_ROW row, const unsigned long *len, char *why, size_t size)
{
	json_error_t where;
	json_t *properties = json_loadb(row[ROW_PROPERTIES], len[ROW_PROPERTIES], JSON_REJECT_DUPLICATES, &where);
	json_t *headers =
	    properties != NULL ? json_loadb(row[ROW_HEADERS], len[ROW_HEADERS], JSON_REJECT_DUPLICATES, &where) : NULL;

	bool ok = headers != NULL && relmq__parked_props_read(m, properties, headers, why, size);
	if (headers == NULL)
		(void) relmq__fit_text(
		    why, size, "%s is no JSON: %s", properties != NULL ? "headers" : "properties", where.text);

	json_decref(properties);
	json_decref(headers);
	return ok;
}

/* False: the row cannot be read. `why` has the reason, or "" when memory ran out. */
static bool read_row(relmq__parked_row *out, MYSQL_ROW row, const unsigned long *len, char *why, size_t why_size)
{
	relmq__msg *m = relmq__msg_new();
	why[0] = '\0';
	*out = (relmq__parked_row){ .name = name_in(row), .msg = m };

	bool ok = m != NULL && read_props(m, row, len, why, why_size);
	if (ok && row[ROW_MSG_ID] != NULL) {
		m->props._flags |= AMQP_BASIC_MESSAGE_ID_FLAG;
		m->props.message_id = relmq__msg_bytes(m, row[ROW_MSG_ID], len[ROW_MSG_ID]);
		ok = m->props.message_id.bytes != NULL;
	}

	if (ok) {
		out->queue = relmq__msg_bytes(m, row[ROW_QUEUE], len[ROW_QUEUE]).bytes;
		ok = out->queue != NULL && relmq__msg_set_body(m, row[ROW_PAYLOAD], len[ROW_PAYLOAD]);
	}
	if (ok)
		return true;

	relmq__msg_free(m);
	out->msg = NULL;
	return false;
}

typedef struct damage { /* rows that a manual change has made unreadable */
	relmq__row_name names[RELMQ__TAKE_MAX];
	size_t count;
	const char *effect;
} damage;

static relmq_code read_rows(relmq__parked_table *t, const char *where, const relmq__row_name *names, size_t taken,
    relmq__parked_row *rows, size_t *count, damage *damaged, relmq__error *err)
{
	char why[200] = "";
	MYSQL_RES *res = NULL;
	join_rows(&t->sql, "SELECT p.id, j.born_us, p.queue, p.msg_id, p.properties, p.headers, p.payload FROM", names,
	    taken);
	relmq__buf_adds(&t->sql, where);

	relmq_code code = relmq__db_ask(t->db, &t->sql, &res, err);
	relmq__buf_reset(&t->sql);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		if (read_row(&rows[*count], row, mysql_fetch_lengths(res), why, sizeof(why))) {
			++*count;
		} else if (why[0] == '\0') {
			code = relmq__fail_nomem(err);
		} else {
			LOG_WARN(subject, "row %s is %s: %s", row[ROW_ID], damaged->effect, why);
			damaged->names[damaged->count++] = name_in(row);
		}
	}
	mysql_free_result(res);

	while (code != RELMQ_OK && *count > 0)
		relmq__msg_free(rows[--*count].msg);
	return code;
}

/* A damaged row loses its replay_at. Otherwise the row would be due again every minute. */
static relmq_code read_leased(relmq__parked_table *t, const relmq__row_name *names, size_t taken,
    relmq__parked_row *rows, size_t *count, relmq__error *err)
{
	damage damaged = { .effect = "not replayed" };
	relmq_code code = read_rows(t, "", names, taken, rows, count, &damaged, err);
	if (code == RELMQ_OK && damaged.count > 0)
		code = update_rows(t, " SET p.replay_at = NULL", damaged.names, damaged.count, err);
	while (code != RELMQ_OK && *count > 0)
		relmq__msg_free(rows[--*count].msg);
	return code;
}

relmq_code relmq__parked_table_take(
    relmq__parked_table *t, relmq__parked_row rows[RELMQ__TAKE_MAX], size_t *count, relmq__error *err)
{
	relmq__row_name names[RELMQ__TAKE_MAX];
	size_t taken = 0;
	int64_t any = 0;
	*count = 0;

	relmq_code code = relmq__db_number(t->db, 0, &any, err, "SELECT 1" DUE " LIMIT 1");
	if (code != RELMQ_OK || any == 0)
		return code;

	code = relmq__db_begin(t->db, err);
	if (code == RELMQ_OK)
		code = lease(t, names, &taken, err);
	code = relmq__db_finish(t->db, code, err);
	if (code != RELMQ_OK)
		return code;

	RELMQ_FAIL_POINT("watch.taken");
	return taken > 0 ? read_leased(t, names, taken, rows, count, err) : RELMQ_OK;
}

/* Conditions that leave out the rows that `watch` has leased: such a row has no digest, and is due within a minute. */
#define WAITING    " WHERE p.replayed_at IS NULL"
#define DUE_LATER  "p.replay_at > " LEASE_END
#define NEVER_SOON "p.replay_at IS NULL OR " DUE_LATER
#define TO_CLEAR   "p.digest IS NOT NULL OR p.replay_at <= NOW(6)"

/* Rows are sorted here, because ORDER BY would make the server sort the payloads too. */
static int by_id(const void *a, const void *b)
{
	const relmq__parked_row *x = a, *y = b;
	return x->name.id < y->name.id ? -1 : x->name.id > y->name.id;
}

relmq_code relmq__parked_table_read(relmq__parked_table *t, const relmq__row_name *names, size_t name_count,
    bool unleased, relmq__parked_row rows[RELMQ__TAKE_MAX], size_t *count, size_t *damaged, relmq__error *err)
{
	damage found = { .effect = "left out" };
	*count = 0;
	relmq_code code = read_rows(t, unleased ? WAITING " AND (" TO_CLEAR " OR " NEVER_SOON ")" : WAITING, names,
	    name_count, rows, count, &found, err);
	qsort(rows, *count, sizeof(*rows), by_id);
	*damaged = found.count;
	return code;
}

/* A claim removes replay_at from rows that are due soon, so `watch` leaves them alone, and after a crash they are
 * simply parked. It clears the digest, because a replayed message may be parked again, and then needs a new row. */
relmq_code relmq__parked_table_claim(
    relmq__parked_table *t, const relmq__row_name *names, size_t count, bool *claimed, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	relmq_code code = update_rows(t,
	    " SET p.replay_at = IF(" DUE_LATER ", p.replay_at, NULL), p.digest = NULL" WAITING " AND (" TO_CLEAR ")",
	    names, count, err);
	if (code != RELMQ_OK)
		return code;

	join_rows(&t->sql, "SELECT p.id FROM", names, count);
	relmq__buf_adds(&t->sql, WAITING " AND (" NEVER_SOON ") ORDER BY p.id");
	code = relmq__db_ask(t->db, &t->sql, &res, err);
	relmq__buf_reset(&t->sql);

	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	for (size_t i = 0; i < count; i++) {
		claimed[i] = row != NULL && strtoull(row[0], NULL, 10) == names[i].id;
		row = claimed[i] ? mysql_fetch_row(res) : row;
	}

	mysql_free_result(res);
	return code;
}

relmq_code relmq__parked_table_delete(
    relmq__parked_table *t, const relmq__row_name *names, size_t count, relmq__error *err)
{
	join_rows(&t->sql, "DELETE p FROM", names, count);
	relmq_code code = relmq__db_run(t->db, &t->sql, NULL, err);
	relmq__buf_reset(&t->sql);
	return code;
}

relmq_code relmq__parked_table_replayed(
    relmq__parked_table *t, const relmq__row_name *names, size_t count, relmq__error *err)
{
	return count == 0 ? RELMQ_OK : update_rows(t, " SET p.replayed_at = NOW(6)", names, count, err);
}

relmq_code relmq__parked_table_move(relmq__db *db, const char *from, const char *to, relmq__error *err)
{
	return relmq__db_runf(db, NULL, err,
	    "UPDATE message_parked SET queue = %s:bytes WHERE replayed_at IS NULL AND queue = %s:bytes", to, from);
}
