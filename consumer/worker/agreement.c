/* consumer/worker/agreement.c - a round reads the rows, reads the reports if they matter, and then applies one rule
 * after another to each queue. */
#include "consumer/worker/agreement.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/queue/reply_guard.h"
#include "consumer/threads/liveness.h"
#include "consumer/worker/agreement_parts.h"
#include "db/literal.h"
#include "records/homes/broker_row.h"
#include "records/queues/retention.h"
#include "records/queues/sift.h"

enum {
	ROUND_MS = 2000,
	QUIET_ROUNDS = 5,   /* rounds between two reads of the reports, while nothing fails or waits */
	DENIED_ROUNDS = 30, /* rounds without a new binding, after the broker has refused one */
	RECORD_ROUNDS = 30  /* rounds between two writes of the retention to relmq_layout */
};

/* --- a pause by hand, the rate and the retention --------------------------------------------- */

/* Sets `paused` before counting the deliveries. So a worker that has missed the flag still counts, by its delivery. */
static void follow_pause(relmq__agreement_step *s)
{
	relmq__work_queue *q = s->q;
	const relmq__hand_pause *p = &s->row->pause;
	bool paused = p->since_us != 0, was_paused = atomic_exchange(&q->agreed.paused, paused);

	if (paused && !was_paused)
		LOG_INFO("worker", "queue %s is paused by hand, so this process finishes what runs and leaves it",
		    q->settings->queue);
	else if (was_paused && !paused)
		LOG_INFO("worker", "queue %s is resumed", q->settings->queue);

	if (paused || was_paused)
		relmq__breaker_resume(&q->breaker, relmq__now_us());
	else if (p->resumed_us != 0 && s->a->round == 0)
		relmq__breaker_resume(&q->breaker, relmq__now_us() - p->ended_ms * 1000);

	bool has_stopped = s->state->wants.stopped_for_us == p->since_us ||
	    atomic_load(&q->unacked) + atomic_load(&q->held_in_flight) == 0;
	s->state->wants.stopped_for_us = has_stopped ? p->since_us : 0;

	bool is_past_retention = p->ended_ms > s->a->settings->consumer.inbox_retention_ms;
	atomic_store(&q->agreed.paused_ms, is_past_retention ? 0 : p->lasted_ms);
	relmq__tally_resumed(relmq__reporter_tally(s->a->sessions->reporter), q->index, p->resumed_us);
}

/* --- a round --------------------------------------------------------------------------------- */

/* A consumer with an older file may have cleared a row's key_from. */
static relmq_code compare_key_from(relmq__agreement *a, relmq__db *db, relmq__error *err)
{
	MYSQL_RES *rows = NULL;
	bool any = false;

	for (size_t i = 0; i < a->count; i++) {
		a->states[i].has_key_from =
		    !a->queues[i].without_broker || a->queues[i].key_from.source == RELMQ__SOURCE_NONE;
		any = any || !a->states[i].has_key_from;
	}
	if (!any)
		return RELMQ_OK;

	relmq_code code =
	    relmq__db_askf(db, &rows, err, "SELECT queue, key_from FROM relmq_layout WHERE key_from IS NOT NULL");

	for (MYSQL_ROW row; code == RELMQ_OK && (row = mysql_fetch_row(rows)) != NULL;)
		for (size_t i = 0; i < a->count; i++)
			if (!a->states[i].has_key_from && strcmp(row[0], a->queues[i].settings->queue) == 0)
				a->states[i].has_key_from = strcmp(row[1], a->queues[i].settings->key_from) == 0;
	mysql_free_result(rows);

	return relmq__only_lost_session(db, code);
}

static relmq_code write_row(relmq__agreement_step *s, relmq__error *err)
{
	relmq__agreement *a = s->a;
	relmq_code code = RELMQ_OK;

	if (a->round == 0 || s->row->inbox[0] == '\0') {
		code = relmq__queue_row_add(
		    s->db, s->q->without_broker ? NULL : a->settings->rabbitmq.vhost, s->q->settings->queue, err);
		s->change.inbox = s->q->consumer;
		s->change.takes_replies = relmq__entry_takes_replies(s->q->settings);
	}

	bool may_lack_key_from = a->round == 0 || !s->state->has_key_from;
	if (code == RELMQ_OK && s->q->without_broker && may_lack_key_from)
		code = relmq__queue_row_set_key_from(s->db, s->q->settings, err);
	if (code == RELMQ_OK)
		code = relmq__queue_row_agree(s->db, s->q->settings->queue, &s->change, err);
	return relmq__only_lost_session(s->db, code);
}

