/* admin/install/setup/broker.c - sets the policies through the management API, has the queues declared, and verifies
 * both.
 *
 * All checks come before the first change. Policies come before queues, because the broker places a leader when its
 * queue is declared. Each change is one request that may be repeated, so the next run finishes one that was killed. */
#include "admin/install/setup/broker.h"

#include <stdlib.h>
#include <string.h>

#include "base/failpoint.h"
#include "base/shipped.h"
#include "program/program.h"
#include "settings/settings.h"

typedef bool step(relmq__setup *setup, const relmq__ladder_queue *at);

enum { KINDS = 2 };

static bool has_api(const relmq__setup *setup)
{
	return setup->settings->rabbitmq.management_url[0] != '\0';
}

/* --- what the broker has ---------------------------------------------------------------------- */

static bool read_list(relmq__setup *setup, const char *resource, json_t **list)
{
	relmq__error err;
	json_decref(*list);
	relmq__management_request r = { .resource = resource, .vhost = setup->settings->rabbitmq.vhost };
	if (relmq__management_list(&setup->api, r, list, &err) != RELMQ_OK)
		return relmq__setup_fail_api(setup, &err);
	return true;
}

static bool read_ladder(relmq__setup *setup, const char *queue, json_t **queues)
{
	relmq__error err;
	if (relmq__management_ladder(&setup->api, queue, queues, &err) != RELMQ_OK)
		return relmq__setup_fail_api(setup, &err);
	return true;
}

/* Like read_ladder(), for a step that goes through all ladders. If those are many, the first call lists all queues, and
 * the later calls use that list. `*queues` is NULL before the step, and the caller frees it afterwards. */
static bool read_next_ladder(relmq__setup *setup, const char *queue, json_t **queues)
{
	if (setup->settings->dlx.queue_count >= RELMQ__LADDERS_MANY)
		return *queues != NULL || read_ladder(setup, NULL, queues);

	json_decref(*queues);
	return read_ladder(setup, queue, queues);
}

static bool read_policies(relmq__setup *setup)
{
	if (!read_list(setup, "policies", &setup->cluster.policies))
		return false;
	return read_list(setup, "operator-policies", &setup->cluster.operators);
}

/* Raises q->partitions to the partitions that exist, which stay in use when their configured number falls. Refuses a
 * user's queue that is named like a partition: it must not come under the work queue's policy. */
static bool find_partitions(relmq__setup *setup, relmq__dlx_queue *q, const json_t *queues)
{
	relmq__setup_verifier v;
	int faults = setup->faults;

	for (size_t i = 0; i < json_array_size(queues); i++) {
		int64_t number = relmq__listed_partition(q, json_array_get(queues, i));
		if (number >= q->partitions && number < RELMQ__PARTITIONS_MAX)
			q->partitions = number + 1;
	}

	relmq__setup_verifier_init(&v, setup, "queue", q->queue);
	relmq__verify_partition_names(&v.verifier, q, queues);
	return setup->faults == faults;
}

static bool find_partitions_and_controls(relmq__setup *setup)
{
	json_t *queues = NULL;
	bool ok = true;

	for (size_t i = 0; ok && i < setup->settings->dlx.queue_count; i++) {
		relmq__dlx_queue *q = &setup->ladders[i];
		ok = read_next_ladder(setup, q->queue, &queues);
		if (ok && q->work_queue == RELMQ__QUEUE_OWN)
			ok = find_partitions(setup, q, queues);
		else if (ok)
			setup->controls[i] = relmq__policy_control(q, relmq__management_find(queues, q->queue));
	}

	json_decref(queues);
	return ok;
}

static void read_nodes(relmq__setup *setup)
{
	unsigned own = setup->cluster.version;

	(void) relmq__cluster_read_nodes(&setup->cluster, &setup->api);
	if (setup->cluster.version != own)
		(void) relmq__program_fail(
		    "setup: warning: a node still runs RabbitMQ %u.%u: run `relmq setup` again when all are upgraded",
		    setup->cluster.version / 10000, setup->cluster.version / 100 % 100);
}

bool relmq__setup_connect(relmq__setup *setup)
{
	relmq__error err = {};

	if (relmq__conn_open_idle(&setup->conn, &setup->settings->rabbitmq, "relmq setup", &err) != RELMQ_OK)
		return relmq__setup_fail_amqp(setup, false, &err);
	setup->cluster.version = relmq__conn_version(&setup->conn);

	if (!has_api(setup))
		return true;

	relmq__management_open(&setup->api, &setup->settings->rabbitmq, 0);
	if (!read_policies(setup))
		return false;
	read_nodes(setup);
	return find_partitions_and_controls(setup);
}

