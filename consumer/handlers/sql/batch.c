/* consumer/handlers/sql/batch.c - builds a multi-query from messages, and attributes each failure to its message and
 * statement. */
#include "consumer/handlers/sql/batch.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "consumer/handlers/sql/unseen.h"
#include "consumer/transaction/done_cursor.h"
#include "db/guest.h"
#include "db/session.h"
#include "records/reason.h"
#include "spans/context.h"

enum {
	WARNS_MS = 60000 /* a statement that has caused a warning is expected to do so for this long */
};

typedef relmq__sql_batch batch;
typedef relmq__sql_statement statement;

typedef enum role { OWN, EFFECT, WARNINGS, CLOCK_GUARD, SAVEPOINT, END_GUARD, FLAG } role;

typedef struct step {
	role role;
	size_t message, messages; /* the index of the first message, and how many share the statement */
	relmq__sql_set *set;
	size_t index; /* of the statement in `set` */
} step;

/* --- warnings -------------------------------------------------------------------------------- */

/* Whether a warning says that the server changed a value. Strict mode does not prevent that in a SELECT, with IGNORE,
 * or in MariaDB's DELETE: the server only warns. */

static bool changes_a_value(long number)
{
	static const long numbers[] = {
		ER_BAD_NULL_ERROR, /* NULL became 0 or '' */
		ER_WARN_NULL_TO_NOTNULL,
		ER_WARN_DATA_OUT_OF_RANGE,
		WARN_DATA_TRUNCATED,
		ER_TRUNCATED_WRONG_VALUE,
		ER_TRUNCATED_WRONG_VALUE_FOR_FIELD,
		ER_ILLEGAL_VALUE_FOR_TYPE,
		ER_DATA_TOO_LONG,
		ER_DATETIME_FUNCTION_OVERFLOW,
		ER_WRONG_VALUE,
		RELMQ__ER_MARIADB_DATA_OVERFLOW,
		RELMQ__ER_MARIADB_BAD_DATA,
	};
	for (size_t i = 0; i < sizeof(numbers) / sizeof(numbers[0]); i++)
		if (numbers[i] == number)
			return true;
	return false;
}

/* Reads the result of SHOW WARNINGS. RELMQ_EINVAL, with the server's words: a value was cut, clipped or misread.
 * Ignores the level Note, which tells of a computed result that its column rounded, as the statement intends. */
static relmq_code read_warnings(MYSQL_RES *rows, relmq_error *err)
{
	enum { LEVEL, NUMBER, TEXT };
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;)
		if (strcmp(row[LEVEL], "Note") != 0 && changes_a_value(strtol(row[NUMBER], NULL, 10)))
			return relmq__fail(
			    err, RELMQ_EINVAL, 0, "the server changed a value, warning %s: %s", row[NUMBER], row[TEXT]);
	return RELMQ_OK;
}

/* --- the results ----------------------------------------------------------------------------- */

static const step *step_at(const batch *b, size_t i)
{
	return (const step *) (const void *) b->steps.data + i;
}

static void add_step(batch *b, step s, relmq__multi_query_kind kind)
{
	relmq__buf_add(&b->steps, &s, sizeof(s));
	(void) relmq__multi_query_add(&b->multi, b->sql, kind);
}

static void add_own(batch *b, step s, role r, const char *sql)
{
	s.role = r;
	relmq__buf_reset(b->sql);
	relmq__buf_adds(b->sql, sql);
	add_step(b, s,
	    r == WARNINGS                      ? RELMQ__MULTI_ROWS
	        : r == OWN || r == CLOCK_GUARD ? RELMQ__MULTI_VARIABLES
	                                       : RELMQ__MULTI_PLAIN);
}

/* --- failures -------------------------------------------------------------------------------- */

static void fail(batch *b, size_t message, relmq_verdict verdict, bool is_message_fault)
{
	if (b->failure == 0 || message < b->failed_at) {
		b->failure = verdict;
		b->failed_at = message;
	}
	b->closed = true;
	b->ds[message]->worker.isolated = b->ds[message]->worker.isolated || is_message_fault;
}

/* Drops the quoted start of the statement from the error. The statement's number already identifies it, and a one-line
 * listing needs the room for the server's words. */
