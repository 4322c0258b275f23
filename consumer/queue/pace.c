/* consumer/queue/pace.c - keeps the window of calls, and weighs the evidence against each message. */
#include "consumer/queue/pace.h"

#include <string.h>

enum {
	FEW = 32,   /* fewer open calls say little about what the service can bear */
	GROWTH = 8, /* above its threshold, the window grows by this part in a round */
	MOSTLY = 8, /* answers for each failure, in a service that works */
	OVERLOADED_MS = 250,
	DENIED_MS = 1000 /* pauses of a spared message, in which other calls give evidence */
};

/* What a failure adds to the suspicion against its message. */
enum {
	IN_COMPANY = 1,
	LOST = 3,
	LATE = 4,        /* a further try costs a whole handler_timeout */
	SINGLED_OUT = 4, /* the others succeed */
	ALONE = 6,       /* while the service has fewer calls than usual */
	GUILTY = 12
};

void relmq__pace_init(relmq__pace *p, size_t concurrency, int64_t timeout_ms)
{
	memset(p, 0, sizeof(*p));
	p->allowed = p->concurrency = concurrency;
	p->window = (double) concurrency;
	p->timeout_ms = timeout_ms;
	p->recovers = true;
	(void) pthread_mutex_init(&p->lock, NULL);
}

void relmq__pace_free(relmq__pace *p)
{
	(void) pthread_mutex_destroy(&p->lock);
}

void relmq__pace_begin(relmq__pace *p, relmq_delivery *d)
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
static void shrink(relmq__pace *p, const relmq_delivery *d, size_t others)
{
	if (p->concurrency == 0 || d->call.number <= p->shrunk_at)
		return;
	double open = others < FEW ? FEW : (double) others + 1;
	double half = (p->window < open ? p->window : open) / 2;
	p->window = half > 1 ? half : 1;
	if (p->recovers) /* after an outage, the window returns quickly to what worked before */
		p->threshold = p->window;
	p->recovers = false;
	p->shrunk_at = p->begun;
}

static void grow(relmq__pace *p, const relmq_delivery *d)
{
	if (p->concurrency == 0 || d->call.number <= p->shrunk_at)
		return;
	p->recovers = true;
	p->window += p->window < p->threshold ? 1 : 1 / (p->window < GROWTH ? p->window : GROWTH);
	if (p->window > (double) p->concurrency)
		p->window = (double) p->concurrency;
}

static void note_answer(relmq__pace *p, const relmq_delivery *d)
{
	p->counts.answered++;
	p->row_count = p->in_a_row = 0;
	if (d->verdict == RELMQ_DONE && d->call.number > p->accepted) {
		p->accepted = d->call.number;
		p->accepted_begun_ms = d->call.begun_ms;
	}
	grow(p, d);
}

/* --- failures ----------------------------------------------------------------------------- */

/* True: the row is long enough to speak against the service. */
static bool join_row(relmq__pace *p, const relmq_delivery *d)
{
	uint64_t hash = relmq__delivery_id_hash(d);
	bool known = false;
	for (unsigned i = 0; i < p->row_count; i++)
		known = known || p->row[i] == hash;
	if (!known && p->row_count < RELMQ__PACE_ROW)
		p->row[p->row_count++] = hash;
	return p->row_count == RELMQ__PACE_ROW;
}

static void spare(relmq_delivery *d, int64_t pause_ms)
{
	if (d->state != RELMQ__DELIVERY_OPEN)
		relmq__delivery_move(d, RELMQ__DELIVERY_OPEN);
	d->call.spared_ms = pause_ms;
}

/* The message failed before, and nearly all calls since then were answered. Or it hung while later calls succeeded. */
static unsigned weigh_against_others(const relmq__pace *p, const relmq_delivery *d, relmq__call_end end)
{
	uint64_t answered = p->counts.answered - d->call.seen.answered, failed = p->counts.failed - d->call.seen.failed;
	if (end == RELMQ__CALL_LATE && p->accepted_begun_ms > d->call.begun_ms + p->timeout_ms / 2)
		return GUILTY;
	return end != RELMQ__CALL_LOST && d->call.suspicion > 0 && answered >= MOSTLY * (failed + 1) ? SINGLED_OUT : 0;
}

