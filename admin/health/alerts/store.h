/* admin/health/alerts/store.h - the SQL for relmq_problem and relmq_watch. Times are as in tickets.h. */
#ifndef RELMQ_ADMIN_HEALTH_ALERTS_STORE_H
#define RELMQ_ADMIN_HEALTH_ALERTS_STORE_H

#include "admin/health/alerts/tickets.h"
#include "db/session.h"
#include "records/reports/watch_row.h"

/** A span of time in which one instance inspected without a break. */
typedef struct relmq__watched {
	char id[RELMQ__UUID_SIZE];
	int64_t started, last, overdue;
} relmq__watched;

[[nodiscard]] relmq_code relmq__tickets_clock(relmq__db *db, int64_t *now, relmq__error *err);
/** The database's name and its server, as in records/homes/home.h. `place` stays as it is after a failure. */
[[nodiscard]] relmq_code relmq__tickets_place(relmq__db *db, char *place, size_t size, relmq__error *err);
/** Begins a transaction, which only one instance can have at a time. */
[[nodiscard]] relmq_code relmq__tickets_lock(relmq__db *db, relmq__error *err);
/** Locks and appends, oldest first, the tickets that are not closed, have an alert pending or a closing to repeat, or
 *  closed at `closed_from` or later. */
[[nodiscard]] relmq_code relmq__tickets_load(
    relmq__db *db, int64_t closed_from, relmq__tickets *out, relmq__error *err);
/** Read and write the pause of alerts.url. */
[[nodiscard]] relmq_code relmq__pause_load(relmq__db *db, relmq__pause *out, relmq__error *err);
[[nodiscard]] relmq_code relmq__pause_save(relmq__db *db, relmq__pause pause, relmq__error *err);
/** Writes the changed tickets. */
[[nodiscard]] relmq_code relmq__tickets_save(relmq__db *db, const relmq__tickets *all, relmq__error *err);
[[nodiscard]] relmq_code relmq__watched_save(relmq__db *db, const relmq__watched *span, relmq__error *err);
/** Closes the open tickets about `subject`, without an alert. NULL: gives up the alerts of closed tickets. */
[[nodiscard]] relmq_code relmq__tickets_give_up(
    relmq__db *db, const char *subject, uint64_t *changed, relmq__error *err);
/** Deletes up to 1,000 rows each of relmq_problem and relmq_watch that ended before this time. */
[[nodiscard]] relmq_code relmq__tickets_purge(relmq__db *db, int64_t before, relmq__error *err);

/** Appends at most `limit` tickets that were open at `from` or later: open ones first, then the newest. */
[[nodiscard]] relmq_code relmq__tickets_past(
    relmq__db *db, int64_t from, size_t limit, relmq__tickets *out, relmq__error *err);
/** The spans that reach `from` or later, as rows of (start, end) by start. A span that still grows ends at `now`. */
[[nodiscard]] relmq_code relmq__watched_past(
    relmq__db *db, int64_t from, int64_t now, MYSQL_RES **out, relmq__error *err);

/** Appends the ticket's row as a JSON object of texts. */
void relmq__ticket_pack(const relmq__ticket *t, relmq__buf *out);
/** False: a member is missing. */
bool relmq__ticket_unpack(const json_t *row, relmq__ticket *out);

#endif
