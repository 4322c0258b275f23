/* records/message/successes.c - reads the end of a consumer's range in the index on processed_at. */
#include "records/message/successes.h"

#include <stdlib.h>
#include <string.h>

#include "db/literal.h"
#include "db/times.h"

enum { FEW_ROWS = 100, MANY_ROWS = 10000 };

static relmq_code read_among(relmq__db *db, const char *consumer, bool marks_duplicates, int rows, relmq__success *out,
    size_t max, size_t *count, relmq__error *err)
{
	MYSQL_RES *res = NULL;
	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT i.msg_id, %s FROM"
	    " (SELECT consumer, msg_id FROM message_inbox IGNORE INDEX (PRIMARY) WHERE consumer = %s:bytes"
	    " AND processed_at <= NOW(6) ORDER BY processed_at DESC LIMIT %d) k STRAIGHT_JOIN message_inbox i"
	    " FORCE INDEX (PRIMARY) ON i.consumer = k.consumer AND i.msg_id = k.msg_id WHERE " RELMQ__SQL_SUCCEEDED
	    "%s ORDER BY i.processed_at DESC, i.msg_id DESC LIMIT %zu",
	    RELMQ__EPOCH_US("i.processed_at"), consumer, rows, marks_duplicates ? " AND " RELMQ__SQL_NOT_DUPLICATE : "",
	    max);

	*count = 0;
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL; ++*count) {
		relmq__success *s = &out[*count];
		size_t len = mysql_fetch_lengths(res)[0];
		*s = (relmq__success){ .id_len = len < sizeof(s->id) ? len : sizeof(s->id) - 1,
			.at_us = strtoll(row[1], NULL, 10) };
		memcpy(s->id, row[0], s->id_len);
	}

	mysql_free_result(res);
	return code;
}

/* Looks among a few of the newest rows, and then among many: the rows of open calls are among the newest too. */
relmq_code relmq__successes_read(relmq__db *db, const char *consumer, bool marks_duplicates, relmq__success *out,
    size_t max, size_t *count, relmq__error *err)
{
	relmq_code code = read_among(db, consumer, marks_duplicates, FEW_ROWS, out, max, count, err);
	if (code == RELMQ_OK && *count < max)
		code = read_among(db, consumer, marks_duplicates, MANY_ROWS, out, max, count, err);
	return code;
}
