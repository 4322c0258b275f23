/* outbox/outbox.c - the writer behind relmq/outbox.h: one INSERT inside the caller's transaction, on the
 * caller's connection. The writer has no session of its own, and must work with any character set, sql_mode and time
 * zone. So byte strings are bound as bytes, and all text is ASCII. */
#include <errno.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include <relmq/outbox.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/log.h"
#include "base/minmax.h"
#include "base/uuid.h"
#include "db/client.h"
#include "db/guest.h"
#include "outbox/batch.h"
#include "outbox/columns.h"
#include "outbox/json.h"
#include "outbox/parent.h"
#include "outbox/status.h"

enum {
	SHORT_MAX = 255,     /* AMQP short string                                           */
	IDENTIFIER_MAX = 64, /* MySQL's, for a database and for a table                     */
	COLUMNS = RELMQ__MESSAGE_COLUMN_COUNT,
	/* room in a packet for the short strings and the lengths of all columns but the payload */
	FIELDS_MAX = (COLUMNS - 1) * (SHORT_MAX + 1),
	PARAMETERS = COLUMNS + 2, /* of a row; the last two both hold the delay */
	BATCH_ROWS = 1000,
	BATCH_BYTES = 256 << 10 /* well below any usual max_allowed_packet */
};

static const char subject[] = "outbox";

typedef struct row {
	relmq_msg m; /* if m.message_id is NULL, the id is in `made` */
	char made[RELMQ_ID_SIZE];
	relmq__buf headers, properties;
	int64_t delay_us;
} row;

typedef enum use { USE_NOT_ASKED, USE_SEEN, USE_UNSEEN } use; /* see relmq__guest_sees_use() */

typedef struct prepared {
	MYSQL_STMT *stmt;                      /* NULL until first use                      */
	unsigned long connection;              /* mysql_thread_id() that `stmt` was made on */
	char database[4 * IDENTIFIER_MAX + 1]; /* the connection's current database at that time */
	size_t rows;
	use use; /* of that connection */
} prepared;

struct relmq_outbox {
	MYSQL *db; /* the caller's */
	char table[2 * IDENTIFIER_MAX + 2];
	prepared plain, delayed; /* the INSERT for rows without a delay, and for rows of which some have one */
	row *rows;               /* the first `count` are gathered; the rest keep their buffers for reuse */
	MYSQL_BIND *binds;
	size_t count, capacity, bytes;
};

/* --- open and close ---------------------------------------------------------------- */

/* Is `name` "table" or "database.table", each of 1 to 64 letters, digits and '_'? */
static bool name_ok(const char *name)
{
	static const char plain[] = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789_";
	size_t first = strspn(name, plain);
	if (first == 0 || first > IDENTIFIER_MAX)
		return false;
	if (name[first] == '\0')
		return true;

	size_t second = name[first] == '.' ? strspn(name + first + 1, plain) : 0;
	return second > 0 && second <= IDENTIFIER_MAX && name[first + 1 + second] == '\0';
}

relmq_code relmq__outbox_open(relmq_outbox **out, MYSQL *db, const char *table, relmq__error *err)
{
	if (out == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "outbox: `out` is NULL");
	*out = NULL;

	if (db == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "outbox: `db` is NULL");

	if (table == NULL)
		table = "message_outbox";
	if (!name_ok(table))
		return relmq__fail(err, RELMQ_EINVAL, 0,
		    "outbox: table must be letters, digits and '_', at most %d, with one '.' after a database",
		    IDENTIFIER_MAX);

	relmq_code code = relmq__client_check(db, RELMQ__CLIENT_PREPARED, subject, err);
	if (code != RELMQ_OK)
		return code;

	relmq_outbox *ob = calloc(1, sizeof(*ob));
	if (ob == NULL)
		return relmq__fail_nomem(err);

	ob->db = db;
	(void) snprintf(ob->table, sizeof(ob->table), "%s", table);
	*out = ob;
	return RELMQ_OK;
}

