/* admin/broker/policy/policy.c - fills in a policy's file, chooses its keys, and compares it with what the broker
 * has. */
#include "admin/broker/policy/policy.h"

#include <ctype.h>
#include <regex.h>
#include <stdlib.h>
#include <string.h>

#include "base/clock.h"
#include "base/minmax.h"
#include "http/management.h"
#include "mq/topology.h"
#include "settings/settings.h"

enum { HOUR_MS = 3'600'000, TIMEOUT_MAX_MS = 24 * 24 * HOUR_MS };

static const char wide_pattern[] = "pattern_with_partitions";

long long relmq__policy_priority(const json_t *policy)
{
	return json_integer_value(json_object_get(policy, "priority"));
}

void relmq__add_value(relmq__buf *out, const json_t *value)
{
	char *text = json_dumps(value, JSON_ENCODE_ANY);
	relmq__buf_adds(out, text != NULL ? text : "not set");
	out->failed = out->failed || (text == NULL && value != NULL);
	free(text);
}

/* --- the consumer timeout --------------------------------------------------------------------- */

static int64_t external_ms(const relmq__consumer_queue *q)
{
	return relmq__handler_kind_is_external(q->handler.kind) ? q->handler_timeout_ms : 0;
}

int64_t relmq__policy_handler_ms(const relmq__settings *s)
{
	int64_t longest = 0;
	for (size_t i = 0; i < s->consumer.queue_count; i++)
		longest = relmq__max(longest, external_ms(&s->consumer.queues[i]));
	return longest;
}

bool relmq__policy_holds_keys(const relmq__settings *s, const char *queue)
{
	const relmq__consumer_queue *q = relmq__settings_consumed(s, queue);
	return q != NULL && q->on_retry == RELMQ__RETRY_HOLD_KEY;
}

/* In the worst case all prefetched messages of all queues wait for one worker, each takes its whole handler_timeout,
 * and a pause of an hour for Retry-After comes first. */
int64_t relmq__policy_unacked_ms(const relmq__settings *s, const relmq__dlx_queue *q)
{
	const relmq__consumer_settings *c = &s->consumer;
	int64_t sum = 0, prefetch = 0;

	if (relmq__policy_holds_keys(s, q->queue))
		return TIMEOUT_MAX_MS;

	for (size_t i = 0; i < c->queue_count; i++) {
		sum += external_ms(&c->queues[i]);
		prefetch = relmq__max(prefetch, relmq__settings_prefetch(c, c->queues[i].concurrency));
	}
	return sum > 0 ? relmq__min(prefetch * sum + HOUR_MS, TIMEOUT_MAX_MS) : 0;
}

/* --- the wanted policy ------------------------------------------------------------------------ */

/* Appends a name to a JSON string. With `as_pattern`, each special character of a regular expression gets a
 * backslash. */
static void add_name(relmq__buf *out, const char *name, bool as_pattern)
{
	for (; *name != '\0'; name++) {
		bool plain = (unsigned char) *name >= ' ' && *name != '"' && *name != '\\';
		relmq__buf_adds(out, as_pattern && strchr(RELMQ__PATTERN_SIGNS, *name) != NULL ? "\\\\" : "");
		relmq__buf_addf(out, plain ? "%c" : "\\u%04x", (unsigned char) *name);
	}
}

/* The scripts' policies are compiled in, so the program and the scripts have one source. */
static const char work_file[] = {
#embed "../../../rabbit-policies/work.json" suffix(, 0)
};

static const char parked_file[] = {
#embed "../../../rabbit-policies/parked.json" suffix(, 0)
};

static json_t *load_file(const char *kind, const char *queue)
{
	relmq__buf text = { 0 };
	const char *at = strcmp(kind, "work") == 0 ? work_file : parked_file;

	for (const char *placeholder; (placeholder = strstr(at, "@QUEUE")) != NULL;
	     at = strchr(placeholder + 1, '@') + 1) {
		relmq__buf_add(&text, at, (size_t) (placeholder - at));
		add_name(&text, queue, placeholder[strlen("@QUEUE")] != '@');
	}
	relmq__buf_adds(&text, at);

	json_t *file = text.failed ? NULL : json_loadb(text.data, text.len, 0, NULL);
	relmq__buf_free(&text);
	return file;
}

