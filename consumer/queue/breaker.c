/* consumer/queue/breaker.c - keeps the gate and the window of calls, and counts the strikes of each message. */
#include "consumer/queue/breaker.h"

#include <string.h>

#include "base/clock.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "base/minmax.h"

enum : int64_t {
	OPEN_CALLS_MIN = 32, /* a window shrinks from at least this: fewer calls say little of the capacity */
	GROWTH = 8,          /* above its threshold, the window grows by an eighth in a round */
	STRIKES = 3, /* until a failure counts; with 1, a service that sheds load at random would cost attempts */
	MESSAGE_PAUSE_MS = 400, /* of a message that begins to wait; doubles with each strike */
	EXCUSED_PAUSE_DIVISOR =
	    10, /* an excused message gets no strikes, and pauses for this part of its wait so far */
	EXCUSED_PAUSE_MAX_MS = 30000,
	PROBE_PAUSE_US = 100000, /* before a probe; doubles with each failure in a row */
	PROBE_PAUSE_MAX_US = 5'000'000,
	RECOVERING = 4,         /* successes after that of a failed message, until one gives a strike */
	PROBES_MAX = 32,        /* that are needed to end a pause */
	TIMED_OUT_FACTOR = 10,  /* a waiting message's probe that timed out is followed by this multiple of its time */
	REFUSAL_LIMIT_MS = 6000 /* in place of outage_limit, while only one or two messages are refused */
};
constexpr int64_t timed_out_pause_max_us = INT64_C(3600) * 1'000'000;

static const struct kind {
	bool reaches;   /* the service had the message, so the failure can count */
	bool overloads; /* more calls may harm the service, or take long: first failures pause and halve the window */
	bool refuses;   /* mostly the message's fault, so the failure counts soon if few messages fail so */
	bool denies;    /* the client's credentials may have expired */
	bool excuses;   /* the cause is known, and is not the message, so the success of others proves nothing */
} kinds[] = {
	[RELMQ__CALL_FAILED] = { .reaches = true, .overloads = true },
	[RELMQ__CALL_TIMED_OUT] = { .reaches = true, .overloads = true },
	[RELMQ__CALL_CRASHED] = { .reaches = true, .overloads = true, .refuses = true },
	[RELMQ__CALL_UNAUTHORIZED] = { .reaches = true, .overloads = true, .refuses = true, .denies = true },
	[RELMQ__CALL_FORBIDDEN] = { .reaches = true, .refuses = true, .denies = true },
	[RELMQ__CALL_REFUSED] = { .reaches = true, .refuses = true },
	[RELMQ__CALL_DATABASE_FAULT] = { .reaches = true, .excuses = true },
	[RELMQ__CALL_UNSENT] = { .overloads = true },
	[RELMQ__CALL_LOST] = { .overloads = true },
	[RELMQ__CALL_DENIED] = { .overloads = true, .denies = true },
};

static void forget_failures(relmq__breaker *b)
{
	b->health.failures = b->health.first_failures = 0;
	b->gate.paused = false;
	b->gate.probe_at_us = RELMQ__AT_ONCE;
	b->gate.defer_before_us = RELMQ__NEVER;
}

static void forget_refusals(relmq__breaker *b)
{
	b->health.refused = b->health.new_refusals = b->shared_refusals = 0;
	b->health.reached_us = 0;
}

void relmq__breaker_init(relmq__breaker *b, size_t concurrency, int64_t outage_limit_ms)
{
	memset(b, 0, sizeof(*b));
	b->allowed = b->concurrency = concurrency;
	b->window = (double) concurrency;
	b->outage_limit_us = outage_limit_ms * 1000;
	b->recovers = true;
	b->succeeded_us = b->failed_again_us = b->resumed_us = RELMQ__NEVER;

	b->gate.waiting_probe_at_us = RELMQ__AT_ONCE;
	b->gate.answered_us = b->gate.failed_probe_us = RELMQ__NEVER;
	forget_failures(b);
	(void) pthread_mutex_init(&b->lock, NULL);
}

