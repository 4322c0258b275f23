/* consumer/queue/throttle.c - keeps the window of calls, and keeps a failure score for each message. */
#include "consumer/queue/throttle.h"

#include <string.h>

enum {
	OPEN_CALLS_MIN = 32,     /* fewer open calls say little about the service's capacity */
	GROWTH = 8,              /* above its threshold, the window grows by this part in a round */
	ANSWERS_PER_FAILURE = 8, /* answers for each failure, in a service that works */
	OVERLOADED_MS = 250,
	DENIED_MS = 1000 /* back-offs of an uncharged message, while other calls test the service */
};

/* What a failure adds to the score of its message. At SCORE_LIMIT the message is charged an attempt. */
enum {
	SCORE_AMONG_OTHERS = 1,
	SCORE_LOST = 3,
	SCORE_TIMED_OUT = 4,      /* a further try costs a whole handler_timeout */
	SCORE_OTHERS_SUCCEED = 4, /* the others succeed */
	SCORE_ALONE = 6,          /* while the service has fewer calls than usual */
	SCORE_LIMIT = 12
};

void relmq__throttle_init(relmq__throttle *p, size_t concurrency, int64_t timeout_ms)
{
	memset(p, 0, sizeof(*p));
	p->allowed = p->concurrency = concurrency;
	p->window = (double) concurrency;
	p->timeout_ms = timeout_ms;
	p->recovers = true;
	(void) pthread_mutex_init(&p->lock, NULL);
}

void relmq__throttle_free(relmq__throttle *p)
{
	(void) pthread_mutex_destroy(&p->lock);
}

void relmq__throttle_begin(relmq__throttle *p, relmq_delivery *d)
{
	(void) pthread_mutex_lock(&p->lock);
	d->call.number = ++p->begun;
	d->call.failed_before = p->counts.failed;
	if (d->call.first == 0) {
		d->call.first = d->call.number;
		d->call.seen = p->counts;
	}
	(void) pthread_mutex_unlock(&p->lock);
}

/* --- the window --------------------------------------------------------------------------- */

/* Calls that began before the window shrank say nothing about its new size. So it is halved once in a round. */
static void shrink(relmq__throttle *p, const relmq_delivery *d, size_t others)
{
	if (p->concurrency == 0 || d->call.number <= p->shrunk_at)
		return;
	double open = others < OPEN_CALLS_MIN ? OPEN_CALLS_MIN : (double) others + 1;
	double half = (p->window < open ? p->window : open) / 2;
	p->window = half > 1 ? half : 1;
	if (p->recovers) /* after an outage, the window returns quickly to what worked before */
		p->threshold = p->window;
	p->recovers = false;
	p->shrunk_at = p->begun;
}

static void grow(relmq__throttle *p, const relmq_delivery *d)
{
	if (p->concurrency == 0 || d->call.number <= p->shrunk_at)
		return;
	p->recovers = true;
	p->window += p->window < p->threshold ? 1 : 1 / (p->window < GROWTH ? p->window : GROWTH);
	if (p->window > (double) p->concurrency)
		p->window = (double) p->concurrency;
}

static void note_answer(relmq__throttle *p, const relmq_delivery *d)
{
	p->counts.answered++;
	p->streak_count = p->in_a_row = 0;
	if (d->verdict == RELMQ_DONE && d->call.number > p->accepted) {
		p->accepted = d->call.number;
		p->accepted_begun_ms = d->call.begun_ms;
	}
	grow(p, d);
}

/* --- failures ----------------------------------------------------------------------------- */

/* True: so many different messages have failed in a row that the service is the likely cause. */
static bool add_to_streak(relmq__throttle *p, const relmq_delivery *d)
{
	uint64_t hash = relmq__delivery_id_hash(d);
	bool known = false;
	for (unsigned i = 0; i < p->streak_count; i++)
		known = known || p->streak[i] == hash;
	if (!known && p->streak_count < RELMQ__FAILURE_STREAK)
		p->streak[p->streak_count++] = hash;
	return p->streak_count == RELMQ__FAILURE_STREAK;
}

static void retry_uncharged(relmq_delivery *d, int64_t pause_ms)
{
	if (d->state != RELMQ__DELIVERY_OPEN)
		relmq__delivery_move(d, RELMQ__DELIVERY_OPEN);
	d->call.backoff_ms = pause_ms;
}

/* The message failed before, and nearly all calls since then were answered. Or it hung while later calls succeeded. */
static unsigned score_if_service_works(const relmq__throttle *p, const relmq_delivery *d, relmq__call_end end)
{
	uint64_t answered = p->counts.answered - d->call.seen.answered, failed = p->counts.failed - d->call.seen.failed;
	if (end == RELMQ__CALL_TIMED_OUT && p->accepted_begun_ms > d->call.begun_ms + p->timeout_ms / 2)
		return SCORE_LIMIT;
	return end != RELMQ__CALL_LOST && d->call.failure_score > 0 && answered >= ANSWERS_PER_FAILURE * (failed + 1)
	    ? SCORE_OTHERS_SUCCEED
	    : 0;
}

