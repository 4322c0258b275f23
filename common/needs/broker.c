/* needs/broker.c - the table of what each program needs in the broker.
 *
 * Services share a virtual host, so a row names only the service's own queues, and the exchanges in its file. No row
 * has the tag policymaker: a policy can empty or delete any queue of the virtual host. */
#include "needs/broker.h"

#include <string.h>

#include "mq/topology.h"

enum { CONFIGURE = 1 << RELMQ__MAY_CONFIGURE, WRITE = 1 << RELMQ__MAY_WRITE, READ = 1 << RELMQ__MAY_READ };

typedef enum object {
	DEFAULT_EXCHANGE,
	SENT_EXCHANGES,
	BOUND_EXCHANGES,
	WORK_QUEUES,
	BOUND_QUEUES,
	PARKING_QUEUES,
	PARTITIONS,
	OLD_TIERS,
	HOMES
} object;

static const struct {
	const char *ending; /* of the alternative, after the name of the queue or exchange */
	const char *words;
} objects[] = {
	[DEFAULT_EXCHANGE] = { "$", "`amq.default`, the default exchange" },
	[SENT_EXCHANGES] = { "$", "each of `publisher.exchanges`" },
	[BOUND_EXCHANGES] = { "$", "the exchanges of the bindings" },
	[WORK_QUEUES] = { "$", "each work queue `Q`" },
	[BOUND_QUEUES] = { "$", "`Q`, if it has bindings" },
	[PARKING_QUEUES] = { "\\.parked$", "`Q.parked`" },
	[PARTITIONS] = { "\\.p[0-9]+$", "`Q.p0`, `Q.p1`, …, if `Q` has partitions" },
	[OLD_TIERS] = { "\\.retry\\.[0-9]+[a-z]+$", "`Q.retry.5s`, …, the retry tiers of 0.7.0" },
	[HOMES] = { "\\.relmq-home", "`Q.relmq-home*`" },
};

typedef struct need {
	relmq__needer program;
	relmq__feature feature;
	unsigned permissions;
	object on;
	const char *purpose;
} need;

/* AMQP compares a queue's arguments only by declaring it, which needs configure. From RabbitMQ 4.3 on, so does asking
 * whether the queue exists. */
