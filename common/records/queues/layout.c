/* records/queues/layout.c - reads the rows of the few queues that have or had partitions. */
#include "records/queues/layout.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "db/times.h"

#define CHANGED_AGO_US RELMQ__AGE_US("changed_at")

enum { QUEUE, EPOCH, COUNT, WANTED, HIGHEST, DRAINED, AGE_MS, READ_ONLY };

/* Also reads @@read_only: after a switchover a resize may begin on the new server at once, and the check of
 * db/writable.h, once a second, would come too late. The LEFT JOIN gives a row for that answer even if the table is
 * empty. */
static const char select_all[] =
    "SELECT queue, epoch, partitions, wanted, highest, drained, " CHANGED_AGO_US " DIV 1000,"
    " CONCAT(@@read_only) NOT IN ('0', 'OFF') FROM (SELECT 1) one LEFT JOIN relmq_layout"
    " ON " RELMQ__SQL_EVER_PARTITIONED;

/* Clamps a number of partitions to the valid range, because a person may have edited the row. */
static unsigned within(const char *text, unsigned least)
{
	long long n = strtoll(text, NULL, 10);
	if (n < least)
		return least;
	return n > RELMQ__PARTITIONS_MAX ? RELMQ__PARTITIONS_MAX : (unsigned) n;
}

static void read_row(relmq__layout *l, MYSQL_ROW row)
{
	(void) snprintf(l->queue, sizeof(l->queue), "%s", row[QUEUE]);
	l->epoch = strtoll(row[EPOCH], NULL, 10);
	l->count = within(row[COUNT], 1);
	l->wanted = within(row[WANTED], 1);
	l->highest = within(row[HIGHEST], l->count > 1 ? l->count : 0);
	l->drained = strtoull(row[DRAINED], NULL, 10);
	l->age_ms = relmq__field_number(row[AGE_MS]);
}

static relmq_code read_rows(relmq__db *db, MYSQL_RES *rows, relmq__layouts *out, relmq__error *err)
{
	out->all = calloc((size_t) mysql_num_rows(rows) + 1, sizeof(*out->all));
	if (out->all == NULL)
		return relmq__fail_nomem(err);

	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;) {
		if (db->writable.watched && row[READ_ONLY] != NULL && row[READ_ONLY][0] != '0')
			return relmq__db_fail_read_only(db, "reading relmq_layout", err);
		if (row[QUEUE] != NULL)
			read_row(&out->all[out->count++], row);
	}
	return RELMQ_OK;
}

relmq_code relmq__layouts_read(relmq__db *db, relmq__layouts *out, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq__layouts now = { 0 };
	relmq__error why = {};

	relmq_code code = relmq__db_askf(db, &rows, &why, "%s", select_all);
	out->unreadable = why.native == ER_NO_SUCH_TABLE || why.native == ER_TABLEACCESS_DENIED_ERROR;
	if (code == RELMQ_OK)
		code = read_rows(db, rows, &now, &why);
	mysql_free_result(rows);

	if (code != RELMQ_OK) {
		free(now.all);
		if (err != NULL)
			*err = why;
		return code;
	}

	free(out->all);
	*out = now;
	return RELMQ_OK;
}

const relmq__layout *relmq__layouts_find(const relmq__layouts *layouts, const char *queue)
{
	static const relmq__layout none = { .count = 1, .wanted = 1 };
	for (size_t i = 0; i < layouts->count; i++)
		if (strcmp(layouts->all[i].queue, queue) == 0)
			return &layouts->all[i];
	return &none;
}

void relmq__layouts_free(relmq__layouts *layouts)
{
	free(layouts->all);
	*layouts = (relmq__layouts){ 0 };
}