/* A call that fails alone shrinks the window only after another message has failed, so one bad message cannot. */
static unsigned score_if_service_fails(relmq__throttle *p, const relmq_delivery *d, relmq__call_end end, size_t others)
{
	bool alone = others == 0 && p->counts.failed == d->call.failed_before;
	if (!alone || p->streak_count > 1)
		shrink(p, d, others);
	if (alone)
		return p->window < (double) p->concurrency ? SCORE_ALONE : SCORE_LIMIT;
	return end == RELMQ__CALL_TIMED_OUT ? SCORE_TIMED_OUT
	    : end == RELMQ__CALL_LOST       ? SCORE_LOST
	                                    : SCORE_AMONG_OTHERS;
}

/* Each failure adds to the score, so a message that always fails loses its attempts in the end. A lost call has no
 * verdict: its message runs alone, where a failure is its own. Without `concurrency` every failure is charged. */
static void note_failure(relmq__throttle *p, relmq_delivery *d, relmq__call_end end, size_t others)
{
	unsigned score = p->concurrency == 0 ? SCORE_LIMIT : score_if_service_works(p, d, end);
	(void) add_to_streak(p, d);
	if (score == 0)
		score = score_if_service_fails(p, d, end, others);
	p->counts.failed++;
	d->call.seen.answered = p->counts.answered;
	d->call.seen.failed = p->counts.failed;
	d->call.failure_score += score;
	if (d->call.failure_score < SCORE_LIMIT)
		retry_uncharged(d, OVERLOADED_MS);
	else if (end == RELMQ__CALL_LOST)
		d->isolated = true;
}

/* One failure may be caused by the message. With `concurrency`, the pause waits for the last call of the round. */
static bool seems_down(relmq__throttle *p, size_t others)
{
	return ++p->in_a_row > 1 && (p->concurrency == 0 || (p->streak_count > 1 && others == 0));
}

/* A message is rejected when it is refused twice, and the service accepts another in between. If no other message was
 * refused, an accepted call that began after its first one is enough.
 *
 * A lone refused message may hold back all other messages, if they have its key. It takes an ordinary
 * retry, which lets them run. */
static bool note_denial(relmq__throttle *p, relmq_delivery *d)
{
	bool again = d->call.denied_at != 0;
	if (!again) {
		d->call.denied_at = p->begun;
		p->counts.denied++;
	}
	uint64_t denied = p->counts.denied - d->call.seen.denied; /* messages, with this one */
	if (again && p->accepted > (denied == 1 ? d->call.first : d->call.denied_at))
		return false;
	bool refuses_caller = add_to_streak(p, d);
	bool is_lone = again && !refuses_caller && denied < RELMQ__FAILURE_STREAK;
	retry_uncharged(d, is_lone ? 0 : DENIED_MS);
	if (is_lone)
		relmq__delivery_answer(d, RELMQ_RETRY);
	return refuses_caller;
}

static relmq__service_state note_end(relmq__throttle *p, relmq_delivery *d, relmq__call_end end, size_t others)
{
	switch (end) {
	case RELMQ__CALL_ANSWERED:
		note_answer(p, d);
		break;
	case RELMQ__CALL_BAD_MESSAGE:
		break;
	case RELMQ__CALL_UNSENT:
		shrink(p, d, others);
		break;
	case RELMQ__CALL_LOST:
		note_failure(p, d, end, others);
		break;
	case RELMQ__CALL_FAILED:
	case RELMQ__CALL_TIMED_OUT:
		note_failure(p, d, end, others);
		return seems_down(p, others) ? RELMQ__SERVICE_DOWN : RELMQ__SERVICE_UP;
	case RELMQ__CALL_DENIED:
		return note_denial(p, d) ? RELMQ__SERVICE_REFUSES : RELMQ__SERVICE_UP;
	case RELMQ__CALL_PROXY_DENIED:
		retry_uncharged(d, 0);
		return RELMQ__SERVICE_REFUSES;
	}
	return RELMQ__SERVICE_UP;
}

/* While the caller is refused, one call at a time asks whether that is over. */
relmq__service_state relmq__throttle_end(relmq__throttle *p, relmq_delivery *d, relmq__call_end end, size_t others)
{
	(void) pthread_mutex_lock(&p->lock);
	relmq__service_state service = note_end(p, d, end, others);
	if (p->concurrency > 0)
		atomic_store(&p->allowed, service == RELMQ__SERVICE_REFUSES ? 1 : (size_t) p->window);
	(void) pthread_mutex_unlock(&p->lock);
	return service;
}
