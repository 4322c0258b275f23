/* dlx/ladder/declare.c - declares and compares the queues of a ladder.
 *
 * A queue must never lack its dead-letter target, so the target is a queue argument: a policy can be missing, or
 * hidden by another policy. Settings that may change during a queue's life are left to rabbit-policies/. */
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/failpoint.h"
#include "base/shipped.h"
#include "dlx/ladder/ladder.h"
#include "mq/fields.h"

enum { DELIVERY_LIMIT = 50 }; /* as in rabbit-policies/work.json */

/* --- the queues of a ladder ------------------------------------------------------------------ */

typedef relmq__ladder_part part;

static void add_text(part *a, const char *key, const char *value)
{
	a->entries[a->count++] = relmq__entry_text(key, amqp_cstring_bytes(value));
}

static void add_int(part *a, const char *key, int64_t value)
{
	a->entries[a->count++] = relmq__entry_int(key, value);
}

/* The arguments added so far are enough for an existing queue: those added later may come from a policy instead. */
static void enough_so_far(part *a)
{
	a->enough |= 1U << a->count;
}

/* At least once: a dead letter leaves its queue only after the target has confirmed it. */
static void add_dead_letter_target(part *a, const char *to)
{
	add_text(a, "x-dead-letter-exchange", "");
	add_text(a, "x-dead-letter-routing-key", to);
	add_text(a, "x-dead-letter-strategy", "at-least-once");
	add_text(a, "x-overflow", "reject-publish"); /* the strategy at-least-once needs reject-publish */
}

/* Reading a parked message counts as a delivery, and by default RabbitMQ 4 deletes a message at the 21st. Older
 * versions have no default limit, and take -1 as a real limit. */
static void describe_parked(part *a, const char *queue, unsigned version)
{
	a->kind = "parked";
	relmq__ladder_parked_name(a->name, queue);
	enough_so_far(a);
	if (version >= RELMQ__LIMITED_SINCE)
		add_int(a, "x-delivery-limit", -1);
}

static void describe_tier(part *a, const char *queue, const char *tier)
{
	a->kind = "tier";
	a->delay_ms = relmq__duration_ms(tier);
	relmq__ladder_tier_name(a->name, queue, tier);
	add_int(a, "x-message-ttl", a->delay_ms);
	add_dead_letter_target(a, queue);
}

/* Adds the arguments for retry "native". With the type "returned", only a nacked message is delayed, so the prefetched
 * messages of a stopped consumer keep their place. */
static void add_retry(part *a, const relmq__dlx_queue *q)
{
	if (q->retry != RELMQ__RETRY_NATIVE || q->tier_count == 0)
		return;
	int64_t wait_ms = relmq__duration_ms(q->tiers[0]);
	add_text(a, "x-delayed-retry-type", "returned");
	add_int(a, "x-delayed-retry-min", wait_ms);
	add_int(a, "x-delayed-retry-max", wait_ms);
}

static void add_single_active(part *a)
{
	a->entries[a->count++] = relmq__entry_true("x-single-active-consumer");
}

static void describe_work(part *a, const relmq__dlx_queue *q)
{
	a->kind = "work";
	a->foreign = q->work_queue == RELMQ__QUEUE_FOREIGN;
	(void) snprintf(a->name, sizeof(a->name), "%s", q->queue);
	relmq__ladder_parked_name(a->target, q->queue);

	if (q->consumers != RELMQ__CONSUMERS_ALL)
		add_single_active(a);
	enough_so_far(a);
	add_dead_letter_target(a, a->target);
	enough_so_far(a);
	add_retry(a, q);
}

/* A consumer may declare a partition at any time, even under a policy that is older than partitions. So the delivery
 * and length limits are arguments, which also tell a partition from a user's queue of the same name. */
