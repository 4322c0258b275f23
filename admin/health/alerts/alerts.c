/* admin/health/alerts/alerts.c - the thread that keeps the tickets in rounds, and a thread for each alert in flight.
 * README.md has the steps of a round. */
#include "admin/health/alerts/alerts.h"

#include <pthread.h>
#include <signal.h>
#include <stdlib.h>
#include <string.h>
#include <time.h>

#include "admin/health/alerts/notifier.h"
#include "admin/health/alerts/spool.h"
#include "admin/health/alerts/store.h"
#include "base/backoff.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/host.h"
#include "base/log.h"
#include "base/loops.h"
#include "base/minmax.h"
#include "base/thread.h"
#include "program/reload.h"
#include "records/homes/home.h"

enum {
	DATABASE_MS = 5000, /* a database that is silent for longer must not delay alerts */
	LOCK_WAIT_S = 3,
	TRIES = 3,        /* attempts of a transaction that meets a conflict */
	START_MS = 12000, /* from taking a lease to sending; a lease lasts START_MS + alerts.timeout + END_MS */
	END_MS = 3000,
	STOP_MS = 1000,
	QUIET_MS = 60000,
	PURGE_MS = 60000,
	CLOSINGS_FOR_MS = 300000, /* Alertmanager's manual asks clients to repeat a closing for so long */
	CLOSINGS_EVERY_MS = 20000,
	PLACE_ADDITION = 38
};

typedef struct inspection {
	relmq__findings findings;
	int64_t at_ms, previous_ms; /* when this and the previous inspection ran; monotonic */
	int64_t clock_ms;           /* the snapshot's time, since 1970 */
	bool writable, fresh;
	bool has_older; /* the tables, or an instance that runs, know no ticket's place */
} inspection;

/* One message for one recipient. While SENDING, the sender's thread owns `message`, `accepted` and `why`. */
typedef struct sender {
	relmq__alerts *alerts;
	relmq__recipient to;
	enum { IDLE, SENDING, ANSWERED } state;
	pthread_t thread;
	bool finished; /* protected by alerts->lock */
	relmq__ticket tickets[RELMQ__BURST_MAX];
	relmq__sending message;
	size_t burst_max; /* alerts in one message; halved after a refusal, which one alert's text may cause */
	int64_t start_by_ms;
	bool accepted;
	relmq__error why;
	int64_t missed_at_ms; /* when an address last failed to accept an alert, or this instance started; monotonic */
	int64_t quiet_until_ms; /* no failure is logged before this time; 0: the last alert was accepted */
} sender;

struct relmq__alerts {
	const relmq__settings *settings;
	relmq__notifier notifier;
	pthread_t thread;

	pthread_mutex_t lock; /* protects `handed`, `asked_to_stop` and `has_work` */
	inspection handed;
	bool asked_to_stop, has_work;
	pthread_cond_t wake;

	inspection newest;
	bool stopping;
	relmq__tickets tickets;
	relmq__spool spool;
	relmq__watched span;
	sender senders[RELMQ__RECIPIENTS];
	relmq__mysql_settings mysql;
	relmq__db db;
	char place[RELMQ__PLACE_SIZE]; /* of the last session; before the first one, made of the configuration */
	bool has_older;                /* as of the last inspection that reached the database */
	bool alone;                    /* the last round could not store the tickets in relmq_problem */
	int64_t offset_ms;             /* the database's clock minus the monotonic clock */
	int64_t purge_at_ms;
	int64_t resume_at_ms; /* the end of a pause for which an alert waits; 0: none */
};

typedef struct leases { /* the alerts that one round has leased for sending */
	const relmq__ticket *of[RELMQ__RECIPIENTS][RELMQ__BURST_MAX];
	size_t count[RELMQ__RECIPIENTS];
	int64_t at_ms, resume_at_ms;
} leases;

static void wake_and_unlock(relmq__alerts *a)
{
	a->has_work = true;
	(void) pthread_cond_signal(&a->wake);
	(void) pthread_mutex_unlock(&a->lock);
}

/* --- sending ---------------------------------------------------------------------------------- */

