/* consumer/transaction/transaction.c - the transactions of a batch and of a single delivery, and their ways to fail. */
#include "consumer/transaction/transaction.h"

#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/loops.h"
#include "consumer/delivery/saga_answer.h"
#include "consumer/inbox/inbox.h"
#include "spans/context.h"

enum {
	READ_FIRST_BATCHES = 100,
	STOP_CHECK_MS =
	    200,        /* the longest call of a handler that can stop between messages; a stop is noticed after it */
	COMMIT_MS = 400 /* what a turn may take beyond batch_time */
};

static bool in_transaction(const relmq__transaction *t)
{
	return (t->db->mysql->server_status & SERVER_STATUS_IN_TRANS) != 0;
}

/* Did an outage or a conflict end the handler's last statement? */
static bool statement_lost(const relmq__transaction *t)
{
	unsigned number = mysql_errno(t->db->mysql);
	relmq__db_class class = relmq__db_classify(number);
	return number != 0 && (class == RELMQ__DB_RETRY_TX || relmq__db_is_outage(class));
}

/* True if that happened to the handler or to one of its steps. Then no verdict counts, not even DONE: the transaction
 * is gone, and its deliveries run again. */
static bool transaction_lost(relmq__transaction *t, relmq_error *err)
{
	if (t->steps.lost.code != RELMQ_OK) {
		*err = t->steps.lost;
		t->db->class = relmq__db_classify((unsigned) err->native);
		return true;
	}
	if (!statement_lost(t))
		return false;
	(void) relmq__db_fail(t->db, "handler", err);
	return true;
}

/* The session is lent before the transaction, whose first trip is too short to switch multi-statements on again. */
static relmq_code prepare(relmq__transaction *t, relmq_error *err)
{
	const relmq__handler *h = t->queue->handler;
	t->stamp = h->ops->runs_user_code || h->calls_procedures ? 1 + relmq__random_below(INT64_MAX / 2) : 0;
	return h->ops->runs_user_code ? relmq__trip_lend(t->db, err) : RELMQ_OK;
}

static void before_handlers(relmq__transaction *t, relmq_delivery **ds, size_t n)
{
	t->turn = relmq__turns_take(&t->queue->turns, t->batch_time_ms + COMMIT_MS, t->draining);
	t->steps.lost.code = RELMQ_OK;
	for (size_t i = 0; i < n; i++)
		ds[i]->steps = &t->steps;
}

static void give_turn_back(relmq__transaction *t, relmq_code code, const relmq_error *err)
{
	relmq__turns_give_back(
	    &t->queue->turns, t->turn, code == RELMQ_EDB && err->native == ER_LOCK_DEADLOCK, t->queue->settings->queue);
	t->turn = 0;
}

static relmq_verdict call_handler(relmq__transaction *t, relmq_delivery *d)
{
	relmq__handler *h = t->queue->handler;
	d->reason[0] = '\0';
	relmq__attempts_begin(&d, 1);
	int64_t began_us = relmq__now_us();
	relmq__loop_unwatched(true);
	relmq_verdict verdict = h->ops->run(h, d, t->db, &t->scratch);
	relmq__trip_take_back(t->db);
	relmq__loop_unwatched(false);
	relmq__histogram_add(t->handler_time, relmq__now_us() - began_us, 1);
	if (t->steps.lost.code != RELMQ_OK)
		verdict = RELMQ_RETRY;
	if (verdict != RELMQ_DONE && d->reason[0] == '\0')
		relmq_delivery_reason(
		    d, "handler said %s without a reason", verdict == RELMQ_REJECT ? "REJECT" : "RETRY");
	return verdict;
}

/* A handler that commits makes the claims of the whole batch durable. The claims of messages that did not run are taken
 * back at once. Those of the first `done` stay, because their effects were committed, too. `committed` is false if the
 * handler rolled back, which leaves nothing. */
