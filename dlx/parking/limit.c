/* dlx/parking/limit.c - decides from a session's first block, and renews in that same session: a message that is
 * already at the limit must not be given back even once. */
#include "dlx/parking/limit.h"

#include "base/error.h"
#include "base/failpoint.h"
#include "base/log.h"
#include "dlx/ladder/ladder.h"
#include "dlx/parking/resend.h"

enum { RENEW_AT = 10 }; /* redeliveries; the rest of the limit of 20 is for killed sessions and other readers */

typedef struct renewal {
	relmq__parking *parking;
	relmq__resend resend;
	volatile sig_atomic_t stop;
} renewal;

static void on_arrived(void *arg, uint64_t tag, const relmq__msg *msg)
{
	renewal *r = arg;
	(void) msg;
	relmq__parking_done(r->parking, tag);
	r->parking->parked_again++;
}

/* Ends the renewal at an alarm of the broker: an alarm may last for hours, and the operator may be dropping messages to
 * end it. */
static void on_meanwhile(void *arg)
{
	renewal *r = arg;
	r->stop = r->stop || r->resend.sender.blocked;
}

/* Publishes all messages to their parking queue again. The first goes alone, so that an alarm leaves only one message
 * in doubt. */
static relmq_code send_all(renewal *r, relmq__error *err)
{
	relmq__parking *p = r->parking;
	const relmq__address to = { amqp_empty_bytes, amqp_cstring_bytes(p->queue) };
	relmq_code code = RELMQ_OK;

	while (code == RELMQ_OK && !r->stop && !relmq__resend_is_dead(&r->resend, &to)) {
		relmq__msg *msg;
		uint64_t tag;
		code = relmq__parking_next(p, &msg, &tag, err);
		if (msg == NULL)
			break;

		code = relmq__resend_one(&r->resend, msg, tag, &to, err);
		if (code == RELMQ_OK && p->parked_again == 0)
			code = relmq__resend_settle(&r->resend, err);
		if (code == RELMQ_OK)
			code = relmq__parking_flush(p, false, err);
	}
	return code;
}

static void keep_first(relmq__error *first, relmq_code code, const relmq__error *err)
{
	if (first->code == RELMQ_OK && code != RELMQ_OK)
		*first = *err;
}

/* Whether the broker would take a renewal now. It returns the empty message that this sends to no queue. */
static relmq_code try_publishing(relmq__parking *p, relmq__error *err)
{
	const relmq__address nowhere = { amqp_empty_bytes, amqp_cstring_bytes("amq.relmq-probe") };
	renewal r = { .parking = p };
	r.resend = (relmq__resend){
		.settings = &p->settings, .parks = true, .stop = &r.stop, .meanwhile = on_meanwhile, .arg = &r
	};

	relmq__msg *probe = relmq__resend_init(&r.resend) ? relmq__msg_new() : NULL;
	relmq_code code =
	    probe != NULL ? relmq__resend_one(&r.resend, probe, 0, &nowhere, err) : relmq__fail_nomem(err);
	if (code == RELMQ_OK)
		code = relmq__resend_settle(&r.resend, err);

	if (r.stop)
		code = relmq__fail(err, RELMQ_EBROKER, 0, "the broker has an alarm");
	else if (code == RELMQ_OK && r.resend.refusal.native != AMQP_NO_ROUTE)
		code = relmq__fail(err, RELMQ_EBROKER, 0, "the broker refuses messages");

	relmq__resend_free(&r.resend);
	return code;
}

/* Parks all messages again, which resets their delivery counts, and closes the session. The user's stop is ignored:
 * half a renewal would change the order. */
static void renew(relmq__parking *p, relmq__limit *limit)
{
	relmq__error err, failure = {};
	renewal r = { .parking = p };
	p->portion = 0;
	r.resend = (relmq__resend){ .settings = &p->settings,
		.parks = true,
		.stop = &r.stop,
		.arrived = on_arrived,
		.meanwhile = on_meanwhile,
		.arg = &r };

	keep_first(&failure, relmq__resend_init(&r.resend) ? send_all(&r, &err) : relmq__fail_nomem(&err), &err);
	keep_first(&failure, relmq__resend_settle(&r.resend, &err), &err);
	keep_first(&failure, relmq__parking_flush(p, true, &err), &err);
	keep_first(&failure, r.resend.refusal.code, &r.resend.refusal);

	if (failure.code == RELMQ_OK && r.stop && p->parked_again < p->there)
		(void) relmq__fail(&failure, RELMQ_EBROKER, 0, "the broker has an alarm");

	if (failure.code == RELMQ_OK) {
		LOG_WARN("dlx",
		    "queue %s may have a delivery limit, so %llu message(s) were parked again to reset their count: "
		    "run `relmq setup`, unless the queue has relmq's policy",
		    p->queue, (unsigned long long) p->parked_again);
	} else {
		LOG_WARN("dlx",
		    "queue %s loses a message at its 21st reading, unless it has relmq's policy: run `relmq setup` "
		    "before you read it again; a message was read %lld times, and parking it again failed: %s",
		    p->queue, (long long) p->max_redeliveries + 1, failure.text);
		*limit = RELMQ__LIMIT_IGNORE;
	}

	relmq__resend_free(&r.resend);
	relmq__parking_close(p);
}

