/* consumer/transaction/transaction.c - the transactions of a batch and of a single delivery: claims and handlers. */
#include "consumer/transaction/transaction.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/minmax.h"
#include "consumer/delivery/conflict.h"
#include "db/last_error.h"
#include "records/message/replay.h"
#include "spans/context.h"

enum {
	READ_FIRST_BATCHES = 100,
	LEASE_CHECK_MS = 500, /* between two checks of an external handler's claim */
	STOP_CHECK_MS = 200,  /* the longest run of a batch handler before the worker checks for a stop */
	COMMIT_MS = 400       /* what a worker's turn (queue/turns.h) may take beyond batch_time */
};

static void take_turn(relmq__transaction *t)
{
	if (t->turn == 0)
		t->turn = relmq__turns_take(&t->queue->turns, t->batch_time_ms + COMMIT_MS, t->draining);
}

/* Chooses the token, and prepares the session for the handler. Call before the transaction begins. */
static relmq_code prepare(relmq__transaction *t, relmq_delivery **ds, size_t n, relmq__error *err)
{
	relmq__handler *h = t->queue->handler;
	bool may_end = h->ops->runs_user_code || h->calls_procedures;

	t->cursor =
	    (relmq__done_cursor){ .txn_token = may_end ? 1 + relmq__random_below(INT64_MAX) : 0, .unmarked = ds };
	t->past = (relmq__inbox_past){ 0 };

	t->steps.limit = relmq__handler_session_limit(t->queue, t->db->settings);
	t->steps.level = relmq__handler_session_level(t->queue);
	t->steps.zone = relmq__handler_session_zone(t->queue);
	t->steps.exceeded = false;

	relmq_code code = relmq__db_limit_lock_waits(t->db, t->waits_briefly, err);
	if (code == RELMQ_OK)
		code = relmq__handler_session_begin(
		    t->db, h->ops->runs_user_code, t->steps.limit, t->steps.level, t->steps.zone, err);
	if (code != RELMQ_OK || t->db->isolation.level == RELMQ__LEVEL_READ_COMMITTED)
		return code;

	if (h->ops->read_ahead != NULL)
		code = h->ops->read_ahead(h, ds, n, t->db, err);
	if (code == RELMQ_OK)
		take_turn(t); /* the claim may fix the snapshot, so this wait comes first */
	return code;
}

/* Begins the transaction's first multi-query. The savepoint tells later whether a C handler has ended the
 * transaction. */
static void add_begin(relmq__transaction *t)
{
	relmq__multi_query_begin(&t->multi);
	if (!t->queue->handler->ops->runs_user_code)
		return;

	(void) relmq__multi_query_say(&t->multi, RELMQ__SAVEPOINT_SET);
	relmq__multi_query_send_ahead(&t->multi);
}

/* Call after a failure before the claims. If they were sent ahead of a START TRANSACTION that has failed, they are
 * committed, and would look like those of a handler that has committed. Returns `code`. */
static relmq_code drop_early_claims(relmq__transaction *t, relmq_delivery **ds, size_t n, relmq_code code)
{
	relmq__error ignored = {};
	relmq__db_class class = t->db->class;
	if (code == RELMQ_OK || !t->multi.ran_past_failure || class == RELMQ__DB_RECONNECT)
		return code;

	relmq__inbox_drop_token_claims(&t->sql, ds, n, t->cursor.txn_token);
	(void) relmq__db_run(t->db, &t->sql, NULL, &ignored);
	if (t->db->mysql != NULL && t->db->class != RELMQ__DB_RECONNECT)
		t->db->class = class;
	return code;
}

static void before_handlers(relmq__transaction *t, relmq_delivery **ds, size_t n)
{
	if (t->db->isolation.level == RELMQ__LEVEL_READ_COMMITTED)
		take_turn(t);

	t->steps.lost.code = RELMQ_OK;
	t->db->state.changed = false;

	for (size_t i = 0; i < n; i++) {
		relmq__delivery_move(ds[i], RELMQ__DELIVERY_IN_TRANSACTION);
		ds[i]->txn.steps = &t->steps;
		ds[i]->txn.cursor = &t->cursor;
	}
}

