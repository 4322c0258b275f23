/* records/queues/replies.c - tells a queue of replies from other work queues. */
#include "records/queues/replies.h"

#include <stdlib.h>

#include "base/error.h"

static bool any_uses_reply_to(const relmq__statement *statements, size_t count)
{
	for (size_t i = 0; i < count; i++)
		if (strstr(statements[i].sql, ":reply_to") != NULL)
			return true;
	return false;
}

bool relmq__entry_uses_reply_to(const relmq__consumer_queue *entry)
{
	for (size_t i = 0; i < entry->handler.when_count; i++)
		if (any_uses_reply_to(entry->handler.when[i].statements, entry->handler.when[i].statement_count))
			return true;
	return any_uses_reply_to(entry->handler.statements, entry->handler.statement_count);
}

/* Only its correlation_id ties a reply to its request, so a queue of replies takes its ids from there. A queue that
 * answers calls may do so too, but its handler then uses their reply_to. */
relmq__takes_replies relmq__entry_takes_replies(const relmq__consumer_queue *entry)
{
	if (entry->handler.kind == RELMQ__HANDLER_SAGA)
		return RELMQ__TAKES_SAGA_ANSWERS;

	bool goes_by_correlation = entry->id_from != NULL && strcmp(entry->id_from, "correlation_id") == 0;
	if (goes_by_correlation && !relmq__entry_uses_reply_to(entry))
		return RELMQ__TAKES_ANY_REPLY;
	return RELMQ__TAKES_NO_REPLIES;
}

relmq_code relmq__reply_targets_read(relmq__db *db, relmq__reply_target **out, size_t *count, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	*out = NULL;
	*count = 0;

	relmq_code code = relmq__db_askf(db, &rows, err, "SELECT queue, takes_replies FROM relmq_layout");
	if (code != RELMQ_OK)
		return code;

	*out = calloc((size_t) mysql_num_rows(rows) + 1, sizeof(**out));
	for (MYSQL_ROW row; *out != NULL && (row = mysql_fetch_row(rows)) != NULL;) {
		relmq__reply_target *target = &(*out)[(*count)++];
		(void) snprintf(target->queue, sizeof(target->queue), "%s", row[0]);
		target->takes = (relmq__takes_replies) relmq__field_number(row[1]);
	}

	mysql_free_result(rows);
	return *out != NULL ? RELMQ_OK : relmq__fail_nomem(err);
}
