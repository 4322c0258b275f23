/* consumer/threads/control.h - the flags that take a consumer's threads through the phases of a stop. Any thread. */
#ifndef RELMQ_CONSUMER_THREADS_CONTROL_H
#define RELMQ_CONSUMER_THREADS_CONTROL_H

#include <stdatomic.h>

#include "base/error.h"
#include "base/queue.h"

typedef struct relmq__control { /* zero at first */
	/* The phases of a stop, in their order. */
	atomic_bool stop;           /* somebody has asked the consumer to stop */
	atomic_bool draining;       /* workers finish what runs and drop what waits */
	atomic_bool quit;           /* all threads but the key scheduler end */
	atomic_bool scheduler_quit; /* the key scheduler ends, after the other threads */

	atomic_bool fatal; /* only an operator can help: see fatal_error */
	relmq__error fatal_error;
	_Atomic(relmq__queue *) to_wake; /* the receiver's mailbox, once it exists */
} relmq__control;

/** Asks the consumer to stop. Async-signal-safe; may be called before the threads start, and after they have ended. */
static inline void relmq__control_stop(relmq__control *c)
{
	atomic_store(&c->stop, true);
	relmq__queue *queue = atomic_load(&c->to_wake);
	if (queue != NULL) /* NULL: the receiver has not begun, and will read `stop` before it sleeps */
		relmq__queue_wake(queue);
}

/** Stops the consumer for a fault that no retry helps, such as a wrong schema or statement. */
static inline void relmq__control_fail(relmq__control *c, const relmq__error *err)
{
	if (!atomic_exchange(&c->fatal, true))
		c->fatal_error = *err;
	relmq__control_stop(c);
}

#endif
