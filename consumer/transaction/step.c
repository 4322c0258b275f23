/* consumer/transaction/step.c - runs each step of relmq/step.h in a transaction of its own: INSERT, function, COMMIT.
 *
 * A function that commits would make its row durable before its work. So while the function runs, the row has a
 * random name, like the token of inbox/inbox.h. The lock on the true name lasts, and keeps rivals waiting. */
#include "consumer/transaction/step.h"

#include <relmq/step.h>

#include <assert.h>
#include <stdio.h>
#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/fit.h"
#include "base/log.h"
#include "consumer/inbox/hashes.h"
#include "consumer/transaction/handler_session.h"
#include "db/cause.h"
#include "db/client.h"
#include "db/guest.h"
#include "db/last_error.h"
#include "db/literal.h"
#include "db/multi_query.h"
#include "mq/fields.h"
#include "schema/migrate.h"

enum {
	PART_MAX = 255,  /* bytes of each part of the key of message_step */
	LOCK_WAIT_S = 5, /* less than a worker's wait: the step's own handler may hold the lock */
};

typedef struct step {
	const char *consumer;
	amqp_bytes_t entity;
	const char *name;
	relmq_step_fn fn;
	void *arg;
	relmq__step_faults *faults;
	relmq__steps *steps;  /* NULL outside a handler */
	uint64_t key_hash;    /* of the message's business key; 0: none */
	amqp_bytes_t command; /* the id of a saga's command, if that is not the entity; else empty */
} step;

static relmq_code check(const step *s, relmq__error *err)
{
	const struct {
		const char *what;
		size_t len;
	} parts[] = {
		{ "the consumer's name", s->consumer != NULL ? strlen(s->consumer) : 0 },
		{ "the entity", s->entity.len },
		{ "the step's name", s->name != NULL ? strlen(s->name) : 0 },
	};

	for (size_t i = 0; i < sizeof(parts) / sizeof(parts[0]); i++)
		if (parts[i].len == 0 || parts[i].len > PART_MAX)
			return relmq__fail(err, RELMQ_EINVAL, 0, "step %s: %s must have 1 to %d bytes, not %zu",
			    s->name != NULL ? s->name : "", parts[i].what, PART_MAX, parts[i].len);
	if (s->fn == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "step %s: it has no function", s->name);

	return RELMQ_OK;
}

/* --- the step's row ------------------------------------------------------------------------ */

static void add_key(relmq__buf *sql, const step *s, const char *const separators[4])
{
	relmq__sql_addf(sql, "%s%s:bytes%s", separators[0], s->consumer, separators[1]);
	relmq__sql_bytes(sql, s->entity.bytes, s->entity.len);
	relmq__sql_addf(sql, "%s%s:bytes%s", separators[2], s->name, separators[3]);
}

static const char *const as_values[] = { " VALUES (", ",", ",", "" };
static const char *const as_where[] = { " WHERE consumer = ", " AND entity = ", " AND step = ", "" };

static relmq_code is_marked(relmq__db *db, relmq__buf *sql, const step *s, bool *marked, relmq__error *err)
{
	int64_t there = 0;

	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "SELECT 1 FROM message_step");
	add_key(sql, s, as_where);
	relmq__buf_adds(sql, " LOCK IN SHARE MODE");

	relmq_code code = relmq__db_number(db, 0, &there, err, "%s", relmq__buf_text(sql));
	*marked = there == 1;
	return code;
}

/* Inserts the step's row, and waits for any transaction that has marked the same step. Not *ours: the row was
 * there. */
static relmq_code insert_row(relmq__db *db, relmq__buf *sql, const step *s, bool *ours, relmq__error *err)
{
	bool there = false;
	uint64_t affected = 0;
	*ours = false;

	relmq__buf_reset(sql);
	bool has_key_hash = s->steps != NULL && s->steps->has_key_hash;
	relmq__buf_addf(sql, "INSERT IGNORE INTO message_step (consumer, entity, step%s)",
	    has_key_hash ? ", business_key_hash" : "");
	add_key(sql, s, as_values);
	if (has_key_hash)
		relmq__hash_add_value(sql, s->key_hash);
	relmq__buf_adds(sql, ")");

	relmq_code code = relmq__db_run(db, sql, &affected, err);
	if (code == RELMQ_OK)
		code = relmq__db_inserted(db, sql, affected, ours, err);
	if (code != RELMQ_OK || *ours)
		return code;

	code = is_marked(db, sql, s, &there, err);
	if (code == RELMQ_OK && !there)
		return relmq__fail(err, RELMQ_EINTERNAL, 0, "step %s: message_step refused it", s->name);
	return code;
}

