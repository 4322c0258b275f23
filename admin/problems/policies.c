/* admin/problems/policies.c - asks about each queue in one request, because the list of queues is costly on a large
 * broker. But that answer has the policy only from the queue's statistics, which a new queue lacks, and every queue
 * while the broker's metrics collector is off. The list, asked without statistics, has the policy always. */
#include "admin/problems/policies.h"

#include <stdio.h>
#include <string.h>

#include "base/clock.h"
#include "http/management.h"
#include "records/ladder_names.h"

#define COLUMNS "columns=name,type,policy,operator_policy,arguments"

enum { LADDERS_MANY = 20 };

typedef struct client {
	relmq__management api;
	const relmq__policy_facts *facts;
	const relmq__dlx_queue *ladder;
	const char *work_queue;
	int64_t delay_ms; /* of the retry tier that is being checked; else 0 */
	json_t *listed;   /* the queues of the ladder, or all; NULL: not asked */
	relmq__policy_check *out;
} client;

#define CONCLUDE(c, result, ...) \
	((c)->out->state = (result), (void) snprintf((c)->out->text, sizeof((c)->out->text), __VA_ARGS__))

/* The queue's entry in the management API's list, or NULL. An entry without the member `policy` has no policy. */
static const json_t *find_listed(client *c, const char *queue)
{
	relmq_error ignored;
	if (c->listed == NULL) {
		if (relmq__management_ladder(&c->api, c->work_queue, &c->listed, &ignored) != RELMQ_OK)
			return NULL;
	}
	return relmq__management_find(c->listed, queue);
}

static bool has_limit(const relmq__in_force *f, const char *key)
{
	const json_t *value = relmq__in_force_of(f, key).value;
	return json_is_integer(value) && json_integer_value(value) >= 0;
}

/* A policy keeps its name when the broker is upgraded, although the new version may need other keys. */
static void compare_settings(client *c, const char *queue, const char *kind, const json_t *entry)
{
	const relmq__policy_facts *v = c->facts;
	relmq__policy policy;
	relmq__buf lines = { .failed = !relmq__policy_make(v->settings, c->ladder, kind, &v->cluster, &policy) };
	bool known = v->why[0] == '\0' && policy.now != NULL && !lines.failed;
	const relmq__in_force in_force = { &v->cluster, &policy, queue, entry, c->delay_ms, false };

	if (known)
		relmq__in_force_compare(&in_force, &lines);
	if (known && queue == c->work_queue) {
		c->out->limits_known = true;
		c->out->has_limit = has_limit(&in_force, "max-length") || has_limit(&in_force, "max-length-bytes");
	}

	if (!known || lines.failed)
		CONCLUDE(c, RELMQ__POLICY_NOT_KNOWN, "the settings of queue %s were not compared: %s", queue,
		    v->why[0] != '\0' ? v->why : "its policy has just been set, or memory ran out");
	else if (lines.len > 0)
		CONCLUDE(c, RELMQ__POLICY_MISSING, "for queue %s on RabbitMQ %u.%u, %.*s", queue,
		    v->cluster.version / 10000, v->cluster.version / 100 % 100, (int) strcspn(lines.data, "\n"),
		    lines.data);

	relmq__buf_free(&lines);
	relmq__policy_free(&policy);
}

static void evaluate(client *c, const char *queue, const char *kind, const json_t *root)
{
	char wanted[RELMQ__QUEUE_NAME_SIZE + 16];

	if (relmq__policy_is_foreign_classic(c->ladder, root))
		return;

	(void) snprintf(wanted, sizeof(wanted), "relmq.%s.%s", kind, c->work_queue);
	bool named = json_object_get(root, "name") != NULL;
	const json_t *entry = named && json_object_get(root, "policy") == NULL ? find_listed(c, queue) : root;
	const json_t *policy = json_object_get(entry, "policy");

	if (!named)
		CONCLUDE(c, RELMQ__POLICY_NOT_KNOWN, "rabbitmq.management_url does not answer like the management API");
	else if (entry == NULL)
		CONCLUDE(c, RELMQ__POLICY_NOT_KNOWN,
		    "the management API shows no policy of queue %s: run rabbit-policies/verify.sh --config FILE",
		    queue);
	else if (json_string_length(policy) == 0)
		CONCLUDE(c, RELMQ__POLICY_MISSING, "queue %s lacks the policy %s", queue, wanted);
	else if (strcmp(json_string_value(policy), wanted) != 0)
		CONCLUDE(c, RELMQ__POLICY_MISSING, "queue %s has the policy %s in place of %s", queue,
		    json_string_value(policy), wanted);
	else
		compare_settings(c, queue, kind, entry);
}