static void describe_partition(part *a, const relmq__dlx_queue *q, unsigned number)
{
	a->kind = "work";
	a->partition = true;
	relmq__partition_name(a->name, q->queue, number);
	relmq__ladder_parked_name(a->target, q->queue);

	add_single_active(a);
	add_dead_letter_target(a, a->target);
	add_int(a, "x-delivery-limit", DELIVERY_LIMIT);
	add_int(a, "x-max-length", RELMQ__PARTITION_LENGTH);
	enough_so_far(a);
	add_retry(a, q);
}

static size_t tier_queues(const relmq__dlx_queue *q)
{
	return q->retry == RELMQ__RETRY_NATIVE ? 0 : q->tier_count;
}

static size_t work_at(const relmq__dlx_queue *q)
{
	return tier_queues(q) + 1;
}

bool relmq__ladder_part_at(const relmq__dlx_queue *q, unsigned version, size_t index, part *a)
{
	*a = (part){ 0 };
	add_text(a, "x-queue-type", "quorum");

	if (index == 0)
		describe_parked(a, q->queue, version);
	else if (index <= tier_queues(q))
		describe_tier(a, q->queue, q->tiers[index - 1]);
	else if (index == work_at(q))
		describe_work(a, q);
	else
		describe_partition(a, q, (unsigned) (index - work_at(q) - 1));

	return index <= work_at(q) + (q->partitions > 1 ? (size_t) q->partitions : 0);
}

/* --- one queue ------------------------------------------------------------------------------- */

/* Whether only the existing queues of a ladder are compared, or missing ones are created too. */
typedef enum pass { EXISTING, ALL } pass;

/* Declares the queue with each argument list that `enough` allows, because only a declaration shows whether the
 * arguments match. The longest is the usual one, and comes first, since the broker logs each refusal. If all are
 * refused, the refusal of the shortest is reported: it names an argument that no policy can replace. */
static relmq_code compare(relmq__conn *c, part *a, unsigned enough, relmq_error *err)
{
	relmq_code code = RELMQ_OK;
	for (int n = a->count; n >= 1; n--) {
		if ((enough & 1U << n) == 0)
			continue;

		code = relmq__queue_declare(c, a->name, (amqp_table_t){ n, a->entries }, err);
		if (code == RELMQ_OK || err->native != AMQP_PRECONDITION_FAILED)
			break;
	}
	return code;
}

/* A new quorum queue can accept a message before the broker has applied x-message-ttl. That message never expires, and
 * all later messages wait behind it. So whatever has entered a tier during its declaration goes to the work queue at
 * once. An account that may declare a dead-letter target may also read the queue. */
relmq_code relmq__ladder_create_part(relmq__conn *c, part *a, relmq_error *err)
{
	relmq_code code = relmq__queue_create(c, a->name, (amqp_table_t){ a->count, a->entries }, err);
	if (code != RELMQ_OK || a->delay_ms == 0)
		return code;
	RELMQ_FAIL_POINT("dlx.tier_created");
	return relmq__queue_reject_ready(c, a->name, err);
}

static relmq_code declare_one(relmq__conn *c, part *a, pass which, relmq_error *err)
{
	relmq__queue_info info;
	relmq_code code = relmq__queue_inspect(c, a->name, &info, err);
	if (code == RELMQ_OK)
		return compare(c, a, a->enough | 1U << a->count, err);
	if (err->native != AMQP_NOT_FOUND)
		return code;
	return which == EXISTING ? RELMQ_OK : relmq__ladder_create_part(c, a, err);
}

static bool has_other_consumers(relmq__conn *c, const relmq__dlx_queue *q)
{
	part a;
	relmq_error ignored;
	relmq__dlx_queue other = *q;
	other.consumers = q->consumers == RELMQ__CONSUMERS_ALL ? RELMQ__CONSUMERS_ONE : RELMQ__CONSUMERS_ALL;
	(void) relmq__ladder_part_at(&other, relmq__conn_version(c), work_at(q), &a);
	return compare(c, &a, a.enough | 1U << a.count, &ignored) == RELMQ_OK;
}

/* Rewords a refused declaration. The broker names only an argument; where the cause is known, the new text says what to
 * do. */
