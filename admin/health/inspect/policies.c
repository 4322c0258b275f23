/* admin/health/inspect/policies.c - asks about each queue in one request, because the list of queues is costly on a
 * large broker. But that answer has the policy only from the queue's statistics, which a new queue lacks, and every
 * queue while the broker's metrics collector is off. The list, asked without statistics, has the policy always. */
#include "admin/health/inspect/policies.h"

#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "admin/broker/verify/verify.h"
#include "base/clock.h"
#include "base/fit.h"
#include "base/shipped.h"

#define COLUMNS "columns=name,type,policy,operator_policy,arguments,members,online"

typedef struct client {
	relmq__management api;
	const relmq__policy_facts *facts;
	relmq__ladder_queue at; /* the queue that is being verified */
	json_t *listed;         /* the queues of the ladder, or all; NULL: not asked */
	relmq__policy_check *out;
} client;

/* A flaw of a policy outweighs what is not known. Of two results of one kind, the first stays. */
__attribute__((format(printf, 3, 4))) static void conclude(client *c, relmq__policy_state state, const char *text, ...)
{
	relmq__policy_check *out = c->out;
	va_list args;

	if (state == RELMQ__POLICY_NOT_KNOWN)
		out->is_verified = false;
	if (out->state == state || out->state == RELMQ__POLICY_MISSING)
		return;

	out->state = state;
	va_start(args, text);
	(void) relmq__fit_vtext(out->text, sizeof(out->text), text, args);
	va_end(args);
}

static void keep_flaw(void *arg, relmq__flaw kind, const char *text)
{
	client *c = arg;
	unsigned version = c->facts->cluster.version;
	char sentence[RELMQ__FLAW_SIZE];

	if (strncmp(text, "it ", strlen("it ")) == 0)
		(void) relmq__fit_text(
		    sentence, sizeof(sentence), "queue %s %s", c->at.part.name, text + strlen("it "));
	else
		(void) relmq__fit_text(sentence, sizeof(sentence), "for queue %s on RabbitMQ %u.%u, %s",
		    c->at.part.name, version / 10000, version / 100 % 100, text);

	if (kind == RELMQ__FLAW_POLICY)
		conclude(c, RELMQ__POLICY_MISSING, "%s", sentence);
	else if (kind == RELMQ__FLAW_OTHER && c->out->other_flaw[0] == '\0')
		memcpy(c->out->other_flaw, sentence, sizeof(sentence));
}

/* The queue's entry in the management API's list, or NULL. An entry without the member `policy` has no policy. */
static const json_t *find_listed(client *c)
{
	relmq__error ignored;
	if (c->listed == NULL) {
		if (relmq__management_ladder(&c->api, c->at.ladder->queue, &c->listed, &ignored) != RELMQ_OK)
			return NULL;
	}
	return relmq__management_find(c->listed, c->at.part.name);
}

static bool is_work_queue(const relmq__ladder_queue *at)
{
	return strcmp(at->part.name, at->ladder->queue) == 0;
}

static bool has_limit(const relmq__in_force *f, const char *key)
{
	const json_t *value = relmq__in_force_of(f, key).value;
	return json_is_integer(value) && json_integer_value(value) >= 0;
}

/* Call for a queue that is under relmq's policy. */
static void note_length_limit(client *c)
{
	const relmq__in_force in_force = { &c->facts->cluster, &c->at.policy, c->at.part.name, .listed = c->at.listed };

	c->out->limits_known = true;
	c->out->has_limit = has_limit(&in_force, "max-length") || has_limit(&in_force, "max-length-bytes");
}

