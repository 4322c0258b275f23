/* admin/health/inspect/progress.c - finds the queues that the database knows and the configuration does not, and
 * reads for every queue since when its work has waited. */
#include "admin/health/inspect/parts.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "db/times.h"
#include "records/losses/loss.h"
#include "records/message/inbox.h"

enum { OTHERS_MAX = 200, INBOX_MS = 1000 /* after this time the inbox is not asked about further queues */ };

/* --- which queues there are --------------------------------------------------------- */

static relmq__seen_queue *find(const relmq__snapshot *s, const char *name, bool by_inbox)
{
	relmq__seen_queue *q;
	for (size_t i = 0; (q = relmq__snapshot_queue(s, i)) != NULL; i++)
		if (strcmp(by_inbox ? q->inbox : q->name, name) == 0)
			break;
	return q;
}

/* Without a broker there are no virtual hosts. */
static bool is_elsewhere(const relmq__snapshot *s, const relmq__queue_row *row)
{
	return !relmq__without_broker(s) && row != NULL && row->vhost[0] != '\0' &&
	    strcmp(row->vhost, s->settings->rabbitmq.vhost) != 0;
}

static relmq_code add_other(relmq__snapshot *s, const char *name, relmq__error *err)
{
	const relmq__queue_row *row = relmq__queue_rows_find(&s->rows, name);
	if (name[0] == '\0' || find(s, name, false) != NULL || is_elsewhere(s, row))
		return RELMQ_OK;
	if (s->other_count == OTHERS_MAX)
		return relmq__fail(
		    err, RELMQ_EINVAL, 0, "only %d queues outside the configuration are watched", OTHERS_MAX);
	return relmq__snapshot_add_other(s, name) ? RELMQ_OK : relmq__fail_nomem(err);
}

static bool is_known_inbox(const relmq__snapshot *s, const char *name)
{
	for (size_t i = 0; i < s->rows.count; i++)
		if (strcmp(s->rows.all[i].inbox, name) == 0)
			return true;
	return find(s, name, true) != NULL;
}

/* Adds the queues that the query `sql` returns. With `inboxes`, the query returns names in the inbox. A name that no
 * known queue uses is then taken for a queue's name, and its rows count as that queue's orphans. */
static relmq_code add_from_table(relmq__db *db, relmq__snapshot *s, const char *sql, bool inboxes, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	relmq_code code = relmq__db_askf(db, &rows, err, "%s", sql);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		if (inboxes && is_known_inbox(s, row[0]))
			continue;

		code = add_other(s, row[0], err);
		relmq__seen_queue *q = inboxes ? find(s, row[0], false) : NULL;
		if (q != NULL)
			q->progress.has_orphans = true;
	}

	mysql_free_result(rows);
	return code;
}

relmq_code relmq__inspect_others(relmq__db *db, relmq__snapshot *s, relmq__error *err)
{
	relmq_code code = relmq__queue_rows_read(db, &s->rows, err);
	if (s->rows.unreadable)
		code = RELMQ_OK;

	for (const relmq__queue_row *row = s->rows.all; code == RELMQ_OK && row < s->rows.all + s->rows.count; row++) {
		code = add_other(s, row->queue, err);
		relmq__seen_queue *q = is_elsewhere(s, row) ? NULL : find(s, row->queue, false);
		if (q != NULL) {
			q->row = row;
			q->inbox = row->inbox[0] != '\0' ? row->inbox : q->inbox;
		}
	}

	for (size_t i = 0; code == RELMQ_OK && i < s->consumers.queue_count; i++)
		code = add_other(s, s->consumers.queues[i].queue, err);

	if (code == RELMQ_OK)
		code = add_from_table(db, s, "SELECT DISTINCT consumer FROM message_deferred", true, err);
	if (code == RELMQ_OK)
		code = add_from_table(db, s, "SELECT DISTINCT queue FROM message_parked", false, err);
	return code;
}

/* --- since when work has waited ----------------------------------------------------- */

#define FINISHED_US RELMQ__EPOCH_US("finished_at")
#define WAITING_US  RELMQ__EPOCH_US("waiting_since")

/* Reads each queue's clock of progress. A failure is ignored: the reports and the tables still show most
 * standstills. */
