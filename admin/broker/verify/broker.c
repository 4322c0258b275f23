/* admin/broker/verify/broker.c - the demands on the broker's version. */
#include "admin/broker/verify/verify.h"

enum { RABBITMQ_4_3_3 = 40303 };

void relmq__verify_broker(const relmq__verifier *v)
{
	unsigned version = v->cluster->version;

	if (version >= RELMQ__RABBITMQ_4_3 && version < RABBITMQ_4_3_3)
		relmq__verifier_found(
		    v, RELMQ__FLAW_OTHER, "RabbitMQ 4.3.0 to 4.3.2 can lose its messages: upgrade to 4.3.3 or later");
}
