/* consumer/handlers/sql/statement.h - one statement of the configuration, with the types that its parameters meet.
 *
 * All workers share it. The types are asked for again after a second, so that an ALTER TABLE needs no restart.
 * The lock is never held while the server is asked. */
#ifndef RELMQ_CONSUMER_HANDLERS_SQL_STATEMENT_H
#define RELMQ_CONSUMER_HANDLERS_SQL_STATEMENT_H

#include <pthread.h>
#include <stdatomic.h>

#include "consumer/handlers/sql/array.h"
#include "consumer/handlers/sql/convert.h"
#include "consumer/handlers/sql/tokens.h"
#include "consumer/handlers/sql/value.h"
#include "db/multi_query.h"
#include "db/session.h"

typedef struct relmq__sql_statement {
	relmq__sql_template text;
	relmq__sql_use *uses; /* one for each part of `text`, then one for each carrier (carry.h) */
	size_t use_count;
	relmq__sql_array array; /* if text.repeats */
	bool must_change;
	bool merges_elements; /* one INSERT can store many elements of the array */
	bool counts_changes;  /* an INSERT, UPDATE, DELETE or REPLACE */
	bool takes_values;    /* uses parameters or variables */
	bool ignores;         /* an INSERT or UPDATE with IGNORE, which turns errors into warnings */
	bool reads_a_count;   /* uses ROW_COUNT() or FOUND_ROWS(), so nothing may run right before it */
	bool reads_row_count; /* uses ROW_COUNT(), which a SHOW WARNINGS before it would reset */
	bool may_end;         /* the statement may end the transaction, as a CALL may */
	relmq__multi_query_kind results;
	_Atomic int64_t
	    warns_until_ms; /* in a batch, SHOW WARNINGS follows the statement until then; 0: it never warned */
	atomic_bool has_run;
	atomic_uint *lacks; /* for each part of the text: messages that lacked its path; see unseen.h */
	pthread_rwlock_t lock;
	relmq__sql_type *types; /* under the lock: one for each use */
	_Atomic int64_t types_until_ms;
} relmq__sql_statement;

/** Whether a warning of the statement can fail its message. */
static inline bool relmq__sql_heeds_warnings(const relmq__sql_statement *s)
{
	return s->takes_values || s->ignores;
}

/** Parses a statement; no I/O. RELMQ_ECONFIG. On failure nothing is left to close. `variables`: see carry.h. */
[[nodiscard]] relmq_code relmq__sql_statement_open(
    relmq__sql_statement *s, const relmq__statement *given, relmq__buf *variables, relmq__error *err);
void relmq__sql_statement_close(relmq__sql_statement *s);
/** Extends `clear`, which is empty or "SET @a = NULL, ...", by the user variables that `sql` may assign. */
void relmq__sql_add_assigned(relmq__buf *clear, const char *sql);

/** Asks the server for the types if they are old, or if `at_once`. Must succeed once before the statement is
 *  rendered. */
[[nodiscard]] relmq_code relmq__sql_statement_refresh_types(
    relmq__sql_statement *s, relmq__db *db, bool at_once, relmq__error *err);
/** RELMQ_ECONFIG if a parameter that is always a number is ordered against a text column. Asks for the types. */
[[nodiscard]] relmq_code relmq__sql_statement_check_types(
    const relmq__sql_statement *s, relmq__db *db, relmq__error *err);
/** Appends parts [from, to) with the values of `source`: see relmq__sql_value(). A statement with carriers is
 *  rendered as a whole. */
void relmq__sql_statement_render(
    relmq__sql_statement *s, size_t from, size_t to, relmq__sql_source *source, relmq__buf *out);

/* --- types.c --------------------------------------------------------------------------------- */

/* Asks the server for the types of the columns and expressions that a statement's parameters meet. Nothing is read or
 * changed. This file knows no message. */

/** One type for each use; UNKNOWN where the server refuses the query. *lasting is false if a table does not exist yet,
 *  so that the types must not be cached. Fails after an outage or a conflict. */
[[nodiscard]] relmq_code relmq__sql_types_ask(
    relmq__db *db, const relmq__sql_use *uses, size_t count, relmq__sql_type **out, bool *lasting, relmq__error *err);
void relmq__sql_types_free(relmq__sql_type *types, size_t count);

/* --- harm.c ---------------------------------------------------------------------------------- */

/** RELMQ_ECONFIG if the statement's text shows that it would store a wrong value. No I/O. */
[[nodiscard]] relmq_code relmq__sql_check_values(const relmq__sql_statement *s, relmq__error *err);
/** RELMQ_ECONFIG if all[index] would give a wrong value in the session that a queue with this `time_zone` gets from the
 *  server of `db`. */
[[nodiscard]] relmq_code relmq__sql_check_session(
    relmq__db *db, const relmq__sql_statement *all, size_t index, const char *zone, relmq__error *err);
/** A warning, if the statement would lock the rows that it reads in the session of queue `q`; else NULL. */
const char *relmq__sql_locks_warning(
    const relmq__sql_statement *statement, const relmq__consumer_queue *q, const relmq__db *db);

/* --- inserts.c ------------------------------------------------------------------------------- */

/* Tells whether statements only add rows. A batch of such statements locks no row that the application may be
 * changing, so the two cannot deadlock. This file knows no message. */

/** Whether the statement is an INSERT .. VALUES without IGNORE, ON DUPLICATE KEY, a subquery, or a function that may be
 *  a stored one. */
bool relmq__sql_is_plain_insert(const relmq__sql_template *t);

/** For the plain INSERTs of one message: sets *locks if a target is a view, has an INSERT trigger, or has a foreign key
 *  to a table that no earlier statement inserts into. Finds only what the account may see. Fails after an outage or a
 *  conflict. */
[[nodiscard]] relmq_code relmq__sql_inserts_find_locks(
    relmq__db *db, const relmq__sql_statement *all, size_t count, bool *locks, relmq__error *err);

/** Whether token `i` is a name before a "(" that a plain INSERT may not have. It may be a stored function. */
bool relmq__sql_is_unknown_call(const relmq__sql_tokens *s, int i);
/** Appends the condition that MySQL shows the account no triggers of the table `t`, a row of
 *  information_schema.TABLES. */
void relmq__sql_add_hides_triggers(relmq__buf *sql);

/* --- self_contained.c ------------------------------------------------------------------------ */

/** Clears *is_self_contained unless the statement calls only built-in functions that take no named lock, and uses only
 *  InnoDB tables without triggers. In doubt, clears it. Fails after an outage or a conflict. */
[[nodiscard]] relmq_code relmq__sql_check_self_contained(
    relmq__db *db, const relmq__sql_statement *statement, bool *is_self_contained, relmq__error *err);

#endif
