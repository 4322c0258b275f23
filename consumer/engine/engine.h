/* consumer/engine/engine.h - owns the parts that the threads of a consumer share, and gives each thread those that it
 * uses. Starts the threads, runs the receiver on the calling thread, and joins the threads. */
#ifndef RELMQ_CONSUMER_ENGINE_ENGINE_H
#define RELMQ_CONSUMER_ENGINE_ENGINE_H

#include "consumer/threads/control.h"
#include "consumer/threads/session_pool.h"

typedef struct relmq__engine {
	/* Set by the engine's creator. All other members start as zero. */
	const relmq__settings *settings;
	relmq__work_queue *queues; /* configured, and with their handlers */
	size_t queue_count;
	sigset_t handler_mask; /* the signals that are blocked while a C handler runs */

	relmq__control control;
	relmq__mailboxes mailboxes;
	relmq__session_pool sessions;
	relmq__totals stats;
	atomic_bool recorder_error_logged;
	struct relmq__engine_threads *threads; /* NULL: no thread runs */
} relmq__engine;

/** Runs until relmq__control_stop().
 *  After RELMQ_ETIMEDOUT threads still run handlers: the process must end, nothing may be freed. */
[[nodiscard]] relmq_code relmq__engine_run(relmq__engine *e, relmq__error *err);
/** Call after relmq__engine_run(). False: handlers still use the engine, so its memory must stay. */
bool relmq__engine_free(relmq__engine *e);
/** May be called by any thread, at any time before relmq__engine_free(). */
void relmq__engine_stats_read(const relmq__engine *e, relmq_consumer_stats *out);

#endif