static relmq_code delete_row(relmq__db *db, relmq__buf *sql, const step *s, uint64_t *deleted, relmq__error *err)
{
	relmq__buf_reset(sql);
	relmq__buf_adds(sql, "DELETE FROM message_step");
	add_key(sql, s, as_where);
	return relmq__db_run(db, sql, deleted, err);
}

/* Sets *found if the row existed. Uses no index hint, because message_step may be a view. */
static relmq_code rename_row(
    relmq__db *db, relmq__buf *sql, const step *from, const step *to, bool *found, relmq__error *err)
{
	uint64_t changed = 0;
	relmq__buf_reset(sql);
	relmq__sql_addf(sql, "UPDATE message_step SET step = %s:bytes", to->name);
	add_key(sql, from, as_where);
	relmq_code code = relmq__db_run(db, sql, &changed, err);
	*found = changed > 0;
	return code;
}

/* --- one step ------------------------------------------------------------------------------- */

static bool in_transaction(const relmq__db *db)
{
	return (db->mysql->server_status & SERVER_STATUS_IN_TRANS) != 0;
}

/* If the ROLLBACK fails, the session still reports an open transaction, and is not used again in that state. */
static relmq_code give_up(relmq__db *db, relmq_code code)
{
	relmq__error ignored;
	(void) relmq__db_runf(db, NULL, &ignored, "ROLLBACK");
	return code;
}

static const char *title(const step *s, char *out, size_t size)
{
	(void) relmq__fit_text(out, size, "step %s", s->name);
	return out;
}

/* Did an outage or a conflict end the step's last statement? Then the step's verdict does not count. */
static bool was_lost(relmq__db *db, const step *s, relmq__error *err)
{
	char doing[300];
	relmq__db_class class = relmq__db_classify(mysql_errno(db->mysql));
	if (class != RELMQ__DB_RETRY_TX && !relmq__db_is_outage(class))
		return relmq__db_lost_auto_increment(db, err);

	(void) relmq__db_fail(db, title(s, doing, sizeof(doing)), err);
	if (err->native == ER_LOCK_WAIT_TIMEOUT)
		(void) relmq__fit_text(
		    err->text, sizeof(err->text), "%s (does its own caller hold the row?)", err->text);
	return true;
}

static const char *word_of(relmq_verdict verdict)
{
	if (verdict == RELMQ_REJECT)
		return "REJECT";
	return verdict == RELMQ_RETRY ? "RETRY" : "no verdict,";
}

static relmq_code refuse(relmq__db *db, const step *s, relmq_verdict verdict, relmq__error *err)
{
	char doing[300];

	bool has_sql_error = db->mysql != NULL && mysql_errno(db->mysql) != 0;
	if (has_sql_error && s->steps != NULL)
		s->steps->cause =
		    relmq__db_find_cause(db, mysql_errno(db->mysql), mysql_sqlstate(db->mysql), mysql_error(db->mysql));

	if (has_sql_error)
		(void) relmq__db_fail(db, title(s, doing, sizeof(doing)), err);
	else
		(void) relmq__fail(err, RELMQ_EREFUSED, 0, "step %s: %s without a reason", s->name, word_of(verdict));

	err->code = RELMQ_EREFUSED;
	err->flags = verdict == RELMQ_REJECT ? 0 : RELMQ_F_RETRY;
	return RELMQ_EREFUSED;
}

static void note_end(const step *s, bool may_repeat)
{
	s->faults->ended = true;
	s->faults->may_repeat = s->faults->may_repeat || may_repeat;
	LOG_ERROR("step",
	    "consumer %s, step %s: its function ended the transaction it was given; exactly-once is lost for it",
	    s->consumer, s->name);
}

