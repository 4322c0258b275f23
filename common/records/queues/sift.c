/* records/queues/sift.c - reads a page of the rows in the order of the names. A UNION with a branch for each name costs
 * ten times as much, and a GROUP BY reads all rows unless the optimizer happens to skip. */
#include "records/queues/sift.h"

#include <string.h>

#include "base/minmax.h"
#include "db/literal.h"

enum {
	NAMES_MAX = 199, /* from 200 values on, MySQL guesses their rows, and may read the whole index */
	PAGE_ROWS = 200,
	PAGES_MAX = 4
};

const relmq__sought_rows relmq__any_deferred_row = { "message_deferred USE INDEX (due)", "consumer", "TRUE" };

bool relmq__sql_in_names(relmq__buf *sql, const char *const *names, size_t count)
{
	size_t added = 0;
	for (size_t i = 0; i < count; i++)
		if (names[i] != NULL)
			relmq__sql_addf(sql, "%s%s:bytes", added++ == 0 ? " IN (" : ",", names[i]);
	if (added > 0)
		relmq__buf_adds(sql, ")");
	return added > 0;
}

/* Takes the names that the page decides out of `open`, and those without a row also out of `names`. */
static void read_page(MYSQL_RES *page, const char **open, const char **names, size_t count)
{
	const char *last = NULL;
	for (MYSQL_ROW row; (row = mysql_fetch_row(page)) != NULL;) {
		if (last != NULL && strcmp(last, row[0]) == 0)
			continue;
		last = row[0];
		for (size_t i = 0; i < count; i++)
			if (open[i] != NULL && strcmp(open[i], last) == 0)
				open[i] = NULL;
	}

	bool is_cut = last != NULL && mysql_num_rows(page) == PAGE_ROWS;
	for (size_t i = 0; i < count; i++)
		if (open[i] != NULL && (!is_cut || strcmp(open[i], last) < 0))
			open[i] = names[i] = NULL;
}

static relmq_code sift_some(
    relmq__db *db, const relmq__sought_rows *rows, const char **names, size_t count, relmq__error *err)
{
	const char *open[NAMES_MAX];
	relmq__buf sql = { 0 };
	relmq_code code = RELMQ_OK;
	memcpy(open, names, count * sizeof(*names));

	for (int i = 0; i < PAGES_MAX && code == RELMQ_OK; i++) {
		MYSQL_RES *page = NULL;
		relmq__buf_reset(&sql);
		relmq__sql_addf(&sql, "SELECT %s FROM %s WHERE (%s) AND %s", rows->column, rows->table, rows->condition,
		    rows->column);
		if (!relmq__sql_in_names(&sql, open, count))
			break;

		relmq__buf_addf(&sql, " ORDER BY %s LIMIT %d", rows->column, PAGE_ROWS);
		code = relmq__db_ask(db, &sql, &page, err);
		if (code == RELMQ_OK)
			read_page(page, open, names, count);
		mysql_free_result(page);
	}

	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__sift(
    relmq__db *db, const relmq__sought_rows *rows, const char **names, size_t count, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t at = 0; at < count && code == RELMQ_OK; at += NAMES_MAX)
		code = sift_some(db, rows, names + at, relmq__min(count - at, NAMES_MAX), err);
	return code;
}
