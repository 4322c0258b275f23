/* admin/health/inspect/policies.h - asks RabbitMQ's management API about a ladder's queues and their policies, and
 * verifies them as `relmq setup` does. AMQP does not show policies. */
#ifndef RELMQ_ADMIN_HEALTH_INSPECT_POLICIES_H
#define RELMQ_ADMIN_HEALTH_INSPECT_POLICIES_H

#include "admin/broker/verify/flaw.h"

typedef enum relmq__policy_state {
	RELMQ__POLICY_NOT_KNOWN = 0,
	RELMQ__POLICY_APPLIED,
	RELMQ__POLICY_MISSING
} relmq__policy_state;

typedef struct relmq__policy_check {
	relmq__policy_state state;
	int64_t unacknowledged;            /* of the work queue, some seconds ago; 0 if not known */
	size_t subscribers;                /* of the work queue, with those that stand by; 0 if not known */
	bool limits_known, has_limit;      /* of the work queue's length, at which it refuses messages */
	char text[RELMQ__FLAW_SIZE];       /* which queue lacks which policy or setting, or why that is not known */
	char other_flaw[RELMQ__FLAW_SIZE]; /* the first flaw that is not of a policy; or "" */
	bool is_verified;                  /* each queue was verified, so there is no flaw but these */
	bool lacks_nodes; /* as in relmq__policy_facts; a queue with too few members then goes unnoticed */
} relmq__policy_check;

/** What the checks of one inspection share. */
typedef struct relmq__policy_facts {
	const relmq__settings *settings;
	int64_t deadline_ms; /* of all requests, by relmq__now_ms() */
	relmq__cluster cluster;
	bool lacks_nodes; /* a request for the number of nodes has failed */
	char why[640];    /* why the cluster's policies are not known; or "" */
	json_t *queues;   /* all queues of the virtual host; NULL: each check asks for its own ladder */
} relmq__policy_facts;

/** Reads the policies at `management_url`, if `asks` is set. `version` is the broker's. Cannot fail: the checks say
 *  what is not known. */
void relmq__policies_begin(
    relmq__policy_facts *v, const relmq__settings *s, unsigned version, bool asks, int64_t deadline_ms);
/** Reads all queues, if so many `ladders` are checked that this is cheaper than asking about each. */
void relmq__policies_list_queues(relmq__policy_facts *v, size_t ladders);
/** Checks the work queue, its ladder and its configured partitions. Returns by the deadline in `v`. */
void relmq__policies_check(const relmq__policy_facts *v, const relmq__dlx_queue *ladder, relmq__policy_check *out);
void relmq__policies_end(relmq__policy_facts *v);

#endif