static const need needs[] = {
	{ RELMQ__FOR_RELAY, RELMQ__ALWAYS, WRITE, DEFAULT_EXCHANGE, "send to a queue" },
	{ RELMQ__FOR_RELAY, RELMQ__ALWAYS, WRITE, SENT_EXCHANGES, "send events" },

	{ RELMQ__FOR_CONSUMER, RELMQ__ALWAYS, CONFIGURE | READ, WORK_QUEUES, "check and consume it" },
	{ RELMQ__FOR_CONSUMER, RELMQ__ALWAYS, CONFIGURE | READ, PARKING_QUEUES, "check it, and notice a cut-off node" },
	{ RELMQ__FOR_CONSUMER, RELMQ__ALWAYS, CONFIGURE | READ, PARTITIONS, "declare and consume them" },
	{ RELMQ__FOR_CONSUMER, RELMQ__ALWAYS, CONFIGURE, OLD_TIERS, "go on during an upgrade" },
	{ RELMQ__FOR_CONSUMER, RELMQ__ALWAYS, WRITE, DEFAULT_EXCHANGE, "park a message" },
	{ RELMQ__FOR_CONSUMER, RELMQ__ALWAYS, CONFIGURE | WRITE | READ, HOMES, "keep other databases off the queue" },
	{ RELMQ__FOR_CONSUMER, RELMQ__WITH_BINDINGS, WRITE, BOUND_QUEUES, "make a postponed binding" },
	{ RELMQ__FOR_CONSUMER, RELMQ__WITH_BINDINGS, READ, BOUND_EXCHANGES, "make a postponed binding" },

	{ RELMQ__FOR_SERVE, RELMQ__ALWAYS, CONFIGURE | READ, WORK_QUEUES, "check and count it" },
	{ RELMQ__FOR_SERVE, RELMQ__ALWAYS, CONFIGURE | READ, PARKING_QUEUES, "check, count and show it" },
	{ RELMQ__FOR_SERVE, RELMQ__ALWAYS, CONFIGURE | READ, PARTITIONS, "check and count them" },
	{ RELMQ__FOR_SERVE, RELMQ__ALWAYS, CONFIGURE, HOMES, "see which database consumes the queue" },
	{ RELMQ__FOR_SERVE, RELMQ__WITH_ACTIONS, WRITE, DEFAULT_EXCHANGE, "replay a message" },

	{ RELMQ__FOR_ADMIN, RELMQ__ALWAYS, CONFIGURE | READ, WORK_QUEUES, "declare, count and retire it" },
	{ RELMQ__FOR_ADMIN, RELMQ__ALWAYS, CONFIGURE | READ, PARKING_QUEUES, "declare, read and retire it" },
	{ RELMQ__FOR_ADMIN, RELMQ__ALWAYS, CONFIGURE | READ, PARTITIONS, "declare, count and retire them" },
	{ RELMQ__FOR_ADMIN, RELMQ__ALWAYS, CONFIGURE | READ, OLD_TIERS, "count and delete them" },
	{ RELMQ__FOR_ADMIN, RELMQ__ALWAYS, WRITE, DEFAULT_EXCHANGE, "declare a dead-letter target, replay and resend" },
	{ RELMQ__FOR_ADMIN, RELMQ__ALWAYS, CONFIGURE | WRITE | READ, HOMES,
	    "record which database consumes the queue" },
	{ RELMQ__FOR_ADMIN, RELMQ__ALWAYS, CONFIGURE | WRITE, SENT_EXCHANGES, "create them, and replay to them" },
	{ RELMQ__FOR_ADMIN, RELMQ__WITH_BINDINGS, WRITE, BOUND_QUEUES, "bind and unbind it" },
	{ RELMQ__FOR_ADMIN, RELMQ__WITH_BINDINGS, CONFIGURE | READ, BOUND_EXCHANGES, "create them, and bind to them" },
};

static const char TAG[] = "monitoring";
constexpr unsigned TAGGED = RELMQ__FOR_SERVE | RELMQ__FOR_ADMIN; /* the programs that use the management API */

const char *relmq__permission_name(relmq__permission permission)
{
	static const char *const names[RELMQ__PERMISSIONS] = { "configure", "write", "read" };
	return names[permission];
}

const char *relmq__broker_needs_tag(const relmq__settings *s, unsigned programs)
{
	return (programs & TAGGED) != 0 && s->rabbitmq.management_url[0] != '\0' ? TAG : "";
}

/* --- patterns -------------------------------------------------------------------------------- */

static bool has_alternative(const relmq__buf *pattern, const relmq__buf *alternative)
{
	for (size_t at = 0, len; at < pattern->len; at += len + 1) {
		len = strcspn(pattern->data + at, "|");
		if (len == alternative->len && memcmp(pattern->data + at, alternative->data, len) == 0)
			return true;
	}
	return false;
}

/* A "|" in the name, a blank and a control character are written by their numbers, so that a script can split both the
 * pattern and the line in which rabbitmqctl lists it. */
static void add_alternative(relmq__buf *pattern, const char *name, object on)
{
	[[gnu::cleanup(relmq__buf_free)]] relmq__buf alternative = { 0 };

	relmq__buf_adds(&alternative, "^");
	for (const unsigned char *at = (const unsigned char *) name; *at != '\0'; at++) {
		if (*at <= ' ' || *at == '|')
			relmq__buf_addf(&alternative, "\\x%02x", *at);
		else
			relmq__buf_addf(&alternative, strchr(RELMQ__PATTERN_SIGNS, *at) != NULL ? "\\%c" : "%c", *at);
	}
	relmq__buf_adds(&alternative, objects[on].ending);

	if (alternative.failed)
		pattern->failed = true;
	else if (!has_alternative(pattern, &alternative))
		relmq__buf_addf(pattern, "%s%s", pattern->len > 0 ? "|" : "", alternative.data);
}