static void *send_alert(void *arg)
{
	sender *s = arg;
	RELMQ_FAIL_POINT("alerts.leased");

	if (relmq__now_ms() > s->start_by_ms)
		(void) relmq__fail(
		    &s->why, RELMQ_EINTERNAL, RELMQ_F_RETRY, "the lease ran out before the alert was sent");
	else
		s->accepted = relmq__notifier_send(&s->alerts->notifier, &s->message, &s->why);
	RELMQ_FAIL_POINT("alerts.told");

	(void) pthread_mutex_lock(&s->alerts->lock);
	s->finished = true;
	wake_and_unlock(s->alerts);
	return NULL;
}

/* Starts the thread that sends the leased alerts. If that fails, the leases expire, and the alerts are tried again. */
static void start_sending(sender *s, const leases *taken)
{
	for (size_t i = 0; i < taken->count[s->to]; i++)
		s->tickets[i] = *taken->of[s->to][i];
	s->message = (relmq__sending){ s->to, s->tickets, .count = taken->count[s->to] };
	s->start_by_ms = taken->at_ms + START_MS;
	s->accepted = s->finished = false;
	s->why = (relmq__error){};

	if (relmq__thread_start(&s->thread, "notifier", send_alert, s) == 0)
		s->state = SENDING;
	else
		LOG_ERROR("alerts", "cannot start a thread for %s; trying again", relmq__recipient_key(s->to));
}

static void end_sending(sender *s)
{
	(void) pthread_join(s->thread, NULL);
	s->state = ANSWERED;

	if (s->message.wait_ms == 0)
		s->burst_max = s->accepted ? RELMQ__BURST_MAX : (s->message.count + 1) / 2;
	bool reached_all = s->accepted && !s->message.missed;
	if (!reached_all)
		s->missed_at_ms = relmq__now_ms();

	if (reached_all && s->quiet_until_ms != 0) {
		LOG_INFO("alerts", "%s accepts alerts again", relmq__recipient_key(s->to));
		s->quiet_until_ms = 0;
	} else if (!reached_all && !s->alerts->stopping && relmq__now_ms() >= s->quiet_until_ms) {
		LOG_WARN("alerts", "%s did not accept the alert for %s: %s; trying again after %s",
		    relmq__recipient_key(s->to), s->tickets[0].name, s->why.text,
		    s->message.wait_ms > 0 ? "the pause that it asks for" : "alerts.retry_delay");
		s->quiet_until_ms = relmq__now_ms() + QUIET_MS;
	}
}

/* --- one round -------------------------------------------------------------------------------- */

/* When an accepted alert is sent again; 0: never. A closing is repeated for CLOSINGS_FOR_MS, counted anew after an
 * address has failed or this instance has started. The jitter keeps a round-robin load balancer from giving each repeat
 * to the same Alertmanager. */
static int64_t repeat_at(const sender *s, const relmq__ticket *t, int64_t now, int64_t retry_at)
{
	const relmq__alerts *a = s->alerts;
	int64_t for_ms = RELMQ_FAIL_NUMBER("alerts.closings_for_ms", CLOSINGS_FOR_MS);

	if (!relmq__notifier_repeats(&a->notifier, s->to))
		return 0;
	if (t->closed == 0)
		return retry_at;
	if (now - t->closed >= for_ms && relmq__now_ms() - s->missed_at_ms >= for_ms)
		return 0;
	return now + relmq__jitter_ms(relmq__min(a->settings->alerts.retry_delay_ms, CLOSINGS_EVERY_MS));
}

/* Records whether a ticket's alert was delivered. An opening needs to reach only one member of an Alertmanager cluster.
 * A closing must reach all members, because one that misses it goes on reporting the problem. */
static void note_told(
    const sender *s, const relmq__ticket *sent, const relmq__tickets *all, int64_t now, int64_t retry_at)
{
	relmq__ticket *t = relmq__tickets_by_id(all, sent->id);
	if (t == NULL)
		return;

	relmq__told told = relmq__ticket_next_told(sent, s->to);
	bool delivered =
	    s->accepted && !(s->message.missed && told == RELMQ__TOLD_CLOSED && relmq__ticket_may_linger(all, t, now));
	if (t->after[s->to] == sent->after[s->to]) /* else another instance has the lease by now */
		t->after[s->to] =
		    delivered || t->told[s->to] == RELMQ__TOLD_CLOSED ? repeat_at(s, t, now, retry_at) : retry_at;

	if (delivered)
		relmq__tickets_told(all, t, s->to, told);
	t->changed = true;
}

