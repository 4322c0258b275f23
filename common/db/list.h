/* db/list.h - names rows by a list that the statement joins to its table. Knows no session.
 *
 * With a long `id IN (...)` the server may scan the table, and wait there for rows that other sessions have not
 * committed. A statement that reads the list as the table `j`, and reaches each row with STRAIGHT_JOIN and FORCE INDEX,
 * touches only its own rows. A short table needs FORCE INDEX as well.
 *
 *     relmq__list_begin(sql, "DELETE o FROM");
 *     for (size_t i = 0; i < n; i++)
 *             relmq__list_number(sql, ids[i]);
 *     relmq__list_end(sql, RELMQ__LIST_ID, RELMQ__JOIN_BY_ID("message_outbox", "o"));
 *
 * MySQL refuses FOR UPDATE on such a table (error 3569), but accepts it on a derived table. So the head of a locking
 * read ends with RELMQ__DERIVED, and its tail begins with RELMQ__DERIVED_END. */
#ifndef RELMQ_DB_LIST_H
#define RELMQ_DB_LIST_H

#include "base/buf.h"
#include "db/times.h"

#define RELMQ__LIST_ID     "id BIGINT UNSIGNED"
#define RELMQ__DERIVED     " (SELECT * FROM"
#define RELMQ__DERIVED_END ") j"
#define RELMQ__JOIN_BY_ID(table, alias) \
	" STRAIGHT_JOIN " table " " alias " FORCE INDEX (PRIMARY) ON " alias ".id = j.id"

/* An AUTO_INCREMENT value alone names a row only within one transaction: after a TRUNCATE, a restore, or a failover to
 * a replica that lagged, a new row can have the same value. So code that comes back to a row later also names the
 * microsecond of the row's creation, and then finds that row or none. */
typedef struct relmq__row_name {
	uint64_t id, born_us;
} relmq__row_name;

#define RELMQ__BORN_US(created) "CAST(" RELMQ__DECIMAL_US(created) " AS UNSIGNED)"
#define RELMQ__LIST_NAMES       RELMQ__LIST_ID ", born_us BIGINT UNSIGNED"
#define RELMQ__IS_BORN(created) RELMQ__BORN_US(created) " = j.born_us"

/* Values. `list` is a statement between relmq__list_begin() and relmq__list_end(), or a buffer of its own. */

/** Call before each row of a list with several columns, and never for a list with one column. */
void relmq__list_row(relmq__buf *list);
void relmq__list_number(relmq__buf *list, uint64_t value);
/** Begins a row of the list with the columns RELMQ__LIST_NAMES. */
void relmq__list_name(relmq__buf *list, relmq__row_name name);
/** Appends bytes in hex: the column is a VARCHAR of twice the length, and the statement reads it with UNHEX(). */
void relmq__list_bytes(relmq__buf *list, const void *bytes, size_t n);
/** Appends text; a byte that is not UTF-8 becomes U+FFFD. Allowed only after relmq__list_row(), in a list that has a
 *  buffer of its own. */
void relmq__list_text(relmq__buf *list, const char *text);

/* Statements. `columns` is "name TYPE, name TYPE", and no type has a comma. Nothing resets `sql`. */

/** Appends `head`, and opens the list. */
void relmq__list_begin(relmq__buf *sql, const char *head);
/** Closes the list, which may be empty, and appends `tail`. */
void relmq__list_end(relmq__buf *sql, const char *columns, const char *tail);
/** Appends `head`, a list that was built in a buffer of its own, and `tail`. If an append to `list` has failed, `sql`
 *  fails too. */
void relmq__list_join(relmq__buf *sql, const char *head, const relmq__buf *list, const char *columns, const char *tail);

#endif