relmq_code relmq_outbox_open(relmq_outbox **out, MYSQL *db, const char *table, relmq_error *err)
{
	relmq__error failure = {};
	return relmq__error_return(relmq__outbox_open(out, db, table, &failure), &failure, err);
}

/* Closing a statement clears the connection's error. It is put back, because the caller, and the next add, know by it
 * that a deadlock has ended the transaction. The client sets stmt->mysql to NULL when the connection is closed. */
static void forget_statement(prepared *p)
{
	if (p->stmt == NULL)
		return;

	MYSQL *mysql = p->stmt->mysql;
	const NET last = mysql != NULL ? mysql->net : (NET){ 0 };
	(void) mysql_stmt_close(p->stmt);
	if (mysql != NULL && last.last_errno != 0)
		relmq__db_put_error_back(mysql, &last);
	p->stmt = NULL;
}

void relmq_outbox_close(relmq_outbox *ob)
{
	if (ob == NULL)
		return;
	forget_statement(&ob->plain);
	forget_statement(&ob->delayed);

	for (size_t i = 0; i < ob->capacity; i++) {
		relmq__buf_free(&ob->rows[i].headers);
		relmq__buf_free(&ob->rows[i].properties);
	}

	free(ob->rows);
	free(ob->binds);
	free(ob);
}

/* --- the INSERT -------------------------------------------------------------------- */

static relmq_code fail_stmt(const prepared *p, relmq__error *err)
{
	return relmq__guest_fail(
	    subject, mysql_stmt_errno(p->stmt), mysql_stmt_sqlstate(p->stmt), mysql_stmt_error(p->stmt), err);
}

/* The server reads any computed time as local time, which is ambiguous in the hour that the caller's time zone repeats.
 * So an INSERT with a delay runs in UTC. The first comment does that on MariaDB, and the second on MySQL. */
#define INSERT_IN_UTC "/*M! SET STATEMENT time_zone = '+00:00' FOR */ INSERT /*+ SET_VAR(time_zone = '+00:00') */"

static void build_insert(relmq__buf *sql, const char *table, size_t rows, bool in_utc)
{
	int first = (int) strcspn(table, ".");
	relmq__sql_addf(sql, "%s INTO %.*s:name", in_utc ? INSERT_IN_UTC : "INSERT", first, table);
	if (table[first] == '.')
		relmq__sql_addf(sql, ".%s:name", table + first + 1);

	relmq__buf_adds(sql, " (");
	for (size_t i = 0; i < COLUMNS; i++)
		relmq__buf_addf(sql, "%s, ", relmq__message_columns[i].name);
	relmq__buf_adds(sql, "next_retry_at, status) VALUES ");

	for (size_t r = 0; r < rows; r++) {
		relmq__buf_adds(sql, r > 0 ? ", (" : "(");
		for (size_t i = 0; i < COLUMNS; i++)
			relmq__buf_adds(sql, "?, ");
		/* Not NOW() + INTERVAL: if a proxy drops the comments, that may name an hour that the zone skips. */
		relmq__buf_adds(sql, "FROM_UNIXTIME(UNIX_TIMESTAMP(NOW(6)) + ? * 0.000001),");
		/* The status is set here, because MySQL computes the column's default wrongly under a BEFORE INSERT
		 * trigger. The delay is bound a second time: to read next_retry_at, the account would need SELECT. */
		relmq__buf_adds(sql, " IF(? IS NULL, " RELMQ__SQL_PENDING ", " RELMQ__SQL_SCHEDULED "))");
	}
}

