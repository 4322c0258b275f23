/* consumer/handlers/sql/sql.c - the `sql` kind: statements with named parameters run in the inbox transaction, so a
 * message takes effect once without any code. */
#include "consumer/handlers/sql/sql.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/fit.h"
#include "consumer/delivery/delivery.h"
#include "consumer/delivery/identity.h"
#include "consumer/handlers/factory.h"
#include "consumer/handlers/sql/batch.h"
#include "consumer/handlers/sql/hidden.h"
#include "consumer/handlers/sql/template.h"
#include "consumer/transaction/done_cursor.h"
#include "consumer/transaction/handler_session.h"
#include "db/session.h"
#include "mq/fields.h"
#include "records/routes/routes.h"

/* A check of the clock costs the server a statement. So it follows every eighth message while messages are quick. */
enum { QUICK_US = 1000, QUICK_STRIDE = 8 };
enum { OFFSETS_VERSION = 80019 }; /* the first MySQL that reads an offset behind a time */
enum { NAME_SIZE = 300 };         /* of a statement, for people */

typedef relmq__sql_set statements;

typedef struct sql_handler {
	relmq__handler base;
	statements *sets; /* the set for all other messages comes last */
	size_t count;
	bool strict, unbatched;
	atomic_bool quick; /* the last batch took less than QUICK_US for each message */
	relmq__source type_from;
	const char *zone;         /* borrowed: the queue's time_zone; NULL: UTC */
	relmq__buf filled_tables; /* see relmq__sql_use */
	const relmq__sql_observer *observer;
} sql_handler;

/* --- the check at start-up ------------------------------------------------------------------- */

/* The server checks each statement at start-up, so that a mistake shows before the first message. */

static void add_placeholder(relmq__buf *out, const relmq__sql_part *param, void *count)
{
	(void) param;
	relmq__buf_add(out, "?", 1);
	*(unsigned long *) count += 1;
}

/* Cuts a syntax error down to its position, "near '...", which follows the server's advice about manuals. */
static const char *error_position(unsigned number, const char *text)
{
	const char *place = number == ER_PARSE_ERROR ? strstr(text, "near '") : NULL;
	return place != NULL ? place : text;
}

static relmq_code refused(relmq__db *db, relmq__error *err)
{
	relmq__error why = {};
	unsigned number = mysql_errno(db->mysql);
	/* No mistake: some statements can be run but not prepared, and max_prepared_stmt_count may well be 0. */
	if (number == ER_UNSUPPORTED_PS || number == ER_MAX_PREPARED_STMT_COUNT_REACHED)
		return RELMQ_OK;

	relmq_code code = relmq__db_fail(db, "check a statement", &why);
	if (db->class != RELMQ__DB_PERMANENT) {
		if (err != NULL)
			*err = why;
		return code;
	}

	bool is_broken_table = relmq__db_cause_of(number, why.sqlstate) == RELMQ__CAUSED_BY_DATABASE;
	return relmq__fail_from(err, RELMQ_ECONFIG, is_broken_table ? RELMQ_F_RETRY : RELMQ_F_FATAL, RELMQ_FROM_MYSQL,
	    (int) number, "error %u: %s%s", number, number == ER_PARSE_ERROR ? "syntax error " : "",
	    error_position(number, mysql_error(db->mysql)));
}

static relmq_code prepare(relmq__db *db, const relmq__buf *sql, unsigned long params, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	MYSQL_STMT *stmt = mysql_stmt_init(db->mysql);
	if (stmt == NULL)
		return relmq__fail_nomem(err);

	relmq__db_announce_wait(db);
	if (mysql_stmt_prepare(stmt, sql->data, (unsigned long) sql->len) != 0)
		code = refused(db, err);
	else if (mysql_stmt_param_count(stmt) != params)
		code = relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "'?' stands for nothing here; parameters have names, such as :msg_id");

	(void) mysql_stmt_close(stmt);
	relmq__db_end_wait(db);
	return code;
}

/**
 * The server prepares the statement, with a placeholder for each parameter, and discards it. Nothing runs, and no
 * table stays locked.
 * RELMQ_ECONFIG with RELMQ_F_FATAL: the statement is wrong. With RELMQ_F_RETRY: it lacks a table, a column or a right.
 * RELMQ_EDB: an outage or a conflict, which says nothing about the statement.
 */