static const char *without_statement(const relmq_error *err)
{
	char prefix[32];
	(void) snprintf(prefix, sizeof(prefix), "error %d: ", err->native);
	const char *words = strstr(err->text, prefix);
	return words != NULL ? words : err->text;
}

/* Fails the batch, and isolates the message if it is at fault, slow, or waits for a lock. A deadlock or an outage
 * isolates none. */
static void fail_with(batch *b, const step *s, const relmq_error *err)
{
	bool refused = err->code == RELMQ_ETOOBIG || err->code == RELMQ_EINVAL;
	bool is_cut = relmq__timeout_exceeded(b->db);
	bool its_own = refused || relmq__db_met_lock(err) || relmq__db_took_too_long(err) || is_cut ||
	    (err->code == RELMQ_EDB && err->flags == 0);
	relmq_delivery_reason(b->ds[s->message], "statement %zu: %s", s->index + 1, without_statement(err));
	fail(b, s->message, refused ? RELMQ_REJECT : RELMQ_RETRY, its_own && s->role == EFFECT && s->messages == 1);
}

/* A required change is missing. That is a REJECT: "no stock left" is an answer, for which a saga should not wait
 * through the retry tiers. The reason goes to other services, so it quotes the SQL only up to its first string, which
 * may be secret. */
static void fail_unchanged(batch *b, const step *s)
{
	enum { EXCERPT_MAX = 120 };
	const char *sql = s->set->all[s->index].text.sql;
	int n = 0;
	while (n < EXCERPT_MAX && sql[n] >= ' ' && sql[n] <= '~' && sql[n] != '\'' && sql[n] != '"')
		n++;
	relmq_delivery_reason(b->ds[s->message], "statement %zu changed no row: %.*s%s", s->index + 1, n, sql,
	    sql[n] != '\0' ? "..." : "");
	fail(b, s->message, RELMQ_REJECT, true);
}

/* --- results --------------------------------------------------------------------------------- */

static bool has_warnings_checked(const step *s)
{
	const statement *st = &s->set->all[s->index];
	return st->takes_values && (s->index + 1 == s->set->count || !st[1].reads_a_count);
}

/* Each statement wipes the warnings of the one before. So if no SHOW WARNINGS followed in time, the batch must run
 * again. */
static bool check_warnings(batch *b, size_t i)
{
	relmq_error err = RELMQ_ERROR_INIT;
	const step s = *step_at(b, i);
	atomic_store(&s.set->all[s.index].warns_until_ms, relmq__now_ms() + WARNS_MS);
	relmq_code code = RELMQ_OK;
	if (i + 1 == b->multi.count) {
		add_own(b, s, WARNINGS, "SHOW WARNINGS");
		code = b->steps.failed ? relmq__fail_nomem(&err) : relmq__multi_query_run(b->db, &b->multi, &err);
	}
	bool shown = code == RELMQ_OK && i + 1 < b->multi.done && step_at(b, i + 1)->role == WARNINGS;
	MYSQL_RES *rows = shown ? b->multi.results[i + 1].rows : NULL;
	if (rows != NULL)
		code = read_warnings(rows, &err);
	if (code == RELMQ_OK &&
	    (rows == NULL || (s.messages > 1 && mysql_num_rows(rows) < b->multi.results[i].warnings)))
		code = relmq__fail(&err, RELMQ_EINTERNAL, 0, "the server has not shown all warnings");
	if (code != RELMQ_OK)
		fail_with(b, &s, &err);
	return code == RELMQ_OK;
}

static bool check_result(batch *b, size_t i)
{
	if (b->observer != NULL)
		b->observer->ran(&step_at(b, i)->set->all[step_at(b, i)->index], &b->multi.results[i]);
	if (b->multi.results[i].warnings > 0 && has_warnings_checked(step_at(b, i)) && !check_warnings(b, i))
		return false;
	const step *s = step_at(b, i);
	if (s->set->all[s->index].may_end && strcasestr(s->set->all[s->index].text.sql, "SET ROLE") != NULL)
		b->db->state.changed = true; /* MySQL does not flag it, and allows it in no routine */
	if (!s->set->all[s->index].must_change || b->multi.results[i].affected > 0)
		return true;
	fail_unchanged(b, s);
	return false;
}