/* Rolls back, and deletes a row that the step's function has committed. A row that has the step's true name may be
 * another session's, and is deleted only if the function has ended the transaction. */
static relmq_code abandon(relmq__db *db, relmq__buf *sql, const step *s, const step *running, relmq_code code)
{
	relmq__error ignored;
	uint64_t deleted = 0;
	bool has_ended = !in_transaction(db);
	bool may_be_ours = running->name != s->name || has_ended;

	(void) give_up(db, code);
	if (may_be_ours) {
		relmq_code removed = delete_row(db, sql, running, &deleted, &ignored);
		if (removed == RELMQ_OK && deleted > 0)
			note_end(s, true);
	}
	if (has_ended && code == RELMQ_EREFUSED && !s->faults->ended) /* the function has rolled back */
		note_end(s, false);

	if (in_transaction(db)) /* the step's function may have switched autocommit off */
		(void) relmq__db_runf(db, NULL, &ignored, deleted > 0 ? "COMMIT" : "ROLLBACK");
	return code;
}

/* Gives the row the step's true name. If the row is gone, the step's function has rolled back, and has failed.
 * Not *ours: another session has taken the step since that function ended the transaction. */
static relmq_code mark_done(
    relmq__db *db, relmq__buf *sql, const step *s, const step *running, bool *ours, relmq__error *err)
{
	bool was_open = in_transaction(db), found = true;
	relmq_code code = RELMQ_OK;

	if (running->name != s->name)
		code = rename_row(db, sql, running, s, &found, err);
	else if (!was_open)
		code = is_marked(db, sql, s, &found, err);

	*ours = code == RELMQ_OK;
	if (code != RELMQ_OK)
		return code == RELMQ_EDB && err->native == ER_DUP_ENTRY ? RELMQ_OK : code;

	if (!was_open || !found)
		note_end(s, !was_open && !found);
	if (found)
		return RELMQ_OK;
	return relmq__fail(
	    err, RELMQ_EREFUSED, RELMQ_F_RETRY, "step %s: it ended the transaction it was given", s->name);
}

/* Inserts the step's row, and renames it to running->name. */
static relmq_code mark_running(
    relmq__db *db, relmq__buf *sql, const step *s, step *running, bool *ours, relmq__error *err)
{
	bool found = false;
	relmq_code code = insert_row(db, sql, s, ours, err);
	return code == RELMQ_OK && *ours ? rename_row(db, sql, s, running, &found, err) : code;
}

/* Calls the step's function, and restores the session. RELMQ_EDB: the transaction is lost. */
static relmq_code call(relmq__db *db, const step *s, relmq__error *err)
{
	relmq__error ignored;

	if (s->steps != NULL)
		relmq__timeout_begin(db, s->steps->limit);

	relmq__kept_begin_call(db);
	relmq_verdict verdict = s->fn(db->mysql, s->arg);
	relmq__kept_end_call(db, verdict == RELMQ_DONE);

	if (!relmq__multi_query_take_back(db))
		verdict = RELMQ_RETRY;
	if (s->steps != NULL)
		s->steps->exceeded |= relmq__timeout_end(db);
	if (verdict != RELMQ_DONE && db->mysql != NULL)
		relmq__db_recover_error(db);

	relmq_code code = RELMQ_OK;
	if (was_lost(db, s, err))
		code = RELMQ_EDB;
	else if (verdict != RELMQ_DONE)
		code = refuse(db, s, verdict, err);

	relmq_code restored =
	    relmq__handler_session_restore(db, true, code == RELMQ_OK, code == RELMQ_OK ? err : &ignored);
	return code == RELMQ_OK ? restored : code;
}

/* The undo of a saga's command finds the command's steps by its id (admission/participant.c). So a step of another
 * entity commits a second row. */
static relmq_code mark_command(relmq__db *db, relmq__buf *sql, const step *s, relmq__error *err)
{
	bool is_new = false;
	step mark = *s;
	mark.entity = s->command;
	mark.name = "(a step of another entity)";
	return insert_row(db, sql, &mark, &is_new, err);
}

