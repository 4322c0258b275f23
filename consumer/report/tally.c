/* consumer/report/tally.c - counts each outcome, for its queue and for the whole consumer, and keeps the last events of
 * each queue. */
#include "consumer/report/tally.h"

#include <pthread.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/histogram.h"
#include "base/log.h"
#include "base/minmax.h"
#include "consumer/report/bottleneck.h"

typedef struct queue_tally {
#define X(name) _Atomic uint64_t name;
	RELMQ__REPORT_COUNTERS(X)
#undef X
	relmq__histogram latency;
	atomic_bool subscribed;
	_Atomic int64_t resumed_us;
	relmq__report_failure failure, uncertain,
	    database_fault; /* these and all later members are under queues_lock */
	relmq__report_incident ended, repeats[RELMQ__REPORT_REPEATS];
	relmq__report_incident id_from_unused, once_per_unused;
	relmq__report_success successes[RELMQ__REPORT_SUCCESSES]; /* a ring; its texts may be any bytes */
	size_t next_success;
	relmq__pauses pauses;
	relmq__single_runs single_runs;
	relmq__pressure waiting; /* messages wait because no more calls are allowed */
	relmq__pressure too_few_keys, for_rate;
	bool rate_refused; /* the rate's last answer was to wait */
	relmq__report_incident overtaken;
	size_t concurrency, allowed, prefetch;
} queue_tally;

typedef struct oldest { /* the oldest delivery of one worker and queue */
	uint64_t turn;  /* the worker's last turn with a delivery of this queue */
	int64_t since_ms;
	uint64_t tag;
	unsigned attempt;
	char id[RELMQ__REPORT_NAME_SIZE];
} oldest;

typedef struct worker_tally {
	pthread_mutex_t lock;
	uint64_t turn;
	oldest *by_queue;
	relmq__pressure behind;
	bool ordinary; /* the worker is no caller, and so counts towards consumer.workers */
} worker_tally;

struct relmq__tally {
	relmq__totals *stats;
	relmq__last_effect last_effect;
	pthread_mutex_t queues_lock;
	queue_tally *queues;
	size_t queue_count, worker_count;
	int64_t burst_ms;
	worker_tally workers[];
};

relmq__tally *relmq__tally_new(relmq__totals *stats, size_t queues, size_t workers, int64_t burst_ms)
{
	relmq__tally *t = calloc(1, sizeof(*t) + workers * sizeof(t->workers[0]));
	if (t == NULL)
		return NULL;

	(void) pthread_mutex_init(&t->queues_lock, NULL);
	(void) pthread_mutex_init(&t->last_effect.lock, NULL);
	t->stats = stats;
	t->queue_count = queues;
	t->burst_ms = burst_ms;

	t->queues = calloc(queues, sizeof(*t->queues));
	bool ok = t->queues != NULL;

	while (ok && t->worker_count < workers) {
		worker_tally *w = &t->workers[t->worker_count++];
		(void) pthread_mutex_init(&w->lock, NULL);
		w->turn = 1; /* differs from the 0 of a queue that never had a delivery */
		w->by_queue = calloc(queues, sizeof(*w->by_queue));
		ok = w->by_queue != NULL;
	}

	if (ok)
		return t;
	relmq__tally_free(t);
	return NULL;
}

void relmq__tally_free(relmq__tally *t)
{
	if (t == NULL)
		return;

	for (size_t i = 0; i < t->worker_count; i++) {
		(void) pthread_mutex_destroy(&t->workers[i].lock);
		free(t->workers[i].by_queue);
	}

	(void) pthread_mutex_destroy(&t->queues_lock);
	(void) pthread_mutex_destroy(&t->last_effect.lock);
	free(t->queues);
	free(t);
}

/* --- outcomes -------------------------------------------------------------------------------- */