void relmq__breaker_free(relmq__breaker *b)
{
	(void) pthread_mutex_destroy(&b->lock);
}

/* --- the gate ----------------------------------------------------------------------------- */

bool relmq__gate_passes(const relmq__gate *g, const relmq__failure_history *history)
{
	return !g->paused && (!history->waits || g->answered_us > history->judged_us);
}

int64_t relmq__gate_opens_us(const relmq__gate *g, const relmq__failure_history *history)
{
	if (relmq__gate_passes(g, history))
		return RELMQ__AT_ONCE;
	return history->waits && history->has_failed ? g->waiting_probe_at_us : g->probe_at_us;
}

/* The room for waiting messages grows with each answer, because those that were taken in vain cost two writes. */
static relmq__gate gate_of(const relmq__breaker *b)
{
	relmq__gate g = b->gate;
	if (b->probe != 0)
		g.probe_at_us = g.waiting_probe_at_us = INT64_MAX;
	g.waiting_room = g.answered_us != RELMQ__NEVER && !g.paused ? 1 + (size_t) b->window + b->answers : 0;
	return g;
}

relmq__gate relmq__breaker_gate(relmq__breaker *b)
{
	(void) pthread_mutex_lock(&b->lock);
	relmq__gate g = gate_of(b);
	(void) pthread_mutex_unlock(&b->lock);
	return g;
}

bool relmq__breaker_begin(
    relmq__breaker *b, const relmq__failure_history *history, int64_t now_us, relmq__call_start *start)
{
	(void) pthread_mutex_lock(&b->lock);

	relmq__gate g = gate_of(b);
	bool begins = relmq__gate_opens_us(&g, history) <= now_us;

	if (begins)
		*start = (relmq__call_start){ ++b->begun, now_us, b->succeeded_us, !relmq__gate_passes(&g, history) };
	if (begins && start->is_probe)
		b->probe = start->number;

	(void) pthread_mutex_unlock(&b->lock);
	return begins;
}

void relmq__breaker_release(relmq__breaker *b, const relmq__call_start *start)
{
	if (!start->is_probe)
		return;
	(void) pthread_mutex_lock(&b->lock);
	b->probe = b->probe == start->number ? 0 : b->probe;
	(void) pthread_mutex_unlock(&b->lock);
}

/* --- the window --------------------------------------------------------------------------- */

/* Halves the window, once in a round: calls that began before it last shrank say nothing about its new size. */
static void shrink(relmq__breaker *b, const relmq__ended_call *call)
{
	if (b->concurrency == 0 || call->start.number <= b->shrunk_at)
		return;

	double open = call->others < OPEN_CALLS_MIN ? OPEN_CALLS_MIN : (double) call->others + 1;
	double half = relmq__min(b->window, open) / 2;
	b->window = relmq__max(half, 1);
	if (b->recovers) /* after an outage, the window returns quickly to what worked before */
		b->threshold = b->window;
	b->recovers = false;
	b->shrunk_at = b->begun;
}

static void grow(relmq__breaker *b, const relmq__ended_call *call)
{
	if (b->concurrency == 0 || call->start.number <= b->shrunk_at)
		return;

	b->recovers = true;
	if (b->window < b->threshold)
		b->window += 1;
	else
		b->window += 1 / relmq__min(b->window, GROWTH);
	if (b->window > (double) b->concurrency)
		b->window = (double) b->concurrency;
}

/* --- what a call says about the service --------------------------------------------------- */

/* Notes the last finished call, by which waiting messages may run and get strikes. Failures are mostly quicker than
 * successes, so an answer does not count if a waiting message has failed in a later call. The success of a message
 * that had failed before shows that the service may flap, so the next few successes give no strike either. */