bool relmq__policy_key_exists(const json_t *key, unsigned version)
{
	char *dot = NULL;
	unsigned long major = strtoul(relmq__member_text(key, "since"), &dot, 10);
	return major == 0 || major * 10000 + strtoul(dot + 1, NULL, 10) * 100 <= version;
}

/* Sets the key, or removes it. Takes `value`. */
static bool put(json_t *definition, const char *key, bool wanted, json_t *value)
{
	(void) json_object_del(definition, key);
	bool ok = !wanted || json_object_set(definition, key, value) == 0;
	json_decref(value);
	return ok;
}

/* Copies the keys of a policy's file that fit the broker's version and nodes. While the number of nodes is not known, a
 * key for clusters stays as it is. So does a key that has only an initial value, once it is set. */
static bool put_file_keys(json_t *definition, json_t *keys, const relmq__cluster *c)
{
	const char *name;
	json_t *key;
	bool ok = true;

	json_object_foreach (keys, name, key) {
		json_t *value = json_object_get(key, "value");
		if (value == NULL && json_object_get(definition, name) == NULL)
			value = json_object_get(key, "initial");

		size_t nodes = (size_t) json_integer_value(json_object_get(key, "nodes"));
		if (value != NULL && (nodes == 0 || c->nodes != 0))
			ok = put(definition, name, relmq__policy_key_exists(key, c->version) && nodes <= c->nodes,
			         json_incref(value)) &&
			    ok;
	}
	return ok;
}

/* An existing consumer-timeout stays if it is longer than the longest handler_timeout. */
static bool put_timeout(json_t *definition, const relmq__settings *s, const relmq__dlx_queue *q, unsigned version)
{
	int64_t timeout_ms = relmq__policy_unacked_ms(s, q);
	bool stays = version < RELMQ__RABBITMQ_3_12 || timeout_ms == 0 ||
	    json_integer_value(json_object_get(definition, "consumer-timeout")) > relmq__policy_handler_ms(s);
	return stays || put(definition, "consumer-timeout", true, json_integer(timeout_ms));
}

bool relmq__policy_make(
    const relmq__settings *s, const relmq__dlx_queue *q, const char *kind, const relmq__cluster *c, relmq__policy *out)
{
	bool work = strcmp(kind, "work") == 0, wide = work && q->partitions > 1;

	out->file = load_file(kind, q->queue);
	out->name = relmq__member_text(out->file, "name");
	out->now = relmq__management_find(c->policies, out->name);

	const json_t *old = json_object_get(out->now, "definition");
	json_t *definition = json_is_object(old) ? json_deep_copy(old) : json_object();
	out->wanted = json_pack("{ss ss sO ss si so}", "vhost", s->rabbitmq.vhost, "name", out->name, "pattern",
	    json_object_get(out->file, wide ? wide_pattern : "pattern"), "apply-to",
	    c->version >= RELMQ__RABBITMQ_3_12 ? "quorum_queues" : "queues", "priority", RELMQ__POLICY_PRIORITY,
	    "definition", definition);

	return out->wanted != NULL && put_file_keys(definition, json_object_get(out->file, "definition"), c) &&
	    (!work || put_timeout(definition, s, q, c->version));
}

void relmq__policy_free(relmq__policy *p)
{
	json_decref(p->file);
	json_decref(p->wanted);
}

/* --- other policies --------------------------------------------------------------------------- */

/* Appends "KEY OLD -> NEW" if the key differs. True: both objects have the key, with different values. */
static bool add_change(relmq__buf *out, const char *key, const json_t *now, const json_t *wanted)
{
	const json_t *from = json_object_get(now, key), *to = json_object_get(wanted, key);
	if (json_equal(from, to))
		return false;

	relmq__buf_addf(out, "%s%s ", out->len > 0 ? ", " : "", key);
	relmq__add_value(out, from);
	relmq__buf_adds(out, " -> ");
	relmq__add_value(out, to);
	return from != NULL && to != NULL;
}

bool relmq__policy_has_own_reach(const relmq__policy *p)
{
	const json_t *pattern = json_object_get(p->now, "pattern");
	bool has_own_pattern = json_equal(pattern, json_object_get(p->file, "pattern")) ||
	    json_equal(pattern, json_object_get(p->file, wide_pattern));
	return has_own_pattern && relmq__policy_priority(p->now) == RELMQ__POLICY_PRIORITY;
}

