/* dlx/parking/count.c - see count.h. */
#include "dlx/parking/count.h"

#include <poll.h>
#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "base/error.h"
#include "base/log.h"
#include "dlx/ladder/ladder.h"
#include "dlx/parking/close.h"

static relmq_code fail_unanswered(relmq__parking *p, relmq_error *err)
{
	p->lost = true;
	relmq__conn_close(
	    &relmq__parking_holder(p)->conn, false); /* a channel that waits for its queue answers no close */
	if (err->code == RELMQ_ENOMEM || err->native == AMQP_NOT_FOUND || err->native == AMQP_ACCESS_REFUSED)
		return err->code;
	LOG_DEBUG("dlx", "%s", err->text);
	return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, RELMQ__PARKING_UNANSWERED,
	    "queue %.90s does not answer, so its messages are not known: see whether it has a leader "
	    "(rabbitmq-queues quorum_status)",
	    p->queue);
}

/* Counts with a consumer of one message. If that message comes it is the first block, and is not in `info`. */
static relmq_code count_again(relmq__parking *p, relmq__queue_info *info, relmq_error *err)
{
	char name[16];
	(void) snprintf(name, sizeof(name), "relmq.%09u", relmq__parking_holder(p)->blocks++);
	relmq_code code = relmq__parking_make_room(p, 1, err);
	if (code == RELMQ_OK)
		code = relmq__parking_consume(relmq__parking_holder(p), p->queue, name, 1, err);
	if (code == RELMQ_OK)
		code = relmq__parking_count_as_consumer(p, info, err);
	if (code == RELMQ_OK)
		code = relmq__parking_expect_messages(p, info->ready, err);
	if (code == RELMQ_OK && info->ready > 0)
		code = relmq__parking_receive(p, 1, err);
	if (code == RELMQ_OK)
		code = relmq__parking_end_block(p, name, err);
	if (code != RELMQ_OK)
		return fail_unanswered(p, err);
	info->consumers--;
	return RELMQ_OK;
}

/* A queue is empty only when its leader says so and no other reader can hold messages of it. */
static relmq_code confirm_count(relmq__parking *p, relmq__queue_info *info, relmq_error *err)
{
	int64_t end_ms = relmq__now_ms() + RELMQ__PARKING_REQUEUE_MS;
	relmq_code code = RELMQ_OK;
	while (code == RELMQ_OK) {
		if (info->ready == 0 && info->consumers == 0)
			code = count_again(p, info, err);
		if (code != RELMQ_OK || info->ready + p->count > 0 || info->consumers == 0)
			break;
		if (relmq__now_ms() > end_ms)
			return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, RELMQ__PARKING_BUSY,
			    "queue %.90s has another reader, so its messages are not known: "
			    "try again when that reader is done",
			    p->queue);
		(void) poll(NULL, 0, RELMQ__PARKING_POLL_MS);
		code = relmq__ladder_find(&relmq__parking_holder(p)->conn, p->queue, info, err);
	}
	return code;
}

relmq_code relmq__parking_open_counted(
    relmq__parking *p, const relmq__rabbitmq_settings *settings, const char *queue, relmq_error *err)
{
	relmq__queue_info info;
	memset(p, 0, sizeof(*p));
	p->settings = *settings;
	/* No thread sends heartbeats while a person or a slow target is waited for. */
	p->settings.heartbeat_ms = 0;
	(void) snprintf(p->queue, sizeof(p->queue), "%s", queue);
	relmq_code code = relmq__parking_begin(p, &info, err);
	if (code == RELMQ_OK)
		code = confirm_count(p, &info, err);
	if (code == RELMQ_OK && p->count == 0)
		code = relmq__parking_expect_messages(p, info.ready, err);
	if (code != RELMQ_OK) {
		relmq__parking_close(p);
		return code;
	}
	p->there = p->left = info.ready + (uint32_t) p->count;
	p->shared = info.consumers > 0;
	return RELMQ_OK;
}

relmq_code relmq__parking_count(
    const relmq__rabbitmq_settings *settings, const char *queue, uint64_t *ready, relmq_error *err)
{
	relmq__parking p;
	relmq_code code = relmq__parking_open_counted(&p, settings, queue, err);
	if (code != RELMQ_OK)
		return code;
	*ready = p.there;
	relmq__parking_close(&p);
	return RELMQ_OK;
}
