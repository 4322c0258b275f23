/* records/queues/queue_row.c - reads a queue's shared settings and its pause, in its row of relmq_layout. */
#include "records/queues/queue_row.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "db/times.h"

enum {
	QUEUE,
	VHOST,
	TIERS,
	INBOX,
	PREFETCH,
	HOLDS_KEYS,
	FAILING_MS,
	REFUSING,
	PAUSED,
	RESUMED,
	LASTED_MS,
	ENDED_MS,
	WHO,
	WHY
};

#define FAILING_FOR_MS "GREATEST(" RELMQ__AGE_US("failing_since") " DIV 1000, 1)"
#define PAUSED_AT_US   "IF(" RELMQ__SQL_PAUSED ", GREATEST(" RELMQ__EPOCH_US("paused_at") ", 1), 0)"
#define RESUMED_AT_US  RELMQ__EPOCH_US("resumed_at")
#define PAUSED_FOR_MS  "GREATEST(" RELMQ__BETWEEN_US("paused_at", "COALESCE(resumed_at, NOW(6))") " DIV 1000, 0)"
#define RESUMED_AGO_MS RELMQ__AGE_US("resumed_at") " DIV 1000"

/* LEAST and GREATEST keep values in range: a person may have edited the row, or the clock may have gone back. */
static const char select_all[] =
    "SELECT queue, vhost, tiers, inbox, LEAST(GREATEST(prefetch, 0), 65535), holds_keys,"
    " " FAILING_FOR_MS ", refusing, " PAUSED_AT_US ", " RESUMED_AT_US ","
    " " PAUSED_FOR_MS ", " RESUMED_AGO_MS ", paused_by, paused_why FROM relmq_layout ORDER BY queue";

static const char *column(MYSQL_ROW row, int index)
{
	return row[index] != NULL ? row[index] : "";
}

static void read_row(relmq__queue_row *q, MYSQL_ROW row)
{
	(void) snprintf(q->queue, sizeof(q->queue), "%s", column(row, QUEUE));
	(void) snprintf(q->vhost, sizeof(q->vhost), "%s", column(row, VHOST));
	(void) snprintf(q->tiers, sizeof(q->tiers), "%s", column(row, TIERS));
	(void) snprintf(q->inbox, sizeof(q->inbox), "%s", column(row, INBOX));

	q->prefetch = relmq__field_number(row[PREFETCH]);
	q->holds_keys = relmq__field_number(row[HOLDS_KEYS]) != 0;
	q->failing_ms = relmq__field_number(row[FAILING_MS]);
	q->refusing = strtoull(column(row, REFUSING), NULL, 10);

	q->pause.since_us = relmq__field_number(row[PAUSED]);
	q->pause.resumed_us = relmq__field_number(row[RESUMED]);
	q->pause.lasted_ms = relmq__field_number(row[LASTED_MS]);
	q->pause.ended_ms = relmq__field_number(row[ENDED_MS]);
	(void) snprintf(q->pause.who, sizeof(q->pause.who), "%s", column(row, WHO));
	(void) snprintf(q->pause.why, sizeof(q->pause.why), "%s", column(row, WHY));
}

relmq_code relmq__queue_rows_read(relmq__db *db, relmq__queue_rows *out, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	*out = (relmq__queue_rows){ 0 };

	relmq_code code = relmq__db_askf(db, &rows, err, "%s", select_all);
	out->unreadable = code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT;
	if (code != RELMQ_OK)
		return code;

	out->all = calloc((size_t) mysql_num_rows(rows) + 1, sizeof(*out->all));
	for (MYSQL_ROW row; out->all != NULL && (row = mysql_fetch_row(rows)) != NULL;)
		read_row(&out->all[out->count++], row);
	mysql_free_result(rows);
	return out->all != NULL ? RELMQ_OK : relmq__fail_nomem(err);
}

const relmq__queue_row *relmq__queue_rows_find(const relmq__queue_rows *rows, const char *queue)
{
	for (size_t i = 0; i < rows->count; i++)
		if (strcmp(rows->all[i].queue, queue) == 0)
			return &rows->all[i];
	return NULL;
}

const char *relmq__queue_rows_sharer(const relmq__queue_rows *rows, const char *queue, const char *inbox)
{
	for (size_t i = 0; inbox[0] != '\0' && i < rows->count; i++)
		if (strcmp(rows->all[i].inbox, inbox) == 0 && strcmp(rows->all[i].queue, queue) != 0)
			return rows->all[i].queue;
	return NULL;
}

relmq_code relmq__queue_row_check_name(const relmq__queue_row *row, const char *inbox, relmq__error *err)
{
	if (row->inbox[0] == '\0' || strcmp(row->inbox, inbox) == 0)
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "queue %s: under a new \"name\", a message could take effect twice: keep the old one, \"name\": \"%s\"",
	    row->queue, row->inbox);
}

relmq_code relmq__queue_rows_check_sharing(
    const relmq__queue_rows *rows, const char *queue, const char *inbox, relmq__error *err)
{
	const relmq__queue_row *own = relmq__queue_rows_find(rows, queue);
	if ((own != NULL && own->inbox[0] != '\0') || strcmp(queue, inbox) == 0)
		return RELMQ_OK;

	for (size_t i = 0; i < rows->count; i++) {
		const relmq__queue_row *other = &rows->all[i];
		if (strcmp(other->inbox, inbox) == 0 && strcmp(other->queue, inbox) != 0)
			return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
			    "queue %s: queue %s has the \"name\" %s too, so each would skip the other's ids: give it its own"
			    " name, or if this is a rename, run `relmq setup --share-name`",
			    queue, other->queue, inbox);
	}
	return RELMQ_OK;
}

void relmq__queue_rows_free(relmq__queue_rows *rows)
{
	free(rows->all);
	*rows = (relmq__queue_rows){ 0 };
}
