/* consumer/trial/trial.c - makes the delivery, runs the queue's handler as a worker would, and says the outcome. */
#include "consumer/trial/trial.h"

#include <stdlib.h>
#include <string.h>

#include "base/error.h"
#include "base/fit.h"
#include "consumer/api/local_delivery.h"
#include "consumer/delivery/conflict.h"
#include "consumer/delivery/emit.h"
#include "consumer/delivery/saga_answer.h"
#include "consumer/handlers/factory.h"
#include "consumer/handlers/sql/sql.h"
#include "consumer/inbox/hashes.h"
#include "consumer/inbox/inbox.h"
#include "consumer/transaction/handler_session.h"
#include "consumer/transaction/step.h"
#include "consumer/trial/parts.h"
#include "db/last_error.h"
#include "db/multi_query.h"
#include "dlx/ladder/ladder.h"
#include "dlx/ladder/parked.h"
#include "dlx/table/parked_json.h"
#include "outbox/batch.h"
#include "outbox/parent.h"
#include "records/reports/report_read.h"

static int kind_of(const relmq__trial *t)
{
	return t->queue.settings->handler.kind;
}

/* --- outcomes -------------------------------------------------------------------------------- */

static relmq__trial_end say_no_outcome(relmq__trial_end end, const char *why)
{
	relmq__trial_say("no outcome: %s", why);
	return end;
}

static relmq__trial_end say_outcome(const relmq__trial *t, relmq_delivery *d)
{
	char delay[RELMQ__DURATION_SIZE];
	const char *reason = d->reason[0] != '\0' ? d->reason : "the handler gave no reason";
	if (d->verdict == RELMQ_DONE) {
		relmq__trial_say("outcome: done");
		return RELMQ__TRIAL_DONE;
	}

	int64_t delay_ms = d->handler.pause_ms > 0 ? d->handler.pause_ms : relmq__work_queue_delay_ms(&t->queue, d);
	relmq__duration_text(delay_ms, delay);
	if (delay_ms > 0)
		relmq__trial_say(
		    "outcome: %s %s: %s", d->handler.pause_ms > 0 ? "pause the queue for" : "retry in", delay, reason);
	else
		relmq__trial_say("outcome: %s: %s", d->saga.role == RELMQ__ROLE_COMMAND ? "failed" : "parked", reason);
	return RELMQ__TRIAL_FAILED;
}

/* Writes and prints the outgoing messages that a consumer would commit with DONE: `emit`, and a saga's answer. */
static relmq_code write_emits(relmq__trial *t, relmq_delivery *d, relmq__error *err)
{
	relmq_outbox *writer = NULL;
	relmq__buf sql = { 0 };

	relmq_code code = d->handler.emit != NULL ? relmq__outbox_open(&writer, t->db.mysql, NULL, err) : RELMQ_OK;
	if (writer != NULL)
		code = relmq__emit_gather(d->handler.emit, relmq_delivery_id(d), writer, err);
	if (writer != NULL && code == RELMQ_OK)
		code = relmq__outbox_flush(writer, err);
	relmq_outbox_close(writer);

	if (code == RELMQ_OK)
		code = relmq__participant_succeeded(&t->db, &sql, &d, 1, err);

	relmq__buf_free(&sql);
	return code == RELMQ_OK ? relmq__trial_say_emits(t, err) : code;
}

/* --- handlers -------------------------------------------------------------------------------- */

static relmq_code run_external(relmq__trial *t, relmq_delivery *d, relmq__trial_end *end, relmq__error *err)
{
	relmq_code code =
	    t->queue.twice != NULL ? relmq__trial_call_and_repeat(t, d, err) : relmq__trial_call(t, d, err);
	if (code != RELMQ_OK)
		return code;

	if (d->verdict == 0) {
		char why[RELMQ_REASON_SIZE + 80];
		(void) relmq__fit_text(why, sizeof(why),
		    "the handler never had the message, so a consumer would wait for it%s%s",
		    d->reason[0] != '\0' ? ": " : "", d->reason);
		*end = say_no_outcome(RELMQ__TRIAL_UNKNOWN, why);
		return RELMQ_OK;
	}

	*end = say_outcome(t, d);
	if (d->verdict != RELMQ_DONE || (d->handler.emit == NULL && d->saga.role == RELMQ__ROLE_NONE))
		return RELMQ_OK;

	relmq__db_close(&t->db); /* the server may have dropped the session during the call */
	code = relmq__db_open_any(&t->db, &t->settings->mysql, RELMQ__TRIAL_LOCK_WAIT_S, true, err);
	if (code == RELMQ_OK)
		code = relmq__trial_begin(t, err);
	if (code == RELMQ_OK)
		code = write_emits(t, d, err);

	relmq__trial_roll_back(t);
	return code;
}

