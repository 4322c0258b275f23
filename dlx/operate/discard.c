/* dlx/operate/discard.c - walks a parking queue, and drops messages without saving them. */
#include "base/error.h"
#include "dlx/operate/operate.h"
#include "dlx/parking/walk.h"
#include "mq/connection.h"

static relmq__decision decide(void *arg, relmq__msg *msg, const relmq__parked *what)
{
	const relmq__discarder *s = arg;
	(void) what;
	return s->drops(s->arg, msg) ? RELMQ__DROP : RELMQ__KEEP;
}

static void meanwhile(void *arg)
{
	const relmq__discarder *s = arg;
	s->meanwhile(s->arg);
}

relmq_code relmq__discard_parked(
    const relmq__rabbitmq_settings *broker, const char *queue, relmq__discarder *s, relmq__error *err)
{
	relmq__walk w = { broker, queue, decide, .meanwhile = meanwhile, .arg = s, .stop = s->stop,
		.limit = RELMQ__LIMIT_RENEW };

	relmq_code code = relmq__walk_run(&w, err);
	if (code == RELMQ_EBROKER && err->native == AMQP_NOT_FOUND && w.seen == 0)
		return RELMQ_OK;
	if (code != RELMQ_OK || w.enough || (!w.shared && w.seen >= w.there))
		return code;

	return relmq__fail_from(err, RELMQ_EBROKER, 0, RELMQ_FROM_AMQP, AMQP_RESOURCE_LOCKED,
	    "another reader may hold messages of %s.parked", queue);
}
