/* consumer/handlers/sql/batch.c - builds a multi-query from messages. */
#include "consumer/handlers/sql/batch.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "consumer/handlers/sql/unseen.h"
#include "consumer/transaction/done_cursor.h"
#include "consumer/transaction/handler_session.h"
#include "db/guest.h"
#include "db/session.h"
#include "records/message/reason.h"
#include "spans/context.h"

enum {
	ELEMENTS_MERGED = 1000,  /* in one INSERT, which must end within handler_timeout */
	STATEMENTS_UNSENT = 1000 /* for_each sends its statements once so many wait, which bounds the memory */
};

typedef relmq__sql_batch batch;
typedef relmq__sql_statement statement;
typedef relmq__sql_step step;

/* --- statements ------------------------------------------------------------------------------ */

static bool refresh_types(batch *b, const step *s, bool at_once)
{
	relmq__error err = {};
	statement *st = &s->set->all[s->index];
	bool was_read_ahead =
	    b->db->isolation.level != RELMQ__LEVEL_READ_COMMITTED && atomic_load(&st->types_until_ms) != 0;

	if (was_read_ahead && !at_once)
		return true;
	if (relmq__sql_statement_refresh_types(st, b->db, at_once, &err) == RELMQ_OK)
		return true;
	relmq__sql_step_fail_with(b, s, &err);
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
static bool refuse_value(batch *b, const step *s, const char *value, int len, const char *why)
{
	char name[RELMQ__STEP_NAME_SIZE];
	if (b->n == 1) {
		if (!relmq__sql_batch_flush(b))
			return false;
	}

	if (value != NULL)
		relmq_delivery_reason(b->source.d, "%s: %.*s %s%s", relmq__sql_step_name(s, name), len, value, why,
		    why == relmq__sql_missing ? "; if it is optional, write ? behind it" : "");
	else
		relmq_delivery_reason(b->source.d, "statement %zu: a column's type has just changed", s->index + 1);

	relmq__sql_batch_fail(b, s->message, value != NULL ? RELMQ_REJECT : RELMQ_RETRY, true);
	return false;
}

static bool refuse(batch *b, const step *s)
{
	const relmq__sql_part *fault = b->source.fault;
	return fault != NULL ? refuse_value(b, s, fault->text, (int) fault->len, b->source.why)
	                     : refuse_value(b, s, NULL, 0, NULL);
}

/* Renders a large statement with escapes, as hex digits may not fit into a packet. Escapes are safe only while sql_mode
 * and the character set are relmq's, and any statement can change them. So the server is asked right before this
 * one. */
static bool render_large(batch *b, const step *s)
{
	static const char ask[] = "SELECT LOCATE('utf8', @@character_set_client) = 1 AND"
	                          " LOCATE('NO_BACKSLASH_ESCAPES', @@sql_mode) + LOCATE('ANSI_QUOTES', @@sql_mode) = 0";
	relmq__error err = {};
	statement *st = &s->set->all[s->index];
	int64_t as_set_up = 0;

	if (!st->reads_a_count) {
		if (!relmq__sql_batch_flush(b))
			return false;
		if (relmq__db_number(b->db, 0, &as_set_up, &err, "%s", ask) != RELMQ_OK) {
			relmq__sql_step_fail_with(b, s, &err);
			return false;
		}
	}

	b->source.escaping = as_set_up != 0 ? b->db->mysql : NULL;
	bool valid = render(b, st, 0);
	b->source.escaping = NULL;
	if (!valid)
		return refuse(b, s);
	return true;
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

	if (b->sql->failed)
		return render_large(b, s);
	return true;
}

/* Adds the tuples of further messages or elements to the rendered INSERT, up to `same` in all. An invalid or too large
 * tuple is left to the next INSERT. */
static void share(batch *b, step *s, size_t same)
{
	statement *st = &s->set->all[s->index];
	const relmq__sql_template *t = &st->text;
	size_t tail = 0, room = relmq__multi_query_room(b->db);

	for (size_t i = t->tuple_to; i < t->count; i++)
		tail += t->parts[i].len;
	if (b->sql->failed || b->sql->len >= room)
		return;

	b->sql->len -= tail;
	b->sql->max = room - tail;

	for (size_t *tuples = t->repeats ? &s->elements : &s->messages; *tuples < same; ++*tuples) {
		size_t len = b->sql->len;
		bool has_next;
		if (t->repeats)
			has_next = relmq__sql_source_has_item(&b->source);
		else
			has_next =
			    relmq__sql_source_begin(&b->source, b->ds[s->message + s->messages], s->set->reads_json);
		if (!has_next)
			break;

		relmq__buf_add(b->sql, ",", 1);
		render_parts(b, st, t->tuple_from, t->tuple_to);
		if (b->source.fault != NULL || b->sql->failed) {
			b->sql->len = len;
			b->sql->failed = false;
			break;
		}

		if (t->repeats)
			relmq__sql_array_next(&b->source);
	}

	b->sql->max = 0;
	relmq__sql_statement_render(st, t->tuple_to, t->count, &b->source, b->sql);
}

/* Whether nothing of its message follows the statement, so that its warnings can still be asked for afterwards. */
static bool is_last(const step *s)
{
	const statement *st = &s->set->all[s->index];
	return s->index + 1 == s->set->count && st->counts_changes && !st->text.repeats && !s->set->may_end &&
	    relmq__sql_set_needs(s->set)->clear.len == 0 && relmq__sql_set_needs(s->set)->ask_ids.len == 0 &&
	    !relmq__sql_set_needs(s->set)->has_hidden_code;
}

/* Whether SHOW WARNINGS must follow the statement, because the next one wipes its warnings. Without it, a warning costs
 * a rollback and a second run. A single message takes that risk only with a statement that has run and never warned, so
 * that no queue runs its messages twice as a habit. */
static bool shows_warnings(const batch *b, const step *s)
{
	const statement *st = &s->set->all[s->index];
	int64_t warns_until_ms = atomic_load(&st->warns_until_ms);

	if (!relmq__sql_heeds_warnings(st))
		return false;
	if (b->n > 1 || is_last(s))
		return relmq__now_ms() < warns_until_ms;
	return !b->may_repeat || !atomic_load(&st->has_run) || warns_until_ms != 0;
}

/* SHOW WARNINGS resets ROW_COUNT(), and GET DIAGNOSTICS resets nothing. So that count is saved before the warnings are
 * read, and the next statement reads the variable instead. Its name is no longer than the call that it replaces. */
#define SAVED_COUNT "@relmq_rows"
static_assert(sizeof(SAVED_COUNT) <= sizeof("ROW_COUNT()"));

static relmq__sql_token next_token(relmq__sql_token t, const char *end)
{
	do
		t = relmq__sql_next(t.at + t.len, end);
	while (t.kind == RELMQ__SQL_BLANK);
	return t;
}

static void use_saved_count(relmq__buf *sql)
{
	const char *end = sql->data + sql->len;

	for (relmq__sql_token t = relmq__sql_next(sql->data, end); t.kind != RELMQ__SQL_END; t = next_token(t, end)) {
		if (!relmq__sql_is_word(t, "ROW_COUNT") || !relmq__sql_is(next_token(t, end), '('))
			continue;
		relmq__sql_token closing = next_token(next_token(t, end), end);
		if (!relmq__sql_is(closing, ')'))
			continue;

		char *call = sql->data + (t.at - sql->data);
		memset(call, ' ', (size_t) (closing.at + 1 - call));
		memcpy(call, SAVED_COUNT, sizeof(SAVED_COUNT) - 1);
		t = closing;
	}
}

static bool add_statement(batch *b, step *s, size_t same, bool stepwise)
{
	statement *st = &s->set->all[s->index];

	bool is_valid = render_or_refuse(b, s);
	if (b->observer != NULL)
		b->observer->rendered(st, s->index, &b->source);
	if (!is_valid)
		return false;

	if (st->text.repeats)
		relmq__sql_array_next(&b->source);
	if (same > 1)
		share(b, s, same);

	if (b->has_saved_count && !b->sql->failed)
		use_saved_count(b->sql);
	relmq__sql_step_add(b, *s, st->results);

	/* A statement that goes by itself is asked for its warnings afterwards, if that resets no count. */
	bool count_is_read = s->index + 1 < s->set->count && st[1].reads_row_count;
	bool shows = stepwise ? count_is_read && relmq__sql_heeds_warnings(st) : shows_warnings(b, s);

	b->has_saved_count = shows && count_is_read;
	if (b->has_saved_count)
		relmq__sql_step_add_own(b, *s, RELMQ__STEP_SAVED_COUNT, "GET DIAGNOSTICS " SAVED_COUNT " = ROW_COUNT");
	if (shows)
		relmq__sql_step_add_own(b, *s, RELMQ__STEP_WARNINGS, "SHOW WARNINGS");

	if (stepwise)
		return relmq__sql_batch_flush(b);
	return true;
}

static bool is_full(const batch *b)
{
	return b->multi.sql.len >= relmq__multi_query_room(b->db) / 2;
}

/* Adds a statement with for_each. LAST_INSERT_ID() is restored after each element, or an order's second line would get
 * the id of its first line. A retry merges no elements, so that an error of the server names exactly one. */
static bool add_elements(batch *b, step s, bool stepwise)
{
	const statement *st = &s.set->all[s.index];
	bool merges = st->merges_elements && b->observer == NULL && relmq_delivery_attempt(b->source.d) <= 1;
	const char *wrong = relmq__sql_array_begin(&b->source, &st->array, &st->text);

	if (!relmq__sql_source_has_item(&b->source)) {
		if (b->observer != NULL)
			b->observer->rendered(st, s.index, &b->source);
		b->skipped = b->skipped || st->may_end;
		if (wrong != NULL)
			return refuse_value(b, &s, st->array.name, st->array.len, wrong);
		return true;
	}

	if (relmq__sql_set_needs(s.set)->reads_id)
		relmq__sql_step_add_own(b, s, RELMQ__STEP_OWN, "SET @relmq_insert_id = LAST_INSERT_ID()");
	while (relmq__sql_source_has_item(&b->source)) {
		s.element = b->source.index;
		s.elements = 1;

		if (!add_statement(b, &s, merges ? ELEMENTS_MERGED : 1, stepwise))
			return false;
		if (relmq__sql_set_needs(s.set)->reads_id)
			relmq__sql_step_add_own(b, s, RELMQ__STEP_FLAG, "DO LAST_INSERT_ID(@relmq_insert_id)");

		if (is_full(b) || b->multi.count >= STATEMENTS_UNSENT) {
			b->closed = true;
			if (!relmq__sql_batch_flush(b))
				return false;
		}
	}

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
		relmq__sql_step_add_own(b, s, RELMQ__STEP_OWN, sql);
		return;
	}

	b->since_clock_check++;
	if (b->since_clock_check >= b->stride) {
		b->since_clock_check = 0;
		relmq__sql_step_add_own(
		    b, s, RELMQ__STEP_CLOCK_GUARD, "SET @relmq_late = ~0 + (UTC_TIMESTAMP(6) > @relmq_until)");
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
		for (s.role = RELMQ__STEP_OWN; statements < b->multi.count; statements++)
			relmq__buf_add(&b->steps, &s, sizeof(s));
		b->unmarked = next;
	}

	relmq__sql_step_add_own(b, s, RELMQ__STEP_SAVEPOINT, RELMQ__SAVEPOINT_SET);
}

