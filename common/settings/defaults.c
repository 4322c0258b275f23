/* settings/defaults.c - the values that the key `defaults` stands for. A released list never changes. */
#include <string.h>

#include "base/log.h"
#include "settings/settings.h"

enum { WORKERS_0_6 = 4 }; /* a transaction for each message mostly waits; docs/PERFORMANCE.md compares other numbers */

typedef struct recommendation {
	const char *path, *name;
	int value;       /* the index of `name`; without `defaults`, each of these keys has its first choice */
	size_t at, open; /* offsets of the key's value, and of the bool that says that nobody has set the key */
	bool (*suits)(const relmq__settings *s, const relmq__consumer_queue *q); /* NULL: a key outside the queues */
	int since; /* relmq__defaults: the first list that has this value */
} recommendation;

static bool has_sql(const relmq__settings *s, const relmq__consumer_queue *q)
{
	(void) s;
	return q->handler.kind == RELMQ__HANDLER_SQL;
}

/* A foreign queue may lack the single active consumer that hold_key needs. */
static bool keeps_order(const relmq__settings *s, const relmq__consumer_queue *q)
{
	const relmq__dlx_queue *ladder = relmq__settings_dlx(s, q->queue);
	return q->consumers != RELMQ__CONSUMERS_ALL && s->publisher.ordering != RELMQ__ORDER_NONE &&
	    (ladder == NULL || ladder->work_queue != RELMQ__QUEUE_FOREIGN);
}

static bool is_any(const relmq__settings *s, const relmq__consumer_queue *q)
{
	(void) s;
	(void) q;
	return true;
}

/* From 0.6 on, a queue with one attempt does not take errors for an outage, in which the handler would run again. */
static bool may_repeat(const relmq__settings *s, const relmq__consumer_queue *q)
{
	return q->max_attempts > 1 || s->defaults == RELMQ__DEFAULTS_0_5;
}

#define AT(S, member) offsetof(relmq__##S, member), offsetof(relmq__##S, member##_unset)
/* The entries for one key stand together, in the order of their releases. The last one that applies counts. */
static const recommendation list[] = {
	{ "consumer.queues[].handler.missing", "reject", RELMQ__MISSING_REJECT, AT(consumer_queue, handler.missing),
	    has_sql, RELMQ__DEFAULTS_0_5 },
	{ "consumer.queues[].on_retry", "hold_key", RELMQ__RETRY_HOLD_KEY, AT(consumer_queue, on_retry), keeps_order,
	    RELMQ__DEFAULTS_0_5 },
	{ "consumer.queues[].on_error", "outage", RELMQ__ERROR_OUTAGE, AT(consumer_queue, on_error), may_repeat,
	    RELMQ__DEFAULTS_0_5 },
	{ "consumer.queues[].on_error", "by_cause", RELMQ__ERROR_BY_CAUSE, AT(consumer_queue, on_error), may_repeat,
	    RELMQ__DEFAULTS_0_7 },
	{ "consumer.queues[].isolation", "server", RELMQ__LEVEL_SERVER, AT(consumer_queue, isolation), is_any,
	    RELMQ__DEFAULTS_0_6 },
	{ "publisher.keyed_priority", "drop", RELMQ__PRIORITY_DROP, AT(settings, publisher.keyed_priority), NULL,
	    RELMQ__DEFAULTS_0_5 },
	{ "publisher.indexes", "needed", RELMQ__INDEXES_NEEDED, AT(settings, publisher.indexes), NULL,
	    RELMQ__DEFAULTS_0_5 },
	{ "publisher.unroutable.default", "set_aside", RELMQ__UNROUTABLE_SET_ASIDE,
	    AT(settings, publisher.unroutable.otherwise), NULL, RELMQ__DEFAULTS_0_5 },
};
enum { COUNT = sizeof(list) / sizeof(list[0]) };

static bool is_open(const recommendation *r, const void *base)
{
	return *((const bool *) base + r->open);
}

static void choose(const recommendation *r, void *base, bool recommended)
{
	if (is_open(r, base))
		*(int *) (void *) ((char *) base + r->at) = recommended ? r->value : 0;
}

void relmq__settings_apply_defaults(relmq__settings *s)
{
	if (!relmq__settings_has_defaults(s))
		return;

	s->mysql.follows_sql_mode = s->mysql.refuses_cleartext = s->defaults >= RELMQ__DEFAULTS_0_6;
	s->mysql.sends_ahead = s->defaults >= RELMQ__DEFAULTS_0_7;
	s->mysql.unmarks_commands = s->defaults >= RELMQ__DEFAULTS_0_7;
	s->serve.limits_former_secrets = s->defaults >= RELMQ__DEFAULTS_0_7;
	if (s->consumer.workers_unset && s->defaults >= RELMQ__DEFAULTS_0_6)
		s->consumer.workers = WORKERS_0_6;

	for (size_t i = 0; i < s->reconcile.server_count; i++) {
		s->reconcile.servers[i].mysql.refuses_cleartext = s->mysql.refuses_cleartext;
		s->reconcile.servers[i].mysql.unmarks_commands = s->mysql.unmarks_commands;
	}
	for (size_t i = 0; i < s->consumer.queue_count; i++)
		s->consumer.queues[i].defaults = s->defaults;

	for (const recommendation *r = list; r < list + COUNT; r++) {
		if (r->since > s->defaults)
			continue;
		if (r->suits == NULL)
			choose(r, s, true);
		for (size_t i = 0; r->suits != NULL && i < s->consumer.queue_count; i++)
			choose(r, &s->consumer.queues[i], r->suits(s, &s->consumer.queues[i]));
	}
}

/* Without `defaults`, the newest list is meant: that is the one to recommend. */
static bool is_listed(const relmq__settings *s, const recommendation *r)
{
	return !relmq__settings_has_defaults(s) || r->since <= s->defaults;
}

static bool is_replaced(const relmq__settings *s, const recommendation *r)
{
	const recommendation *next = r + 1;
	return next < list + COUNT && strcmp(next->path, r->path) == 0 && is_listed(s, next);
}

bool relmq__settings_next_default(const relmq__settings *s, size_t *at, const char **path, const char **value)
{
	bool found = false;
	while (!found && *at < COUNT) {
		const recommendation *r = &list[(*at)++];
		if (!is_listed(s, r) || is_replaced(s, r))
			continue;

		found = r->suits == NULL && is_open(r, s);
		for (size_t i = 0; r->suits != NULL && i < s->consumer.queue_count; i++)
			found |= is_open(r, &s->consumer.queues[i]) && r->suits(s, &s->consumer.queues[i]);

		*path = r->path;
		*value = r->name;
	}
	return found;
}

void relmq__settings_warn_without_defaults(const relmq__settings *s, const char *subject)
{
	if (s->defaults_unset)
		LOG_WARN(subject,
		    "the configuration has no \"defaults\", so the less safe ones of 0.4 apply: put \"defaults\": \"0.7\" "
		    "into the option config or its file; \"0.4\" changes nothing, and ends this warning");
}