static void note_last_call(relmq__breaker *b, const relmq__ended_call *call, bool had_failed)
{
	int64_t began_us = call->start.began_us;
	bool accepts = call->end == RELMQ__CALL_SUCCEEDED;

	if (accepts)
		b->recovering = had_failed ? RECOVERING : b->recovering - (b->recovering > 0);
	if (began_us < b->failed_again_us)
		return;

	b->gate.waiting_probe_at_us = RELMQ__AT_ONCE;
	b->gate.answered_us = relmq__max(b->gate.answered_us, began_us);
	if (began_us >= b->succeeded_us)
		b->succeeded_us = accepts && b->recovering == 0 ? began_us : RELMQ__NEVER;
}

/* The end of a pause lets the oldest messages run. If they only pause the queue again, they are bad, and the next pause
 * lasts for twice as many good probes. Otherwise each good message behind them would wait for a failed call. */
static void note_answer(relmq__breaker *b, const relmq__ended_call *call)
{
	bool stays_paused = false;
	if (b->gate.paused && call->start.is_probe) {
		b->probes_answered++;
		stays_paused = b->probes_answered < b->probes_needed;
	}

	forget_failures(b);
	b->gate.paused = stays_paused;
	b->probes_needed = call->start.is_probe ? b->probes_needed : 0;
	b->answers += call->messages;

	if (call->end == RELMQ__CALL_SUCCEEDED) {
		b->health.successes++;
		forget_refusals(b);
	}
	grow(b, call);
}

static void count_first_failure(relmq__service_health *h, int64_t now_us)
{
	if (h->first_failures == 0)
		h->since_us = now_us;
	h->first_failures++;
}

/* Sets the time of the next probe. The pause varies by a fifth, or the probes could keep missing a service that is up
 * at regular times. Without its longer pause, a job that always times out would keep its service busy. */
static void delay_probes(relmq__breaker *b, const relmq__ended_call *call, bool is_first, int64_t now_us)
{
	relmq__gate *g = &b->gate;
	int64_t pause_us = PROBE_PAUSE_US;

	b->health.failures++;
	unsigned in_a_row = call->end == RELMQ__CALL_LOST ? 1 : b->health.failures; /* one exit loses many calls */

	for (unsigned i = 0; i < in_a_row && pause_us < PROBE_PAUSE_MAX_US; i++)
		pause_us *= 2;
	pause_us = relmq__min(pause_us, PROBE_PAUSE_MAX_US);
	pause_us -= (int64_t) (relmq__hash(&now_us, sizeof(now_us)) % (uint64_t) (pause_us / 5));

	g->probe_at_us = now_us + (call->pause_us > 0 ? call->pause_us : pause_us);
	g->waiting_probe_at_us = relmq__max(g->waiting_probe_at_us, g->probe_at_us);

	if (call->end == RELMQ__CALL_TIMED_OUT && call->start.is_probe && !is_first)
		g->waiting_probe_at_us = relmq__max(g->probe_at_us,
		    now_us + relmq__min(TIMED_OUT_FACTOR * (now_us - call->start.began_us), timed_out_pause_max_us));
}

/* Only a message's first failure says much about the service, so that one bad message cannot pause the queue. */
static void note_failure(relmq__breaker *b, const relmq__ended_call *call, bool is_first, int64_t now_us)
{
	const struct kind *kind = &kinds[call->end];

	if (call->start.began_us >= b->succeeded_us)
		b->succeeded_us = RELMQ__NEVER;
	if (call->start.began_us >= b->gate.answered_us)
		b->gate.answered_us = RELMQ__NEVER;
	if (call->start.is_probe)
		b->gate.failed_probe_us = call->start.began_us;

	b->answers /= 2;
	b->health.failed_us = now_us;
	b->health.reached_us = kind->reaches ? now_us : b->health.reached_us;
	delay_probes(b, call, is_first, now_us);

	if (!is_first && !call->start.is_probe)
		b->failed_again_us = relmq__max(b->failed_again_us, call->start.began_us);
	if (!is_first)
		return;

	count_first_failure(&b->health, now_us);
	if (!b->gate.paused && kind->overloads && b->health.first_failures > 1) {
		b->probes_needed = b->probes_needed == 0 ? 1 : (unsigned) relmq__min(2L * b->probes_needed, PROBES_MAX);
		b->probes_answered = 0;
	}

	b->gate.paused = kind->overloads && (b->gate.paused || b->health.first_failures > 1);
	if (kind->overloads && (b->gate.paused || call->others > 0))
		shrink(b, call);
}

