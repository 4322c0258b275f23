/* dlx/parking/walk.c - runs one session after another. Reading and publishing use separate connections, because the
 * broker takes no acks on a connection that an alarm has blocked. */
#include "dlx/parking/walk.h"

#include <stdlib.h>

#include "base/backoff.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "base/minmax.h"
#include "dlx/parking/decided.h"
#include "dlx/parking/resend.h"
#include "records/message/replay.h"

enum {
	PORTION_S = 10,        /* a slow replay fetches messages for so many seconds at a time */
	SAVE_EVERY = 1000,     /* dropped messages between two calls of save() */
	SESSION_MS = 5 * 60000 /* far below consumer_timeout, which is half an hour by default */
};

constexpr uint64_t RUNS = UINT64_C(1) << 52; /* a tool that reads JSON numbers as doubles changes none of these */

typedef struct run {
	relmq__walk *walk;
	relmq__parking parking;
	relmq__resend resend;
	uint64_t drops[SAVE_EVERY]; /* delivery tags of dropped messages that are not saved yet */
	size_t drop_count;
	uint64_t there, decided;
	relmq__decided known;
	bool more; /* undecided messages may remain */
	/* sessions with the parking queue */
	bool first, at_end;
	uint64_t returned; /* messages in this session that the walk has replayed before */
	relmq__limit limit;
	int64_t length_ms;
	relmq__error lost; /* why acks can no longer be sent; RELMQ_OK: acks work */
} run;

static bool stopped(const run *r)
{
	return r->walk->stop != NULL && *r->walk->stop;
}

static void let_go(run *r, uint64_t tag)
{
	relmq__parking_done(&r->parking, tag);
	relmq__decided_leaves(&r->known, tag);
}

static void on_arrived(void *arg, uint64_t tag, const relmq__msg *msg)
{
	run *r = arg;
	let_go(r, tag);
	r->walk->replayed++;
	if (r->walk->arrived != NULL)
		r->walk->arrived(r->walk->arg, msg);
}

/* Acks are batched only at full speed. With a rate limit each ack goes at once. */
static void on_meanwhile(void *arg)
{
	run *r = arg;
	if (r->lost.code == RELMQ_OK)
		r->lost.code = relmq__parking_flush(&r->parking, r->walk->rate != 0, &r->lost);
	if (r->walk->meanwhile != NULL)
		r->walk->meanwhile(r->walk->arg);
}

/* Saves the dropped messages, and then acks them. After a failure they stay parked, and the save is not repeated: a
 * second fsync() would falsely report success. */
static relmq_code save(run *r, relmq__error *err)
{
	size_t count = r->drop_count;
	relmq_code code = RELMQ_OK;
	r->drop_count = 0;
	if (count > 0 && r->walk->save != NULL)
		code = r->walk->save(r->walk->arg, err);

	if (code != RELMQ_OK || count == 0)
		return code;

	RELMQ_FAIL_POINT("dlx.saved");
	for (size_t i = 0; i < count; i++)
		let_go(r, r->drops[i]);
	r->walk->dropped += count;
	return RELMQ_OK;
}

/* --- one message ---------------------------------------------------------------------------- */

/* A message that cannot be marked is only replayed once more, if it comes back in time. */
relmq__decision relmq__walk_decide(relmq__walk *w, relmq__msg *msg, const relmq__parked *what)
{
	relmq__decision decision = w->decide(w->arg, msg, what);
	if (decision != RELMQ__REPLAY)
		return decision;

	if (w->run == 0)
		w->run = 1 + (int64_t) relmq__random_below(RUNS);
	(void) relmq__replay_set_run(msg, w->run);
	return decision;
}

bool relmq__walk_has_replayed(const relmq__walk *w, const relmq__msg *msg)
{
	return w->run != 0 && relmq__replay_run_of(msg) == w->run;
}

