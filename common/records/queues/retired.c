/* records/queues/retired.c - the statements on relmq_retired. */
#include "records/queues/retired.h"

#include <stdio.h>
#include <string.h>

#include "db/times.h"

static relmq_code optional(relmq_code code, const relmq__error *err)
{
	bool is_lacking =
	    code == RELMQ_EDB && (err->native == ER_NO_SUCH_TABLE || err->native == ER_TABLEACCESS_DENIED_ERROR);
	return is_lacking ? RELMQ_OK : code;
}

relmq_code relmq__retired_add(
    relmq__db *db, const char *queue, const char *inbox, const char *renamed_to, relmq__error *err)
{
	const char *to = renamed_to != NULL ? renamed_to : "";
	relmq_code code = relmq__db_runf(
	    db, NULL, err, "UPDATE relmq_retired SET renamed_to = %s:bytes WHERE renamed_to = %s:bytes", to, queue);
	if (code == RELMQ_OK)
		code = relmq__db_runf(db, NULL, err,
		    "REPLACE INTO relmq_retired (queue, inbox, renamed_to, retired_at)"
		    " VALUES (%s:bytes, %s:bytes, %s:bytes, UTC_TIMESTAMP(6))",
		    queue, inbox, to);
	return optional(code, err);
}

relmq_code relmq__retired_read(relmq__db *db, const char *queue, relmq__former_queues *out, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT queue, %s FROM relmq_retired"
	    " WHERE %s:bytes IN (queue, renamed_to) AND queue <> renamed_to ORDER BY retired_at DESC",
	    RELMQ__EPOCH_US("retired_at"), queue);

	out->count = 0;
	out->own_until_us = 0;
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		if (strcmp(row[0], queue) == 0) {
			out->own_until_us = relmq__field_number(row[1]);
		} else if (out->count < RELMQ__FORMER_MAX) {
			(void) snprintf(out->all[out->count].queue, sizeof(out->all[0].queue), "%s", row[0]);
			out->all[out->count++].until_us = relmq__field_number(row[1]);
		}
	}

	mysql_free_result(rows);
	return optional(code, err);
}

relmq_code relmq__retired_before_return(relmq__db *db, const char *queue, int64_t *retired_us, relmq__error *err)
{
	relmq_code code = relmq__db_number(db, 0, retired_us, err,
	    "SELECT %s FROM relmq_retired r JOIN relmq_layout l USING (queue)"
	    " WHERE %s:bytes IN ('', queue) AND NOT (r.renamed_to <> '' AND r.inbox <=> l.inbox)",
	    RELMQ__EPOCH_US("MAX(retired_at)"), queue);
	return optional(code, err);
}

relmq_code relmq__retired_has_inbox(relmq__db *db, const char *inbox, bool *has, relmq__error *err)
{
	int64_t count = 0;
	relmq_code code = relmq__db_number(db, 0, &count, err,
	    "SELECT COUNT(*) FROM relmq_retired WHERE inbox = %s:bytes AND renamed_to = ''"
	    " AND queue NOT IN (SELECT queue FROM relmq_layout)",
	    inbox);
	*has = count > 0;
	return optional(code, err);
}
