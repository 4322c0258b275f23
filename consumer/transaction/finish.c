/* consumer/transaction/finish.c - ends a transaction whose handlers have run: COMMIT or ROLLBACK. */
#include <assert.h>

#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/transaction/transaction.h"

bool relmq__transaction_lost(relmq__transaction *t, relmq__error *err)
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

/* --- the session --------------------------------------------------------------------------- */

/* Stops batches for a while if the handler has changed its session, because only the end of a transaction lets the
 * session be reset. A batch function has all its messages in one call, so it has no later message to protect. */
static relmq_code restore_session(relmq__transaction *t, bool must_ask, bool succeeded, relmq__error *err)
{
	relmq__handler *h = t->queue->handler;
	relmq_code code = relmq__handler_session_restore(t->db, must_ask, succeeded, err);
	if (code != RELMQ_OK || !t->db->state.changed || relmq__transaction_has_batch_function(t))
		return code;

	atomic_store(&t->queue->single_runs, RELMQ__SINGLE_RUNS);
	if (!t->cursor.ended && !atomic_exchange(&h->changes_session, true)) /* MySQL flags a COMMIT as a change too */
		LOG_WARN("worker",
		    "queue %s: the handler changes its session, so each message gets a transaction of its own, which is"
		    " slower; for batches, remove SET, PREPARE and temporary tables from its routines, triggers or code",
		    t->queue->settings->queue);
	return code;
}

/* --- rollback ------------------------------------------------------------------------------ */

/* A failure of a `sql` handler counts as a change of the session unless the server can rule one out. MySQL cannot: it
 * shows an ordinary account neither its user variables nor the triggers that may have assigned one. */
static void roll_back_and_reset(relmq__transaction *t, relmq_code code)
{
	const relmq__handler *h = t->queue->handler;
	relmq__db *db = t->db;

	bool server_can_tell = db->is_mariadb && t->cursor.txn_token == 0 && db->state.tracked;
	bool is_usable = code == RELMQ_OK || db->class == RELMQ__DB_RETRY_TX;
	if (server_can_tell && is_usable && !db->state.changed) {
		relmq__handler_session_roll_back(db);
		return;
	}

	db->state.changed |= !h->ops->runs_user_code;
	(void) relmq__db_give_up(db, code);
	relmq__handler_session_end(db, false);
}

relmq_code relmq__transaction_roll_back(
    relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *done, relmq_code code, relmq__error *err)
{
	relmq__error why = {};
	relmq__db_class class = t->db->class;
	*done = 0;

	bool is_usable = restore_session(t, t->queue->handler->ops->runs_user_code, false, &why) == RELMQ_OK;
	bool has_hidden_commit = false;
	if (is_usable && code == RELMQ_OK && t->cursor.txn_token != 0)
		has_hidden_commit = relmq__ended_has_hidden_commit(t, ds, n);
	roll_back_and_reset(t, code);
	t->db->class = class;

	if (t->cursor.txn_token == 0 || t->db->mysql == NULL) /* the next claim finds any token that is left */
		return code;

	relmq_code kept = relmq__ended_keep_committed(t, ds, n, done, &why);
	if (kept == RELMQ_OK && (has_hidden_commit || t->cursor.has_broken_step))
		kept = relmq__ended_restore_tokens(t, ds, n, &why);
	if (kept != RELMQ_OK && code == RELMQ_OK) {
		*err = why;
		return kept;
	}
	t->db->class = class;
	return code;
}

/* --- commit -------------------------------------------------------------------------------- */

/* Finds out in one round trip whether a C handler has ended the transaction, or changed its session. A changed session
 * can make either question fail, which is then asked again after the session is restored. */