static void check_stop(batch *b, const step *s, bool has_failed, const relmq_error *err)
{
	b->closed = true;
	b->added = s->message;
	if (s->role == END_GUARD && err->native == ER_SP_DOES_NOT_EXIST) {
		b->added += s->messages;
		b->ended = true;
		s->set->trust = RELMQ__SQL_ENDS;
	} else if (!has_failed && (s->role != CLOCK_GUARD || err->native != ER_DATA_OUT_OF_RANGE)) {
		fail_with(b, s, err);
	}
}

/* Sends the waiting statements, and checks their results. False: the batch has failed, or was cut short. */
static bool flush(batch *b)
{
	relmq_error err = RELMQ_ERROR_INIT;
	size_t failed = SIZE_MAX; /* the message that failed last; only its first failure gives its reason */
	if (b->steps.failed) {
		relmq_delivery_reason(b->ds[0], "out of memory");
		fail(b, 0, RELMQ_RETRY, false);
		return false;
	}
	bool whole = b->steps.len == 0 || relmq__multi_query_run(b->db, &b->multi, &err) == RELMQ_OK;
	size_t done = b->multi.done;
	for (size_t i = 0; i < done; i++)
		if (step_at(b, i)->role == SAVEPOINT && b->ds[0]->txn.cursor != NULL)
			b->ds[0]->txn.cursor->unmarked = b->ds + step_at(b, i)->message;
		else if (step_at(b, i)->role == EFFECT && step_at(b, i)->message != failed && !check_result(b, i))
			failed = step_at(b, i)->message;
	if (!whole)
		check_stop(b, step_at(b, done), step_at(b, done)->message == failed, &err);
	relmq__multi_query_reset(&b->multi);
	relmq__buf_reset(&b->steps);
	return whole && b->failure == 0;
}

/* --- statements ------------------------------------------------------------------------------ */

static bool refresh_types(batch *b, const step *s, bool at_once)
{
	relmq_error err = RELMQ_ERROR_INIT;
	if (relmq__sql_statement_refresh_types(&s->set->all[s->index], b->db, at_once, &err) == RELMQ_OK)
		return true;
	fail_with(b, s, &err);
	return false;
}

/* Watches for missing paths, except with "missing": "reject" and in `relmq try`, which both name the path
 * themselves. */
static void render_parts(batch *b, statement *st, size_t from, size_t to)
{
	relmq__sql_statement_render(st, from, to, &b->source, b->sql);
	if (!b->source.strict && b->observer == NULL)
		relmq__sql_watch_paths(st, from, to, &b->source);
}

static bool render(batch *b, statement *st, size_t max)
{
	relmq__buf_reset(b->sql);
	b->source.fault = NULL;
	b->sql->max = max;
	render_parts(b, st, 0, st->text.count);
	b->sql->max = 0;
	return b->source.fault == NULL;
}

/* Fails the message for a refused value. If it runs by itself, its earlier statements run first, as they may fail
 * first. */
static bool refuse(batch *b, const step *s)
{
	const relmq__sql_part *fault = b->source.fault;
	if (b->n == 1 && !flush(b))
		return false;
	if (fault != NULL)
		relmq_delivery_reason(
		    b->source.d, "statement %zu: %.*s %s", s->index + 1, (int) fault->len, fault->text, b->source.why);
	else
		relmq_delivery_reason(b->source.d, "statement %zu: a column's type has just changed", s->index + 1);
	fail(b, s->message, fault != NULL ? RELMQ_REJECT : RELMQ_RETRY, true);
	return false;
}

/* Renders a large statement with escapes, as hex digits may not fit into a packet. Escapes are safe only while sql_mode
 * and the character set are relmq's, and any statement can change them. So the server is asked right before this
 * one. */
