/* schema/compare.c - replays the migrations' DDL in memory, and lists how SHOW CREATE TABLE differs from it. */
#include "schema/compare.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"

#define TEXT(t) (t).len, (t).at /* for "%.*s" */

typedef struct step { /* a statement of a migration */
	relmq__ddl_statement is;
	bool recorded, addition;
} step;

typedef struct plan {
	step *steps;
	size_t count;
	int64_t version;
} plan;

/** The comparison of one table. */
typedef struct visit {
	const plan *plan;
	const step *create, *end; /* the statement that makes the table, and the end of the plan */
	relmq__ddl_statement found;
	relmq__difference *out;
	relmq__buf clauses, checks; /* two ALTER TABLEs, so that a failing CHECK does not stop the other fixes */
} visit;

static bool is_hidden(const relmq__error *err)
{
	return err->native == ER_TABLEACCESS_DENIED_ERROR || err->native == ER_COLUMNACCESS_DENIED_ERROR;
}

/* --- what is needed --------------------------------------------------------------------------- */

static relmq_code add_series(relmq__db *db, const relmq__migrations *series, plan *p, int64_t *last, relmq__error *err)
{
	relmq_code code = relmq__db_number(db, 0, last, err, "SELECT MAX(version) FROM %s", series->table);
	if (series == &relmq__additions && code != RELMQ_OK && is_hidden(err))
		*last = -1;
	if (code != RELMQ_OK && err->native != ER_NO_SUCH_TABLE && err->native != ER_BAD_FIELD_ERROR && !is_hidden(err))
		return code;

	for (const relmq__migration *m = series->items; m < series->items + series->count; m++) {
		relmq__ddl_statement s;
		for (const char *at = m->sql; relmq__ddl_next_statement(&at, &s);) {
			step *steps = realloc(p->steps, (p->count + 1) * sizeof(*steps));
			if (steps == NULL)
				return relmq__fail_nomem(err);
			p->steps = steps;
			steps[p->count++] = (step){ s, m->version <= *last, series == &relmq__additions };
		}
	}
	return RELMQ_OK;
}

/* The next statement about the table, or v->end. */
static const step *step_after(const visit *v, const step *s)
{
	do
		s++;
	while (s < v->end && !relmq__ddl_same(s->is.table, v->create->is.table));
	return s;
}

/* Must the table have what this statement adds? The CREATE TABLE always counts, even if a copy of the database has lost
 * the record of its migrations. A column of another statement is compared if it is there. */
static bool is_in_force(const visit *v, const step *s)
{
	return s == v->create || s->recorded;
}

/* May this index be missing (outbox/indexes.h)? Not if `ready` is missing too: then the outbox has lost its indexes by
 * accident, and gets all of them back. */
static bool is_optional(const visit *v, const relmq__ddl_element *key)
{
	relmq__ddl_element ready = { .kind = RELMQ__DDL_KEY, .name = { "ready", (int) strlen("ready") } }, found;
	if (!relmq__ddl_is(v->create->is.table, "message_outbox") || !relmq__ddl_find(v->found.body, &ready, &found))
		return false;
	return relmq__ddl_is(key->name, "msg_id") ||
	    (relmq__ddl_is(key->name, "due") && v->plan->version > RELMQ__SCHEMA_BASE);
}

/* --- one table -------------------------------------------------------------------------------- */

static relmq__buf *and_then(relmq__buf *list)
{
	relmq__buf_adds(list, list->len > 0 ? ", " : "");
	return list;
}

static void say_foreign(visit *v, const char *why)
{
	relmq__buf_reset(&v->out->by_hand);
	relmq__buf_adds(&v->out->by_hand, why);
	v->out->foreign = v->out->unusable = true;
}

/* Marks a table as foreign if it lacks one of relmq's stored columns, which no dump or copy would lose. Another type
 * also makes it foreign if its migration is not recorded: it is then more likely an application's own table. */