/* False: asking about further queues is of no use. */
static bool check_queue(client *c, const char *queue, const char *kind)
{
	relmq_error err = RELMQ_ERROR_INIT;
	json_t *root = NULL;
	bool counts = queue == c->work_queue; /* AMQP counts only the active consumer, and the ready messages */
	const json_t *listed = counts ? NULL : relmq__management_find(c->listed, queue);

	if (listed != NULL) {
		evaluate(c, queue, kind, listed);
		return c->out->state != RELMQ__POLICY_MISSING;
	}

	relmq__management_request r = { "queues", c->api.broker->vhost, queue,
		.query = counts ? COLUMNS ",consumer_details,messages_unacknowledged" : COLUMNS };
	relmq_code code = relmq__management_ask(&c->api, r, &root, &err);
	if (counts) {
		c->out->subscribers = json_array_size(json_object_get(root, "consumer_details"));
		c->out->unacknowledged = json_integer_value(json_object_get(root, "messages_unacknowledged"));
	}

	if (code == RELMQ_OK)
		evaluate(c, queue, kind, root);
	else if (err.native == RELMQ__HTTP_UNAUTHORIZED)
		CONCLUDE(c, RELMQ__POLICY_NOT_KNOWN,
		    "the management API refuses user %s: check the password, and give the user the tag monitoring",
		    c->api.broker->user);
	else
		CONCLUDE(c, RELMQ__POLICY_NOT_KNOWN, "%s", err.text);

	json_decref(root);
	return (code == RELMQ_OK || err.native == RELMQ__HTTP_NOT_FOUND) && c->out->state != RELMQ__POLICY_MISSING;
}

static void check_ladder(client *c, const relmq__dlx_queue *ladder)
{
	char name[RELMQ__QUEUE_NAME_SIZE];

	relmq__ladder_parked_name(name, ladder->queue);
	bool go_on = check_queue(c, ladder->queue, "work");
	if (go_on)
		go_on = check_queue(c, name, "parked");

	for (size_t i = 0; go_on && ladder->retry == RELMQ__RETRY_LADDER && i < ladder->tier_count; i++) {
		relmq__ladder_tier_name(name, ladder->queue, ladder->tiers[i]);
		c->delay_ms = relmq__duration_ms(ladder->tiers[i]);
		go_on = check_queue(c, name, "tier");
	}
	c->delay_ms = 0;

	for (unsigned i = 0; go_on && ladder->partitions > 1 && i < ladder->partitions; i++) {
		relmq__partition_name(name, ladder->queue, i);
		if (find_listed(c, name) != NULL)
			evaluate(c, name, "work", find_listed(c, name));
		else if (c->listed == NULL)
			evaluate(c, name, "work", NULL);
		go_on = c->out->state == RELMQ__POLICY_APPLIED;
	}
}

void relmq__policies_begin(
    relmq__policy_facts *v, const relmq__settings *s, unsigned version, size_t ladders, int64_t deadline_ms)
{
	relmq__management api;
	relmq_error err = RELMQ_ERROR_INIT;

	*v = (relmq__policy_facts){ s, deadline_ms, .cluster.version = version };
	if (ladders == 0 || s->rabbitmq.management_url[0] == '\0')
		return;

	relmq__management_open(&api, &s->rabbitmq, deadline_ms);
	const relmq__management_request own = { "policies", .vhost = s->rabbitmq.vhost };
	const relmq__management_request operators = { "operator-policies", .vhost = s->rabbitmq.vhost };
	relmq_code code = relmq__management_list(&api, own, &v->cluster.policies, &err);
	if (code == RELMQ_OK)
		code = relmq__management_list(&api, operators, &v->cluster.operators, &err);
	if (code != RELMQ_OK)
		(void) snprintf(v->why, sizeof(v->why), "%s", err.text);

	if (ladders >= LADDERS_MANY) {
		code = relmq__management_ladder(&api, NULL, &v->queues, &err);
		if (code != RELMQ_OK)
			v->queues = NULL; /* the later requests about single queues report the failure */
	}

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
	client c = { .facts = v, .ladder = ladder, .work_queue = ladder->queue, .out = out };

	*out = (relmq__policy_check){ .state = RELMQ__POLICY_APPLIED };
	if (v->settings->rabbitmq.management_url[0] == '\0') {
		CONCLUDE(&c, RELMQ__POLICY_NOT_KNOWN,
		    "not checked: set rabbitmq.management_url, or run rabbit-policies/verify.sh --config FILE");
		return;
	}

	c.listed = json_incref(v->queues);
	relmq__management_open(&c.api, &v->settings->rabbitmq, v->deadline_ms);
	check_ladder(&c, ladder);
	relmq__management_close(&c.api);
	json_decref(c.listed);
}
