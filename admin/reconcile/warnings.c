/* admin/reconcile/warnings.c - see warnings.h. */
#include "admin/reconcile/warnings.h"

#include <stdlib.h>

#include "base/error.h"
#include "base/log.h"

enum {
	MOST_WARNINGS = 65535, /* of max_error_count, and of the count that the protocol carries */
	NEEDS_PRIVILEGE = 1227
};

/* MySQL lets only an administrator raise max_error_count, which is 1,024 there. */
relmq_code relmq__warnings_keep(relmq__db *db, relmq_error *err)
{
	relmq_code rc = relmq__db_execf(db, NULL, err, "SET sql_notes = 0");
	if (rc == RELMQ_OK)
		rc = relmq__db_execf(db, NULL, err, "SET max_error_count = %d", MOST_WARNINGS);
	return rc == RELMQ_EDB && err->native == NEEDS_PRIVILEGE ? RELMQ_OK : rc;
}

static bool tells_of_cut(long number)
{
	static const long cuts[] = {
		1256, /* UNCOMPRESS() gave NULL for a large value */
		1260, /* GROUP_CONCAT(), JSON_ARRAYAGG() */
		1264, /* a number was clipped to the range of its type */
		1265, /* a column of JSON_TABLE() was too narrow */
		1301, /* a function gave NULL for a value above max_allowed_packet */
		1317, /* interrupted */
		1931, /* max_recursive_iterations, LIMIT ROWS EXAMINED */
	};
	for (size_t i = 0; i < sizeof(cuts) / sizeof(cuts[0]); i++)
		if (cuts[i] == number)
			return true;
	return false;
}

static relmq_code judge(MYSQL_RES *res, unsigned raised, relmq_error *err)
{
	const char *first = "none was kept";
	unsigned kept = 0;
	for (MYSQL_ROW row; (row = mysql_fetch_row(res)) != NULL; kept++) {
		if (tells_of_cut(strtol(row[1], NULL, 10)))
			return relmq__fail(err, RELMQ_EDB, 0, "the server cut the result: %s", row[2]);
		if (kept == 0)
			first = row[2];
	}
	if (kept < raised || raised == MOST_WARNINGS)
		return relmq__fail(err, RELMQ_EDB, 0,
		    "the server may have cut the result, because it keeps only %u warnings; remove their cause (%.80s)%s",
		    kept, first, kept < MOST_WARNINGS ? ", or raise its max_error_count" : "");
	LOG_WARN("reconcile", "the server warns about a SELECT: %s", first);
	return RELMQ_OK;
}

relmq_code relmq__warnings_check(relmq__db *db, relmq_error *err)
{
	static const char sql[] = "SHOW WARNINGS";
	MYSQL_RES *res = NULL;
	unsigned raised = mysql_warning_count(db->mysql);
	if (raised == 0)
		return RELMQ_OK;
	relmq_code rc = relmq__db_query(db, sql, sizeof(sql) - 1, &res, err);
	if (rc == RELMQ_OK)
		rc = judge(res, raised, err);
	mysql_free_result(res);
	return rc;
}
