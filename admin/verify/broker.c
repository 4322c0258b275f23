/* admin/verify/broker.c - the demands on the broker's version. */
#include "admin/verify/verify.h"

enum { RABBITMQ_4_3_3 = 40303 };

void relmq__verify_broker(const relmq__verifier *v)
{
	const relmq__dlx_settings *dlx = &v->settings->dlx;
	unsigned version = v->cluster->version;

	if (version >= RELMQ__RABBITMQ_4_3 && version < RABBITMQ_4_3_3)
		relmq__verifier_found(
		    v, RELMQ__FLAW_OTHER, "RabbitMQ 4.3.0 to 4.3.2 can lose its messages: upgrade to 4.3.3 or later");

	for (size_t i = 0; i < dlx->queue_count; i++) {
		if (dlx->queues[i].retry == RELMQ__RETRY_NATIVE && version < RELMQ__NATIVE_SINCE)
			relmq__verifier_found(v, RELMQ__FLAW_OTHER,
			    "retry \"native\" of queue %s needs RabbitMQ 4.3.3 or later: upgrade, or use \"ladder\"",
			    dlx->queues[i].queue);
	}
}
