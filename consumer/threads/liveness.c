/* consumer/threads/liveness.c - takes the locks, and ends sessions whose owner is gone. Ending a session is safe at any
 * moment: its owner goes on as after a lost connection. */
#include "consumer/threads/liveness.h"

#include <stdlib.h>
#include <string.h>

#include "base/log.h"
#include "db/lock.h"
#include "db/times.h"

enum {
	PROCESS_DIGITS = 12, /* of the process's UUID, from its random end, go into a lock's name */
	SILENT_MS = 7000,    /* without a report; less than the 10 s until a cut-off process leaves its queues */
	IDLE_S = 5
};

void relmq__liveness_prefix(char prefix[RELMQ__LOCK_NAME_SIZE], const char *process)
{
	(void) snprintf(
	    prefix, RELMQ__LOCK_NAME_SIZE, RELMQ__LOCK_PREFIX "%s", process + strlen(process) - PROCESS_DIGITS);
}

static bool end_session(relmq__db *db, int64_t id)
{
	relmq__error ignored; /* the session may just have ended */
	if (id <= 0)
		return false;
	return relmq__db_runf(db, NULL, &ignored, "KILL %lld", (long long) id) == RELMQ_OK;
}

/* First ends any session that holds the lock: the server may not have noticed that the worker's last session is
 * lost. */
bool relmq__liveness_take(relmq__db *db, const char *process, unsigned worker)
{
	char prefix[RELMQ__LOCK_NAME_SIZE];
	relmq__error ignored;
	int64_t holder = 0, taken = 0;

	relmq__liveness_prefix(prefix, process);
	if (!relmq__db_locks_show_liveness(db))
		return false;

	relmq_code code = relmq__db_number(db, 0, &holder, &ignored,
	    "SELECT IS_USED_LOCK(CONCAT(%s:text, '.%u')), GET_LOCK(CONCAT(%s:text, '#', CONNECTION_ID()), 0)", prefix,
	    worker, prefix);
	if (code != RELMQ_OK)
		return false;

	(void) end_session(db, holder);
	code = relmq__db_number(db, 0, &taken, &ignored, "SELECT GET_LOCK(CONCAT(%s:text, '.%u'), 1)", prefix, worker);
	if (code != RELMQ_OK || taken != 1)
		return false;

	relmq__buf sql = { 0 };
	relmq__sql_addf(&sql,
	    "DO RELEASE_ALL_LOCKS(), GET_LOCK(CONCAT(%s:text, '.%u'), 1),"
	    " GET_LOCK(CONCAT(%s:text, '#', CONNECTION_ID()), 0)",
	    prefix, worker, prefix);
	(void) snprintf(db->state.renew_locks, sizeof(db->state.renew_locks), "%s", sql.failed ? "" : sql.data);
	relmq__buf_free(&sql);
	return true;
}

/* A process counts as silent when its report is overdue, after 1.5 of the 4 intervals that a report lives, and is older
 * than two thirds of a lease. Leases are renewed after one third, so the claims freed here could have run out by
 * now. */
void relmq__liveness_end_silent(relmq__db *db, const char *process, int64_t lease_ms)
{
	relmq__error ignored;
	MYSQL_RES *rows = NULL;

	relmq_code code = relmq__db_askf(db, &rows, &ignored,
	    "SELECT DISTINCT p.id, p.host FROM (SELECT DISTINCT id FROM relmq_consumer WHERE id <> %s:text"
	    " AND %s > GREATEST(%d000, %lld000, %s * 3 / 8)) c"
	    " JOIN information_schema.PROCESSLIST p ON p.command = 'Sleep' AND p.time >= %d"
	    " AND IS_USED_LOCK(CONCAT('" RELMQ__LOCK_PREFIX "', RIGHT(c.id, %d), '#', p.id)) = p.id",
	    process, RELMQ__AGE_US("reported_at"), SILENT_MS, (long long) lease_ms * 2 / 3,
	    RELMQ__BETWEEN_US("reported_at", "expires_at"), IDLE_S, PROCESS_DIGITS);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;)
		if (end_session(db, strtoll(row[0], NULL, 10)))
			LOG_INFO("worker", "ended database session %s from %s, whose consumer has stopped reporting",
			    row[0], row[1] != NULL ? row[1] : "");

	mysql_free_result(rows);
}
