/* admin/broker/policy/nodes.c - learns the number of the broker's nodes and their oldest version, on which a policy's
 * keys depend. The one file of this folder that asks a server. */
#include <stdlib.h>
#include <string.h>

#include "admin/broker/policy/policy.h"
#include "http/management.h"

/* The broker logs each request that it refuses, so the nodes are not asked for without one of these tags. False:
 * the request has failed. */
static bool ask_whether_may_list(relmq__management *api, bool *may)
{
	const relmq__management_request whoami = { .resource = "whoami" };
	relmq__error ignored;
	json_t *me = NULL;

	if (relmq__management_ask(api, whoami, &me, &ignored) != RELMQ_OK)
		return false;

	const json_t *tags = json_object_get(me, "tags");
	for (size_t i = 0; json_is_string(json_array_get(tags, i)); i++) {
		const char *tag = json_string_value(json_array_get(tags, i));
		*may = *may || strcmp(tag, "monitoring") == 0 || strcmp(tag, "administrator") == 0;
	}

	json_decref(me);
	return true;
}

/* RabbitMQ 4 needs the delivery limit -1, which RabbitMQ 3 reads as 0. A node shows its version only if the broker
 * keeps statistics. */
static void follow_older_node(relmq__cluster *c, const json_t *node)
{
	const json_t *rabbit = relmq__management_find(json_object_get(node, "applications"), "rabbit");
	char *dot = NULL;

	unsigned long major = strtoul(relmq__member_text(rabbit, "version"), &dot, 10);
	if (*dot == '.' && major > 0 && major < c->version / 10000)
		c->version = (unsigned) (major * 10000 + strtoul(dot + 1, NULL, 10) % 100 * 100);
}

bool relmq__cluster_read_nodes(relmq__cluster *c, relmq__management *api)
{
	const relmq__management_request with_versions = { "nodes", .query = "columns=name,applications" };
	const relmq__management_request names = { "nodes", .query = "columns=name&disable_stats=true" };
	relmq__error ignored;
	json_t *nodes = NULL;
	bool may_list = false;

	if (!ask_whether_may_list(api, &may_list))
		return false;
	if (!may_list)
		return true;

	relmq_code code = relmq__management_list(api, with_versions, &nodes, &ignored);
	if (code != RELMQ_OK)
		code = relmq__management_list(api, names, &nodes, &ignored);
	if (code != RELMQ_OK)
		return false;

	for (size_t i = 0; i < json_array_size(nodes); i++)
		follow_older_node(c, json_array_get(nodes, i));
	if (c->nodes == 0)
		c->nodes = json_array_size(nodes);

	json_decref(nodes);
	return true;
}

void relmq__cluster_count_members(relmq__cluster *c, const json_t *queue)
{
	size_t members = json_array_size(json_object_get(queue, "members"));
	if (c->nodes == 0 && members >= 3)
		c->nodes = members;
}
