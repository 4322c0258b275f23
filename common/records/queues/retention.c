/* records/queues/retention.c - reads and records retentions. The column forgotten_until never falls, so ids that a
 * shorter retention has purged still count as forgotten after the retention is raised, or while two consumers
 * differ. */
#include "records/queues/retention.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/minmax.h"
#include "db/times.h"
#include "records/message/inbox.h"
#include "records/queues/queue_write.h"
#include "records/queues/retired.h"
#include "records/queues/sift.h"

#define NOW_US   RELMQ__EPOCH_US("UTC_TIMESTAMP(6)")
#define UNTIL_US "COALESCE(" RELMQ__EPOCH_US("forgotten_until") ", 0)"
#define SHORTEST "MIN(NULLIF(inbox_retention_ms, 0))"
#define KEPT_MS  "IF(inbox_retention_ms = 0, 9223372036854775807, inbox_retention_ms)" /* INT64_MAX: for ever */
/* SQL: all consumers of the queue record their retention. One that does not may purge by another retention. Its report
 * reveals that consumer, or after a clean stop, a message that was finished long after the last recording. */
#define IS_RECORDED                                                                                       \
	"inbox_retention_ms IS NOT NULL AND (finished_at > retention_at + INTERVAL 5 MINUTE) IS NOT TRUE" \
	" AND NOT EXISTS (SELECT 1 FROM relmq_consumer c WHERE c.queue = l.queue"                         \
	" AND LOCATE('\"records_retention\":true', report) = 0)"

/* SQL that takes a queue: its name in the inbox, as one of its failures has it; NULL: it has no failure. */
#define NAME_IN_FAILURES "(SELECT consumer FROM message_failure FORCE INDEX (state) WHERE queue = %s:bytes LIMIT 1)"
/* SQL: when the oldest id under a name in the inbox was done; NULL: the inbox has none. */
#define DONE_US RELMQ__TIMESTAMP_US("processed_at")
#define OLDEST_US(name)                                                                            \
	"(SELECT " DONE_US " FROM message_inbox FORCE INDEX (processed_at) WHERE consumer = " name \
	" AND processed_at IS NOT NULL AND state = " RELMQ__SQL_INBOX_DONE " ORDER BY processed_at LIMIT 1)"
#define OLDEST_OF_NAME_US    OLDEST_US("%s:bytes")
#define OLDEST_OF_UNNAMED_US OLDEST_US("COALESCE(" NAME_IN_FAILURES ", %s:bytes)")

static relmq_code read_recorded(
    relmq__db *db, const relmq__settings *s, const char *queue, relmq__retention *out, relmq__error *err)
{
	enum { RECORDED, MS, OTHERS_MS, OWN_MS, FORGOTTEN_US, COLUMNS };
	int64_t n[COLUMNS] = { 0 }, configured_ms = s->consumer.inbox_retention_ms;
	MYSQL_RES *res = NULL;
	relmq_code code = relmq__db_askf(db, &res, err,
	    "SELECT MIN(" IS_RECORDED "), " SHORTEST ","
	    " MAX(IF(queue = %s:bytes, 0, " KEPT_MS ")), MAX(IF(queue = %s:bytes, " KEPT_MS ", 0)),"
	    " GREATEST(MAX(" UNTIL_US "), COALESCE(" NOW_US " - 900 * " SHORTEST ", 0)) FROM relmq_layout l"
	    " WHERE %s:bytes IN ('', queue) OR inbox = (SELECT inbox FROM relmq_layout WHERE queue = %s:bytes)",
	    queue, queue, queue, queue);

	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(res) : NULL;
	for (int i = 0; row != NULL && i < COLUMNS; i++)
		n[i] = relmq__field_number(row[i]);
	mysql_free_result(res);

	*out = (relmq__retention){ n[RECORDED] != 0, n[MS], n[OTHERS_MS], n[OWN_MS], n[FORGOTTEN_US] };
	if (!out->recorded && configured_ms > 0 && (out->ms == 0 || configured_ms < out->ms))
		out->ms = configured_ms;
	return code == RELMQ_EDB && db->class == RELMQ__DB_PERMANENT ? RELMQ_OK : code;
}

/* A retired queue's forgotten_until has gone with its row, so the time of the retirement stands in for it. */
relmq_code relmq__retention_read(
    relmq__db *db, const relmq__settings *s, const char *queue, relmq__retention *out, relmq__error *err)
{
	int64_t retired_us = 0;
	relmq_code code = read_recorded(db, s, queue, out, err);
	if (code == RELMQ_OK)
		code = relmq__retired_before_return(db, queue, &retired_us, err);

	if (retired_us > out->forgotten_us)
		out->forgotten_us = retired_us;
	return code;
}