/* An error packet does not say whether a transaction is open. So if a C handler ignored an error, the server is
 * asked. */
static relmq_code after_handler(relmq__transaction *t, relmq_verdict verdict, relmq__error *err)
{
	t->cursor.has_broken_step = t->steps.faults.may_repeat && verdict != RELMQ_DONE;
	if (t->cursor.has_broken_step)
		relmq__ended_name_parked(t, *t->cursor.unmarked, "committed in a step that did not finish");
	else if (t->steps.faults.may_repeat) /* the handler may have run that step again by itself */
		relmq__ended_name_repeat(t, *t->cursor.unmarked, "committed in a step that did not finish");
	else if (t->steps.faults.ended)
		relmq__tally_ended(t->tally, *t->cursor.unmarked, false);
	t->steps.faults = (relmq__step_faults){ 0 };

	if (t->queue->handler->ops->runs_user_code && verdict != RELMQ_DONE && t->steps.lost.code == RELMQ_OK)
		relmq__db_recover_error(t->db);
	if (relmq__transaction_lost(t, err))
		return RELMQ_EDB;

	bool is_unsure =
	    t->queue->handler->ops->runs_user_code && verdict == RELMQ_DONE && mysql_errno(t->db->mysql) != 0;
	relmq_code code = is_unsure ? relmq__db_runf(t->db, NULL, err, "DO 0") : RELMQ_OK;
	if (code == RELMQ_OK && !relmq__transaction_is_open(t)) {
		t->cursor.ended = true;
		t->cursor.ran_unprotected = verdict == RELMQ_DONE;
	}
	return code;
}

/* Gives back what prepare() has taken. MariaDB's snapshot conflict wastes a transaction as a deadlock does. */
static void release(relmq__transaction *t, relmq_code code, const relmq__error *err)
{
	bool conflict = code == RELMQ_EDB && (err->native == ER_LOCK_DEADLOCK || err->native == ER_CHECKREAD);
	relmq__db_release_level(t->db);
	relmq__turns_give_back(&t->queue->turns, t->turn, conflict, t->queue->settings->queue);
	t->turn = 0;
}

static void enter_handler(relmq__transaction *t)
{
	/* Only the end of the process stops a C handler that never returns. Each statement of a `sql` handler is cut. */
	enum { HUNG_FACTOR = 10 };
	if (t->queue->handler->ops->runs_user_code)
		relmq__loop_unwatched_for(HUNG_FACTOR * t->steps.limit.ms);
	else
		relmq__loop_unwatched(true);

	relmq__timeout_begin(t->db, t->steps.limit);
}

/* A CALL can fail after its first result, so a handler that has left results unread may not know of the failure. */
static relmq_verdict leave_handler(relmq__transaction *t, relmq_delivery *d, relmq_verdict verdict)
{
	bool has_read_all = relmq__multi_query_take_back(t->db);
	if (!has_read_all && verdict == RELMQ_DONE) {
		relmq_delivery_reason(d, "a result that the handler did not read: %s", mysql_error(t->db->mysql));
		verdict = RELMQ_RETRY;
	}

	t->db->state.changed |= (t->db->mysql->server_status & SERVER_STATUS_AUTOCOMMIT) == 0; /* needs no query */
	t->steps.exceeded |= relmq__timeout_end(t->db);
	relmq__loop_unwatched(false);
	return t->steps.lost.code == RELMQ_OK ? verdict : RELMQ_RETRY;
}

static relmq_verdict call_handler(relmq__transaction *t, relmq_delivery *d)
{
	relmq__handler *h = t->queue->handler;

	d->reason[0] = '\0';
	d->handler.cause = RELMQ__CAUSED_BY_UNKNOWN;
	relmq__attempts_begin(&d, 1);

	int64_t began_us = relmq__now_us();
	enter_handler(t);
	relmq_verdict verdict = leave_handler(t, d, h->ops->run(h, d, t->db, &t->scratch));
	if (d->txn.opening != NULL && !d->txn.opening->has_claimed)
		return verdict;

	t->handler_us = relmq__now_us() - began_us;
	relmq__histogram_add(t->handler_time, t->handler_us, 1);
	d->worker.isolated = d->worker.isolated || t->steps.exceeded;

	if (verdict != RELMQ_DONE && d->reason[0] == '\0')
		relmq_delivery_reason(
		    d, "handler said %s without a reason", verdict == RELMQ_REJECT ? "REJECT" : "RETRY");
	return verdict;
}

