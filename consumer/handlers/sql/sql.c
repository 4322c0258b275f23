/* consumer/handlers/sql/sql.c - the `sql` kind: statements with named parameters run in the inbox transaction, so a
 * message takes effect once without any code. */
#include <stdint.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "consumer/delivery/delivery.h"
#include "consumer/delivery/identity.h"
#include "consumer/handlers/handler.h"
#include "consumer/handlers/sql/check.h"
#include "consumer/handlers/sql/statement.h"
#include "consumer/handlers/sql/warnings.h"

/* A batch's statement ends with the tuple that reaches this size. A longer statement is no faster, and every server
 * accepts a packet of this size by default. */
enum { STATEMENT_BYTES = 1 << 20 };

typedef relmq__sql_statement statement;

/* The statements for one message type. */
typedef struct statements {
	const char *type; /* borrowed; NULL: for all other types */
	statement *all;
	size_t count;
	bool reads_json; /* some statement reads the payload as JSON */
	bool shared;     /* a single INSERT that can serve many messages */
} statements;

typedef struct sql_handler {
	relmq__handler base;
	statements *sets; /* the set for all other types comes last */
	size_t count;
	bool strict;
	relmq__identity type_from;
} sql_handler;

static bool is_type(const char *name, amqp_bytes_t type)
{
	return strlen(name) == type.len && (type.len == 0 || memcmp(name, type.bytes, type.len) == 0);
}

/* NULL: the delivery's reason says why. */
static const statements *find(const sql_handler *h, relmq_delivery *d)
{
	if (!relmq__identity_give_type(&h->type_from, d))
		return NULL;
	amqp_bytes_t type = relmq__delivery_type_bytes(d);
	const statements *s = h->sets;
	for (; s < h->sets + h->count; s++)
		if (s->type == NULL || is_type(s->type, type))
			return s;
	relmq_delivery_reason(d, "no statements for type \"%.255s\"", relmq_delivery_type(d));
	return NULL;
}

/* --- one statement ---------------------------------------------------------------------------- */

static relmq_code execute(relmq__db *db, const relmq__buf *sql, uint64_t *changed, relmq_error *err)
{
	if (sql->failed)
		return relmq__fail_nomem(err);
	relmq_code code = relmq__db_check_size(db, sql->len, err);
	return code == RELMQ_OK ? relmq__db_exec(db, sql->data, sql->len, changed, err) : code;
}

/* Drops the quoted start of the statement from the error. The number already identifies the statement, and a one-line
 * listing needs the room for the server's words. */
static const char *what_counts(const relmq_error *err)
{
	char mark[32];
	(void) snprintf(mark, sizeof(mark), "error %d: ", err->native);
	const char *words = strstr(err->text, mark);
	return words != NULL ? words : err->text;
}

static relmq_verdict failed(relmq_delivery *d, size_t number, const relmq_error *err)
{
	relmq_delivery_reason(d, "statement %zu: %s", number, what_counts(err));
	return err->code == RELMQ_ETOOBIG || err->code == RELMQ_EINVAL ? RELMQ_REJECT : RELMQ_RETRY;
}

/* REJECT, because "no stock left" is an answer, and a saga should not wait through the retry tiers for it. The reason
 * travels to other services, so its excerpt ends before the first quoted text, which may be secret. */
static relmq_verdict unchanged(relmq_delivery *d, size_t number, const char *sql)
{
	enum { EXCERPT_MAX = 120 };
	int n = 0;
	while (n < EXCERPT_MAX && sql[n] >= ' ' && sql[n] <= '~' && sql[n] != '\'' && sql[n] != '"')
		n++;
	relmq_delivery_reason(d, "statement %zu changed no row: %.*s%s", number, n, sql, sql[n] != '\0' ? "..." : "");
	return RELMQ_REJECT;
}

/* --- messages --------------------------------------------------------------------------------- */

/* Before the first statement, because a question between two of them would change ROW_COUNT(). */
static relmq_verdict learn_types(const statements *s, relmq_delivery *d, relmq__db *db)
{
	relmq_error err = RELMQ_ERROR_INIT;
	for (size_t i = 0; i < s->count; i++)
		if (relmq__sql_statement_learn(&s->all[i], db, false, &err) != RELMQ_OK)
			return failed(d, i + 1, &err);
	return RELMQ_DONE;
}