static relmq_code check_statement(relmq__db *db, const relmq__sql_template *t, relmq__error *err)
{
	relmq__buf sql = { 0 };
	unsigned long params = 0;
	relmq__sql_template_render(t, 0, t->count, &sql, add_placeholder, &params);
	relmq_code code = sql.failed ? relmq__fail_nomem(err) : prepare(db, &sql, params, err);
	relmq__buf_free(&sql);
	return code;
}

/* --- running --------------------------------------------------------------------------------- */

static bool names_destination(const relmq__handler_case *c)
{
	return c->exchange[0] != '\0' || c->routing_key[0] != '\0';
}

static bool fits(const relmq__handler_case *c, amqp_bytes_t type, const char *exchange, amqp_bytes_t routing_key)
{
	return (relmq__bytes_are(type, c->type) || (c->type[0] == '\0' && names_destination(c))) &&
	    (c->exchange[0] == '\0' || strcmp(c->exchange, exchange) == 0) &&
	    (c->routing_key[0] == '\0' || relmq__topic_matches(amqp_cstring_bytes(c->routing_key), routing_key));
}

/* The statements for the message. NULL: there are none, and the delivery's reason says why. */
static statements *find(const sql_handler *h, relmq_delivery *d)
{
	if (!relmq__identity_give_type(&h->type_from, d))
		return NULL;

	amqp_bytes_t type = relmq__delivery_type_bytes(d), routing_key = relmq__delivery_routing_key_bytes(d);
	statements *s = h->sets;
	while (
	    s < h->sets + h->count && s->when != NULL && !fits(s->when, type, relmq_delivery_exchange(d), routing_key))
		s++;

	if (s < h->sets + h->count) {
		d->handler.is_ignored = s->count == 0;
		return s;
	}

	bool names_key = relmq_delivery_exchange(d)[0] != '\0';
	for (s = h->sets; s < h->sets + h->count; s++)
		names_key = names_key || (s->when != NULL && names_destination(s->when));
	relmq_delivery_reason(d, "no statements for type \"%s\"%s%s", relmq_delivery_type(d),
	    names_key ? " with routing key " : "", names_key ? relmq_delivery_routing_key(d) : "");
	return NULL;
}

/* --- messages -------------------------------------------------------------------------------- */

/* MariaDB reads rows for some of the queries that ask for a type, in spite of their LIMIT 0. */
static relmq_code read_ahead(relmq__handler *base, relmq_delivery **ds, size_t n, relmq__db *db, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	const statements *last = NULL;
	for (size_t i = 0; i < n; i++) {
		statements *s = find((sql_handler *) base, ds[i]);
		for (size_t j = 0; code == RELMQ_OK && s != NULL && s != last && j < s->count; j++)
			code = relmq__sql_statement_refresh_types(&s->all[j], db, false, err);
		last = s;
	}
	return code;
}

static relmq_verdict run_batch(relmq__handler *base, relmq_delivery **ds, size_t n, size_t *ran, relmq__db *db,
    relmq__buf *scratch, int64_t until_ms)
{
	sql_handler *h = (sql_handler *) base;
	int64_t began_us = relmq__now_us();
	relmq__sql_batch b = { .db = db,
		.sql = scratch,
		.ds = ds,
		.n = n,
		.until_ms = until_ms,
		.stride = h->quick ? QUICK_STRIDE : 1,
		.observer = h->observer,
		.may_repeat = ds[0]->txn.opening != NULL && atomic_load(&base->is_self_contained),
		.source = { .strict = h->strict,
		    .has_zone = db->time_zone[0] != '\0',
		    .has_named_zone = db->time_zone[0] != '\0' && strchr("+-", db->time_zone[0]) == NULL,
		    .takes_offsets = !db->is_mariadb && mysql_get_server_version(db->mysql) >= OFFSETS_VERSION } };

	relmq__sql_batch_begin(&b);
	while (b.added < n && !b.closed) {
		statements *s = find(h, ds[b.added]);
		size_t same = 1;
		while (
		    s != NULL && relmq__sql_set_is_shared(s) && b.added + same < n && find(h, ds[b.added + same]) == s)
			same++;
		relmq__sql_batch_add(&b, s, same);
	}

	relmq_verdict verdict = relmq__sql_batch_end(&b, ran);
	if (verdict == RELMQ_DONE && n > 1)
		h->quick = relmq__now_us() - began_us < (int64_t) *ran * QUICK_US;
	return verdict;
}