static relmq_code settle_ended(relmq__transaction *t, relmq_delivery **ds, size_t n, size_t done,
    const relmq_delivery *ended_by, bool *committed, relmq_error *err)
{
	LOG_ABOUT(ended_by->msg, ended_by->queue,
	    LOG_ERROR("worker",
	        "queue %s: the handler ended the transaction it was given (message %s);"
	        " exactly-once is lost for it",
	        ended_by->queue, relmq_delivery_id(ended_by)));
	relmq__tally_ended(t->tally, ended_by);
	relmq_code code = relmq__inbox_has_stamp(t->db, &t->sql, ds[0], t->stamp, committed, err);
	if (code == RELMQ_OK && *committed && done < n) {
		relmq__inbox_unclaims(&t->sql, ds + done, n - done);
		code = relmq__db_run(t->db, &t->sql, NULL, err);
	}
	if (code == RELMQ_OK && *committed)
		code = relmq__participant_succeeded(t->db, &t->sql, ds, done, err);
	return code;
}

/* Rolls back after a handler has failed, and returns `code`. The client cannot see a commit that an error or a new
 * transaction has followed. Nobody knows which effects that commit took along, so all messages must run again. */
static relmq_code roll_back(relmq__transaction *t, relmq_delivery **ds, size_t n, relmq_code code, relmq_error *err)
{
	relmq_error why = RELMQ_ERROR_INIT;
	bool committed = false;
	relmq__db_class class = t->db->class;
	(void) relmq__db_give_up(t->db, code);
	if (t->stamp == 0 || t->db->mysql == NULL)
		return code;
	relmq_code found = relmq__inbox_has_stamp(t->db, &t->sql, ds[0], t->stamp, &committed, &why);
	if (committed) {
		LOG_ABOUT(ds[0]->msg, ds[0]->queue,
		    LOG_ERROR("worker",
		        "queue %s: the handler committed and then failed; exactly-once is lost for %zu messages from %s on:"
		        " remove its COMMIT, START TRANSACTION or DDL",
		        ds[0]->queue, n, relmq_delivery_id(ds[0])));
		relmq__tally_ended(t->tally, ds[0]);
		relmq__inbox_unclaims(&t->sql, ds, n);
		found = relmq__db_run(t->db, &t->sql, NULL, &why);
	}
	if (found != RELMQ_OK && code == RELMQ_OK) {
		*err = why;
		return found;
	}
	t->db->class = class;
	return code;
}

/* The deliveries from `done` on were not run, so they must not stay claimed. Does not roll back after a failure,
 * because that would clear the error that batch() reads. */
static relmq_code commit(relmq__transaction *t, relmq_delivery **ds, size_t n, size_t done, relmq_error *err)
{
	relmq__trip_reset(&t->trip);
	relmq__participant_add_answers(&t->trip, &t->sql, ds, done);
	if (done < n) {
		relmq__inbox_unclaims(&t->sql, ds + done, n - done);
		(void) relmq__trip_add(&t->trip, &t->sql, RELMQ__TRIP_PLAIN);
	}
	relmq__trip_commit(&t->trip);
	RELMQ_FAIL_POINT("consumer.before_commit");
	return relmq__trip_run(t->db, &t->trip, err);
}

void relmq__transaction_free(relmq__transaction *t)
{
	relmq__buf_free(&t->sql);
	relmq__buf_free(&t->scratch);
	relmq__trip_free(&t->trip);
	relmq__steps_free(&t->steps);
}

/* --- batch ------------------------------------------------------------------------------- */

/* Lists the deliveries that are no duplicates. One whose start has not ended may have killed its consumer, and runs by
 * itself. `n` is cut at the first of those. */
static relmq_code split_known(relmq__transaction *t, relmq_delivery **ds, size_t *n, relmq_delivery **fresh,
    size_t *fresh_count, relmq_error *err)
{
	relmq__inbox_state *states = malloc(*n * sizeof(*states));
	if (states == NULL)
		return relmq__fail_nomem(err);
	relmq_code code = relmq__inbox_known(t->db, &t->sql, ds, *n, states, err);
	*fresh_count = 0;
	for (size_t i = 0, all = *n; code == RELMQ_OK && i < all; i++) {
		if (states[i] == RELMQ__INBOX_PROCESSING && !ds[i]->inbox.noted) {
			ds[i]->isolated = true;
			*n = i < *n ? i : *n;
		}
		if (i < *n && states[i] != RELMQ__INBOX_DONE)
			fresh[(*fresh_count)++] = ds[i];
	}
	free(states);
	return code;
}