static bool render(statement *s, relmq__sql_source *source, relmq__buf *sql)
{
	relmq__buf_reset(sql);
	source->fault = NULL;
	relmq__sql_statement_render(s, 0, s->text.count, source, sql);
	return source->fault == NULL;
}

/* No message is parked by types that an ALTER TABLE has outdated. */
static relmq_verdict render_or_refuse(
    size_t number, statement *s, relmq__sql_source *source, relmq__db *db, relmq__buf *sql)
{
	relmq_error err = RELMQ_ERROR_INIT;
	if (render(s, source, sql))
		return RELMQ_DONE;
	if (relmq__sql_statement_learn(s, db, true, &err) != RELMQ_OK)
		return failed(source->d, number, &err);
	if (!render(s, source, sql)) {
		relmq_delivery_reason(source->d, "statement %zu: %.*s %s", number, (int) source->fault->len,
		    source->fault->text, source->why);
		return RELMQ_REJECT;
	}
	if (!s->reads_a_count)
		return RELMQ_DONE;
	relmq_delivery_reason(source->d, "statement %zu: a column's type has just changed", number);
	return RELMQ_RETRY;
}

static relmq_verdict run_statement(
    const statements *set, size_t i, relmq__sql_source *source, relmq__db *db, relmq__buf *sql)
{
	relmq_error err = RELMQ_ERROR_INIT;
	statement *s = &set->all[i];
	uint64_t changed = 0;
	bool all_seen, may_ask = i + 1 == set->count || !set->all[i + 1].reads_a_count;
	relmq_verdict verdict = render_or_refuse(i + 1, s, source, db, sql);
	if (verdict != RELMQ_DONE)
		return verdict;
	if (execute(db, sql, &changed, &err) != RELMQ_OK ||
	    (s->takes_values && may_ask && relmq__sql_check_warnings(db, &all_seen, &err) != RELMQ_OK))
		return failed(source->d, i + 1, &err);
	return s->must_change && changed == 0 ? unchanged(source->d, i + 1, s->text.sql) : RELMQ_DONE;
}

static relmq_verdict run(relmq__handler *base, relmq_delivery *d, relmq__db *db, relmq__buf *scratch)
{
	const sql_handler *h = (const sql_handler *) base;
	const statements *s = find(h, d);
	if (s == NULL)
		return RELMQ_REJECT;
	relmq__sql_source source = { .mysql = db->mysql, .strict = h->strict };
	relmq_verdict verdict =
	    relmq__sql_source_begin(&source, d, s->reads_json) ? learn_types(s, d, db) : RELMQ_REJECT;
	for (size_t i = 0; i < s->count && verdict == RELMQ_DONE; i++)
		verdict = run_statement(s, i, &source, db, scratch);
	relmq__sql_source_free(&source);
	relmq__buf_trim(scratch, 2 * STATEMENT_BYTES); /* large messages are rare */
	return verdict;
}

/* Renders one INSERT for as many of `ds` as fit, and returns their number; 0 if one of them is invalid. */
static size_t render_shared(const sql_handler *h, const statements *s, relmq_delivery **ds, size_t n,
    relmq__sql_source *source, relmq__buf *sql)
{
	const relmq__sql_template *t = &s->all[0].text;
	size_t i = 0;
	relmq__buf_reset(sql);
	relmq__sql_statement_render(s->all, 0, t->tuple_from, source, sql);
	do {
		if (!relmq__sql_source_begin(source, ds[i], s->reads_json))
			return 0;
		if (i > 0)
			relmq__buf_add(sql, ",", 1);
		relmq__sql_statement_render(s->all, t->tuple_from, t->tuple_to, source, sql);
	} while (++i < n && sql->len < STATEMENT_BYTES && !sql->failed && find(h, ds[i]) == s);
	relmq__sql_statement_render(s->all, t->tuple_to, t->count, source, sql);
	return source->fault == NULL ? i : 0;
}

