/* admin/broker/verify/queue.c - the demands on one queue of a ladder: its type, its policy, the settings in force, its
 * arguments and its members. Asks no server. */
#include <string.h>

#include "admin/broker/verify/verify.h"
#include "base/minmax.h"
#include "base/shipped.h"
#include "mq/fields.h"

enum { NODE_TIMEOUT_MS = 1'800'000 };

typedef struct subject {
	const relmq__verifier *verifier;
	const relmq__ladder_queue *at;
	relmq__in_force force;
} subject;

#define FOUND(q, kind, ...) relmq__verifier_found((q)->verifier, RELMQ__FLAW_##kind, __VA_ARGS__)

static bool is_work_queue(const subject *q)
{
	return strcmp(q->at->part.name, q->at->ladder->queue) == 0;
}

static const json_t *argument(const subject *q, const char *name)
{
	return json_object_get(json_object_get(q->at->listed, "arguments"), name);
}

/* --- which policies apply --------------------------------------------------------------------- */

static bool fits(const subject *q, const json_t *policy)
{
	relmq__fit fit = relmq__policy_fits(policy, q->at->part.name);
	if (fit == RELMQ__FITS_PERHAPS && is_work_queue(q))
		FOUND(q, DOUBT, "not known whether the pattern of policy %s fits: %s tells",
		    relmq__member_text(policy, "name"), relmq__shipped("rabbit-policies/verify.sh").path);
	return fit == RELMQ__FITS;
}

/* The broker says which policy it applies to a queue that exists, but a dry run has not set relmq's yet. */
static bool broker_names_policy(const subject *q)
{
	return q->at->listed != NULL && !q->verifier->as_if_set;
}

/* Reports the policies that hide relmq's, or may do so at any time. True: one hides it now. */
static bool report_rivals(const subject *q)
{
	const json_t *policies = q->verifier->cluster->policies;
	const char *own = q->at->policy.name;
	const char *applied = relmq__member_text(q->at->listed, "policy");
	bool is_hidden = false;

	for (size_t i = 0; i < json_array_size(policies); i++) {
		const json_t *other = json_array_get(policies, i);
		const char *name = relmq__member_text(other, "name");
		long long priority = relmq__policy_priority(other);
		if (other == q->at->policy.now || priority < RELMQ__POLICY_PRIORITY)
			continue;

		bool is_tie = priority == RELMQ__POLICY_PRIORITY;
		bool hides = strcmp(name, applied) == 0;
		if (!hides && !is_tie && !broker_names_policy(q))
			hides = fits(q, other);
		if (!hides && !(is_tie && fits(q, other)))
			continue;

		relmq__verifier_found(q->verifier, hides ? RELMQ__FLAW_POLICY : RELMQ__FLAW_OTHER,
		    "your policy %s (priority %lld) %s %s: give it a priority below %d, or narrow its pattern", name,
		    priority, is_tie ? "may at any time hide" : "hides", own, RELMQ__POLICY_PRIORITY);
		is_hidden = is_hidden || hides;
	}
	return is_hidden;
}

/* True: relmq's policy is in force, and its definition is known. */
static bool has_own_policy(const subject *q)
{
	const relmq__policy *own = &q->at->policy;
	const char *applied = relmq__member_text(q->at->listed, "policy");

	if (report_rivals(q))
		return false;
	if (!broker_names_policy(q))
		return true;
	if (strcmp(applied, own->name) == 0)
		return own->now != NULL;

	const char *why = "";
	if (own->now != NULL)
		why =
		    "; the broker does not apply it: check its pattern, and remove keys that quorum queues do not have";

	if (applied[0] == '\0')
		FOUND(q, POLICY, "it lacks the policy %s%s", own->name, why);
	else
		FOUND(q, POLICY, "it has the policy %s in place of %s%s", applied, own->name, why);
	return false;
}

/* For a foreign queue whose owner chooses its settings. relmq's policy may be older than that choice. */
static void verify_policy_is_gone(const subject *q, relmq__queue_control control)
{
	const relmq__policy *own = &q->at->policy;
	if (own->now == NULL || q->verifier->as_if_set)
		return;

	if (control == RELMQ__OWNER_DEAD_LETTERS)
		FOUND(q, POLICY,
		    "it has a dead-letter target of its own, which the policy %s changes: `relmq setup` removes that policy",
		    own->name);
	if (control == RELMQ__OWNER_POLICY)
		FOUND(q, POLICY,
		    "your policy %s hides %s: give yours a priority below %d, or let `relmq setup` without --force remove "
		    "relmq's",
		    relmq__member_text(q->at->listed, "policy"), own->name, RELMQ__POLICY_PRIORITY);
}