/* Also learns the retention of other queues with the same name in the inbox, whose ids this process purges too.
 * While one of them collects copies of events, no id is purged: a rollback or a move may yet run those copies.
 * A process that cannot record its retention keeps the recorded one too, because `relmq resend` relies on that. */
static relmq_code record_retention(relmq__agreement_step *s, const relmq__queue_rows *rows, relmq__error *err)
{
	relmq__retention found;
	if (s->a->began_ms < s->state->record_at_ms)
		return RELMQ_OK;

	relmq_code code =
	    relmq__retention_record(s->db, s->a->settings, s->q->settings->queue, s->q->consumer, &found, err);
	s->state->records_alone = code != RELMQ_OK;
	if (code == RELMQ_OK)
		s->state->record_at_ms = s->a->began_ms + RECORD_ROUNDS * s->a->round_ms;

	int64_t least_ms = code != RELMQ_OK && found.own_ms > found.others_ms ? found.own_ms : found.others_ms;
	if (!s->state->records_alone || least_ms > 0) /* otherwise the read may have failed */
		atomic_store(&s->q->agreed.others_retention_ms,
		    relmq__bindings_give_copies(s->q, rows, s->bindings) ? INT64_MAX : least_ms);
	return relmq__only_lost_session(s->db, code);
}

/* Spares record_retention() the queues for which nothing has changed. After a failure, that function does them all. */
static relmq_code renew_retentions(relmq__agreement *a, relmq__db *db, const relmq__queue_rows *rows, relmq__error *err)
{
	for (size_t i = 0; i < a->count; i++) {
		const relmq__work_queue *q = &a->queues[i];
		bool is_due = a->began_ms >= a->states[i].record_at_ms && !a->states[i].records_alone;
		const relmq__queue_row *row = is_due ? relmq__queue_rows_find(rows, q->settings->queue) : NULL;
		bool is_alone = row != NULL && strcmp(row->inbox, q->consumer) == 0 &&
		    relmq__queue_rows_sharer(rows, row->queue, row->inbox) == NULL;
		a->names[i] = is_alone ? q->settings->queue : NULL;
	}

	relmq_code code = relmq__retentions_renew(db, a->settings, a->names, a->count, err);

	for (size_t i = 0; i < a->count && code == RELMQ_OK; i++) {
		if (a->names[i] == NULL)
			continue;
		a->states[i].record_at_ms = a->began_ms + RECORD_ROUNDS * a->round_ms;
		atomic_store(&a->queues[i].agreed.others_retention_ms, 0);
	}

	return relmq__only_lost_session(db, code);
}

/* The first round makes no binding in RabbitMQ, so that a silent broker does not delay the start. */
static relmq_code follow_bindings(relmq__agreement_step *s, const relmq__queue_rows *rows, relmq__error *err)
{
	relmq__foreign_bindings_note(s->q, rows, s->bindings);
	if (s->a->round < s->state->bind_from || (s->a->round == 0 && !s->q->without_broker))
		return RELMQ_OK;

	relmq_code code = relmq__own_bindings_complete(s->db, s->a->settings, s->q, s->bindings, err);
	if (code == RELMQ_OK || relmq__only_lost_session(s->db, code) != RELMQ_OK)
		return code;

	s->state->bind_from = s->a->round + ((err->flags & RELMQ_F_RETRY) != 0 ? QUIET_ROUNDS : DENIED_ROUNDS);
	LOG_WARN("worker", "queue %s: cannot complete a new binding, so run `relmq setup`: %s", s->q->settings->queue,
	    err->text);
	return RELMQ_OK;
}

