/* consumer/held_keys/deferred_keys_settle.c - records the outcomes of key batches in one transaction. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/idset.h"
#include "consumer/held_keys/deferred_keys.h"
#include "db/list.h"
#include "db/literal.h"
#include "db/times.h"
#include "records/message/inbox.h"

typedef enum row_outcome {
	RECORDED = 1,  /* the inbox or message_parked has the message: delete the row */
	SENT_ON = 2,   /* the broker has the message: delete the row */
	LATER = 4,     /* after RETRY, or a failure that cost nothing: postpone the row */
	UNTOUCHED = 8, /* the message was not begun: release the row */
	HOLDS = 16     /* the message is parked, and holds its key: make the row its placeholder */
} row_outcome;

typedef struct findings { /* what settling learns about the rows of message_deferred that it locks */
	bool copies;      /* a second copy of a row's message has arrived, and is counted in the row */
	bool went_back;   /* the database may have lost what the workers committed */
} findings;

/* Whether a postponed row moves to a list of its own. After a failure that cost no attempt, it keeps its place. */
static bool leaves_key(const relmq_delivery *d)
{
	return d->key.on_retry == RELMQ__WAITS_IN_NEW_LIST && d->verdict == RELMQ_RETRY;
}

static row_outcome outcome_of(const relmq__deferred_keys *keys, const relmq_delivery *d)
{
	if (d->state == RELMQ__DELIVERY_DROPPED || d->state == RELMQ__DELIVERY_DEFERRED)
		return d->state == RELMQ__DELIVERY_DROPPED ? UNTOUCHED : LATER;
	if (d->row.parked_id != 0)
		return HOLDS;
	return d->state == RELMQ__DELIVERY_FORWARDED && !keys->without_broker ? SENT_ON : RECORDED;
}

#define SET_UNLEASED " SET d.starts = 0, d.lease_lock = NULL"

/* Names the rows that have one of the `outcomes`, each with its count of copies. */
static void name_rows(relmq__deferred_keys *keys, const struct relmq__key_batch_list *list, unsigned outcomes)
{
	const relmq__key_batch *batch;
	TAILQ_FOREACH (batch, list, link)
		for (size_t i = 0; i < batch->count; i++)
			if ((outcome_of(keys, batch->ds[i]) & outcomes) != 0)
				relmq__deferred_keys_name_taken(keys, batch->ds[i], batch->ds[i]->row.copies);
}

#define NO_NEW_COPY " AND d.copies = j.n"

/* Deletes those RECORDED rows whose messages the inbox or message_parked really has. */
static void remove_if_recorded(relmq__deferred_keys *keys, const struct relmq__key_batch_list *list)
{
	relmq__buf how = { 0 };
	relmq__buf_adds(&how, NO_NEW_COPY " AND (" RELMQ__SQL_DEFERRED_IS_DONE);

	if (keys->without_broker)
		relmq__sql_addf(&how,
		    " OR (SELECT 1 FROM message_parked p FORCE INDEX (msg_id) WHERE p.msg_id = d.msg_id"
		    " AND p.replayed_at IS NULL AND p.queue = %s:bytes LIMIT 1)",
		    TAILQ_FIRST(list)->ds[0]->queue);
	relmq__buf_adds(&how, ")");

	name_rows(keys, list, RECORDED);
	relmq__deferred_keys_write(keys, "DELETE d FROM", relmq__buf_text(&how));
	relmq__buf_free(&how);
}

/* Deletes the rows of finished messages. Two kinds of row stay, and become new messages:
 *
 * A row whose message has arrived again since the row was taken. That copy was acked because the row stands for it, and
 * may be the replay of a parked message. And a row whose effect or parking the database has lost by going back.
 *
 * If the inbox knows the id, the next run deletes the row. A row that stays counts as started: its message may have
 * killed a process, which must not repeat for ever. */