/* Sends the message to the walk's target, unless that is unknown or given up. Takes the message. */
static relmq_code replay(run *r, relmq__msg *msg, const relmq__parked *what, uint64_t tag, relmq__error *err)
{
	relmq__address to;
	bool known = relmq__target_address(&r->walk->to, what, r->walk->queue, &to);
	if (known && !relmq__resend_is_dead(&r->resend, &to))
		return relmq__resend_one(&r->resend, msg, tag, &to, err);

	if (known && relmq__target_is_one(&r->walk->to))
		r->more = false;
	relmq__msg_free(msg);
	return RELMQ_OK;
}

/* Asks the walk's decide() about a message that no earlier session has decided, and acts on the answer. Takes the
 * message. */
static relmq_code decide(run *r, relmq__msg *msg, uint64_t tag, relmq__error *err)
{
	relmq__walk *w = r->walk;
	relmq__parked what;
	relmq_code code = RELMQ_OK;

	if (relmq__walk_has_replayed(w, msg)) {
		r->returned++;
		relmq__msg_free(msg);
		return RELMQ_OK;
	}

	relmq__parked_read(msg, w->queue, &what);
	if (relmq__decided_pass(&r->known, msg, &what, tag)) {
		relmq__msg_free(msg);
		return RELMQ_OK;
	}

	w->seen++;
	r->decided++;
	r->more = r->decided < r->there;
	RELMQ_FAIL_POINT("dlx.decided");

	switch (relmq__walk_decide(w, msg, &what)) {
	case RELMQ__REPLAY:
		return replay(r, msg, &what, tag, err);
	case RELMQ__DROP:
		r->drops[r->drop_count++] = tag;
		if (r->drop_count == SAVE_EVERY)
			code = save(r, err);
		break;
	case RELMQ__ENOUGH:
		w->enough = true;
		r->more = false;
		break;
	case RELMQ__KEEP:
		break;
	}

	relmq__msg_free(msg);
	return code;
}

/* Runs until all messages were seen, or the session has lasted long enough. */
static relmq_code decide_until(run *r, int64_t end_ms, relmq__error *err)
{
	uint64_t before = r->decided;
	while (r->more && !stopped(r) && (r->decided == before || relmq__now_ms() < end_ms)) {
		relmq__msg *msg = NULL;
		uint64_t tag;

		on_meanwhile(r);
		relmq_code code = r->lost.code;
		if (code != RELMQ_OK)
			*err = r->lost;
		else
			code = relmq__resend_tick(&r->resend, err);
		if (code == RELMQ_OK)
			code = relmq__parking_next(&r->parking, &msg, &tag, err);

		r->more = msg != NULL;
		r->at_end = code == RELMQ_OK && msg == NULL;
		if (msg != NULL)
			code = decide(r, msg, tag, err);
		if (code != RELMQ_OK)
			return code;
	}

	return RELMQ_OK;
}

/* --- sessions ------------------------------------------------------------------------------- */

/* Acks the confirmed and the saved messages, also after a failure. Reports the first failure. */
static relmq_code settle(run *r, relmq_code code, relmq__error *err)
{
	relmq__error later;
	relmq_code then = relmq__resend_settle(&r->resend, &later);
	if (then == RELMQ_OK)
		then = save(r, &later);

	if (r->lost.code == RELMQ_OK)
		r->lost.code = relmq__parking_flush(&r->parking, true, &r->lost);
	if (then == RELMQ_OK && r->lost.code != RELMQ_OK) {
		later = r->lost;
		then = later.code;
	}

	if (code == RELMQ_OK && then != RELMQ_OK)
		*err = later;
	return code != RELMQ_OK ? code : then;
}

/* Has the broker closed the channel because its consumer_timeout is shorter than a session? A message that was replayed
 * but not yet acked then also stays parked, and this walk skips it. */
static bool timed_out(const relmq__error *err)
{
	return err->origin == RELMQ_FROM_AMQP && err->native == AMQP_PRECONDITION_FAILED;
}