static void note_incident(relmq__tally *t, relmq__report_incident *last, const relmq_delivery *d)
{
	(void) pthread_mutex_lock(&t->queues_lock);
	last->at_ms = relmq__now_ms();
	relmq__report_copy_text(last->msg_id, sizeof(last->msg_id), relmq_delivery_id(d));
	(void) pthread_mutex_unlock(&t->queues_lock);
}

void relmq__tally_ended(relmq__tally *t, const relmq_delivery *d, bool may_repeat)
{
	relmq__report_incident now = { .at_ms = relmq__now_ms() };
	if (t == NULL)
		return;

	relmq__report_copy_text(now.msg_id, sizeof(now.msg_id), relmq_delivery_id(d));
	(void) pthread_mutex_lock(&t->queues_lock);
	t->queues[d->queue_index].ended = now;
	if (may_repeat)
		relmq__report_add_repeat(t->queues[d->queue_index].repeats, &now);
	(void) pthread_mutex_unlock(&t->queues_lock);
}

void relmq__tally_id_from_unused(relmq__tally *t, const relmq_delivery *d)
{
	note_incident(t, &t->queues[d->queue_index].id_from_unused, d);
}

void relmq__tally_once_per_unused(relmq__tally *t, const relmq_delivery *d)
{
	note_incident(t, &t->queues[d->queue_index].once_per_unused, d);
}

/* Counts the latency of first attempts. The report's histogram leaves out intended waits: of a replay, a SCHEDULED row
 * and a paused queue. relmq_consumer_stats.latency promises the time since the INSERT, and the attempt as a handler
 * sees it. */
static void count_latency(relmq__tally *t, queue_tally *q, const relmq_delivery *d)
{
	int64_t ahead_us = atomic_load(&t->stats->clock_ahead_us);
	int64_t created_us = relmq__msg_header_int(d->msg, "x-relmq-created-us", 0);
	if (created_us <= 0 || d->attempt > 1 || ahead_us == 0)
		return;

	int64_t now_us = relmq__now_us() + ahead_us, due_us = relmq__msg_header_int(d->msg, "x-relmq-due-us", 0);
	int64_t resumed_us = relmq__min(atomic_load(&q->resumed_us), now_us);
	due_us = relmq__max(resumed_us, due_us);

	if (relmq__msg_header_int(d->msg, "x-relmq-replayed", 0) == 0) {
		int64_t late_us = now_us - relmq__max(due_us, created_us);
		relmq__histogram_add(&q->latency, late_us, 1);
		relmq__histogram_add(&t->stats->due_latency, late_us, 1);
	}
	if (relmq_delivery_attempt(d) <= 1)
		relmq__histogram_add(&t->stats->latency, now_us - created_us, 1);
}

static void note_reason(relmq__tally *t, relmq__report_failure *last, const relmq_delivery *d, const char *reason)
{
	(void) pthread_mutex_lock(&t->queues_lock);
	last->at_ms = relmq__now_ms();
	relmq__report_copy_text(last->msg_id, sizeof(last->msg_id), relmq_delivery_id(d));
	relmq__report_copy_text(last->reason, sizeof(last->reason), reason);
	(void) pthread_mutex_unlock(&t->queues_lock);
}

static void copy_name(char to[RELMQ__REPORT_NAME_SIZE], const char *name)
{
	size_t len = strnlen(name, RELMQ__REPORT_NAME_SIZE - 1);
	memcpy(to, name, len);
	to[len] = '\0';
}

/* Runs for each message, so it only copies. read_successes() checks the texts of the few that are reported. */
static void note_success(relmq__tally *t, queue_tally *q, const relmq_delivery *d)
{
	(void) pthread_mutex_lock(&t->queues_lock);
	relmq__report_success *s = &q->successes[q->next_success];
	q->next_success = (q->next_success + 1) % RELMQ__REPORT_SUCCESSES;

	s->at_ms = relmq__now_ms();
	copy_name(s->msg_id, relmq_delivery_id(d));
	copy_name(s->key, relmq_delivery_key(d));
	copy_name(s->type, relmq_delivery_type(d));
	(void) pthread_mutex_unlock(&t->queues_lock);
}