static void add_consumed(const relmq__consumer_queue *q, object on, relmq__buf *pattern)
{
	if (on == BOUND_EXCHANGES) {
		for (size_t i = 0; i < q->binding_count; i++)
			add_alternative(pattern, q->bindings[i].exchange, on);
		return;
	}

	if ((on == BOUND_QUEUES && q->binding_count == 0) || (on == PARTITIONS && q->partitions <= 1))
		return;
	add_alternative(pattern, q->queue, on);
}

static void add_need(const relmq__settings *s, const need *n, relmq__buf *pattern)
{
	if (n->on == DEFAULT_EXCHANGE) {
		add_alternative(pattern, "amq.default", n->on);
		return;
	}
	if (n->on == SENT_EXCHANGES) {
		for (size_t i = 0; i < s->publisher.exchange_count; i++)
			add_alternative(pattern, s->publisher.exchanges[i], n->on);
		return;
	}

	for (size_t i = 0; i < s->consumer.queue_count; i++)
		add_consumed(&s->consumer.queues[i], n->on, pattern);

	/* dlx.queues also has queues that a program with the C library may consume. */
	bool is_of_any_ladder = n->on == WORK_QUEUES || n->on == PARKING_QUEUES || n->on == OLD_TIERS || n->on == HOMES;
	for (size_t i = 0; is_of_any_ladder && i < s->dlx.queue_count; i++)
		add_alternative(pattern, s->dlx.queues[i].queue, n->on);
}

void relmq__broker_needs_pattern(
    const relmq__settings *s, unsigned programs, relmq__permission permission, relmq__buf *out)
{
	for (const need *n = needs; n < needs + sizeof(needs) / sizeof(needs[0]); n++) {
		bool is_asked = (n->program & programs) != 0 && (n->permissions & 1U << permission) != 0;
		if (is_asked && relmq__feature_is_used(n->feature, s))
			add_need(s, n, out);
	}

	if (out->len == 0)
		relmq__buf_adds(out, "^$");
}

/* --- exchanges ------------------------------------------------------------------------------- */

/* Counts through the exchanges as the file names them, with repeats. NULL: `index` is past the last. */
static const char *named_exchange(const relmq__settings *s, size_t index)
{
	if (index < s->publisher.exchange_count)
		return s->publisher.exchanges[index];
	index -= s->publisher.exchange_count;

	for (size_t i = 0; i < s->consumer.queue_count; i++) {
		const relmq__consumer_queue *q = &s->consumer.queues[i];
		if (index < q->binding_count)
			return q->bindings[index].exchange;
		index -= q->binding_count;
	}
	return NULL;
}

const char *relmq__next_exchange(const relmq__settings *s, size_t *at)
{
	for (const char *exchange; (exchange = named_exchange(s, *at)) != NULL;) {
		size_t index = (*at)++, first = 0;
		while (strcmp(named_exchange(s, first), exchange) != 0)
			first++;

		if (first == index)
			return exchange;
	}
	return NULL;
}

/* --- the manual ------------------------------------------------------------------------------ */

static void describe_need(const need *n, FILE *out)
{
	const char *feature = relmq__feature_name(n->feature), *comma = "";
	(void) fprintf(out, "| %s | %s | ", relmq__needer_name(n->program), feature != NULL ? feature : "");

	for (relmq__permission p = 0; p < RELMQ__PERMISSIONS; p++) {
		if ((n->permissions & 1U << p) == 0)
			continue;
		(void) fprintf(out, "%s%s", comma, relmq__permission_name(p));
		comma = ", ";
	}
	(void) fprintf(out, " | %s | %s |\n", objects[n->on].words, n->purpose);
}

void relmq__broker_needs_describe(FILE *out)
{
	(void) fputs("| Program | Only with | Permissions | On | In order to |\n|---|---|---|---|---|\n", out);

	for (relmq__needer program = RELMQ__FOR_RELAY; program <= RELMQ__FOR_ADMIN; program *= 2) {
		for (const need *n = needs; n < needs + sizeof(needs) / sizeof(needs[0]); n++)
			if (n->program == program)
				describe_need(n, out);

		if ((program & TAGGED) != 0)
			(void) fprintf(out,
			    "| %s | `rabbitmq.management_url` | the tag `%s` | | check policies and bindings |\n",
			    relmq__needer_name(program), TAG);
	}
}
