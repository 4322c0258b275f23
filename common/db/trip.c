/* db/trip.c - joins statements into texts that the server accepts, and assigns each result to its statement. */
#include "db/trip.h"

#include <stdlib.h>
#include <string.h>
#include <strings.h>
#include <time.h>

#include "base/array.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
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

static size_t add(relmq__trip *trip, const char *sql, size_t len, relmq__trip_kind kind)
{
	if (!relmq__array_make_room(&trip->results, trip->count, &trip->capacity, sizeof(*trip->results))) {
		trip->sql.failed = true;
		return trip->count;
	}
	trip->results[trip->count] =
	    (relmq__trip_result){ .kind = kind, .from = trip->sql.len, .to = trip->sql.len + len };
	relmq__buf_add(&trip->sql, sql, len);
	relmq__buf_add(&trip->sql, separator, sizeof(separator) - 1);
	return trip->count++;
}

size_t relmq__trip_add(relmq__trip *trip, const relmq__buf *sql, relmq__trip_kind kind)
{
	trip->sql.failed = trip->sql.failed || sql->failed;
	return add(trip, sql->data, sql->len, kind);
}

size_t relmq__trip_say(relmq__trip *trip, const char *sql)
{
	return add(trip, sql, strlen(sql), RELMQ__TRIP_PLAIN);
}

size_t relmq__trip_ask(relmq__trip *trip, const char *sql)
{
	return add(trip, sql, strlen(sql), RELMQ__TRIP_ROWS);
}

void relmq__trip_begin(relmq__trip *trip)
{
	relmq__trip_reset(trip);
	(void) relmq__trip_say(trip, "START TRANSACTION");
}

void relmq__trip_commit(relmq__trip *trip)
{
	(void) relmq__trip_say(trip, "COMMIT");
	trip->commits = true;
}

void relmq__trip_reset(relmq__trip *trip)
{
	for (size_t i = 0; trip->results != NULL && i < trip->count; i++)
		if (trip->results[i].rows != NULL)
			mysql_free_result(trip->results[i].rows);
	relmq__buf_trim(&trip->sql, 2 * TEXT_BYTES);
	trip->count = trip->done = 0;
	trip->commits = false;
}

void relmq__trip_free(relmq__trip *trip)
{
	relmq__trip_reset(trip);
	relmq__buf_free(&trip->sql);
	free(trip->results);
	*trip = (relmq__trip){ 0 };
}

/* --- one round trip --------------------------------------------------------------------------- */

/* Sets db->state.changed if the server reports that the last statement has changed the session. */
static void note_change(relmq__db *db, relmq__trip_kind kind, const char *sql)
{
	const char *name;
	size_t len;
	if (kind == RELMQ__TRIP_VARIABLES || strncmp(sql, "SET ", 4) == 0)
		db->state.count = 0;
	if ((db->mysql->server_status & SERVER_SESSION_STATE_CHANGED) == 0)
		return;
	db->state.changed |= kind != RELMQ__TRIP_VARIABLES ||
	    mysql_session_track_get_first(db->mysql, SESSION_TRACK_SYSTEM_VARIABLES, &name, &len) == 0;
}

/* Reads the result that has arrived. False: the connection has an error. */
static bool read_result(MYSQL *mysql, relmq__trip_result *r, bool *has_rows)
{
	MYSQL_RES *rows;
	if (!relmq__db_store(mysql, &rows))
		return false;
	*has_rows = rows != NULL;
	r->affected = rows == NULL ? (uint64_t) mysql_affected_rows(mysql) : 0;
	r->warnings = mysql_warning_count(mysql);
	if (r->kind == RELMQ__TRIP_ROWS && r->rows == NULL)
		r->rows = rows;
	else if (rows != NULL)
		mysql_free_result(rows);
	return true;
}

static relmq_code fail_next(relmq__db *db, const relmq__trip *trip, relmq_error *err)
{
	const relmq__trip_result *r = &trip->results[trip->done];
	return relmq__db_fail_statement(db, trip->sql.data + r->from, r->to - r->from, err);
}

/* The server sends each result by itself, and waking the client for each result costs both sides a good part of a quick
 * statement. So the client sleeps for half the time that the results `left` will take at the present pace. */
static void let_results_gather(size_t left, int64_t *since_us)
{
	int64_t sleep_us = (relmq__now_us() - *since_us) * (int64_t) left / PACE_RESULTS / 2;
	if (sleep_us >= SLEEP_MIN_US)
		(void) nanosleep(&(struct timespec){ 0, relmq__earlier(sleep_us, SLEEP_MAX_US) * 1000 }, NULL);
	*since_us = relmq__now_us();
}