/* Applies all rules to one queue. If its row is missing or another virtual host's, only the reports decide. */
static relmq_code run_step(relmq__agreement_step *s, const relmq__queue_rows *rows, relmq__error *err)
{
	static const relmq__queue_row none;
	const relmq__queue_row *row = relmq__queue_rows_find(rows, s->q->settings->queue);

	bool has_vhost = row != NULL && row->vhost[0] != '\0' && !s->q->without_broker;
	bool is_elsewhere = has_vhost && strcmp(row->vhost, s->a->settings->rabbitmq.vhost) != 0;
	bool is_own = !is_elsewhere;
	s->row = is_own && row != NULL ? row : &none;

	follow_pause(s);
	s->health = relmq__breaker_health(&s->q->breaker);

	relmq_code code = s->a->round == 0 ? relmq__agreement_check_name(s, err) : RELMQ_OK;
	if (code == RELMQ_OK && s->a->round == 0)
		code = relmq__queue_rows_check_sharing(rows, s->q->settings->queue, s->q->consumer, err);
	if (code != RELMQ_OK)
		return code;

	relmq__agreement_find_shared_name(s, rows);
	s->state->wants.note[0] = '\0';
	s->state->wants.unacked_count = (int64_t) atomic_load(&s->q->unacked);
	s->state->wants.holds_commands =
	    atomic_load(&s->q->agreed.cannot_answer) && relmq__now_ms() < atomic_load(&s->q->holds_commands_until_ms);

	relmq__agree_on_values(s);
	relmq__agree_on_outage(s, is_own);

	atomic_store(&s->q->partitioning.refusing, s->row->refusing);
	if (s->row->refusing != 0)
		RELMQ__EXPLAIN(
		    s, "a partition takes no messages, so no new consumer subscribes to the work queue until it does");

	relmq__reporter_wants(s->a->sessions->reporter, s->q->index, &s->state->wants);

	if (is_own)
		code = write_row(s, err);
	else if (row != NULL)
		code = relmq__agreement_move_row(s, row, err);
	if (code == RELMQ_OK && is_own)
		code = follow_bindings(s, rows, err);
	if (code == RELMQ_OK)
		code = relmq__agreement_share_refusals(s, err);
	return code == RELMQ_OK ? record_retention(s, rows, err) : code;
}

static relmq_code read_peers(relmq__agreement *a, relmq__db *db, relmq__error *err)
{
	const char *process = relmq__reporter_id(a->sessions->reporter);
	bool due = a->round >= a->peers_at;

	for (size_t i = 0; i < a->count && !due; i++)
		due = a->states[i].wants.failing || a->states[i].wants.note[0] != '\0';
	if (!due)
		return RELMQ_OK;

	a->peers_at = a->round + QUIET_ROUNDS;
	relmq__liveness_end_silent(db, process, a->settings->consumer.lease_ms);
	relmq_code code = relmq__peers_read(db, a->settings, process, a->queues, a->count, a->peers, err);
	return relmq__only_lost_session(db, code);
}

/* Tells the key scheduler of lists that another process has left behind. It does not poll while it knows of none. */
static relmq_code find_deferred_keys(relmq__agreement *a, relmq__db *db, relmq__error *err)
{
	for (size_t i = 0; i < a->count; i++) {
		const relmq__work_queue *q = &a->queues[i];
		a->names[i] = atomic_load(&q->agreed.holds_keys) || q->without_broker ? NULL : q->consumer;
	}

	relmq_code code = relmq__sift(db, &relmq__any_deferred_row, a->names, a->count, err);
	for (size_t i = 0; i < a->count && code == RELMQ_OK; i++)
		if (a->names[i] != NULL)
			atomic_store(&a->queues[i].has_deferred_keys, true);
	return relmq__only_lost_session(db, code);
}

/* Reads relmq_broker. Once that says RabbitMQ, no relay appends to the lists, so a later count of 0 rows can be trusted
 * again. A consumer without a broker goes on with the lists that are left. */
static relmq_code follow_broker(relmq__agreement *a, relmq__db *db, relmq__error *err)
{
	relmq__broker_row row;

	relmq_code code = relmq__broker_row_read(db, &row, err);
	bool appends = row.broker == RELMQ__BROKER_NONE;

	for (relmq__work_queue *q = a->queues; code == RELMQ_OK && q < a->queues + a->count; q++) {
		if (atomic_load(&q->agreed.gets_appends))
			q->deferred_version++;
		atomic_store(&q->agreed.gets_appends, appends);
	}

	bool uses_rabbitmq = code == RELMQ_OK && row.chosen && !appends;
	if (uses_rabbitmq && a->settings->broker == RELMQ__BROKER_NONE && !a->broker_logged) {
		a->broker_logged = true;
		LOG_WARN("worker",
		    "this database's messages go through RabbitMQ, so this consumer gets only those that are left in"
		    " message_deferred: remove \"broker\": \"none\" from its configuration");
	}

	return a->round > 0 ? relmq__only_lost_session(db, code) : code;
}