static void remove_gone(relmq__deferred_keys *keys, const struct relmq__key_batch_list *list, findings found)
{
	name_rows(keys, list, found.went_back ? SENT_ON : SENT_ON | RECORDED);
	relmq__deferred_keys_write(keys, "DELETE d FROM", NO_NEW_COPY);

	if (found.went_back && !TAILQ_EMPTY(list))
		remove_if_recorded(keys, list);

	if (!found.copies && !found.went_back)
		return;
	name_rows(keys, list, SENT_ON | RECORDED);
	relmq__deferred_keys_write(keys, "UPDATE",
	    " SET d.attempts = 0, d.reason = NULL, d.starts = GREATEST(d.starts, 1),"
	    " d.next_attempt_at = CASE WHEN d.next_attempt_at IS NOT NULL THEN NOW(6) END");
}

/* Postpones the rows of failed messages. `attempts` is set and not raised, so the statement may be repeated. A row that
 * leaves its list gets a list of its own. */
static void postpone_rows(relmq__deferred_keys *keys, const struct relmq__key_batch_list *list)
{
	const relmq__key_batch *batch;
	relmq__buf rows = { 0 };
	bool any_leaves = false;

	TAILQ_FOREACH (batch, list, link)
		for (size_t i = 0; i < batch->count; i++) {
			const relmq_delivery *d = batch->ds[i];
			if (outcome_of(keys, d) != LATER)
				continue;
			relmq__list_name(&rows, (relmq__row_name){ d->row.position, d->row.born_us });
			const relmq__deferred_history history = relmq__delivery_stored_history(d);
			relmq__list_number(&rows, d->verdict != 0 ? d->attempt : d->attempt - 1);
			relmq__list_number(&rows, (uint64_t) d->worker.delay_ms * 1000);
			relmq__list_number(&rows, leaves_key(d));
			relmq__list_number(&rows, history.judged_ago_us);
			relmq__list_number(&rows, history.failing_ago_us);
			relmq__list_number(&rows, history.failures);
			relmq__list_text(&rows, d->reason);
			any_leaves = any_leaves || leaves_key(d);
		}

	if (rows.len == 0 && !rows.failed)
		return;

	relmq__deferred_keys_begin(keys, "");
	relmq__list_join(&keys->sql, "UPDATE", &rows,
	    RELMQ__LIST_NAMES ", tries INT UNSIGNED, us BIGINT, goes INT, judged BIGINT, failing BIGINT, failures INT,"
	                      " why VARCHAR(1024) CHARACTER SET utf8mb4",
	    RELMQ__JOIN_BY_POSITION " AND " RELMQ__IS_BORN("d.created_at"));

	relmq__buf_addf(&keys->sql,
	    "%s, d.attempts = j.tries, d.next_attempt_at = " RELMQ__NOW_PLUS("j.us") ", d.reason = j.why",
	    SET_UNLEASED);
	relmq__buf_addf(&keys->sql, ", d.judged_at = %s, d.failing_since = %s, d.strikes = NULLIF(j.failures, 0) - 1",
	    RELMQ__SQL_AGO("j.judged"), RELMQ__SQL_AGO("j.failing"));
	if (any_leaves)
		relmq__buf_adds(&keys->sql,
		    ", d.business_key = IF(j.goes = 0, d.business_key,"
		    " CONCAT(LEFT(d.msg_id, 254), '" RELMQ__DEFERRED_OWN_LIST "'))");

	relmq__buf_free(&rows);
	(void) relmq__multi_query_add(&keys->multi, &keys->sql, RELMQ__MULTI_PLAIN);
}

/* The row of message_parked whose id is j.n, if it still waits, and belongs to the row `d`. */
#define ITS_PARKED_ROW \
	"(SELECT p.id FROM message_parked p WHERE p.id = j.n AND p.placeholder = d.position AND p.replayed_at IS NULL)"

/* Makes placeholders of the rows whose messages are parked and hold their keys. If the database has gone back and lost
 * the parked message, the row is all that is left of it, and runs again. */
