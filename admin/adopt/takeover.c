/* admin/adopt/takeover.c - the steps of an adoption and of its undo. Each step can be told from the triggers and the
 * marker, so a repeat goes on where a killed command stopped. README.md has the reasons. */
#include "admin/adopt/takeover.h"

#include <stdlib.h>
#include <string.h>

#include "admin/adopt/mapping.h"
#include "admin/adopt/record.h"
#include "admin/adopt/sent.h"
#include "admin/adopt/session.h"
#include "admin/adopt/table.h"
#include "admin/adopt/triggers.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "db/list.h"
#include "outbox/indexes.h"
#include "outbox/status.h"

enum {
	BATCH_ROWS = 250,      /* old rows that one transaction moves */
	LISTED_ROWS = 200000,  /* row ids that are listed in memory at once */
	SPARE_IDS = 1'000'000, /* extra ids to skip: for concurrent INSERTs, and for rows written before the lock */
	CONFLICTS_MAX = 5
};

/* --- the marker --------------------------------------------------------------------- */

static const char *rows_at(relmq__adoption *a, const char *time)
{
	const char *index = relmq__adopt_ok(a) ? relmq__index_to_force(&a->db, RELMQ__INDEX_DUE) : "";
	return relmq__adopt_text(a,
	    "message_outbox FORCE INDEX (%s) WHERE status = " RELMQ__SQL_SCHEDULED " AND next_retry_at = %s", index,
	    time);
}

static const char *its_marker(relmq__adoption *a)
{
	return relmq__adopt_text(a, "%s AND " RELMQ__MARKER_TAG " = %s:text", rows_at(a, RELMQ__MARKER_AT), a->tag);
}

const char *relmq__adopt_unfinished(relmq__adoption *a)
{
	return relmq__adopt_value(a, "SELECT " RELMQ__MARKER_COMMAND " FROM %s", its_marker(a));
}

bool relmq__adopt_can_finish(relmq__adoption *a)
{
	return relmq__adopt_number(
	           a, "SELECT " RELMQ__MARKER_COMMAND " NOT LIKE '%% --undo %%' FROM %s", its_marker(a)) == 1;
}

static void remove_marker(relmq__adoption *a)
{
	int64_t id = relmq__adopt_number(a, "SELECT id FROM %s", its_marker(a));
	relmq__adopt_run(a, "DELETE FROM message_outbox WHERE id = %lld AND " RELMQ__IS_MARKER, (long long) id);
}

/* Inserts the marker so far ahead that `ids` ids below it stay free for the old rows. Its retry_count says how many of
 * those ids are left. */
static void set_marker(relmq__adoption *a, long long ids)
{
	const char *insert = relmq__adopt_text(a,
	    "INSERT INTO message_outbox (" RELMQ__MARKER_TAG ", routing_key, " RELMQ__MARKER_COMMAND ","
	    " " RELMQ__MARKER_TABLE ", status, next_retry_at, " RELMQ__MARKER_IDS_LEFT ", id)"
	    " VALUES (%s:text, '" RELMQ__MARKER_ROUTING_KEY "', %s:text, %s:text,"
	    " " RELMQ__SQL_SCHEDULED ", " RELMQ__MARKER_AT ", %lld,",
	    a->tag, relmq__adopt_text(a, "%s --yes", relmq__adopt_command(a)), a->name, ids);

	relmq__adopt_run(a, "START TRANSACTION");
	remove_marker(a);
	relmq__adopt_run(a, "%s NULL)", insert);
	if (ids > 0) {
		long long id = relmq__adopt_number(a, "SELECT LAST_INSERT_ID()");
		remove_marker(a);
		relmq__adopt_run(a, "%s %lld)", insert, id + SPARE_IDS + ids);
	}

	a->err.code = relmq__db_finish(&a->db, a->err.code, &a->err);
	RELMQ_FAIL_POINT("adopt.marked");
}

/* --- staged rows -------------------------------------------------------------------- */

static const char *staged_rows(relmq__adoption *a)
{
	return relmq__adopt_text(
	    a, "%s AND " RELMQ__STAGED_ORIGIN " LIKE CONCAT(%s:text, '%%')", rows_at(a, RELMQ__STAGED_AT), a->tag);
}