static relmq_verdict run(relmq__handler *base, relmq_delivery *d, relmq__db *db, relmq__buf *scratch)
{
	size_t ran;
	return run_batch(base, d->txn.cursor != NULL ? d->txn.cursor->unmarked : &d, 1, &ran, db, scratch, 0);
}

/* Leaves the delivery's reason as it was: that of a waiting message tells how it has failed. */
static bool has_work(const relmq__handler *h, relmq_delivery *d)
{
	char reason[sizeof(d->reason)];
	memcpy(reason, d->reason, sizeof(reason));

	const statements *s = find((const sql_handler *) h, d);
	memcpy(d->reason, reason, sizeof(reason));
	return s != NULL && s->count > 0;
}

const relmq__sql_set *relmq__handler_sql_choose(const relmq__handler *h, relmq_delivery *d)
{
	return find((const sql_handler *) h, d);
}

void relmq__handler_sql_observe(relmq__handler *h, const relmq__sql_observer *observer)
{
	((sql_handler *) h)->observer = observer;
}

/* --- open, check and close ------------------------------------------------------------------- */

/* Refuses an entry of `when` whose messages an earlier entry takes, such as "order.paid" behind "order.*". A pattern
 * with # stands for keys of any length, so it is compared only as text. */
static relmq_code check_reached(const relmq__handler_case *all, size_t index, relmq__error *err)
{
	const relmq__handler_case *c = &all[index];
	for (const relmq__handler_case *before = all; before < c; before++)
		if ((names_destination(before) || before->type[0] != '\0' || !names_destination(c)) &&
		    (strchr(c->routing_key, '#') == NULL || strcmp(before->routing_key, c->routing_key) == 0) &&
		    fits(before, amqp_cstring_bytes(c->type), c->exchange, amqp_cstring_bytes(c->routing_key)))
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "when[%zu] would never run, because when[%td] takes its messages: put it first, or remove it",
			    index, before - all);
	return RELMQ_OK;
}

/* Names the statement so that a person can find it in the configuration. */
static const char *name_statement(const sql_handler *h, const statements *s, size_t index, char name[NAME_SIZE])
{
	if (s->when == NULL)
		(void) snprintf(name, NAME_SIZE, "statement %zu", index + 1);
	else if (s->when->type[0] != '\0')
		(void) relmq__fit_text(name, NAME_SIZE, "type \"%s\", statement %zu", s->when->type, index + 1);
	else
		(void) snprintf(name, NAME_SIZE, "when[%td], statement %zu", s - h->sets, index + 1);
	return name;
}

static relmq_code fail_statement(
    const sql_handler *h, const statements *s, size_t index, const relmq__error *why, relmq__error *err)
{
	char name[NAME_SIZE];
	return relmq__fail_from(err, why->code, why->flags, why->origin, why->native, "%s: %s",
	    name_statement(h, s, index, name), why->text);
}

void relmq__handler_sql_warn(
    const relmq__handler *base, const relmq__consumer_queue *q, relmq__db *db, void (*warn)(const char *line))
{
	const sql_handler *h = (const sql_handler *) base;
	char name[NAME_SIZE], line[1024];

	for (const statements *s = h->sets; s < h->sets + h->count; s++)
		for (size_t i = 0; i < s->count; i++) {
			const char *harm = relmq__sql_locks_warning(&s->all[i], q, db);
			if (harm == NULL)
				continue;
			(void) relmq__fit_text(
			    line, sizeof(line), "queue %s: %s: %s", q->queue, name_statement(h, s, i, name), harm);
			warn(line);
		}
}