/* --- demands under relmq's policy ------------------------------------------------------------- */

static void verify_operator_patterns(const subject *q)
{
	const json_t *operators = q->verifier->cluster->operators;
	for (size_t i = 0; i < json_array_size(operators); i++)
		(void) fits(q, json_array_get(operators, i));
}

/* True: no setting differs. */
static bool compare_settings(const subject *q, const relmq__in_force *force, relmq__flaw kind)
{
	relmq__buf lines = { 0 };
	char *rest = NULL;

	relmq__in_force_compare(force, &lines);
	if (lines.failed)
		FOUND(q, OTHER, "its settings were not compared: out of memory");

	bool is_same = lines.len == 0;
	char *line = is_same ? NULL : strtok_r(lines.data, "\n", &rest);
	for (; line != NULL; line = strtok_r(NULL, "\n", &rest))
		relmq__verifier_found(q->verifier, kind, "%s", line);

	relmq__buf_free(&lines);
	return is_same;
}

/* A policy keeps its name when the broker is upgraded, although the new version may need other keys. What an operator
 * policy changes for a foreign queue is for that queue's owner to judge. */
static void verify_settings(const subject *q)
{
	relmq__in_force own = q->force;
	own.without_operators = q->at->part.foreign;

	bool is_same = compare_settings(q, &own, RELMQ__FLAW_POLICY);
	if (is_same && q->at->part.foreign)
		(void) compare_settings(q, &q->force, RELMQ__FLAW_WARNING);
}

/* A wider pattern puts other queues under the policy, and a lower priority lets other policies hide it. */
static void verify_reach(const subject *q)
{
	const relmq__policy *own = &q->at->policy;
	if (own->now != NULL && !q->verifier->as_if_set && !relmq__policy_has_own_reach(own))
		FOUND(q, OTHER,
		    "the policy %s has another pattern or priority than relmq gives it: `relmq setup` with --force restores "
		    "them",
		    own->name);
}

static void verify_consumer_timeout(const subject *q)
{
	const relmq__settings *s = q->verifier->settings;
	const relmq__dlx_queue *ladder = q->at->ladder;
	unsigned version = q->verifier->cluster->version;
	long long handler_ms = relmq__policy_handler_ms(s);
	if (strcmp(q->at->part.kind, "work") != 0)
		return;

	if (version < RELMQ__RABBITMQ_3_12 && is_work_queue(q) && handler_ms >= NODE_TIMEOUT_MS) {
		FOUND(q, DOUBT, "make sure that consumer_timeout in rabbitmq.conf is above %lld", handler_ms);
		return;
	}

	/* From RabbitMQ 4.3 on, the consumer of such a queue asks for a long time-out of its own. */
	bool waits_long = relmq__policy_holds_keys(s, ladder->queue);
	if (waits_long && version >= RELMQ__RABBITMQ_4_3)
		return;

	relmq__setting timeout = relmq__in_force_of(&q->force, "consumer-timeout");
	if (timeout.value != NULL && json_integer_value(timeout.value) <= handler_ms)
		FOUND(q, OTHER, "consumer-timeout must be above the longest handler_timeout, %lld ms: %s", handler_ms,
		    timeout.source);
}

/* --- demands on a queue that relmq declares --------------------------------------------------- */

static void verify_order(const subject *q)
{
	const relmq__settings *s = q->verifier->settings;
	const relmq__dlx_queue *ladder = q->at->ladder;
	if (strcmp(q->at->part.kind, "work") != 0)
		return;

	bool is_ordered = ladder->consumers != RELMQ__CONSUMERS_ALL && s->publisher.ordering != RELMQ__ORDER_NONE;
	bool needs_order = is_ordered || relmq__policy_holds_keys(s, ladder->queue);
	if (needs_order && !json_is_true(argument(q, "x-single-active-consumer")))
		FOUND(q, OTHER,
		    "it has no x-single-active-consumer, so several consumers lose the order of a key: declare it anew");
}

static bool is_same_value(const json_t *listed, const amqp_field_value_t *declared)
{
	switch (declared->kind) {
	case AMQP_FIELD_KIND_UTF8:
		return json_is_string(listed) && relmq__bytes_are(declared->value.bytes, json_string_value(listed));
	case AMQP_FIELD_KIND_BOOLEAN:
		return json_is_true(listed);
	default:
		return json_is_integer(listed) && json_integer_value(listed) == declared->value.i64;
	}
}