static relmq_code check_after_code(relmq__transaction *t, relmq__error *err)
{
	relmq__multi_query *multi = &t->multi;
	bool must_ask = true, has_savepoint = false;

	if (!t->cursor.ended && !t->db->state.changed) {
		relmq__multi_query_reset(multi);
		size_t release = relmq__multi_query_say(multi, RELMQ__SAVEPOINT_RELEASE);
		size_t changes = relmq__handler_session_ask_for_changes(t->db, multi);

		relmq_code code = relmq__multi_query_run(t->db, multi, err);
		bool is_refused =
		    code == RELMQ_EDB && (t->db->class == RELMQ__DB_PERMANENT || relmq__db_took_too_long(err));
		if (code != RELMQ_OK && !is_refused)
			return code;

		has_savepoint = multi->done > release;
		must_ask = code != RELMQ_OK;
		if (code == RELMQ_OK)
			relmq__handler_session_read_changes(t->db, multi->results[changes].rows);
	}

	relmq_code code = restore_session(t, must_ask, true, err);
	if (code == RELMQ_OK && !has_savepoint)
		code = relmq__ended_check_savepoint(t, err);
	return code;
}

/* The deliveries from `done` on were not run, so they must not stay claimed. */
static void build_commit(relmq__transaction *t, relmq_delivery **ds, size_t n, size_t done)
{
	const relmq__done_cursor *m = &t->cursor;

	relmq__multi_query_reset(&t->multi);
	relmq__done_cursor_add(m, &t->multi, &t->sql, m->unmarked, (size_t) (ds + done - m->unmarked), NULL);
	relmq__transaction_add_service_claims(t, ds[0]);

	if (done < n && m->txn_token != 0)
		relmq__inbox_drop_token_claims(&t->sql, ds + done, n - done, m->txn_token);
	else if (done < n)
		relmq__inbox_unclaims(&t->sql, ds + done, n - done);
	if (done < n)
		(void) relmq__multi_query_add(&t->multi, &t->sql, RELMQ__MULTI_PLAIN);

	if (relmq__once_any_step(ds + done, n - done)) {
		relmq__once_build_unclaims(&t->sql, ds + done, n - done);
		(void) relmq__multi_query_add(&t->multi, &t->sql, RELMQ__MULTI_PLAIN);
	}

	relmq__multi_query_commit(&t->multi);
	if (atomic_load(&t->queue->handler->is_self_contained))
		relmq__handler_session_add_locks_if_due(t->db, &t->multi);
	else
		relmq__handler_session_add_locks(t->db, &t->multi);
}

relmq_code relmq__transaction_commit(
    relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *done, relmq__error *err)
{
	bool intact = true;
	assert(*done <= n);

	bool is_code = t->queue->handler->ops->runs_user_code;
	relmq_code code = is_code ? check_after_code(t, err) : restore_session(t, false, true, err);

	/* A message may have run in a session that an earlier message had changed. */
	bool shared_session = *done > 1 && !relmq__transaction_has_batch_function(t);
	if (shared_session && t->db->state.changed && !t->cursor.ended)
		intact = false;
	if (code == RELMQ_OK && t->cursor.ended)
		code = relmq__ended_resume(t, (size_t) (ds + *done - t->cursor.unmarked), &intact, err);

	/* The effects and their ids become durable in this one COMMIT. */
	if (code == RELMQ_OK && intact) {
		build_commit(t, ds, n, *done);
		RELMQ_FAIL_POINT("consumer.before_commit");
		bool changed = t->db->state.changed;
		code = relmq__multi_query_run(t->db, &t->multi, err);
		t->db->state.changed = changed; /* MySQL reports COMMIT as a change of the session */
	}

	/* After a COMMIT with an unknown outcome nothing counts as done. The next claim waits for that transaction, and
	 * finds out. */
	if (code != RELMQ_OK || !intact)
		return relmq__transaction_roll_back(t, ds, n, done, code, err);

	RELMQ_FAIL_POINT("consumer.committed");
	t->db->state.changed |= !t->db->state.tracked && t->queue->handler->calls_procedures;
	t->db->state.changed |= atomic_load(&t->queue->handler->needs_reset);
	relmq__handler_session_end(t->db, true);
	return RELMQ_OK;
}
