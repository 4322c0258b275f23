/* admin/setup/verify.c - reports what is wrong with a queue: its type, its members, other policies, and the settings
 * in force. rabbit-policies/lib/verify.jq does the same for verify.sh. */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "admin/setup/broker.h"
#include "program/program.h"

enum { NODE_TIMEOUT_MS = 1800000, RABBITMQ_4_3 = 40300, RABBITMQ_4_3_3 = 40303 };

typedef struct look {
	relmq__setup *setup;
	const relmq__place *at;
	relmq__in_force force;
} look;

__attribute__((format(printf, 2, 3))) static void fault(const look *l, const char *format, ...)
{
	char text[768];
	va_list args;
	va_start(args, format);
	(void) vsnprintf(text, sizeof(text), format, args);
	va_end(args);
	(void) relmq__program_fail("setup: queue %s: %s", l->at->part.name, text);
	l->setup->faults++;
}

/* --- which policies apply --------------------------------------------------------------------- */

static bool fits(const look *l, const json_t *policy)
{
	relmq__fit fit = relmq__policy_fits(policy, l->at->part.name);
	if (fit == RELMQ__FITS_PERHAPS && strcmp(l->at->part.name, l->at->ladder->queue) == 0)
		(void) relmq__program_fail(
		    "setup: queue %s: not known whether the pattern of policy %s fits: verify.sh tells",
		    l->at->part.name, relmq__member_text(policy, "name"));
	return fit == RELMQ__FITS;
}

/* Reports other policies that hide relmq's; for an existing queue, the broker says which policy it applies. False:
 * relmq's policy may not be in force. */
static bool check_other_policies(const look *l)
{
	const relmq__place *at = l->at;
	const char *applied = relmq__member_text(at->listed, "policy");
	bool asked = at->listed != NULL && !l->setup->dry_run;
	int before = l->setup->faults;

	for (size_t i = 0; i < json_array_size(l->setup->cluster.policies); i++) {
		const json_t *other = json_array_get(l->setup->cluster.policies, i);
		const char *name = relmq__member_text(other, "name");
		bool tie = relmq__policy_priority(other) == RELMQ__POLICY_PRIORITY;
		if (other == at->policy.now || relmq__policy_priority(other) < RELMQ__POLICY_PRIORITY)
			continue;
		if (strcmp(name, applied) == 0 || ((tie || !asked) && fits(l, other)))
			fault(l,
			    "your policy %s (priority %lld) %s %s: give it a priority below %d, or narrow its pattern",
			    name, relmq__policy_priority(other), tie ? "may at any time hide" : "hides",
			    at->policy.name, RELMQ__POLICY_PRIORITY);
	}

	if (asked && l->setup->faults == before && strcmp(applied, at->policy.name) != 0)
		fault(l, "the broker does not apply %s: remove keys from it that quorum queues do not have",
		    at->policy.name);
	return l->setup->faults == before;
}

static void warn_of_operators(const look *l)
{
	for (size_t i = 0; i < json_array_size(l->setup->cluster.operators); i++)
		(void) fits(l, json_array_get(l->setup->cluster.operators, i));
}

/* --- what is in force ------------------------------------------------------------------------- */

static void check_keys(const look *l)
{
	relmq__buf lines = { 0 };
	char *rest = NULL;

	relmq__in_force_compare(&l->force, &lines);
	if (lines.failed)
		fault(l, "out of memory");
	char *line = lines.len > 0 ? strtok_r(lines.data, "\n", &rest) : NULL;
	for (; line != NULL; line = strtok_r(NULL, "\n", &rest))
		fault(l, "%s", line);

	relmq__buf_free(&lines);
}

/* Checks the order of keys, the consumer timeout and the broker's version for a work queue. The other arguments of
 * relmq's own queues were already compared by declaring them. */
static void check_work(const look *l)
{
	const relmq__settings *s = l->setup->settings;
	unsigned version = l->setup->cluster.version;
	bool holds = relmq__policy_holds_keys(s, l->at->ladder->queue);
	bool ordered = l->at->ladder->consumers != RELMQ__CONSUMERS_ALL && s->publisher.ordering != RELMQ__ORDER_NONE;
	bool long_timeouts = version >= RABBITMQ_4_3 && (holds || l->at->ladder->retry == RELMQ__RETRY_NATIVE);
	relmq__setting timeout = relmq__in_force_of(&l->force, "consumer-timeout");
	long long handler_ms = relmq__policy_handler_ms(s);

	if (l->at->listed != NULL && (holds || ordered) &&
	    !json_is_true(json_object_get(json_object_get(l->at->listed, "arguments"), "x-single-active-consumer")))
		fault(l,
		    "it has no x-single-active-consumer, so several consumers lose the order of a key: declare it anew");

	if (version < RELMQ__RABBITMQ_3_12 && !l->at->part.partition && handler_ms >= NODE_TIMEOUT_MS)
		(void) relmq__program_fail(
		    "setup: queue %s: make sure that consumer_timeout in rabbitmq.conf is above %lld", l->at->part.name,
		    handler_ms);
	else if (!long_timeouts && timeout.value != NULL && json_integer_value(timeout.value) <= handler_ms)
		fault(l, "consumer-timeout must be above the longest handler_timeout, %lld ms: %s", handler_ms,
		    timeout.source);

	if (version >= RABBITMQ_4_3 && version < RABBITMQ_4_3_3 && !l->at->part.partition)
		fault(l, "RabbitMQ 4.3.0 to 4.3.2 can lose its messages: upgrade to 4.3.3 or later");
}

static void check_members(const look *l)
{
	size_t members = json_array_size(json_object_get(l->at->listed, "members"));
	size_t online = json_array_size(json_object_get(l->at->listed, "online"));
	size_t wanted = l->setup->cluster.nodes < 3 ? l->setup->cluster.nodes : 3;
	if (members > 0 && members < wanted)
		fault(l, "it has %zu of %zu members: `rabbitmq-queues grow NODE all` adds one", members, wanted);
	if (online > 0 && 2 * online <= members)
		fault(l, "only %zu of its %zu members are online: start their nodes", online, members);
}

bool relmq__setup_verify(relmq__setup *setup, const relmq__place *at)
{
	look l = { setup, at,
		{ &setup->cluster, &at->policy, at->part.name, at->listed, at->part.delay_ms, setup->dry_run } };
	const char *type = relmq__member_text(at->listed, "type");

	if (at->listed == NULL && !setup->dry_run && !at->part.foreign) {
		fault(&l, "the management API does not list it: check that rabbitmq.management_url is this broker's");
	} else if (relmq__policy_is_foreign_classic(at->ladder, at->listed)) {
		relmq__setup_say_classic(setup, at->ladder, at->listed);
	} else if (at->listed != NULL && strstr(type, "quorum") == NULL) {
		fault(&l, "it is a %s queue: rabbit-policies/migrate-to-quorum.sh converts it", type);
	} else if (check_other_policies(&l)) {
		warn_of_operators(&l);
		check_keys(&l);
		check_members(&l);
		if (strcmp(at->part.kind, "work") == 0)
			check_work(&l);
	}
	return true;
}