static bool are_few_refused(const relmq__breaker *b)
{
	return b->health.refused < RELMQ__SEVERAL && b->shared_refusals + b->health.new_refusals < RELMQ__SEVERAL;
}

/* True: the service has refused for some seconds, but too few different messages to be at fault itself. */
static bool note_refusal(relmq__breaker *b, uint64_t id_hash, bool is_first, int64_t now_us)
{
	relmq__service_health *h = &b->health;
	unsigned at = 0;

	while (at < h->refused && b->refused_ids[at] != id_hash)
		at++;
	if (at == h->refused && at < RELMQ__SEVERAL) {
		b->refused_ids[h->refused++] = id_hash;
		b->refused_us = now_us;
		h->new_refusals += is_first;
	}

	int64_t limit_us = RELMQ_FAIL_NUMBER("breaker.refusal_ms", REFUSAL_LIMIT_MS) * INT64_C(1000);
	return are_few_refused(b) && now_us - b->refused_us >= relmq__min(limit_us, b->outage_limit_us);
}

/* --- what a failure costs its message ----------------------------------------------------- */

static int64_t limit_at_us(const relmq__breaker *b, const relmq__failure_history *history)
{
	return history->failing_us != 0 ? relmq__max(history->failing_us, b->resumed_us) + b->outage_limit_us : 0;
}

static bool exceeds_limit(const relmq__breaker *b, const relmq__failure_history *history, int64_t now_us)
{
	return history->failing_us != 0 && now_us >= limit_at_us(b, history);
}

/* The least time until a message runs again whose failure has cost nothing. The pause grows, because each success of
 * another message lets waiting ones run, and their failures would take most of the workers' time. */
static int64_t message_pause_ms(const relmq__ended_call *call, const relmq__failure_history *history, int64_t now_us)
{
	if (call->pause_us > 0)
		return call->pause_us / 1000;
	if (!kinds[call->end].excuses)
		return MESSAGE_PAUSE_MS << history->strikes;

	int64_t waited_ms = (now_us - history->failing_us) / 1000;
	return relmq__max(MESSAGE_PAUSE_MS, relmq__min(waited_ms / EXCUSED_PAUSE_DIVISOR, EXCUSED_PAUSE_MAX_MS));
}

static relmq__cost blame(
    relmq__breaker *b, const relmq__ended_call *call, relmq__failure_history *history, int64_t now_us)
{
	const struct kind *kind = &kinds[call->end];
	bool is_first = !history->has_failed;
	bool follows_success = !is_first && call->start.succeeded_us > history->judged_us;
	bool is_strike = kind->reaches && !kind->excuses && follows_success;
	bool is_lone = kind->refuses && note_refusal(b, call->id_hash, history->failing_us == 0, now_us);

	history->waits = history->has_failed = true;
	history->strikes += is_strike;
	if (is_first || is_strike || kind->excuses)
		history->judged_us = now_us;

	if (!kind->reaches)
		return RELMQ__COSTS_NOTHING;
	history->failing_us = history->failing_us != 0 ? history->failing_us : now_us;

	if (history->strikes >= STRIKES && !kind->excuses)
		return RELMQ__COSTS_VERDICT;
	if (is_lone) /* without a strike, the client's token may have expired */
		return kind->denies && history->strikes == 0 ? RELMQ__COSTS_ATTEMPT : RELMQ__COSTS_VERDICT;
	return exceeds_limit(b, history, now_us) ? RELMQ__COSTS_ATTEMPT : RELMQ__COSTS_NOTHING;
}