/* If the client reconnects by itself during the preparation, the caller's transaction is lost. */
static relmq_code prepare_new(const relmq_outbox *ob, prepared *p, bool in_utc, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq_code code = RELMQ_OK;
	build_insert(&sql, ob->table, p->rows, in_utc);
	p->stmt = mysql_stmt_init(ob->db);

	if (p->stmt == NULL || sql.failed)
		code = relmq__fail_nomem(err);
	else if (mysql_stmt_prepare(p->stmt, sql.data, (unsigned long) sql.len) != 0)
		code = fail_stmt(p, err);
	else if (mysql_thread_id(ob->db) != p->connection || !relmq__guest_in_transaction(ob->db))
		code = relmq__guest_fail(
		    subject, CR_SERVER_LOST, "08S01", "the connection was replaced, its transaction is lost", err);

	relmq__buf_free(&sql);
	if (code != RELMQ_OK)
		forget_statement(p);
	return code;
}

/* As far as the client library knows. */
static const char *current_database(const relmq_outbox *ob)
{
	return ob->db->db != NULL ? ob->db->db : "";
}

/* A prepared statement belongs to one connection, and keeps the database that was current when it was made. If a USE
 * may have changed that unseen, each add prepares anew. A writer that adds only once never has to ask. */
static relmq_code prepare(const relmq_outbox *ob, prepared *p, relmq__error *err)
{
	bool names_database = strchr(ob->table, '.') != NULL;
	bool is_same_connection = p->stmt != NULL && p->connection == mysql_thread_id(ob->db);
	bool seems_usable =
	    is_same_connection && p->rows == ob->count && strcmp(p->database, current_database(ob)) == 0;

	if (seems_usable && !names_database && p->use == USE_NOT_ASKED) {
		bool sees;
		relmq_code asked = relmq__guest_sees_use(ob->db, &sees, err);
		if (asked != RELMQ_OK)
			return asked;
		p->use = sees ? USE_SEEN : USE_UNSEEN;
	}
	if (seems_usable && p->use != USE_UNSEEN)
		return RELMQ_OK;

	prepared fresh = { .connection = mysql_thread_id(ob->db),
		.rows = ob->count,
		.use = is_same_connection ? p->use : USE_NOT_ASKED };
	(void) snprintf(fresh.database, sizeof(fresh.database), "%s", current_database(ob));
	forget_statement(p);

	relmq_code code = prepare_new(ob, &fresh, p == &ob->delayed, err);
	*p = fresh;
	return code;
}

static void bind_value(MYSQL_BIND *b, relmq__column_kind kind, const relmq__column *value)
{
	/* MySQL accepts JSON only as text. */
	b->buffer_type = kind == RELMQ__COLUMN_JSON ? MYSQL_TYPE_STRING : MYSQL_TYPE_BLOB;
	if (value->data == NULL)
		b->buffer_type = MYSQL_TYPE_NULL;
	b->buffer = (void *) value->data; /* the client only reads a parameter */
	b->buffer_length = (unsigned long) value->len;
}

static relmq__row_columns values_of(const row *r)
{
	relmq_msg m = r->m;
	m.message_id = m.message_id != NULL ? m.message_id : r->made;
	return relmq__outbox_values(&m, &r->headers, &r->properties);
}

static bool bind_all(relmq_outbox *ob, const prepared *p)
{
	memset(ob->binds, 0, ob->count * PARAMETERS * sizeof(*ob->binds));

	for (size_t r = 0; r < ob->count; r++) {
		relmq__row_columns values = values_of(&ob->rows[r]);
		MYSQL_BIND *b = ob->binds + r * PARAMETERS;
		for (size_t i = 0; i < COLUMNS; i++)
			bind_value(&b[i], relmq__message_columns[i].kind, relmq__row_column(&values, i));

		b[COLUMNS].buffer_type = ob->rows[r].delay_us > 0 ? MYSQL_TYPE_LONGLONG : MYSQL_TYPE_NULL;
		b[COLUMNS].buffer = &ob->rows[r].delay_us;
		b[COLUMNS + 1] = b[COLUMNS];
	}

	return mysql_stmt_bind_param(p->stmt, ob->binds) == 0;
}

