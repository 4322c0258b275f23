/* publisher/store/settle.h - writes outcomes to the table, in batches that touch only their own rows.
 *
 * The statement that changes a row also compares the row's message id, and the owner and epoch of the shard's
 * lease, so a relay that slept past its lease changes nothing. */
#ifndef RELMQ_PUBLISHER_STORE_SETTLE_H
#define RELMQ_PUBLISHER_STORE_SETTLE_H

#include "base/buf.h"
#include "publisher/lease.h"
#include "publisher/row.h"

/* Rows in a statement. MariaDB turns an IN list of 1,000 values into a subquery, which has another plan. */
enum { RELMQ__SETTLE_MAX = 990 };

/** Appends a condition that `o.id` is one of `ids`, which must ascend. Runs of ids become ranges. */
void relmq__settle_add_ids(relmq__buf *sql, const uint64_t *ids, size_t n);

/** Deletes confirmed rows, or marks them SENT; for the audit, with the time in next_retry_at. `settled` counts the rows
 * that still existed under this relay's lease. `by_ranges` is cheaper, and sorts `rows`. But if the last row of a run
 * is gone, that statement may wait for a lock on the next row of the table. */
[[nodiscard]] relmq_code relmq__settle_confirmed(relmq__db *db, const relmq__lease *lease, relmq__buf *sql,
    relmq__row **rows, size_t n, const relmq__settings *settings, bool by_ranges, uint64_t *settled, relmq__error *err);

/** Marks refused rows FAILED, with the time of the next attempt, or ABANDONED. */
[[nodiscard]] relmq_code relmq__settle_refused(relmq__db *db, const relmq__lease *lease, relmq__buf *sql,
    relmq__row *const *rows, size_t n, const relmq__publisher_settings *settings, uint64_t *settled, relmq__error *err);

/** Sets `locked` for the rows that another session has locked, and locks the other rows in the open transaction. A
 * deleted row counts as not locked. Takes at most RELMQ__SETTLE_MAX rows and never waits for a lock. */
[[nodiscard]] relmq_code relmq__settle_find_locked(
    relmq__db *db, relmq__buf *sql, relmq__row *const *rows, size_t n, bool *locked, relmq__error *err);

/** Does this refusal make the row ABANDONED? */
bool relmq__settle_abandons(const relmq__row *row, const relmq__publisher_settings *settings);

/** For scan/take.c: makes these rows PENDING. The open transaction must have locked them. */
[[nodiscard]] relmq_code relmq__settle_make_pending(
    relmq__db *db, relmq__buf *sql, const uint64_t *ids, size_t n, relmq__error *err);

/* The row `o` was written for a later time, but is PENDING: under a BEFORE INSERT trigger, MySQL computes the default
 * of `status` as if next_retry_at were NULL. A row that was taken before the clock went back has a later updated_at,
 * and one that a person has reset after a refusal has a last_error. */
#define RELMQ__IS_EARLY                                                                                      \
	"(o.status = " RELMQ__SQL_PENDING " AND o.next_retry_at > NOW(6) AND o.next_retry_at > o.updated_at" \
	" AND o.last_error IS NULL)"

/** Makes the rows of `ids`, a list of db/list.h, SCHEDULED if they are RELMQ__IS_EARLY. Waits a second for a lock. */
[[nodiscard]] relmq_code relmq__settle_make_scheduled(
    relmq__db *db, relmq__buf *sql, const relmq__buf *ids, uint64_t *changed, relmq__error *err);

#endif