/* A call that fails alone shrinks the window only after another message has failed, so one bad message cannot. */
static unsigned weigh_in_trouble(relmq__pace *p, const relmq_delivery *d, relmq__call_end end, size_t others)
{
	bool alone = others == 0 && p->counts.failed == d->call.failed_before;
	if (!alone || p->row_count > 1)
		shrink(p, d, others);
	if (alone)
		return p->window < (double) p->concurrency ? ALONE : GUILTY;
	return end == RELMQ__CALL_LATE ? LATE : end == RELMQ__CALL_LOST ? LOST : IN_COMPANY;
}

/* Each failure adds to the suspicion, so a message that always fails loses its attempts in the end. A lost call has no
 * verdict: its message runs alone, where the handler can blame it. Without `concurrency` no message is spared. */
static void judge_failure(relmq__pace *p, relmq_delivery *d, relmq__call_end end, size_t others)
{
	unsigned weight = p->concurrency == 0 ? GUILTY : weigh_against_others(p, d, end);
	(void) join_row(p, d);
	if (weight == 0)
		weight = weigh_in_trouble(p, d, end, others);
	p->counts.failed++;
	d->call.seen.answered = p->counts.answered;
	d->call.seen.failed = p->counts.failed;
	d->call.suspicion += weight;
	if (d->call.suspicion < GUILTY)
		spare(d, OVERLOADED_MS);
	else if (end == RELMQ__CALL_LOST)
		d->isolated = true;
}

/* One failure may be caused by the message. With `concurrency`, the pause waits for the last call of the round. */
static bool seems_down(relmq__pace *p, size_t others)
{
	return ++p->in_a_row > 1 && (p->concurrency == 0 || (p->row_count > 1 && others == 0));
}

/* A message is rejected when it is refused twice, and the service accepts another in between. If no other message was
 * refused, an accepted call that began after its first one is enough.
 *
 * A lone refused message may hold back all the evidence, as the later messages of its key. It takes an ordinary
 * retry, which lets them run. */
static bool judge_denial(relmq__pace *p, relmq_delivery *d)
{
	bool again = d->call.denied_at != 0;
	if (!again) {
		d->call.denied_at = p->begun;
		p->counts.denied++;
	}
	uint64_t denied = p->counts.denied - d->call.seen.denied; /* messages, with this one */
	if (again && p->accepted > (denied == 1 ? d->call.first : d->call.denied_at))
		return false;
	bool refuses_caller = join_row(p, d);
	bool is_lone = again && !refuses_caller && denied < RELMQ__PACE_ROW;
	spare(d, is_lone ? 0 : DENIED_MS);
	if (is_lone)
		relmq__delivery_answer(d, RELMQ_RETRY);
	return refuses_caller;
}

static relmq__trouble judge(relmq__pace *p, relmq_delivery *d, relmq__call_end end, size_t others)
{
	switch (end) {
	case RELMQ__CALL_ANSWERED:
		note_answer(p, d);
		break;
	case RELMQ__CALL_BLAMED:
		break;
	case RELMQ__CALL_UNSENT:
		shrink(p, d, others);
		break;
	case RELMQ__CALL_LOST:
		judge_failure(p, d, end, others);
		break;
	case RELMQ__CALL_FAILED:
	case RELMQ__CALL_LATE:
		judge_failure(p, d, end, others);
		return seems_down(p, others) ? RELMQ__TROUBLE_DOWN : RELMQ__TROUBLE_NONE;
	case RELMQ__CALL_DENIED:
		return judge_denial(p, d) ? RELMQ__TROUBLE_REFUSED : RELMQ__TROUBLE_NONE;
	case RELMQ__CALL_BARRED:
		spare(d, 0);
		return RELMQ__TROUBLE_REFUSED;
	}
	return RELMQ__TROUBLE_NONE;
}

/* While the caller is refused, one call at a time asks whether that is over. */
relmq__trouble relmq__pace_end(relmq__pace *p, relmq_delivery *d, relmq__call_end end, size_t others)
{
	(void) pthread_mutex_lock(&p->lock);
	relmq__trouble trouble = judge(p, d, end, others);
	if (p->concurrency > 0)
		atomic_store(&p->allowed, trouble == RELMQ__TROUBLE_REFUSED ? 1 : (size_t) p->window);
	(void) pthread_mutex_unlock(&p->lock);
	return trouble;
}