static bool render_large(batch *b, const step *s)
{
	static const char ask[] = "SELECT LOCATE('utf8', @@character_set_client) = 1 AND"
	                          " LOCATE('NO_BACKSLASH_ESCAPES', @@sql_mode) + LOCATE('ANSI_QUOTES', @@sql_mode) = 0";
	relmq_error err = RELMQ_ERROR_INIT;
	statement *st = &s->set->all[s->index];
	int64_t as_set_up = 0;
	if (!st->reads_a_count && !flush(b))
		return false;
	if (!st->reads_a_count && relmq__db_number(b->db, 0, &as_set_up, &err, "%s", ask) != RELMQ_OK) {
		fail_with(b, s, &err);
		return false;
	}
	b->source.escaping = as_set_up != 0 ? b->db->mysql : NULL;
	bool valid = render(b, st, 0);
	b->source.escaping = NULL;
	return valid || refuse(b, s);
}

/* Reads the column types again before refusing a value: an ALTER TABLE may have changed the column. */
static bool render_or_refuse(batch *b, const step *s)
{
	statement *st = &s->set->all[s->index];
	size_t room = relmq__multi_query_room(b->db);
	if (!render(b, st, room)) {
		if (!refresh_types(b, s, true))
			return false;
		if (!render(b, st, room) || (st->reads_a_count && b->multi.count == 0))
			return refuse(b, s);
	}
	return !b->sql->failed || render_large(b, s);
}

/* Adds the tuples of further messages to the rendered INSERT. An invalid or too large tuple is left to the next
 * INSERT. */
static void share(batch *b, step *s, size_t same)
{
	statement *st = s->set->all;
	const relmq__sql_template *t = &st->text;
	size_t tail = 0, room = relmq__multi_query_room(b->db);
	for (size_t i = t->tuple_to; i < t->count; i++)
		tail += t->parts[i].len;
	if (b->sql->failed || b->sql->len >= room)
		return;
	b->sql->len -= tail;
	b->sql->max = room - tail;
	for (; s->messages < same; s->messages++) {
		size_t len = b->sql->len;
		if (!relmq__sql_source_begin(&b->source, b->ds[s->message + s->messages], s->set->reads_json))
			break;
		relmq__buf_add(b->sql, ",", 1);
		render_parts(b, st, t->tuple_from, t->tuple_to);
		if (b->source.fault != NULL || b->sql->failed) {
			b->sql->len = len;
			b->sql->failed = false;
			break;
		}
	}
	b->sql->max = 0;
	relmq__sql_statement_render(st, t->tuple_to, t->count, &b->source, b->sql);
}

static bool add_statement(batch *b, step *s, size_t same, bool stepwise)
{
	statement *st = &s->set->all[s->index];
	bool is_valid = render_or_refuse(b, s);
	if (b->observer != NULL)
		b->observer->rendered(st, s->index, &b->source);
	if (!is_valid)
		return false;
	if (same > 1)
		share(b, s, same);
	add_step(b, *s, st->results);
	if (stepwise)
		return flush(b);
	if (has_warnings_checked(s) && (b->n == 1 || relmq__now_ms() < atomic_load(&st->warns_until_ms)))
		add_own(b, *s, WARNINGS, "SHOW WARNINGS");
	return true;
}

/* --- messages -------------------------------------------------------------------------------- */

/* Adds a statement that fails once until_ms is over: ~0 + TRUE overflows, which is an error in every sql_mode. */
static void add_clock_guard(batch *b, step s)
{
	char sql[96];
	if (!b->timed) {
		b->timed = true;
		(void) snprintf(sql, sizeof(sql), "SET @relmq_until = UTC_TIMESTAMP(6) + INTERVAL %lld MICROSECOND",
		    (long long) (b->until_ms - relmq__now_ms()) * 1000);
		add_own(b, s, OWN, sql);
	} else if (++b->since_clock_check >= b->stride) {
		b->since_clock_check = 0;
		add_own(b, s, CLOCK_GUARD, "SET @relmq_late = ~0 + (UTC_TIMESTAMP(6) > @relmq_until)");
	}
}

/* Statements that may commit go one by one, each after the checks of the one before, until they have once left the
 * transaction open. They also go one by one for a message that has failed before. */
static bool must_go_stepwise(const batch *b, const relmq__sql_set *set)
{
	return b->db->together.refused || set->stepwise || b->observer != NULL ||
	    (set->may_end && (set->trust != RELMQ__SQL_KEEPS || b->ds[b->added]->worker.isolated));
}