/* A plugin's steps run in the same transaction. */
static relmq_verdict run_handler(relmq__trial *t, relmq_delivery *d)
{
	relmq__handler *h = t->queue.handler;
	relmq__buf scratch = { 0 };
	relmq__steps steps = { .db = { .mysql = t->db.mysql }, .is_test = true, .skips_marked = true };

	d->txn.steps = &steps;
	relmq__timeout_begin(&t->db, relmq__handler_session_limit(&t->queue, &t->mysql));
	relmq_verdict verdict = kind_of(t) == RELMQ__HANDLER_SQL ? relmq__trial_run_statements(t, d, &scratch)
	                                                         : h->ops->run(h, d, &t->db, &scratch);
	d->txn.steps = NULL;

	bool is_taken_back = relmq__multi_query_take_back(&t->db);
	if (!is_taken_back && verdict == RELMQ_DONE) {
		relmq_delivery_reason(d, "a result that the handler did not read: %s", mysql_error(t->db.mysql));
		verdict = RELMQ_RETRY;
	}

	if (relmq__timeout_end(&t->db)) {
		relmq_delivery_reason(d, "no answer within handler_timeout");
		verdict = RELMQ_RETRY;
	}
	if (h->ops->runs_user_code && verdict != RELMQ_DONE && t->db.mysql != NULL)
		relmq__db_recover_error(&t->db);

	relmq__buf_free(&steps.sql);
	relmq__buf_free(&scratch);
	return steps.lost.code == RELMQ_OK ? verdict : RELMQ_RETRY;
}

static relmq_code run_and_judge(relmq__trial *t, relmq_delivery *d, relmq__trial_end *end, relmq__error *err)
{
	relmq__delivery_move(d, RELMQ__DELIVERY_IN_TRANSACTION);
	relmq__delivery_answer(d, run_handler(t, d));

	unsigned number = t->db.mysql != NULL ? mysql_errno(t->db.mysql) : CR_SERVER_LOST;
	relmq__db_class class = relmq__db_classify(number);
	if (number == ER_XAER_RMFAIL) {
		*end = say_no_outcome(RELMQ__TRIAL_UNKNOWN,
		    "the server has refused a COMMIT, ROLLBACK, START TRANSACTION or DDL, which could not be rolled back."
		    " Remove it: in a consumer it lets a crash double the effect");
	} else if (number != 0 && !t->db.timed_out && (class == RELMQ__DB_RETRY_TX || relmq__db_is_outage(class))) {
		relmq__trial_say(
		    "no outcome: a consumer would run the message again, and count no attempt: %s", d->reason);
		*end = RELMQ__TRIAL_UNKNOWN;
	} else {
		relmq_code code = d->verdict == RELMQ_DONE ? relmq__trial_restore(t, err) : RELMQ_OK;
		if (code == RELMQ_OK && d->verdict == RELMQ_DONE)
			code = write_emits(t, d, err);
		if (code != RELMQ_OK)
			return code;
		*end = say_outcome(t, d);
	}
	return RELMQ_OK;
}

static relmq_code run_in_transaction(relmq__trial *t, relmq_delivery *d, relmq__trial_end *end, relmq__error *err)
{
	const relmq__handler *h = t->queue.handler;
	bool lasts = false;

	relmq_code code = relmq__handler_session_check(&t->queue, &t->db, err);
	if (code == RELMQ_OK)
		code = relmq__work_queue_check(&t->queue, &t->db, err);
	if (code == RELMQ_OK && kind_of(t) == RELMQ__HANDLER_SQL)
		code = relmq__trial_check_statements(t, d, &lasts, err);

	if (code == RELMQ_OK)
		code = relmq__handler_session_begin(&t->db, h->ops->runs_user_code,
		    relmq__handler_session_limit(&t->queue, &t->mysql), relmq__handler_session_level(&t->queue),
		    relmq__handler_session_zone(&t->queue), err);
	if (code == RELMQ_OK && h->ops->read_ahead != NULL)
		code = h->ops->read_ahead(t->queue.handler, &d, 1, &t->db, err);
	if (code != RELMQ_OK)
		return code;

	if (lasts && !t->may_act) {
		*end = say_no_outcome(RELMQ__TRIAL_UNKNOWN, "nothing has run; --call runs it all the same");
		return RELMQ_OK;
	}

	code = relmq__trial_begin(t, err);
	if (code != RELMQ_OK)
		return code;

	if (t->xid[0] == '\0' && (h->calls_procedures || h->ops->runs_user_code))
		*end = say_no_outcome(RELMQ__TRIAL_UNKNOWN,
		    "nothing has run: the handler could commit, and this server has no XA transactions to prevent that");
	else
		code = run_and_judge(t, d, end, err);

	relmq__trial_roll_back(t);
	return code;
}

