/* consumer/worker/agreement.c - a round reads the rows, reads the reports if they matter, and then applies one rule
 * after another to each queue. */
#include "consumer/worker/agreement.h"

#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "consumer/threads/liveness.h"
#include "consumer/worker/peers.h"
#include "db/literal.h"
#include "records/broker_row.h"
#include "records/queue_write.h"
#include "records/retention.h"

enum {
	ROUND_MS = 2000,
	QUIET_ROUNDS = 5,    /* rounds between two reads of the reports, while nothing fails or waits */
	STEADY_ROUNDS = 5,   /* rounds before an agreed value falls: whoever raised it may not have reported yet */
	DENIED_ROUNDS = 30,  /* rounds without a write to relmq_layout, after one was refused */
	RECORD_ROUNDS = 30,  /* rounds between two writes of the retention to relmq_layout */
	FAILING_ROUNDS = 5,  /* rounds of failing calls until a process makes way */
	FORGET_ROUNDS = 30,  /* rounds without a call, after which a failing process offers to work again */
	FORGET_DOUBLINGS = 4 /* of FORGET_ROUNDS, one each time, so that a long outage moves the queue seldom */
};

typedef struct queue_state {
	relmq__report_wants wants;
	unsigned steady_rounds; /* rounds since an agreed value last changed */
	unsigned small_rounds;  /* rounds in a row in which all waiting messages fitted the lower prefetch */
	uint64_t accepted;      /* the throttle's count of accepted calls, at the last round */
	int64_t failing_ms;     /* that of the queue's row, after the last round */
	int64_t peer_works_ms;  /* since when another process has been able to work; 0: none is */
	int64_t record_at_ms;   /* when the retention is recorded next */
	uint64_t bind_from;     /* the next round that may make a postponed binding */
	bool makes_way;
	unsigned forgotten; /* how often the failures were forgotten since a call was last accepted */
} queue_state;

struct relmq__agreement {
	const relmq__settings *settings;
	relmq__work_queue *queues;
	size_t count;
	relmq__session_pool *sessions;
	_Atomic int64_t due_ms; /* of the next round; INT64_MAX while a worker runs one, and owns the rest */
	int64_t round_ms, last_ms;
	uint64_t round, write_from, peers_at; /* the current round; the next that may write; that reads reports */
	bool logged, broker_logged;
	relmq__peers *peers;
	queue_state states[];
};

typedef struct step { /* the work on one queue in one round */
	relmq__agreement *a;
	relmq__db *db;
	relmq__work_queue *q;
	queue_state *state;
	const relmq__peers *peers;
	const relmq__queue_row *row;
	const relmq__bindings *bindings;
	relmq__service_health health;
	relmq__queue_change change; /* what is to be changed in the queue's row */
} step;

#define NOTE(s, ...) (void) snprintf((s)->state->wants.note, sizeof((s)->state->wants.note), __VA_ARGS__)

/* Keeps only the error of a lost session. After any other error, messages go on without an agreement. */
static relmq_code unless_lost(const relmq__db *db, relmq_code code)
{
	bool lost = db->mysql == NULL || db->class == RELMQ__DB_RECONNECT || db->class == RELMQ__DB_FAIL_OVER;
	return code == RELMQ_EDB && lost ? code : RELMQ_OK;
}

/* --- the inbox's name ------------------------------------------------------------------------ */

/* 1 if the table has a row of this consumer, 0 if not, -1 after a failure. */
static int64_t has_rows(relmq__db *db, const char *table, const char *consumer)
{
	relmq_error ignored;
	relmq__buf sql = { 0 };
	int64_t found = 0;
	relmq__sql_addf(&sql, "SELECT 1 FROM %s WHERE consumer = %s:bytes LIMIT 1", table, consumer);
	if (sql.failed || relmq__db_number(db, 0, &found, &ignored, "%s", sql.data) != RELMQ_OK)
		found = -1;
	relmq__buf_free(&sql);
	return found;
}

/* Refuses an unsafe change of the queue's `name`. An older process does not report its name. But if it finishes
 * messages and message_inbox has no row of this process's name, it uses another. */