bool relmq__policy_changes(const relmq__policy *p, relmq__buf *out)
{
	json_t *now = json_object_get(p->now, "definition"), *wanted = json_object_get(p->wanted, "definition"), *value;
	const json_t *keys = json_object_get(p->file, "definition");
	const char *key;

	bool chosen = p->now != NULL && !relmq__policy_has_own_reach(p);
	(void) add_change(out, "pattern", p->now, p->wanted);
	(void) add_change(out, "priority", p->now, p->wanted);
	(void) add_change(out, "apply-to", p->now, p->wanted);

	json_object_foreach (wanted, key, value) {
		if (add_change(out, key, now, wanted) && json_object_get(json_object_get(keys, key), "value") != NULL)
			chosen = true;
	}

	json_object_foreach (now, key, value) {
		if (json_object_get(wanted, key) == NULL)
			(void) add_change(out, key, now, wanted);
	}

	return chosen;
}

/* Matches by POSIX rules. The broker's patterns are Perl's, which mean the same unless they have "(?", an escaped
 * letter or digit, or a backslash between brackets. */
static relmq__fit match(const char *pattern, const char *name)
{
	regex_t compiled;
	if (regcomp(&compiled, pattern, REG_EXTENDED | REG_NOSUB) != 0)
		return RELMQ__FITS_PERHAPS;
	relmq__fit fit = regexec(&compiled, name, 0, NULL, 0) == 0 ? RELMQ__FITS : RELMQ__FITS_NOT;
	regfree(&compiled);
	return fit;
}

/* False only if the pattern certainly has no "|" outside parentheses. Such a "|" would begin an alternative that need
 * not start like the pattern. */
static bool may_have_alternatives(const char *pattern)
{
	int depth = 0;

	for (const char *at = pattern; *at != '\0'; at++) {
		if (*at == '\\') {
			if (!ispunct((unsigned char) *++at))
				return true;
		} else if (*at == '[') {
			size_t len = strspn(at + 1, "0123456789-");
			if (len == 0 || at[len + 1] != ']')
				return true;
		} else if (*at == '(') {
			if (at[1] == '?')
				return true;
			depth++;
		} else if (*at == ')') {
			depth--;
		} else if (*at == '|' && depth <= 0) {
			return true;
		}
	}
	return false;
}

/* Whether the pattern demands another beginning than the name has. Each of relmq's policies is compared with each
 * queue, and this test spares nearly all of those pairs the compilation of a regular expression. */
static bool begins_otherwise(const char *pattern, const char *name)
{
	if (pattern[0] != '^')
		return false;

	for (const char *at = pattern + 1; *at != '\0'; at++, name++) {
		if (*at == '\\' && ispunct((unsigned char) at[1]))
			at++;
		else if (strchr(RELMQ__PATTERN_SIGNS, *at) != NULL)
			return false;

		if (*at == *name)
			continue;

		const char *next = at + 1;
		while ((*next & 0xc0) == 0x80) /* the rest of a character of several bytes */
			next++;
		bool is_optional = *next != '\0' && strchr("?*+{", *next) != NULL;
		return !is_optional && !may_have_alternatives(pattern);
	}
	return false;
}

relmq__fit relmq__policy_fits(const json_t *policy, const char *queue)
{
	static const char *const not_for_quorum[] = { "ha-mode", "queue-mode", "queue-master-locator", "max-priority",
		"max-age" };
	const char *to = relmq__member_text(policy, "apply-to"), *pattern = relmq__member_text(policy, "pattern");

	if (begins_otherwise(pattern, queue))
		return RELMQ__FITS_NOT;
	if (strcmp(to, "all") != 0 && strcmp(to, "queues") != 0 && strcmp(to, "quorum_queues") != 0)
		return RELMQ__FITS_NOT;

	for (size_t i = 0; i < sizeof(not_for_quorum) / sizeof(not_for_quorum[0]); i++)
		if (json_object_get(json_object_get(policy, "definition"), not_for_quorum[i]) != NULL)
			return RELMQ__FITS_NOT;

	if (match("\\(\\?|\\\\[[:alnum:]]|(^|[^\\])\\[[^]]*\\\\", pattern) != RELMQ__FITS_NOT)
		return RELMQ__FITS_PERHAPS;
	return match(pattern, queue);
}
