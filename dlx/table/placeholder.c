/* dlx/table/placeholder.c - finds the placeholders of parked messages, and replaces or deletes one in a transaction
 * that has locked its list. */
#include "dlx/table/placeholder.h"

#include <poll.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/sentence.h"
#include "dlx/ladder/ladder.h"
#include "dlx/parking/session.h"
#include "records/waiting/deferred_state.h"
#include "records/waiting/deferred_table.h"

enum { LEASE_WAIT_MS = 3000, ASK_AGAIN_MS = 20, TRIES = 3 };

/* --- finding ---------------------------------------------------------------------------------- */

/* The row `d` has no parked_id until its key scheduler has settled the failure, so the link in message_parked counts.
 * A row that is newer than the parked one has only got its position, after the table was emptied. */
static void build_search(relmq__buf *sql, const relmq__row_name *names, size_t count)
{
	relmq__list_begin(sql, "SELECT p.id, d.position, " RELMQ__SQL_DEFERRED_LEASED("f") ", p.msg_id FROM");
	for (size_t i = 0; i < count; i++)
		relmq__list_name(sql, names[i]);
	relmq__list_end(sql, RELMQ__LIST_NAMES, RELMQ__JOIN_BY_ID("message_parked", "p"));
	relmq__buf_adds(sql,
	    " STRAIGHT_JOIN message_deferred d FORCE INDEX (position) ON d.position = p.placeholder"
	    " AND (d.parked_id <=> p.id OR d.created_at <= p.parked_at)" RELMQ__SQL_JOIN_FIRST_ROW);
}

/* Reads only message_parked, so that an account without a right to message_deferred can replay all other messages. */
static relmq_code ask_for_any(relmq__db *db, const relmq__row_name *names, size_t count, bool *any, relmq__error *err)
{
	relmq__buf sql = { 0 };
	int64_t found = 0;

	relmq__list_begin(&sql, "SELECT COUNT(p.placeholder) FROM");
	for (size_t i = 0; i < count; i++)
		relmq__list_name(&sql, names[i]);
	relmq__list_end(&sql, RELMQ__LIST_NAMES, RELMQ__JOIN_BY_ID("message_parked", "p"));

	relmq_code code = sql.failed ? relmq__fail_nomem(err) : relmq__db_number(db, 0, &found, err, "%s", sql.data);
	relmq__buf_free(&sql);

	*any = found > 0;
	return code;
}

/* Fails with RELMQ__PARKING_BUSY if one of the lists is leased. */
static relmq_code search(relmq__db *db, const relmq__buf *sql, const relmq__row_name *names, size_t count,
    relmq__placeholder *found, relmq__error *err)
{
	enum { PARKED_ID, POSITION, IS_LEASED, MSG_ID };
	MYSQL_RES *rows = NULL;
	memset(found, 0, count * sizeof(*found));

	relmq_code code = relmq__db_ask(db, sql, &rows, err);
	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;) {
		const relmq__placeholder p = { .position = (uint64_t) relmq__field_number(row[POSITION]),
			.parked_id = (uint64_t) relmq__field_number(row[PARKED_ID]) };
		for (size_t i = 0; i < count; i++)
			if (names[i].id == p.parked_id)
				found[i] = p;

		if (relmq__field_number(row[IS_LEASED]) != 0)
			code = relmq__fail_from(err, RELMQ_EDB, RELMQ_F_RETRY, RELMQ_FROM_MYSQL, RELMQ__PARKING_BUSY,
			    "%s",
			    relmq__sentence_of(
			        "a consumer has the key of message %s: try again, and first replace that consumer if it"
			        " was killed",
			        row[MSG_ID] != NULL ? row[MSG_ID] : "")
			        .text);
	}

	mysql_free_result(rows);
	return code;
}