static relmq_code check_name(const step *s, relmq_error *err)
{
	const char *queue = s->q->settings->queue, *was = s->row->inbox;
	bool renamed = was[0] != '\0' && strcmp(was, s->q->consumer) != 0;
	if (s->peers->other_inbox || (s->peers->older_works && has_rows(s->db, "message_inbox", s->q->consumer) == 0))
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "queue %.60s: its running consumers have another \"name\", so a message could take effect twice: keep"
		    " the name, or let the queue run empty and stop them all first",
		    queue);
	if (renamed && has_rows(s->db, "message_deferred", was) == 1)
		return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
		    "queue %.60s: messages wait in message_deferred under the name %.60s: keep that \"name\" until they"
		    " are done, then stop all consumers and change it",
		    queue, was);
	if (renamed)
		LOG_WARN("worker",
		    "queue %s: its name changes from %s to %s, so copies of earlier messages would run again", queue,
		    was, s->q->consumer);
	return RELMQ_OK;
}

static void note_shared_name(const step *s, const relmq__queue_rows *rows)
{
	const char *other = relmq__queue_rows_sharer(rows, s->q->settings->queue, s->q->consumer);
	if (!atomic_exchange(&s->q->agreed.shares_name, other != NULL) && other != NULL)
		LOG_WARN("worker", "queue %s: " RELMQ__SHARED_NAME, s->q->settings->queue, other, s->q->consumer);
}

/* --- values that rise at once, and fall when that is safe ------------------------------------ */

/* Whether the queue and all partitions are subscribed. Otherwise returned messages may wait in the broker,
 * uncounted. */
static bool all_is_subscribed(const step *s)
{
	const relmq__partitioning *p = &s->q->partitioning;
	relmq__partition_set subscribed = atomic_load(&p->subscribed) | s->peers->subscribed;
	unsigned count = atomic_load(&p->count);
	for (unsigned i = 0; count > 1 && i < count; i++)
		if ((subscribed & relmq__partition_bit(i)) == 0)
			return false;
	return atomic_load(&p->consumed) && !relmq__work_queue_must_wait(s->q);
}

/* Lowers the prefetch only after several rounds in a row. After a hand-over or an outage, returned messages are in the
 * broker and no consumer counts them. And a peer without its database keeps its messages for seconds without a
 * report. */
static bool may_fall_to(step *s, int64_t wanted)
{
	queue_state *state = s->state;
	bool fits = !s->peers->older && s->peers->in_hand <= wanted && state->wants.in_hand <= wanted;
	bool has_looked = relmq__now_ms() - s->a->last_ms < STEADY_ROUNDS * s->a->round_ms;
	state->small_rounds = fits && has_looked && all_is_subscribed(s) ? state->small_rounds + 1 : 0;
	return state->steady_rounds >= STEADY_ROUNDS && state->small_rounds >= STEADY_ROUNDS;
}

static void agree_on_prefetch(step *s)
{
	int64_t own = s->state->wants.prefetch, value = s->row->prefetch;
	int64_t wanted = s->peers->prefetch > own ? s->peers->prefetch : own;
	int64_t was = s->a->round == 0 ? value : (int64_t) atomic_load(&s->q->agreed.prefetch);
	if (value != was || !atomic_load(&s->q->partitioning.consumed) || atomic_load(&s->q->agreed.paused))
		s->state->steady_rounds = 0;
	if (wanted >= value)
		s->state->small_rounds = 0;
	if (wanted > value || (wanted < value && may_fall_to(s, wanted))) {
		value = wanted;
		s->change.prefetch = value;
		s->change.prefetch_was = s->row->prefetch;
	}
	if (value != was && s->peers->count > 0)
		atomic_store(&s->q->agreed.prefetch_changed_ms, relmq__now_ms());
	atomic_store(&s->q->agreed.prefetch, (size_t) value);
	if (value > own)
		NOTE(s, "its prefetch falls from %lld to %lld when %s", (long long) value, (long long) own,
		    wanted > own || s->peers->older ? "all consumers want that" : "the queue has no backlog");
}

/* The change back to "pass" is safe: messages join their key's list under any on_retry, so a held key stays in
 * order. */
static void agree_on_held_keys(step *s)
{
	bool wanted = s->state->wants.holds_keys || s->peers->holds_keys, value = s->row->holds_keys;
	if (value != atomic_load(&s->q->agreed.holds_keys))
		s->state->steady_rounds = 0;
	if (wanted != value && (wanted || s->a->round == 0 || s->state->steady_rounds >= STEADY_ROUNDS)) {
		value = wanted;
		s->change.holds_keys = value ? RELMQ__TURN_ON : RELMQ__TURN_OFF;
	}
	atomic_store(&s->q->agreed.holds_keys, value);
	if (value && !s->state->wants.holds_keys)
		NOTE(s, "its on_retry becomes \"pass\" when all consumers want that");
}

