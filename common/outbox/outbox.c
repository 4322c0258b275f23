/* outbox/outbox.c - the writer behind relmq/outbox.h: one INSERT inside the caller's transaction, on the
 * caller's connection. The writer has no session of its own, and must work with any character set, sql_mode and time
 * zone. So byte strings are bound as bytes, and all text is ASCII. */
#include <relmq/outbox.h>

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "base/buf.h"
#include "base/error.h"
#include "base/uuid.h"
#include "db/guest.h"
#include "outbox/columns.h"
#include "outbox/json.h"
#include "outbox/parent.h"

enum {
	SHORT_MAX = 255,      /* AMQP short string                                           */
	BODY_MAX = 512 << 20, /* RabbitMQ's own upper bound for max_message_size             */
	IDENTIFIER_MAX = 64,  /* MySQL's, for a database and for a table                     */
	COLUMNS = RELMQ__MESSAGE_COLUMN_COUNT,
	/* room in a packet for the short strings and the lengths of all columns but the payload */
	FIELDS_MAX = (COLUMNS - 1) * (SHORT_MAX + 1)
};

static const char subject[] = "outbox";
static const int64_t delay_max_ms = INT64_C(10) * 365 * 86400 * 1000;

struct relmq_outbox {
	MYSQL *db; /* the caller's */
	char *sql;
	MYSQL_STMT *stmt;         /* NULL until first use                      */
	unsigned long connection; /* mysql_thread_id() that `stmt` was made on */
	relmq__buf headers, properties;
};

/* --- open and close ---------------------------------------------------------------- */

/* Letters, digits and '_', then perhaps '.' and once more the same. */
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

static char *insert_statement(const char *table)
{
	relmq__buf sql = { 0 };
	int first = (int) strcspn(table, ".");
	relmq__buf_addf(&sql, "INSERT INTO `%.*s`", first, table);
	if (table[first] == '.')
		relmq__buf_addf(&sql, ".`%s`", table + first + 1);
	relmq__buf_adds(&sql, " (");
	for (size_t i = 0; i < COLUMNS; i++)
		relmq__buf_addf(&sql, "%s, ", relmq__message_columns[i].name);
	relmq__buf_adds(&sql, "next_retry_at, status) VALUES (");
	for (size_t i = 0; i < COLUMNS; i++)
		relmq__buf_adds(&sql, "?, ");
	/* Counted in seconds: NOW() + INTERVAL may fall into an hour that the caller's time zone skips. */
	relmq__buf_adds(&sql, "FROM_UNIXTIME(UNIX_TIMESTAMP(NOW(6)) + ? * 0.000001),");
	/* The column's default says the same, but MySQL computes it wrongly under a BEFORE INSERT trigger. */
	relmq__buf_adds(&sql, " IF(next_retry_at IS NULL, 0, 4))");
	if (!sql.failed)
		return sql.data;
	relmq__buf_free(&sql);
	return NULL;
}

relmq_code relmq_outbox_open(relmq_outbox **out, MYSQL *db, const char *table, relmq_error *err)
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
	relmq_outbox *ob = calloc(1, sizeof(*ob));
	if (ob == NULL)
		return relmq__fail_nomem(err);
	ob->db = db;
	ob->sql = insert_statement(table);
	if (ob->sql == NULL) {
		relmq_outbox_close(ob);
		return relmq__fail_nomem(err);
	}
	*out = ob;
	return RELMQ_OK;
}

static void forget_statement(relmq_outbox *ob)
{
	if (ob->stmt != NULL)
		(void) mysql_stmt_close(ob->stmt);
	ob->stmt = NULL;
}

void relmq_outbox_close(relmq_outbox *ob)
{
	if (ob == NULL)
		return;
	forget_statement(ob);
	relmq__buf_free(&ob->headers);
	relmq__buf_free(&ob->properties);
	free(ob->sql);
	free(ob);
}

/* --- what a message may be --------------------------------------------------------- */

/* A caller compiled with an older header passes a shorter struct, and the rest gets defaults. A longer struct from a
 * newer header is accepted if all unknown members are zero. */
static relmq_code copy_known(relmq_msg *out, const relmq_msg *msg, relmq_error *err)
{
	*out = (relmq_msg) RELMQ_MSG_INIT;
	size_t size = msg->struct_size;
	if (size < offsetof(relmq_msg, content_type) || size % _Alignof(relmq_msg) != 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "message: struct_size: start from RELMQ_MSG_INIT");
	for (size_t i = sizeof(*out); i < size; i++)
		if (((const char *) msg)[i] != 0)
			return relmq__fail(err, RELMQ_EINVAL, 0,
			    "message: a member is set that this version of the library does not know");
	memcpy(out, msg, size < sizeof(*out) ? size : sizeof(*out));
	return RELMQ_OK;
}

