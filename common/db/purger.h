/* db/purger.h - deletes old rows in pages, so that no transaction grows with the table. Knows no table.
 *
 * A table that grows with the messages has a relmq__purger, which shares its thread and session with more urgent work.
 * The purger's owner deletes one page in one transaction, and then rests for a multiple of the page's time. After the
 * last page of a round the owner rests for a tenth of the retention. For every other table, relmq__db_in_pages() is
 * enough. */
#ifndef RELMQ_DB_PURGER_H
#define RELMQ_DB_PURGER_H

#include "db/session.h"

enum { RELMQ__PAGE_ROWS = 1000 };

typedef enum relmq__pages {
	RELMQ__PAGES_ALL,
	RELMQ__PAGES_SOME /* no page begins after 200 ms: the caller has other work, and calls again later */
} relmq__pages;

/** Appends a LIMIT to a DELETE or an UPDATE, and repeats the statement while it changes a full page of rows. A changed
 *  row must no longer match. */
[[nodiscard]] relmq_code relmq__db_in_pages(relmq__db *db, relmq__pages pages, relmq__error *err, const char *fmt, ...)
    __attribute__((format(printf, 4, 5)));

enum {                         /* the pause after a page, as a multiple of the page's time */
	RELMQ__PURGE_IDLE = 1, /* the thread has no other work */
	RELMQ__PURGE_BUSY = 9
};

/* A zeroed struct is ready for use. */
typedef struct relmq__purger {
	bool refused;        /* the server's refusal has been logged */
	relmq__buf sql, ids; /* for the owner: a statement, and the list of a page's rows */
} relmq__purger;

/** When the next page is due: after `factor` times the time since `began_ms`, but between 20 ms and 10 s. */
int64_t relmq__purge_next_page_ms(int64_t began_ms, int factor);
/** When the next round is due: after a tenth of the retention, but between 100 ms and a minute. */
int64_t relmq__purge_next_round_ms(int64_t retention_ms);
/** After a failed page. True: the server refused it (a lock, a deadlock, a missing privilege), which only delays the
 *  purge. The first permanent refusal is logged as "`subject` not purged: ...", unless `subject` is NULL. */
bool relmq__purger_tolerates(relmq__purger *p, const relmq__db *db, relmq_code code, const relmq__error *err,
    const char *component, const char *subject);
void relmq__purger_free(relmq__purger *p);

#endif