/* --- outages --------------------------------------------------------------------------------- */

/* Only first failures count, or two consumers would hand one bad message back and forth. */
static bool fails(const relmq__service_health *h)
{
	return h->first_failures > 1;
}

/* Keeps the start of an outage in the queue's row, for `relmq status` and for consumers of 0.4.0. If another process
 * has stopped that clock, the service works, and this process has only probed a bad message. */
static void keep_outage_clock(step *s)
{
	bool accepted = s->health.accepted != s->state->accepted, runs = s->row->failing_ms > 0;
	if (s->row->failing_ms < s->state->failing_ms && !fails(&s->health))
		relmq__tally_failure_over(relmq__reporter_tally(s->a->sessions->reporter), s->q->index);
	if (accepted && runs)
		s->change.failing = RELMQ__TURN_OFF;
	else if (!accepted && !runs && s->health.reached_us / 1000 >= s->a->last_ms && s->health.reached_us != 0)
		s->change.failing = RELMQ__TURN_ON;
	bool starts = s->change.failing == RELMQ__TURN_ON && s->a->round >= s->a->write_from;
	s->state->failing_ms = accepted ? 0 : starts ? 1 : s->row->failing_ms;
}

/* Counts the refused messages of all processes in the queue's row. Otherwise each restart in an outage could park two
 * more. Without that column, or the right to write it, each process counts alone. */
static relmq_code share_refusals(step *s, relmq_error *err)
{
	int64_t total = 0;
	if (s->state->failing_ms == 0 || s->health.refused == 0 ||
	    (s->health.refused == RELMQ__SEVERAL && s->health.new_refusals == 0))
		return RELMQ_OK;
	relmq_code code = relmq__queue_add_refusals(s->db, s->q->settings->queue, s->health.new_refusals, &total, err);
	if (code == RELMQ_OK)
		relmq__throttle_share_refusals(
		    &s->q->throttle, &s->health, (unsigned) relmq__earlier(total, RELMQ__SEVERAL));
	return unless_lost(s->db, code);
}

/* Forgets old failures: a process that has made way gets no messages, and so cannot learn that its service is back. */
static void forget_old_failures(step *s)
{
	int64_t after_ms = (FORGET_ROUNDS * s->a->round_ms) << s->state->forgotten;
	if (s->health.accepted != s->state->accepted)
		s->state->forgotten = 0;
	if (s->health.failures < 2 || s->state->wants.in_hand > 0 ||
	    relmq__now_ms() - s->health.failed_us / 1000 < after_ms)
		return;
	relmq__throttle_forget(&s->q->throttle);
	s->health.failures = s->health.first_failures = 0;
	s->state->forgotten += s->state->forgotten < FORGET_DOUBLINGS;
}

/* Makes way only after a failure at a time when another process could work: at the end of an outage, one process always
 * notices first. Does not make way if the service has asked for a long pause, which is meant for all processes. */
static void decide_to_make_way(step *s)
{
	const relmq__service_health *h = &s->health;
	int64_t now_ms = relmq__now_ms(), after_ms = FAILING_ROUNDS * s->a->round_ms;
	int64_t since_ms = h->since_us / 1000, failed_ms = h->failed_us / 1000;
	if (!s->peers->can_work || s->state->peer_works_ms == 0)
		s->state->peer_works_ms = s->peers->can_work ? now_ms : 0;
	bool goes = fails(h) && s->peers->can_work && failed_ms > s->state->peer_works_ms &&
	    now_ms - since_ms >= after_ms && atomic_load(&s->q->throttle.retry_after_until_ms) < failed_ms + after_ms;
	if (goes)
		NOTE(s, "its handler fails, so it has left the queue to the other consumers");
	if (goes && !s->state->makes_way)
		LOG_WARN("worker", "queue %s: the handler has failed for %lld s, so this process makes way for another",
		    s->q->settings->queue, (long long) (now_ms - since_ms) / 1000);
	s->state->makes_way = goes;
	s->state->wants.failing = h->failures > 1;
	atomic_store(&s->q->agreed.leaves, goes || atomic_load(&s->q->agreed.paused));
}

/* --- a pause by hand, and the rate ----------------------------------------------------------- */

