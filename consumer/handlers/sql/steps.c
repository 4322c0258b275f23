/* consumer/handlers/sql/steps.c - runs a batch's multi-query, and attributes each failure to its message and
 * statement. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/fit.h"
#include "base/utf8.h"
#include "consumer/handlers/sql/batch.h"
#include "consumer/transaction/done_cursor.h"
#include "db/cause.h"

enum {
	WARNS_MS = 60000 /* a statement that has caused a warning is expected to do so for this long */
};

typedef relmq__sql_batch batch;
typedef relmq__sql_statement statement;
typedef relmq__sql_step step;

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

/* The SQLSTATE of the error that IGNORE has turned into this warning. NULL: the warning stands for no error, or for the
 * duplicate key that IGNORE is meant to skip. */
static const char *state_of_ignored(unsigned number)
{
	enum { MARIADB_CHECK_FAILED = 4025 };

	switch (number) {
	case ER_NO_REFERENCED_ROW:
	case ER_NO_REFERENCED_ROW_2:
	case ER_ROW_IS_REFERENCED:
	case ER_ROW_IS_REFERENCED_2:
	case MARIADB_CHECK_FAILED:
		return "23000";
	case ER_SUBQUERY_NO_1_ROW:
		return "21000";
	case ER_DIVISION_BY_ZERO:
		return "22012";
	case ER_NO_PARTITION_FOR_GIVEN_VALUE_SILENT:
	case ER_ROW_DOES_NOT_MATCH_GIVEN_PARTITION_SET:
		return "HY000";
	default:
		return relmq__db_cause_of(number, "") != RELMQ__CAUSED_BY_UNKNOWN ? "HY000" : NULL;
	}
}

/* Reads the result of SHOW WARNINGS, and fails with the server's words. RELMQ_EINVAL: a value was cut, clipped or
 * misread. RELMQ_EDB: the error that the statement would have had without its IGNORE.
 * Ignores the level Note, which tells of a computed result that its column rounded, as the statement intends. */
static relmq_code read_warnings(MYSQL_RES *rows, const statement *st, relmq__error *err)
{
	enum { LEVEL, NUMBER, TEXT };

	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;) {
		int number = (int) strtol(row[NUMBER], NULL, 10);
		if (strcmp(row[LEVEL], "Note") == 0)
			continue;
		if (changes_a_value(number))
			return relmq__fail(
			    err, RELMQ_EINVAL, 0, "the server changed a value, warning %s: %s", row[NUMBER], row[TEXT]);

		const char *state = st->ignores ? state_of_ignored((unsigned) number) : NULL;
		if (state != NULL) {
			relmq_code code = relmq__fail_from(err, RELMQ_EDB, 0, RELMQ_FROM_MYSQL, number,
			    "error %d: %s; IGNORE may skip only a duplicate key", number, row[TEXT]);
			(void) snprintf(err->sqlstate, sizeof(err->sqlstate), "%s", state);
			return code;
		}
	}
	return RELMQ_OK;
}

/* --- the steps ------------------------------------------------------------------------------- */

static const step *step_at(const batch *b, size_t i)
{
	return (const step *) (const void *) b->steps.data + i;
}

void relmq__sql_step_add(batch *b, step s, relmq__multi_query_kind kind)
{
	relmq__buf_add(&b->steps, &s, sizeof(s));
	(void) relmq__multi_query_add(&b->multi, b->sql, kind);
}

void relmq__sql_step_add_own(batch *b, step s, relmq__sql_step_role r, const char *sql)
{
	s.role = r;
	relmq__buf_reset(b->sql);
	relmq__buf_adds(b->sql, sql);

	if (r == RELMQ__STEP_WARNINGS || r == RELMQ__STEP_VARIABLES || r == RELMQ__STEP_IDS)
		relmq__sql_step_add(b, s, RELMQ__MULTI_ROWS);
	else if (r == RELMQ__STEP_OWN || r == RELMQ__STEP_CLOCK_GUARD || r == RELMQ__STEP_SAVED_COUNT)
		relmq__sql_step_add(b, s, RELMQ__MULTI_VARIABLES);
	else
		relmq__sql_step_add(b, s, RELMQ__MULTI_PLAIN);
}

/* --- failures -------------------------------------------------------------------------------- */

const char *relmq__sql_step_name(const step *s, char out[RELMQ__STEP_NAME_SIZE])
{
	enum { PATH_SHOWN = 100 };
	char last[32] = "";
	if (s->elements == 0) {
		(void) snprintf(out, RELMQ__STEP_NAME_SIZE, "statement %zu", s->index + 1);
		return out;
	}

	const relmq__sql_array *a = &s->set->all[s->index].array;
	if (s->elements > 1)
		(void) snprintf(last, sizeof(last), " to %zu", s->element + s->elements - 1);
	(void) relmq__fit_text(out, RELMQ__STEP_NAME_SIZE, "statement %zu for %.*s[%zu%s]", s->index + 1,
	    (int) relmq__utf8_cut(a->name, (size_t) a->len, PATH_SHOWN), a->name, s->element, last);
	return out;
}

