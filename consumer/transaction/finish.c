/* consumer/transaction/finish.c - COMMIT and ROLLBACK. After a handler has ended the transaction itself, the token
 * tells what is left of it. */
#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/transaction/transaction.h"
#include "records/reason.h"
#include "spans/context.h"

enum {
	SINGLE_RUNS = 100
}; /* messages that run without batches after a handler has ended a transaction, or changed its session */

bool relmq__transaction_lost(relmq__transaction *t, relmq_error *err)
{
	if (t->steps.lost.code != RELMQ_OK) {
		*err = t->steps.lost;
		t->db->class = relmq__db_classify((unsigned) err->native);
		return true;
	}

	unsigned number = mysql_errno(t->db->mysql);
	relmq__db_class class = relmq__db_classify(number);
	if (number == 0 || (class != RELMQ__DB_RETRY_TX && !relmq__db_is_outage(class)))
		return relmq__db_lost_auto_increment(t->db, err);

	(void) relmq__db_fail(t->db, "handler", err);
	return true;
}

/* --- telling the operator ------------------------------------------------------------------ */

/* Stops batches for a while: the handler will probably end a transaction again, which wastes all other claims of a
 * batch. */
static void note_end(relmq__transaction *t, const relmq_delivery *d, const char *how)
{
	relmq__tally_ended(t->tally, d, false);
	atomic_store(&t->queue->single_runs, SINGLE_RUNS);
	LOG_ABOUT(d->msg, d->queue,
	    relmq__repeats_log(&t->queue->ended_log,
	        "queue %s: the handler %s the transaction it was given (message %s), which can double an"
	        " effect: remove its COMMIT, ROLLBACK, START TRANSACTION or DDL, or what swallows a deadlock",
	        d->queue, how, relmq_delivery_id(d)));
}

void relmq__transaction_name_repeat(relmq__transaction *t, const relmq_delivery *d, const char *what_happened)
{
	relmq__tally_ended(t->tally, d, true);
	LOG_ABOUT(d->msg, d->queue,
	    LOG_ERROR("worker", "queue %s: message %s may take effect twice, because the handler %s: check its effect",
	        d->queue, relmq_delivery_id(d), what_happened));
}

/* Logs messages that failed but are committed: a `sql` handler checks results only after later messages have run. */
static void name_committed_failures(relmq_delivery **ds, size_t done)
{
	for (size_t i = 0; i < done; i++)
		if (ds[i]->worker.isolated)
			LOG_ABOUT(ds[i]->msg, ds[i]->queue,
			    LOG_ERROR("worker",
			        "queue %s: message %s failed, but the handler has committed its effect: %s",
			        ds[i]->queue, relmq_delivery_id(ds[i]), relmq__reason_logged(ds[i]->reason)));
}

/* --- the session --------------------------------------------------------------------------- */

static bool is_batch_function(const relmq__transaction *t)
{
	return t->queue->handler->ops->runs_user_code && t->queue->handler->ops->run_batch != NULL;
}

/* Stops batches for a while if the handler has changed its session, because only the end of a transaction lets the
 * session be reset. A batch function has all its messages in one call, so it has no later message to protect. */
static relmq_code restore_session(relmq__transaction *t, bool succeeded, relmq_error *err)
{
	relmq__handler *h = t->queue->handler;
	relmq_code code = relmq__handler_session_restore(t->db, h->ops->runs_user_code, succeeded, err);
	if (code != RELMQ_OK || !t->db->state.changed || is_batch_function(t))
		return code;

	atomic_store(&t->queue->single_runs, SINGLE_RUNS);
	if (!t->cursor.ended && !atomic_exchange(&h->changes_session, true)) /* MySQL flags a COMMIT as a change too */
		LOG_WARN("worker",
		    "queue %s: the handler changes its session, so each message gets a transaction of its own, which is"
		    " slower; for batches, remove SET, PREPARE and temporary tables from its routines, triggers or code",
		    t->queue->settings->queue);
	return code;
}

/* --- rollback ------------------------------------------------------------------------------ */

/* If the running message's token is gone, the handler has rolled back. Logs that the message may take effect twice,
 * because no row tells whether the handler has committed something since. */
