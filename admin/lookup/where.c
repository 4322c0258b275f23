/* admin/lookup/where.c - joins a list of questions, each a message id and a queue, to each of relmq's tables. Each row
 * that is found gives the message a state. The row with the highest rank counts, and of equal ranks the newest. */
#include "admin/lookup/where.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/minmax.h"
#include "db/list.h"
#include "db/times.h"
#include "outbox/indexes.h"
#include "outbox/status.h"
#include "records/actions/action_table.h"
#include "records/losses/loss.h"
#include "records/message/erased.h"
#include "records/message/inbox.h"
#include "records/queues/retired.h"
#include "records/waiting/deferred_row.h"
#include "records/waiting/failure_table.h"
#include "schema/migrate.h"

/* Joins the questions `q` to the rows `t` that have their ids. */
#define FROM(table, index) "FROM q STRAIGHT_JOIN message_" table " t FORCE INDEX (" index ") ON t.msg_id = q.id"

enum { PAGE_IDS = 1000 };
enum { QUESTION, RANK, STATE, SINCE, AT, FAILED, HANDLED, REDIRECTED }; /* the columns of each SELECT */
/* The ranks. */
enum { OF_NOTHING, OF_START, OF_ACTION, OF_PAST, OF_ABANDONED, OF_PARKED, OF_UNSENT, OF_DEFERRED, OF_INBOX };

relmq_code relmq__finder_open(relmq__finder *f, relmq__db *db, const relmq__settings *s, relmq__error *err)
{
	*f = (relmq__finder){ .db = db, .settings = s };
	relmq_code code = relmq__schema_has(db, "message_failure", "state", &f->has_failures, err);
	if (code == RELMQ_OK)
		code = relmq__schema_has(db, "message_action", "run_lock", &f->has_actions, err);
	if (code == RELMQ_OK)
		code = relmq__schema_has(db, "relmq_loss", "noticed_at", &f->has_losses, err);
	if (code == RELMQ_OK)
		code = relmq__queue_rows_read(db, &f->queues, err);
	return f->queues.unreadable ? RELMQ_OK : code;
}

relmq_code relmq__finder_require_all(const relmq__finder *f, relmq__error *err)
{
	if (f->has_failures && f->has_actions && f->has_losses && !f->queues.unreadable)
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ESCHEMA, 0,
	    "message_failure, message_action, relmq_loss or relmq_layout cannot be read: run `relmq setup`, and check"
	    " the account's rights");
}

void relmq__finder_free(relmq__finder *f)
{
	relmq__queue_rows_free(&f->queues);
	mysql_free_result(f->names);
	f->names = NULL;
}

const char *relmq__finder_inbox(const relmq__finder *f, const char *queue)
{
	const relmq__queue_row *row = relmq__queue_rows_find(&f->queues, queue);
	if (row != NULL && row->inbox[0] != '\0')
		return row->inbox;
	const relmq__consumer_queue *configured = relmq__settings_consumed(f->settings, queue);
	return configured != NULL ? configured->name : NULL;
}

/* Begins the statement with the table `q` of the wanted ids, queues and names in the inbox. Consumers before 0.4.0
 * did not record that name in relmq_layout, so message_failure is searched for the name too. */
static void add_questions(relmq__buf *sql, const relmq__finder *f, const relmq__where *all, size_t count)
{
	relmq__buf_addf(sql,
	    "WITH q AS (SELECT n, UNHEX(id) AS id, UNHEX(queue) AS queue,"
	    " COALESCE(UNHEX(NULLIF(inbox, '')), %s, UNHEX(queue)) AS inbox",
	    f->has_failures ? "(SELECT consumer FROM message_failure f FORCE INDEX (msg_id)"
	                      " WHERE f.msg_id = UNHEX(j.id) AND f.queue = UNHEX(j.queue) LIMIT 1)"
	                    : "NULL");

	relmq__list_begin(sql, " FROM");
	for (size_t i = 0; i < count; i++) {
		const char *inbox = all[i].inbox != NULL ? all[i].inbox : relmq__finder_inbox(f, all[i].queue);
		relmq__list_row(sql);
		relmq__list_number(sql, i);
		relmq__list_bytes(sql, all[i].id, all[i].id_len);
		relmq__list_bytes(sql, all[i].queue, strlen(all[i].queue));
		relmq__list_bytes(sql, inbox != NULL ? inbox : "", inbox != NULL ? strlen(inbox) : 0);
	}
	relmq__list_end(sql, "n INT, id VARCHAR(512), queue VARCHAR(510), inbox VARCHAR(510)", ") ");
}