/* --- a delivery ------------------------------------------------------------------------------ */

static relmq_code ask_inbox(relmq__trial *t, relmq_delivery *d, bool *is_done, relmq__error *err)
{
	relmq__buf sql = { 0 };
	relmq__inbox_state state;
	relmq_code code = relmq__inbox_known(&t->db, &sql, &d, 1, &state, err);
	*is_done = state == RELMQ__INBOX_DONE;
	relmq__buf_free(&sql);
	return code == RELMQ_EDB && err->native == ER_NO_SUCH_TABLE ? RELMQ_OK : code;
}

/* Names each live consumer of this version whose entry for the queue differs, if the reports can be read. */
static void compare_with_consumers(relmq__trial *t)
{
	char own[RELMQ__FINGERPRINT_SIZE];
	relmq__reports all;
	relmq__error unread;

	t->has_compared = true;
	relmq__settings_fingerprint(t->queue.settings, own);
	if (own[0] == '\0')
		return;
	if (relmq__reports_read(&t->db, &all, &unread) != RELMQ_OK)
		return;

	for (size_t i = 0; i < all.process_count; i++) {
		const relmq__process_report *p = &all.processes[i];
		if (p->live && strcmp(p->queue, t->queue.settings->queue) == 0 && strcmp(p->report.config, own) != 0 &&
		    strncmp(p->report.config, own, strcspn(own, "/") + 1) == 0)
			relmq__trial_say(
			    "note: the running consumer %lld on %s has another configuration of this queue;"
			    " restart it after an edit",
			    (long long) p->report.pid, p->report.host);
	}

	relmq__reports_free(&all);
}

static void say_note(const char *line)
{
	relmq__trial_say("note: %s", line);
}

static relmq_code run_with_database(relmq__trial *t, relmq_delivery *d, relmq__trial_end *end, relmq__error *err)
{
	bool is_done = false;

	t->mysql = t->settings->mysql;
	t->mysql.handler_timeout_ms = relmq__handler_session_limit(&t->queue, &t->mysql).ms;
	relmq_code code = relmq__db_open_any(&t->db, &t->mysql, RELMQ__TRIAL_LOCK_WAIT_S, true, err);
	if (code == RELMQ_OK && !t->has_compared) {
		compare_with_consumers(t);
		if (kind_of(t) == RELMQ__HANDLER_SQL)
			relmq__handler_sql_warn(t->queue.handler, t->queue.settings, &t->db, say_note);
	}

	if (code == RELMQ_OK)
		code = ask_inbox(t, d, &is_done, err);
	if (is_done && relmq__conflict_reuses_id(d))
		relmq__trial_say(
		    "note: the inbox has this id as done, with another payload or type, so a consumer would"
		    " park the message as a conflict");
	else if (is_done)
		relmq__trial_say(
		    "note: the inbox has this id as done, so a consumer would drop the message as a duplicate");

	if (code == RELMQ_OK && t->queue.twice != NULL)
		code = relmq__twice_look_before(&t->db, d, err);

	if (is_done && t->may_act)
		*end = say_no_outcome(RELMQ__TRIAL_UNKNOWN, "nothing has run, because --call would repeat the effect");
	else if (d->call.was_claimed)
		*end = say_no_outcome(RELMQ__TRIAL_UNKNOWN,
		    "nothing has run: the handler has claimed this message before, so --twice needs one with a new id");
	else if (code == RELMQ_OK && relmq__handler_is_external(t->queue.handler))
		code = run_external(t, d, end, err);
	else if (code == RELMQ_OK)
		code = run_in_transaction(t, d, end, err);

	relmq__db_close(&t->db);
	return code;
}

static relmq_code run(relmq__trial *t, relmq_delivery *d, relmq__trial_end *end, relmq__error *err)
{
	bool is_external = relmq__handler_kind_is_external(kind_of(t));

	if (relmq__delivery_id_bytes(d).len == 0)
		relmq__delivery_answer(d, RELMQ_REJECT);
	if (d->state == RELMQ__DELIVERY_REJECT) {
		*end = say_outcome(t, d);
		return RELMQ_OK;
	}

	if (d->saga.role == RELMQ__ROLE_STEP_UNDO)
		relmq__trial_say("note: a consumer first asks whether the command of this undo had an effect");

	relmq_code code = relmq__delivery_has_step(d) ? relmq__trial_say_step(t, d, err) : RELMQ_OK;
	if (code == RELMQ_OK && d->once.found.state == RELMQ__STEP_DONE) {
		*end = RELMQ__TRIAL_SHOWN;
		return RELMQ_OK;
	}
	if (code == RELMQ_OK && d->state == RELMQ__DELIVERY_REJECT) {
		*end = say_outcome(t, d);
		return RELMQ_OK;
	}
	if (code == RELMQ_OK && t->may_act && relmq__trial_may_repeat_step(d)) {
		*end = say_no_outcome(RELMQ__TRIAL_UNKNOWN, "nothing has run, because --call could repeat the effect");
		return RELMQ_OK;
	}

	if (code == RELMQ_OK && is_external)
		code = relmq__trial_say_request(t, d, err);
	if (code != RELMQ_OK)
		return code;
	if (t->may_act || (!is_external && t->queue.handler != NULL))
		return run_with_database(t, d, end, err);

	*end = say_no_outcome(RELMQ__TRIAL_SHOWN,
	    is_external ? "--call sends this request, and the handler then acts for real"
	                : "a plugin may act outside the database; --call runs it, and rolls its transaction back");
	return RELMQ_OK;
}