static void name_rolled_back(relmq__transaction *t, relmq_delivery **ds, size_t n)
{
	relmq_error ignored = RELMQ_ERROR_INIT;
	relmq_delivery **running = t->cursor.unmarked;
	size_t count = is_batch_function(t) ? (size_t) (ds + n - running) : 1;
	size_t first = 0, with_token = 0;

	/* After a change of its session, a `sql` handler may have written DONE into a temporary table. */
	bool anywhere = t->db->state.changed && !t->queue->handler->ops->runs_user_code;
	if (relmq__inbox_find_txn_token(t->db, &t->sql, anywhere ? ds : running, anywhere ? n : 1, t->cursor.txn_token,
	        &first, &with_token, &ignored) != RELMQ_OK ||
	    with_token > 0)
		return;

	note_end(t, *running, "rolled back");
	for (size_t i = 0; i < count; i++)
		relmq__transaction_name_repeat(t, running[i], "rolled back, and may have committed afterwards");
}

/* Keeps the messages that the handler has committed by itself: a token that outlasts the ROLLBACK shows how far it
 * got. */
static relmq_code keep_committed(relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *done, relmq_error *err)
{
	size_t first = 0, with_token = 0;
	relmq_code code =
	    relmq__inbox_find_txn_token(t->db, &t->sql, ds, n, t->cursor.txn_token, &first, &with_token, err);
	if (code != RELMQ_OK || with_token == 0)
		return code;

	note_end(t, ds[first], "ended");
	name_committed_failures(ds, first);
	for (size_t i = first; i < first + with_token; i++)
		relmq__transaction_name_repeat(t, ds[i], "committed and then failed");

	*done = first;
	relmq__inbox_drop_token_claims(&t->sql, ds + first, n - first, t->cursor.txn_token);
	return relmq__db_run(t->db, &t->sql, NULL, err);
}

/* A failure of a `sql` handler counts as a change of the session unless the server can rule one out. MySQL cannot: it
 * shows an ordinary account neither its user variables nor the triggers that may have assigned one. */
static void roll_back_and_reset(relmq__transaction *t, relmq_code code)
{
	const relmq__handler *h = t->queue->handler;
	relmq__db *db = t->db;

	if (db->is_mariadb && t->cursor.txn_token == 0 && db->state.tracked && !db->state.changed &&
	    (code == RELMQ_OK || db->class == RELMQ__DB_RETRY_TX)) {
		relmq__handler_session_roll_back(db);
		return;
	}

	db->state.changed |= !h->ops->runs_user_code;
	(void) relmq__db_give_up(db, code);
	relmq__handler_session_end(db, false);
}

relmq_code relmq__transaction_roll_back(
    relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *done, relmq_code code, relmq_error *err)
{
	relmq_error why = RELMQ_ERROR_INIT;
	relmq__db_class class = t->db->class;
	*done = 0;

	bool is_usable = restore_session(t, false, &why) == RELMQ_OK;
	if (is_usable && code == RELMQ_OK && t->cursor.txn_token != 0)
		name_rolled_back(t, ds, n);
	roll_back_and_reset(t, code);
	t->db->class = class;

	if (t->cursor.txn_token == 0 || t->db->mysql == NULL) /* the next claim finds any token that is left */
		return code;

	relmq_code kept = keep_committed(t, ds, n, done, &why);
	if (kept != RELMQ_OK && code == RELMQ_OK) {
		*err = why;
		return kept;
	}
	t->db->class = class;
	return code;
}

/* --- commit -------------------------------------------------------------------------------- */

/* Finds out whether a C handler has ended the transaction. A `sql` handler checks savepoints of its own. */
static relmq_code check_savepoint(relmq__transaction *t, relmq_error *err)
{
	if (!t->queue->handler->ops->runs_user_code || t->cursor.ended)
		return RELMQ_OK;
	relmq_code code = relmq__db_runf(t->db, NULL, err, RELMQ__SAVEPOINT_RELEASE);
	t->cursor.ended = code == RELMQ_EDB && err->native == ER_SP_DOES_NOT_EXIST;
	return t->cursor.ended ? RELMQ_OK : code;
}

/* Claims the id again: the handler has rolled back, which removed the claim, and had its effect in a new
 * transaction. */