static relmq__judgement judge_failure(
    relmq__breaker *b, const relmq__ended_call *call, relmq__failure_history *history, int64_t now_us)
{
	relmq__judgement j = { .cost = RELMQ__COSTS_NOTHING, .is_repeated = history->has_failed };
	bool was_new = !history->waits;

	note_failure(b, call, !history->has_failed, now_us);
	if (call->end != RELMQ__CALL_LOST)
		j.cost = blame(b, call, history, now_us);
	j.limit_at_us = limit_at_us(b, history);
	j.exceeds_limit = exceeds_limit(b, history, now_us);
	j.may_count_soon = history->strikes > 0 || (kinds[call->end].refuses && are_few_refused(b));

	j.probe_at_us = b->gate.waiting_probe_at_us;
	j.fails_again = b->health.failures > 1;
	j.defers_earlier = was_new && call->start.is_probe && b->gate.paused;
	j.refuses_client =
	    kinds[call->end].denies && (!kinds[call->end].reaches || b->health.refused == RELMQ__SEVERAL);

	if (j.defers_earlier) {
		b->gate.defer_before_us = call->start.began_us;
		b->probes_needed = 1;
	}

	if (j.cost == RELMQ__COSTS_NOTHING)
		j.pause_ms = message_pause_ms(call, history, now_us);
	else if (b->outage_limit_us == 0) /* every failure counts, so the retry is an ordinary one */
		*history = (relmq__failure_history){ 0 };
	else
		history->strikes = 0;
	return j;
}

void relmq__breaker_keep_strikes(relmq__failure_history *history)
{
	history->strikes = history->has_failed ? STRIKES - 1 : 0;
}

relmq__judgement relmq__breaker_end(
    relmq__breaker *b, const relmq__ended_call *call, relmq__failure_history *history, int64_t now_us)
{
	relmq__judgement j = { .cost = RELMQ__COSTS_VERDICT };
	(void) pthread_mutex_lock(&b->lock);

	b->probe = b->probe == call->start.number ? 0 : b->probe;
	if (call->end < RELMQ__CALL_BAD_MESSAGE) {
		note_last_call(b, call, history->has_failed);
		note_answer(b, call);
	}

	if (call->end > RELMQ__CALL_BAD_MESSAGE)
		j = judge_failure(b, call, history, now_us);
	else
		*history = (relmq__failure_history){ 0 };

	atomic_store(&b->allowed, (size_t) b->window);
	(void) pthread_mutex_unlock(&b->lock);
	return j;
}

/* --- the service's health ------------------------------------------------------------------ */

void relmq__breaker_unable(relmq__breaker *b, int64_t now_us)
{
	(void) pthread_mutex_lock(&b->lock);
	count_first_failure(&b->health, now_us);
	b->health.failures++;
	b->health.failed_us = now_us;
	(void) pthread_mutex_unlock(&b->lock);
}

relmq__service_health relmq__breaker_health(relmq__breaker *b)
{
	(void) pthread_mutex_lock(&b->lock);
	relmq__service_health health = b->health;
	(void) pthread_mutex_unlock(&b->lock);
	return health;
}

void relmq__breaker_share_refusals(relmq__breaker *b, const relmq__service_health *seen, unsigned total)
{
	(void) pthread_mutex_lock(&b->lock);
	if (b->health.successes == seen->successes && b->health.new_refusals >= seen->new_refusals) {
		b->health.new_refusals -= seen->new_refusals;
		b->shared_refusals = total;
	}
	(void) pthread_mutex_unlock(&b->lock);
}

void relmq__breaker_forget(relmq__breaker *b)
{
	(void) pthread_mutex_lock(&b->lock);
	forget_failures(b);
	(void) pthread_mutex_unlock(&b->lock);
}

void relmq__breaker_resume(relmq__breaker *b, int64_t at_us)
{
	(void) pthread_mutex_lock(&b->lock);
	b->resumed_us = at_us;

	if (b->health.failed_us <= at_us) {
		forget_failures(b);
		forget_refusals(b);
		b->gate.waiting_probe_at_us = RELMQ__AT_ONCE;
	}

	(void) pthread_mutex_unlock(&b->lock);
}
