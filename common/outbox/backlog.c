/* outbox/backlog.c - one statement that reads the oldest ready row of each shard and state. */
#include "outbox/backlog.h"

#include <stdlib.h>

#include "db/times.h"
#include "outbox/status.h"

#define OVERDUE_US RELMQ__AGE_US("MIN(next_retry_at)")

/* A PENDING row is ready from its creation, and the lowest id of a shard is the oldest. A FAILED, SCHEDULED or taken
 * row is ready from next_retry_at, so a taken row with a low id may stand before an older one. Each shard gets short
 * ranges, because MIN() with GROUP BY reads the whole backlog on both MySQL and MariaDB. */
static void build(relmq__buf *sql)
{
	relmq__buf_addf(sql, "SELECT MAX(age), %s FROM (SELECT %s AS age FROM (", RELMQ__TIMESTAMP_US("NOW(6)"),
	    RELMQ__AGE_US("MIN(" RELMQ__READY_SINCE ")"));

	for (unsigned i = 0; i < 2 * RELMQ__SHARDS; i++)
		relmq__buf_addf(sql,
		    "%s(SELECT id FROM message_outbox FORCE INDEX (ready)"
		    " WHERE status = " RELMQ__SQL_PENDING " AND shard = %u%s ORDER BY id LIMIT 1)",
		    i > 0 ? " UNION ALL " : "", i / 2, i % 2 == 0 ? "" : " AND next_retry_at IS NULL");

	relmq__buf_adds(sql,
	    ") AS oldest STRAIGHT_JOIN message_outbox o ON o.id = oldest.id"
	    " UNION ALL SELECT " OVERDUE_US " FROM message_outbox"
	    " WHERE status = " RELMQ__SQL_FAILED " AND next_retry_at <= NOW(6)"
	    " UNION ALL SELECT " OVERDUE_US " FROM message_outbox"
	    " WHERE status = " RELMQ__SQL_SCHEDULED " AND next_retry_at <= NOW(6)) AS ages");
}

relmq_code relmq__backlog_measure(relmq__db *db, int64_t *oldest_us, int64_t *clock_us, relmq__error *err)
{
	relmq__buf sql = { 0 };
	MYSQL_RES *res = NULL;
	build(&sql);
	relmq_code code = relmq__db_ask(db, &sql, &res, err);
	relmq__buf_free(&sql);
	if (code != RELMQ_OK)
		return code;

	MYSQL_ROW row = mysql_fetch_row(res);
	*oldest_us = row != NULL && row[0] != NULL ? strtoll(row[0], NULL, 10) : -1;
	*clock_us = row != NULL && row[1] != NULL ? strtoll(row[1], NULL, 10) : 0;
	if (row != NULL && row[0] != NULL && *oldest_us < 0)
		*oldest_us = 0; /* a writer may set created_at in the future */

	mysql_free_result(res);
	return RELMQ_OK;
}