static relmq_code run_round(relmq__agreement *a, relmq__db *db, relmq__error *err)
{
	relmq__queue_rows rows = { 0 };
	relmq__bindings bindings = { 0 };
	a->began_ms = relmq__now_ms();

	relmq_code code = relmq__queue_rows_read(db, &rows, err);
	if (code == RELMQ_OK)
		code = relmq__bindings_read(db, a->settings, &bindings, err);
	if (code == RELMQ_OK && a->count > 0 && a->queues[0].reply_guard != NULL)
		code = relmq__reply_guard_renew(a->queues[0].reply_guard, db, &rows, err);
	if (code == RELMQ_OK)
		code = follow_broker(a, db, err);
	if (code == RELMQ_OK)
		code = relmq__agreement_compare_vhost(a, db, &rows, err);
	if (code == RELMQ_OK)
		code = read_peers(a, db, err);

	if (code == RELMQ_OK && a->round > 0)
		code = compare_key_from(a, db, err);
	if (code == RELMQ_OK && a->round > 0)
		code = renew_retentions(a, db, &rows, err);

	for (size_t i = 0; i < a->count && code == RELMQ_OK; i++) {
		relmq__agreement_step s = { a, db, &a->queues[i], &a->states[i], &a->peers[i], .bindings = &bindings };
		code = run_step(&s, &rows, err);
	}
	relmq__queue_rows_free(&rows);
	relmq__bindings_free(&bindings);

	if (code == RELMQ_OK && a->round > 0)
		code = find_deferred_keys(a, db, err);

	if (code != RELMQ_OK) {
		a->peers_at = 0;
		return code;
	}

	a->round++;
	a->last_ms = a->began_ms;
	relmq__session_pool_note_stall(a->sessions, a->began_ms);
	atomic_store(&a->sessions->answered_ms, relmq__now_ms());
	return code;
}

relmq_code relmq__agreement_join(relmq__agreement *a, relmq__db *db, relmq__error *err)
{
	return a->round == 0 ? run_round(a, db, err) : RELMQ_OK;
}

/* If a round loses its session, the next worker runs one at once, so that idle workers notice an outage too. */
relmq_code relmq__agreement_tick(relmq__agreement *a, relmq__db *db, relmq__error *err)
{
	int64_t due_ms = atomic_load(&a->due_ms);
	if (relmq__now_ms() < due_ms || !atomic_load(&a->sessions->checked) ||
	    !atomic_compare_exchange_strong(&a->due_ms, &due_ms, INT64_MAX))
		return RELMQ_OK;

	/* While a table or a right is missing, every worker fails here in turn, and so the whole process waits. */
	relmq_code code = relmq__needs_check(&a->sessions->needs, RELMQ__FOR_CONSUMER, db, a->settings, err);
	if (code == RELMQ_OK)
		code = relmq__only_lost_session(db, run_round(a, db, err));
	atomic_store(&a->due_ms, code == RELMQ_OK ? relmq__now_ms() + a->round_ms : due_ms);
	return code;
}

relmq__agreement *relmq__agreement_new(
    const relmq__settings *s, relmq__work_queue *queues, size_t count, relmq__session_pool *sessions)
{
	relmq__agreement *a =
	    calloc(1, sizeof(*a) + count * (sizeof(relmq__agreed_queue) + sizeof(relmq__peers) + sizeof(char *)));
	if (a == NULL)
		return NULL;

	*a = (relmq__agreement){ .settings = s, .queues = queues, .count = count, .sessions = sessions };
	a->peers = (relmq__peers *) (void *) (a->states + count);
	a->names = (const char **) (void *) (a->peers + count);
	a->round_ms = RELMQ_FAIL_NUMBER("agreement.round_ms", ROUND_MS);
	a->due_ms = relmq__now_ms() + a->round_ms;

	for (size_t i = 0; i < count; i++) {
		relmq__report_wants *w = &a->states[i].wants;
		relmq__report_copy_text(w->vhost, sizeof(w->vhost), s->rabbitmq.vhost);
		relmq__report_copy_text(w->inbox, sizeof(w->inbox), queues[i].consumer);
		w->prefetch = (int64_t) queues[i].prefetch;
		w->holds_keys = queues[i].settings->on_retry == RELMQ__RETRY_HOLD_KEY;
		w->without_broker = s->broker == RELMQ__BROKER_NONE;
		relmq__reporter_wants(sessions->reporter, i, w);
	}

	return a;
}