static relmq_code explain(relmq__conn *c, const relmq__dlx_queue *q, const part *a, relmq_error *err)
{
	const bool differs = err->native == AMQP_PRECONDITION_FAILED, all = q->consumers == RELMQ__CONSUMERS_ALL;

#define REFUSE(code, ...) relmq__fail_from(err, code, err->flags, RELMQ_FROM_AMQP, err->native, __VA_ARGS__)
	if (a->partition && differs)
		return REFUSE(RELMQ_ECONFIG, RELMQ__NO_PARTITION, a->name);
	if (a->partition && err->native == AMQP_ACCESS_REFUSED)
		return REFUSE(err->code,
		    "403 ACCESS_REFUSED for partition %s: give the account the rights configure and read, as "
		    "%s --config does",
		    a->name, relmq__shipped("rabbit-policies/provision.sh").path);

	if (!differs || strcmp(a->name, q->queue) != 0)
		return err->code;
	if (has_other_consumers(c, q))
		return REFUSE(all ? RELMQ_ECONFIG : err->code,
		    "inequivalent arg x-single-active-consumer: queue %s %s \"consumers\": \"all\", or replace the "
		    "queue with %s --consumers %s",
		    a->name, all ? "has it; set \"partitions\" in place of" : "lacks it; set",
		    relmq__shipped("rabbit-policies/migrate-to-quorum.sh").path, all ? "all" : "one");
#undef REFUSE
	return err->code;
}

/* Declares the ladder's queues with an index from `first` to `end` - 1. */
static relmq_code declare_parts(
    relmq__conn *c, const relmq__dlx_queue *q, size_t first, size_t end, pass which, relmq_error *err)
{
	part a;
	for (size_t i = first; i < end && relmq__ladder_part_at(q, relmq__conn_version(c), i, &a); i++)
		if (declare_one(c, &a, which, err) != RELMQ_OK)
			return explain(c, q, &a, err);
	return RELMQ_OK;
}

relmq_code relmq__ladder_declare_partitions(relmq__conn *c, const relmq__dlx_queue *q, unsigned count, relmq_error *err)
{
	relmq__dlx_queue any = *q;
	any.partitions = RELMQ__PARTITIONS_MAX;
	return declare_parts(c, &any, work_at(q) + 1, work_at(q) + 1 + count, ALL, err);
}

bool relmq__ladder_parks_itself(relmq__conn *c, const relmq__dlx_queue *q)
{
	part a;
	relmq_error ignored;
	relmq__queue_info info;
	(void) relmq__ladder_part_at(q, relmq__conn_version(c), work_at(q), &a);
	unsigned with_target = (a.enough & (a.enough - 1)) | 1U << a.count; /* not the shortest argument list */

	if (relmq__queue_inspect(c, q->queue, &info, &ignored) != RELMQ_OK)
		return false;
	return compare(c, &a, with_target, &ignored) == RELMQ_OK;
}

bool relmq__ladder_is_unlimited(relmq__conn *c, const char *queue)
{
	part a;
	relmq_error ignored;
	const relmq__dlx_queue q = { .queue = (char *) queue };
	(void) relmq__ladder_part_at(&q, RELMQ__LIMITED_SINCE, 0, &a);
	return compare(c, &a, 1U << a.count, &ignored) == RELMQ_OK;
}

/* --- a ladder ---------------------------------------------------------------------------------- */

/* Refuses retry "native" on a broker without it, which would redeliver a failed message at once, in an endless loop. */
static relmq_code check_retry(const relmq__conn *c, const relmq__dlx_queue *q, relmq_error *err)
{
	if (q->retry != RELMQ__RETRY_NATIVE || relmq__conn_version(c) >= RELMQ__NATIVE_SINCE)
		return RELMQ_OK;
	return relmq__fail(err, RELMQ_ECONFIG, RELMQ_F_FATAL,
	    "queue %s: retry \"native\" needs RabbitMQ 4.3.3 or later, which %s is not: use "
	    "\"ladder\"",
	    q->queue, c->hosts.text);
}

