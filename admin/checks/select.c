/* admin/checks/select.c - prepares the SELECT to learn its columns, then streams its rows into a sink. */
#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "admin/checks/parts.h"
#include "base/buf.h"
#include "base/error.h"
#include "base/log.h"
#include "db/times.h"
#include "settings/settings.h"
#include "sql/checks.h"

enum {
	LOCK_WAIT_S = 60,
	MARGIN_MS = 2000, /* added to the server's time-outs, so the check's own, clearer error comes first */
};

/* --- the clock in the text ------------------------------------------------------------------- */

/* The SQL functions that return the current time. They are replaced in the text of a SELECT if the server does not let
 * a session set its time (secure_timestamp). */

typedef struct function {
	const char *name, *type; /* `type` of the result; NULL: a number of seconds */
	bool is_utc;
	bool is_reserved; /* the name alone calls the function */
} function;

/* SYSDATE() is left out, because SET timestamp does not fix its value either. */
static const function functions[] = {
	{ "NOW", .type = "DATETIME" },
	{ "CURRENT_TIMESTAMP", "DATETIME", .is_reserved = true },
	{ "LOCALTIME", "DATETIME", .is_reserved = true },
	{ "LOCALTIMESTAMP", "DATETIME", .is_reserved = true },
	{ "CURDATE", .type = "DATE" },
	{ "CURRENT_DATE", "DATE", .is_reserved = true },
	{ "CURTIME", .type = "TIME" },
	{ "CURRENT_TIME", "TIME", .is_reserved = true },
	{ "UTC_TIMESTAMP", "DATETIME", .is_utc = true, .is_reserved = true },
	{ "UTC_DATE", "DATE", .is_utc = true, .is_reserved = true },
	{ "UTC_TIME", "TIME", .is_utc = true, .is_reserved = true },
	{ "UNIX_TIMESTAMP", .type = NULL },
};

static const function *function_of(relmq__sql_token t)
{
	for (size_t i = 0; i < sizeof(functions) / sizeof(functions[0]); i++)
		if (relmq__sql_is_word(t, functions[i].name))
			return &functions[i];
	return NULL;
}

static relmq__sql_token after(relmq__sql_token t, const char *end)
{
	do
		t = relmq__sql_next(t.at + t.len, end);
	while (t.kind == RELMQ__SQL_BLANK);
	return t;
}

/* Returns the last token of the call that `name` begins, or a token of the kind END if this is no call for the current
 * time, such as UNIX_TIMESTAMP(x). */
static relmq__sql_token read_call(const function *f, relmq__sql_token name, const char *end, char *digits)
{
	const relmq__sql_token none = { RELMQ__SQL_END, end, 0 };
	relmq__sql_token t = after(name, end);
	if (!relmq__sql_is(t, '('))
		return f->is_reserved ? name : none;

	t = after(t, end);
	if (f->type != NULL && t.len == 1 && *t.at >= '0' && *t.at <= '6') {
		*digits = *t.at;
		t = after(t, end);
	}

	return relmq__sql_is(t, ')') ? t : none;
}

static void add_value(relmq__buf *out, const function *f, char digits, int64_t at_s)
{
	if (f->type == NULL) {
		relmq__buf_addf(out, "(%" PRId64 ")", at_s);
		return;
	}

	if (f->is_utc)
		relmq__buf_addf(out, "CAST(" RELMQ__EPOCH " + INTERVAL %" PRId64 " SECOND", at_s);
	else
		relmq__buf_addf(out, "CAST(FROM_UNIXTIME(%" PRId64 ")", at_s);

	relmq__buf_addf(out, " AS %s", f->type);
	if (digits != '0')
		relmq__buf_addf(out, "(%c)", digits);
	relmq__buf_adds(out, ")");
}

/* Appends `sql`, in which NOW(), CURDATE() and similar functions are replaced by their values at `at_s` since 1970,
 * with the same type and in the session's zone. */
static void freeze_clock_calls(relmq__buf *out, const char *sql, int64_t at_s)
{
	const char *end = sql + strlen(sql);
	bool qualified = false; /* after a dot, every word is a name */
	for (relmq__sql_token t = relmq__sql_next(sql, end); t.kind != RELMQ__SQL_END;) {
		char digits = '0';
		const function *f = qualified ? NULL : function_of(t);
		relmq__sql_token last = f != NULL ? read_call(f, t, end, &digits) : t;
		if (f != NULL && last.kind != RELMQ__SQL_END) {
			add_value(out, f, digits, at_s);
			t = last;
		} else {
			relmq__buf_add(out, t.at, t.len);
		}

		qualified = relmq__sql_is(t, '.');
		t = relmq__sql_next(t.at + t.len, end);
	}
}

