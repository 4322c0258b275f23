/* admin/problems/policies.c - asks about each queue in one request, because the list of queues is costly on a large
 * broker. But that answer has the policy only from the queue's statistics, which a new queue lacks, and every queue
 * while the broker's metrics collector is off. The list, asked without statistics, has the policy always. */
#include "admin/problems/policies.h"

#include <stdio.h>
#include <string.h>

#include "http/management.h"
#include "records/ladder_names.h"

enum { LADDERS_MANY = 20 };

typedef struct client {
	relmq__management api;
	const char *work_queue;
	bool partitioned;
	json_t *listed; /* the queues of the ladder, or all; NULL: not asked */
	relmq__policy_check *out;
} client;

#define CONCLUDE(c, result, ...) \
	((c)->out->state = (result), (void) snprintf((c)->out->text, sizeof((c)->out->text), __VA_ARGS__))

/* The queue's entry in the list, or NULL. An entry without `policy` has none. */
static const json_t *find_listed(client *c, const char *queue)
{
	relmq_error ignored;
	if (c->listed == NULL && relmq__management_ladder(&c->api, c->work_queue, &c->listed, &ignored) != RELMQ_OK)
		return NULL;
	return relmq__management_find(c->listed, queue);
}

static void evaluate(client *c, const char *queue, const char *kind, const json_t *root)
{
	char wanted[RELMQ__QUEUE_NAME_SIZE + 16];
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
	relmq__request r = { "queues", c->api.broker->vhost, queue,
		.query =
		    counts ? "columns=name,policy,consumer_details,messages_unacknowledged" : "columns=name,policy" };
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
	bool go_on = check_queue(c, ladder->queue, "work") && check_queue(c, name, "parked");
	for (size_t i = 0; go_on && ladder->retry == RELMQ__RETRY_LADDER && i < ladder->tier_count; i++) {
		relmq__ladder_tier_name(name, ladder->queue, ladder->tiers[i]);
		go_on = check_queue(c, name, "tier");
	}
	for (unsigned i = 0; go_on && c->partitioned && i < ladder->partitions; i++) {
		relmq__partition_name(name, ladder->queue, i);
		if (find_listed(c, name) != NULL)
			evaluate(c, name, "work", find_listed(c, name));
		else if (c->listed == NULL)
			evaluate(c, name, "work", NULL);
		go_on = c->out->state == RELMQ__POLICY_APPLIED;
	}
}

json_t *relmq__policies_list(const relmq__rabbitmq_settings *broker, size_t ladders, int64_t deadline_ms)
{
	relmq__management api;
	relmq_error ignored; /* the request about each queue says why */
	json_t *all = NULL;
	if (ladders < LADDERS_MANY || broker->management_url[0] == '\0')
		return NULL;
	relmq__management_open(&api, broker, deadline_ms);
	relmq_code code = relmq__management_ladder(&api, NULL, &all, &ignored);
	relmq__management_close(&api);
	return code == RELMQ_OK ? all : NULL;
}

void relmq__policies_check(const relmq__rabbitmq_settings *broker, const relmq__dlx_queue *ladder, json_t *all,
    int64_t deadline_ms, relmq__policy_check *out)
{
	client c = { .work_queue = ladder->queue, .partitioned = ladder->partitions > 1, .out = out };
	*out = (relmq__policy_check){ .state = RELMQ__POLICY_APPLIED };
	if (broker->management_url[0] == '\0') {
		CONCLUDE(&c, RELMQ__POLICY_NOT_KNOWN,
		    "not checked: set rabbitmq.management_url, or run rabbit-policies/verify.sh --config FILE");
		return;
	}
	c.listed = json_incref(all);
	relmq__management_open(&c.api, broker, deadline_ms);
	check_ladder(&c, ladder);
	relmq__management_close(&c.api);
	json_decref(c.listed);
}