void relmq__setup_close(relmq__setup *setup)
{
	relmq__conn_close(&setup->conn, true);
	if (setup->api.broker != NULL)
		relmq__management_close(&setup->api);

	json_decref(setup->cluster.policies);
	json_decref(setup->cluster.operators);
	free(setup->homes);
	relmq__bindings_free(&setup->bindings);
	relmq__queue_rows_free(&setup->rows);
	relmq__db_close(&setup->db);
}

static bool make(const relmq__setup *setup, const relmq__dlx_queue *q, const char *kind, relmq__policy *p)
{
	if (relmq__policy_make(setup->settings, q, kind, &setup->cluster, p))
		return true;
	(void) relmq__program_fail("setup: out of memory");
	return false;
}

/* Whether relmq's policy must stay away from a foreign queue. A classic queue gets it, since it applies only after a
 * conversion. */
static bool excludes_policy(const relmq__setup *setup, relmq__queue_control control)
{
	if (control == RELMQ__OWNER_POLICY || control == RELMQ__OWNER_OVERFLOW)
		return !setup->force;
	return control == RELMQ__OWNER_DEAD_LETTERS;
}

bool relmq__setup_each_policy(relmq__setup *setup, relmq__policy_step *take, void *arg)
{
	static const char *const kinds[KINDS] = { "work", "parked" };
	bool ok = true;
	for (size_t i = 0; ok && i < KINDS * setup->settings->dlx.queue_count; i++) {
		if (i % KINDS == 0 && excludes_policy(setup, setup->controls[i / KINDS]))
			continue;

		relmq__policy p;
		ok = make(setup, &setup->settings->dlx.queues[i / KINDS], kinds[i % KINDS], &p);
		if (ok)
			ok = take(setup, &p, arg);
		relmq__policy_free(&p);
	}
	return ok;
}

static bool each_place_of(relmq__setup *setup, const relmq__dlx_queue *q, json_t **queues, step *take)
{
	relmq__ladder_queue at = { .ladder = q };
	bool ok = read_next_ladder(setup, q->queue, queues);

	for (size_t i = 0; i < json_array_size(*queues); i++)
		relmq__cluster_count_members(&setup->cluster, json_array_get(*queues, i));

	for (size_t i = 0; ok && relmq__ladder_part_at(q, setup->cluster.version, i, &at.part); i++) {
		at.listed = relmq__management_find(*queues, at.part.name);
		ok = make(setup, q, at.part.kind, &at.policy);
		if (ok && take != NULL)
			ok = take(setup, &at);
		relmq__policy_free(&at.policy);
	}
	return ok;
}

/* Calls `take` for each queue of each ladder. With NULL, only learns the number of nodes from the queues' members. */
static bool each_place(relmq__setup *setup, step *take)
{
	json_t *queues = NULL;
	bool ok = true;

	for (size_t i = 0; ok && i < setup->settings->dlx.queue_count; i++)
		ok = each_place_of(setup, &setup->settings->dlx.queues[i], &queues, take);

	json_decref(queues);
	return ok;
}

/* --- policies --------------------------------------------------------------------------------- */

/* Reports a user's policy whose keys relmq's policy would switch off. The broker applies only one policy to a queue,
 * that of the highest priority. */
static void guard_other(relmq__setup *setup, const relmq__ladder_queue *at, const json_t *other)
{
	relmq__buf keys = { 0 };
	const char *key, *name = relmq__member_text(other, "name");
	json_t *value;
	bool in_force = strcmp(name, relmq__member_text(at->listed, "policy")) == 0;
	bool would_be = at->listed == NULL && strcmp(at->part.name, at->ladder->queue) == 0 &&
	    relmq__policy_fits(other, at->part.name) == RELMQ__FITS;
	json_int_t lead = relmq__policy_priority(other) - RELMQ__POLICY_PRIORITY;
	if (other == at->policy.now || lead > 0 || (lead == 0 && at->policy.now != NULL))
		return; /* relmq__verify_queue() reports a policy that hides relmq's */

	json_object_foreach (json_object_get(other, "definition"), key, value) {
		if (!json_equal(value, json_object_get(json_object_get(at->policy.wanted, "definition"), key)))
			relmq__buf_addf(&keys, "%s%s", keys.len > 0 ? ", " : "", key);
	}

	if (keys.len > 0 && (in_force || would_be))
		(void) relmq__program_fail("setup: queue %s: %s hides your policy %s, and with it %s", at->part.name,
		    at->policy.name, name, keys.data);
	setup->faults += keys.len > 0 && in_force && !setup->force;
	relmq__buf_free(&keys);
}