static void extend_pause(const sender *s, relmq__pause *pause, int64_t now, int64_t wait_ms)
{
	int64_t gap_ms = s->to == RELMQ__TO_URL ? s->alerts->notifier.service->gap_ms : 0;
	int64_t until = now + relmq__max(wait_ms, gap_ms);
	if (until > now && until > pause->until)
		*pause = (relmq__pause){ now, until };
}

/* Applies a recipient's answer to its tickets. If the service asks for a pause, that pause holds back all alerts, so
 * the refused ones get no retry delay of their own and keep their turn. */
static void note_answer(const sender *s, relmq__tickets *all, int64_t now, int64_t retry_at)
{
	for (size_t i = 0; i < s->message.count; i++)
		note_told(s, &s->tickets[i], all, now, s->message.wait_ms > 0 ? 0 : retry_at);
	extend_pause(s, &all->pause, now, s->message.wait_ms);
}

/* Leases the alerts of the recipient's next message. */
static void lease_message(const sender *s, relmq__tickets *all, int64_t lease_ms, leases *taken)
{
	enum { WORDS_BYTES = 32 }; /* allowance for the fixed words around a ticket's texts */
	const relmq__alerts *a = s->alerts;
	const relmq__recipient to = s->to;
	int64_t now = taken->at_ms + a->offset_ms;
	size_t most_bytes = to == RELMQ__TO_URL ? a->notifier.service->burst_bytes : 0;

	for (size_t bytes = 0; taken->count[to] < s->burst_max;) {
		relmq__ticket *t = relmq__tickets_next_alert(
		    all, &a->newest.findings, to, relmq__notifier_repeats(&a->notifier, to), now);
		if (t == NULL)
			break;

		bytes += strlen(t->name) + strlen(t->subject) + strlen(t->sentence) + strlen(t->command) + WORDS_BYTES;
		if (taken->count[to] > 0 && bytes > most_bytes)
			break;
		if (to == RELMQ__TO_URL && now < all->pause.until) {
			taken->resume_at_ms = all->pause.until - a->offset_ms;
			break;
		}

		t->after[to] = now + lease_ms;
		t->changed = true;
		taken->of[to][taken->count[to]++] = t;
	}

	if (taken->count[to] > 0)
		extend_pause(s, &all->pause, now, 0);
}

/* An older instance would close the ticket's alert under a key without the place, which would leave it open. */
static const char *place_for_new_tickets(const relmq__alerts *a)
{
	bool has_keys = relmq__recipient_is_set(&a->settings->alerts, RELMQ__TO_URL) && a->notifier.service->has_keys;
	bool is_named = a->settings->alerts.installation[0] != '\0';
	return has_keys && !is_named && !a->has_older ? a->place : NULL;
}

/* Applies the newest findings and the recipients' answers to the tickets, and leases the next alerts. Changes nothing
 * but `all`, so that a failed transaction can be repeated. */
static leases advance(const relmq__alerts *a, relmq__tickets *all)
{
	relmq__alerts_settings in_force = a->settings->alerts;
	relmq__reload_thresholds(&in_force);
	const relmq__alerts_settings *s = &in_force;
	const inspection *in = &a->newest;
	leases taken = { .at_ms = relmq__now_ms() };
	int64_t now = taken.at_ms + a->offset_ms;
	relmq__observation v = { &in->findings, in->at_ms + a->offset_ms, in->previous_ms + a->offset_ms,
		place_for_new_tickets(a) };
	int64_t lease_ms = START_MS + s->timeout_ms + END_MS;

	relmq__tickets_rewind(all, now, now + (relmq__max(lease_ms, s->retry_delay_ms)));
	if (in->fresh)
		relmq__tickets_update(all, &v, s);

	for (relmq__recipient to = 0; to < RELMQ__RECIPIENTS; to++) {
		if (a->senders[to].state == ANSWERED)
			note_answer(&a->senders[to], all, now, a->stopping ? 0 : now + s->retry_delay_ms);
		if (a->senders[to].state != SENDING && !a->stopping && relmq__recipient_is_set(s, to))
			lease_message(&a->senders[to], all, lease_ms, &taken);
	}
	return taken;
}