/* For a session that has read as many messages as it has counted, but some of them have returned. With a priority, such
 * a message takes the place of an undecided one, for which another session looks. If a session decides nothing, the
 * returned messages were in the first count: they were replayed from a row, or from another queue. */
static void allow_for_returned(run *r, bool has_decided)
{
	if (!r->at_end || r->returned == 0 || r->decided == r->there)
		return;

	if (has_decided) {
		r->more = true;
		return;
	}

	uint64_t counted = relmq__min(r->returned, r->there - r->decided);
	r->there -= counted;
	r->walk->there -= counted;
}

/* After acks may have been lost, a session skips messages that equal the acked ones. If the queue then ends too early,
 * the skipped messages were different, undecided ones, and one more session decides them. */
static void prepare_next_session(run *r, bool acks_arrived)
{
	uint64_t twins = r->at_end && r->decided < r->there ? r->known.doubts : 0;
	if (!r->more && twins == 0)
		return;

	relmq__decided_end(&r->known, acks_arrived);
	if (twins == 0)
		return;

	relmq__decided_end_doubts(&r->known);
	r->there = r->decided + twins;
	r->more = true;
}

static relmq_code session(run *r, relmq__error *err)
{
	uint64_t before = r->decided;
	r->lost = (relmq__error){};
	r->returned = 0;

	relmq_code code = relmq__limit_open(
	    &r->parking, r->walk->settings, r->walk->queue, (uint64_t) r->walk->rate * PORTION_S, &r->limit, err);
	if (code != RELMQ_OK)
		return code;

	int64_t from_ms = relmq__now_ms();
	if (r->first) {
		r->there = r->parking.there;
		r->walk->there += r->there;
		r->walk->shared = r->walk->shared || r->parking.shared;
	}

	code = settle(r, decide_until(r, from_ms + r->length_ms, err), err);
	bool acks_arrived = code == RELMQ_OK;

	if (code != RELMQ_OK && timed_out(err) && r->decided > before) {
		LOG_WARN("dlx",
		    "the broker's consumer timeout has taken back the messages of %s: the work goes on, but the last few"
		    " that were replayed or dropped may still be parked",
		    r->parking.queue);
		r->more = r->decided < r->there && !r->walk->enough;
		r->length_ms = (relmq__now_ms() - from_ms) / 2;
		code = RELMQ_OK;
	}

	relmq__limit_close(&r->parking, r->walk->queue, &r->limit);
	RELMQ_FAIL_POINT("dlx.given_back");
	r->first = false;
	allow_for_returned(r, r->decided > before);
	prepare_next_session(r, acks_arrived);
	return code;
}

static bool init(run *r, relmq__walk *w)
{
	r->walk = w;
	r->first = r->more = true;
	r->limit = w->limit;
	r->length_ms = RELMQ_FAIL_NUMBER("dlx.session_ms", SESSION_MS);

	r->resend.settings = w->settings;
	r->resend.rate.per_s = w->rate;
	r->resend.stop = w->stop;
	r->resend.arrived = on_arrived;
	r->resend.meanwhile = on_meanwhile;
	r->resend.arg = r;

	return relmq__resend_init(&r->resend) && relmq__decided_init(&r->known);
}

relmq_code relmq__walk_run(relmq__walk *w, relmq__error *err)
{
	run *r = calloc(1, sizeof(*r));
	if (r == NULL)
		return relmq__fail_nomem(err);

	relmq_code code = init(r, w) ? RELMQ_OK : relmq__fail_nomem(err);
	while (code == RELMQ_OK && r->more && !stopped(r))
		code = session(r, err);

	w->refused += r->resend.refused;
	w->enough = w->enough || stopped(r);
	w->refusals = code == RELMQ_OK && r->resend.refused > 0;
	if (w->refusals) {
		*err = r->resend.refusal;
		code = err->code;
	}

	relmq__resend_free(&r->resend);
	relmq__decided_free(&r->known);
	free(r);
	return code;
}