/* --- the warnings that tell of a cut list or value ------------------------------------------- */

enum { WARNINGS_MAX = 65535 }; /* of max_error_count, and of the count that the protocol carries */

/* Makes the server keep as many warnings as it can. MySQL lets only an administrator raise max_error_count from 1,024,
 * so that refusal is ignored. */
static relmq_code keep_warnings(relmq__db *db, relmq__error *err)
{
	relmq_code rc = relmq__db_runf(db, NULL, err, "SET sql_notes = 0");
	if (rc == RELMQ_OK)
		rc = relmq__db_runf(db, NULL, err, "SET max_error_count = %d", WARNINGS_MAX);
	return rc == RELMQ_EDB && err->native == ER_SPECIFIC_ACCESS_DENIED_ERROR ? RELMQ_OK : rc;
}

static bool tells_of_cut(long number)
{
	static const long cuts[] = {
		ER_TOO_BIG_FOR_UNCOMPRESS,         /* UNCOMPRESS() gave NULL for a large value */
		ER_CUT_VALUE_GROUP_CONCAT,         /* GROUP_CONCAT(), JSON_ARRAYAGG() */
		ER_WARN_DATA_OUT_OF_RANGE,         /* a number was clipped to the range of its type */
		WARN_DATA_TRUNCATED,               /* a column of JSON_TABLE() was too narrow */
		ER_WARN_ALLOWED_PACKET_OVERFLOWED, /* a function gave NULL for a value above max_allowed_packet */
		ER_QUERY_INTERRUPTED,
		RELMQ__ER_MARIADB_RESULT_INCOMPLETE, /* max_recursive_iterations, LIMIT ROWS EXAMINED */
	};

	for (size_t i = 0; i < sizeof(cuts) / sizeof(cuts[0]); i++)
		if (cuts[i] == number)
			return true;
	return false;
}

static relmq_code read_warnings(MYSQL_RES *res, unsigned raised, relmq__error *err)
{
	const char *first = "none was kept", *first_number = "";
	unsigned kept = 0;

	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL; kept++) {
		if (tells_of_cut(strtol(row[1], NULL, 10)))
			return relmq__fail(err, RELMQ_EDB, 0, "the server cut the result: %s", row[2]);
		if (kept == 0) {
			first_number = row[1];
			first = row[2];
		}
	}

	if (kept < raised || raised == WARNINGS_MAX)
		return relmq__fail(err, RELMQ_EDB, 0,
		    "the server may have cut the result, because it keeps only %u warnings; remove their cause (%s)%s",
		    kept, first, kept < WARNINGS_MAX ? ", or raise its max_error_count" : "");

	LOG_WARN("reconcile",
	    "the server warns about a SELECT, with the code %s: run it by hand, and then SHOW WARNINGS", first_number);
	return RELMQ_OK;
}

/* After the last row. Fails when a warning tells of a cut, or when the server has not kept every warning. */
static relmq_code check_warnings(relmq__db *db, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	unsigned raised = mysql_warning_count(db->mysql);
	if (raised == 0)
		return RELMQ_OK;

	relmq_code rc = relmq__db_askf(db, &res, err, "SHOW WARNINGS");
	if (rc == RELMQ_OK)
		rc = read_warnings(res, raised, err);
	mysql_free_result(res);
	return rc;
}

/* --- the session ----------------------------------------------------------------------------- */

static relmq_code copy_socket(relmq__sql_side *q, relmq__error *err)
{
#if defined(MARIADB_BASE_VERSION) || defined(LIBMARIADB)
	int fd = mysql_get_socket(q->db.mysql);
#else
	int fd = q->db.mysql->net.fd;
#endif
	q->socket = fcntl(fd, F_DUPFD_CLOEXEC, 0);
	return q->socket >= 0 ? RELMQ_OK : relmq__fail(err, RELMQ_ENOMEM, 0, "cannot connect: %s", strerror(errno));
}

relmq_code relmq__sql_side_set_zone(relmq__sql_side *q, const char *zone, relmq__error *err)
{
	return relmq__db_runf(&q->db, NULL, err, "SET time_zone = %s:text", zone);
}

/* Fixes NOW() at `at_s`. SET timestamp also reaches views and stored functions, so the SELECT's text is changed only if
 * secure_timestamp forbids that statement. */