static void check_foreign(visit *v)
{
	relmq__buf *why = &v->out->by_hand;
	relmq__ddl_text body = v->create->is.body;
	for (relmq__ddl_element needed, found; relmq__ddl_next_element(&body, &needed);) {
		if (needed.kind != RELMQ__DDL_COLUMN || relmq__ddl_has(needed.rest, "GENERATED"))
			continue;
		bool there = relmq__ddl_find(v->found.body, &needed, &found);
		if (there && (v->create->recorded || relmq__fit_type(&needed, &found)))
			continue;

		relmq__buf_addf(why, "%s%.*s", why->len > 0 ? ", " : "lacks relmq's columns ", TEXT(needed.name));
		if (there)
			relmq__buf_addf(why, " as %.*s", TEXT(needed.type));
		v->out->foreign = v->out->unusable = true;
	}
}

/* Appends what follows the column's type, with the last default that a recorded migration has given it. */
static void add_traits(visit *v, const relmq__ddl_element *column)
{
	relmq__ddl_text rest = column->rest, first = relmq__ddl_after(rest, "DEFAULT"), last = first;
	for (const step *s = v->create; s < v->end; s = step_after(v, s))
		if (s->is.kind == RELMQ__DDL_DEFAULT && s->recorded &&
		    relmq__ddl_same(relmq__ddl_after(s->is.body, "COLUMN"), column->name))
			last = relmq__ddl_after(s->is.body, "DEFAULT");

	int before = (int) (first.at - rest.at);
	relmq__buf_addf(&v->clauses, "%.*s%.*s%.*s", before, rest.at, TEXT(last), rest.len - before - first.len,
	    first.at + first.len);
}

static void compare_column(visit *v, const step *s, const relmq__ddl_element *needed)
{
	relmq__ddl_element found;
	if (!relmq__ddl_find(v->found.body, needed, &found)) {
		if (!is_in_force(v, s))
			return;
		relmq__buf_addf(and_then(&v->out->fixable), "lacks the column %.*s", TEXT(needed->name));
		relmq__buf_addf(and_then(&v->clauses), "ADD COLUMN %.*s", TEXT(needed->text));
		v->out->unusable = v->out->unusable || !s->addition;
		return;
	}

	relmq__ddl_text charset = relmq__fit_other_charset(&found, v->found.options);
	const char *lost = relmq__fit_lost_trait(needed, &found, v->found.body);
	/* Only a copy of the structure, which has no record of its migrations, counts here: MySQL before 8.0.23
	 * has added visible columns. */
	if (lost == NULL && !s->recorded && relmq__ddl_has(needed->rest, "INVISIBLE") &&
	    !relmq__ddl_has(found.rest, "INVISIBLE"))
		lost = "INVISIBLE";

	if (!relmq__fit_type(needed, &found)) {
		relmq__buf_addf(and_then(&v->out->by_hand), "has %.*s as %.*s and not as %.*s", TEXT(needed->name),
		    TEXT(found.type), TEXT(needed->type));
	} else if (charset.len > 0) {
		relmq__buf_addf(and_then(&v->out->by_hand), "has %.*s in %.*s and not in utf8mb4", TEXT(needed->name),
		    TEXT(charset));
	} else if (lost != NULL) {
		relmq__ddl_text type = relmq__fit_type_to_keep(needed, &found);
		relmq__buf_addf(and_then(&v->out->fixable), "has %.*s without %s", TEXT(needed->name), lost);
		relmq__buf_addf(and_then(&v->clauses), "MODIFY %.*s %.*s", TEXT(needed->name), TEXT(type));
		add_traits(v, needed);
	}
}

/* Is the key on an AUTO_INCREMENT column? Such a key stays unique when partitioning adds columns to it. */
static bool is_on_auto_increment(const visit *v, const relmq__ddl_element *key)
{
	relmq__ddl_element like = { .kind = RELMQ__DDL_COLUMN, .name = key->type }, column;
	return relmq__ddl_find(v->create->is.body, &like, &column) && relmq__ddl_has(column.rest, "AUTO_INCREMENT");
}

