/* records/actions/action_table.c - the statements of message_action, and the named locks that go with it. */
#include "records/actions/action_table.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "base/utf8.h"
#include "base/uuid.h"
#include "db/list.h"
#include "db/literal.h"
#include "db/lock.h"
#include "db/purger.h"
#include "db/times.h"
#include "mq/amqp.h"
#include "schema/migrate.h"

enum { NAME_BYTES = 255, TEXT_BYTES = 1023, LIST_BYTES = 256 << 10, TICK_MS = 1000 };

#define HEADS " FROM message_action FORCE INDEX (action_id) WHERE " RELMQ__SQL_IS_ACTION

const char *const relmq__action_names[RELMQ__ACT_KINDS] = { "replay", "edit", "drop", "retry-now", "park", "retry",
	"redirect", "skip", "saga-retry", "saga-skip", "saga-undo", "pause", "resume" };

static void add_text(relmq__buf *sql, const char *before, const char *text, size_t max)
{
	relmq__buf_adds(sql, before);
	text = text != NULL ? text : "";
	relmq__sql_any_text(sql, text, relmq__utf8_cut(text, strlen(text), max));
}

static relmq_code check_table(relmq__db *db, relmq__error *err)
{
	return relmq__schema_require(db, "message_action", "run_lock", err);
}

/* --- locks ---------------------------------------------------------------------------------- */

/* A lock's name is global to the server, and has at most 64 characters. */
#define SUBJECT_LOCK "CONCAT('relmq.subject.', LEFT(SHA2(CONCAT(HEX(DATABASE()), '/', HEX(%s:bytes)), 256), 32))"

relmq_code relmq__subject_lock(relmq__db *db, const char *subject, int wait_s, bool *mine, relmq__error *err)
{
	relmq__buf name = { 0 };
	relmq__sql_addf(&name, SUBJECT_LOCK, subject);
	relmq_code code = relmq__lock_take(db, relmq__buf_text(&name), wait_s, mine, err);
	relmq__buf_free(&name);
	return code;
}

void relmq__subject_unlock(relmq__db *db, const char *subject)
{
	relmq__buf name = { 0 };
	relmq__sql_addf(&name, SUBJECT_LOCK, subject);
	relmq__lock_release(db, relmq__buf_text(&name));
	relmq__buf_free(&name);
}

#define READING_LOCK "CONCAT('relmq.reading.', LEFT(SHA2(CONCAT(HEX(DATABASE()), '/', HEX(%s:bytes)), 256), 32))"

bool relmq__reading_begin(relmq__db *db, const char *queue, int wait_s)
{
	relmq__buf name = {};
	relmq__error unread;
	bool mine = false;
	if (db->mysql == NULL)
		return true;

	relmq__sql_addf(&name, READING_LOCK, queue);
	relmq_code code = RELMQ_OK;
	for (int s = 0; s < wait_s && code == RELMQ_OK && !mine; s++) /* a session may have a short read_timeout */
		code = relmq__lock_take(db, relmq__buf_text(&name), 1, &mine, &unread);
	relmq__buf_free(&name);
	return mine || code != RELMQ_OK;
}

relmq_code relmq__reading_await(relmq__db *db, const char *queue, relmq__error *err)
{
	if (relmq__reading_begin(db, queue, (int) RELMQ_FAIL_NUMBER("dlx.reading_s", RELMQ__READING_WAIT_S)))
		return RELMQ_OK;
	return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, AMQP_RESOURCE_LOCKED,
	    "queue %s.parked has another reader, such as a command or a trace: try again when it has ended", queue);
}

void relmq__reading_end(relmq__db *db, const char *queue)
{
	relmq__buf name = {};
	if (db->mysql == NULL)
		return;

	relmq__sql_addf(&name, READING_LOCK, queue);
	relmq__lock_release(db, relmq__buf_text(&name));
	relmq__buf_free(&name);
}

/* --- writing -------------------------------------------------------------------------------- */

static bool goes_on(const relmq__record *r)
{
	return r->failure.code == RELMQ_OK || !r->required;
}

relmq_code relmq__record_check(const relmq__record *r, relmq__error *err)
{
	if (r->stopped)
		return relmq__fail(
		    err, RELMQ_ECLOSED, 0, "somebody has stopped action %llu", (unsigned long long) r->id);
	if (goes_on(r))
		return RELMQ_OK;
	*err = r->failure;
	return err->code;
}