/* Sends the statements from trip->done to `last` in one round trip. All surplus results count as those of `last`. */
static relmq_code run_text(relmq__db *db, relmq__trip *trip, size_t last, relmq_error *err)
{
	size_t from = trip->results[trip->done].from;
	relmq_code code = relmq__db_send(db, trip->sql.data + from, trip->results[last].to - from, err);
	int64_t since_us = relmq__now_us();
	for (int more = 0, results = 1; code == RELMQ_OK && more == 0; results++) {
		relmq__trip_result *r = &trip->results[trip->done];
		bool has_rows;
		if (!read_result(db->mysql, r, &has_rows))
			return fail_next(db, trip, err);
		note_change(db, r->kind, trip->sql.data + r->from);
		trip->done += trip->done < last && !(has_rows && r->kind == RELMQ__TRIP_CALL);
		bool is_short = trip->results + last != r && !mysql_more_results(db->mysql);
		if (results % PACE_RESULTS == 0)
			let_results_gather(last - trip->done, &since_us);
		relmq__db_announce_wait(db);
		more = mysql_next_result(db->mysql);
		if (more > 0)
			return fail_next(db, trip, err);
		if (is_short) { /* too few results: under another sql_mode, a quote may end elsewhere */
			db->class = RELMQ__DB_PERMANENT;
			code = relmq__fail(err, RELMQ_EDB, 0, "the server took several statements for one");
		}
	}
	relmq__db_end_wait(db);
	trip->done += code == RELMQ_OK;
	return code;
}

/* --- multi-statements ------------------------------------------------------------------------- */

static relmq_code set_option(relmq__db *db, enum enum_mysql_set_option option, relmq_error *err)
{
	relmq__db_announce_wait(db);
	db->state.count = 0; /* the server counts mysql_set_server_option() like a SET */
	bool failed = db->mysql == NULL || mysql_set_server_option(db->mysql, option) != 0;
	relmq__db_end_wait(db);
	return failed ? relmq__db_fail(db, "switch multi-statements", err) : RELMQ_OK;
}

/* Sends two statements as a test: a proxy may accept the multi-statement option and still not pass both on. The second
 * statement reads max_allowed_packet. */
static relmq_code try_two(relmq__db *db, relmq_error *err)
{
	relmq__trip trip = { 0 };
	(void) relmq__trip_say(&trip, "DO 0");
	size_t last = relmq__trip_ask(&trip, "SELECT @@max_allowed_packet");
	bool is_built = !trip.sql.failed && trip.results != NULL;
	relmq_code code = is_built ? run_text(db, &trip, last, err) : relmq__fail_nomem(err);
	MYSQL_RES *rows = is_built && code == RELMQ_OK ? trip.results[last].rows : NULL;
	MYSQL_ROW row = rows != NULL ? mysql_fetch_row(rows) : NULL;
	if (row != NULL && row[0] != NULL)
		db->together.max_packet = strtoull(row[0], NULL, 10);
	relmq__trip_free(&trip);
	return code;
}

static relmq_code switch_on(relmq__db *db, relmq_error *err)
{
	relmq_error why = RELMQ_ERROR_INIT;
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
	if (db->together.refused)
		LOG_INFO("database", "%s takes no multi-statements, so each statement costs a round trip: %s",
		    db->hosts.text, why.text);
	return RELMQ_OK;
}

relmq_code relmq__trip_lend(relmq__db *db, relmq_error *err)
{
	relmq_code code = db->together.on ? set_option(db, MYSQL_OPTION_MULTI_STATEMENTS_OFF, err) : RELMQ_OK;
	db->together.lent = true;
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
bool relmq__trip_take_back(relmq__db *db)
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
	m->net.last_errno = last.last_errno;
	memcpy(m->net.last_error, last.last_error, sizeof(last.last_error));
	memcpy(m->net.sqlstate, last.sqlstate, sizeof(last.sqlstate));
	return is_whole;
}

/* --- running a trip --------------------------------------------------------------------------- */

size_t relmq__trip_room(const relmq__db *db)
{
	size_t max = db->together.max_packet;
	return (max > HEAD_ROOM && max < TEXT_BYTES ? max : TEXT_BYTES) - HEAD_ROOM;
}

/* The position of the last statement that can go in the same round trip as the statement trip->done. */
static size_t last_of_text(const relmq__db *db, const relmq__trip *trip)
{
	const relmq__trip_result *r = trip->results;
	size_t last = trip->done, room = relmq__trip_room(db);
	while (db->together.on && !db->together.refused && last + 1 < trip->count && r[last].kind != RELMQ__TRIP_ANY &&
	    last + 1 - trip->done < TEXT_STATEMENTS && r[last + 1].to - r[trip->done].from <= room)
		last++;
	return last;
}

static bool is_worth_switching(const relmq__db *db, const relmq__trip *trip)
{
	return db->settings != NULL && !db->together.on && !db->together.refused &&
	    trip->count - trip->done >= (db->together.lent ? WORTH_SWITCHING : 2);
}

relmq_code relmq__trip_run(relmq__db *db, relmq__trip *trip, relmq_error *err)
{
	bool guarded = trip->commits && db->mysql != NULL && db->writable.exempt;
	relmq_code code = trip->sql.failed ? relmq__fail_nomem(err) : RELMQ_OK;
	if (code == RELMQ_OK && is_worth_switching(db, trip))
		code = switch_on(db, err);
	if (code == RELMQ_OK && guarded)
		code = relmq__db_confirm_writable(db, "COMMIT", strlen("COMMIT"), err);
	while (code == RELMQ_OK && trip->done < trip->count) {
		code = relmq__db_check_size(db, trip->results[trip->done].to - trip->results[trip->done].from, err);
		if (code == RELMQ_OK)
			code = run_text(db, trip, last_of_text(db, trip), err);
	}
	if (code == RELMQ_OK && guarded && !db->writable.may_lose)
		code = relmq__db_confirm_writable(db, "COMMIT", strlen("COMMIT"), err);
	return code;
}