/* This message's statements may commit the effects of earlier messages, so those messages are marked DONE first. */
static void add_done_and_savepoint(batch *b, step s)
{
	const relmq__done_cursor *m = b->ds[0]->txn.cursor;
	relmq_delivery **next = b->ds + s.message;
	if (m != NULL) {
		relmq_delivery **from = b->unmarked != NULL ? b->unmarked : m->unmarked;
		size_t statements = b->multi.count;
		relmq__done_cursor_add(m, &b->multi, b->sql, from, (size_t) (next - from), *next);
		for (s.role = OWN; statements < b->multi.count; statements++)
			relmq__buf_add(&b->steps, &s, sizeof(s));
		b->unmarked = next;
	}
	add_own(b, s, SAVEPOINT, RELMQ__SAVEPOINT_SET);
}

static void add_message(batch *b, relmq__sql_set *set, size_t same, bool stepwise)
{
	step s = { .role = EFFECT, .message = b->added, .messages = 1, .set = set };
	bool guarded = set->may_end && relmq__guest_in_transaction(b->db->mysql);
	for (s.index = 0; s.index < set->count; s.index++) /* all now: a query in between would reset ROW_COUNT() */
		if (!refresh_types(b, &s, false))
			return;
	s.index = 0;
	if (same < b->n && !stepwise) /* one INSERT for the whole batch needs no guard */
		add_clock_guard(b, s);
	if (guarded)
		add_done_and_savepoint(b, s);
	if (set->reads_id) /* no server flags it as a change of the session */
		add_own(b, s, OWN, "DO LAST_INSERT_ID(0)");
	for (; s.index < set->count; s.index++)
		if (!add_statement(b, &s, same, stepwise))
			return;
	if (!b->db->is_mariadb && set->count > 0 && !set->all[set->count - 1].counts_changes)
		add_own(b, s, FLAG, "DO 0"); /* MySQL may flag a change by a SELECT only in the next result */
	if (set->clear.len > 0 || set->clear.failed) {
		add_own(b, s, OWN, set->clear.failed ? "" : set->clear.data);
		b->multi.sql.failed |= set->clear.failed;
	}
	if (guarded)
		add_own(b, s, END_GUARD, RELMQ__SAVEPOINT_RELEASE);
	b->added += s.messages;
	b->closed = b->closed || stepwise || set->may_use || b->multi.sql.len >= relmq__multi_query_room(b->db) / 2;
	if (stepwise && guarded && flush(b) && set->trust == RELMQ__SQL_UNTRIED)
		set->trust = RELMQ__SQL_KEEPS;
}

void relmq__sql_batch_add(relmq__sql_batch *b, relmq__sql_set *set, size_t same)
{
	if (set == NULL || !relmq__sql_source_begin(&b->source, b->ds[b->added], set->reads_json))
		fail(b, b->added, RELMQ_REJECT, true);
	else if (b->added > 0 && must_go_stepwise(b, set))
		b->closed = true;
	else
		add_message(b, set, set->shared ? same : 1, must_go_stepwise(b, set));
}

relmq_verdict relmq__sql_batch_end(relmq__sql_batch *b, size_t *ran)
{
	if (b->failure == 0)
		(void) flush(b);
	if (b->ended && b->ds[0]->txn.cursor != NULL)
		b->ds[0]->txn.cursor->ended = true;
	if (b->ended && b->failure != 0) { /* the handler has ended the transaction, so no rollback undoes these */
		if (b->failed_at < b->added)
			LOG_ABOUT(b->ds[b->failed_at]->msg, b->ds[0]->queue,
			    LOG_ERROR("worker",
			        "queue %s: message %s failed, but the handler may have committed its effect: %s",
			        b->ds[0]->queue, relmq_delivery_id(b->ds[b->failed_at]),
			        relmq__reason_logged(b->ds[b->failed_at]->reason)));
		b->failure = 0;
	}
	*ran = b->added;
	relmq__multi_query_free(&b->multi);
	relmq__buf_free(&b->steps);
	relmq__sql_source_free(&b->source);
	relmq__buf_trim(b->sql, 2 * relmq__multi_query_room(b->db)); /* frees the memory of a rare large message */
	return b->failure != 0 ? b->failure : RELMQ_DONE;
}