static relmq_code declare_around(relmq__conn *c, const relmq__dlx_queue *q, pass which, relmq_error *err)
{
	relmq_code code = check_retry(c, q, err);
	return code == RELMQ_OK ? declare_parts(c, q, 0, work_at(q), which, err) : code;
}

static relmq_code declare_all(relmq__conn *c, const relmq__dlx_queue *q, pass which, relmq_error *err)
{
	relmq_code code = declare_around(c, q, which, err);
	if (code != RELMQ_OK || q->work_queue == RELMQ__QUEUE_FOREIGN)
		return code;
	return declare_parts(c, q, work_at(q), SIZE_MAX, which, err);
}

relmq_code relmq__ladder_compare(relmq__conn *c, const relmq__dlx_queue *q, relmq_error *err)
{
	return declare_all(c, q, EXISTING, err);
}

relmq_code relmq__ladder_compare_around(relmq__conn *c, const relmq__dlx_queue *q, relmq_error *err)
{
	return declare_around(c, q, EXISTING, err);
}

relmq_code relmq__ladder_compare_work(relmq__conn *c, const relmq__dlx_queue *q, relmq_error *err)
{
	return declare_parts(c, q, work_at(q), work_at(q) + 1, EXISTING, err);
}

relmq_code relmq__ladder_declare(relmq__conn *c, const relmq__dlx_queue *q, relmq_error *err)
{
	return declare_all(c, q, ALL, err);
}

relmq_code relmq__ladder_bind(relmq__conn *c, const relmq__settings *s, const relmq__dlx_queue *q, relmq_error *err)
{
	relmq__queue_info info;
	for (size_t i = 0; i < s->consumer.queue_count; i++) {
		const relmq__consumer_queue *entry = &s->consumer.queues[i];
		if (entry->binding_count == 0 || strcmp(entry->queue, q->queue) != 0)
			continue;

		if (q->work_queue == RELMQ__QUEUE_FOREIGN) {
			if (relmq__queue_inspect(c, q->queue, &info, err) != RELMQ_OK)
				return err->native == AMQP_NOT_FOUND ? RELMQ_OK : err->code;
		}
		return relmq__queue_bind_all(c, entry, err);
	}
	return RELMQ_OK;
}

/* --- existence -------------------------------------------------------------------------------- */

relmq_code relmq__ladder_find(relmq__conn *c, const char *queue, relmq__queue_info *info, relmq_error *err)
{
	relmq_code code = relmq__queue_inspect(c, queue, info, err);
	if (code != RELMQ_OK && err->native == AMQP_NOT_FOUND)
		return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, AMQP_NOT_FOUND,
		    "queue %s does not exist in vhost %s: run `relmq setup`", queue, c->settings->vhost);
	return code;
}

static relmq_code find_work(relmq__conn *c, const relmq__dlx_queue *q, relmq__queue_info *info, relmq_error *err)
{
	relmq_code code = relmq__ladder_find(c, q->queue, info, err);
	if (code != RELMQ_OK && err->native == AMQP_NOT_FOUND && q->work_queue == RELMQ__QUEUE_FOREIGN)
		return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, AMQP_NOT_FOUND,
		    "foreign queue %s does not exist in vhost %s: start the program that declares it", q->queue,
		    c->settings->vhost);
	return code;
}

relmq_code relmq__ladder_check(relmq__conn *c, const relmq__dlx_queue *q, relmq_error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	relmq__queue_info info;
	relmq_code code = check_retry(c, q, err);
	if (code == RELMQ_OK)
		code = find_work(c, q, &info, err);

	for (size_t i = 0; i < tier_queues(q) && code == RELMQ_OK; i++) {
		relmq__ladder_tier_name(name, q->queue, q->tiers[i]);
		code = relmq__ladder_find(c, name, &info, err);
	}

	relmq__ladder_parked_name(name, q->queue);
	return code == RELMQ_OK ? relmq__ladder_find(c, name, &info, err) : code;
}
