/* consumer/delivery/failure_history.h - what is known against a message after a failure that the service may have
 * caused. Only queue/breaker.c judges it. The message's row in message_deferred stores it, so it outlasts the
 * process. */
#ifndef RELMQ_CONSUMER_DELIVERY_FAILURE_HISTORY_H
#define RELMQ_CONSUMER_DELIVERY_FAILURE_HISTORY_H

#include <stdint.h>

constexpr int64_t RELMQ__NEVER = INT64_MIN; /* the time of an event that has not happened; lies before any other */

typedef struct relmq__failure_history { /* zero for a new message; times are monotonic, and may be negative */
	bool waits;                     /* the message waits for the service, and new messages go first */
	bool has_failed;                /* false for a message that waits without having been called */
	unsigned strikes;               /* failures since its last attempt while the service accepted other messages */
	int64_t judged_us;              /* with `waits`: its first failure, its last strike, or when it began to wait */
	int64_t failing_us;             /* its first failure that reached the service; 0: there was none */
} relmq__failure_history;

typedef struct relmq__call_start { /* what was true when a call began */
	uint64_t number;           /* of the call, from 1 */
	int64_t began_us;
	int64_t succeeded_us; /* the start of the last finished call, if that was a success; else RELMQ__NEVER */
	bool is_probe;
} relmq__call_start;

#endif