bool relmq__transaction_may_batch(const relmq__transaction *t)
{
	return atomic_load(&t->queue->single_runs) <= 0;
}

void relmq__transaction_free(relmq__transaction *t)
{
	relmq__buf_free(&t->sql);
	relmq__buf_free(&t->scratch);
	relmq__multi_query_free(&t->multi);
	relmq__steps_free(&t->steps);
}

/* --- batch ------------------------------------------------------------------------------- */

/* Lists in `fresh` the deliveries that are no duplicates. A message with an unfinished start may have killed its
 * consumer, and must run by itself. So must a conflict, which is parked in its turn. *n is cut before the first such
 * message. */
static relmq_code split_known(relmq__transaction *t, relmq_delivery **ds, size_t *n, relmq_delivery **fresh,
    size_t *fresh_count, relmq__error *err)
{
	relmq__inbox_state *states = malloc(*n * sizeof(*states));
	if (states == NULL)
		return relmq__fail_nomem(err);

	relmq_code code = relmq__inbox_known(t->db, &t->sql, ds, *n, states, err);
	*fresh_count = 0;

	for (size_t i = 0, all = *n; code == RELMQ_OK && i < all; i++) {
		bool has_started = states[i] == RELMQ__INBOX_PROCESSING && !ds[i]->inbox.has_shared_start;
		bool is_conflict = states[i] == RELMQ__INBOX_DONE && relmq__conflict_reuses_id(ds[i]);
		if (has_started || is_conflict) {
			ds[i]->worker.isolated = true;
			if (i < *n)
				*n = i;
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
	enter_handler(t);

	relmq_verdict verdict =
	    h->ops->run_batch(h, ds, n, ran, t->db, &t->scratch, relmq__min(end_ms, began_us / 1000 + STOP_CHECK_MS));
	verdict = leave_handler(t, ds[0], verdict);

	if (*ran > 0)
		relmq__histogram_add(t->handler_time, (relmq__now_us() - began_us) / (int64_t) *ran, *ran);
	return verdict;
}

static bool must_commit_early(const relmq__transaction *t, int64_t end_ms)
{
	if (t->cursor.ended || t->db->state.changed) /* no further message may run in this transaction or session */
		return true;
	return relmq__now_ms() >= end_ms || atomic_load(t->draining);
}

/* Runs until a verdict is not DONE, the transaction has ended, batch_time is over, or the consumer stops. Then ends the
 * transaction; *done deliveries are committed. A `sql` handler marks its messages DONE itself. */
static relmq_code run_claimed(relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *done, relmq__error *err)
{
	before_handlers(t, ds, n);

	relmq_code code = RELMQ_OK;
	int64_t end_ms = relmq__now_ms() + t->batch_time_ms;

	while (code == RELMQ_OK && !t->cursor.ended) {
		size_t ran = 0;

		relmq_verdict verdict = run_some(t, ds + *done, n - *done, &ran, end_ms);
		code = after_handler(t, verdict, err);
		if (code != RELMQ_OK || verdict != RELMQ_DONE)
			break;

		*done += ran;
		assert(*done <= n);
		if (*done == n || must_commit_early(t, end_ms))
			return relmq__transaction_commit(t, ds, n, done, err);

		if (t->queue->handler->ops->runs_user_code)
			code = relmq__done_cursor_advance(&t->cursor, t->db, &t->sql, err);
	}

	return relmq__transaction_roll_back(t, ds, n, done, code, err);
}

static size_t count_up_to(relmq_delivery **ds, size_t n, const relmq_delivery *stop)
{
	size_t i = 0;
	while (i < n && ds[i] != stop)
		i++;
	return i;
}

static relmq_code begin_and_claim_all(relmq__transaction *t, relmq_delivery **fresh, size_t n, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	add_begin(t);

	if (fresh[0]->may_crash) {
		code = relmq__inbox_add_shared_starts(t->db, &t->sql, fresh, n, err);
		RELMQ_FAIL_POINT("consumer.start_recorded");
		relmq__inbox_drop_shared_starts(&t->sql, fresh, n);
		(void) relmq__multi_query_add(&t->multi, &t->sql, RELMQ__MULTI_PLAIN);
	}

	if (code == RELMQ_OK)
		code = prepare(t, fresh, n, err);

	/* A plain INSERT: one id that has a row fails it, so no handler runs for a duplicate. */
	relmq__inbox_claims(t->db, &t->sql, fresh, n, t->cursor.txn_token, relmq__transaction_has_batch_function(t));
	size_t claim = relmq__multi_query_add(&t->multi, &t->sql, RELMQ__MULTI_PLAIN);
	if (!fresh[0]->may_crash) /* else a DELETE comes first, whose deadlock would end the transaction */
		relmq__inbox_send_claim_ahead(&t->multi, t->cursor.txn_token);
	relmq__once_add_claims(&t->multi, &t->sql, fresh, n);
	if (code != RELMQ_OK)
		return code;

	code = relmq__multi_query_run(t->db, &t->multi, err);
	if (t->multi.done < claim && !fresh[0]->may_crash)
		return drop_early_claims(t, fresh, n, code);
	if (code != RELMQ_OK && t->multi.done > claim)
		t->met_step = relmq__once_met_row(err, fresh, n);
	return code;
}

/* Lists in `fresh` the deliveries to claim. Known ids are rare, and come in bursts after a publisher's restart. Reading
 * the inbox costs as much as claiming, so it is done only after a claim has met a known id, or if a consumer died. */
static relmq_code choose(
    relmq__transaction *t, relmq_delivery **ds, size_t *n, relmq_delivery **fresh, size_t *count, relmq__error *err)
{
	if (t->read_first_batches > 0 || ds[0]->may_crash) {
		if (t->read_first_batches > 0)
			t->read_first_batches--;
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
    relmq__transaction *t, relmq_delivery **ds, size_t n, relmq_delivery **fresh, size_t *ran, relmq__error *err)
{
	size_t count = 0, done = 0;
	bool asked = t->read_first_batches > 0 || ds[0]->may_crash;

	relmq_code code = choose(t, ds, &n, fresh, &count, err);
	if (code != RELMQ_OK || n == 0 || count == 0) {
		*ran = code == RELMQ_OK ? n : 0; /* no delivery can share a batch, or all are duplicates */
		return code;
	}

	code = begin_and_claim_all(t, fresh, count, err);
	if (t->met_step)
		return relmq__db_give_up(t->db, RELMQ_OK);

	if (code != RELMQ_OK && !asked && met_known(t)) {
		t->read_first_batches = READ_FIRST_BATCHES;
		(void) relmq__db_give_up(t->db, RELMQ_OK);
		return batch(t, ds, n, fresh, ran, err);
	}

	if (code == RELMQ_OK)
		code = run_claimed(t, fresh, count, &done, err);
	else
		code = relmq__db_give_up(t->db, code);
	if (code == RELMQ_EDB && t->db->class != RELMQ__DB_PERMANENT)
		return code;
	if (done == 0) /* a bad message, or an id that another session claimed: smaller batches find it */
		return RELMQ_OK;

	/* Only what the server has reported as committed gets an ack. */
	assert(done <= count);
	for (size_t i = 0; i < done; i++)
		relmq__delivery_move(fresh[i], RELMQ__DELIVERY_COMMITTED);
	*ran = done < count ? count_up_to(ds, n, fresh[done]) : n;
	return RELMQ_OK;
}

relmq_code relmq__transaction_batch(
    relmq__transaction *t, relmq_delivery **ds, size_t n, size_t *ran, relmq__error *err)
{
	relmq_delivery **fresh = malloc(n * sizeof(relmq_delivery *));
	*ran = 0;
	if (fresh == NULL)
		return relmq__fail_nomem(err);

	relmq_code code = batch(t, ds, n, fresh, ran, err);
	release(t, code, err);

	assert(*ran <= n);
	for (size_t i = 0; i < *ran; i++)
		if (ds[i]->state == RELMQ__DELIVERY_QUEUED) /* not claimed, because its id is DONE */
			relmq__delivery_move(ds[i], RELMQ__DELIVERY_DUPLICATE);
	for (size_t i = *ran; i < n; i++)
		if (ds[i]->state == RELMQ__DELIVERY_IN_TRANSACTION) /* rolled back, or not reached in time */
			relmq__delivery_move(ds[i], RELMQ__DELIVERY_QUEUED);

	free(fresh);
	return code;
}

/* --- single ------------------------------------------------------------------------------ */

relmq_code relmq__transaction_count_start(relmq__transaction *t, relmq_delivery *d, relmq__error *err)
{
	relmq__inbox_state state = RELMQ__INBOX_NONE;
	unsigned starts = 0;

	relmq_code code = relmq__inbox_record_start(t->db, &t->sql, d, &state, &starts, err);
	if (code != RELMQ_OK)
		return code;

	RELMQ_FAIL_POINT("consumer.start_recorded");
	if (state == RELMQ__INBOX_DONE) {
		relmq__conflict_judge_id(d);
		return RELMQ_OK;
	}

	d->inbox.starts = starts;
	if ((int64_t) starts > t->queue->settings->max_attempts) {
		relmq_delivery_reason(d, "the consumer ended %u times while this message was with it", starts - 1);
		relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
	}
	return RELMQ_OK;
}

static relmq_code begin_and_claim(
    relmq__transaction *t, relmq_delivery *d, relmq__inbox_state *state, relmq__error *err)
{
	relmq__inbox_key key = relmq__inbox_key_of(d);
	key.txn_token = t->cursor.txn_token;
	key.past = &t->past;

	add_begin(t);
	size_t claim = t->multi.count;
	relmq_code code = relmq__inbox_begin_with(t->db, &t->multi, &t->sql, key, state, err);
	return t->multi.done < claim ? drop_early_claims(t, &d, 1, code) : code;
}

/* Claims the id. For a fresh copy of a message, resets the recorded starts, and commits that before the handler can
 * crash. */
static relmq_code claim_single(relmq__transaction *t, relmq_delivery *d, relmq__inbox_state *state, relmq__error *err)
{
	relmq_code code = begin_and_claim(t, d, state, err);
	if (code != RELMQ_OK || *state != RELMQ__INBOX_PROCESSING)
		return code;
	if (d->may_crash || t->past.served)
		return RELMQ_OK;

	code = relmq__db_runf(t->db, NULL, err, "ROLLBACK");
	if (code == RELMQ_OK)
		code = relmq__inbox_reset_starts(t->db, &t->sql, d, err);
	return code == RELMQ_OK ? begin_and_claim(t, d, state, err) : code;
}

/* Ends a message that an earlier external handler's service has committed. Writes the answer that a saga still
 * awaits. */
static relmq_code finish_served(relmq__transaction *t, relmq_delivery *d, relmq__error *err)
{
	relmq__multi_query_reset(&t->multi);
	relmq__done_cursor_add(&t->cursor, &t->multi, &t->sql, &d, 1, NULL);
	relmq_code code = relmq__db_finish(t->db, relmq__multi_query_run(t->db, &t->multi, err), err);
	if (code != RELMQ_OK)
		return code;

	LOG_ABOUT(d->msg, d->queue,
	    LOG_INFO("worker",
	        "queue %s: message %s is a duplicate: the service of an earlier handler has committed it", d->queue,
	        relmq_delivery_id(d)));

	d->handler.caveat =
	    "the service of an earlier handler has committed it, but its answer was lost; if that service uses"
	    " emit or reply, send those yourself";
	relmq__delivery_move(d, RELMQ__DELIVERY_DUPLICATE);
	return RELMQ_OK;
}

/* Ends the transaction after the handler's verdict. With `must_repeat`, that verdict is a RETRY that does not count. */
static relmq_code end_single(relmq__transaction *t, relmq_verdict verdict, bool must_repeat, relmq__error *err)
{
	relmq_delivery **ds = &t->single, *d = t->single;
	size_t done = 1;

	if (!relmq__transaction_may_batch(t))
		atomic_fetch_sub(&t->queue->single_runs, 1);

	relmq_code code = after_handler(t, verdict, err);

	/* The rollback clears the session's error, so the cause is found first. */
	bool is_void = code == RELMQ_EDB;
	if (code == RELMQ_OK && verdict == RELMQ_RETRY)
		relmq__cause_of_retry(t, d);
	else
		d->handler.cause = RELMQ__CAUSED_BY_UNKNOWN;

	if (code == RELMQ_OK && verdict == RELMQ_DONE)
		code = relmq__transaction_commit(t, ds, 1, &done, err);
	else
		code = relmq__transaction_roll_back(t, ds, 1, &done, code, err);

	if (verdict == RELMQ_DONE && done == 0 && code == RELMQ_OK) {
		relmq_delivery_reason(d, "handler ended the transaction it was given");
		d->handler.cause =
		    RELMQ__CAUSED_BY_MESSAGE; /* each further run may commit an effect, so it costs an attempt */
		verdict = RELMQ_RETRY;
	}

	/* This run, or the one before a forced replay, may have committed a part of the effect. */
	bool has_failed = code == RELMQ_OK && verdict != RELMQ_DONE && !must_repeat;
	if (has_failed && t->past.has_token) {
		relmq__ended_give_reason(d);
		verdict = RELMQ_REJECT;
	}

	bool becomes_retry = code == RELMQ_EDB && relmq__cause_is_handler(t, d, err);
	if (is_void && !becomes_retry)
		becomes_retry = relmq__cause_ends_void_runs(t, d, err);
	if (becomes_retry) {
		d->handler.pause_ms = 0;
		relmq__delivery_answer(d, RELMQ_RETRY);
		return RELMQ_OK;
	}

	/* An error of the database gives no verdict: the message runs again, and its claim tells whether it was
	 * done. */
	if (code == RELMQ_OK && verdict == RELMQ_DONE)
		relmq__delivery_move(d, RELMQ__DELIVERY_COMMITTED);
	else if (code == RELMQ_OK && d->handler.pause_ms == 0 && !must_repeat)
		relmq__delivery_answer(d, verdict);
	else
		relmq__delivery_move(d, RELMQ__DELIVERY_QUEUED);
	return code;
}

static relmq_code run_single(relmq__transaction *t, relmq_delivery *d, relmq__error *err)
{
	if (t->past.has_token && relmq__replay_flags_of(d->msg).force) {
		relmq__ended_name_repeat(t, d, "may have committed before its replay was forced");
	} else if (t->past.has_token) {
		relmq__ended_name_parked(t, d, "committed and was cut off");
		d->reason[0] = '\0';
		relmq__ended_give_reason(d);
		relmq__delivery_move(d, RELMQ__DELIVERY_REJECT);
		return relmq__db_give_up(t->db, RELMQ_OK);
	}
	RELMQ_FAIL_POINT("consumer.claimed");

	before_handlers(t, &t->single, 1);
	relmq_verdict verdict = call_handler(t, d);
	return end_single(t, verdict, false, err);
}

static relmq_code claim_and_run(relmq__transaction *t, relmq_delivery *d, relmq__error *err)
{
	relmq__inbox_state state = RELMQ__INBOX_NONE;
	relmq_code code = claim_single(t, d, &state, err);
	if (code != RELMQ_OK)
		return relmq__db_give_up(t->db, code);

	/* The handler runs only while this transaction holds the id's row. */
	if (state == RELMQ__INBOX_DONE) {
		relmq__conflict_judge_id(d);
		return relmq__db_give_up(t->db, RELMQ_OK);
	}
	if (t->past.served && relmq__conflict_differs_from_call(d)) {
		relmq__conflict_reject_for_call(d);
		return relmq__db_give_up(t->db, RELMQ_OK);
	}
	if (state == RELMQ__INBOX_EXTERNAL) {
		d->not_before_ms = relmq__now_ms() + LEASE_CHECK_MS;
		return relmq__db_give_up(t->db, RELMQ_OK);
	}

	code = relmq__transaction_claim_step(t, d, err);
	if (code != RELMQ_OK || t->met_step)
		return relmq__db_give_up(t->db, code);

	return t->past.served ? finish_served(t, d, err) : run_single(t, d, err);
}

/* A redelivered message often has a row, or waits for a dead consumer's lock on it. The handler's time-out also
 * bounds the opening, so it must outlast a wait for a lock. */
bool relmq__transaction_has_opening(const relmq__transaction *t, const relmq_delivery *d)
{
	int64_t limit_ms = relmq__handler_session_limit(t->queue, t->db->settings).ms;
	if (limit_ms > 0 && limit_ms <= (t->db->lock_wait_s + 1) * INT64_C(1000))
		return false;

	bool is_first_run = d->broker.delivered == RELMQ__DELIVERED_ONCE && !d->may_crash && !d->inbox.claims_first;
	return t->queue->handler->ops->sends_opening && is_first_run && !t->met_duplicate;
}

/* No statement of the handler has run, so its verdict is void: a message that it refuses may be a duplicate. */
static relmq_code undo_opening(relmq__transaction *t, relmq_delivery *d, relmq__error *err)
{
	relmq__delivery_move(d, RELMQ__DELIVERY_QUEUED);
	d->inbox.claims_first = true;
	if (t->opening.has_claimed_id)
		t->met_step = relmq__once_met_row(&t->opening.error, &d, 1);
	d->reason[0] = '\0';
	d->handler.is_ignored = false;
	if (d->traced.span.traceparent != NULL) /* a message that joins a list keeps the header that it came with */
		relmq__span_close(&d->traced.span);

	*err = t->opening.error;
	bool is_lost = err->code == RELMQ_EDB ? t->db->class != RELMQ__DB_PERMANENT : relmq__transaction_lost(t, err);

	(void) relmq__db_give_up(t->db, RELMQ_OK);
	if (!is_lost && t->db->mysql == NULL)
		return relmq__db_fail(t->db, "ROLLBACK", err);
	return is_lost ? RELMQ_EDB : RELMQ_OK;
}

static relmq_code run_with_opening(relmq__transaction *t, relmq_delivery *d, relmq__error *err)
{
	t->opening = (relmq__opening){ .checks_list = t->opening.checks_list };
	before_handlers(t, &t->single, 1);

	d->txn.opening = &t->opening;
	relmq_verdict verdict = call_handler(t, d);
	d->txn.opening = NULL;

	if (t->opening.has_claimed) {
		RELMQ_FAIL_POINT("consumer.claimed");
		return end_single(t, verdict, t->opening.has_missed_warning, err);
	}

	/* If the key may have a list, a later turn asks for it first. Running the message now could overtake that
	 * list. */
	relmq_code code = undo_opening(t, d, err);
	if (code != RELMQ_OK || t->opening.checks_list || t->met_step)
		return code;
	return claim_and_run(t, d, err);
}

relmq_code relmq__transaction_single(relmq__transaction *t, relmq_delivery *d, relmq__error *err)
{
	assert(d->state == RELMQ__DELIVERY_QUEUED);
	t->single = d;

	relmq_code code = prepare(t, &t->single, 1, err);
	if (code != RELMQ_OK)
		code = relmq__db_give_up(t->db, code);
	else if (relmq__transaction_has_opening(t, d))
		code = run_with_opening(t, d, err);
	else
		code = claim_and_run(t, d, err);

	assert(d->state != RELMQ__DELIVERY_IN_TRANSACTION);
	t->met_duplicate = d->state == RELMQ__DELIVERY_DUPLICATE || d->conflict.kind != RELMQ__CONFLICT_NONE;
	release(t, code, err);
	return code;
}