static void count_failure(relmq__tally *t, queue_tally *q, const relmq_delivery *d)
{
	note_reason(t, &q->failure, d, d->reason);

	if (d->verdict == RELMQ_RETRY) {
		q->retried++;
		t->stats->retried++;
		t->stats->retried_by_tier[d->worker.tier]++;
	} else if (d->state != RELMQ__DELIVERY_ANSWERED) {
		q->parked++;
		t->stats->parked++;
		t->stats->ids_reused += d->conflict.kind == RELMQ__CONFLICT_OF_ID;
	}
}

void relmq__tally_count(relmq__tally *t, const relmq_delivery *d)
{
	queue_tally *q = &t->queues[d->queue_index];

	if (d->broker.overtaken && d->state != RELMQ__DELIVERY_DUPLICATE && d->state != RELMQ__DELIVERY_DROPPED)
		note_incident(t, &q->overtaken, d);
	if (d->handler.caveat != NULL &&
	    (d->state == RELMQ__DELIVERY_COMMITTED || d->state == RELMQ__DELIVERY_DUPLICATE))
		note_reason(t, &q->uncertain, d, d->handler.caveat);

	if (d->state == RELMQ__DELIVERY_COMMITTED) {
		q->done++;
		q->keyless += d->key.unordered;
		t->stats->effects++;
		count_latency(t, q, d);
		note_success(t, q, d);
		relmq__last_effect_note(&t->last_effect, d);
	} else if (d->state == RELMQ__DELIVERY_DUPLICATE) {
		q->duplicates++;
		t->stats->duplicates++;
		if (d->once.found.state == RELMQ__STEP_DONE) {
			q->once_per_drops++;
			q->once_per_other_payloads += relmq__delivery_has_other_payload(d);
		}
	} else if (d->verdict == RELMQ_RETRY || d->verdict == RELMQ_REJECT) {
		count_failure(t, q, d);
	}

	if (d->state == RELMQ__DELIVERY_DEFERRED && d->row.key_batch == NULL)
		t->stats->deferred++;
}

uint64_t relmq__tally_done(relmq__tally *t, size_t queue)
{
	return atomic_load(&t->queues[queue].done) + atomic_load(&t->queues[queue].once_per_drops);
}

/* --- workers and calls ----------------------------------------------------------------------- */

static void note_oldest(oldest *o, const relmq_delivery *d, uint64_t turn)
{
	const char *id = relmq_delivery_id(d);
	bool same =
	    o->turn == turn - 1 && o->tag == d->broker.tag && o->attempt == d->attempt && strcmp(o->id, id) == 0;

	o->turn = turn;
	if (same)
		return;

	size_t n = strnlen(id, sizeof(o->id) - 1);
	memcpy(o->id, id, n);
	o->id[n] = '\0';
	o->tag = d->broker.tag;
	o->attempt = d->attempt;
	o->since_ms = relmq__now_ms();
}

void relmq__tally_oldest(relmq__tally *t, unsigned worker, const relmq_delivery *first)
{
	worker_tally *w = &t->workers[worker];
	size_t found = 0;

	(void) pthread_mutex_lock(&w->lock);
	w->turn++;

	for (const relmq_delivery *d = first; d != NULL && found < t->queue_count; d = TAILQ_NEXT(d, link)) {
		oldest *o = &w->by_queue[d->queue_index];
		if (o->turn == w->turn)
			continue;
		note_oldest(o, d, w->turn);
		found++;
	}

	(void) pthread_mutex_unlock(&w->lock);
}

void relmq__tally_behind(relmq__tally *t, unsigned worker, bool behind)
{
	worker_tally *w = &t->workers[worker];
	(void) pthread_mutex_lock(&w->lock);
	w->ordinary = true;
	relmq__pressure_set(&w->behind, behind, relmq__now_ms());
	(void) pthread_mutex_unlock(&w->lock);
}