relmq_code relmq__action_stop(relmq__db *db, uint64_t id, const char *who, relmq__error *err)
{
	relmq__buf sql = { 0 };
	char is_free[RELMQ__LOCK_SQL_SIZE];
	add_text(&sql, "UPDATE message_action SET result = CONCAT('stopped by ', ", who, NAME_BYTES);
	relmq__buf_addf(&sql, ") WHERE id = %llu AND state = %d AND " RELMQ__SQL_NOT_STOPPED " AND NOT (%s)",
	    (unsigned long long) id, RELMQ__ACTION_RUNNING, relmq__lock_is_free(db, "run_lock", is_free));

	relmq_code code = relmq__db_run(db, &sql, NULL, err);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq__action_give_up(relmq__db *db, uint64_t id, const char *who, uint64_t *changed, relmq__error *err)
{
	char is_free[RELMQ__LOCK_SQL_SIZE];
	return relmq__db_runf(db, changed, err,
	    "UPDATE message_action SET state = %d, result = CONCAT('cut short; acknowledged by ', %s:text)"
	    " WHERE id = %llu AND state = %d AND (%s)",
	    RELMQ__ACTION_FAILED, who, (unsigned long long) id, RELMQ__ACTION_RUNNING,
	    relmq__lock_is_free(db, "run_lock", is_free));
}

relmq_code relmq__action_store_outcomes(relmq__db *db, uint64_t id, const relmq__buf *rows, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__list_join(
	    &sql, "UPDATE", rows, RELMQ__LIST_ID ", outcome INT", RELMQ__JOIN_BY_ID("message_action", "t"));
	relmq__buf_addf(
	    &sql, " SET t.outcome = j.outcome WHERE t.action_id = %llu AND t.outcome IS NULL", (unsigned long long) id);

	relmq_code code = relmq__db_run(db, &sql, NULL, err);
	relmq__buf_free(&sql);
	return code;
}

static relmq_code insert_action(relmq__record *r, relmq__error *err)
{
	const relmq__action *a = r->action;
	relmq__buf sql = { 0 };
	relmq__buf_addf(&sql, "INSERT INTO message_action SET state = %d, done = 0, total = %llu, seen_at = NOW(6),",
	    RELMQ__ACTION_RUNNING, (unsigned long long) r->total);
	relmq__sql_addf(&sql, " " RELMQ__SQL_NOT_STOPPED ", kind = %s:text, run_lock = %s:text, subject = ",
	    r->kind != NULL ? r->kind : relmq__action_names[a->kind], r->lock);
	relmq__sql_bytes(&sql, r->subject, strnlen(r->subject, NAME_BYTES));
	add_text(&sql, ", who = ", a->who, NAME_BYTES);
	add_text(&sql, ", why = ", a->why, TEXT_BYTES);
	add_text(&sql, ", what = ", r->what, TEXT_BYTES);
	if (a->token != NULL) {
		relmq__sql_addf(&sql, ", token = %s:bytes", a->token);
	}

	relmq_code code = relmq__db_run(r->db, &sql, NULL, err);
	relmq__buf_free(&sql);
	r->id = code == RELMQ_OK ? mysql_insert_id(r->db->mysql) : 0;

	if (code == RELMQ_OK || err->native != ER_DUP_ENTRY || a->token == NULL)
		return code;

	int64_t first = 0;
	code =
	    relmq__db_number(r->db, 0, &first, err, "SELECT id FROM message_action WHERE token = %s:bytes", a->token);
	r->id = (uint64_t) first;
	r->repeated = true;
	return code;
}

/* The empty UPDATE tests the account's right to update: a row that cannot be ended would look cut short. The named lock
 * is taken before the row is inserted, because a RUNNING row with a free lock also counts as cut short. */
static relmq_code begin(relmq__record *r, relmq__error *err)
{
	if (relmq__uuid7(stpcpy(r->lock, "relmq.action.")) != 0)
		return relmq__fail(err, RELMQ_EINTERNAL, 0, "the kernel gives no random bytes");

	relmq__buf name = { 0 };
	bool mine = false; /* always becomes true, as the name is new */
	relmq__sql_addf(&name, "%s:text", r->lock);

	relmq_code code = check_table(r->db, err);
	if (code == RELMQ_OK)
		code = relmq__db_runf(r->db, NULL, err, "UPDATE message_action SET state = state WHERE id = 0");
	if (code == RELMQ_OK)
		code = relmq__lock_take(r->db, relmq__buf_text(&name), 0, &mine, err);
	relmq__buf_free(&name);

	return code == RELMQ_OK ? insert_action(r, err) : code;
}

bool relmq__record_begin(relmq__record *r)
{
	if (r->id == 0 && r->failure.code == RELMQ_OK) {
		r->failure.code = begin(r, &r->failure);
		r->written_ms = relmq__now_ms();
		RELMQ_FAIL_POINT("action.begun");
	}
	return goes_on(r);
}

static void add_bytes(relmq__buf *sql, const char *bytes, size_t len, bool is_text)
{
	relmq__buf_adds(sql, bytes != NULL ? "," : ",NULL");
	if (bytes != NULL && is_text)
		relmq__sql_text(sql, bytes, len);
	else if (bytes != NULL)
		relmq__sql_bytes(sql, bytes, len);
}

bool relmq__record_add(relmq__record *r, const relmq__touched *t)
{
	size_t bytes = 2 * (t->before_len + t->after_len);
	if (!relmq__record_begin(r))
		return false;
	if (r->rows.len + bytes > LIST_BYTES) {
		if (!relmq__record_write(r))
			return false;
	}

	if (r->failure.code == RELMQ_OK && bytes > LIST_BYTES)
		r->failure.code = relmq__db_check_size(r->db, bytes + LIST_BYTES, &r->failure);
	if (r->failure.code != RELMQ_OK)
		return goes_on(r);

	relmq__buf_addf(&r->rows, "%s(%llu",
	    r->rows.len > 0 ? ","
	                    : "INSERT INTO message_action (action_id, subject, msg_id, message, new_body) VALUES ",
	    (unsigned long long) r->id);
	add_bytes(&r->rows, r->subject, strnlen(r->subject, NAME_BYTES), false);
	add_bytes(&r->rows, t->msg_id_len > 0 ? t->msg_id : "", t->msg_id_len <= NAME_BYTES ? t->msg_id_len : 0, false);
	add_bytes(&r->rows, t->before, t->before_len, true);
	add_bytes(&r->rows, t->after, t->after_len, false);
	relmq__buf_adds(&r->rows, ")");
	return true;
}

/* Writes the progress and, with a `result`, the end. Without a `result`, the row changes only if nobody has asked the
 * action to stop; an unchanged row sets r->stopped. */
static relmq_code update_action(relmq__record *r, relmq__action_state state, const char *result, relmq__error *err)
{
	relmq__buf sql = { 0 };
	uint64_t changed = 0;
	relmq__buf_addf(&sql, "UPDATE message_action SET seen_at = NOW(6), state = %d, done = %llu, total = %llu",
	    (int) state, (unsigned long long) r->done, (unsigned long long) r->total);

	if (result != NULL && !(r->stopped && state == RELMQ__ACTION_FAILED))
		add_text(&sql, ", result = ", result, TEXT_BYTES);
	relmq__sql_addf(&sql, " WHERE id = %llu AND run_lock = %s:text%s", (unsigned long long) r->id, r->lock,
	    result == NULL ? " AND " RELMQ__SQL_NOT_STOPPED : "");

	relmq_code code = relmq__db_run(r->db, &sql, &changed, err);
	relmq__buf_free(&sql);
	r->stopped = r->stopped || (code == RELMQ_OK && changed == 0);
	return code;
}

bool relmq__record_write(relmq__record *r)
{
	if (r->failure.code == RELMQ_OK && (r->rows.len > 0 || r->rows.failed)) {
		r->failure.code = relmq__db_run(r->db, &r->rows, NULL, &r->failure);
		RELMQ_FAIL_POINT("action.recorded");
	}
	relmq__buf_trim(&r->rows, 2 * LIST_BYTES);
	return goes_on(r);
}

/* Progress is written even after the list of messages has failed, or the idle session would end and the action would
 * look cut short. */
void relmq__record_tick(relmq__record *r)
{
	relmq__error err;
	if (r->id == 0 || relmq__now_ms() - r->written_ms < TICK_MS)
		return;

	(void) relmq__record_write(r);
	r->written_ms = relmq__now_ms();
	if (update_action(r, RELMQ__ACTION_RUNNING, NULL, &err) == RELMQ_OK)
		return;

	r->written_ms = INT64_MAX;
	if (r->failure.code == RELMQ_OK)
		r->failure = err;
}

void relmq__record_end(relmq__record *r, relmq__action_state state, const char *result)
{
	char text[TEXT_BYTES + 1];
	relmq__error err;

	(void) relmq__record_write(r);
	relmq__buf_free(&r->rows);
	if (r->id == 0 || r->repeated)
		return;

	bool lacks = r->failure.code != RELMQ_OK && !r->required;
	(void) relmq__fit_text(text, sizeof(text), "%s%s%s%s", result, lacks && result[0] != '\0' ? "; " : "",
	    lacks ? "not all messages are in the record: " : "", lacks ? r->failure.text : "");
	if (update_action(r, state, text, &err) == RELMQ_OK)
		return;

	const relmq__mysql_settings *settings = r->db->settings;
	relmq__db_close(r->db);
	relmq_code code = relmq__db_open_any(r->db, settings, 1, true, &err);
	if (code == RELMQ_OK)
		code = update_action(r, state, text, &err);
	if (code != RELMQ_OK && r->failure.code == RELMQ_OK)
		r->failure = err;
}

/* --- reading -------------------------------------------------------------------------------- */

enum { A_ID, A_KIND, A_STATE, A_BEGAN, A_SEEN, A_DONE, A_TOTAL, A_WHO, A_WHY, A_SUBJECT, A_WHAT, A_RESULT, A_COLUMNS };

static void read_action(relmq__seen_action *a, MYSQL_ROW row)
{
	const char *cell[A_COLUMNS];
	for (int i = 0; i < A_COLUMNS; i++)
		cell[i] = row[i] != NULL ? row[i] : "";

	*a = (relmq__seen_action){ .id = strtoull(cell[A_ID], NULL, 10),
		.state = (relmq__action_state) strtol(cell[A_STATE], NULL, 10),
		.began_us = strtoll(cell[A_BEGAN], NULL, 10),
		.seen_us = strtoll(cell[A_SEEN], NULL, 10),
		.done = strtoull(cell[A_DONE], NULL, 10),
		.total = strtoull(cell[A_TOTAL], NULL, 10) };

	if (a->state < RELMQ__ACTION_RUNNING || a->state > RELMQ__ACTION_CUT_SHORT)
		a->state = RELMQ__ACTION_FAILED;
	a->ended_us = a->state == RELMQ__ACTION_DONE || a->state == RELMQ__ACTION_FAILED ? a->seen_us : 0;
	while (a->kind < RELMQ__ACT_UNKNOWN && strcmp(cell[A_KIND], relmq__action_names[a->kind]) != 0)
		a->kind++;

	(void) snprintf(a->kind_name, sizeof(a->kind_name), "%s", cell[A_KIND]);
	(void) snprintf(a->who, sizeof(a->who), "%s", cell[A_WHO]);
	(void) snprintf(a->why, sizeof(a->why), "%s", cell[A_WHY]);
	(void) snprintf(a->subject, sizeof(a->subject), "%s", cell[A_SUBJECT]);
	(void) snprintf(a->what, sizeof(a->what), "%s", cell[A_WHAT]);
	(void) snprintf(a->result, sizeof(a->result), "%s", cell[A_RESULT]);
}

/* An action may end after its row was read and before its lock is tested. So an action counts as cut short only after a
 * second reading of its row. */
relmq_code relmq__actions_read(
    relmq__db *db, uint64_t last_id, relmq__seen_action *out, size_t room, size_t *count, relmq__error *err)
{
	char sql[1024], is_free[RELMQ__LOCK_SQL_SIZE];
	(void) snprintf(sql, sizeof(sql),
	    "SELECT id, kind, IF(state = %d AND %s, %d, state), %s, %s, done, total, who, why, subject, what, result" HEADS
	    " AND id <= %llu ORDER BY action_id DESC, id DESC LIMIT %zu",
	    RELMQ__ACTION_RUNNING, relmq__lock_is_free(db, "run_lock", is_free), RELMQ__ACTION_CUT_SHORT,
	    RELMQ__TIMESTAMP_US("created_at"), RELMQ__TIMESTAMP_US("seen_at"), (unsigned long long) last_id, room);

	relmq_code code = check_table(db, err);
	bool cut_short = true;
	*count = 0;
	for (int i = 0; i < 2 && cut_short && code == RELMQ_OK; i++) {
		MYSQL_RES *res = NULL;
		code = relmq__db_askf(db, &res, err, "%s", sql);
		cut_short = false;
		*count = 0;

		for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(res)) != NULL; ++*count) {
			read_action(&out[*count], row);
			cut_short = cut_short || out[*count].state == RELMQ__ACTION_CUT_SHORT;
		}
		mysql_free_result(res);
	}
	return code;
}

/* Deletes every row with a lower id than the first action that is still within the retention. */
relmq_code relmq__actions_purge(relmq__db *db, int64_t retention_ms, relmq__error *err)
{
	int64_t kept = 0;
	relmq_code code = check_table(db, err);
	if (code == RELMQ_OK)
		code = relmq__db_number(db, 0, &kept, err,
		    "SELECT NULLIF(COALESCE((SELECT id" HEADS " AND seen_at > NOW(6) - INTERVAL %lld SECOND"
		    " ORDER BY action_id, id LIMIT 1), MAX(id) + 1), MIN(id)) FROM message_action",
		    (long long) (retention_ms / 1000));

	if (code != RELMQ_OK || kept == 0)
		return code;
	return relmq__db_in_pages(
	    db, RELMQ__PAGES_SOME, err, "DELETE FROM message_action WHERE id < %lld ORDER BY id", (long long) kept);
}