static void add_message(batch *b, relmq__sql_set *set, size_t same, bool stepwise)
{
	step s = { .role = RELMQ__STEP_EFFECT, .message = b->added, .messages = 1, .set = set };
	bool guarded = set->may_end && (b->opening != NULL || relmq__guest_in_transaction(b->db->mysql));

	for (s.index = 0; s.index < set->count; s.index++) /* all now: a query in between would reset ROW_COUNT() */
		if (!refresh_types(b, &s, false))
			return;

	s.index = 0;
	if (same < b->n && !stepwise) /* one INSERT for the whole batch needs no guard */
		add_clock_guard(b, s);
	if (guarded)
		add_done_and_savepoint(b, s);
	if (relmq__sql_set_needs(set)->reads_id) /* no server flags it as a change of the session */
		relmq__sql_step_add_own(b, s, RELMQ__STEP_OWN, "DO LAST_INSERT_ID(0)");

	for (; s.index < set->count; s.index++) {
		bool added;
		if (set->all[s.index].text.repeats)
			added = add_elements(b, s, stepwise);
		else
			added = add_statement(b, &s, same, stepwise);
		if (!added)
			return;
	}

	if (!b->db->is_mariadb && set->count > 0 && !set->all[set->count - 1].counts_changes)
		relmq__sql_step_add_own(
		    b, s, RELMQ__STEP_FLAG, "DO 0"); /* MySQL may flag a change by a SELECT only in the next result */
	const relmq__buf *clear = &relmq__sql_set_needs(set)->clear;
	if (clear->len > 0 || clear->failed) {
		relmq__sql_step_add_own(b, s, RELMQ__STEP_OWN, clear->failed ? "" : clear->data);
		b->multi.sql.failed |= clear->failed;
	}

	if (relmq__sql_set_needs(set)->has_hidden_code && b->db->state.lists_variables)
		relmq__sql_step_add_own(b, s, RELMQ__STEP_VARIABLES, RELMQ__ASK_FOR_VARIABLES);

	const relmq__buf *ask_ids = &relmq__sql_set_needs(set)->ask_ids;
	if (ask_ids->len > 0)
		relmq__sql_step_add_own(b, s, RELMQ__STEP_IDS, ask_ids->data);

	if (guarded)
		relmq__sql_step_add_own(b, s, RELMQ__STEP_END_GUARD, RELMQ__SAVEPOINT_RELEASE);

	b->added += s.messages;
	b->closed = b->closed || stepwise || set->may_use || is_full(b);
	if (stepwise && guarded) {
		bool succeeded = relmq__sql_batch_flush(b);
		if (succeeded && set->trust == RELMQ__SQL_UNTRIED && !b->skipped)
			set->trust = RELMQ__SQL_KEEPS;
	}
}

