/* db/multi_query.c - joins statements into texts that the server accepts, and assigns each result to its statement. */
#include "db/multi_query.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/array.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "base/minmax.h"
#include "db/send_ahead.h"
#include "db/tls.h"

enum {
	TEXT_BYTES = 1 << 20,   /* of SQL in one round trip; more is no faster */
	TEXT_STATEMENTS = 2000, /* in one round trip; the server frees their memory only after the last */
	HEAD_ROOM = 64,
	PACE_RESULTS = 8,
	SLEEP_MIN_US = 300,
	SLEEP_MAX_US = 2000,
	WORTH_SWITCHING = 4 /* statements; switching on and off takes two round trips */
};

static const char separator[] = "\n;"; /* the newline ends a "--" comment that a statement may end with */

/* --- building --------------------------------------------------------------------------------- */

static size_t add(relmq__multi_query *multi, const char *sql, size_t len, relmq__multi_query_kind kind)
{
	if (!relmq__array_make_room(&multi->results, multi->count, &multi->capacity, sizeof(*multi->results))) {
		multi->sql.failed = true;
		return multi->count;
	}

	multi->results[multi->count] =
	    (relmq__multi_query_result){ .kind = kind, .from = multi->sql.len, .to = multi->sql.len + len };
	relmq__buf_add(&multi->sql, sql, len);
	relmq__buf_add(&multi->sql, separator, sizeof(separator) - 1);
	return multi->count++;
}

size_t relmq__multi_query_add(relmq__multi_query *multi, const relmq__buf *sql, relmq__multi_query_kind kind)
{
	multi->sql.failed = multi->sql.failed || sql->failed;
	return add(multi, sql->data, sql->len, kind);
}

size_t relmq__multi_query_say(relmq__multi_query *multi, const char *sql)
{
	return add(multi, sql, strlen(sql), RELMQ__MULTI_PLAIN);
}

size_t relmq__multi_query_ask(relmq__multi_query *multi, const char *sql)
{
	return add(multi, sql, strlen(sql), RELMQ__MULTI_ROWS);
}

void relmq__multi_query_send_ahead(relmq__multi_query *multi)
{
	if (!multi->sql.failed)
		multi->results[multi->count - 1].goes_ahead = true;
}

void relmq__multi_query_add_begin(relmq__multi_query *multi)
{
	static const char sql[] = "START TRANSACTION";
	(void) add(multi, sql, sizeof(sql) - 1, RELMQ__MULTI_BEGIN);
}

void relmq__multi_query_begin(relmq__multi_query *multi)
{
	relmq__multi_query_reset(multi);
	relmq__multi_query_add_begin(multi);
}

void relmq__multi_query_commit(relmq__multi_query *multi)
{
	(void) relmq__multi_query_say(multi, "COMMIT");
	multi->commits = true;
}

void relmq__multi_query_reset(relmq__multi_query *multi)
{
	for (size_t i = 0; multi->results != NULL && i < multi->count; i++)
		if (multi->results[i].rows != NULL)
			mysql_free_result(multi->results[i].rows);
	relmq__buf_trim(&multi->sql, 2 * TEXT_BYTES);
	multi->count = multi->done = 0;
	multi->commits = false;
}

void relmq__multi_query_free(relmq__multi_query *multi)
{
	relmq__multi_query_reset(multi);
	relmq__buf_free(&multi->sql);
	free(multi->results);
	*multi = (relmq__multi_query){ 0 };
}

/* --- one round trip --------------------------------------------------------------------------- */

/* Sets db->state.changed if the server reports that the last statement has changed the session. */
static void note_change(relmq__db *db, relmq__multi_query_result *r, const char *sql)
{
	const char *name;
	size_t len;
	if (r->kind == RELMQ__MULTI_VARIABLES || strncmp(sql, "SET ", 4) == 0)
		db->state.count = 0;

	if ((db->mysql->server_status & SERVER_SESSION_STATE_CHANGED) == 0)
		return;

	r->reports_variables =
	    mysql_session_track_get_first(db->mysql, SESSION_TRACK_SYSTEM_VARIABLES, &name, &len) == 0;
	r->reports_change = mysql_session_track_get_first(db->mysql, SESSION_TRACK_STATE_CHANGE, &name, &len) == 0;
	db->state.changed |= r->kind == RELMQ__MULTI_VARIABLES ? r->reports_variables : r->kind != RELMQ__MULTI_BEGIN;
}