static void keep_places(relmq__deferred_keys *keys, const struct relmq__key_batch_list *list)
{
	relmq__buf how = { 0 };

	for (const relmq__key_batch *batch = TAILQ_FIRST(list); batch != NULL; batch = TAILQ_NEXT(batch, link))
		for (size_t i = 0; i < batch->count; i++)
			if (outcome_of(keys, batch->ds[i]) == HOLDS)
				relmq__deferred_keys_name_taken(keys, batch->ds[i], batch->ds[i]->row.parked_id);

	relmq__buf_addf(&how,
	    "%s, d.parked_id = " ITS_PARKED_ROW ", d.attempts = GREATEST(d.attempts, 1),"
	    " d.reason = COALESCE((SELECT reason FROM message_parked WHERE id = j.n), d.reason),"
	    " d.judged_at = NULL, d.failing_since = NULL, d.strikes = NULL,"
	    " d.next_attempt_at = IF(" ITS_PARKED_ROW " IS NULL, NOW(6), " RELMQ__SQL_NEVER_DUE ")",
	    SET_UNLEASED);
	relmq__deferred_keys_write(keys, "UPDATE", relmq__buf_text(&how));
	relmq__buf_free(&how);
}

/* Releases the key batches whose first message was not begun. That row is due at once, or keeps its earlier due
 * time. */
static void release_rows(relmq__deferred_keys *keys, const struct relmq__key_batch_list *list)
{
	relmq__buf how = { 0 };

	for (const relmq__key_batch *batch = TAILQ_FIRST(list); batch != NULL; batch = TAILQ_NEXT(batch, link))
		for (size_t i = 0; i < batch->count; i++)
			if (outcome_of(keys, batch->ds[i]) == UNTOUCHED && (i == 0 || batch->ds[i]->may_crash))
				relmq__deferred_keys_name_taken(keys, batch->ds[i],
				    batch->ds[i]->row.keeps_turn ? (uint64_t) batch->ds[i]->row.due_us : 0);

	relmq__buf_addf(&how,
	    "%s, d.next_attempt_at = CASE WHEN j.n > 0 THEN %s WHEN d.next_attempt_at IS NOT NULL THEN NOW(6) END",
	    SET_UNLEASED, RELMQ__TIME_AT("j.n"));
	relmq__deferred_keys_write(keys, "UPDATE", relmq__buf_text(&how));
	relmq__buf_free(&how);
}

/* Whether the row that is now the first of the key batch's list has got its due time, by a postponement, by a
 * release, or as a placeholder. */
static bool has_due_time(const relmq__deferred_keys *keys, const relmq__key_batch *batch)
{
	for (size_t i = 0; i < batch->count; i++) {
		row_outcome outcome = outcome_of(keys, batch->ds[i]);
		if (outcome == UNTOUCHED)
			return i == 0 && batch->ds[0]->row.keeps_turn && batch->ds[0]->row.due_us != 0;
		if (outcome == HOLDS || (outcome == LATER && !leaves_key(batch->ds[i])))
			return true;
	}
	return false;
}

/* A message that has failed for longer than outage_limit leaves its clock to the next of its key. Otherwise each
 * message of the key would wait as long. Returns the age of that clock, or 0. */
static uint64_t inherited_clock_us(const relmq__key_batch *batch)
{
	const relmq_delivery *d = batch->ds[0];
	return d->call.exceeded_limit ? relmq__delivery_stored_history(d).failing_ago_us : 0;
}

/* The messages behind one that has waited for the service are part of the outage's backlog. They keep its due time, and
 * so take turns with new rows. If they were due now, a new message would wait for all lists. 0: no such time. */
static uint64_t inherited_due_us(const relmq__key_batch *batch)
{
	return batch->waits && batch->ds[0]->state == RELMQ__DELIVERY_COMMITTED ? (uint64_t) batch->ds[0]->row.due_us
	                                                                        : 0;
}

/* Begins a statement with a derived table `e`: one row for each key batch without has_due_time(), or for `all`. `e.a`
 * is the key batch's first position, and `e.p` that of the first row of its list for which `condition` holds. Ordered
 * by position alone, MySQL would sort the whole list, and an UPDATE would wait for any locked row of it. */