/* A later migration can replace a key. The table may have the last recorded definition, or a later one from a migration
 * that was cut short. */
static void compare_key(visit *v, const step *defining, const relmq__ddl_element *needed)
{
	relmq__ddl_element found, other;
	bool there = relmq__ddl_find(v->found.body, needed, &found), outdated = false;

	for (const step *s = v->create; s < v->end; s = step_after(v, s)) {
		if (!relmq__ddl_find(s->is.body, needed, &other))
			continue;
		bool fits = there && relmq__fit_key(&other, &found, is_on_auto_increment(v, &other));
		if ((s > defining && s->recorded) || (s >= defining && fits))
			return;
		outdated = outdated || fits;
	}

	if (is_optional(v, needed))
		return;
	if (there && !outdated) {
		relmq__buf_addf(and_then(&v->out->by_hand), "has an index %.*s that does not serve as %.*s",
		    TEXT(needed->name), TEXT(needed->text));
		return;
	}

	if (there)
		relmq__buf_addf(and_then(&v->clauses), "DROP KEY %.*s", TEXT(needed->name));
	relmq__buf_addf(and_then(&v->clauses), "ADD %.*s", TEXT(needed->text));
	relmq__buf_addf(
	    and_then(&v->out->fixable), "%s index %.*s", there ? "has an old" : "lacks the", TEXT(needed->name));
}

/* A check with the name of a column is MariaDB's own check for JSON, and does not count. */
static int count_checks(relmq__ddl_text body)
{
	int count = 0;
	relmq__ddl_text rest = body;
	for (relmq__ddl_element e, column; relmq__ddl_next_element(&rest, &e);) {
		relmq__ddl_element like = { .kind = RELMQ__DDL_COLUMN, .name = e.name };
		count += e.kind == RELMQ__DDL_CHECK && !relmq__ddl_find(body, &like, &column);
	}
	return count;
}

/* MySQL's CREATE TABLE LIKE and the tools for online changes rename checks, so the number of checks decides. */
static void compare_checks(visit *v)
{
	relmq__ddl_text body = v->create->is.body;
	int lost = count_checks(body) - count_checks(v->found.body);
	if (lost <= 0)
		return;

	relmq__buf_addf(and_then(&v->out->fixable), "lacks %d CHECK constraint%s", lost, lost == 1 ? "" : "s");
	for (relmq__ddl_element needed, found; relmq__ddl_next_element(&body, &needed);)
		if (needed.kind == RELMQ__DDL_CHECK && !relmq__ddl_find(v->found.body, &needed, &found))
			relmq__buf_addf(and_then(&v->checks), "ADD %.*s", TEXT(needed.text));
}

/* A restore onto a server with another default engine can leave MyISAM or Aria, which keep the rows but have no
 * transactions. Only these two engines are changed back automatically. */
static void compare_engine(visit *v)
{
	relmq__ddl_text engine = relmq__ddl_after(v->found.options, "ENGINE");
	bool fixable = relmq__ddl_is(engine, "MyISAM") || relmq__ddl_is(engine, "Aria");
	if (relmq__ddl_is(engine, "InnoDB"))
		return;

	relmq__buf_addf(
	    and_then(fixable ? &v->out->fixable : &v->out->by_hand), "uses %.*s and not InnoDB", TEXT(engine));
	if (fixable)
		relmq__buf_adds(and_then(&v->clauses), "ENGINE=InnoDB, ROW_FORMAT=DYNAMIC");
}

static void add_alter(visit *v, relmq__buf *clauses)
{
	if (clauses->len > 0)
		relmq__buf_addf(&v->out->script, "ALTER TABLE %s %s;\n", v->out->table, clauses->data);
	v->out->script.failed = v->out->script.failed || clauses->failed;
	relmq__buf_free(clauses);
}