/* With an empty inbox, any id up to now may have been purged, unless the queue has never finished a message. */
relmq_code relmq__retention_prove(
    relmq__db *db, const char *queue, const char *inbox, relmq__retention *r, relmq__error *err)
{
	int64_t proven_us = 0;
	if (r->recorded)
		return RELMQ_OK;

	relmq_code code = relmq__db_number(db, 0, &proven_us, err,
	    "SELECT COALESCE(" OLDEST_OF_NAME_US ","
	    " (SELECT 0 FROM relmq_layout WHERE queue = %s:bytes AND finished_at IS NULL), " NOW_US ")",
	    inbox, queue);

	r->forgotten_us = relmq__max(proven_us, r->forgotten_us);
	return code;
}

/* A failure has the name, and shows that a consumer has worked. Without a failure or an id, nothing shows that the
 * queue's consumers use this database at all. */
relmq_code relmq__retention_prove_unnamed(relmq__db *db, const char *queue, int64_t *forgotten_us, relmq__error *err)
{
	return relmq__db_number(db, 0, forgotten_us, err,
	    "SELECT COALESCE(" OLDEST_OF_UNNAMED_US ", IF(" NAME_IN_FAILURES " IS NULL, 0, " NOW_US "))", queue, queue,
	    queue);
}

/* Reads before it writes, so that forgotten_until covers what the previous retention may have purged up to now. */
relmq_code relmq__retention_record(relmq__db *db, const relmq__settings *s, const char *queue, const char *inbox,
    relmq__retention *out, relmq__error *err)
{
	relmq_code code = read_recorded(db, s, queue, out, err);
	if (code == RELMQ_OK)
		code = relmq__retention_prove(db, queue, inbox, out, err);
	if (code == RELMQ_OK)
		code =
		    relmq__queues_set_retention(db, &queue, 1, s->consumer.inbox_retention_ms, out->forgotten_us, err);
	return code;
}

relmq_code relmq__retentions_renew(
    relmq__db *db, const relmq__settings *s, const char **queues, size_t count, relmq__error *err)
{
	relmq__buf differs = { 0 };
	int64_t ms = s->consumer.inbox_retention_ms;
	const char **changed = calloc(count + 1, sizeof(*changed));
	if (changed == NULL)
		return relmq__fail_nomem(err);
	memcpy(changed, queues, count * sizeof(*changed));

	relmq__buf_addf(&differs, "NOT (" IS_RECORDED " AND inbox_retention_ms = %lld)", (long long) ms);
	const relmq__sought_rows rows = { "relmq_layout l", "queue", relmq__buf_text(&differs) };
	relmq_code code = relmq__sift(db, &rows, changed, count, err);
	for (size_t i = 0; i < count; i++)
		queues[i] = changed[i] == NULL ? queues[i] : NULL;

	free(changed);
	relmq__buf_free(&differs);
	return code == RELMQ_OK ? relmq__queues_set_retention(db, queues, count, ms, 0, err) : code;
}

/* The ids stay under the former name, where the queue no longer finds them. Later, nobody can tell whose they were:
 * another queue may have that name too, and `relmq purge ids` may delete them. */
/* All that was written until the newest id under the name `former` counts as forgotten by the queue. */
static relmq_code forget_ids_of(relmq__db *db, const char *queue, const char *former, relmq__error *err)
{
	int64_t newest_us = 0;

	relmq_code code = relmq__db_number(db, 0, &newest_us, err,
	    "SELECT %s FROM message_inbox FORCE INDEX (processed_at) WHERE consumer = %s:bytes",
	    RELMQ__TIMESTAMP_US("MAX(processed_at)"), former);
	if (code != RELMQ_OK || newest_us == 0)
		return code;

	return relmq__queue_forget_ids(db, queue, newest_us, err);
}

/* The inbox may have purged all ids of an idle queue, so what that queue had forgotten counts too. */
relmq_code relmq__retention_hand_over(
    relmq__db *db, const relmq__settings *s, const char *queue, const char *inbox, const char *heir, relmq__error *err)
{
	relmq__retention kept;

	relmq_code code = relmq__retention_read(db, s, queue, &kept, err);
	if (code == RELMQ_OK && kept.forgotten_us > 0)
		code = relmq__queue_forget_ids(db, heir, kept.forgotten_us, err);
	return code == RELMQ_OK ? forget_ids_of(db, heir, inbox, err) : code;
}
