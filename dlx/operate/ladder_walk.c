/* dlx/operate/ladder_walk.c - walks all queues of a ladder, and drops messages without saving them. */
#include <string.h>

#include "base/error.h"
#include "dlx/operate/operate.h"
#include "dlx/parking/walk.h"
#include "mq/connection.h"
#include "records/ladder_names.h"

static relmq__decision decide(void *arg, relmq__msg *msg, const relmq__parked *what)
{
	const relmq__ladder_walk *s = arg;
	(void) what;
	return s->drops(s->arg, msg, s->in_tier) ? RELMQ__DROP : RELMQ__KEEP;
}

static void meanwhile(void *arg)
{
	const relmq__ladder_walk *s = arg;
	s->meanwhile(s->arg);
}

/* A tier's messages leave by themselves, so only a parking queue must show all that it has counted. */
static relmq_code walk(const relmq__waiting_queue *q, relmq__ladder_walk *s, const char *tier, relmq_error *err)
{
	relmq__walk w = { &q->settings->rabbitmq, q->queue, decide, .meanwhile = meanwhile, .arg = s, .stop = q->stop,
		.limit = tier != NULL ? RELMQ__LIMIT_IGNORE : RELMQ__LIMIT_RENEW, .tier = tier };
	s->in_tier = tier != NULL;

	relmq_code code = relmq__walk_run(&w, err);
	if (code == RELMQ_EBROKER && err->native == AMQP_NOT_FOUND && w.seen == 0)
		return RELMQ_OK;
	if (code != RELMQ_OK || w.enough || !(w.shared || (tier == NULL && w.seen < w.there)))
		return code;

	return relmq__fail_from(err, RELMQ_EBROKER, 0, RELMQ_FROM_AMQP, AMQP_RESOURCE_LOCKED,
	    "another reader may hold messages of %s%s", tier != NULL ? tier : q->queue, tier != NULL ? "" : ".parked");
}

relmq_code relmq__ladder_walk_run(const relmq__waiting_queue *q, relmq__ladder_walk *s, relmq_error *err)
{
	char tiers[sizeof(q->tiers)], name[RELMQ__QUEUE_NAME_SIZE], *rest = memcpy(tiers, q->tiers, sizeof(tiers));
	relmq_code code = RELMQ_OK;
	while (code == RELMQ_OK) {
		const char *tier = strsep(&rest, ",");
		if (tier == NULL || tier[0] == '\0')
			break;

		relmq__ladder_tier_name(name, q->queue, tier);
		code = walk(q, s, name, err);
	}
	return code == RELMQ_OK ? walk(q, s, NULL, err) : code;
}
