/* relmq/log.h - where the library's log lines go. The library is silent until a sink is set. */
#ifndef RELMQ_LOG_H
#define RELMQ_LOG_H

#include <relmq/error.h>

#ifdef __cplusplus
extern "C" {
#endif

/** How important a log line is. */
typedef enum relmq_log_level {
	RELMQ_LOG_ERROR = 0, /**< a failure that needs attention */
	RELMQ_LOG_WARN,      /**< a failure or a risk, after which relmq goes on */
	RELMQ_LOG_INFO,      /**< a normal event, such as a start or a stop */
	RELMQ_LOG_DEBUG      /**< a detail for finding faults */
} relmq_log_level;

/**
 * A sink: the application's function that receives each log line.
 *
 * @param subject the part that logs, such as "store", "wire" or "worker"; a static string.
 * @param text    one line without a newline; borrowed, copy what you keep.
 *
 * Any thread of the library may call the sink, and several threads may do so at once. That thread does nothing else
 * meanwhile, and may have a transaction open, or hold a lock of relmq. So the sink must not call relmq, and must not
 * block: a write to a pipe that nobody reads would stop the messages, and keep their rows locked. If your log can hang,
 * pass the line to a bounded queue, and drop it when that is full.
 */
typedef void (*relmq_log_fn)(relmq_log_level level, const char *subject, const char *text, void *arg);

/** Set the sink, once, before any other call of relmq. The sink gets the lines up to the level `max`. With a NULL `fn`
 *  the library stays silent. */
RELMQ_API void relmq_log_set(relmq_log_fn fn, relmq_log_level max, void *arg);

#ifdef __cplusplus
}
#endif
#endif