void relmq__tally_single_run(relmq__tally *t, size_t queue, int64_t run_us, int64_t handler_us)
{
	(void) pthread_mutex_lock(&t->queues_lock);
	relmq__single_runs_add(&t->queues[queue].single_runs, run_us, handler_us);
	(void) pthread_mutex_unlock(&t->queues_lock);
}

void relmq__tally_calls(relmq__tally *t, size_t queue, size_t concurrency, size_t allowed, bool waiting)
{
	queue_tally *q = &t->queues[queue];
	(void) pthread_mutex_lock(&t->queues_lock);
	q->concurrency = concurrency;
	q->allowed = allowed;
	relmq__pressure_set(&q->waiting, waiting, relmq__now_ms());
	(void) pthread_mutex_unlock(&t->queues_lock);
}

void relmq__tally_prefetch(relmq__tally *t, size_t queue, size_t prefetch, bool too_few_keys)
{
	queue_tally *q = &t->queues[queue];
	(void) pthread_mutex_lock(&t->queues_lock);
	q->prefetch = prefetch;
	relmq__pressure_set(&q->too_few_keys, too_few_keys, relmq__now_ms());
	(void) pthread_mutex_unlock(&t->queues_lock);
}

void relmq__tally_rate(relmq__tally *t, unsigned worker, size_t queue, int64_t wait_ms, bool has_backlog)
{
	queue_tally *q = &t->queues[queue];
	worker_tally *w = &t->workers[worker];

	(void) pthread_mutex_lock(&w->lock);
	w->by_queue[queue].since_ms += wait_ms;
	(void) pthread_mutex_unlock(&w->lock);

	(void) pthread_mutex_lock(&t->queues_lock);
	relmq__pressure_set(&q->for_rate, wait_ms > 0 || (q->rate_refused && has_backlog), relmq__now_ms());
	q->rate_refused = wait_ms > 0;
	(void) pthread_mutex_unlock(&t->queues_lock);
}

void relmq__tally_resumed(relmq__tally *t, size_t queue, int64_t at_us)
{
	atomic_store(&t->queues[queue].resumed_us, at_us);
}

static void note_pause(
    relmq__tally *t, size_t queue, int64_t until_ms, int64_t probed_ms, bool refused, const char *reason)
{
	queue_tally *q = &t->queues[queue];
	(void) pthread_mutex_lock(&t->queues_lock);
	relmq__pauses_add(&q->pauses, until_ms, atomic_load(&q->done), relmq__now_ms());
	q->pauses.probed_ms = probed_ms;
	q->pauses.refused = refused;
	relmq__report_copy_text(q->pauses.reason, sizeof(q->pauses.reason), reason);
	(void) pthread_mutex_unlock(&t->queues_lock);
}

void relmq__tally_pause(relmq__tally *t, size_t queue, int64_t until_ms, const char *reason)
{
	note_pause(t, queue, until_ms, 0, false, reason);
}

void relmq__tally_failure(relmq__tally *t, size_t queue, int64_t probed_ms, bool refused, const char *reason)
{
	note_pause(t, queue, 0, probed_ms, refused, reason);
}

void relmq__tally_database_fault(relmq__tally *t, const relmq_delivery *d)
{
	note_reason(t, &t->queues[d->queue_index].database_fault, d, d->reason);
}

void relmq__tally_failure_over(relmq__tally *t, size_t queue)
{
	(void) pthread_mutex_lock(&t->queues_lock);
	t->queues[queue].pauses.probed_ms = 0;
	(void) pthread_mutex_unlock(&t->queues_lock);
}

void relmq__tally_nothing_waits(relmq__tally *t, size_t queue)
{
	relmq__pauses *p = &t->queues[queue].pauses;
	(void) pthread_mutex_lock(&t->queues_lock);
	p->probed_ms = relmq__min(p->probed_ms, relmq__now_ms());
	(void) pthread_mutex_unlock(&t->queues_lock);
}

