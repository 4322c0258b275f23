/* consumer/queue/turns.h - keeps workers from spending their time in deadlocks with each other.
 *
 * Messages of different keys may share rows, such as those of a stock. Two batches then nearly always lock some of them
 * in different orders. So after a deadlock the next transactions of the queue take turns: one runs its handlers and
 * commits while the others wait. The number of such transactions doubles while deadlocks recur.
 *
 * A process has one turn, because the rows may be shared between queues, too. Turns only save time; nothing is wrong if
 * two transactions run together. Knows no session and no message. Any thread. */
#ifndef RELMQ_CONSUMER_QUEUE_TURNS_H
#define RELMQ_CONSUMER_QUEUE_TURNS_H

#include <stdatomic.h>
#include <stdint.h>

typedef struct relmq__turns {  /* of one queue; zero at first */
	_Atomic unsigned span; /* transactions that take turns after a deadlock; 0: none has happened lately */
	unsigned count;        /* transactions since the deadlock that set `span` */
	bool logged;
} relmq__turns;

/** Call before the handlers run. Returns the turn's number, or 0 if the queue takes no turns. Waits a few seconds at
 *  most, and for each holder of the turn only as long as that holder's `hold_ms`. */
uint64_t relmq__turns_take(relmq__turns *t, int64_t hold_ms, const atomic_bool *draining);
/** Call after COMMIT or ROLLBACK, also without a turn. `queue` is the name for the log. */
void relmq__turns_give_back(relmq__turns *t, uint64_t turn, bool deadlock, const char *queue);

#endif