/* The first argument in which the queue differs from one that is declared with the part's first `count`; or NULL. */
static const char *other_argument(const subject *q, int count)
{
	/* Every supported broker refuses a declaration that differs in one of these. */
	static const char *const compared[] = { "x-single-active-consumer", "x-message-ttl", "x-dead-letter-exchange",
		"x-dead-letter-routing-key", "x-dead-letter-strategy", "x-overflow", "x-delivery-limit", "x-max-length",
		"x-max-length-bytes", "x-expires", "x-queue-leader-locator", "x-quorum-initial-group-size",
		"x-max-in-memory-length", "x-max-in-memory-bytes" };
	const amqp_table_entry_t *entries = q->at->part.entries;

	for (size_t i = 0; i < sizeof(compared) / sizeof(compared[0]); i++) {
		const json_t *listed = argument(q, compared[i]);
		const amqp_table_entry_t *declared = entries;
		while (declared < entries + count && !relmq__bytes_are(declared->key, compared[i]))
			declared++;

		bool is_same = declared < entries + count ? is_same_value(listed, &declared->value) : listed == NULL;
		if (!is_same)
			return compared[i];
	}
	return NULL;
}

/* Compares as relmq__ladder_compare() does, but without a declaration, which needs the right configure. */
static void verify_arguments(const subject *q)
{
	const relmq__ladder_part *part = &q->at->part;
	const char *differing = other_argument(q, part->count);

	for (int count = 1; differing != NULL && count < part->count; count++) {
		if ((part->enough & 1U << count) != 0 && other_argument(q, count) == NULL)
			return;
	}

	if (differing != NULL)
		FOUND(q, OTHER,
		    "it was declared with another %s than the configuration needs: delete it when it is empty, and run "
		    "`relmq setup`",
		    differing);
}

static void verify_members(const subject *q)
{
	size_t members = json_array_size(json_object_get(q->at->listed, "members"));
	size_t online = json_array_size(json_object_get(q->at->listed, "online"));
	size_t nodes = q->verifier->cluster->nodes;
	size_t wanted = relmq__min(nodes, 3);

	if (members > 0 && members < wanted)
		FOUND(q, OTHER, "it has %zu of %zu members: `rabbitmq-queues grow NODE all` adds one", members, wanted);
	if (online > 0 && 2 * online <= members)
		FOUND(q, OTHER, "only %zu of its %zu members are online: start their nodes", online, members);
}

/* --- all demands ------------------------------------------------------------------------------ */

typedef enum premise {
	UNDER_OWN_POLICY, /* relmq's policy is in force */
	DECLARED_BY_RELMQ /* the queue exists, and is not foreign */
} premise;

static const struct demand {
	premise premise;
	void (*verify)(const subject *q);
} demands[] = {
	{ UNDER_OWN_POLICY, verify_operator_patterns },
	{ UNDER_OWN_POLICY, verify_settings },
	{ UNDER_OWN_POLICY, verify_reach },
	{ UNDER_OWN_POLICY, verify_consumer_timeout },
	{ DECLARED_BY_RELMQ, verify_order },
	{ DECLARED_BY_RELMQ, verify_arguments },
	{ DECLARED_BY_RELMQ, verify_members },
};

void relmq__verify_queue(const relmq__verifier *v, const relmq__ladder_queue *at)
{
	const subject q = { v, at,
		{ v->cluster, &at->policy, at->part.name, at->listed, v->as_if_set,
		    .without_arguments = at->part.foreign } };
	const char *type = relmq__member_text(at->listed, "type");

	relmq__queue_control control = relmq__policy_control(at->ladder, at->listed);
	if (control != RELMQ__RELMQ_CONTROLS) {
		verify_policy_is_gone(&q, control);
		return;
	}

	/* A queue that is down has the name of an Erlang module as its type. */
	if (at->listed != NULL && strstr(type, "quorum") == NULL) {
		FOUND(&q, POLICY, "it is a %s queue: %s converts it", type,
		    relmq__shipped("rabbit-policies/migrate-to-quorum.sh").path);
		return;
	}

	const bool holds[] = {
		[UNDER_OWN_POLICY] = has_own_policy(&q),
		[DECLARED_BY_RELMQ] = at->listed != NULL && !at->part.foreign,
	};
	for (size_t i = 0; i < sizeof(demands) / sizeof(demands[0]); i++) {
		if (holds[demands[i].premise])
			demands[i].verify(&q);
	}
}