/* Extends the time that this instance has watched. An inspection can take as long as the servers' time-outs; a longer
 * gap starts a new span, and so does a clock that went back. */
static void extend_span(relmq__alerts *a)
{
	const relmq__settings *s = a->settings;
	int64_t at = (a->stopping ? relmq__now_ms() : a->newest.at_ms) + a->offset_ms;
	if ((at > a->span.overdue || at < a->span.last - RELMQ__CLOCK_SLACK_MS) && relmq__uuid7(a->span.id) == 0)
		a->span.started = at;

	a->span.last = a->span.overdue = at;
	if (!a->stopping)
		a->span.overdue += 2 * s->alerts.interval_ms + s->mysql.connect_timeout_ms + s->mysql.read_timeout_ms +
		    s->rabbitmq.connect_timeout_ms;
}

static relmq_code read_table(relmq__alerts *a, relmq__tickets *table, relmq__error *err)
{
	int64_t from = 0;

	relmq_code rc = relmq__tickets_lock(&a->db, err);
	if (rc == RELMQ_OK)
		rc = relmq__tickets_clock(&a->db, &from, err);
	if (rc != RELMQ_OK)
		return rc;

	a->offset_ms = from - relmq__now_ms();
	if (relmq__now_ms() >= a->purge_at_ms) {
		a->purge_at_ms = relmq__now_ms() + PURGE_MS;
		rc = relmq__tickets_purge(&a->db, from - a->settings->alerts.retention_ms, err);
	}

	for (size_t i = 0; i < a->tickets.count; i++)
		if (a->tickets.items[i].changed)
			from = relmq__min(from, a->tickets.items[i].first_yes);

	if (rc == RELMQ_OK)
		rc = relmq__tickets_load(&a->db, from, table, err);
	return rc != RELMQ_OK || relmq__tickets_merge(table, &a->tickets) ? rc : relmq__fail_nomem(err);
}

static relmq_code transact(relmq__alerts *a, leases *taken, relmq__error *err)
{
	relmq__tickets table = { 0 };

	relmq_code rc = read_table(a, &table, err);
	if (rc == RELMQ_OK)
		rc = relmq__pause_load(&a->db, &table.pause, err);

	const int64_t stored_until = table.pause.until;
	if (a->alone && a->tickets.pause.until > stored_until)
		table.pause = a->tickets.pause;

	if (rc == RELMQ_OK) {
		*taken = advance(a, &table);
		rc = relmq__tickets_save(&a->db, &table, err);
	}
	if (rc == RELMQ_OK && table.pause.until != stored_until)
		rc = relmq__pause_save(&a->db, table.pause, err);
	if (rc == RELMQ_OK)
		rc = relmq__watched_save(&a->db, &a->span, err);

	if (rc == RELMQ_OK) {
		RELMQ_FAIL_POINT("alerts.written");
		rc = relmq__db_finish(&a->db, rc, err);
	}

	if (rc != RELMQ_OK) {
		relmq__tickets_free(&table);
		relmq__db_close(&a->db); /* rolls back */
		return rc;
	}

	relmq__tickets_free(&a->tickets);
	a->tickets = table;
	return RELMQ_OK;
}

static relmq_code open_session(relmq__alerts *a, relmq__error *err)
{
	relmq_code rc = relmq__db_open_any(&a->db, &a->mysql, LOCK_WAIT_S, true, err);
	return rc == RELMQ_OK ? relmq__tickets_place(&a->db, a->place, sizeof(a->place), err) : rc;
}