void relmq__sql_batch_fail(batch *b, size_t message, relmq_verdict verdict, bool is_message_fault)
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
static const char *without_statement(const relmq__error *err)
{
	char prefix[32];
	(void) snprintf(prefix, sizeof(prefix), "error %d: ", err->native);
	const char *words = strstr(err->text, prefix);
	return words != NULL ? words : err->text;
}

void relmq__sql_step_fail_with(batch *b, const step *s, const relmq__error *err)
{
	char name[RELMQ__STEP_NAME_SIZE];
	bool refused = err->code == RELMQ_ETOOBIG || err->code == RELMQ_EINVAL;
	bool is_cut = relmq__timeout_exceeded(b->db);
	bool its_own = refused || relmq__db_met_lock(err) || relmq__db_took_too_long(err) || is_cut ||
	    (err->code == RELMQ_EDB && err->flags == 0);

	/* A UNIQUE key is often meant to stop a repeat, which then fails and fails again. */
	relmq_delivery *d = b->ds[s->message];
	bool has_met_key = err->code == RELMQ_EDB && err->native == ER_DUP_ENTRY && s->role == RELMQ__STEP_EFFECT;
	bool lacks_once_per = !relmq__delivery_has_step(d) && d->saga.role == RELMQ__ROLE_NONE;
	const char *advice = has_met_key && lacks_once_per ? "; to drop repeats, set once_per" : "";

	if (err->code == RELMQ_EDB)
		d->handler.cause = relmq__db_find_cause(b->db, (unsigned) err->native, err->sqlstate, err->text);

	relmq_delivery_reason(d, "%s: %s%s", relmq__sql_step_name(s, name), without_statement(err), advice);
	relmq__sql_batch_fail(b, s->message, refused ? RELMQ_REJECT : RELMQ_RETRY,
	    its_own && s->role == RELMQ__STEP_EFFECT && s->messages == 1);
}

/* A required change is missing. The row may still be on its way, as with a foreign key, so the message is retried. But
 * for a saga "no stock left" is an answer, which should not wait through the retries. The reason goes to other
 * services, so it quotes the SQL only up to its first string, which may be secret. */
static void fail_unchanged(batch *b, const step *s)
{
	enum { EXCERPT_MAX = 120 };
	const char *sql = s->set->all[s->index].text.sql;
	char name[RELMQ__STEP_NAME_SIZE];
	int n = 0;
	while (n < EXCERPT_MAX && sql[n] >= ' ' && sql[n] <= '~' && sql[n] != '\'' && sql[n] != '"')
		n++;

	relmq_delivery *d = b->ds[s->message];
	d->handler.cause = RELMQ__CAUSED_BY_MESSAGE;
	relmq_delivery_reason(
	    d, "%s changed no row: %.*s%s", relmq__sql_step_name(s, name), n, sql, sql[n] != '\0' ? "..." : "");
	relmq__sql_batch_fail(b, s->message, d->saga.role == RELMQ__ROLE_NONE ? RELMQ_RETRY : RELMQ_REJECT, true);
}

/* --- results --------------------------------------------------------------------------------- */

/* Each statement wipes the warnings of the one before. So if no SHOW WARNINGS followed in time, the batch or the single
 * message must run again. */
static bool check_warnings(batch *b, size_t i)
{
	relmq__error err = {};
	const step s = *step_at(b, i);
	atomic_store(&s.set->all[s.index].warns_until_ms, relmq__now_ms() + WARNS_MS);

	relmq_code code = RELMQ_OK;
	if (i + 1 == b->multi.count) {
		relmq__sql_step_add_own(b, s, RELMQ__STEP_WARNINGS, "SHOW WARNINGS");
		code = b->steps.failed ? relmq__fail_nomem(&err) : relmq__multi_query_run(b->db, &b->multi, &err);
	}

	size_t next = i + 1;
	if (code == RELMQ_OK && step_at(b, next)->role == RELMQ__STEP_SAVED_COUNT)
		next++;

	bool was_asked = code == RELMQ_OK && step_at(b, next)->role == RELMQ__STEP_WARNINGS;
	if (code == RELMQ_OK && !was_asked && b->may_repeat)
		b->ds[0]->txn.opening->has_missed_warning = true;

	bool shown = was_asked && next < b->multi.done;
	MYSQL_RES *rows = shown ? b->multi.results[next].rows : NULL;
	if (rows != NULL)
		code = read_warnings(rows, &s.set->all[s.index], &err);
	if (rows != NULL && mysql_num_rows(rows) == 0)
		code = relmq__fail(&err, RELMQ_EINVAL, 0,
		    "the server hides a warning, so it may have changed a value; set its max_error_count above 0");
	if (code == RELMQ_OK &&
	    (rows == NULL || (s.messages > 1 && mysql_num_rows(rows) < b->multi.results[i].warnings)))
		code = relmq__fail(&err, RELMQ_EINTERNAL, 0, "the server has not shown all warnings");

	if (code == RELMQ_OK && s.set->all[s.index].ignores && mysql_num_rows(rows) < b->multi.results[i].warnings)
		code = relmq__fail(&err, RELMQ_EINVAL, 0,
		    "IGNORE has left more warnings than the server lists, so it may have lost a row or cut a value; skip"
		    " duplicates by ON DUPLICATE KEY UPDATE or WHERE NOT EXISTS instead");

	if (code != RELMQ_OK)
		relmq__sql_step_fail_with(b, &s, &err);
	return code == RELMQ_OK;
}