static relmq_code claim_again(relmq__transaction *t, relmq_delivery *d, bool *claimed, relmq_error *err)
{
	relmq__inbox_state state = RELMQ__INBOX_NONE;
	relmq__inbox_key key = relmq__inbox_key_of(d);
	key.txn_token = t->cursor.txn_token;
	key.past = &t->past;

	relmq_code code = relmq__inbox_claim_one(t->db, &t->sql, key, &state, err);
	*claimed = (state == RELMQ__INBOX_NONE || state == RELMQ__INBOX_PROCESSING) && !t->past.served;

	/* An earlier run of this message will have rolled back too, and no row tells whether it committed
	 * afterwards. */
	if (code == RELMQ_OK && *claimed && (d->broker.delivered != RELMQ__DELIVERED_ONCE || d->may_crash))
		relmq__transaction_name_repeat(t, d, "rolls back, and may have committed in a run that was cut off");
	return code;
}

/* Goes on after the handler has ended the transaction. *intact: each effect is committed or in the open transaction,
 * and the rows that are not DONE yet are locked. */
static relmq_code resume(relmq__transaction *t, size_t n, size_t unmarked, bool *intact, relmq_error *err)
{
	size_t first = 0, with_token = 0;
	relmq_delivery **ds = t->cursor.unmarked;
	bool was_open = relmq__transaction_is_open(t);

	RELMQ_FAIL_POINT("consumer.handler_ended");

	relmq_code code = was_open ? RELMQ_OK : relmq__db_begin(t->db, err);
	if (code == RELMQ_OK)
		code = relmq__inbox_find_txn_token(
		    t->db, &t->sql, ds, unmarked, t->cursor.txn_token, &first, &with_token, err);
	if (code != RELMQ_OK)
		return code;

	*intact = with_token == unmarked;
	note_end(t, ds[0], *intact ? "ended" : "rolled back");
	return !*intact && was_open && n == 1 ? claim_again(t, ds[0], intact, err) : RELMQ_OK;
}

/* The deliveries from `done` on were not run, so they must not stay claimed. */
static void build_commit(relmq__transaction *t, relmq_delivery **ds, size_t n, size_t done)
{
	const relmq__done_cursor *m = &t->cursor;

	relmq__multi_query_reset(&t->multi);
	relmq__done_cursor_add(m, &t->multi, &t->sql, m->unmarked, (size_t) (ds + done - m->unmarked), NULL);

	if (m->txn_token != 0 && t->past.external) {
		relmq__service_claim(&t->sql, relmq__inbox_key_of(ds[0]));
		(void) relmq__multi_query_add(&t->multi, &t->sql, RELMQ__MULTI_PLAIN);
	}

	if (done < n && m->txn_token != 0)
		relmq__inbox_drop_token_claims(&t->sql, ds + done, n - done, m->txn_token);
	else if (done < n)
		relmq__inbox_unclaims(&t->sql, ds + done, n - done);
	if (done < n)
		(void) relmq__multi_query_add(&t->multi, &t->sql, RELMQ__MULTI_PLAIN);

	relmq__multi_query_commit(&t->multi);
	relmq__handler_session_add_locks(t->db, &t->multi);
}

relmq_code relmq__transaction_commit(
    relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *done, relmq_error *err)
{
	bool intact = true;

	relmq_code code = restore_session(t, true, err);
	if (code == RELMQ_OK)
		code = check_savepoint(t, err);

	if (t->db->state.changed && *done > 1 && !is_batch_function(t) && !t->cursor.ended)
		intact = false; /* a message may have run in a session that an earlier message had changed */
	if (code == RELMQ_OK && t->cursor.ended)
		code = resume(t, n, (size_t) (ds + *done - t->cursor.unmarked), &intact, err);

	if (code == RELMQ_OK && intact) {
		build_commit(t, ds, n, *done);
		RELMQ_FAIL_POINT("consumer.before_commit");
		bool changed = t->db->state.changed;
		code = relmq__multi_query_run(t->db, &t->multi, err);
		t->db->state.changed = changed; /* MySQL reports COMMIT as a change of the session */
	}

	if (code != RELMQ_OK || !intact) /* after a COMMIT with an unknown outcome, the next claim finds out */
		return relmq__transaction_roll_back(t, ds, n, done, code, err);

	RELMQ_FAIL_POINT("consumer.committed");
	t->db->state.changed |= !t->db->state.tracked && t->queue->handler->calls_procedures;
	relmq__handler_session_end(t->db, true);
	return RELMQ_OK;
}