static relmq_verdict run_some(relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *ran, int64_t end_ms)
{
	relmq__handler *h = t->queue->handler;
	*ran = 1;
	if (h->ops->run_batch == NULL)
		return call_handler(t, ds[0]);
	relmq__attempts_begin(ds, n);
	int64_t began_us = relmq__now_us();
	relmq__loop_unwatched(true);
	relmq_verdict verdict = h->ops->run_batch(
	    h, ds, n, ran, t->db, &t->scratch, relmq__earlier(end_ms, began_us / 1000 + STOP_CHECK_MS));
	relmq__trip_take_back(t->db);
	relmq__loop_unwatched(false);
	if (*ran > 0)
		relmq__histogram_add(t->handler_time, (relmq__now_us() - began_us) / (int64_t) *ran, *ran);
	return t->steps.lost.code == RELMQ_OK ? verdict : RELMQ_RETRY;
}

/* Runs until a verdict is not DONE, batch_time is over, or the consumer stops. Returns how many are DONE. `ended_by` is
 * a delivery of the handler call that ended the transaction. */
static size_t run_handlers(
    relmq__transaction *t, relmq_delivery **fresh, size_t n, bool *failed, const relmq_delivery **ended_by)
{
	int64_t end = relmq__now_ms() + t->batch_time_ms;
	size_t done = 0, ran;
	*failed = false;
	while (done < n) {
		*failed = run_some(t, fresh + done, n - done, &ran, end) != RELMQ_DONE ||
		    statement_lost(t); /* the next handler would write without a transaction */
		if (!in_transaction(t))
			*ended_by = fresh[*failed ? done : done + ran - 1];
		if (*failed)
			break;
		done += ran;
		if (*ended_by != NULL || relmq__now_ms() >= end || atomic_load(t->draining))
			break;
	}
	return done;
}

static size_t count_up_to(relmq_delivery **ds, size_t n, const relmq_delivery *stop)
{
	size_t i = 0;
	while (i < n && ds[i] != stop)
		i++;
	return i;
}

static relmq_code begin_and_claim_all(relmq__transaction *t, relmq_delivery **fresh, size_t n, relmq_error *err)
{
	relmq_code code = RELMQ_OK;
	relmq__trip_begin(&t->trip);
	if (fresh[0]->may_crash) {
		code = relmq__inbox_note_starts(t->db, &t->sql, fresh, n, err);
		RELMQ_FAIL_POINT("consumer.start_recorded");
		relmq__inbox_drop_notes(&t->sql, fresh, n);
		(void) relmq__trip_add(&t->trip, &t->sql, RELMQ__TRIP_PLAIN);
	}
	if (code == RELMQ_OK)
		code = prepare(t, err);
	relmq__inbox_claims(t->db, &t->sql, fresh, n, t->stamp);
	(void) relmq__trip_add(&t->trip, &t->sql, RELMQ__TRIP_PLAIN);
	return code == RELMQ_OK ? relmq__trip_run(t->db, &t->trip, err) : code;
}

/* A handler that rolls back and begins anew has undone the messages before its own, and the client cannot see that. */
static relmq_code check_not_undone(
    relmq__transaction *t, relmq_delivery **fresh, size_t done, bool *undone, relmq_error *err)
{
	bool has = true;
	relmq_code code = RELMQ_OK;
	if (t->stamp != 0 && done > 1)
		code = relmq__inbox_has_stamp(t->db, &t->sql, fresh[0], t->stamp, &has, err);
	*undone = code == RELMQ_OK && !has;
	if (*undone) {
		relmq__tally_ended(t->tally, fresh[0]);
		LOG_ABOUT(fresh[0]->msg, fresh[0]->queue,
		    LOG_ERROR("worker",
		        "queue %s: the handler rolled back the transaction it was given, so %zu messages from %s on run again:"
		        " remove its ROLLBACK",
		        fresh[0]->queue, done, relmq_delivery_id(fresh[0])));
	}
	return code;
}

/* `failed`: a handler has failed, and the transaction is rolled back. */
static relmq_code run_claimed(
    relmq__transaction *t, relmq_delivery **fresh, size_t n, size_t *done, bool *failed, relmq_error *err)
{
	const relmq_delivery *ended_by = NULL;
	*failed = false;
	*done = 0;
	relmq_code code = begin_and_claim_all(t, fresh, n, err);
	if (code != RELMQ_OK)
		return code;
	before_handlers(t, fresh, n);
	*done = run_handlers(t, fresh, n, failed, &ended_by);
	if ((*failed || ended_by != NULL) && transaction_lost(t, err)) {
		*failed = true;
		return roll_back(t, fresh, n, RELMQ_EDB, err);
	}
	if (ended_by != NULL) {
		bool committed = false;
		code = settle_ended(t, fresh, n, *done, ended_by, &committed, err);
		*failed = code == RELMQ_OK && !committed;
		return code;
	}
	if (!*failed && (code = check_not_undone(t, fresh, *done, failed, err)) != RELMQ_OK)
		return code;
	return *failed ? roll_back(t, fresh, n, RELMQ_OK, err) : commit(t, fresh, n, *done, err);
}