/* Reports the keys that a person has added to a policy of relmq's that is to be removed. */
static void guard_removal(relmq__setup *setup, const relmq__policy *p)
{
	const json_t *known = json_object_get(p->file, "definition");
	const char *key;
	json_t *value;

	json_object_foreach (json_object_get(p->now, "definition"), key, value) {
		const json_t *about = json_object_get(known, key);
		bool is_relmqs =
		    json_object_get(about, "value") != NULL || json_equal(json_object_get(about, "initial"), value);
		if (is_relmqs || strcmp(key, "consumer-timeout") == 0 || setup->force)
			continue;

		(void) relmq__program_fail(
		    "setup: policy %s must go, because the foreign queue has its own policy or dead-letter target, "
		    "but it has your key %s: move that to a policy of your own",
		    p->name, key);
		setup->faults++;
	}
}

static bool guard_listed(relmq__setup *setup, const relmq__ladder_queue *at)
{
	relmq__queue_control control = relmq__policy_control(at->ladder, at->listed);
	if (control == RELMQ__OWNER_CLASSIC)
		return true;
	if (excludes_policy(setup, control)) {
		guard_removal(setup, &at->policy);
		return true;
	}

	bool other_type = at->listed != NULL && strcmp(relmq__member_text(at->listed, "type"), "quorum") != 0;
	/* the policy would end a classic queue's mirroring */
	if (other_type && setup->cluster.version < RELMQ__RABBITMQ_3_12) {
		(void) relmq__program_fail("setup: queue %s is no quorum queue: %s converts it", at->part.name,
		    relmq__shipped("rabbit-policies/migrate-to-quorum.sh").path);
		return false;
	}

	for (size_t i = 0; !other_type && i < json_array_size(setup->cluster.policies); i++)
		guard_other(setup, at, json_array_get(setup->cluster.policies, i));
	return true;
}

/* Checks a queue before any change. A queue that the management API does not list is absent only if AMQP agrees:
 * another `relmq setup` may have declared it since the list was read. */
static bool guard_queue(relmq__setup *setup, const relmq__ladder_queue *at)
{
	relmq__error err = {};
	relmq__queue_info info;
	json_t *queues = NULL;

	if (at->listed != NULL || setup->force)
		return guard_listed(setup, at);

	if (relmq__queue_inspect(&setup->conn, at->part.name, &info, &err) != RELMQ_OK)
		return err.native == AMQP_NOT_FOUND ? guard_listed(setup, at)
		                                    : relmq__setup_fail_amqp(setup, true, &err);

	if (!read_ladder(setup, at->ladder->queue, &queues))
		return false;
	relmq__ladder_queue again = *at;
	again.listed = relmq__management_find(queues, at->part.name);

	if (again.listed == NULL)
		(void) relmq__program_fail(
		    "setup: the broker was not changed: queue %s exists, but rabbitmq.management_url "
		    "does not list it, so its policy is not known; is that the same broker?",
		    at->part.name);
	bool ok = again.listed != NULL && guard_listed(setup, &again);

	json_decref(queues);
	return ok;
}

static bool guard_values(relmq__setup *setup, const relmq__policy *p, void *unused)
{
	relmq__buf changes = { 0 };
	(void) unused;

	if (!setup->force && relmq__policy_changes(p, &changes)) {
		(void) relmq__program_fail(
		    "setup: policy %s would lose values of yours: %s", p->name, changes.failed ? "" : changes.data);
		setup->faults++;
	}
	relmq__buf_free(&changes);
	return true;
}

static bool set_policy(relmq__setup *setup, const relmq__policy *p, void *unused)
{
	relmq__error err;
	relmq__buf changes = { 0 };
	relmq__management_request r = { "policies", setup->settings->rabbitmq.vhost, p->name, .put = p->wanted };
	(void) unused;

	(void) relmq__policy_changes(p, &changes);
	bool differs = changes.len > 0 || changes.failed;

	bool ok = true;
	if (differs && !setup->dry_run) {
		relmq_code code = relmq__management_ask(&setup->api, r, NULL, &err);
		if (code != RELMQ_OK)
			ok = relmq__setup_fail_api(setup, &err);
	}
	if (ok && differs)
		relmq__setup_say(
		    setup, true, "policy", p->name, p->now != NULL && !changes.failed ? changes.data : "created");

	RELMQ_FAIL_POINT("setup.policy_set");
	relmq__buf_free(&changes);
	return ok;
}