static void verify_listed(client *c)
{
	const relmq__settings *s = c->facts->settings;
	relmq__ladder_queue *at = &c->at;
	relmq__cluster cluster = c->facts->cluster;
	relmq__cluster_count_members(&cluster, at->listed);

	if (!relmq__policy_make(s, at->ladder, at->part.kind, &cluster, &at->policy)) {
		conclude(c, RELMQ__POLICY_NOT_KNOWN, "queue %s was not verified: out of memory", at->part.name);
		relmq__policy_free(&at->policy);
		return;
	}

	const relmq__verifier verifier = { s, &cluster, .found = keep_flaw, .arg = c };
	relmq__verify_queue(&verifier, at);

	bool has_own_policy = strcmp(relmq__member_text(at->listed, "policy"), at->policy.name) == 0;
	if (has_own_policy && at->policy.now == NULL)
		conclude(c, RELMQ__POLICY_NOT_KNOWN, "the settings of queue %s were not compared: %s", at->part.name,
		    c->facts->why[0] != '\0' ? c->facts->why : "its policy has just been set or removed");
	else if (has_own_policy && is_work_queue(at))
		note_length_limit(c);

	relmq__policy_free(&at->policy);
}

static void say_unlisted(client *c)
{
	conclude(c, RELMQ__POLICY_NOT_KNOWN, "the management API shows no policy of queue %s: %s tells",
	    c->at.part.name, relmq__shipped("rabbit-policies/verify.sh").path);
}

/* Verifies the answer to a request about one queue. */
static void verify_answer(client *c, const json_t *answer)
{
	if (json_object_get(answer, "name") == NULL) {
		conclude(c, RELMQ__POLICY_NOT_KNOWN, "rabbitmq.management_url does not answer like the management API");
		return;
	}

	/* The statistics may be older than the policy, so only the list can show that relmq's is not in force. */
	bool is_classic = relmq__policy_control(c->at.ladder, answer) == RELMQ__OWNER_CLASSIC;
	bool has_own_policy = strncmp(relmq__member_text(answer, "policy"), "relmq.", strlen("relmq.")) == 0;
	c->at.listed = has_own_policy || is_classic ? answer : find_listed(c);
	if (c->at.listed != NULL)
		verify_listed(c);
	else
		say_unlisted(c);
}

/* False: asking about further queues is of no use. */
static bool ask_and_verify(client *c)
{
	relmq__error err = {};
	json_t *answer = NULL;
	bool counts = is_work_queue(&c->at); /* AMQP counts only the active consumer, and the ready messages */

	relmq__management_request r = { "queues", c->api.broker->vhost, c->at.part.name,
		.query = counts ? COLUMNS ",consumer_details,messages_unacknowledged" : COLUMNS };
	relmq_code code = relmq__management_ask(&c->api, r, &answer, &err);
	if (counts) {
		c->out->subscribers = json_array_size(json_object_get(answer, "consumer_details"));
		c->out->unacknowledged = json_integer_value(json_object_get(answer, "messages_unacknowledged"));
	}

	if (code == RELMQ_OK)
		verify_answer(c, answer);
	else if (err.native == RELMQ__HTTP_UNAUTHORIZED && !c->api.about_oauth)
		conclude(c, RELMQ__POLICY_NOT_KNOWN,
		    "the management API refuses user %s: check the password, and give the user the tag monitoring",
		    c->api.broker->user);
	else
		conclude(c, RELMQ__POLICY_NOT_KNOWN, "%s", err.text);

	json_decref(answer);
	return code == RELMQ_OK || err.native == RELMQ__HTTP_NOT_FOUND;
}

/* Verifies any queue of the ladder but the work queue. The partitions are many, so they always come from the list. A
 * partition that is not in the list has not been declared yet. */
static bool verify_further_queue(client *c)
{
	bool is_partition = c->at.part.partition;

	c->at.listed = is_partition ? find_listed(c) : relmq__management_find(c->listed, c->at.part.name);
	if (c->at.listed != NULL) {
		verify_listed(c);
		return true;
	}

	if (!is_partition)
		return ask_and_verify(c);
	if (c->listed == NULL)
		say_unlisted(c);
	return c->listed != NULL;
}