void relmq__sql_batch_begin(relmq__sql_batch *b)
{
	const step own = { .role = RELMQ__STEP_OWN };
	b->opening = b->ds[0]->txn.opening;
	if (b->opening != NULL)
		relmq__opening_add(b->ds[0], b->db, &b->multi, b->sql);
	for (size_t i = 0; i < b->multi.count; i++)
		relmq__buf_add(&b->steps, &own, sizeof(own));
}

/* The schema has changed since the consumer's start, which would now be refused. The messages wait until it is
 * repaired, as they do for a missing table. */
static void refuse_set(batch *b, const relmq__sql_needs *needs)
{
	relmq_delivery *d = b->ds[b->added];
	d->handler.cause = RELMQ__CAUSED_BY_DATABASE;
	relmq_delivery_reason(d, "statement %zu: %s", needs->refused_statement + 1, needs->refusal.text);
	relmq__sql_batch_fail(b, b->added, RELMQ_RETRY, true);
}

void relmq__sql_batch_add(relmq__sql_batch *b, relmq__sql_set *set, size_t same)
{
	const relmq__sql_needs *needs = set != NULL ? relmq__sql_set_needs(set) : NULL;

	if (needs != NULL && needs->refusal.code != RELMQ_OK)
		refuse_set(b, needs);
	else if (set == NULL || !relmq__sql_source_begin(&b->source, b->ds[b->added], set->reads_json))
		relmq__sql_batch_fail(b, b->added, RELMQ_REJECT, true);
	else if (b->added > 0 && must_go_stepwise(b, set))
		b->closed = true;
	else
		add_message(b, set, relmq__sql_set_is_shared(set) ? same : 1, must_go_stepwise(b, set));
}

relmq_verdict relmq__sql_batch_end(relmq__sql_batch *b, size_t *ran)
{
	if (b->failure == 0)
		(void) relmq__sql_batch_flush(b);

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
