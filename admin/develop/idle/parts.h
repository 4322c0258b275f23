/* admin/develop/idle/parts.h - what the files of this folder share. A look reads the reports, the tables and the
 * broker. */
#ifndef RELMQ_ADMIN_DEVELOP_IDLE_PARTS_H
#define RELMQ_ADMIN_DEVELOP_IDLE_PARTS_H

#include "admin/develop/idle/idle.h"
#include "admin/install/remove/remove.h"
#include "records/reports/report_read.h"

/* Each value is an exit status, and the lowest one that a look finds wins. */
typedef enum relmq__left_kind {
	RELMQ__LEFT_DUE = 3, /* goes on by itself */
	RELMQ__LEFT_PARKED,  /* has failed, and needs a person */
	RELMQ__LEFT_FAILED,  /* has failed, and is retried later */
	RELMQ__LEFT_WAITS,
	RELMQ__LEFT_END
} relmq__left_kind;

enum { RELMQ__LEFT_LINES = 100 }; /* the most that one query gives */

typedef struct relmq__left {               /* the result of a look */
	relmq__buf lines[RELMQ__LEFT_END]; /* by kind; each line ends with a NUL */
	relmq__buf activity;               /* the consumers and their counts of changes; differs after any delivery */
	bool is_unconfirmed;               /* a consumer has not reported that it was idle after `calm_us` */
} relmq__left;

typedef struct relmq__idle {
	const relmq__settings *settings;
	const relmq__idle_options *options;
	relmq__remover servers; /* the connections, the queues' rows, and the last error */
	relmq__reports reports;
	int64_t began_us, now_us; /* by the database's clock, like the next */
	int64_t calm_us; /* the end of the first look in a row that found nothing due and the same activity; or 0 */
	int64_t old_probes_us; /* the last next_attempt_at that an outage before this run has set */
	bool trusts_locks;     /* consumers take a RELMQ__RUNNING_LOCK on this server */
	relmq__left left;
} relmq__idle;

typedef struct relmq__idle_queue {
	const char *name, *inbox;
	bool is_own;          /* this process consumes it now */
	bool is_reported;     /* its consumers are relmq's, and report to this database */
	const char *obstacle; /* why nothing takes its due messages; NULL: a consumer does, or may do so soon */
} relmq__idle_queue;

/* --- left.c ---------------------------------------------------------------------------------- */

void relmq__left_add(relmq__left *left, relmq__left_kind kind, const char *fmt, ...)
    __attribute__((format(printf, 3, 4)));
/** The exit status; 0: nothing is left. */
int relmq__left_status(const relmq__left *left);
void relmq__left_print(const relmq__left *left);
void relmq__left_free(relmq__left *left);

/* --- tables.c and broker.c: each function adds to idle->left, and fails with idle->servers.err */

/** Call once, before the consumer starts. Only sets old_probes_us. */
[[nodiscard]] relmq_code relmq__idle_read_old_probes(relmq__idle *idle);
/** The outbox, the adopted tables, message_parked and the sagas. */
[[nodiscard]] relmq_code relmq__idle_read_tables(relmq__idle *idle);
[[nodiscard]] relmq_code relmq__idle_read_deferred(relmq__idle *idle, const relmq__idle_queue *q);
/** The messages in the parking queue, as message_failure knows them. Lowers the broker's count by those. */
[[nodiscard]] relmq_code relmq__idle_read_parked(relmq__idle *idle, const relmq__idle_queue *q, int64_t *parked);
[[nodiscard]] relmq_code relmq__idle_read_consumers(relmq__idle *idle);
[[nodiscard]] relmq_code relmq__idle_read_broker(relmq__idle *idle, const relmq__idle_queue *q);

#endif