/* The policy is there if it was set before the owner declared the queue, or by relmq 0.6.0. */
static bool remove_excluded_policy(relmq__setup *setup, const relmq__ladder_queue *at)
{
	const relmq__management_request r = { "policies", setup->settings->rabbitmq.vhost, at->policy.name,
		.deletes = true };
	relmq__error err = {};

	if (at->policy.now == NULL || !excludes_policy(setup, relmq__policy_control(at->ladder, at->listed)))
		return true;

	relmq_code code = setup->dry_run ? RELMQ_OK : relmq__management_ask(&setup->api, r, NULL, &err);
	if (code != RELMQ_OK && err.native != RELMQ__HTTP_NOT_FOUND)
		return relmq__setup_fail_api(setup, &err);

	relmq__setup_say(setup, true, "policy", at->policy.name,
	    "removed, because the foreign queue has its own policy or dead-letter target");
	return true;
}

static bool remove_excluded_policies(relmq__setup *setup)
{
	json_t *queues = NULL;
	bool ok = true;

	for (size_t i = 0; ok && i < setup->settings->dlx.queue_count; i++) {
		if (excludes_policy(setup, setup->controls[i]))
			ok = each_place_of(setup, &setup->ladders[i], &queues, remove_excluded_policy);
	}

	json_decref(queues);
	return ok;
}

/* --- all steps together ----------------------------------------------------------------------- */

static bool verify_place(relmq__setup *setup, const relmq__ladder_queue *at)
{
	relmq__setup_verifier v;
	relmq__setup_verifier_init(&v, setup, "queue", at->part.name);

	if (at->listed != NULL && at->part.foreign)
		relmq__setup_say_foreign(setup, at->ladder, at->listed);

	if (at->listed != NULL || setup->dry_run || at->part.foreign)
		relmq__verify_queue(&v.verifier, at);
	else
		relmq__verifier_found(&v.verifier, RELMQ__FLAW_OTHER,
		    "the management API does not list it: check that rabbitmq.management_url is this broker's");
	return true;
}

static void verify_broker(relmq__setup *setup)
{
	relmq__setup_verifier v;
	relmq__setup_verifier_init(&v, setup, "broker", setup->conn.hosts.text);
	relmq__verify_broker(&v.verifier);
}

/* Verifies the queues. If the number of nodes was unknown, the new queues' members may show a cluster, so the policies
 * are set again with the keys for clusters. */
static bool verify(relmq__setup *setup)
{
	if (setup->dry_run)
		return each_place(setup, verify_place);

	if (setup->cluster.nodes == 0) {
		if (!each_place(setup, NULL))
			return false;
		if (!read_policies(setup))
			return false;
		if (!relmq__setup_each_policy(setup, set_policy, NULL))
			return false;
	}

	if (!read_policies(setup))
		return false;
	return each_place(setup, verify_place);
}

/* Prints a line for each work queue that exists; a foreign queue may not exist yet. */
static bool say_verified(relmq__setup *setup, const relmq__ladder_queue *at)
{
	if (at->listed != NULL && strcmp(at->part.name, at->ladder->queue) == 0)
		relmq__setup_say(setup, false, "queue", at->part.name,
		    at->ladder->partitions > 1 ? "verified, with its parking queue and partitions"
		                               : "verified, with its parking queue");
	return true;
}

bool relmq__setup_broker(relmq__setup *setup)
{
	if (!relmq__setup_compare_ladders(setup))
		return false;
	if (!relmq__setup_check_bindings(setup))
		return false;
	if (!has_api(setup)) {
		verify_broker(setup);
		return relmq__setup_declare_ladders(setup);
	}

	if (!each_place(setup, guard_queue))
		return false;
	if (!relmq__setup_each_policy(setup, guard_values, NULL))
		return false;
	if (setup->faults > 0) {
		(void) relmq__program_fail(
		    "setup: the broker was not changed: --force sets relmq's policies, and you can add keys to them");
		return false;
	}

	if (!relmq__setup_each_policy(setup, set_policy, NULL))
		return false;
	if (!remove_excluded_policies(setup))
		return false;
	if (!relmq__setup_declare_ladders(setup))
		return false;

	verify_broker(setup);
	if (!verify(setup))
		return false;

	if (setup->faults > 0 || setup->dry_run)
		return true;
	return each_place(setup, say_verified);
}