/* Changes the staged rows, lowest id first, until less than a batch was left. The ids come from a snapshot: a locking
 * read could pass the place of a row that is about to be written, and then find the next row of its key. Under LOCK
 * TABLES, the outbox cannot have an alias. */
static void change_staged(relmq__adoption *a, const char *rows, const char *head, const char *tail)
{
	relmq__buf sql = { 0 };
	for (size_t count = BATCH_ROWS; count == BATCH_ROWS && relmq__adopt_ok(a);) {
		MYSQL_RES *res = relmq__adopt_ask(a, "SELECT id FROM %s ORDER BY id LIMIT %d", rows, BATCH_ROWS);

		relmq__buf_reset(&sql);
		relmq__list_begin(&sql, head);
		count = 0;
		for (MYSQL_ROW row; (row = relmq__adopt_row(res)) != NULL; count++)
			relmq__list_number(&sql, strtoull(row[0], NULL, 10));
		mysql_free_result(res);

		relmq__list_end(&sql, RELMQ__LIST_ID, RELMQ__JOIN_BY_ID("message_outbox", "message_outbox"));
		relmq__buf_adds(&sql, tail);
		if (count == 0)
			break;
		if (relmq__db_run(&a->db, &sql, NULL, &a->err) == RELMQ_OK)
			RELMQ_FAIL_POINT("adopt.released");
	}
	relmq__buf_free(&sql);
}

static void release_staged(relmq__adoption *a)
{
	size_t fault = strlen(a->tag) + RELMQ__STAGED_DIGITS + 1;
	change_staged(a, staged_rows(a), "UPDATE",
	    relmq__adopt_text(a,
	        " SET status = IF(LENGTH(" RELMQ__STAGED_ORIGIN ") < %zu, " RELMQ__SQL_PENDING ", " RELMQ__SQL_ABANDONED
	        "), next_retry_at = NULL,"
	        " last_error = NULLIF(SUBSTRING(" RELMQ__STAGED_ORIGIN ", %zu), '')",
	        fault, fault));
}

/* --- old rows ----------------------------------------------------------------------- */

/* Waits while somebody else sends the rows: until their count is 0, or has not fallen for --wait. Returns the count. */
static int64_t wait_for_others(relmq__adoption *a, const char *rows, const char *news)
{
	int64_t wait_ms = relmq__args_number(a->args, "--wait", RELMQ__ADOPT_WAIT_MS), end_ms = 0;
	for (int64_t before = -1;;) {
		int64_t began_ms = relmq__now_ms(), count = relmq__adopt_number(a, "SELECT COUNT(*) FROM %s", rows);
		if (before < 0 || count < before)
			end_ms = relmq__now_ms() + wait_ms;

		if (count == 0 || wait_ms == 0 || began_ms >= end_ms)
			return count;

		if (before < 0)
			relmq__adopt_say(a, "%lld %s", (long long) count, news);
		before = count;
		relmq__adopt_pause(began_ms);
	}
}

typedef struct batch {
	relmq__buf ids; /* the row ids as SQL literals, because they may be of any type */
	long long count, marker, left;
	const char *hint, *settle;
} batch;

/* In one transaction, copies the rows into the outbox under the next of the reserved ids, and marks or deletes them in
 * the application's table. */