/* A replayed row of message_parked is dated halfway between its parking and its replay. The failure that parked the
 * message may be recorded just after parked_at, and a new failure just before replayed_at. */
static void add_required_tables(relmq__buf *sql)
{
	relmq__buf_addf(sql,
	    "SELECT n, IF(state = " RELMQ__SQL_INBOX_DONE " OR lease_until > NOW(6), %d, %d),"
	    " CASE WHEN state <> " RELMQ__SQL_INBOX_DONE " THEN IF(lease_until > NOW(6), %d, %d)"
	    " WHEN lease_owner LIKE '" RELMQ__INBOX_REPLACED "%%' THEN %d"
	    " WHEN lease_owner = '" RELMQ__INBOX_PREEMPTED "' THEN %d ELSE %d END, 0, %s, 0, %s, 0"
	    " %s AND t.consumer = q.inbox",
	    OF_INBOX, OF_START, RELMQ__IS_RUNNING, RELMQ__IS_STARTED, RELMQ__IS_REPLACED, RELMQ__IS_PREEMPTED,
	    RELMQ__IS_DONE, RELMQ__TIMESTAMP_US("processed_at"),
	    RELMQ__TIMESTAMP_US("COALESCE(lease_until, processed_at)"), FROM("inbox", "PRIMARY"));

	relmq__buf_addf(sql,
	    " UNION ALL SELECT n, %d, %d, 0, 0, 0, 0, 0 %s AND t.consumer = q.inbox AND NOT " RELMQ__SQL_IS_PLACEHOLDER(
	        "t"),
	    OF_DEFERRED, RELMQ__IS_DEFERRED, FROM("deferred", "msg_id"));

	relmq__buf_addf(sql,
	    " UNION ALL SELECT n, IF(replayed_at IS NULL, %d, %d), IF(replayed_at IS NULL, IF(replay_at IS NULL, %d, %d),"
	    " %d), (%s + %s) DIV 2, %s, 0, 0, 0 %s AND t.queue = q.queue",
	    OF_PARKED, OF_PAST, RELMQ__IS_PARKED_IN_TABLE, RELMQ__IS_TO_BE_REPLAYED, RELMQ__IS_REPLAYED,
	    RELMQ__TIMESTAMP_US("parked_at"), RELMQ__TIMESTAMP_US("COALESCE(replayed_at, parked_at)"),
	    RELMQ__TIMESTAMP_US("replayed_at"), FROM("parked", "msg_id"));
}

#define NOTICED_US RELMQ__EPOCH_US("l.noticed_at")

