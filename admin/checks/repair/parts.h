/* admin/checks/repair/parts.h - what the files of this folder offer each other, from the lowest file upwards. */
#ifndef RELMQ_ADMIN_CHECKS_REPAIR_PARTS_H
#define RELMQ_ADMIN_CHECKS_REPAIR_PARTS_H

#include "admin/checks/repair/report.h"
#include "admin/checks/result.h"
#include "admin/lookup/where.h"
#include "base/uuid.h"
#include "records/message/repair.h"

typedef struct relmq__repairer { /* the state of one run's repairs */
	relmq__db *db;
	const relmq__settings *settings;
	const relmq__check_result *result;
	relmq__finder finder;
	bool writes;
	int64_t settled_us; /* the run has seen the effect of every handler that ran before this time */
	relmq__buf sql;
	relmq__buf detail; /* for the report, about the current finding */
} relmq__repairer;

/* --- statement.c -------------------------------------------------------------------------- */

/** Appends the user's statement with literals in place of its parameters. The statement must have passed its check. */
void relmq__repair_render(relmq__buf *out, const char *statement, const relmq__check_finding *f, const char *repair_id);

/* --- standing.c --------------------------------------------------------------------------- */

typedef enum relmq__repair_standing {
	RELMQ__STANDS_UNKNOWN, /* in a queue, lost, forgotten, replaced, or known only to another database */
	RELMQ__STANDS_ON_ITS_WAY,
	RELMQ__STANDS_PARKED,
	RELMQ__STANDS_RECENT, /* a handler had the message after settled_us */
	RELMQ__STANDS_DONE
} relmq__repair_standing;

/** Finds where the message `id` for `queue` is. Locks nothing. */
[[nodiscard]] relmq_code relmq__repair_find(
    relmq__repairer *r, const char *queue, const char *id, relmq__repair_standing *standing, relmq__error *err);

/* --- ledger.c ----------------------------------------------------------------------------- */

typedef struct relmq__repair_entry { /* a row of message_repair */
	char id[RELMQ__UUID_SIZE];   /* "": the key has no row */
	char original[RELMQ__REPAIR_ORIGINAL_MAX + 1];
	char earlier[RELMQ__REPAIR_EARLIER_MAX * RELMQ__UUID_SIZE];
	char queue[256];
	int64_t written_us;
	bool closed;
} relmq__repair_entry;

/** Reads the key's row of message_repair, and locks it until the transaction ends. */
[[nodiscard]] relmq_code relmq__ledger_read(
    relmq__repairer *r, relmq__check_value key, relmq__repair_entry *out, relmq__error *err);
/** Locks the repairs that other checks have written for the same original and queue, open ones first. A row has the
 *  columns name, repair_id and closed_at. The caller frees the result. */
[[nodiscard]] relmq_code relmq__ledger_others(
    relmq__repairer *r, const relmq__repair_entry *entry, MYSQL_RES **out, relmq__error *err);
/** Stores a new repair in place of the key's row. */
[[nodiscard]] relmq_code relmq__ledger_write(
    relmq__repairer *r, relmq__check_value key, const relmq__repair_entry *entry, relmq__error *err);
/** Closes the repairs of keys that the run has not found differing or moving, and deletes rows that were closed long
 *  ago. */
[[nodiscard]] relmq_code relmq__ledger_close(relmq__repairer *r, relmq__error *err);

/* --- attempt.c ---------------------------------------------------------------------------- */

/** Repairs one finding in one transaction, or says why not. RELMQ_EINVAL: the statement wrote a wrong row. */
[[nodiscard]] relmq_code relmq__repair_attempt(
    relmq__repairer *r, const relmq__check_finding *f, relmq__repair_outcome *outcome, relmq__error *err);

#endif
