/* admin/health/inspect/reasons.c - reads a sample of the parked messages of each queue, and groups it by reason. */
#include "admin/health/inspect/reasons.h"

#include <stdlib.h>
#include <string.h>

#include "admin/health/inspect/parts.h"
#include "base/error.h"
#include "base/minmax.h"
#include "records/message/inbox.h"
#include "records/waiting/failure_table.h"

enum { COL_REASON, COL_ID };

typedef struct tally {
	uint64_t pattern; /* its hash */
	relmq__reason_group group;
} tally;

int64_t relmq__reasons_parked(const relmq__seen_queue *queue)
{
	return relmq__max(queue->parking.ready, 0) + relmq__max(queue->parked.count, 0);
}

static int largest_first(const void *a, const void *b)
{
	const tally *x = a, *y = b;
	return x->group.count != y->group.count ? (int) (y->group.count - x->group.count)
	                                        : strcmp(x->group.reason, y->group.reason);
}

static relmq_code group_rows(MYSQL_RES *rows, relmq__reasons *reasons, relmq__error *err)
{
	tally *tallies = calloc(mysql_num_rows(rows) + 1, sizeof(*tallies));
	if (tallies == NULL)
		return relmq__fail_nomem(err);

	size_t count = 0;
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;) {
		const relmq__pattern pattern = relmq__pattern_of(row[COL_REASON]);
		tally *t = tallies;
		while (t < tallies + count && t->pattern != pattern.group)
			t++;

		if (t == tallies + count) {
			t->pattern = pattern.group;
			relmq__field_name(&t->group.msg_id, rows, row, COL_ID);
			count++;
		}
		relmq__pattern_name_group(t->group.reason, t->group.count == 0, row[COL_REASON], &pattern);
		t->group.count++;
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