/* The server or the client has dropped the statement and kept the connection, and with
 * it the transaction: mysql_reset_connection(), mysql_change_user(). */
static bool only_statement_lost(const relmq_outbox *ob, const prepared *p)
{
	unsigned number = mysql_stmt_errno(p->stmt);
	if (number == ER_UNKNOWN_STMT_HANDLER || number == CR_STMT_CLOSED)
		return true;
	return number == CR_SERVER_LOST && relmq__db_classify(mysql_errno(ob->db)) != RELMQ__DB_RECONNECT;
}

/* Checks the first row against max_allowed_packet, because the server ends a connection that sends a larger packet.
 * Only a large message costs a query for the limit, and gather() puts such a message into an INSERT of its own. */
static relmq_code check_size(const relmq_outbox *ob, relmq__error *err)
{
	relmq__db db = relmq__guest_session(ob->db);
	const row *r = ob->rows;
	return relmq__db_check_size(&db, r->m.body_len + r->headers.len + r->properties.len + FIELDS_MAX, err);
}

/* Refuses a delay that ends beyond the range of a TIMESTAMP: next_retry_at would become NULL or zero, and the message
 * would be sent at once. The server is asked, because its clock counts, and newer MariaDB versions reach 2106. A delay
 * of under a day needs no query. */
static relmq_code check_delay(const relmq_outbox *ob, int64_t longest_us, relmq__error *err)
{
	enum { SHORT_S = 86400 };
	int64_t too_late = 0, delay_s = longest_us / 1'000'000 + 1;
	if (longest_us == 0 || (delay_s <= SHORT_S && time(NULL) < INT32_MAX - 2 * SHORT_S))
		return RELMQ_OK;

	relmq__db db = relmq__guest_session(ob->db);
	relmq_code code = relmq__db_number(&db, 0, &too_late, err,
	    "SELECT at > %d AND (VERSION() NOT LIKE '%%MariaDB%%' OR FROM_UNIXTIME(at) IS NULL)"
	    " FROM (SELECT UNIX_TIMESTAMP() + %lld AS at) due",
	    INT32_MAX, (long long) delay_s);
	if (code != RELMQ_OK || too_late == 0)
		return code;

	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "message: delay_ms ends after the last time that a TIMESTAMP holds (2038-01-19; 2106 from MariaDB 11.5)");
}

static relmq_code insert(relmq_outbox *ob, prepared *p, relmq__error *err)
{
	for (bool again = false;; again = true) {
		relmq_code code = prepare(ob, p, err);
		if (code != RELMQ_OK)
			return code;

		if (bind_all(ob, p)) {
			if (mysql_stmt_execute(p->stmt) == 0)
				return RELMQ_OK;
		}

		bool lost = only_statement_lost(ob, p);
		code = fail_stmt(p, err);
		forget_statement(p); /* preparing again is cheap, and leaves no state of the failure */
		if (!lost || again)
			return code;
	}
}

relmq_code relmq__outbox_flush(relmq_outbox *ob, relmq__error *err)
{
	if (ob->count == 0)
		return RELMQ_OK;

	int64_t longest_us = 0;
	for (size_t r = 0; r < ob->count; r++)
		longest_us = relmq__max(ob->rows[r].delay_us, longest_us);

	relmq_code code = relmq__guest_check(ob->db, subject, err);
	if (code == RELMQ_OK)
		code = check_size(ob, err);
	if (code == RELMQ_OK)
		code = check_delay(ob, longest_us, err);
	if (code == RELMQ_OK)
		code = insert(ob, longest_us > 0 ? &ob->delayed : &ob->plain, err);

	ob->count = ob->bytes = 0;
	return code;
}

/* --- gathering --------------------------------------------------------------------- */

