/* admin/broker/policy/foreign.c - decides whether a foreign work queue comes under relmq's policy, and says what it
 * lacks.
 *
 * The broker applies one policy to a queue, and merges it with the queue's arguments key by key. So relmq's policy
 * would hide the owner's, would give the owner's dead-letter exchange the routing key of the parking queue, and would
 * make a full queue refuse its publishers. It is set only where it takes nothing from the owner.
 * rabbit-policies/lib/policy.jq has the same rule. */
#include <string.h>

#include "admin/broker/policy/policy.h"
#include "http/management.h"
#include "records/queues/ladder_names.h"

static bool has_own_dead_letter_target(const relmq__dlx_queue *q, const json_t *arguments)
{
	char parking[RELMQ__QUEUE_NAME_SIZE];
	const json_t *routing_key = json_object_get(arguments, "x-dead-letter-routing-key");

	relmq__ladder_parked_name(parking, q->queue);
	if (relmq__member_text(arguments, "x-dead-letter-exchange")[0] != '\0')
		return true;
	return json_is_string(routing_key) && strcmp(json_string_value(routing_key), parking) != 0;
}

static bool drops_when_full(const json_t *arguments)
{
	bool has_limit = json_object_get(arguments, "x-max-length") != NULL ||
	    json_object_get(arguments, "x-max-length-bytes") != NULL;
	return has_limit && strcmp(relmq__member_text(arguments, "x-overflow"), "reject-publish") != 0;
}

static bool is_own_policy(const relmq__dlx_queue *q, const char *policy)
{
	static const char prefix[] = "relmq.work.";
	return strncmp(policy, prefix, strlen(prefix)) == 0 && strcmp(policy + strlen(prefix), q->queue) == 0;
}

/* A queue that is down has the name of an Erlang module as its type. */
relmq__queue_control relmq__policy_control(const relmq__dlx_queue *q, const json_t *listed)
{
	const char *type = relmq__member_text(listed, "type");
	const char *applied = relmq__member_text(listed, "policy");

	if (q->work_queue != RELMQ__QUEUE_FOREIGN || strcmp(relmq__member_text(listed, "name"), q->queue) != 0)
		return RELMQ__RELMQ_CONTROLS;

	if (strstr(type, "classic") != NULL)
		return RELMQ__OWNER_CLASSIC;
	if (strstr(type, "quorum") == NULL)
		return RELMQ__RELMQ_CONTROLS;

	const json_t *arguments = json_object_get(listed, "arguments");
	if (has_own_dead_letter_target(q, arguments))
		return RELMQ__OWNER_DEAD_LETTERS;
	if (is_own_policy(q, applied))
		return RELMQ__RELMQ_CONTROLS;
	if (applied[0] != '\0')
		return RELMQ__OWNER_POLICY;
	return drops_when_full(arguments) ? RELMQ__OWNER_OVERFLOW : RELMQ__RELMQ_CONTROLS;
}

/* --- what the queue lacks --------------------------------------------------------------------- */

static void add_classic(const json_t *listed, relmq__buf *out)
{
	relmq__buf_addf(out,
	    "%s a classic queue, it keeps its own policy and arguments, and lacks a quorum queue's replication, delivery "
	    "limit and safe dead-lettering; relmq retries and parks, but not what the broker expires or drops",
	    listed != NULL ? "as" : "if it is");

	if (json_is_false(json_object_get(listed, "durable")))
		relmq__buf_adds(out, "; it is not durable, so a restart of the broker loses its messages");
}

static void add_clause(relmq__buf *out, const char *clause)
{
	relmq__buf_addf(out, "%s%s", out->len > 0 ? "; " : "", clause);
}

/* These arguments count under any policy. */
static void add_arguments(const json_t *arguments, relmq__buf *out)
{
	static const char *const effects[][2] = {
		{ "x-expires", "its x-expires deletes it with its messages when it is unused" },
		{ "x-message-ttl", "its x-message-ttl takes messages out that have waited too long" },
		{ "x-delivery-limit", "its x-delivery-limit can take a message out sooner than relmq would" },
		{ "x-consumer-timeout", "its x-consumer-timeout must outlast the slowest handler" },
		{ "x-dead-letter-strategy", "its x-dead-letter-strategy decides whether a dead letter can be lost" },
	};

	for (size_t i = 0; i < sizeof(effects) / sizeof(effects[0]); i++) {
		if (json_object_get(arguments, effects[i][0]) != NULL)
			add_clause(out, effects[i][1]);
	}
}

void relmq__foreign_lacks(const relmq__dlx_queue *q, const json_t *listed, relmq__buf *out)
{
	static const char unparked[] =
	    "relmq retries and parks, but not what the broker expires, drops or has delivered too often";
	const json_t *arguments = json_object_get(listed, "arguments");

	relmq__queue_control owner = listed != NULL ? relmq__policy_control(q, listed) : RELMQ__OWNER_CLASSIC;
	switch (owner) {
	case RELMQ__OWNER_CLASSIC:
		add_classic(listed, out);
		break;
	case RELMQ__OWNER_DEAD_LETTERS:
		relmq__buf_addf(out,
		    "as a quorum queue with a dead-letter target of its own, it keeps its own policy and arguments, and "
		    "lacks relmq's policy; %s, which goes to that target",
		    unparked);
		break;
	case RELMQ__OWNER_POLICY:
		relmq__buf_addf(out,
		    "as a quorum queue with the policy %s, it keeps that policy and its arguments, and lacks relmq's "
		    "policy; %s, which is deleted unless that policy has a dead-letter exchange",
		    relmq__member_text(listed, "policy"), unparked);
		break;
	case RELMQ__OWNER_OVERFLOW:
		relmq__buf_addf(out,
		    "as a quorum queue that drops messages when it is full, it keeps its arguments, and lacks relmq's "
		    "policy; %s, which is deleted",
		    unparked);
		break;
	case RELMQ__RELMQ_CONTROLS:
		if (drops_when_full(arguments))
			add_clause(
			    out, "under relmq's policy it refuses new messages when it is full, and drops no old ones");
		break;
	}
	add_arguments(arguments, out);

	bool has_one_consumer = json_is_true(json_object_get(arguments, "x-single-active-consumer"));
	if (!has_one_consumer && q->consumers != RELMQ__CONSUMERS_ALL)
		add_clause(out, "without x-single-active-consumer, several consumers lose the order of a key");
}
