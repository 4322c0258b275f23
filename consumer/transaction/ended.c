/* consumer/transaction/ended.c - finds out what is left of a transaction that its handler has ended, and tells the
 * operator. The token in message_inbox shows how far the handler got: see done_cursor.h. */
#include <assert.h>
#include <string.h>

#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/transaction/transaction.h"
#include "records/message/reason.h"
#include "spans/context.h"

/* --- telling the operator --------------------------------------------------------------------- */

/* Stops batches for a while: the handler will probably end a transaction again, which wastes all other claims of a
 * batch. */
static void note_end(relmq__transaction *t, const relmq_delivery *d, const char *how)
{
	relmq__tally_ended(t->tally, d, false);
	atomic_store(&t->queue->single_runs, RELMQ__SINGLE_RUNS);
	LOG_ABOUT(d->msg, d->queue,
	    relmq__repeats_log(&t->queue->ended_log,
	        "queue %s: the handler %s the transaction it was given (message %s), which can double an"
	        " effect: remove its COMMIT, ROLLBACK, START TRANSACTION or DDL, or what swallows a deadlock",
	        d->queue, how, relmq_delivery_id(d)));
}

void relmq__ended_name_repeat(relmq__transaction *t, const relmq_delivery *d, const char *what_happened)
{
	relmq__tally_ended(t->tally, d, true);
	LOG_ABOUT(d->msg, d->queue,
	    LOG_ERROR("worker", "queue %s: message %s may take effect twice, because the handler %s: check its effect",
	        d->queue, relmq_delivery_id(d), what_happened));
}

void relmq__ended_name_parked(relmq__transaction *t, const relmq_delivery *d, const char *what_happened)
{
	relmq__tally_ended(t->tally, d, false);
	LOG_ABOUT(d->msg, d->queue,
	    LOG_ERROR("worker", "queue %s: message %s is not run again, because the handler %s: check its effect",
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

/* --- a run that may have had an effect -------------------------------------------------------- */

/* If a handler may have committed a part of the effect, the message's row keeps the token until a later run is DONE. So
 * whichever process claims the id next parks the message, also after a kill. */

void relmq__ended_give_reason(relmq_delivery *d)
{
	char failure[sizeof(d->reason)];
	memcpy(failure, d->reason, sizeof(failure));

	relmq_delivery_reason(d,
	    "the handler has ended the transaction, so a part of the effect may be committed; check that, and then"
	    " `relmq parked replay --force` runs it again%s%s",
	    failure[0] != '\0' ? ": " : "", failure);
}

/* A batch function runs all its messages at once. */
static size_t count_running(const relmq__transaction *t, relmq_delivery **ds, size_t n)
{
	return relmq__transaction_has_batch_function(t) ? (size_t) (ds + n - t->cursor.unmarked) : 1;
}

relmq_code relmq__ended_restore_tokens(relmq__transaction *t, relmq_delivery **ds, size_t n, relmq__error *err)
{
	t->past.has_token = true;

	relmq_code code = relmq__db_begin(t->db, err);
	for (size_t i = 0; i < count_running(t, ds, n) && code == RELMQ_OK; i++) {
		relmq__inbox_state state;
		relmq__inbox_key key = relmq__inbox_key_of(t->cursor.unmarked[i]);
		key.txn_token = t->cursor.txn_token;
		code = relmq__inbox_claim_one(t->db, &t->sql, key, &state, err);
	}
	return relmq__db_finish(t->db, code, err);
}

/* --- the handler has failed ------------------------------------------------------------------- */

bool relmq__ended_has_hidden_commit(relmq__transaction *t, relmq_delivery **ds, size_t n)
{
	relmq__error ignored = {};
	relmq_delivery **running = t->cursor.unmarked;
	size_t first = 0, with_token = 0;
	assert(t->cursor.txn_token != 0);

	/* After a change of its session, a `sql` handler may have written DONE into a temporary table. */
	bool anywhere = t->db->state.changed && !t->queue->handler->ops->runs_user_code;
	relmq_code code = relmq__inbox_find_txn_token(t->db, &t->sql, anywhere ? ds : running, anywhere ? n : 1,
	    t->cursor.txn_token, &first, &with_token, &ignored);
	if (code != RELMQ_OK || with_token > 0)
		return false;

	/* A C handler that rolls back and fails, or leaves a new transaction open, has usually committed nothing. */
	bool must_park = !t->queue->handler->ops->runs_user_code || t->cursor.ran_unprotected;

	note_end(t, *running, "rolled back");
	for (size_t i = 0; i < count_running(t, ds, n); i++) {
		if (must_park)
			relmq__ended_name_parked(t, running[i], "rolled back, and may have committed afterwards");
		else
			relmq__ended_name_repeat(t, running[i], "rolled back, and may have committed afterwards");
	}
	return must_park;
}

relmq_code relmq__ended_keep_committed(
    relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *done, relmq__error *err)
{
	size_t first = 0, with_token = 0;
	relmq_code code =
	    relmq__inbox_find_txn_token(t->db, &t->sql, ds, n, t->cursor.txn_token, &first, &with_token, err);
	if (code != RELMQ_OK || with_token == 0)
		return code;

	note_end(t, ds[first], "ended");
	name_committed_failures(ds, first);
	for (size_t i = first; i < first + with_token; i++) {
		relmq__ended_name_parked(t, ds[i], "committed and then failed");
		ds[i]->handler.cause = RELMQ__CAUSED_BY_MESSAGE; /* whatever the error was, no outage lets it wait */
	}

	*done = first;
	t->past.has_token = true;
	first += with_token;
	if (first == n)
		return RELMQ_OK;

	relmq__inbox_drop_token_claims(&t->sql, ds + first, n - first, t->cursor.txn_token);
	code = relmq__db_run(t->db, &t->sql, NULL, err);
	if (code != RELMQ_OK || !relmq__once_any_step(ds + first, n - first))
		return code;

	/* After a crash here, the steps' rows stay. They do not count as done, because their messages are not. */
	relmq__once_build_unclaims(&t->sql, ds + first, n - first);
	return relmq__db_run(t->db, &t->sql, NULL, err);
}

/* --- the handler has succeeded ---------------------------------------------------------------- */

relmq_code relmq__ended_check_savepoint(relmq__transaction *t, relmq__error *err)
{
	if (t->cursor.ended)
		return RELMQ_OK;

	relmq_code code = relmq__db_runf(t->db, NULL, err, RELMQ__SAVEPOINT_RELEASE);
	t->cursor.ended = code == RELMQ_EDB && err->native == ER_SP_DOES_NOT_EXIST;
	return t->cursor.ended ? RELMQ_OK : code;
}

relmq_code relmq__ended_resume(relmq__transaction *t, size_t unmarked, bool *intact, relmq__error *err)
{
	size_t first = 0, with_token = 0;
	relmq_delivery **ds = t->cursor.unmarked;

	RELMQ_FAIL_POINT("consumer.handler_ended");

	relmq_code code = relmq__transaction_is_open(t) ? RELMQ_OK : relmq__db_begin(t->db, err);
	if (code == RELMQ_OK)
		code = relmq__inbox_find_txn_token(
		    t->db, &t->sql, ds, unmarked, t->cursor.txn_token, &first, &with_token, err);
	if (code != RELMQ_OK)
		return code;

	*intact = with_token == unmarked;
	note_end(t, ds[0], *intact ? "ended" : "rolled back");
	return RELMQ_OK;
}