static bool advance_in_table(relmq__alerts *a, leases *taken, relmq__error *err)
{
	if (!a->newest.writable) {
		relmq__db_close(&a->db);
		(void) relmq__fail(
		    err, RELMQ_EDB, RELMQ_F_RETRY, "the database is down, read-only, or refuses the login");
		return false;
	}

	relmq__db_close_if_dropped(&a->db);
	for (int i = 0; i < TRIES; i++) {
		relmq_code rc = RELMQ_OK;
		if (a->db.mysql == NULL)
			rc = open_session(a, err);
		if (rc != RELMQ_OK)
			break;

		if (transact(a, taken, err) == RELMQ_OK)
			return true;
		if (a->db.class != RELMQ__DB_RETRY_TX || relmq__db_met_lock(err))
			break;
	}

	a->newest.writable = false; /* the database is not tried again before the next inspection */
	return false;
}

static void run_round(relmq__alerts *a)
{
	relmq__error err = {};
	leases taken = { 0 };

	if (a->offset_ms == 0)
		a->offset_ms = a->newest.clock_ms - a->newest.at_ms;
	if (a->newest.writable)
		a->has_older = a->newest.has_older;
	extend_span(a);

	relmq__spool_adopt(&a->spool, &a->tickets);
	bool stored = advance_in_table(a, &taken, &err);
	if (!stored)
		taken = advance(a, &a->tickets);
	const relmq__tickets none = { 0 };
	relmq__spool_save(&a->spool, stored ? &none : &a->tickets);

	if (!stored && !a->alone)
		LOG_WARN("alerts", "keeping tickets in memory and sending alerts without a lease: %s", err.text);
	if (stored && a->alone)
		LOG_INFO("alerts", "tickets are in the database again");

	a->alone = !stored;
	a->resume_at_ms = taken.resume_at_ms;
	a->newest.fresh = false;

	for (relmq__recipient to = 0; to < RELMQ__RECIPIENTS; to++) {
		if (a->senders[to].state == ANSWERED)
			a->senders[to].state = IDLE;
		if (taken.count[to] > 0)
			start_sending(&a->senders[to], &taken);
	}

	relmq__tickets_settle(&a->tickets, stored);
}

/* --- the thread ------------------------------------------------------------------------------- */

static void wait_for_work(relmq__alerts *a)
{
	bool finished[RELMQ__RECIPIENTS];

	(void) pthread_mutex_lock(&a->lock);
	const struct timespec resume = { a->resume_at_ms / 1000, a->resume_at_ms % 1000 * 1'000'000 };
	for (int timed_out = 0; !a->has_work && timed_out == 0;)
		timed_out = a->resume_at_ms != 0 ? pthread_cond_timedwait(&a->wake, &a->lock, &resume)
		                                 : pthread_cond_wait(&a->wake, &a->lock);

	a->has_work = false;
	a->stopping = a->asked_to_stop;
	if (a->handed.fresh) {
		a->handed.previous_ms = a->newest.at_ms != 0 ? a->newest.at_ms : a->handed.at_ms;
		relmq__findings_free(&a->newest.findings);
		a->newest = a->handed;
		a->handed = (inspection){ 0 };
	}

	for (relmq__recipient to = 0; to < RELMQ__RECIPIENTS; to++)
		finished[to] = a->senders[to].finished;
	(void) pthread_mutex_unlock(&a->lock);

	for (relmq__recipient to = 0; to < RELMQ__RECIPIENTS; to++)
		if (a->senders[to].state == SENDING && (finished[to] || a->stopping))
			end_sending(&a->senders[to]);
}

static void *keep_tickets(void *arg)
{
	relmq__alerts *a = arg;
	relmq__thread_block_signals(NULL); /* the senders inherit the mask */
	relmq__loop_begin("alerts");

	while (!a->stopping) {
		relmq__loop_turn();
		relmq__loop_unwatched(true);
		wait_for_work(a);
		relmq__loop_unwatched(false);
		if (a->newest.at_ms != 0)
			run_round(a);
	}

	relmq__db_close(&a->db);
	relmq__loop_end();
	mysql_thread_end();
	return NULL;
}

/* How old the snapshot's findings are. An inspection without a database may have waited for a time-out; its findings
 * date from its start, which the snapshot has by this machine's clock. */