static bool check_result(batch *b, size_t i)
{
	if (b->observer != NULL)
		b->observer->ran(
		    &step_at(b, i)->set->all[step_at(b, i)->index], step_at(b, i)->element, &b->multi.results[i]);

	if (b->multi.results[i].warnings > 0 &&
	    relmq__sql_heeds_warnings(&step_at(b, i)->set->all[step_at(b, i)->index])) {
		if (!check_warnings(b, i))
			return false;
	}

	const step *s = step_at(b, i);
	atomic_store(&s->set->all[s->index].has_run, true);
	if (s->set->all[s->index].may_end && strcasestr(s->set->all[s->index].text.sql, "SET ROLE") != NULL)
		b->db->state.changed = true; /* MySQL does not flag it, and allows it in no routine */

	if (!s->set->all[s->index].must_change || b->multi.results[i].affected > 0)
		return true;
	fail_unchanged(b, s);
	return false;
}

/* Each row names a column that has run out. The message may have changed or skipped the row with the last id instead of
 * adding its own. */
static bool check_ids(batch *b, size_t i)
{
	const step *s = step_at(b, i);
	MYSQL_ROW row = b->multi.results[i].rows != NULL ? mysql_fetch_row(b->multi.results[i].rows) : NULL;
	if (row == NULL)
		return true;

	relmq_delivery *d = b->ds[s->message];
	d->handler.cause = RELMQ__CAUSED_BY_DATABASE;
	relmq_delivery_reason(d,
	    "the AUTO_INCREMENT column %s has run out, so each new row would count as a duplicate; give it a larger type",
	    row[0]);
	relmq__sql_batch_fail(b, s->message, RELMQ_RETRY, s->messages == 1);
	return false;
}

static void check_stop(batch *b, const step *s, bool has_failed, const relmq__error *err)
{
	b->closed = true;
	b->added = s->message;

	if (s->role == RELMQ__STEP_END_GUARD && err->native == ER_SP_DOES_NOT_EXIST) {
		b->added += s->messages;
		b->ended = true;
		s->set->trust = RELMQ__SQL_ENDS;
	} else if (!has_failed && (s->role != RELMQ__STEP_CLOCK_GUARD || err->native != ER_DATA_OUT_OF_RANGE)) {
		relmq__sql_step_fail_with(b, s, err);
	}
}

bool relmq__sql_batch_flush(batch *b)
{
	relmq__error err = {};
	size_t failed = SIZE_MAX; /* the message that failed last; only its first failure gives its reason */
	if (b->steps.failed) {
		relmq_delivery_reason(b->ds[0], "out of memory");
		relmq__sql_batch_fail(b, 0, RELMQ_RETRY, false);
		return false;
	}

	bool whole = true;
	if (b->steps.len > 0)
		whole = relmq__multi_query_run(b->db, &b->multi, &err) == RELMQ_OK;
	size_t done = b->multi.done;

	if (b->opening != NULL)
		relmq__opening_read(b->opening, &b->multi, &err);
	b->opening = NULL;

	for (size_t i = 0; i < done; i++) {
		if (step_at(b, i)->role == RELMQ__STEP_SAVEPOINT && b->ds[0]->txn.cursor != NULL)
			b->ds[0]->txn.cursor->unmarked = b->ds + step_at(b, i)->message;
		if (step_at(b, i)->role == RELMQ__STEP_VARIABLES && b->multi.results[i].rows != NULL)
			b->db->state.changed |= mysql_num_rows(b->multi.results[i].rows) > 0;
		if (step_at(b, i)->message == failed)
			continue;

		bool has_passed = true;
		if (step_at(b, i)->role == RELMQ__STEP_EFFECT)
			has_passed = check_result(b, i);
		else if (step_at(b, i)->role == RELMQ__STEP_IDS)
			has_passed = check_ids(b, i);
		if (!has_passed)
			failed = step_at(b, i)->message;
	}

	if (!whole)
		check_stop(b, step_at(b, done), step_at(b, done)->message == failed, &err);

	relmq__multi_query_reset(&b->multi);
	relmq__buf_reset(&b->steps);
	return whole && b->failure == 0;
}