static bool begin_fronts(relmq__deferred_keys *keys, const struct relmq__key_batch_list *list, const char *head,
    const char *condition, bool all)
{
	bool any = false;

	relmq__deferred_keys_begin(keys, head);
	relmq__buf_adds(&keys->sql,
	    " (SELECT DISTINCT j.a, j.f, j.t, (SELECT l.position FROM message_deferred l FORCE INDEX (PRIMARY)"
	    " WHERE l.consumer = ");
	relmq__deferred_keys_add_consumer(keys, TAILQ_FIRST(list)->ds[0]->consumer);
	relmq__buf_addf(
	    &keys->sql, " AND l.business_key = UNHEX(j.k)%s ORDER BY l.business_key, l.position LIMIT 1)", condition);
	relmq__list_begin(&keys->sql, " AS p FROM");

	for (const relmq__key_batch *batch = TAILQ_FIRST(list); batch != NULL; batch = TAILQ_NEXT(batch, link)) {
		if (!all && has_due_time(keys, batch))
			continue;
		any = true;
		relmq__list_row(&keys->sql);
		relmq__list_number(&keys->sql, batch->ds[0]->row.position);
		relmq__list_number(&keys->sql, batch->ds[batch->count - 1]->row.position);
		relmq__list_number(&keys->sql, inherited_clock_us(batch));
		relmq__list_number(&keys->sql, inherited_due_us(batch));
		relmq__list_bytes(&keys->sql, batch->list, batch->list_len);
	}

	relmq__list_end(&keys->sql, "a BIGINT UNSIGNED, z BIGINT UNSIGNED, f BIGINT, t BIGINT, k VARCHAR(510)", ") e");
	return any;
}

#define FRONT_ROW " message_deferred d FORCE INDEX (position) ON d.position = e.p"

/* Makes each key's next row due at once, unless a row was postponed. That row is found first and then updated by
 * position: an UPDATE with ORDER BY and LIMIT reads the whole list on one of the two servers. */
static void make_next_rows_due(relmq__deferred_keys *keys, const struct relmq__key_batch_list *list)
{
	if (TAILQ_EMPTY(list) || !begin_fronts(keys, list, "UPDATE", "", false))
		return;
	relmq__buf_adds(&keys->sql,
	    " STRAIGHT_JOIN" FRONT_ROW " SET d.next_attempt_at = IF(e.t > 0, " RELMQ__TIME_AT("e.t") ", NOW(6))");
	relmq__buf_adds(&keys->sql, ", d.failing_since = COALESCE(" RELMQ__SQL_AGO("e.f") ", d.failing_since)");
	(void) relmq__multi_query_add(&keys->multi, &keys->sql, RELMQ__MULTI_PLAIN);
}

/* --- key batches with locked rows ------------------------------------------------------------- */

/* Moves key batches from `from` to `to`. Each result row has a key batch's first position, and 1 if that key batch is
 * to move. */
static void move(MYSQL_RES *rows, struct relmq__key_batch_list *from, struct relmq__key_batch_list *to)
{
	for (MYSQL_ROW row; (row = mysql_fetch_row(rows)) != NULL;) {
		relmq__key_batch *batch = row[1][0] == '1' ? TAILQ_FIRST(from) : NULL;
		while (batch != NULL && batch->ds[0]->row.position != strtoull(row[0], NULL, 10))
			batch = TAILQ_NEXT(batch, link);

		if (batch == NULL)
			continue; /* not to move, or moved already for another of its rows */
		TAILQ_REMOVE(from, batch, link);
		TAILQ_INSERT_TAIL(to, batch, link);
	}
}

/* Names each row not in `except`, with its key batch's first position. False: there is none. */
static bool name_key_batch(
    relmq__deferred_keys *keys, const struct relmq__key_batch_list *list, const relmq__idset *except)
{
	const relmq__key_batch *batch;
	bool any = false;

	TAILQ_FOREACH (batch, list, link)
		for (size_t i = 0; i < batch->count; i++) {
			if (relmq__idset_has(except, batch->ds[i]->row.position))
				continue;
			relmq__deferred_keys_name_taken(keys, batch->ds[i], batch->ds[0]->row.position);
			any = true;
		}
	return any;
}