static void read_clocks(relmq__db *db, relmq__snapshot *s)
{
	static const char sql[] =
	    "SELECT queue, " FINISHED_US ", " WAITING_US ", waiting_until > NOW(6) FROM relmq_layout";
	relmq__error ignored;
	MYSQL_RES *rows = NULL;

	if (relmq__db_askf(db, &rows, &ignored, "%s", sql) != RELMQ_OK)
		return;

	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;) {
		relmq__seen_queue *q = find(s, row[0], false);
		if (q == NULL || q->row == NULL)
			continue;

		q->progress.finished_us = relmq__field_number(row[1]);
		q->progress.waiting_us = relmq__field_number(row[2]);
		q->progress.seen_waiting = relmq__field_number(row[3]) != 0;
	}

	mysql_free_result(rows);
}

static relmq_code read_deferred(relmq__db *db, const char *inbox, relmq__seen_deferred *out, relmq__error *err)
{
	relmq_code code = relmq__db_number(db, 0, &out->count, err,
	    "SELECT COUNT(*) FROM (SELECT 1 FROM message_deferred WHERE consumer = %s:bytes LIMIT %d) AS sample", inbox,
	    RELMQ__ROWS_SAMPLED);
	if (code != RELMQ_OK || out->count == 0)
		return code;

	return relmq__db_number(db, 0, &out->due_us, err,
	    "SELECT " RELMQ__EPOCH_US("MIN(next_attempt_at)") " FROM message_deferred WHERE consumer = %s:bytes",
	    inbox);
}

/* Looks in the inbox for the queue's last success, because any report is
 * seconds old. The search may read all recent rows of other queues, so it runs only when a standstill is near. */
static void read_inbox(relmq__db *db, const relmq__snapshot *s, relmq__seen_queue *q)
{
	relmq__error ignored;
	int64_t since_us = s->clock_us - relmq__standstill_limit_ms(s, q) * 1000, done_us = 0;
	if (relmq__standstill_since_us(s, q, true) > since_us)
		return;

	relmq_code code = relmq__db_number(db, 0, &done_us, &ignored,
	    "SELECT %s FROM message_inbox IGNORE INDEX (PRIMARY) WHERE consumer = %s:bytes"
	    " AND state = " RELMQ__SQL_INBOX_DONE " AND processed_at BETWEEN " RELMQ__MOMENT
	    " AND NOW(6) ORDER BY processed_at DESC LIMIT 1",
	    RELMQ__EPOCH_US("processed_at"), q->inbox, (long long) since_us);

	if (code == RELMQ_OK && done_us > 0)
		q->progress.finished_us = done_us;
}

static int64_t reported_at_ms(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	const relmq__queue_report *report = relmq__reports_find(&s->consumers, q->name);
	if (q->consumer != NULL || (report != NULL && report->live > 0))
		return INT64_MAX;
	return report != NULL ? report->reported_at_ms : 0;
}

/* During a rename, two queues have one name in the inbox. Its rows wait for the queue that is in use. */
static bool leaves_rows_to_another(const relmq__snapshot *s, const relmq__seen_queue *q)
{
	const relmq__seen_queue *other;
	for (size_t i = 0; (other = relmq__snapshot_queue(s, i)) != NULL; i++)
		if (strcmp(other->inbox, q->inbox) == 0 && reported_at_ms(s, other) > reported_at_ms(s, q))
			return true;
	return false;
}

relmq_code relmq__inspect_progress(relmq__db *db, relmq__snapshot *s, relmq__error *err)
{
	relmq__seen_queue *q;
	relmq_code code = RELMQ_OK;
	int64_t deadline_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(INBOX_MS);

	read_clocks(db, s);
	const char **with_rows =
	    s->oldest_deferred_us != -1 ? relmq__inspect_sift(db, s, &relmq__any_deferred_row) : NULL;

	for (size_t i = 0; code == RELMQ_OK && (q = relmq__snapshot_queue(s, i)) != NULL; i++) {
		if (q->progress.has_orphans)
			code = read_deferred(db, q->name, &q->progress.orphans, err);
		bool only_orphans = q->progress.has_orphans && strcmp(q->inbox, q->name) == 0;
		bool may_have_rows = s->oldest_deferred_us != -1 && (with_rows == NULL || with_rows[i] != NULL);
		if (code == RELMQ_OK && may_have_rows && !only_orphans && !leaves_rows_to_another(s, q))
			code = read_deferred(db, q->inbox, &q->progress.deferred, err);

		if (code == RELMQ_OK && relmq__now_ms() < deadline_ms)
			read_inbox(db, s, q);
	}

	free(with_rows);
	return code;
}