static int64_t move_batch(relmq__adoption *a, const batch *b)
{
	const char *id = a->row_id->sql;

	relmq__adopt_run(a, "START TRANSACTION");
	mysql_free_result(relmq__adopt_ask(
	    a, "SELECT 1 FROM %s AS NEW%s WHERE %s IN (%s) FOR UPDATE", a->table, b->hint, id, b->ids.data));
	relmq__adopt_run(a,
	    "INSERT INTO message_outbox (id, " RELMQ__MESSAGE_COLUMNS ", status, last_error)"
	    " SELECT %lld + FIELD(%s, %s), %s, %s FROM %s AS NEW%s WHERE %s IN (%s) AND %s",
	    b->marker - b->left - 1, id, b->ids.data, a->old_values, relmq__adopt_state(a, a->fault), a->table, b->hint,
	    id, b->ids.data, a->unsent);
	int64_t moved = (int64_t) a->changed_rows;

	RELMQ_FAIL_POINT("adopt.copied");
	relmq__adopt_run(a, "%s WHERE %s IN (%s) AND %s", b->settle, id, b->ids.data, a->unsent);
	if (relmq__adopt_number(a, "SELECT COUNT(*) FROM %s AS NEW%s WHERE %s IN (%s) AND %s", a->table, b->hint, id,
	        b->ids.data, a->unsent) > 0)
		relmq__adopt_refuse(
		    a, "rows of %s stay unsent when they are marked: look at its UPDATE triggers", a->name);

	relmq__adopt_run(a, "UPDATE message_outbox SET " RELMQ__MARKER_IDS_LEFT " = %lld WHERE id = %lld",
	    b->left - b->count, b->marker);
	a->err.code = relmq__db_finish(&a->db, a->err.code, &a->err);
	return relmq__adopt_ok(a) ? moved : 0;
}

static void next_batch(relmq__adoption *a, batch *b, MYSQL_RES *res)
{
	relmq__buf_reset(&b->ids);
	b->count = 0;

	for (MYSQL_ROW row; b->count < BATCH_ROWS && (row = relmq__adopt_row(res)) != NULL; b->count++) {
		relmq__buf_adds(&b->ids, b->count > 0 ? "," : "");
		if (a->row_id->number)
			relmq__buf_adds(&b->ids, row[0]);
		else if (a->row_id->binary)
			relmq__sql_bytes(&b->ids, row[0], mysql_fetch_lengths(res)[0]);
		else
			relmq__sql_text(&b->ids, row[0], mysql_fetch_lengths(res)[0]);
	}

	if (b->ids.failed || b->count >= b->left)
		relmq__adopt_refuse(a, "%s has more unsent rows than there is room for", a->name);
}

/* Moves the listed rows in batches. False: an old relay has sent one of them meanwhile. */
static bool move_listed(relmq__adoption *a, batch *b, MYSQL_RES *res, long long *total)
{
	for (next_batch(a, b, res); b->count > 0 && relmq__adopt_ok(a); next_batch(a, b, res)) {
		int64_t moved;
		unsigned tries = 0;
		do {
			a->err = (relmq__error){};
			moved = move_batch(a, b);
		} while (relmq__db_again(&a->db, a->err.code, &tries, CONFLICTS_MAX));

		RELMQ_FAIL_POINT("adopt.moved");
		b->left -= b->count;
		*total += moved;
		if (moved < b->count)
			return false;
	}
	return true;
}

/* Marks the rows that have a staged message but say unsent, which a kill between creating the triggers `stage` and
 * `mark` leaves behind. */
static void mark_staged(relmq__adoption *a, batch *b, const char *unsent_rows)
{
	MYSQL_RES *res =
	    relmq__adopt_ask(a, "SELECT %s FROM %s AND staged.old_row IS NOT NULL", a->row_id->sql, unsent_rows);
	for (next_batch(a, b, res); b->count > 0 && relmq__adopt_ok(a); next_batch(a, b, res))
		relmq__adopt_run(a, "%s WHERE %s IN (%s)", b->settle, a->row_id->sql, b->ids.data);
	mysql_free_result(res);
}

/* Moves the old rows, which are the unsent rows without a staged message. A new row and its staged message commit
 * together, so one statement can tell old from new. */