/* Reads the result that has arrived. False: the connection has an error. */
static bool read_result(MYSQL *mysql, relmq__multi_query_result *r, bool *has_rows)
{
	MYSQL_RES *rows;
	if (!relmq__db_store(mysql, &rows))
		return false;

	*has_rows = rows != NULL;
	r->affected = rows == NULL ? (uint64_t) mysql_affected_rows(mysql) : 0;
	r->warnings = mysql_warning_count(mysql);

	if (r->kind == RELMQ__MULTI_ROWS && r->rows == NULL)
		r->rows = rows;
	else if (rows != NULL)
		mysql_free_result(rows);
	return true;
}

static relmq_code fail_next(relmq__db *db, const relmq__multi_query *multi, relmq__error *err)
{
	const relmq__multi_query_result *r = &multi->results[multi->done];
	return relmq__db_fail_statement(db, multi->sql.data + r->from, r->to - r->from, err);
}

/* The server sends each result by itself, and waking the client for each result costs both sides a good part of a quick
 * statement. So the client sleeps for half the time that the results `left` will take at the present pace. */
static void let_results_gather(size_t left, int64_t *since_us)
{
	int64_t sleep_us = (relmq__now_us() - *since_us) * (int64_t) left / PACE_RESULTS / 2;
	if (sleep_us >= SLEEP_MIN_US)
		(void) nanosleep(&(struct timespec){ 0, relmq__min(sleep_us, SLEEP_MAX_US) * 1000 }, NULL);
	*since_us = relmq__now_us();
}

/* Sends the statements from multi->done to `last` in one round trip. All surplus results count as those of `last`. */
static relmq_code run_text(relmq__db *db, relmq__multi_query *multi, size_t last, relmq__error *err)
{
	size_t from = multi->results[multi->done].from;
	relmq_code code = relmq__db_send(db, multi->sql.data + from, multi->results[last].to - from, err);

	int64_t since_us = relmq__now_us();
	for (int more = 0, results = 1; code == RELMQ_OK && more == 0; results++) {
		relmq__multi_query_result *r = &multi->results[multi->done];
		bool has_rows;
		if (!read_result(db->mysql, r, &has_rows))
			return fail_next(db, multi, err);
		note_change(db, r, multi->sql.data + r->from);

		multi->done += multi->done < last && !(has_rows && r->kind == RELMQ__MULTI_CALL);
		bool is_short = multi->results + last != r && !mysql_more_results(db->mysql);
		if (results % PACE_RESULTS == 0)
			let_results_gather(last - multi->done, &since_us);

		relmq__db_announce_wait(db);
		more = relmq__db_next_result(db->mysql);
		if (more > 0)
			return fail_next(db, multi, err);
		if (is_short) { /* too few results: under another sql_mode, a quote may end elsewhere */
			db->class = RELMQ__DB_PERMANENT;
			code = relmq__fail(err, RELMQ_EDB, 0, "the server took several statements for one");
		}
	}

	relmq__db_end_wait(db);
	multi->done += code == RELMQ_OK;
	return code;
}

/* --- one round trip of several requests ------------------------------------------------------- */

static bool is_lost(const relmq__db *db)
{
	return relmq__db_classify(mysql_errno(db->mysql)) == RELMQ__DB_RECONNECT;
}

static bool send_requests(relmq__db *db, const relmq__multi_query *multi, size_t last)
{
	bool is_sent = true;

	relmq__send_ahead_begin(db);
	for (const relmq__multi_query_result *r = multi->results + multi->done; is_sent && r <= multi->results + last;
	     r++)
		is_sent = relmq__send_ahead_add(db, multi->sql.data + r->from, r->to - r->from);
	relmq__send_ahead_flush(db);

	return is_sent;
}

/* Reads the results up to `last`, or up to the first failure. */
static bool read_answers(relmq__db *db, relmq__multi_query *multi, size_t last)
{
	for (; multi->done <= last; multi->done++) {
		relmq__multi_query_result *r = &multi->results[multi->done];
		bool has_rows;
		if (!relmq__send_ahead_await(db))
			return false;
		if (!read_result(db->mysql, r, &has_rows))
			return false;
		note_change(db, r, multi->sql.data + r->from);
	}
	return true;
}

/* Reads the answers behind a failed statement, which would be taken for those of the next statements. The connection
 * keeps the failed statement's error, unless it is lost meanwhile. */