static relmq_verdict run_batch(
    relmq__handler *base, relmq_delivery **ds, size_t n, size_t *ran, relmq__db *db, relmq__buf *scratch)
{
	const sql_handler *h = (const sql_handler *) base;
	const statements *s = find(h, ds[0]);
	relmq__sql_source source = { .mysql = db->mysql, .strict = h->strict };
	bool all_seen = false;
	*ran = 1;
	if (s == NULL || !s->shared)
		return run(base, ds[0], db, scratch);
	if (learn_types(s, ds[0], db) != RELMQ_DONE)
		return RELMQ_RETRY;
	*ran = render_shared(h, s, ds, n, &source, scratch);
	relmq__sql_source_free(&source);
	bool done = *ran > 0 && execute(db, scratch, NULL, NULL) == RELMQ_OK &&
	    relmq__sql_check_warnings(db, &all_seen, NULL) == RELMQ_OK && all_seen;
	return done ? RELMQ_DONE : RELMQ_RETRY;
}

/* --- open, check and close -------------------------------------------------------------------- */

/* Names the statement so that a person can find it in the configuration. */
static relmq_code fail_statement(const statements *s, size_t index, const relmq_error *why, relmq_error *err)
{
	if (s->type == NULL)
		return relmq__fail_from(
		    err, why->code, why->flags, why->origin, why->native, "statement %zu: %s", index + 1, why->text);
	return relmq__fail_from(err, why->code, why->flags, why->origin, why->native,
	    "type \"%.60s\", statement %zu: %s", s->type, index + 1, why->text);
}

static relmq_code check(relmq__handler *base, relmq__db *db, relmq_error *err)
{
	const sql_handler *h = (const sql_handler *) base;
	relmq_error why = RELMQ_ERROR_INIT;
	for (size_t i = 0; i < h->count; i++)
		for (size_t j = 0; j < h->sets[i].count; j++)
			if (relmq__sql_check(db, &h->sets[i].all[j].text, &why) != RELMQ_OK)
				return fail_statement(&h->sets[i], j, &why, err);
	return RELMQ_OK;
}

static void close_sql(relmq__handler *base)
{
	sql_handler *h = (sql_handler *) base;
	for (size_t i = 0; i < h->count; i++) {
		for (size_t j = 0; j < h->sets[i].count; j++)
			relmq__sql_statement_close(&h->sets[i].all[j]);
		free(h->sets[i].all);
	}
	free(h->sets);
	free(h);
}

static relmq_code add_set(
    sql_handler *h, const char *type, const relmq__statement *given, size_t count, relmq_error *err)
{
	relmq_error why = RELMQ_ERROR_INIT;
	statements *s = &h->sets[h->count++];
	s->type = type;
	s->all = calloc(count > 0 ? count : 1, sizeof(*s->all));
	if (s->all == NULL)
		return relmq__fail_nomem(err);
	for (; s->count < count; s->count++) {
		if (relmq__sql_statement_open(&s->all[s->count], &given[s->count], &why) != RELMQ_OK)
			return fail_statement(s, s->count, &why, err);
		s->reads_json = s->reads_json || s->all[s->count].text.reads_json;
	}
	/* A merged INSERT has one count, in which an updated row (two) hides an unchanged one. */
	s->shared = count == 1 && s->all[0].text.tuple_to > 0 && !s->all[0].must_change;
	return RELMQ_OK;
}

static sql_handler *new_handler(size_t sets)
{
	static const relmq__handler_ops ops = {
		.run = run, .run_batch = run_batch, .check = check, .close = close_sql
	};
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

relmq_code relmq__handler_sql_open(relmq__handler **out, const relmq__handler_settings *settings, relmq_error *err)
{
	sql_handler *h = new_handler(settings->when_count + 1);
	relmq_code code = RELMQ_OK;
	if (h == NULL)
		return relmq__fail_nomem(err);
	h->strict = settings->missing == RELMQ__MISSING_REJECT;
	if (settings->type_from != NULL)
		code = relmq__identity_parse_type(&h->type_from, settings->type_from, err);
	for (size_t i = 0; i < settings->when_count && code == RELMQ_OK; i++) {
		const relmq__handler_case *c = &settings->when[i];
		code = add_set(h, c->type, c->statements, c->statement_count, err);
	}
	if (code == RELMQ_OK && settings->statement_count > 0)
		code = add_set(h, NULL, settings->statements, settings->statement_count, err);
	if (code == RELMQ_OK)
		*out = &h->base;
	else
		close_sql(&h->base);
	return code;
}
