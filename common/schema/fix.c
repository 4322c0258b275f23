/* schema/fix.c - runs the statements that fix a table, and notes what is left for an operator. */
#include "schema/fix.h"

#include "base/error.h"
#include "base/failpoint.h"

enum { FEW_ROWS = 100000 }; /* a table of this size is copied within seconds */

static void tell(relmq__fix_note *note, bool fixed, relmq__buf *line)
{
	for (size_t i = 0; i < line->len; i++)
		if ((unsigned char) line->data[i] < ' ')
			line->data[i] = ' ';
	if (note != NULL && line->len > 0)
		note(fixed, line->data);
	relmq__buf_free(line);
}

relmq_code relmq__fix_refuse_foreign(
    const relmq__db *db, const relmq__differences *all, relmq__fix_note *note, relmq__error *err)
{
	const relmq__difference *first = relmq__differences_foreign(all);
	for (size_t i = 0; i < all->count; i++) {
		relmq__buf line = { 0 };
		if (all->items[i].foreign)
			relmq__buf_addf(&line, "%s %s", all->items[i].table, all->items[i].by_hand.data);
		tell(note, false, &line);
	}

	if (first == NULL)
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ESCHEMA, RELMQ_F_FATAL,
	    "%s.%s is not relmq's, so nothing was changed: rename that table, or give relmq a database of its own",
	    db->settings->database, first->table);
}

/* Stops at the first statement that the server refuses, and notes what is left to do. */
static relmq_code run_script(
    const relmq__migrate_lock *lock, const relmq__difference *d, relmq__fix_note *note, bool *fixed, relmq__error *err)
{
	relmq__buf line = { 0 };
	relmq__error failure = {};
	relmq_code code = RELMQ_OK;
	relmq__ddl_statement s = { 0 };
	int64_t few_rows = RELMQ_FAIL_NUMBER("schema.few_rows", FEW_ROWS);
	for (const char *at = d->script.data; code == RELMQ_OK && relmq__ddl_next_statement(&at, &s);)
		code = relmq__statement_run(lock, &s, few_rows, note, &failure);

	*fixed = code == RELMQ_OK;
	if (*fixed)
		relmq__buf_addf(&line, "fixed: %s %s", d->table, d->fixable.data);
	else
		relmq__buf_addf(&line, "%s %s, and was not fixed (%s)", d->table, d->fixable.data, failure.text);
	if (!*fixed && s.kind == RELMQ__DDL_ALTER)
		relmq__buf_addf(&line, "; this is left to do: %s", s.text.at);
	tell(note, *fixed, &line);

	if (*fixed || (code == RELMQ_EDB && lock->db->class == RELMQ__DB_PERMANENT))
		return RELMQ_OK;
	if (err != NULL)
		*err = failure;
	return code;
}

relmq_code relmq__fix(const relmq__migrate_lock *lock, const relmq__differences *all, relmq__fix_note *note,
    relmq__error *left, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; i < all->count && code == RELMQ_OK; i++) {
		const relmq__difference *d = &all->items[i];
		relmq__buf line = { 0 };
		bool fixed = true;

		if (d->script.len > 0)
			code = run_script(lock, d, note, &fixed, err);

		if (d->by_hand.len > 0)
			relmq__buf_addf(&line, "%s %s", d->table, d->by_hand.data);
		tell(note, false, &line);

		if (!fixed || d->by_hand.len > 0)
			(void) relmq__fail(left, RELMQ_ESCHEMA, RELMQ_F_FATAL,
			    "%s.%s differs from what relmq needs: alter that table, and run `relmq migrate` again",
			    lock->db->settings->database, d->table);
	}
	return code;
}