/* A parked message is lost with the first later loss of its parking queue, and gets the time of that loss. */
static void add_failures(relmq__buf *sql, bool has_losses)
{
	static const char first_loss[] =
	    "(SELECT MIN(" NOTICED_US ") FROM relmq_loss l WHERE l.queue = t.queue"
	    " AND " RELMQ__SQL_TOOK_PARKED " AND " NOTICED_US " > " RELMQ__TIMESTAMP_US("t.state_at") ")";
	const char *lost_us = has_losses ? first_loss : "NULL";
	relmq__buf_addf(sql,
	    " UNION ALL SELECT n, %d, CASE state WHEN %d THEN IF(%s IS NULL, %d, %d) WHEN %d THEN %d WHEN %d THEN %d"
	    " WHEN %d THEN %d WHEN %d THEN %d ELSE %d END,",
	    OF_PAST, RELMQ__FAILURE_PARKED, lost_us, RELMQ__IS_PARKED, RELMQ__IS_LOST, RELMQ__FAILURE_DONE,
	    RELMQ__IS_DONE, RELMQ__FAILURE_REPLAYED, RELMQ__IS_REPLAYED, RELMQ__FAILURE_DROPPED, RELMQ__IS_DROPPED,
	    RELMQ__FAILURE_ANSWERED, RELMQ__IS_ANSWERED, RELMQ__IS_RETRYING);

	relmq__buf_addf(sql,
	    " IF(state IN (%d, %d), %s, %s), COALESCE(IF(state = %d, %s, NULL), %s), %s, 0, 0"
	    " %s AND (t.consumer = q.inbox OR t.queue = q.queue)",
	    RELMQ__FAILURE_RETRYING, RELMQ__FAILURE_HELD, RELMQ__TIMESTAMP_US("failed_at"),
	    RELMQ__TIMESTAMP_US("state_at"), RELMQ__FAILURE_PARKED, lost_us, RELMQ__TIMESTAMP_US("state_at"),
	    RELMQ__TIMESTAMP_US("failed_at"), FROM("failure", "msg_id"));
}

/* Finds drops, erasures and replays in message_action. No other table knows a message that the broker itself has
 * parked, or one whose row of message_failure was purged. Only a replay's command line tells that it had another
 * destination, which counts also if the replay was cut short. */
static void add_actions(relmq__buf *sql)
{
	relmq__buf_addf(sql,
	    " UNION ALL SELECT n, IF(a.state = %d, %d, %d), IF(a.kind IN ('replay', 'edit'), %d, %d), t.id, %s, 0, 0,"
	    " IF(a.kind IN ('replay', 'edit') AND LOCATE(' --to ', a.what) > 0, %s, 0) %s AND t.subject = q.queue"
	    " STRAIGHT_JOIN message_action a FORCE INDEX (PRIMARY) ON a.id = t.action_id"
	    " AND a.kind IN ('drop', '" RELMQ__ERASE_KIND "', 'replay', 'edit')",
	    RELMQ__ACTION_DONE, OF_ACTION, OF_NOTHING, RELMQ__IS_REPLAYED, RELMQ__IS_DROPPED,
	    RELMQ__TIMESTAMP_US("t.created_at"), RELMQ__TIMESTAMP_US("t.created_at"), FROM("action", "msg_id"));
}

/* Finds unsent rows of the outbox. A row for an exchange matches every queue, since it may reach any. */
static void add_outbox(relmq__buf *sql, const char *index)
{
	relmq__buf_addf(sql,
	    " UNION ALL SELECT n, IF(status = " RELMQ__SQL_ABANDONED ", %d, %d), IF(status = " RELMQ__SQL_ABANDONED
	    ", %d,"
	    " IF(status = " RELMQ__SQL_FAILED " AND next_retry_at > updated_at, %d, %d)), t.id, 0, 0, 0, 0 ",
	    OF_ABANDONED, OF_UNSENT, RELMQ__IS_ABANDONED, RELMQ__IS_REFUSED, RELMQ__IS_UNSENT);

	relmq__buf_addf(sql, FROM("outbox", "%s"), index);
	relmq__buf_adds(
	    sql, " AND status <> " RELMQ__SQL_SENT " AND (q.queue = '' OR q.queue = routing_key OR exchange <> '')");
}

static void take_row(relmq__where *all, MYSQL_ROW row)
{
	int64_t n[REDIRECTED + 1];
	for (int i = 0; i <= REDIRECTED; i++)
		n[i] = relmq__field_number(row[i]);

	relmq__where *w = &all[n[QUESTION]];
	w->failed_us = relmq__max(n[FAILED], w->failed_us);
	w->handled_us = relmq__max(n[HANDLED], w->handled_us);
	w->redirected_us = relmq__max(n[REDIRECTED], w->redirected_us);
	w->is_redirected = w->redirected_us > w->failed_us;

	if (n[RANK] == OF_NOTHING || n[RANK] < w->rank || (n[RANK] == w->rank && n[SINCE] <= w->since_us))
		return;

	w->rank = n[RANK];
	w->since_us = n[SINCE];
	w->state = (relmq__where_state) n[STATE];
	w->at_us = n[AT];
}

