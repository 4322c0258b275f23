/* consumer/engine.h - starts the threads of a consumer, runs the receiver on the calling thread, and joins the
 * threads. */
#ifndef RELMQ_CONSUMER_ENGINE_H
#define RELMQ_CONSUMER_ENGINE_H

#include "consumer/shared.h"

enum { RELMQ__PREFETCH_MAX = 2000 }; /* without `concurrency` */

/** Run until relmq__engine_stop(). settings, queues and queue_count are set; the rest is zero.
 *  After RELMQ_ETIMEDOUT threads still run handlers: the process must end, nothing may be freed. */
RELMQ_CHECK relmq_code relmq__engine_run(relmq__engine *e, relmq_error *err);
/** Call after run. False: handlers still use the engine, so its memory must stay. */
bool relmq__engine_free(relmq__engine *e);

#endif