static void drop_answers(relmq__db *db, size_t count)
{
	const NET failure = db->mysql->net;

	for (; count > 0 && !is_lost(db); count--)
		if (relmq__send_ahead_await(db))
			mysql_free_result(mysql_store_result(db->mysql));

	if (!is_lost(db))
		relmq__db_put_error_back(db->mysql, &failure);
}

/* Sends each of the statements from multi->done to `last` as a request of its own, before it reads an answer. */
static relmq_code run_requests(relmq__db *db, relmq__multi_query *multi, size_t last, relmq__error *err)
{
	const relmq__multi_query_result *first = &multi->results[multi->done];
	relmq_code code = relmq__db_prepare_to_send(db, multi->sql.data + first->from, first->to - first->from, err);
	if (code == RELMQ_OK)
		code = relmq__send_ahead_test(db, err);
	if (code != RELMQ_OK)
		return code;

	bool is_sent = send_requests(db, multi, last);
	bool has_run = is_sent && read_answers(db, multi, last);
	if (is_sent && !has_run) {
		multi->ran_past_failure = multi->done < last;
		drop_answers(db, last - multi->done);
	}

	relmq__send_ahead_end(is_lost(db));
	relmq__db_end_wait(db);
	return has_run ? RELMQ_OK : fail_next(db, multi, err);
}

/* --- multi-statements ------------------------------------------------------------------------- */

static relmq_code set_option(relmq__db *db, enum enum_mysql_set_option option, relmq__error *err)
{
	relmq__db_announce_wait(db);
	db->state.count = 0; /* the server counts mysql_set_server_option() like a SET */
	bool failed = true;
	if (db->mysql != NULL)
		failed = mysql_set_server_option(db->mysql, option) != 0;
	relmq__db_end_wait(db);

	return failed ? relmq__db_fail(db, "switch multi-statements", err) : RELMQ_OK;
}

/* Sends two statements as a test: a proxy may accept the multi-statement option and still not pass both on. The second
 * statement reads max_allowed_packet. */
static relmq_code try_two(relmq__db *db, relmq__error *err)
{
	relmq__multi_query multi = { 0 };
	(void) relmq__multi_query_say(&multi, "DO 0");
	size_t last = relmq__multi_query_ask(&multi, "SELECT @@max_allowed_packet");

	bool is_built = !multi.sql.failed && multi.results != NULL;
	relmq_code code = is_built ? run_text(db, &multi, last, err) : relmq__fail_nomem(err);

	MYSQL_RES *rows = is_built && code == RELMQ_OK ? multi.results[last].rows : NULL;
	MYSQL_ROW row = rows != NULL ? mysql_fetch_row(rows) : NULL;
	if (row != NULL && row[0] != NULL)
		db->together.max_packet = strtoull(row[0], NULL, 10);

	relmq__multi_query_free(&multi);
	return code;
}

static relmq_code switch_on(relmq__db *db, relmq__error *err)
{
	relmq__error why = {};
	relmq__hosts hosts = db->hosts;

	relmq_code code = set_option(db, MYSQL_OPTION_MULTI_STATEMENTS_ON, &why);
	db->together.on = code == RELMQ_OK;
	if (code == RELMQ_OK && db->together.max_packet == 0)
		code = try_two(db, &why);

	/* A permanent error or "unknown command" means that multi-statements are refused, as some proxies do. Galera
	 * says "unknown command" in an outage, and the next statement then fails too. */
	if (code != RELMQ_OK &&
	    (code != RELMQ_EDB || (db->class != RELMQ__DB_PERMANENT && why.native != ER_UNKNOWN_COM_ERROR))) {
		if (err != NULL)
			*err = why;
		return code;
	}

	db->hosts = hosts;
	db->together.refused = code != RELMQ_OK || db->together.max_packet == 0;
	relmq__db_note_feature(db->together.refused, "takes no multi-statements, so each statement costs a round trip");
	if (db->together.refused)
		LOG_INFO("database", "%s takes no multi-statements, so each statement costs a round trip: %s",
		    db->hosts.text, why.text);
	return RELMQ_OK;
}

relmq_code relmq__multi_query_lend(relmq__db *db, relmq__error *err)
{
	relmq_code code = db->together.on ? set_option(db, MYSQL_OPTION_MULTI_STATEMENTS_OFF, err) : RELMQ_OK;
	db->together.lent = db->together.stays_off = true;
	db->together.on = code != RELMQ_OK;
	return code;
}