/* May the parking queue have a delivery limit? Asks on a connection of its own, because a refusal closes the channel,
 * which would give the session's messages back. */
static bool may_be_limited(const relmq__parking *p, const char *work_queue, relmq__limit *limit)
{
	relmq__conn conn = { 0 };
	relmq__error unread;
	if (p->version < RELMQ_FAIL_NUMBER("dlx.limited_since", RELMQ__LIMITED_SINCE))
		return false;

	if (relmq__conn_open_any(&conn, &p->settings, "relmq parked", &unread) == RELMQ_OK) {
		if (relmq__ladder_is_unlimited(&conn, work_queue))
			*limit = RELMQ__LIMIT_IGNORE;
	}
	relmq__conn_close(&conn, true);
	return *limit != RELMQ__LIMIT_IGNORE;
}

static bool needs_renewal(const relmq__parking *p, const char *work_queue, relmq__limit *limit)
{
	if (*limit != RELMQ__LIMIT_RENEW || p->max_redeliveries < RENEW_AT)
		return false;
	return may_be_limited(p, work_queue, limit);
}

/* The delivery counts show only in the messages, and reading raises them. So a queue that may have a limit is read only
 * while a renewal is possible. */
static relmq_code check_renewable(relmq__parking *p, const char *work_queue, relmq__limit *limit, relmq__error *err)
{
	relmq__error why;
	if (p->there == 0 || !may_be_limited(p, work_queue, limit) || try_publishing(p, &why) == RELMQ_OK)
		return RELMQ_OK;

	return relmq__fail_from(err, RELMQ_ECONFIG, 0, RELMQ_FROM_AMQP, RELMQ__PARKING_LIMITED,
	    "queue %s may lose a message at its 21st reading, and its counts cannot be reset (%s): set"
	    " rabbitmq.management_url, and run `relmq setup`",
	    p->queue, why.text);
}

relmq_code relmq__limit_open(relmq__parking *p, const relmq__rabbitmq_settings *settings, const char *work_queue,
    uint64_t portion, relmq__limit *limit, relmq__error *err)
{
	relmq_code code = relmq__parking_open(p, settings, work_queue, err);
	if (code != RELMQ_OK)
		return code;

	p->portion = portion;
	if (*limit == RELMQ__LIMIT_REFUSE && p->there > 0) {
		if (may_be_limited(p, work_queue, limit))
			code = relmq__fail_from(err, RELMQ_ECONFIG, 0, RELMQ_FROM_AMQP, RELMQ__PARKING_LIMITED,
			    "it may have a delivery limit, and then looking deletes messages: set rabbitmq.management_url and "
			    "run `relmq setup`, or use `relmq parked`");
	} else if (*limit == RELMQ__LIMIT_RENEW) {
		code = check_renewable(p, work_queue, limit, err);
		if (code == RELMQ_OK)
			code = relmq__parking_fetch(p, err);
	}

	if (code != RELMQ_OK) {
		relmq__parking_close(p);
	} else if (needs_renewal(p, work_queue, limit)) {
		renew(p, limit);
		code = relmq__parking_open(p, settings, work_queue, err);
		p->portion = portion;
	}
	return code;
}

/* Checks the delivery counts again: after a killed session, the message with the highest count need not be in the first
 * block. */
void relmq__limit_close(relmq__parking *p, const char *work_queue, relmq__limit *limit)
{
	relmq__error unread;
	const relmq__rabbitmq_settings settings = p->settings;
	bool due = false;
	if (!p->lost && p->fetched > p->acked)
		due = needs_renewal(p, work_queue, limit);

	relmq__parking_close(p);
	if (!due)
		return;

	if (relmq__parking_open(p, &settings, work_queue, &unread) == RELMQ_OK)
		renew(p, limit);
}
