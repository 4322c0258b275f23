/* consumer/handlers/embedded/embedded.c - the `embedded` kind. Its function is in an application that links the library
 * (consumer/api/consumer_api.c), so no program of relmq can open it. */
#include "base/error.h"
#include "consumer/handlers/factory.h"

static relmq_code refuse(
    relmq__handler **out, const relmq__settings *s, const relmq__consumer_queue *q, relmq__error *err)
{
	(void) out, (void) s, (void) q;
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "its handler is embedded, so only your service can run it: test it there with relmq_test_deliver()");
}

const relmq__handler_factory relmq__embedded_factory = { .open = refuse };
