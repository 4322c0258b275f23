/* admin/problems/policies.h - asks RabbitMQ's management API whether relmq's policies apply to a ladder.
 * AMQP does not show policies. The contents of the policies are left to `relmq setup` and verify.sh. */
#ifndef RELMQ_ADMIN_PROBLEMS_POLICIES_H
#define RELMQ_ADMIN_PROBLEMS_POLICIES_H

#include <jansson.h>

#include "settings/values.h"

typedef enum relmq__policy_state {
	RELMQ__POLICY_NOT_KNOWN = 0,
	RELMQ__POLICY_APPLIED,
	RELMQ__POLICY_MISSING
} relmq__policy_state;

typedef struct relmq__policy_check {
	relmq__policy_state state;
	int64_t unacknowledged; /* of the work queue, some seconds ago; 0 if not known */
	size_t subscribers;     /* of the work queue, with those that stand by; 0 if not known */
	char text[900];         /* which queue lacks which policy, or why that is not known */
} relmq__policy_check;

/** Lists all queues for a caller that checks so many `ladders` that this is cheaper than asking about each queue.
 *  Otherwise, and after a failure, returns NULL. The caller owns the list. */
json_t *relmq__policies_list(const relmq__rabbitmq_settings *broker, size_t ladders, int64_t deadline_ms);
/** Checks the work queue, its ladder and its configured partitions at `management_url`, with the account and the TLS
 *  files of `broker`. Returns by `deadline_ms` (relmq__now_ms), which several calls may share. Borrows `all`, which
 *  is that list or NULL. */
void relmq__policies_check(const relmq__rabbitmq_settings *broker, const relmq__dlx_queue *ladder, json_t *all,
    int64_t deadline_ms, relmq__policy_check *out);

#endif