relmq_code relmq__where_find(const relmq__finder *f, relmq__where *all, size_t count, bool in_outbox, relmq__error *err)
{
	const char *outbox_index = in_outbox ? relmq__index_to_force(f->db, RELMQ__INDEX_MSG_ID) : NULL;
	relmq__buf sql = { 0 };
	relmq_code code = RELMQ_OK;

	for (relmq__where *w = all; w < all + count; w++)
		*w = (relmq__where){ .id = w->id, .id_len = w->id_len, .queue = w->queue, .inbox = w->inbox };

	for (size_t first = 0; first < count && code == RELMQ_OK; first += PAGE_IDS) {
		MYSQL_RES *rows = NULL;
		relmq__buf_reset(&sql);
		add_questions(&sql, f, all + first, relmq__min(count - first, PAGE_IDS));
		add_required_tables(&sql);
		if (f->has_failures)
			add_failures(&sql, f->has_losses);
		if (f->has_actions)
			add_actions(&sql);
		if (in_outbox)
			add_outbox(&sql, outbox_index);

		code = relmq__db_ask(f->db, &sql, &rows, err);
		for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;)
			take_row(all + first, row);
		mysql_free_result(rows);
	}

	relmq__buf_free(&sql);
	return code;
}

static bool is_former_name(const relmq__finder *f, const char *name)
{
	bool in_use = strstr(name, RELMQ__INBOX_HANDLER) != NULL;
	for (size_t i = 0; i < f->queues.count; i++)
		in_use = in_use || strcmp(f->queues.all[i].inbox, name) == 0;
	for (size_t i = 0; i < f->settings->consumer.queue_count; i++)
		in_use = in_use || strcmp(f->settings->consumer.queues[i].name, name) == 0;
	return !in_use;
}

relmq_code relmq__where_renamed(
    relmq__finder *f, const relmq__where *all, size_t count, unsigned *names, relmq__error *err)
{
	relmq__where *again = calloc(count + 1, sizeof(*again));
	relmq_code code = again != NULL ? RELMQ_OK : relmq__fail_nomem(err);

	if (code == RELMQ_OK && f->names == NULL)
		code = relmq__db_askf(f->db, &f->names, err, "SELECT DISTINCT consumer FROM message_inbox");
	if (code == RELMQ_OK)
		mysql_data_seek(f->names, 0);
	memset(names, 0, count * sizeof(*names));

	for (MYSQL_ROW name; again != NULL && code == RELMQ_OK && (name = mysql_fetch_row(f->names)) != NULL;) {
		bool is_anothers = !is_former_name(f, name[0]);
		if (!is_anothers)
			code = relmq__retired_has_inbox(f->db, name[0], &is_anothers, err);
		if (code != RELMQ_OK || is_anothers)
			continue;

		for (size_t i = 0; i < count; i++)
			again[i] = (relmq__where){ all[i].id, all[i].id_len, "", .inbox = name[0] };
		code = relmq__where_find(f, again, count, false, err);
		for (size_t i = 0; i < count; i++)
			names[i] += again[i].state >= RELMQ__IS_REPLACED;
	}

	free(again);
	return code;
}

bool relmq__destination_is_paused(relmq__db *db, const char *exchange, const char *routing_key)
{
	relmq__error ignored = {};
	int64_t relays = 0;
	relmq_code code = relmq__db_number(db, 0, &relays, &ignored,
	    "SELECT COUNT(*) FROM outbox_relay WHERE expires_at > NOW(6) AND"
	    " (JSON_CONTAINS(report, JSON_OBJECT('exchange', %s:text, 'routing_key', %s:text), '$.breakers')"
	    " OR JSON_CONTAINS(report, JSON_OBJECT('exchange', %s:text, 'routing_key', NULL), '$.breakers'))",
	    exchange, routing_key, exchange);
	return code == RELMQ_OK && relays > 0;
}