static void move_old_rows(relmq__adoption *a)
{
	batch b = { .marker = relmq__adopt_number(a, "SELECT id FROM %s", its_marker(a)),
		.left = relmq__adopt_number(a, "SELECT " RELMQ__MARKER_IDS_LEFT " FROM %s", its_marker(a)),
		.hint = relmq__adopt_text(a, " FORCE INDEX (%s)", a->row_id->index) };
	b.settle = relmq__adopt_settle_sql(a, b.hint);

	const char *unsent_rows = relmq__adopt_text(a,
	    "%s AS NEW LEFT JOIN (SELECT DISTINCT CAST(SUBSTRING(" RELMQ__STAGED_ORIGIN ", %zu,"
	    " " RELMQ__SQL_STAGED_DIGITS ") AS BINARY(" RELMQ__SQL_STAGED_DIGITS ")) AS old_row FROM %s)"
	    " staged ON staged.old_row = CAST(%s AS BINARY(" RELMQ__SQL_STAGED_DIGITS ")) WHERE %s",
	    a->table, strlen(a->tag) + 1, staged_rows(a), relmq__adopt_row_digest_sql(a), a->unsent);
	const char *rows = relmq__adopt_text(a, "%s AND staged.old_row IS NULL", unsent_rows);

	long long total = 0;
	if (b.left > 0 && a->marks_new)
		mark_staged(a, &b, unsent_rows);

	for (bool more = b.left > 0, alone = false; more && relmq__adopt_ok(a);) {
		if (!alone) {
			int64_t unsent =
			    wait_for_others(a, rows, "old rows are unsent; waiting while an old relay sends them");
			if (unsent == 0)
				break;
		}

		MYSQL_RES *res = relmq__adopt_ask(
		    a, "SELECT %s FROM %s ORDER BY %s LIMIT %d", a->row_id->sql, rows, a->order, LISTED_ROWS);
		alone = move_listed(a, &b, res, &total);
		more = !alone || (res != NULL && mysql_num_rows(res) == LISTED_ROWS);
		mysql_free_result(res);

		if (!alone)
			relmq__adopt_say(
			    a, "warning: an old relay sends old rows too, so some may come twice or out of order");
	}

	relmq__buf_free(&b.ids);
	relmq__adopt_run(a, "UPDATE message_outbox SET " RELMQ__MARKER_IDS_LEFT " = 0 WHERE id = %lld", b.marker);
	relmq__adopt_say(a, "%lld old rows taken over", total);
	RELMQ_FAIL_POINT("adopt.moved_all");
}

/* --- adoption and undo -------------------------------------------------------------- */

static void create(relmq__adoption *a, relmq__trigger t)
{
	relmq__adopt_run(a, "USE %s", a->schema);
	relmq__adopt_run(a, "%s", relmq__trigger_create_sql(a, t));
	if (relmq__adopt_ok(a))
		a->triggers[t] = relmq__trigger_name(a, t);

	if (a->db.mysql != NULL) {
		bool is_back = mysql_select_db(a->db.mysql, a->db.settings->database) == 0;
		if (!is_back && relmq__adopt_ok(a))
			(void) relmq__db_fail(&a->db, "USE", &a->err);
	}
	RELMQ_FAIL_POINT(t == RELMQ__CHANGE ? "adopt.watching" : "adopt.created");
}

static void create_marking_triggers(relmq__adoption *a)
{
	if (a->triggers[RELMQ__CHANGE] == NULL)
		create(a, RELMQ__CHANGE);
	create(a, RELMQ__MARK);
}

static void drop(relmq__adoption *a, relmq__trigger t)
{
	if (a->triggers[t] == NULL)
		return;
	relmq__adopt_run(a, "%s", relmq__trigger_drop_sql(a, a->triggers[t]));
	if (relmq__adopt_ok(a))
		a->triggers[t] = NULL;
	RELMQ_FAIL_POINT("adopt.dropped");
}

/* Marks one row and rolls back. A CHECK that refuses a sent row would refuse every INSERT once the trigger exists. */
static void try_marking(relmq__adoption *a)
{
	relmq__adopt_run(a, "START TRANSACTION");
	relmq__adopt_run(a, "%s LIMIT 1", relmq__adopt_settle_sql(a, ""));
	(void) relmq__db_give_up(&a->db, RELMQ_OK);
}

/* Sets the marker, locks the table and creates the trigger `stage`. If the trigger was not created, the marker is
 * removed again. */
static void begin(relmq__adoption *a)
{
	if (a->marks_new)
		try_marking(a);

	release_staged(a); /* left by an earlier table of this name, whose row ids mean nothing here */
	set_marker(a, relmq__adopt_count(a, a->unsent) + 10LL * SPARE_IDS);

	relmq__adopt_lock(a, a->table, NULL);
	create(a, RELMQ__STAGE);
	if (a->triggers[RELMQ__STAGE] != NULL || relmq__db_is_outage(a->db.class))
		return;

	relmq__error why = a->err;
	a->err = (relmq__error){};
	relmq__adopt_unlock(a);
	remove_marker(a);
	a->err = why;
}