static relmq_code stop_clock(relmq__sql_side *q, int64_t at_s, relmq__error *err)
{
	relmq_code rc = relmq__db_runf(&q->db, NULL, err, "SET timestamp = %" PRId64, at_s);
	if (rc != RELMQ_EDB ||
	    (err->native != ER_SPECIFIC_ACCESS_DENIED_ERROR && err->native != ER_OPTION_PREVENTS_STATEMENT))
		return rc;

	freeze_clock_calls(&q->stopped, q->sql, at_s);
	if (q->stopped.failed)
		return relmq__fail_nomem(err);
	q->sql = q->stopped.data;
	return RELMQ_OK;
}

/* The server gets the time limit too, so that the SELECT of a killed run ends. The server's own sql_select_limit and
 * group_concat_max_len would cut the list or its values without an error. */
static relmq_code set_session(relmq__sql_side *q, const relmq__check_result *run, relmq__error *err)
{
	int64_t limit_ms = q->settings.read_timeout_ms;

	relmq_code rc = relmq__db_runf(&q->db, NULL, err,
	    "SET %s = %" PRId64 ", sql_select_limit = %" PRIu64 ", group_concat_max_len = %d",
	    q->db.is_mariadb ? "max_statement_time" : "max_execution_time",
	    q->db.is_mariadb ? limit_ms / 1000 : limit_ms, UINT64_MAX, 16 << 20);
	if (rc == RELMQ_OK)
		rc = stop_clock(q, run->started_us / 1'000'000, err);
	if (rc == RELMQ_OK)
		rc = keep_warnings(&q->db, err);
	if (rc == RELMQ_OK)
		rc = relmq__db_runf(&q->db, NULL, err, "SET SESSION TRANSACTION READ ONLY");
	if (rc == RELMQ_OK)
		rc = relmq__sql_side_set_zone(q, run->check->time_zone, err);

	q->lacks_zone = rc == RELMQ_EDB && err->native == ER_UNKNOWN_TIME_ZONE;
	return q->lacks_zone ? RELMQ_OK : rc;
}

static bool builds_json(const char *sql)
{
	const char *end = sql + strlen(sql);
	relmq__sql_token t = relmq__sql_next(sql, end);
	while (
	    t.kind != RELMQ__SQL_END && !relmq__sql_is_word(t, "JSON_ARRAY") && !relmq__sql_is_word(t, "JSON_OBJECT"))
		t = relmq__sql_next(t.at + t.len, end);
	return t.kind != RELMQ__SQL_END;
}

/* MariaDB sends JSON as text. Its mark on a JSON column reaches only libmariadb, and is lost in a UNION, so the
 * SELECT's text is searched too. */
static bool may_be_json(const relmq__sql_side *q, const MYSQL_FIELD *field)
{
#ifdef LIBMARIADB
	MARIADB_CONST_STRING format = { 0 };
	if (mariadb_field_attr(&format, field, MARIADB_FIELD_ATTR_FORMAT_NAME) == 0 &&
	    format.length == strlen("json") && memcmp(format.str, "json", format.length) == 0)
		return true;
#endif
	return field->type == MYSQL_TYPE_JSON || builds_json(q->sql);
}

static relmq_code take_columns(relmq__sql_side *q, MYSQL_RES *res, relmq__error *err)
{
	unsigned count = res != NULL ? mysql_num_fields(res) : 0;
	if (count == 0 || count > RELMQ__CHECK_COLUMNS)
		return relmq__fail(err, RELMQ_ECONFIG, 0,
		    "the SELECT has %u columns, but may have key, value and message id; join values with JSON_ARRAY()",
		    count);

	q->columns = count;
	for (unsigned i = 0; i < count; i++) {
		q->types[i] = mysql_fetch_field_direct(res, i)->type;
		q->has_json[i] = may_be_json(q, mysql_fetch_field_direct(res, i));
		if (q->types[i] == MYSQL_TYPE_FLOAT)
			return relmq__fail(err, RELMQ_ECONFIG, 0,
			    "column %u is a FLOAT, of which the server sends six digits; CAST it to a DECIMAL", i + 1);
		if (q->types[i] == MYSQL_TYPE_BIT) /* arrives as bytes or as digits, depending on the query plan */
			return relmq__fail(
			    err, RELMQ_ECONFIG, 0, "column %u is of type BIT; add + 0 to get a number", i + 1);
	}
	return RELMQ_OK;
}