bool relmq__tally_subscribed(relmq__tally *t, size_t queue, bool subscribed)
{
	return atomic_exchange(&t->queues[queue].subscribed, subscribed) != subscribed;
}

/* --- reading --------------------------------------------------------------------------------- */

/* Sets the oldest delivery, and names the workers as the bottleneck if most are behind: one busy key keeps only one
 * behind, and more workers would not help it. True: a worker or a caller has a delivery of the queue.
 * Sets *lags if any worker with such a delivery is behind, because batches help one busy key too. */
static bool read_workers(relmq__tally *t, size_t queue, relmq__report *out, bool *lags)
{
	int64_t workers = 0, behind = 0, least_ms = INT64_MAX;
	bool has_deliveries = false, any = false;
	out->longest_ms = 0;
	out->longest_id[0] = '\0';

	for (worker_tally *w = t->workers; w < t->workers + t->worker_count; w++) {
		const oldest *o = &w->by_queue[queue];

		(void) pthread_mutex_lock(&w->lock);
		int64_t now_ms = relmq__now_ms(), behind_ms = relmq__pressure_ms(&w->behind, now_ms);
		workers += w->ordinary;
		has_deliveries = has_deliveries || (w->ordinary && o->turn == w->turn);
		*lags = *lags || (o->turn == w->turn && behind_ms >= t->burst_ms);
		any = any || o->turn == w->turn;

		if (o->turn == w->turn && now_ms - o->since_ms > out->longest_ms) {
			out->longest_ms = now_ms - o->since_ms;
			relmq__report_copy_text(out->longest_id, sizeof(out->longest_id), o->id);
		}

		(void) pthread_mutex_unlock(&w->lock);
		if (behind_ms >= t->burst_ms) {
			behind++;
			least_ms = relmq__min(least_ms, behind_ms);
		}
	}

	out->bottleneck = (relmq__report_bottleneck){ RELMQ__CAUSE_NONE };
	if (has_deliveries && behind * 2 > workers)
		out->bottleneck = (relmq__report_bottleneck){ RELMQ__CAUSE_WORKERS, least_ms, workers, workers, "" };
	return any;
}

/* A pause, the rate, the limit of calls and the prefetch each replace the workers as the bottleneck in `b`. */
static void read_pause_and_calls(const relmq__tally *t, queue_tally *q, relmq__report_bottleneck *b)
{
	int64_t now_ms = relmq__now_ms(), calls_ms = relmq__pressure_ms(&q->waiting, now_ms);
	int64_t keys_ms = relmq__pressure_ms(&q->too_few_keys, now_ms), prefetch = (int64_t) q->prefetch;
	int64_t rate_ms = relmq__pressure_ms(&q->for_rate, now_ms);

	if (relmq__pauses_last(&q->pauses, atomic_load(&q->done), now_ms)) {
		relmq__cause cause = q->pauses.refused ? RELMQ__CAUSE_REFUSAL : RELMQ__CAUSE_PAUSE;
		*b = (relmq__report_bottleneck){ .cause = cause, .for_ms = now_ms - q->pauses.since_ms };
		memcpy(b->reason, q->pauses.reason, sizeof(b->reason));
	} else if (rate_ms >= t->burst_ms) {
		*b = (relmq__report_bottleneck){ .cause = RELMQ__CAUSE_RATE, .for_ms = rate_ms };
	} else if (q->concurrency > 0 && calls_ms >= t->burst_ms) {
		relmq__cause cause = q->allowed < q->concurrency ? RELMQ__CAUSE_OVERLOAD : RELMQ__CAUSE_CONCURRENCY;
		*b = (relmq__report_bottleneck){ cause, calls_ms, (int64_t) q->concurrency, (int64_t) q->allowed, "" };
	} else if (keys_ms >= t->burst_ms) {
		*b = (relmq__report_bottleneck){ RELMQ__CAUSE_PREFETCH, keys_ms, prefetch, prefetch, "" };
	}
}