static bool drop_unread(MYSQL *m)
{
	if (mysql_errno(m) != 0 && mysql_errno(m) != CR_COMMANDS_OUT_OF_SYNC)
		return true;

	for (LIST *each = m->stmts; each != NULL && m->status != MYSQL_STATUS_READY; each = each->next)
		(void) mysql_stmt_free_result(each->data);

	for (;;) {
		if (m->status == MYSQL_STATUS_GET_RESULT)
			mysql_free_result(mysql_use_result(m));
		if (!mysql_more_results(m))
			return true;
		if (mysql_next_result(m) != 0)
			return false;
	}
}

/* Compares without case: the client has the database's name from the server, which may have put it in lower case. */
bool relmq__multi_query_take_back(relmq__db *db)
{
	MYSQL *m = db->mysql;
	relmq__db_clear_tls_errors();
	if (m == NULL || db->settings == NULL)
		return true;

	bool is_whole = drop_unread(m);
	if (m->db != NULL && strcasecmp(m->db, db->settings->database) == 0)
		return is_whole;

	const NET last = m->net;
	if (mysql_select_db(m, db->settings->database) != 0)
		return is_whole;
	relmq__db_put_error_back(m, &last);
	return is_whole;
}

/* --- running a multi-query --------------------------------------------------------------------------- */

size_t relmq__multi_query_room(const relmq__db *db)
{
	size_t max = db->together.max_packet;
	return (max > HEAD_ROOM && max < TEXT_BYTES ? max : TEXT_BYTES) - HEAD_ROOM;
}

/* The position of the last statement that can go in the same round trip as the statement multi->done. */
static size_t last_of_text(const relmq__db *db, const relmq__multi_query *multi)
{
	const relmq__multi_query_result *r = multi->results;
	size_t last = multi->done, room = relmq__multi_query_room(db);
	while (db->together.on && !db->together.refused && last + 1 < multi->count &&
	    r[last].kind != RELMQ__MULTI_ANY && last + 1 - multi->done < TEXT_STATEMENTS &&
	    r[last + 1].to - r[multi->done].from <= room)
		last++;
	return last;
}

/* The position of the last statement that can be sent before the answer to the statement multi->done. The statements
 * and their answers are short, so neither side waits for the other to read. */
static size_t last_of_requests(const relmq__db *db, const relmq__multi_query *multi)
{
	const relmq__multi_query_result *r = multi->results;
	size_t last = multi->done, room = relmq__multi_query_room(db);
	if (db->together.on || !relmq__send_ahead_is_possible(db))
		return last;

	while (last + 1 < multi->count && r[last + 1].goes_ahead && r[last + 1].to - r[multi->done].from <= room)
		last++;
	return last;
}

static relmq_code run_round_trip(relmq__db *db, relmq__multi_query *multi, relmq__error *err)
{
	size_t last = last_of_requests(db, multi);
	if (last > multi->done)
		return run_requests(db, multi, last, err);
	return run_text(db, multi, last_of_text(db, multi), err);
}

static bool is_worth_switching(const relmq__db *db, const relmq__multi_query *multi)
{
	return db->settings != NULL && !db->together.on && !db->together.refused && !db->together.stays_off &&
	    multi->count - multi->done >= (db->together.lent ? WORTH_SWITCHING : 2);
}

relmq_code relmq__multi_query_run(relmq__db *db, relmq__multi_query *multi, relmq__error *err)
{
	bool guarded = multi->commits && db->mysql != NULL && db->writable.exempt;
	relmq_code code = multi->sql.failed ? relmq__fail_nomem(err) : RELMQ_OK;
	multi->ran_past_failure = false;

	if (code == RELMQ_OK && is_worth_switching(db, multi))
		code = switch_on(db, err);
	if (code == RELMQ_OK && guarded)
		code = relmq__db_confirm_writable(db, "COMMIT", strlen("COMMIT"), err);

	while (code == RELMQ_OK && multi->done < multi->count) {
		code = relmq__db_check_size(db, multi->results[multi->done].to - multi->results[multi->done].from, err);
		if (code == RELMQ_OK)
			code = run_round_trip(db, multi, err);
	}

	if (code == RELMQ_OK && guarded && !db->writable.may_lose)
		code = relmq__db_confirm_writable(db, "COMMIT", strlen("COMMIT"), err);
	return code;
}