/* Runs the step in the transaction that was just begun, and ends that transaction. */
static relmq_code run(relmq__db *db, relmq__buf *sql, const step *s, relmq__error *err)
{
	bool ours = false;
	char random_name[40];
	step running = *s;

	(void) snprintf(random_name, sizeof(random_name), RELMQ__STEP_RUNNING "%llu",
	    (unsigned long long) relmq__random_below(INT64_MAX));
	running.name = random_name;

	relmq_code code = mark_running(db, sql, s, &running, &ours, err);
	if (code != RELMQ_OK || !ours)
		return give_up(db, code);

	code = call(db, s, err);
	if (code == RELMQ_OK)
		code = mark_done(db, sql, s, &running, &ours, err);
	if (code == RELMQ_OK && ours && s->command.len > 0)
		code = mark_command(db, sql, s, err);
	if (code != RELMQ_OK || !ours)
		return abandon(db, sql, s, &running, code);

	RELMQ_FAIL_POINT("step.before_commit");
	code = relmq__db_runf(db, NULL, err, "COMMIT");
	if (code != RELMQ_OK)
		return give_up(db, code); /* if the outcome is unknown, the next run's INSERT finds out */

	RELMQ_FAIL_POINT("step.committed");
	return RELMQ_OK;
}

/* --- in a handler --------------------------------------------------------------------------- */

static relmq_code begin_in_session(relmq__steps *s, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	if (!s->has_asked)
		code = relmq__schema_has(&s->db, "message_step", "business_key_hash", &s->has_key_hash, err);
	s->has_asked = code == RELMQ_OK;
	if (code == RELMQ_OK)
		code = relmq__handler_session_begin(&s->db, true, s->limit, s->level, s->zone, err);
	return code == RELMQ_OK ? relmq__db_begin(&s->db, err) : code;
}

/* Begins a transaction on the session for steps. If the server has dropped that session as idle, the first statement
 * fails before anything has happened, and a new session takes over. */
static relmq_code begin(relmq__steps *s, relmq__error *err)
{
	if (s->db.mysql != NULL && !in_transaction(&s->db)) {
		if (begin_in_session(s, err) == RELMQ_OK)
			return RELMQ_OK;
	}

	relmq__db_close(&s->db);
	s->has_asked = false;
	s->db.hosts = s->beside->hosts;
	relmq_code code = relmq__db_open(&s->db, s->beside->settings, LOCK_WAIT_S, err);

	return code == RELMQ_OK ? begin_in_session(s, err) : code;
}

/* Runs a step without a row and a COMMIT. Skips a step that this delivery has taken before, so that a test also shows
 * a name that is used for two steps. */
static relmq_code run_in_test(relmq__steps *s, const step *what, relmq__error *err)
{
	static const char *const as_entry[] = { "(", ",", ",", ")" };

	size_t from = s->sql.len;
	add_key(&s->sql, what, as_entry);
	if (s->sql.failed)
		return relmq__fail_nomem(err);
	if (strstr(s->sql.data, s->sql.data + from) != s->sql.data + from)
		return RELMQ_OK;

	relmq__buf sql = { 0 };
	bool marked = false;
	relmq_code code = s->skips_marked ? is_marked(&s->db, &sql, what, &marked, err) : RELMQ_OK;
	relmq__buf_free(&sql);
	if (code != RELMQ_OK || marked)
		return code;

	relmq_verdict verdict = what->fn(s->db.mysql, what->arg);
	if (verdict == RELMQ_DONE)
		return RELMQ_OK;

	s->sql.len = from;
	return refuse(&s->db, what, verdict, err);
}

static relmq_code take(relmq__steps *s, const step *what, relmq__error *err)
{
	if (s->running)
		return relmq__fail(err, RELMQ_EINVAL, 0, "step %s: it is called inside another step", what->name);

	s->running = true;
	relmq_code code;

	if (s->is_test) {
		code = run_in_test(s, what, err);
	} else {
		code = begin(s, err);
		if (code == RELMQ_OK)
			code = run(&s->db, &s->sql, what, err);
		relmq__handler_session_end(&s->db, false);
		if (s->db.timed_out)
			relmq__db_close(&s->db);
	}

	s->running = false;
	return code;
}