/* Known ids are rare, and come in bursts after a publisher's restart. Reading them first costs as much as claiming. So
 * the worker reads first only after a claim has met a known id, or if a consumer has died with these messages. */
static relmq_code choose(
    relmq__transaction *t, relmq_delivery **ds, size_t *n, relmq_delivery **fresh, size_t *count, relmq_error *err)
{
	if (t->read_first_batches > 0 || ds[0]->may_crash) {
		t->read_first_batches -= t->read_first_batches > 0;
		return split_known(t, ds, n, fresh, count, err);
	}
	memcpy(fresh, ds, *n * sizeof(relmq_delivery *));
	*count = *n;
	return RELMQ_OK;
}

static bool met_known(const relmq__transaction *t)
{
	return t->db->mysql != NULL && mysql_errno(t->db->mysql) == ER_DUP_ENTRY;
}

static relmq_code batch(
    relmq__transaction *t, relmq_delivery **ds, size_t n, relmq_delivery **fresh, size_t *ran, relmq_error *err)
{
	size_t count = 0, done = 0;
	bool failed = false;
	bool asked = t->read_first_batches > 0 || ds[0]->may_crash;
	relmq_code code = choose(t, ds, &n, fresh, &count, err);
	if (code != RELMQ_OK || n == 0 || count == 0) {
		*ran = code == RELMQ_OK ? n : 0; /* nothing, or duplicates only */
		return code;
	}
	code = run_claimed(t, fresh, count, &done, &failed, err);
	if (failed)
		return code == RELMQ_EDB && t->db->class != RELMQ__DB_PERMANENT ? code : RELMQ_OK;
	if (code != RELMQ_OK && done == 0 && !asked && met_known(t)) {
		t->read_first_batches = READ_FIRST_BATCHES;
		(void) relmq__db_give_up(t->db, RELMQ_OK);
		return batch(t, ds, n, fresh, ran, err);
	}
	if (code != RELMQ_OK && relmq__db_classify((unsigned) mysql_errno(t->db->mysql)) == RELMQ__DB_PERMANENT) {
		/* another session claimed an id meanwhile: smaller batches sort that out */
		bool lost = code == RELMQ_EDB && t->db->class != RELMQ__DB_PERMANENT;
		(void) relmq__db_give_up(t->db, code);
		return lost ? code : RELMQ_OK;
	}
	if (code != RELMQ_OK)
		return relmq__db_give_up(t->db, code);
	RELMQ_FAIL_POINT("consumer.committed");
	for (size_t i = 0; i < done; i++)
		relmq__delivery_move(fresh[i], RELMQ__DELIVERY_COMMITTED);
	*ran = done < count ? count_up_to(ds, n, fresh[done]) : n;
	return RELMQ_OK;
}

relmq_code relmq__transaction_batch(relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *ran, relmq_error *err)
{
	relmq_delivery **fresh = malloc(n * sizeof(relmq_delivery *));
	*ran = 0;
	if (fresh == NULL)
		return relmq__fail_nomem(err);
	relmq_code code = batch(t, ds, n, fresh, ran, err);
	give_turn_back(t, code, err);
	for (size_t i = 0; i < *ran; i++)
		if (ds[i]->state == RELMQ__DELIVERY_OPEN) /* split_known() left it out */
			relmq__delivery_move(ds[i], RELMQ__DELIVERY_DUPLICATE);
	free(fresh);
	return code;
}

/* --- single ------------------------------------------------------------------------------ */