size_t relmq__tally_failing_queues(relmq__tally *t)
{
	size_t count = 0;
	int64_t now_ms = relmq__now_ms();
	(void) pthread_mutex_lock(&t->queues_lock);
	for (queue_tally *q = t->queues; q < t->queues + t->queue_count; q++)
		count += relmq__pauses_last(&q->pauses, atomic_load(&q->done), now_ms);
	(void) pthread_mutex_unlock(&t->queues_lock);
	return count;
}

bool relmq__tally_had_work(relmq__tally *t, size_t queue)
{
	bool had = false;
	for (worker_tally *w = t->workers; !had && w < t->workers + t->worker_count; w++) {
		(void) pthread_mutex_lock(&w->lock);
		had = w->by_queue[queue].turn != 0;
		(void) pthread_mutex_unlock(&w->lock);
	}
	return had;
}

relmq__last_effect *relmq__tally_last_effect(relmq__tally *t)
{
	return &t->last_effect;
}

/* JSON writes a control character as six bytes, so keys and types of those could overflow the report's column. */
static void copy_plain_name(char to[RELMQ__REPORT_NAME_SIZE], const char *name)
{
	relmq__report_copy_text(to, RELMQ__REPORT_NAME_SIZE, name);
	for (char *c = to; *c != '\0'; c++)
		if ((unsigned char) *c < ' ')
			*c = '?';
}

static void read_successes(const queue_tally *q, relmq__report_success out[RELMQ__REPORT_SUCCESSES])
{
	for (size_t i = 0; i < RELMQ__REPORT_SUCCESSES; i++) {
		size_t slot = (q->next_success + RELMQ__REPORT_SUCCESSES - 1 - i) % RELMQ__REPORT_SUCCESSES;
		const relmq__report_success *s = &q->successes[slot];

		out[i].at_ms = s->at_ms;
		relmq__report_copy_text(out[i].msg_id, sizeof(out[i].msg_id), s->msg_id); /* the page looks it up */
		copy_plain_name(out[i].key, s->key);
		copy_plain_name(out[i].type, s->type);
	}
}

void relmq__tally_read(relmq__tally *t, size_t queue, relmq__report *out)
{
	queue_tally *q = &t->queues[queue];

	out->subscribed = atomic_load(&q->subscribed);
#define X(name) out->total.name = atomic_load(&q->name);
	RELMQ__REPORT_COUNTERS(X)
#undef X
	relmq__histogram_read(&q->latency, &out->total.latency);

	bool lags = false, has_deliveries = read_workers(t, queue, out, &lags);

	(void) pthread_mutex_lock(&t->queues_lock);
	if (!has_deliveries)
		relmq__pressure_set(&q->for_rate, false, relmq__now_ms());

	read_successes(q, out->successes);
	out->overtaken = q->overtaken;
	out->failure = q->failure;
	out->uncertain = q->uncertain;
	if (relmq__now_ms() - q->database_fault.at_ms >= RELMQ__DATABASE_FAULT_MS) /* its reason may quote a payload */
		q->database_fault = (relmq__report_failure){ 0 };
	out->database_fault = q->database_fault;
	out->ended = q->ended;
	out->id_from_unused = q->id_from_unused;
	out->once_per_unused = q->once_per_unused;
	memcpy(out->repeats, q->repeats, sizeof(out->repeats));

	read_pause_and_calls(t, q, &out->bottleneck);
	lags = lags && out->bottleneck.cause <= RELMQ__CAUSE_WORKERS;
	out->batch_gain_percent = lags ? relmq__single_runs_gain_percent(&q->single_runs) : 0;
	(void) pthread_mutex_unlock(&t->queues_lock);
}