/* Locks the rows of each key batch and the next row of its key, and moves a key batch with a row that another session
 * has locked to `locked`. A plain read tells a skipped row from a deleted one. "+ 0" spares the server a range for each
 * key batch. */
static relmq_code lock_or_set_aside(relmq__deferred_keys *keys, struct relmq__key_batch_list *list,
    struct relmq__key_batch_list *locked, findings *found, relmq__error *err)
{
	MYSQL_RES *next = NULL;
	relmq__idset acquired;
	if (!relmq__idset_init(&acquired, 0))
		return relmq__fail_nomem(err);

	(void) name_key_batch(keys, list, &acquired);
	size_t at = relmq__deferred_keys_select(
	    keys, "SELECT d.position, d.copies > 0, j.id = j.n AND d.starts = 0 FROM", true);
	(void) begin_fronts(keys, list, "SELECT e.a, e.p IS NOT NULL AND d.position IS NULL FROM",
	    " AND l.position + 0 NOT BETWEEN j.a AND j.z", true);
	relmq__buf_adds(&keys->sql, " LEFT JOIN" FRONT_ROW " FOR UPDATE SKIP LOCKED");
	relmq_code code = relmq__deferred_keys_ask(keys, &next, err);

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(keys->multi.results[at].rows)) != NULL;) {
		found->copies = found->copies || row[1][0] == '1';
		found->went_back = found->went_back || row[2][0] == '1'; /* a key batch's first row lacks its lease */
		code = relmq__idset_add(&acquired, strtoull(row[0], NULL, 10)) ? RELMQ_OK : relmq__fail_nomem(err);
	}

	if (code == RELMQ_OK)
		move(next, list, locked);
	if (code == RELMQ_OK && name_key_batch(keys, list, &acquired)) {
		at = relmq__deferred_keys_select(keys, "SELECT j.n, TRUE FROM", false);
		code = relmq__multi_query_run(keys->db, &keys->multi, err);
		if (code == RELMQ_OK)
			move(keys->multi.results[at].rows, list, locked);
	}

	relmq__idset_free(&acquired);
	return code;
}

/* --- the transaction ---------------------------------------------------------------------- */

relmq_code relmq__deferred_keys_settle(relmq__deferred_keys *keys, struct relmq__key_batch_list *list,
    struct relmq__key_batch_list *locked, relmq__error *err)
{
	findings found = { 0 };
	for (const relmq__key_batch *batch = TAILQ_FIRST(list); batch != NULL; batch = TAILQ_NEXT(batch, link))
		found.went_back =
		    found.went_back || batch->taken_ms < keys->opened_ms; /* a new session may mean a failover */

	relmq__multi_query_begin(&keys->multi);
	relmq_code code = lock_or_set_aside(keys, list, locked, &found, err);
	size_t first_update = keys->multi.count;

	/* One COMMIT removes the finished rows and makes the next ones due, so no list is left without a due time. */

	if (code == RELMQ_OK) {
		remove_gone(keys, list, found);
		first_update = keys->multi.count;
		postpone_rows(keys, list);
		keep_places(keys, list);
		release_rows(keys, list);
		make_next_rows_due(keys, list);
		relmq__multi_query_commit(&keys->multi);
		code = relmq__multi_query_run(keys->db, &keys->multi, err);
	}

	keys->gave_due_times = code != RELMQ_OK || found.copies || found.went_back;
	for (size_t i = first_update; i < keys->multi.done; i++)
		keys->gave_due_times = keys->gave_due_times || keys->multi.results[i].affected > 0;

	code = relmq__deferred_keys_end(keys, code);
	if (code == RELMQ_OK)
		RELMQ_FAIL_POINT("consumer.settled");
	return code;
}