/* Stages new messages, moves the old rows, and then replaces the trigger `stage` by `send`. The table lock of begin()
 * lasts until the trigger `mark` exists. */
static void stage_and_switch(relmq__adoption *a)
{
	bool lacks_marking_trigger = a->marks_new && a->triggers[RELMQ__MARK] == NULL;

	if (a->triggers[RELMQ__STAGE] == NULL)
		begin(a);
	else if (!relmq__adopt_can_finish(a)) /* somebody has deleted the marker, and with it the skipped ids */
		relmq__adopt_refuse(
		    a, "the marker of %s is gone from the outbox: add --undo, and then adopt again", a->name);
	else if (lacks_marking_trigger)
		relmq__adopt_lock(a, a->table, NULL);

	if (lacks_marking_trigger)
		create_marking_triggers(a);
	relmq__adopt_unlock(a);

	move_old_rows(a);

	relmq__adopt_lock(a, a->table, release_staged);
	release_staged(a);
	create(a, RELMQ__SEND);
	drop(a, RELMQ__STAGE);
	relmq__adopt_unlock(a);
}

/* Drops the trigger `stage` and its staged rows, once `send` exists. While both triggers exist, each staged row is a
 * copy of a message that is sent anyway. */
static void drop_copies(relmq__adoption *a)
{
	if (a->triggers[RELMQ__STAGE] != NULL) {
		relmq__adopt_lock(a, a->table, NULL);
		drop(a, RELMQ__STAGE);
		relmq__adopt_unlock(a);
	}
	change_staged(a, staged_rows(a), "DELETE message_outbox FROM", "");
}

void relmq__adopt_take_over(relmq__adoption *a)
{
	if (a->triggers[RELMQ__SEND] == NULL)
		stage_and_switch(a);

	drop_copies(a);
	if (a->marks_new && a->triggers[RELMQ__MARK] == NULL) {
		relmq__adopt_lock(a, a->table, NULL);
		create_marking_triggers(a);
		relmq__adopt_unlock(a);
	}

	relmq__adopt_run(a, "START TRANSACTION");
	relmq__adopt_run(a, "%s", relmq__adopt_delete_record_sql(a));
	relmq__adopt_run(a, "%s", relmq__adopt_insert_record_sql(a));
	remove_marker(a);
	a->err.code = relmq__db_finish(&a->db, a->err.code, &a->err);
}

/* The trigger `mark` is dropped first: a row that is marked and not sent would be lost. */
void relmq__adopt_undo(relmq__adoption *a)
{
	if (a->triggers[RELMQ__SEND] != NULL)
		drop_copies(a);

	if (relmq__adopt_has_triggers(a) || a->triggers[RELMQ__CHANGE] != NULL || a->triggers[RELMQ__MARK] != NULL) {
		set_marker(a, 0);
		relmq__adopt_lock(a, a->table, NULL);
		for (int t = RELMQ__MARK; t >= RELMQ__STAGE; t--)
			drop(a, (relmq__trigger) t);
		relmq__adopt_unlock(a);
	}

	release_staged(a);
	relmq__adopt_run(a, "%s", relmq__adopt_delete_record_sql(a));
	remove_marker(a);
}

void relmq__adopt_await_outbox(relmq__adoption *a)
{
	long long last = relmq__adopt_number(a, "SELECT MAX(id) FROM message_outbox");
	const char *rows = relmq__adopt_text(
	    a, "message_outbox WHERE status IN (" RELMQ__SQL_PENDING ", " RELMQ__SQL_FAILED ") AND id <= %lld", last);
	long long left = wait_for_others(a, rows, "rows are in relmq's outbox; waiting while its relay sends them");

	if (left > 0)
		relmq__adopt_refuse(a,
		    "the adoption has ended, but relmq has yet to send %lld rows, which the old relay could overtake: see "
		    "`relmq status`, and repeat the command%s",
		    left, a->is_read && !a->reads ? " with --by reading" : "");
}