static relmq_code describe_columns(relmq__sql_side *q, relmq__error *err)
{
	relmq_code rc;
	MYSQL_STMT *statement = mysql_stmt_init(q->db.mysql);
	if (statement == NULL)
		return relmq__fail_nomem(err);

	if (mysql_stmt_prepare(statement, q->sql, strlen(q->sql)) == 0) {
		MYSQL_RES *res = mysql_stmt_result_metadata(statement);
		rc = take_columns(q, res, err);
		mysql_free_result(res);
	} else {
		rc = relmq__db_fail(&q->db, "SELECT", err);
	}

	(void) mysql_stmt_close(statement);
	return rc;
}

relmq_code relmq__sql_side_open(relmq__sql_side *q, const relmq__settings *s, const relmq__check_side *side,
    const relmq__check_result *run, relmq__error *err)
{
	const relmq__check_server *other = relmq__settings_server(s, side->server);
	relmq_code rc = relmq__select_check(side->sql, err);

	*q = (relmq__sql_side){ .sql = side->sql, .settings = other != NULL ? other->mysql : s->mysql, .socket = -1 };
	q->settings.read_timeout_ms = run->check->timeout_ms + MARGIN_MS; /* the first row may be long in coming */

	if (rc == RELMQ_OK && other != NULL) {
		rc = relmq__settings_server_password(other, &q->password, err);
		q->settings.password = q->password;
	}

	if (rc == RELMQ_OK)
		rc = relmq__db_open_any(&q->db, &q->settings, LOCK_WAIT_S, false, err);
	if (rc == RELMQ_OK)
		rc = copy_socket(q, err);
	if (rc == RELMQ_OK)
		rc = set_session(q, run, err);
	return rc == RELMQ_OK ? describe_columns(q, err) : rc;
}

void relmq__sql_side_close(relmq__sql_side *q)
{
	relmq__db_close(&q->db);

	if (q->sql != NULL && q->socket >= 0)
		(void) close(q->socket);

	if (q->password != NULL)
		explicit_bzero(q->password, strlen(q->password));
	free(q->password);
	relmq__buf_free(&q->stopped);
	*q = (relmq__sql_side){ 0 };
}

static bool is_numeric(enum enum_field_types type)
{
	return IS_NUM(type) && type != MYSQL_TYPE_NULL && type != MYSQL_TYPE_TIMESTAMP;
}

void relmq__sql_side_form(const relmq__sql_side *q, unsigned column, bool by_offset, relmq__normal_form *form)
{
	if (column >= q->columns)
		return;

	enum enum_field_types type = q->types[column];
	form->numbers |= is_numeric(type);
	form->times |= type == MYSQL_TYPE_TIMESTAMP || type == MYSQL_TYPE_DATETIME;
	form->dates |= type == MYSQL_TYPE_DATE;
	form->clocks |= type == MYSQL_TYPE_TIME;
	form->json |= q->has_json[column];
	form->has_offset |= type == MYSQL_TYPE_TIMESTAMP && by_offset;
}

void relmq__sql_side_cancel(const relmq__sql_side *q)
{
	if (q->sql != NULL)
		(void) shutdown(q->socket, SHUT_RDWR);
}

static relmq_code take_rows(relmq__sql_side *q, MYSQL_RES *res, relmq__sink *sink, relmq__error *err)
{
	relmq__check_value items[RELMQ__CHECK_COLUMNS] = { 0 };

	relmq_code rc = take_columns(q, res, err);
	sink->columns = q->columns;

	for (MYSQL_ROW row; rc == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL;) {
		const unsigned long *lengths = mysql_fetch_lengths(res);
		for (unsigned i = 0; i < q->columns; i++)
			items[i] =
			    (relmq__check_value){ row[i], lengths[i], row[i] != NULL && is_numeric(q->types[i]) };
		rc = relmq__sink_add(sink, items, err);
	}

	if (rc == RELMQ_OK)
		return relmq__db_end(&q->db, res, err);

	relmq__sql_side_cancel(q); /* freeing would otherwise read all remaining rows */
	mysql_free_result(res);
	return rc;
}

relmq_code relmq__sql_side_read(relmq__sql_side *q, relmq__sink *sink, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	(void) mysql_thread_init();

	relmq__buf sql = { 0 };
	relmq__buf_adds(&sql, q->sql);
	relmq_code rc = relmq__db_stream(&q->db, &sql, &res, err);
	relmq__buf_free(&sql);

	if (rc == RELMQ_OK)
		rc = take_rows(q, res, sink, err);
	if (rc == RELMQ_OK)
		rc = check_warnings(&q->db, err);

	mysql_thread_end();
	return rc;
}