/* A start that may end in a crash is recorded before the handler runs. May move the delivery to DUPLICATE or REJECT. */
static relmq_code before_start(relmq__transaction *t, relmq_delivery *d, relmq_error *err)
{
	relmq__inbox_state state = RELMQ__INBOX_NONE;
	unsigned starts = 0;
	if (!d->may_crash || d->inbox.starts > 0) /* if it is recorded, this is the same start, after an outage */
		return RELMQ_OK;
	relmq_code code = relmq__inbox_record_start(t->db, &t->sql, d, &state, &starts, err);
	if (code != RELMQ_OK)
		return code;
	RELMQ_FAIL_POINT("consumer.start_recorded");
	if (state == RELMQ__INBOX_DONE) {
		relmq__delivery_move(d, RELMQ__DELIVERY_DUPLICATE);
		return RELMQ_OK;
	}
	d->inbox.starts = starts;
	if ((int64_t) starts > t->queue->settings->max_attempts) {
		relmq_delivery_reason(d, "the consumer ended %u times while this message was with it", starts - 1);
		relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	}
	return RELMQ_OK;
}

static relmq_code begin_and_claim(relmq__transaction *t, relmq_delivery *d, relmq__inbox_state *state, relmq_error *err)
{
	relmq_code code = prepare(t, err);
	relmq__inbox_key key = relmq__inbox_key_of(d);
	key.stamp = t->stamp;
	return code == RELMQ_OK ? relmq__inbox_begin_with(t->db, &t->trip, &t->sql, key, state, err) : code;
}

/* A fresh copy of a message with recorded starts counts anew. That is committed before the handler can crash. */
static relmq_code claim_single(relmq__transaction *t, relmq_delivery *d, relmq__inbox_state *state, relmq_error *err)
{
	relmq_code code = begin_and_claim(t, d, state, err);
	if (code != RELMQ_OK || *state != RELMQ__INBOX_PROCESSING || d->may_crash)
		return code;
	code = relmq__db_execf(t->db, NULL, err, "ROLLBACK");
	if (code == RELMQ_OK)
		code = relmq__inbox_reset_starts(t->db, &t->sql, d, err);
	return code == RELMQ_OK ? begin_and_claim(t, d, state, err) : code;
}

static relmq_code finish_ended(relmq__transaction *t, relmq_delivery *d, relmq_verdict *verdict, relmq_error *err)
{
	bool committed = false;
	relmq_code code = settle_ended(t, &d, 1, *verdict == RELMQ_DONE ? 1 : 0, d, &committed, err);
	if (*verdict == RELMQ_DONE && !committed) {
		relmq_delivery_reason(d, "handler ended the transaction it was given");
		*verdict = RELMQ_RETRY;
	}
	return code;
}

static relmq_code finish_single(relmq__transaction *t, relmq_delivery *d, relmq_verdict *verdict, relmq_error *err)
{
	if (transaction_lost(t, err))
		return roll_back(t, &d, 1, RELMQ_EDB, err);
	if (!in_transaction(t))
		return finish_ended(t, d, verdict, err);
	if (*verdict != RELMQ_DONE)
		return roll_back(t, &d, 1, RELMQ_OK, err);
	relmq_code code = commit(t, &d, 1, 1, err);
	if (code != RELMQ_OK) /* if the outcome is unknown, the next claim waits and finds out */
		return relmq__db_give_up(t->db, code);
	RELMQ_FAIL_POINT("consumer.committed");
	return code;
}

relmq_code relmq__transaction_single(relmq__transaction *t, relmq_delivery *d, relmq_error *err)
{
	relmq__inbox_state state = RELMQ__INBOX_NONE;
	relmq_code code = before_start(t, d, err);
	if (code != RELMQ_OK || d->state != RELMQ__DELIVERY_OPEN)
		return code;
	code = claim_single(t, d, &state, err);
	if (code == RELMQ_OK && state == RELMQ__INBOX_DONE) {
		relmq__delivery_move(d, RELMQ__DELIVERY_DUPLICATE);
		(void) relmq__db_give_up(t->db, RELMQ_OK);
		return RELMQ_OK;
	}
	if (code != RELMQ_OK)
		return relmq__db_give_up(t->db, code);
	RELMQ_FAIL_POINT("consumer.claimed");
	before_handlers(t, &d, 1);
	relmq_verdict verdict = call_handler(t, d);
	code = finish_single(t, d, &verdict, err);
	give_turn_back(t, code, err);
	if (code == RELMQ_OK && verdict == RELMQ_DONE)
		relmq__delivery_move(d, RELMQ__DELIVERY_COMMITTED);
	else if (code == RELMQ_OK && d->pause_ms == 0)
		relmq__delivery_answer(d, verdict);
	return code;
}