/* The work queue comes first: its flaw is the one to name, and its counts are needed even if the time runs out. */
static void verify_ladder(client *c)
{
	relmq__ladder_queue *at = &c->at;
	unsigned version = c->facts->cluster.version;

	for (size_t i = 0; relmq__ladder_part_at(at->ladder, version, i, &at->part); i++) {
		if (is_work_queue(at))
			break;
	}
	bool goes_on = ask_and_verify(c);

	for (size_t i = 0; goes_on && relmq__ladder_part_at(at->ladder, version, i, &at->part); i++) {
		if (!is_work_queue(at))
			goes_on = verify_further_queue(c);
	}

	const relmq__verifier verifier = { c->facts->settings, &c->facts->cluster, .found = keep_flaw, .arg = c };
	(void) snprintf(at->part.name, sizeof(at->part.name), "%s", at->ladder->queue);
	relmq__verify_partition_names(&verifier, at->ladder, c->listed);
}

void relmq__policies_begin(
    relmq__policy_facts *v, const relmq__settings *s, unsigned version, bool asks, int64_t deadline_ms)
{
	relmq__management api;
	relmq__error err = {};

	*v = (relmq__policy_facts){ s, deadline_ms, .cluster.version = version };
	if (!asks || s->rabbitmq.management_url[0] == '\0')
		return;

	relmq__management_open(&api, &s->rabbitmq, deadline_ms);
	const relmq__management_request own = { "policies", .vhost = s->rabbitmq.vhost };
	const relmq__management_request operators = { "operator-policies", .vhost = s->rabbitmq.vhost };
	relmq_code code = relmq__management_list(&api, own, &v->cluster.policies, &err);
	if (code == RELMQ_OK)
		code = relmq__management_list(&api, operators, &v->cluster.operators, &err);

	if (code == RELMQ_OK) {
		v->lacks_nodes = !relmq__cluster_read_nodes(&v->cluster, &api);
	} else {
		bool lacks_tag = err.native == RELMQ__HTTP_UNAUTHORIZED && !api.about_oauth;
		(void) relmq__fit_text(v->why, sizeof(v->why), "%s%s", err.text,
		    lacks_tag ? "; check the password, and give the user the tag monitoring" : "");
		json_decref(v->cluster.policies); /* without the operator's, they do not tell what is in force */
		v->cluster.policies = NULL;
	}

	relmq__management_close(&api);
}

void relmq__policies_list_queues(relmq__policy_facts *v, size_t ladders)
{
	relmq__management api;
	relmq__error ignored = {};
	if (ladders < RELMQ__LADDERS_MANY || v->settings->rabbitmq.management_url[0] == '\0')
		return;

	relmq__management_open(&api, &v->settings->rabbitmq, v->deadline_ms);
	if (relmq__management_ladder(&api, NULL, &v->queues, &ignored) != RELMQ_OK)
		v->queues = NULL; /* the later requests about single queues report the failure */
	relmq__management_close(&api);
}

void relmq__policies_end(relmq__policy_facts *v)
{
	json_decref(v->cluster.policies);
	json_decref(v->cluster.operators);
	json_decref(v->queues);
}

void relmq__policies_check(const relmq__policy_facts *v, const relmq__dlx_queue *ladder, relmq__policy_check *out)
{
	client c = { .facts = v, .at.ladder = ladder, .out = out };

	if (v->settings->rabbitmq.management_url[0] == '\0') {
		*out = (relmq__policy_check){ .text = "not checked: rabbitmq.management_url is not set" };
		return;
	}

	*out =
	    (relmq__policy_check){ .state = RELMQ__POLICY_APPLIED, .is_verified = true, .lacks_nodes = v->lacks_nodes };
	c.listed = json_incref(v->queues);
	relmq__management_open(&c.api, &v->settings->rabbitmq, v->deadline_ms);
	verify_ladder(&c);
	relmq__management_close(&c.api);
	json_decref(c.listed);
}