/* Sets `paused` before counting the deliveries. So a worker that has missed the flag still counts, by its delivery. */
static void follow_pause(step *s)
{
	relmq__work_queue *q = s->q;
	const relmq__hand_pause *p = &s->row->pause;
	bool paused = p->since_us != 0, was_paused = atomic_exchange(&q->agreed.paused, paused);
	if (paused && !was_paused)
		LOG_INFO("worker", "queue %s is paused by hand, so this process finishes what runs and leaves it",
		    q->settings->queue);
	else if (was_paused && !paused)
		LOG_INFO("worker", "queue %s is resumed", q->settings->queue);
	if (paused || was_paused || (p->resumed_us != 0 && s->a->round == 0))
		relmq__throttle_resume(&q->throttle, relmq__now_us() - (paused || was_paused ? 0 : p->ended_ms * 1000));
	bool has_stopped = s->state->wants.stopped_for_us == p->since_us ||
	    atomic_load(&q->in_hand) + atomic_load(&q->held_in_flight) == 0;
	s->state->wants.stopped_for_us = has_stopped ? p->since_us : 0;
	bool is_forgotten = p->ended_ms > s->a->settings->consumer.inbox_retention_ms;
	atomic_store(&q->agreed.paused_ms, is_forgotten ? 0 : p->lasted_ms);
	relmq__tally_resumed(relmq__reporter_tally(s->a->sessions->reporter), q->index, p->resumed_us);
}

static void share_rate(step *s)
{
	atomic_store(&s->q->rate.peers, s->peers->count);
	if (relmq__call_rate_is_alone(&s->q->rate))
		NOTE(s,
		    "it cannot write relmq_layout, so it uses only an equal share of the rate, even if others are idle");
}

/* --- a round --------------------------------------------------------------------------------- */

static relmq_code write_row(step *s, relmq_error *err)
{
	relmq__agreement *a = s->a;
	relmq_code code = RELMQ_OK;
	if (a->round < a->write_from)
		return code;
	if (a->round == 0 || s->row->inbox[0] == '\0') {
		code = relmq__queue_row_add(
		    s->db, s->q->without_broker ? NULL : a->settings->rabbitmq.vhost, s->q->dlx, err);
		s->change.inbox = s->q->consumer;
	}
	if (code == RELMQ_OK)
		code = relmq__queue_row_agree(s->db, s->q->settings->queue, &s->change, err);
	if (code != RELMQ_EDB || s->db->class != RELMQ__DB_PERMANENT)
		return unless_lost(s->db, code);
	a->write_from = a->round + DENIED_ROUNDS;
	if (!a->logged)
		LOG_INFO("worker", "the consumer works, but needs the right to write relmq_layout for safe deploys: %s",
		    err->text);
	a->logged = true;
	return RELMQ_OK;
}

/* Also learns the retention of other queues with the same name in the inbox, whose ids this process purges too. */
static relmq_code record_retention(step *s, relmq_error *err)
{
	relmq__retention found;
	if (relmq__now_ms() < s->state->record_at_ms)
		return RELMQ_OK;
	relmq_code code =
	    relmq__retention_record(s->db, s->a->settings, s->q->settings->queue, s->q->consumer, &found, err);
	bool refused = code == RELMQ_EDB && s->db->class == RELMQ__DB_PERMANENT;
	if (code == RELMQ_OK || refused) {
		s->state->record_at_ms = relmq__now_ms() + RECORD_ROUNDS * s->a->round_ms;
		s->state->wants.records_retention = !refused;
		atomic_store(&s->q->agreed.others_retention_ms, found.others_ms);
	}
	return unless_lost(s->db, code);
}

/* The first round makes no binding in RabbitMQ, so that a silent broker does not delay the start. */
static relmq_code follow_bindings(step *s, relmq_error *err)
{
	relmq__foreign_bindings_note(s->q, s->bindings);
	if (s->a->round < s->state->bind_from || (s->a->round == 0 && !s->q->without_broker))
		return RELMQ_OK;
	relmq_code code = relmq__own_bindings_complete(s->db, s->a->settings, s->q, s->bindings, err);
	if (code == RELMQ_OK || unless_lost(s->db, code) != RELMQ_OK)
		return code;
	s->state->bind_from = s->a->round + ((err->flags & RELMQ_F_RETRY) != 0 ? QUIET_ROUNDS : DENIED_ROUNDS);
	LOG_WARN("worker", "queue %s: cannot complete a new binding, so run `relmq setup`: %s", s->q->settings->queue,
	    err->text);
	return RELMQ_OK;
}

/* Applies all rules to one queue. If its row is missing or another virtual host's, only the reports decide. With
 * "consumers": "all" there is no order to keep, and so no common prefetch. */
