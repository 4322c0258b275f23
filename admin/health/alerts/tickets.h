/* admin/health/alerts/tickets.h - tickets in memory: when they open and close, and which alert is next. The same
 * code runs with and without a database. Times are milliseconds since 1970 on the database's clock; 0 is none. */
#ifndef RELMQ_ADMIN_HEALTH_ALERTS_TICKETS_H
#define RELMQ_ADMIN_HEALTH_ALERTS_TICKETS_H

#include "admin/health/rules/findings.h"
#include "base/uuid.h"

enum { RELMQ__CLOSED_TICKETS_MAX = 2000, RELMQ__TICKET_TIME_SIZE = 32 };
enum { RELMQ__OPENING_LASTS_MS = 86'400'000 }; /* how long Alertmanager shows an opening that is not repeated */
enum { RELMQ__CLOCK_SLACK_MS = 2000 };         /* how far the instances' readings of the database's clock may differ */

typedef enum relmq__recipient { RELMQ__TO_COMMAND, RELMQ__TO_URL, RELMQ__RECIPIENTS } relmq__recipient;

typedef enum relmq__told { /* what a recipient has accepted; stored with NULL for -1 */
	RELMQ__NO_RECIPIENT = -1,
	RELMQ__TOLD_NOTHING,
	RELMQ__TOLD_OPENED,
	RELMQ__TOLD_CLOSED
} relmq__told;
#define RELMQ__SQL_TOLD_CLOSED "2" /* RELMQ__TOLD_CLOSED as text, for SQL statements */

typedef struct relmq__ticket {
	char id[RELMQ__UUID_SIZE], name[65], subject[1025], sentence[2048], command[2048];
	char place[256]; /* part of the alerts' key, and so never changed; or "". See README.md. */
	bool stands_still;
	int64_t since, first_yes, last_yes, first_no, last_no, opened, closed;
	relmq__told told[RELMQ__RECIPIENTS];
	int64_t after[RELMQ__RECIPIENTS]; /* no alert is sent before: the end of a lease, or the next attempt */
	/* Only in memory. */
	bool changed; /* differs from its row in relmq_problem */
	bool deleted;
	bool to_log; /* has just opened or closed */
} relmq__ticket;

typedef struct relmq__pause { /* a time in which no instance sends to alerts.url */
	int64_t from, until;
} relmq__pause;

typedef struct relmq__tickets {
	relmq__ticket *items;
	size_t count, room;
	relmq__pause pause;
} relmq__tickets;

typedef struct relmq__observation { /* the findings of one inspection */
	const relmq__findings *findings;
	int64_t at, previous_at; /* the times of this inspection, and of this instance's previous one */
	const char *place;       /* for new tickets; NULL: none */
} relmq__observation;

/** "alerts.command" or "alerts.url". */
const char *relmq__recipient_key(relmq__recipient to);
bool relmq__recipient_is_set(const relmq__alerts_settings *s, relmq__recipient to);

/** Appends a copy, which may move the other tickets. NULL: out of memory. */
relmq__ticket *relmq__tickets_add(relmq__tickets *all, const relmq__ticket *t);
void relmq__tickets_free(relmq__tickets *all);
relmq__ticket *relmq__tickets_by_id(const relmq__tickets *all, const char *id);
/** The ticket of this problem that is not closed, or NULL. */
relmq__ticket *relmq__tickets_current(const relmq__tickets *all, const char *name, const char *subject);
bool relmq__ticket_is_about(const relmq__ticket *t, const char *name, const char *subject);

/** For a clock that went back: moves the times of unfinished tickets that lie after `at` to just before `at`, lets the
 *  pause begin at `at`, and ends each lease by `latest`. */
void relmq__tickets_rewind(relmq__tickets *all, int64_t at, int64_t latest);
/** Creates, opens and closes tickets. Without memory, a new problem waits for the next inspection. */
void relmq__tickets_update(relmq__tickets *all, const relmq__observation *v, const relmq__alerts_settings *s);
/** Logs openings and closings, and removes deleted tickets. `stored`: the table has all changes. */
void relmq__tickets_settle(relmq__tickets *all, bool stored);
/** Adds the changes that an instance made without the database (`own`) to the tickets of the table. False: out of
 *  memory. */
bool relmq__tickets_merge(relmq__tickets *table, const relmq__tickets *own);

bool relmq__ticket_alert_pending(const relmq__ticket *t, relmq__recipient to);
/** Might a recipient still show this closed ticket as open? Not after a day, nor while its problem is open again. */
bool relmq__ticket_may_linger(const relmq__tickets *all, const relmq__ticket *t, int64_t now);
/** What the recipient knows when it has accepted the ticket's next alert. */
relmq__told relmq__ticket_next_told(const relmq__ticket *t, relmq__recipient to);
/** The ticket whose alert has been due for longest, among the problems that `findings` cover, or NULL. The opening of a
 *  standstill comes first. With `repeats`, an accepted alert is due again at `after`, unless it is a closing whose
 *  `after` is 0. */
relmq__ticket *relmq__tickets_next_alert(
    const relmq__tickets *all, const relmq__findings *findings, relmq__recipient to, bool repeats, int64_t now);
/** Records that a recipient has accepted an alert. */
void relmq__tickets_told(const relmq__tickets *all, relmq__ticket *t, relmq__recipient to, relmq__told told);

/** When the problem of a closed ticket ended; 0 for an open ticket. */
int64_t relmq__ticket_until(const relmq__ticket *t);
/** Appends the JSON members that alerts and the history share. */
void relmq__ticket_json(const relmq__ticket *t, relmq__buf *out);
/** Milliseconds since 1970, by this machine's clock. */
int64_t relmq__calendar_ms(void);
/** Writes "2026-12-01 00:00:00" in UTC, and returns `out`. */
char *relmq__ticket_time(int64_t ms, char out[RELMQ__TICKET_TIME_SIZE]);
/** Copies text, cut between two characters if it does not fit. */
void relmq__ticket_text(char *to, size_t size, const char *text);

#endif