static relmq_code read_schema(relmq__handler *base, relmq__db *db, relmq__error *err)
{
	const sql_handler *h = (const sql_handler *) base;
	relmq_code code = RELMQ_OK;
	bool has_hidden_code = false, lists_variables = false, is_tracked = true;
	bool locks_rows = false, is_self_contained = !base->calls_procedures;

	for (statements *s = h->sets; s < h->sets + h->count && code == RELMQ_OK; s++) {
		code = relmq__sql_hidden_find(db, s, err);
		has_hidden_code = has_hidden_code || relmq__sql_set_needs(s)->has_hidden_code;
		if (code == RELMQ_OK && base->only_inserts)
			code = relmq__sql_inserts_find_locks(db, s->all, s->count, &locks_rows, err);
		for (size_t i = 0; code == RELMQ_OK && is_self_contained && i < s->count; i++)
			code = relmq__sql_check_self_contained(db, &s->all[i], &is_self_contained, err);
	}
	if (code == RELMQ_OK && has_hidden_code)
		code = relmq__handler_session_lists_variables(db, &lists_variables, err);
	if (code == RELMQ_OK && !is_self_contained)
		code = relmq__handler_session_is_tracked(db, &is_tracked, err);
	if (code != RELMQ_OK)
		return code;

	atomic_store(&base->needs_reset, (has_hidden_code && !lists_variables) || !is_tracked);
	atomic_store(&base->inserts_lock_rows, locks_rows);
	atomic_store(&base->is_self_contained, is_self_contained);
	return RELMQ_OK;
}

static relmq_code check(relmq__handler *base, relmq__db *db, relmq__error *err)
{
	const sql_handler *h = (const sql_handler *) base;
	relmq__error why = {}, broken = {}; /* a broken table does not stop a consumer, so all else is checked too */

	for (const statements *s = h->sets; s < h->sets + h->count; s++) {
		for (size_t i = 0; i < s->count; i++) {
			relmq_code code = relmq__sql_check_values(&s->all[i], &why);
			if (code == RELMQ_OK)
				code = relmq__sql_check_session(db, s->all, i, h->zone, &why);
			if (code == RELMQ_OK)
				code = relmq__sql_statement_check_types(&s->all[i], db, &why);
			if (code == RELMQ_OK)
				code = check_statement(db, &s->all[i].text, &why);

			bool is_broken = code == RELMQ_ECONFIG && why.flags == RELMQ_F_RETRY;
			if (code != RELMQ_OK && !is_broken)
				return fail_statement(h, s, i, &why, err);
			if (is_broken && broken.code == RELMQ_OK)
				(void) fail_statement(h, s, i, &why, &broken);
		}
	}

	relmq_code code = read_schema(base, db, err);
	for (const statements *s = h->sets; code == RELMQ_OK && s < h->sets + h->count; s++) {
		const relmq__sql_needs *needs = relmq__sql_set_needs(s);
		if (needs->refusal.code != RELMQ_OK)
			code = fail_statement(h, s, needs->refused_statement, &needs->refusal, err);
	}
	if (code != RELMQ_OK || broken.code == RELMQ_OK)
		return code;

	if (err != NULL)
		*err = broken;
	return broken.code;
}

static void close_sql(relmq__handler *base)
{
	sql_handler *h = (sql_handler *) base;

	for (size_t i = 0; i < h->count; i++) {
		for (size_t j = 0; j < h->sets[i].count; j++)
			relmq__sql_statement_close(&h->sets[i].all[j]);
		free(h->sets[i].all);
		relmq__buf_free(&h->sets[i].variables);
		relmq__buf_free(&h->sets[i].own.clear);
		relmq__sql_hidden_free(&h->sets[i]);
	}

	relmq__buf_free(&h->filled_tables);
	free(h->sets);
	free(h);
}

/* The count after for_each would be that of the last few elements, or of a statement of relmq's own. */
static relmq_code check_counts(const sql_handler *h, const statements *s, relmq__error *err)
{
	relmq__error why = {};
	for (size_t i = 0; i < s->count; i++)
		if (s->all[i].reads_a_count && (s->all[i].text.repeats || (i > 0 && s->all[i - 1].text.repeats))) {
			(void) relmq__fail(&why, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "ROW_COUNT() and FOUND_ROWS() have no meaning in or right after for_each;"
			    " use \"changes\": \"required\", or a variable");
			return fail_statement(h, s, i, &why, err);
		}
	return RELMQ_OK;
}

