/* admin/health/inspect/reasons.c - reads a sample of the parked messages of each queue, and groups it by reason. */
#include "admin/health/inspect/reasons.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "admin/health/inspect/parts.h"
#include "base/error.h"
#include "base/minmax.h"
#include "base/utf8.h"
#include "records/message/inbox.h"
#include "records/message/reason.h"
#include "records/waiting/failure_table.h"

enum { COL_REASON, COL_ID };

typedef struct tally {
	char folded[RELMQ__FOLDED_MAX + 1];
	relmq__reason_group group;
} tally;

int64_t relmq__reasons_parked(const relmq__seen_queue *queue)
{
	return relmq__max(queue->parking.ready, 0) + relmq__max(queue->parked.count, 0);
}

static void set_example(relmq__reason_group *group, MYSQL_RES *rows, MYSQL_ROW row)
{
	const unsigned long *lengths = mysql_fetch_lengths(rows);
	size_t cut = relmq__utf8_cut(row[COL_REASON], lengths[COL_REASON], sizeof(group->reason) - sizeof("…"));
	(void) snprintf(group->reason, sizeof(group->reason), "%.*s%s", (int) cut, row[COL_REASON],
	    cut < lengths[COL_REASON] ? "…" : "");
	relmq__field_name(&group->msg_id, rows, row, COL_ID);
}

static int largest_first(const void *a, const void *b)
{
	const tally *x = a, *y = b;
	return x->group.count != y->group.count ? (int) (y->group.count - x->group.count)
	                                        : strcmp(x->folded, y->folded);
}

static relmq_code group_rows(MYSQL_RES *rows, relmq__reasons *reasons, relmq__error *err)
{
	tally *tallies = calloc(mysql_num_rows(rows) + 1, sizeof(*tallies));
	if (tallies == NULL)
		return relmq__fail_nomem(err);

	size_t count = 0;
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;) {
		/* The new reason is stored behind the last tally, so the search below always ends. */
		relmq__reason_fold(row[COL_REASON], tallies[count].folded);
		size_t i = 0;
		while (strcmp(tallies[i].folded, tallies[count].folded) != 0)
			i++;

		if (i == count)
			set_example(&tallies[count++].group, rows, row);
		tallies[i].group.count++;
	}

	qsort(tallies, count, sizeof(*tallies), largest_first);
	for (; reasons->count < count && reasons->count < RELMQ__REASONS_SHOWN; reasons->count++)
		reasons->groups[reasons->count] = tallies[reasons->count].group;

	free(tallies);
	return RELMQ_OK;
}

/* Reads at most as many rows of message_failure as the queue has parked messages: a row outlives a message that expired
 * or was purged in the broker. */
static relmq_code read_queue(relmq__db *db, const relmq__seen_queue *queue, relmq__reasons *reasons, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err,
	    "SELECT f.reason, f.msg_id FROM (SELECT consumer, msg_id, reason, state_at"
	    " FROM message_failure FORCE INDEX (state) WHERE state = " RELMQ__SQL_FAILURE_PARKED
	    " AND queue = %s:bytes ORDER BY state_at DESC LIMIT %d) f"
	    " LEFT JOIN message_inbox i ON i.consumer = f.consumer AND i.msg_id = f.msg_id"
	    " AND i.state = " RELMQ__SQL_INBOX_DONE " WHERE i.msg_id IS NULL ORDER BY f.state_at DESC LIMIT %lld",
	    queue->name, RELMQ__ROWS_SAMPLED, (long long) relmq__reasons_parked(queue));

	if (code == RELMQ_OK)
		code = group_rows(rows, reasons, err);
	mysql_free_result(rows);
	return code;
}

relmq__reasons *relmq__reasons_new(relmq__db *db, const relmq__snapshot *snapshot)
{
	relmq__reasons *all = calloc(snapshot->queue_count + 1, sizeof(*all));
	relmq__error err = {};
	relmq_code code = RELMQ_OK;

	for (size_t i = 0; all != NULL && i < snapshot->queue_count; i++) {
		relmq__known *part = &all[i].part;
		if (code == RELMQ_OK && relmq__reasons_parked(&snapshot->queues[i]) > 0)
			code = read_queue(db, &snapshot->queues[i], &all[i], &err);
		if (!relmq__known_set(part, code, &err) && err.native == ER_NO_SUCH_TABLE)
			*part = (relmq__known){ .why = "the table message_failure is missing; run relmq migrate" };
	}
	return all;
}