static void compare_elements(visit *v)
{
	compare_engine(v);

	for (const step *s = v->create; s < v->end; s = step_after(v, s)) {
		relmq__ddl_text body = s->is.body;
		bool defines = s->is.kind == RELMQ__DDL_TABLE || s->is.kind == RELMQ__DDL_ALTER;
		for (relmq__ddl_element e; defines && relmq__ddl_next_element(&body, &e);) {
			if (e.kind == RELMQ__DDL_COLUMN)
				compare_column(v, s, &e);
			else if (e.kind == RELMQ__DDL_KEY && is_in_force(v, s))
				compare_key(v, s, &e);
		}
	}

	compare_checks(v);
	add_alter(v, &v->clauses);
	add_alter(v, &v->checks);
}

static relmq_code compare_rows(relmq__db *db, visit *v, const step *insert, relmq__error *err)
{
	int64_t needed = 0, found = 0;
	relmq__ddl_text rows = insert->is.body;
	for (relmq__ddl_text token; (token = relmq__ddl_next(&rows)).len > 0;)
		needed += token.at[0] == '(';

	relmq_code code = relmq__db_number(db, 0, &found, err, "SELECT COUNT(*) FROM %s", v->out->table);
	if (code != RELMQ_OK || found >= needed)
		return code;

	relmq__buf_addf(and_then(&v->out->fixable), "lacks %lld of its %lld rows", (long long) (needed - found),
	    (long long) needed);
	relmq__buf_addf(&v->out->script, "%.*s;\n", TEXT(insert->is.text));
	v->out->unusable = true;
	return RELMQ_OK;
}

static relmq_code compare_table(relmq__db *db, visit *v, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	check_foreign(v);
	if (v->out->foreign)
		return RELMQ_OK;

	compare_elements(v);
	for (const step *s = v->create; s < v->end && code == RELMQ_OK; s = step_after(v, s))
		if (s->is.kind == RELMQ__DDL_ROWS && s->recorded)
			code = compare_rows(db, v, s, err);
	return code;
}

/* Selects the columns that relmq's view defines with AS, which needs no right to see the view's definition. */
static relmq_code compare_view(relmq__db *db, visit *v, relmq__error *err)
{
	int64_t none = 0;
	relmq__buf sql = { 0 };
	relmq__ddl_text rest = v->create->is.body;

	relmq__buf_adds(&sql, "SELECT 1");
	while (rest.len > 0) {
		if (!relmq__ddl_is(relmq__ddl_next(&rest), "AS"))
			continue;
		relmq__ddl_text name = relmq__ddl_next(&rest);
		relmq__buf_addf(&sql, ", %.*s", TEXT(name));
	}
	relmq__buf_addf(&sql, " FROM %s LIMIT 0", v->out->table);

	relmq_code code = relmq__db_number(db, 0, &none, err, "%s", relmq__buf_text(&sql));
	relmq__buf_free(&sql);
	if (code != RELMQ_EDB || err->native != ER_BAD_FIELD_ERROR)
		return code;

	say_foreign(v, "is a view with other columns than relmq's");
	return RELMQ_OK;
}

/* Finds a view that an interrupted restore has left: a dump first creates each view from constants, and replaces it
 * only at the end. */
static void check_placeholder(visit *v, const char *definition)
{
	if (v->out->foreign || strstr(definition, " from ") != NULL)
		return;
	relmq__buf_adds(&v->out->fixable, "is a dump's placeholder, which reads no table");
	relmq__buf_addf(&v->out->script, "%.*s;\n", TEXT(v->create->is.text));
}

static void say_missing(visit *v)
{
	if (!v->create->recorded)
		return;

	v->out->unusable = true;
	relmq__buf_adds(&v->out->fixable, "is missing");
	v->out->gone = v->create->is.kind == RELMQ__DDL_TABLE;
	if (v->out->gone)
		relmq__buf_adds(&v->out->fixable, " with all its rows, which only a backup has");

	for (const step *s = v->create; s < v->end; s = step_after(v, s))
		if (s->recorded)
			relmq__buf_addf(&v->out->script, "%.*s;\n", TEXT(s->is.text));
}