static bool make_room(relmq_outbox *ob)
{
	size_t capacity = 2 * ob->capacity + 1;
	if (ob->count < ob->capacity)
		return true;

	MYSQL_BIND *binds = realloc(ob->binds, capacity * PARAMETERS * sizeof(*binds));
	if (binds == NULL)
		return false;
	ob->binds = binds;

	row *rows = realloc(ob->rows, capacity * sizeof(*rows));
	if (rows == NULL)
		return false;
	memset(rows + ob->capacity, 0, (capacity - ob->capacity) * sizeof(*rows));
	ob->rows = rows;
	ob->capacity = capacity;
	return true;
}

static relmq_code fill(row *r, const relmq_msg *msg, bool needs_uuid, relmq__error *err)
{
	char uuid[RELMQ__UUID_SIZE], child[RELMQ_ID_SIZE];
	relmq_code code = relmq__outbox_read(&r->m, msg, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_headers(&r->headers, &r->m, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_properties(&r->properties, &r->m, err);
	if (code != RELMQ_OK)
		return code;

	r->delay_us = r->m.delay_ms * 1000;
	if (r->m.message_id != NULL)
		return RELMQ_OK;

	if (relmq__uuid7(uuid) != 0)
		return relmq__fail_from(err, RELMQ_EINTERNAL, RELMQ_F_RETRY, RELMQ_FROM_OS, errno,
		    "outbox: no random bytes for a message id");
	const char *id = needs_uuid ? uuid : relmq__outbox_child_id(uuid, child);
	memcpy(r->made, id, strlen(id) + 1);
	return RELMQ_OK;
}

static size_t size_of(const row *r)
{
	enum { FRAMING = 16 }; /* the type and the length of a parameter */
	relmq__row_columns values = values_of(r);
	size_t size = 0;
	for (size_t i = 0; i < COLUMNS; i++)
		size += relmq__row_column(&values, i)->len + FRAMING;
	return size;
}

/* Adds a row to the batch. If the row does not fit, the earlier rows are flushed, and the new row moves to index 0. */
static relmq_code gather(relmq_outbox *ob, const relmq_msg *msg, bool needs_uuid, relmq__error *err)
{
	size_t at = ob->count;
	relmq_code code = make_room(ob) ? fill(&ob->rows[at], msg, needs_uuid, err) : relmq__fail_nomem(err);
	size_t size = code == RELMQ_OK ? size_of(&ob->rows[at]) : 0;

	if (code == RELMQ_OK && at > 0 && (at == BATCH_ROWS || ob->bytes + size > BATCH_BYTES)) {
		code = relmq__outbox_flush(ob, err);
		row first = ob->rows[0];
		ob->rows[0] = ob->rows[at];
		ob->rows[at] = first;
	}

	ob->count = code == RELMQ_OK ? ob->count + 1 : 0;
	ob->bytes = code == RELMQ_OK ? ob->bytes + size : 0;
	return code;
}

relmq_code relmq__outbox_gather(relmq_outbox *ob, const relmq_msg *msg, relmq__error *err)
{
	return gather(ob, msg, false, err);
}

relmq_code relmq__outbox_add(relmq_outbox *ob, const relmq_msg *msg, char id[RELMQ_ID_SIZE], relmq__error *err)
{
	if (ob == NULL || msg == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "outbox: writer or message is NULL");

	/* A caller that asks for the id gets a UUID, never a longer derived id: its column may be made for a UUID. */
	relmq_code code = gather(ob, msg, id != NULL, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_flush(ob, err);

	if (code == RELMQ_OK && id != NULL) {
		relmq__column written = values_of(ob->rows).msg_id;
		memmove(id, written.data, written.len + 1);
	}
	return code;
}

relmq_code relmq_outbox_add(relmq_outbox *ob, const relmq_msg *msg, char id[RELMQ_ID_SIZE], relmq_error *err)
{
	relmq__error failure = {};
	return relmq__error_return(relmq__outbox_add(ob, msg, id, &failure), &failure, err);
}