/* Runs the delivery, and frees it. `failure` is the reason for which the message was parked, or "". */
static relmq_code deliver(
    relmq__trial *t, relmq_delivery *d, const char *failure, relmq__trial_end *end, relmq__error *err)
{
	static const char *const kinds[] = { RELMQ__HANDLER_KIND_NAMES };

	relmq__identity_give(&t->queue.identity, d);
	relmq__work_queue_assign(&t->queue, d);
	relmq__hashes_set(d);

	relmq__trial_say("message %s, for the %s handler of queue %s",
	    relmq__delivery_id_bytes(d).len > 0 ? relmq_delivery_id(d) : "without an id", kinds[kind_of(t)], d->queue);
	if (t->queue.key_from.source != RELMQ__SOURCE_NONE && relmq__delivery_order_key(d).len > 0)
		relmq__trial_say("key: %s", (const char *) relmq__delivery_order_key(d).bytes);
	if (failure[0] != '\0')
		relmq__trial_say("was parked for: %s", failure);

	relmq_code code = run(t, d, end, err);
	relmq__delivery_free(d);
	return code;
}

relmq_code relmq__trial_run(relmq__trial *t, const relmq_msg *msg, relmq__trial_end *end, relmq__error *err)
{
	(void) relmq__fail_nomem(err);
	relmq_delivery *d = relmq__local_delivery(msg, t->settings->publisher.default_content_type, err);
	return d != NULL ? deliver(t, d, "", end, err) : err->code;
}

relmq_code relmq__trial_run_parked(
    relmq__trial *t, const char *record, size_t len, relmq__trial_end *end, relmq__error *err)
{
	char why[200], failure[RELMQ_REASON_SIZE];
	const char *queue = NULL;
	relmq__parked parked;

	relmq__msg *msg = relmq__parked_from_json(record, len, &queue, why, sizeof(why));
	if (msg == NULL)
		return why[0] != '\0' ? relmq__fail(err, RELMQ_EINVAL, 0, "%s", why) : relmq__fail_nomem(err);

	relmq__parked_read(msg, t->queue.settings->queue, &parked);
	(void) snprintf(failure, sizeof(failure), "%s", parked.reason);

	if (!relmq__ladder_leave(msg, amqp_empty_bytes, amqp_cstring_bytes(t->queue.settings->queue))) {
		relmq__msg_free(msg);
		return relmq__fail_nomem(err);
	}

	relmq_delivery *d = relmq__delivery_new(msg);
	return d != NULL ? deliver(t, d, failure, end, err) : relmq__fail_nomem(err);
}

/* --- opening --------------------------------------------------------------------------------- */

relmq_code relmq__trial_open(
    relmq__trial **out, const relmq__settings *s, const relmq__consumer_queue *queue, bool may_act, relmq__error *err)
{
	relmq__error why = {};
	const relmq__handler_factory *factory = relmq__handler_factory_of(queue);
	relmq__trial *t = *out = calloc(1, sizeof(*t));
	if (t == NULL)
		return relmq__fail_nomem(err);

	t->settings = s;
	t->may_act = may_act;
	relmq__outbox_derive_ids(s->consumer.written_ids == RELMQ__IDS_DERIVED);

	relmq_code code = relmq__work_queue_configure(&t->queue, s, queue, &why);
	if (code == RELMQ_OK)
		code = factory->check != NULL && !may_act ? factory->check(queue, &why)
		                                          : factory->open(&t->queue.handler, s, queue, &why);
	return code == RELMQ_OK ? code : relmq__work_queue_error(&t->queue, &why, err);
}

void relmq__trial_call_twice(relmq__trial *t, relmq__twice *twice)
{
	t->queue.twice = twice;
}

void relmq__trial_close(relmq__trial *t)
{
	if (t != NULL)
		relmq__handler_close(t->queue.handler);
	free(t);
}