static relmq_code add_set(
    sql_handler *h, const relmq__handler_case *when, const relmq__statement *given, size_t count, relmq__error *err)
{
	relmq__error why = {};
	statements *s = &h->sets[h->count++];

	s->when = when;
	s->all = calloc(count > 0 ? count : 1, sizeof(*s->all));
	if (s->all == NULL)
		return relmq__fail_nomem(err);

	for (; s->count < count; s->count++) {
		if (relmq__sql_statement_open(&s->all[s->count], &given[s->count], &s->variables, &why) != RELMQ_OK)
			break;
		relmq__sql_add_assigned(&s->own.clear, s->all[s->count].text.sql);
		s->reads_json = s->reads_json || s->all[s->count].text.reads_json;
		h->base.only_inserts = h->base.only_inserts && relmq__sql_is_plain_insert(&s->all[s->count].text);
		s->may_end = s->may_end || s->all[s->count].may_end;
		s->may_use = s->may_use || s->all[s->count].results == RELMQ__MULTI_ANY;
		s->stepwise = s->stepwise ||
		    (h->unbatched && s->all[s->count].must_change &&
		        (s->count + 1 < count || s->all[s->count].text.repeats));
	}

	if (s->count < count)
		return fail_statement(h, s, s->count, &why, err);

	h->base.calls_procedures = h->base.calls_procedures || s->may_end;
	/* An INSERT with a required change is not shared: in its one count, an updated row (two) would hide an
	 * unchanged one. */
	s->shared = count == 1 && s->all[0].text.tuple_to > 0 && !s->all[0].must_change && !s->all[0].text.repeats &&
	    s->all[0].use_count == s->all[0].text.count;
	return check_counts(h, s, err);
}

static void note_filled_tables(sql_handler *h, relmq__sql_statement *st)
{
	for (relmq__sql_use *use = st->uses; use < st->uses + st->use_count; use++) {
		use->filled_tables = &h->filled_tables;
		if (use->role == RELMQ__SQL_STORED && use->table != NULL)
			relmq__buf_add(&h->filled_tables, use->table, strlen(use->table) + 1);
	}
}

static sql_handler *new_handler(size_t sets)
{
	static const relmq__handler_ops ops = { .run = run,
		.run_batch = run_batch,
		.check = check,
		.read_schema = read_schema,
		.read_ahead = read_ahead,
		.has_work = has_work,
		.close = close_sql,
		.sends_opening = true };
	sql_handler *h = calloc(1, sizeof(*h));
	if (h != NULL)
		h->sets = calloc(sets, sizeof(*h->sets));
	if (h != NULL && h->sets == NULL) {
		free(h);
		h = NULL;
	}
	if (h != NULL)
		h->base.ops = &ops;
	return h;
}

relmq_code relmq__handler_sql_open(relmq__handler **out, const relmq__handler_settings *settings, relmq__error *err)
{
	sql_handler *h = new_handler(settings->when_count + 1);
	relmq_code code = RELMQ_OK;
	if (h == NULL)
		return relmq__fail_nomem(err);

	h->strict = settings->missing == RELMQ__MISSING_REJECT;
	h->unbatched = settings->unbatched;
	h->base.only_inserts = true;

	if (settings->type_from != NULL)
		code = relmq__identity_parse_type(&h->type_from, settings->type_from, err);
	for (size_t i = 0; i < settings->when_count && code == RELMQ_OK; i++) {
		const relmq__handler_case *c = &settings->when[i];
		code = check_reached(settings->when, i, err);
		if (code == RELMQ_OK)
			code = add_set(h, c, c->statements, c->statement_count, err);
	}
	if (code == RELMQ_OK && settings->statement_count > 0)
		code = add_set(h, NULL, settings->statements, settings->statement_count, err);

	for (size_t i = 0; i < h->count && code == RELMQ_OK; i++)
		for (size_t j = 0; j < h->sets[i].count; j++)
			note_filled_tables(h, &h->sets[i].all[j]);

	if (code == RELMQ_OK)
		*out = &h->base;
	else
		close_sql(&h->base);
	return code;
}

static relmq_code open_sql(
    relmq__handler **out, const relmq__settings *s, const relmq__consumer_queue *q, relmq__error *err)
{
	(void) s;
	relmq_code code = relmq__handler_sql_open(out, &q->handler, err);
	if (code == RELMQ_OK)
		((sql_handler *) *out)->zone = q->time_zone;
	return code;
}

const relmq__handler_factory relmq__sql_factory = { .open = open_sql };