static relmq_code check_text(relmq_msg *m, const relmq__outbox_column *c, relmq_error *err)
{
	const char **text = (const char **) (void *) ((char *) m + c->member_at);
	if (*text == NULL)
		*text = c->otherwise;
	if (*text == NULL) /* the message id, which is made later */
		return RELMQ_OK;
	size_t n = strnlen(*text, SHORT_MAX + 1);
	if (n == 0 && c->not_empty)
		return relmq__fail(err, RELMQ_EINVAL, 0, "message: %s must not be empty", c->member);
	if (n > SHORT_MAX)
		return relmq__fail(err, RELMQ_ETOOBIG, 0, "message: %s is longer than %d bytes", c->member, SHORT_MAX);
	return RELMQ_OK;
}

static relmq_code check_message(relmq_msg *m, relmq_error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; i < COLUMNS && code == RELMQ_OK; i++)
		if (relmq__message_columns[i].member != NULL)
			code = check_text(m, &relmq__message_columns[i], err);
	if (code != RELMQ_OK)
		return code;
	if (m->body == NULL && m->body_len > 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "message: body is NULL and body_len is not 0");
	if (m->body_len > BODY_MAX)
		return relmq__fail(err, RELMQ_ETOOBIG, 0, "message: body is longer than %d bytes", BODY_MAX);
	if (m->headers == NULL && m->header_count > 0)
		return relmq__fail(err, RELMQ_EINVAL, 0, "message: headers is NULL and header_count is not 0");
	if (m->delay_ms < 0 || m->delay_ms > delay_max_ms)
		return relmq__fail(err, RELMQ_EINVAL, 0, "message: delay_ms must be 0 to ten years");
	return RELMQ_OK;
}

relmq_code relmq__outbox_read(relmq_msg *out, const relmq_msg *msg, relmq_error *err)
{
	relmq_code code = copy_known(out, msg, err);
	return code == RELMQ_OK ? check_message(out, err) : code;
}

