/* admin/broker/policy/in_force.c - works out the settings that a queue has from its policy, the operator's policy and
 * its arguments, and compares them with the wanted policy. */
#include <stdio.h>
#include <string.h>

#include "admin/broker/policy/policy.h"
#include "http/management.h"

static const json_t *own_definition(const relmq__in_force *f)
{
	return json_object_get(f->as_if_set ? f->policy->wanted : f->policy->now, "definition");
}

/* Only the broker knows its choice among equal priorities, and can evaluate every pattern. But the name that it gives
 * may be some seconds old, so the patterns count too. */
static const json_t *operator_definition(const relmq__in_force *f)
{
	if (f->without_operators)
		return NULL;

	const json_t *best =
	    relmq__management_find(f->cluster->operators, relmq__member_text(f->listed, "operator_policy"));
	if (best != NULL && relmq__policy_fits(best, f->queue) == RELMQ__FITS_NOT)
		best = NULL;

	for (size_t i = 0; i < json_array_size(f->cluster->operators); i++) {
		const json_t *policy = json_array_get(f->cluster->operators, i);
		if ((best == NULL || relmq__policy_priority(policy) > relmq__policy_priority(best)) &&
		    relmq__policy_fits(policy, f->queue) == RELMQ__FITS)
			best = policy;
	}

	return json_object_get(best, "definition");
}

/* Merges `value` into a setting as the broker does: of two numbers the lower wins, and a negative one means no limit.
 * For other values `wins` decides. */
static void merge(relmq__setting *s, const json_t *value, bool wins, const char *source)
{
	json_int_t old = json_integer_value(s->value), new = json_integer_value(value);
	if (json_is_integer(s->value) && json_is_integer(value))
		wins = old < 0 || new < 0 ? new > old : new < old;
	if (value != NULL && (wins || s->value == NULL))
		*s = (relmq__setting){ value, source };
}

static relmq__setting in_force(const relmq__in_force *f, const json_t *operators, const char *key)
{
	char name[128];
	relmq__setting s = { json_object_get(own_definition(f), key), "change the policy" };
	(void) snprintf(name, sizeof(name), "x-%s", key);
	merge(&s, json_object_get(operators, key), true, "change the operator policy");
	if (f->without_arguments)
		return s;

	merge(&s, json_object_get(json_object_get(f->listed, "arguments"), name),
	    strncmp(key, "dead-letter-", strlen("dead-letter-")) == 0, "declare the queue anew, without that argument");
	return s;
}

relmq__setting relmq__in_force_of(const relmq__in_force *f, const char *key)
{
	return in_force(f, operator_definition(f), key);
}

static void compare(relmq__buf *out, const char *key, relmq__setting found, const json_t *wanted, const char *harm)
{
	if (found.value == wanted || json_equal(found.value, wanted))
		return;

	relmq__buf_addf(out, "%s is ", key);
	relmq__add_value(out, found.value);
	relmq__buf_adds(out, " and must be ");
	relmq__add_value(out, wanted);
	relmq__buf_addf(
	    out, "%s%s%s: %s\n", harm[0] != '\0' ? " (" : "", harm, harm[0] != '\0' ? ")" : "", found.source);
}

void relmq__in_force_compare(const relmq__in_force *f, relmq__buf *out)
{
	const relmq__policy *p = f->policy;
	const json_t *operators = operator_definition(f);
	const char *key;
	json_t *value;

	json_object_foreach (json_object_get(p->wanted, "definition"), key, value) {
		const json_t *about = json_object_get(json_object_get(p->file, "definition"), key);
		bool fixed = json_object_get(about, "value") != NULL || strstr(key, "delayed-retry-") == key;
		if (fixed || !json_equal(json_object_get(own_definition(f), key), value))
			compare(out, key, in_force(f, operators, key), value, relmq__member_text(about, "else"));
	}

	json_object_foreach (json_object_get(p->file, "definition"), key, value) {
		if (!relmq__policy_key_exists(value, f->cluster->version))
			compare(out, key, in_force(f, operators, key), NULL, relmq__member_text(value, "else"));
	}

	json_object_foreach (json_object_get(p->file, "forbidden"), key, value) {
		compare(out, key, in_force(f, operators, key), NULL, relmq__member_text(value, "why"));
	}
}