relmq_code relmq__placeholders_find(
    relmq__db *db, const relmq__row_name *names, size_t count, relmq__placeholder *found, relmq__error *err)
{
	bool any = false;
	memset(found, 0, count * sizeof(*found));
	relmq_code code = count > 0 ? ask_for_any(db, names, count, &any, err) : RELMQ_OK;
	if (code != RELMQ_OK || !any)
		return code;

	relmq__buf sql = { 0 };
	build_search(&sql, names, count);

	int64_t end_ms = relmq__now_ms() + RELMQ_FAIL_NUMBER("placeholder.wait_ms", LEASE_WAIT_MS);
	code = search(db, &sql, names, count, found, err);
	while (code == RELMQ_EDB && err->native == RELMQ__PARKING_BUSY && relmq__now_ms() < end_ms) {
		(void) poll(NULL, 0, ASK_AGAIN_MS);
		code = search(db, &sql, names, count, found, err);
	}

	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__placeholder_is_of(
    relmq__db *db, const relmq__settings *s, relmq__placeholder p, const char *queue, bool *is_of, relmq__error *err)
{
	const relmq__consumer_queue *entry = relmq__settings_consumed(s, queue);
	int64_t answer = 0;
	relmq_code code;

	if (entry != NULL)
		code = relmq__db_number(db, 0, &answer, err,
		    "SELECT consumer = %s:bytes FROM message_deferred WHERE position = %llu", entry->name,
		    (unsigned long long) p.position);
	else
		code = relmq__db_number(db, 0, &answer, err,
		    "SELECT consumer = COALESCE((SELECT NULLIF(inbox, '') FROM relmq_layout WHERE queue = %s:bytes),"
		    " %s:bytes) FROM message_deferred WHERE position = %llu",
		    queue, queue, (unsigned long long) p.position);

	*is_of = answer != 0;
	return code;
}

/* --- changing --------------------------------------------------------------------------------- */

/* In the open transaction: gives the placeholder the contents of `msg`, or with NULL deletes it. Locks the list's first
 * row before any other, as `relmq waiting` and the key scheduler do. */
static relmq_code change(relmq__db *db, relmq__placeholder p, const relmq__msg *msg, bool *done, relmq__error *err)
{
	enum { CONSUMER, KEY };
	MYSQL_RES *rows = NULL;
	*done = false;

	relmq_code code =
	    relmq__db_askf(db, &rows, err, "SELECT consumer, business_key FROM message_deferred WHERE position = %llu",
	        (unsigned long long) p.position);
	MYSQL_ROW row = code == RELMQ_OK ? mysql_fetch_row(rows) : NULL;
	if (row == NULL) {
		mysql_free_result(rows);
		return code;
	}

	const amqp_bytes_t key = { mysql_fetch_lengths(rows)[KEY], row[KEY] };
	bool leased = false;
	int64_t parked_id = -1;
	code = relmq__deferred_table_lock_list(db, row[CONSUMER], key, &leased, err);
	if (code == RELMQ_OK && !leased)
		code = relmq__db_number(db, -1, &parked_id, err,
		    "SELECT COALESCE(parked_id, %llu) FROM message_deferred WHERE position = %llu FOR UPDATE",
		    (unsigned long long) p.parked_id, (unsigned long long) p.position);

	/* After a kill, a message can be parked twice. A replay of either row runs it, but only a drop of the newer one
	 * lets its key go on. */
	*done = code == RELMQ_OK && (msg != NULL ? parked_id >= 0 : parked_id == (int64_t) p.parked_id);
	if (*done && msg != NULL)
		code = relmq__deferred_table_renew(db, p.position, msg, err);
	else if (*done)
		code = relmq__deferred_table_delete(db, p.position, err);
	if (*done && code == RELMQ_OK)
		code = relmq__deferred_table_resume_list(db, row[CONSUMER], key, err);

	mysql_free_result(rows);
	return code;
}

static relmq_code commit_change(
    relmq__db *db, relmq__placeholder p, const relmq__msg *msg, bool *done, relmq__error *err)
{
	unsigned tries = 0;
	relmq_code code;
	do {
		code = relmq__db_begin(db, err);
		if (code == RELMQ_OK)
			code = change(db, p, msg, done, err);
		code = relmq__db_finish(db, code, err);
	} while (relmq__db_again(db, code, &tries, TRIES));

	if (code == RELMQ_OK)
		RELMQ_FAIL_POINT("placeholder.changed");
	return code;
}

relmq_code relmq__placeholder_replay(
    relmq__db *db, relmq__placeholder p, relmq__msg *msg, const char *queue, bool *done, relmq__error *err)
{
	*done = false;
	if (!relmq__ladder_leave(msg, amqp_empty_bytes, amqp_cstring_bytes(queue)) ||
	    !relmq__ladder_note_origin(msg, queue))
		return relmq__fail_nomem(err);
	return commit_change(db, p, msg, done, err);
}

relmq_code relmq__placeholders_remove(relmq__db *db, const relmq__placeholder *all, size_t count, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (size_t i = 0; i < count && code == RELMQ_OK; i++) {
		bool done = false;
		if (all[i].position != 0)
			code = commit_change(db, all[i], NULL, &done, err);
	}
	return code;
}