static int64_t age_ms(const relmq__snapshot *snapshot)
{
	int64_t age = relmq__calendar_ms() - snapshot->clock_us / 1000;
	const relmq__mysql_settings *m = &snapshot->settings->mysql;
	return snapshot->database.known || age < 0 ? 0 : relmq__min(age, m->connect_timeout_ms + m->read_timeout_ms);
}

static bool has_older(const relmq__snapshot *s)
{
	for (size_t i = 0; i < s->processes.count; i++)
		if (strcmp(s->processes.items[i].role, "serve") == 0 &&
		    s->processes.items[i].additions < PLACE_ADDITION)
			return true;
	return s->differences.additions > 0 && s->differences.additions < PLACE_ADDITION;
}

/* A newer inspection replaces one that the thread has not taken yet. */
void relmq__alerts_note(relmq__alerts *alerts, const relmq__snapshot *snapshot)
{
	inspection in = {
		.at_ms = relmq__now_ms() - age_ms(snapshot), .clock_ms = snapshot->clock_us / 1000, .fresh = true
	};
	in.writable = snapshot->database.known && !snapshot->read_only;
	in.has_older = has_older(snapshot);
	if (!relmq__findings_make_for_alerts(snapshot, &in.findings))
		return;

	(void) pthread_mutex_lock(&alerts->lock);
	relmq__findings_free(&alerts->handed.findings);
	alerts->handed = in;
	wake_and_unlock(alerts);
}

static void destroy(relmq__alerts *a)
{
	relmq__findings_free(&a->handed.findings);
	relmq__findings_free(&a->newest.findings);
	relmq__tickets_free(&a->tickets);
	relmq__spool_close(&a->spool);
	relmq__notifier_free(&a->notifier);
	(void) pthread_cond_destroy(&a->wake);
	(void) pthread_mutex_destroy(&a->lock);
	free(a);
}

/* For an instance that starts while the database is down. The address alone would not do: it is often the same in
 * staging, as "localhost" is. */
static void guess_place(relmq__alerts *a)
{
	char host[256];
	relmq__host_name(host, sizeof(host));
	(void) snprintf(
	    a->place, sizeof(a->place), "%.64s, seen from %.64s.%.8s", a->mysql.database, host, a->spool.servers);
}

relmq_code relmq__alerts_start(const relmq__settings *s, relmq__alerts **out, relmq__error *err)
{
	relmq__alerts *a = calloc(1, sizeof(*a));
	*out = NULL;
	if (a == NULL)
		return relmq__fail_nomem(err);

	a->settings = s;
	a->mysql = s->mysql;
	a->mysql.read_timeout_ms = relmq__min(s->mysql.read_timeout_ms, DATABASE_MS);
	a->mysql.write_timeout_ms = relmq__min(s->mysql.write_timeout_ms, DATABASE_MS);
	for (relmq__recipient to = 0; to < RELMQ__RECIPIENTS; to++) {
		a->senders[to].alerts = a;
		a->senders[to].to = to;
		a->senders[to].missed_at_ms = relmq__now_ms();
		a->senders[to].burst_max = RELMQ__BURST_MAX;
	}

	(void) pthread_mutex_init(&a->lock, NULL);
	relmq__cond_init(&a->wake);

	relmq_code rc =
	    relmq__spool_init(&a->spool, s) ? relmq__notifier_init(&a->notifier, s, err) : relmq__fail_nomem(err);
	guess_place(a);
	if (rc == RELMQ_OK && relmq__thread_start(&a->thread, "alerts", keep_tickets, a) != 0)
		rc = relmq__fail_nomem(err);

	if (rc == RELMQ_OK)
		*out = a;
	else
		destroy(a);
	return rc;
}

void relmq__alerts_stop(relmq__alerts *alerts)
{
	if (alerts == NULL)
		return;

	atomic_store(&alerts->notifier.stop_at_ms, relmq__now_ms() + STOP_MS);
	(void) pthread_mutex_lock(&alerts->lock);
	alerts->asked_to_stop = true;
	wake_and_unlock(alerts);

	(void) pthread_join(alerts->thread, NULL);
	destroy(alerts);
}