relmq_code relmq__outbox_check(const relmq_msg *msg, relmq_error *err)
{
	relmq_msg m;
	relmq__buf json = { 0 };
	relmq_code code = relmq__outbox_read(&m, msg, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_headers(&json, &m, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_properties(&json, &m, err);
	relmq__buf_free(&json);
	return code;
}

/* --- the INSERT -------------------------------------------------------------------- */

static relmq_code fail_stmt(relmq_outbox *ob, relmq_error *err)
{
	return relmq__guest_fail(
	    subject, mysql_stmt_errno(ob->stmt), mysql_stmt_sqlstate(ob->stmt), mysql_stmt_error(ob->stmt), err);
}

/* A prepared statement belongs to one connection, so a new connection needs a new statement. If the client reconnects
 * by itself during the preparation, the caller's transaction is lost. */
static relmq_code prepare(relmq_outbox *ob, relmq_error *err)
{
	unsigned long connection = mysql_thread_id(ob->db);
	if (ob->stmt != NULL && ob->connection == connection)
		return RELMQ_OK;
	forget_statement(ob);
	ob->stmt = mysql_stmt_init(ob->db);
	if (ob->stmt == NULL)
		return relmq__fail_nomem(err);
	relmq_code code = RELMQ_OK;
	if (mysql_stmt_prepare(ob->stmt, ob->sql, (unsigned long) strlen(ob->sql)) != 0)
		code = fail_stmt(ob, err);
	else if (mysql_thread_id(ob->db) != connection)
		code = relmq__guest_fail(
		    subject, 2013, "08S01", "the connection was replaced, its transaction is lost", err);
	else
		code = relmq__guest_check(ob->db, subject, err);
	ob->connection = connection;
	if (code != RELMQ_OK)
		forget_statement(ob);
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

static bool bind_all(relmq_outbox *ob, const relmq_msg *m, int64_t *delay_us)
{
	relmq__row_columns row = relmq__outbox_values(m, &ob->headers, &ob->properties);
	MYSQL_BIND b[COLUMNS + 1];
	memset(b, 0, sizeof(b));
	for (size_t i = 0; i < COLUMNS; i++)
		bind_value(&b[i], relmq__message_columns[i].kind, relmq__row_column(&row, i));
	b[COLUMNS].buffer_type = m->delay_ms > 0 ? MYSQL_TYPE_LONGLONG : MYSQL_TYPE_NULL;
	b[COLUMNS].buffer = delay_us;
	return mysql_stmt_bind_param(ob->stmt, b) == 0;
}

/* The server or the client has dropped the statement and kept the connection, and with
 * it the transaction: mysql_reset_connection(), mysql_change_user(). */
static bool only_statement_lost(relmq_outbox *ob)
{
	unsigned number = mysql_stmt_errno(ob->stmt);
	if (number == 1243 || number == 2056) /* unknown statement; statement closed */
		return true;
	return number == 2013 && relmq__db_classify(mysql_errno(ob->db)) != RELMQ__DB_RECONNECT;
}

/* The server ends a connection that sends too large a packet. Only a large message causes a query for the limit. */
static relmq_code check_size(const relmq_outbox *ob, const relmq_msg *m, relmq_error *err)
{
	relmq__db db = relmq__guest_session(ob->db);
	size_t size = m->body_len + ob->headers.len + ob->properties.len + FIELDS_MAX;
	return relmq__db_check_size(&db, size, err);
}

/* A time that the column cannot hold would become NULL or zero, and the message would be sent at once. The server has
 * the clock that counts, and newer MariaDB versions go on until 2106. A short delay spares the question. */
static relmq_code check_delay(const relmq_outbox *ob, const relmq_msg *m, relmq_error *err)
{
	enum { SHORT_S = 86400 };
	char sql[200];
	int64_t delay_s = m->delay_ms / 1000 + 1, too_late = 0;
	if (m->delay_ms == 0 || (delay_s <= SHORT_S && time(NULL) < INT32_MAX - 2 * SHORT_S))
		return RELMQ_OK;
	(void) snprintf(sql, sizeof(sql),
	    "SELECT at > %d AND (VERSION() NOT LIKE '%%MariaDB%%' OR FROM_UNIXTIME(at) IS NULL)"
	    " FROM (SELECT UNIX_TIMESTAMP() + %lld AS at) due",
	    INT32_MAX, (long long) delay_s);
	relmq__db db = relmq__guest_session(ob->db);
	relmq_code code = relmq__db_number(&db, sql, 0, &too_late, err);
	if (code != RELMQ_OK || too_late == 0)
		return code;
	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "message: delay_ms ends after the last time that a TIMESTAMP holds (2038-01-19; 2106 from MariaDB 11.5)");
}

static relmq_code insert(relmq_outbox *ob, const relmq_msg *m, relmq_error *err)
{
	int64_t delay_us = m->delay_ms * 1000;
	for (bool again = false;; again = true) {
		relmq_code code = prepare(ob, err);
		if (code != RELMQ_OK)
			return code;
		if (bind_all(ob, m, &delay_us) && mysql_stmt_execute(ob->stmt) == 0)
			return RELMQ_OK;
		bool lost = only_statement_lost(ob);
		code = fail_stmt(ob, err);
		forget_statement(ob); /* cheap, and no state of a failure is carried over */
		if (!lost || again)
			return code;
	}
}

relmq_code relmq_outbox_add(relmq_outbox *ob, const relmq_msg *msg, char id[RELMQ_ID_SIZE], relmq_error *err)
{
	if (ob == NULL || msg == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "outbox: writer or message is NULL");
	relmq_msg m;
	char made[RELMQ__UUID_SIZE], child[RELMQ_ID_SIZE];
	relmq_code code = relmq__outbox_read(&m, msg, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_headers(&ob->headers, &m, err);
	if (code == RELMQ_OK)
		code = relmq__outbox_properties(&ob->properties, &m, err);
	if (code == RELMQ_OK)
		code = relmq__guest_check(ob->db, subject, err);
	if (code == RELMQ_OK)
		code = check_size(ob, &m, err);
	if (code == RELMQ_OK)
		code = check_delay(ob, &m, err);
	if (code != RELMQ_OK)
		return code;
	if (m.message_id == NULL) {
		if (relmq__uuid7(made) != 0)
			return relmq__fail_from(err, RELMQ_EINTERNAL, RELMQ_F_RETRY, RELMQ_FROM_OS, errno,
			    "outbox: no random bytes for a message id");
		/* A caller that asks for the id may store it in a column that is made for a UUID. */
		m.message_id = id != NULL ? made : relmq__outbox_child_id(made, child);
	}
	code = insert(ob, &m, err);
	if (code == RELMQ_OK && id != NULL)
		memcpy(id, m.message_id, strlen(m.message_id) + 1);
	return code;
}