static relmq_code run_step(step *s, const relmq__queue_rows *rows, relmq_error *err)
{
	static const relmq__queue_row none;
	const relmq__queue_row *row = relmq__queue_rows_find(rows, s->q->settings->queue);
	bool is_own = !rows->unreadable &&
	    (row == NULL || row->vhost[0] == '\0' || s->q->without_broker ||
	        strcmp(row->vhost, s->a->settings->rabbitmq.vhost) == 0);
	s->row = is_own && row != NULL ? row : &none;
	if (!rows->unreadable) /* a pause must not end because the row became unreadable */
		follow_pause(s);
	s->health = relmq__throttle_health(&s->q->throttle);
	if (s->a->round == 0 && check_name(s, err) != RELMQ_OK)
		return err->code;
	note_shared_name(s, rows);
	s->state->wants.note[0] = '\0';
	s->state->wants.in_hand = (int64_t) atomic_load(&s->q->in_hand);
	s->state->steady_rounds++;
	if (s->q->settings->consumers != RELMQ__CONSUMERS_ALL && !s->q->without_broker)
		agree_on_prefetch(s);
	agree_on_held_keys(s);
	share_rate(s);
	if (is_own && !atomic_load(&s->q->agreed.paused))
		keep_outage_clock(s);
	forget_old_failures(s);
	decide_to_make_way(s);
	s->state->accepted = s->health.accepted;
	atomic_store(&s->q->partitioning.refusing, s->row->refusing);
	if (s->row->refusing != 0)
		NOTE(s, "a partition takes no messages, so no new consumer subscribes to the work queue until it does");
	relmq__reporter_wants(s->a->sessions->reporter, s->q->index, &s->state->wants);
	relmq_code code = is_own ? write_row(s, err) : RELMQ_OK;
	if (code == RELMQ_OK && is_own)
		code = follow_bindings(s, err);
	if (code == RELMQ_OK)
		code = share_refusals(s, err);
	return code == RELMQ_OK ? record_retention(s, err) : code;
}

static relmq_code read_peers(relmq__agreement *a, relmq__db *db, relmq_error *err)
{
	const char *process = relmq__reporter_id(a->sessions->reporter);
	bool due = a->round >= a->peers_at;
	for (size_t i = 0; i < a->count && !due; i++)
		due = a->states[i].wants.failing || a->states[i].wants.note[0] != '\0' || a->peers[i].older;
	if (!due)
		return RELMQ_OK;
	a->peers_at = a->round + QUIET_ROUNDS;
	relmq__liveness_end_silent(db, process, a->settings->consumer.lease_ms);
	relmq_code code = relmq__peers_read(db, a->settings, process, a->queues, a->count, a->peers, err);
	for (size_t i = 0; i < a->count && code == RELMQ_OK; i++) {
		atomic_store(&a->queues[i].agreed.beside_older, a->peers[i].older);
		atomic_store(&a->queues[i].agreed.renews_rows, a->peers[i].lacks_lease);
	}
	return unless_lost(db, code);
}

/* Tells the key scheduler of lists that another process has left behind. It does not poll while it knows of none. */
static relmq_code find_lists(relmq__agreement *a, relmq__db *db, relmq_error *err)
{
	MYSQL_RES *rows = NULL;
	relmq__buf sql = { 0 };
	for (size_t i = 0; i < a->count; i++) {
		if (atomic_load(&a->queues[i].agreed.holds_keys) || a->queues[i].without_broker)
			continue;
		relmq__sql_addf(&sql, "%s(SELECT %zu FROM message_deferred WHERE consumer = %s:bytes LIMIT 1)",
		    sql.len > 0 ? " UNION ALL " : "", i, a->queues[i].consumer);
	}
	relmq_code code = sql.len > 0 ? relmq__db_ask(db, &sql, &rows, err) : RELMQ_OK;
	for (MYSQL_ROW row; rows != NULL && (row = mysql_fetch_row(rows)) != NULL;) {
		size_t i = strtoul(row[0], NULL, 10);
		if (i < a->count)
			atomic_store(&a->queues[i].has_lists, true);
	}
	mysql_free_result(rows);
	relmq__buf_free(&sql);
	return unless_lost(db, code);
}

/* Reads relmq_broker. Once that says RabbitMQ, no relay appends to the lists, so a later count of 0 rows can be trusted
 * again. A consumer without a broker goes on with the lists that are left. */