/* ER_VIEW_INVALID is no difference of the view: its table is missing, and is reported as such. */
static relmq_code compare_one(relmq__db *db, visit *v, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	bool view = v->create->is.kind == RELMQ__DDL_VIEW;
	relmq_code code = relmq__db_askf(db, &res, err, "SHOW CREATE TABLE %s", v->out->table);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	if (row != NULL && row[1] != NULL)
		v->found = relmq__ddl_statement_of(row[1], strlen(row[1]));

	if (row != NULL && v->found.kind != v->create->is.kind)
		say_foreign(v, view ? "is a table, and relmq needs the name for a view" : "is not a table");
	else if (view && (row != NULL || is_hidden(err)))
		code = compare_view(db, v, err);
	else if (row != NULL)
		code = compare_table(db, v, err);

	if (view && code == RELMQ_OK && row != NULL && row[1] != NULL)
		check_placeholder(v, row[1]);
	mysql_free_result(res);

	if (code != RELMQ_EDB)
		return code;
	if (err->native == ER_NO_SUCH_TABLE)
		say_missing(v);
	return err->native == ER_NO_SUCH_TABLE || err->native == ER_VIEW_INVALID || is_hidden(err) ? RELMQ_OK : code;
}

/* --- all tables ------------------------------------------------------------------------------- */

static relmq_code add_difference(
    relmq__db *db, const plan *p, const step *create, relmq__differences *all, relmq__error *err)
{
	relmq__difference *d = &all->items[all->count];
	visit v = { .plan = p, .create = create, .end = p->steps + p->count, .out = d };
	(void) snprintf(d->table, sizeof(d->table), "%.*s", TEXT(create->is.table));

	relmq_code code = compare_one(db, &v, err);
	bool failed = d->fixable.failed || d->by_hand.failed || d->script.failed;
	if (failed || d->fixable.len + d->by_hand.len > 0)
		all->count++;
	return failed ? relmq__fail_nomem(err) : code;
}

static relmq_code compare_all(relmq__db *db, const plan *p, relmq__differences *out, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	out->items = calloc(p->count + 1, sizeof(*out->items));
	if (out->items == NULL)
		return relmq__fail_nomem(err);

	for (size_t i = 0; i < p->count && code == RELMQ_OK; i++)
		if (p->steps[i].is.kind == RELMQ__DDL_TABLE || p->steps[i].is.kind == RELMQ__DDL_VIEW)
			code = add_difference(db, p, &p->steps[i], out, err);
	return code;
}

relmq_code relmq__schema_compare(
    relmq__db *db, const relmq__migrations *versions, relmq__differences *out, relmq__error *err)
{
	plan p = { 0 };
	int64_t additions = 0;
	relmq__error failure = {};
	*out = (relmq__differences){ 0 };

	relmq_code code = add_series(db, versions, &p, &p.version, &failure);
	if (code == RELMQ_OK)
		code = add_series(db, &relmq__additions, &p, &additions, &failure);
	if (code == RELMQ_OK && p.version <= versions->count)
		code = compare_all(db, &p, out, &failure);
	free(p.steps);

	if (code == RELMQ_OK) {
		db->class = RELMQ__DB_OK;
		out->additions = (int) additions;
		return code;
	}

	relmq__differences_free(out);
	if (err != NULL)
		*err = failure;
	return code;
}

void relmq__differences_free(relmq__differences *all)
{
	for (size_t i = 0; i < all->count; i++) {
		relmq__buf_free(&all->items[i].fixable);
		relmq__buf_free(&all->items[i].by_hand);
		relmq__buf_free(&all->items[i].script);
	}
	free(all->items);
	*all = (relmq__differences){ 0 };
}

const relmq__difference *relmq__differences_foreign(const relmq__differences *all)
{
	for (size_t i = 0; i < all->count; i++)
		if (all->items[i].foreign)
			return &all->items[i];
	return NULL;
}