/* The handler's own transaction has the row of once_per, so a step with the same row would wait for it for ever. */
static relmq_code check_beside_once_per(const step *s, const relmq_delivery *d, relmq__error *err)
{
	if (!relmq__bytes_equal(s->entity, d->once.entity) || !relmq__bytes_are(d->once.step, s->name))
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_EINVAL, 0,
	    "step %s: the queue's once_per has the same entity and step: rename the step, or remove once_per", s->name);
}

relmq_verdict relmq_step(relmq_delivery *d, const char *entity, const char *name, relmq_step_fn fn, void *arg)
{
	relmq__steps *s = d->txn.steps;
	relmq__error err = {};
	assert(s != NULL); /* the worker sets d->txn.steps while a handler runs */

	step what = { d->consumer, relmq__delivery_id_bytes(d), name, fn, arg, &s->faults, s,
		.key_hash = d->inbox.key_hash };
	if (entity != NULL && d->saga.role == RELMQ__ROLE_COMMAND)
		what.command = what.entity;
	if (entity != NULL)
		what.entity = amqp_cstring_bytes(entity);

	if (s->lost.code != RELMQ_OK) /* the handler ignored a step that the database broke off, and will run again */
		return RELMQ_RETRY;

	d->reason[0] = '\0';
	s->cause = RELMQ__CAUSED_BY_UNKNOWN;
	relmq_code code = check(&what, &err);
	if (code == RELMQ_OK)
		code = check_beside_once_per(&what, d, &err);
	if (code == RELMQ_OK)
		code = take(s, &what, &err);

	d->handler.cause = s->cause;
	if (code == RELMQ_OK)
		return RELMQ_DONE;

	if (code == RELMQ_EDB)
		s->lost = err;
	if (d->reason[0] == '\0')
		relmq_delivery_reason(d, "%s", err.text);

	bool permanent = code == RELMQ_EINVAL || (code == RELMQ_EREFUSED && err.flags == 0);
	return permanent ? RELMQ_REJECT : RELMQ_RETRY;
}

void relmq__steps_free(relmq__steps *s)
{
	relmq__db_close(&s->db);
	relmq__buf_free(&s->sql);
}

/* --- elsewhere ------------------------------------------------------------------------------ */

static relmq_code take_on(MYSQL *mysql, const step *what, relmq__error *err)
{
	relmq__buf sql = { 0 };
	if (mysql == NULL)
		return relmq__fail(err, RELMQ_EINVAL, 0, "step: `db` is NULL");

	relmq_code code = check(what, err);
	if (code == RELMQ_OK)
		code = relmq__client_check(mysql, RELMQ__CLIENT_TEXT, "step", err);
	if (code != RELMQ_OK)
		return code;

	relmq__db db = relmq__guest_session(mysql);
	if (in_transaction(&db))
		code = relmq__guest_refresh(mysql, "step", &(unsigned){ 0 }, err);
	if (code != RELMQ_OK)
		return code;

	if (in_transaction(&db)) /* START TRANSACTION would commit the caller's work */
		return relmq__fail(err, RELMQ_EINVAL, 0,
		    "step %s: a transaction is open on this connection; end it before", what->name);

	code = relmq__db_begin(&db, err);
	if (code == RELMQ_OK)
		code = run(&db, &sql, what, err);

	relmq__kept_release(&db);
	relmq__buf_free(&sql);
	return code;
}

relmq_code relmq_step_on(MYSQL *mysql, const char *consumer, const char *entity, const char *name, relmq_step_fn fn,
    void *arg, relmq_error *err)
{
	relmq__error failure = {};
	const step what = { consumer, entity != NULL ? amqp_cstring_bytes(entity) : amqp_empty_bytes, name, fn, arg,
		.faults = &(relmq__step_faults){ 0 } };
	return relmq__error_return(take_on(mysql, &what, &failure), &failure, err);
}