static relmq_code follow_broker(relmq__agreement *a, relmq__db *db, relmq_error *err)
{
	relmq__broker_row row;
	relmq_code code = relmq__broker_row_read(db, &row, err);
	bool appends = row.broker == RELMQ__BROKER_NONE;
	for (relmq__work_queue *q = a->queues; code == RELMQ_OK && q < a->queues + a->count; q++) {
		if (atomic_load(&q->agreed.gets_appends))
			q->lists_version++;
		atomic_store(&q->agreed.gets_appends, appends);
	}
	if (code == RELMQ_OK && row.chosen && !appends && a->settings->broker == RELMQ__BROKER_NONE &&
	    !a->broker_logged) {
		a->broker_logged = true;
		LOG_WARN("worker",
		    "this database's messages go through RabbitMQ, so this consumer gets only those that are left in"
		    " message_deferred: remove \"broker\": \"none\" from its configuration");
	}
	return a->round > 0 ? unless_lost(db, code) : code;
}

static relmq_code run_round(relmq__agreement *a, relmq__db *db, relmq_error *err)
{
	relmq__queue_rows rows = { 0 };
	relmq__bindings bindings = { 0 };
	int64_t began_ms = relmq__now_ms();
	relmq_code code = relmq__queue_rows_read(db, &rows, err);
	if (code == RELMQ_OK)
		code = relmq__bindings_read(db, a->settings, &bindings, err);
	if (code == RELMQ_OK)
		code = follow_broker(a, db, err);
	if (code == RELMQ_OK)
		code = read_peers(a, db, err);
	for (size_t i = 0; i < a->count && code == RELMQ_OK; i++) {
		step s = { a, db, &a->queues[i], &a->states[i], &a->peers[i], .bindings = &bindings };
		code = run_step(&s, &rows, err);
	}
	relmq__queue_rows_free(&rows);
	relmq__bindings_free(&bindings);
	if (code == RELMQ_OK && a->round > 0)
		code = find_lists(a, db, err);
	if (code != RELMQ_OK) {
		a->peers_at = 0;
		return code;
	}
	a->round++;
	a->last_ms = began_ms;
	relmq__session_pool_note_stall(a->sessions, began_ms);
	atomic_store(&a->sessions->answered_ms, relmq__now_ms());
	return code;
}

relmq_code relmq__agreement_join(relmq__agreement *a, relmq__db *db, relmq_error *err)
{
	return a->round == 0 ? run_round(a, db, err) : RELMQ_OK;
}

/* If a round loses its session, the next worker runs one at once, so that idle workers notice an outage too. */
relmq_code relmq__agreement_tick(relmq__agreement *a, relmq__db *db, relmq_error *err)
{
	int64_t due_ms = atomic_load(&a->due_ms);
	if (relmq__now_ms() < due_ms || !atomic_load(&a->sessions->checked) ||
	    !atomic_compare_exchange_strong(&a->due_ms, &due_ms, INT64_MAX))
		return RELMQ_OK;
	relmq_code code = unless_lost(db, run_round(a, db, err));
	atomic_store(&a->due_ms, code == RELMQ_OK ? relmq__now_ms() + a->round_ms : due_ms);
	return code;
}

relmq__agreement *relmq__agreement_new(
    const relmq__settings *s, relmq__work_queue *queues, size_t count, relmq__session_pool *sessions)
{
	relmq__agreement *a = calloc(1, sizeof(*a) + count * (sizeof(queue_state) + sizeof(relmq__peers)));
	if (a == NULL)
		return NULL;
	*a = (relmq__agreement){ .settings = s, .queues = queues, .count = count, .sessions = sessions };
	a->peers = (relmq__peers *) (void *) (a->states + count);
	a->round_ms = RELMQ_FAIL_NUMBER("agreement.round_ms", ROUND_MS);
	a->due_ms = relmq__now_ms() + a->round_ms;
	for (size_t i = 0; i < count; i++) {
		relmq__report_wants *w = &a->states[i].wants;
		relmq__report_copy_text(w->vhost, sizeof(w->vhost), s->rabbitmq.vhost);
		relmq__report_copy_text(w->inbox, sizeof(w->inbox), queues[i].consumer);
		w->prefetch = (int64_t) queues[i].prefetch;
		w->holds_keys = queues[i].settings->on_retry == RELMQ__RETRY_HOLD_KEY;
		w->without_broker = s->broker == RELMQ__BROKER_NONE;
		w->records_retention = true;
		relmq__reporter_wants(sessions->reporter, i, w);
	}
	return a;
}
