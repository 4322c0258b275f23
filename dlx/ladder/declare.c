/* dlx/ladder/declare.c - declares and compares the queues of a ladder.
 *
 * A queue must never lack its dead-letter target, so the target is a queue argument: a policy can be missing, or
 * hidden by another policy. Settings that may change during a queue's life are left to rabbit-policies/. */
#include <stdio.h>
#include <string.h>

#include "base/error.h"
#include "base/shipped.h"
#include "dlx/ladder/ladder.h"
#include "mq/fields.h"

enum { DELIVERY_LIMIT = 50 };            /* as in rabbit-policies/work.json */
enum { PARKING, WORK, FIRST_PARTITION }; /* the indexes of a ladder's queues */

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
}

bool relmq__ladder_part_at(const relmq__dlx_queue *q, unsigned version, size_t index, part *a)
{
	*a = (part){ 0 };
	add_text(a, "x-queue-type", "quorum");

	if (index == PARKING)
		describe_parked(a, q->queue, version);
	else if (index == WORK)
		describe_work(a, q);
	else
		describe_partition(a, q, (unsigned) (index - FIRST_PARTITION));

	return index < FIRST_PARTITION + (q->partitions > 1 ? (size_t) q->partitions : 0);
}

/* --- one queue ------------------------------------------------------------------------------- */

/* Whether only the existing queues of a ladder are compared, or missing ones are created too. */
typedef enum pass { EXISTING, ALL } pass;

/* A queue that 0.7.0 has declared for native retry keeps its arguments x-delayed-retry-*. They delay only a message
 * that is nacked back into the queue, which relmq never does. The broker names them after any other difference. */
static bool differs_only_in_delay(const relmq__error *err)
{
	return strstr(err->text, "inequivalent arg 'x-delayed-retry-") != NULL;
}

/* Declares the queue with each argument list that `enough` allows, because only a declaration shows whether the
 * arguments match. The longest is the usual one, and comes first, since the broker logs each refusal. If all are
 * refused, the refusal of the shortest is reported: it names an argument that no policy can replace. */
static relmq_code compare(relmq__conn *c, part *a, unsigned enough, relmq__error *err)
{
	relmq_code code = RELMQ_OK;
	for (int n = a->count; n >= 1; n--) {
		if ((enough & 1U << n) == 0)
			continue;

		code = relmq__queue_declare(c, a->name, (amqp_table_t){ n, a->entries }, err);
		if (code == RELMQ_OK || err->native != AMQP_PRECONDITION_FAILED)
			break;
		if (differs_only_in_delay(err))
			return RELMQ_OK;
	}
	return code;
}

relmq_code relmq__ladder_create_part(relmq__conn *c, part *a, relmq__error *err)
{
	return relmq__queue_create(c, a->name, (amqp_table_t){ a->count, a->entries }, err);
}

static relmq_code declare_one(relmq__conn *c, part *a, pass which, relmq__error *err)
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
	relmq__error ignored;
	relmq__dlx_queue other = *q;
	other.consumers = q->consumers == RELMQ__CONSUMERS_ALL ? RELMQ__CONSUMERS_ONE : RELMQ__CONSUMERS_ALL;
	(void) relmq__ladder_part_at(&other, relmq__conn_version(c), WORK, &a);
	return compare(c, &a, a.enough | 1U << a.count, &ignored) == RELMQ_OK;
}

/* Rewords a refused declaration. The broker names only an argument; where the cause is known, the new text says what to
 * do. */
static relmq_code explain(relmq__conn *c, const relmq__dlx_queue *q, const part *a, relmq__error *err)
{
	const bool differs = err->native == AMQP_PRECONDITION_FAILED, all = q->consumers == RELMQ__CONSUMERS_ALL;

#define REFUSE(code, ...) relmq__fail_from(err, code, err->flags, RELMQ_FROM_AMQP, err->native, __VA_ARGS__)
	if (a->partition && differs)
		return REFUSE(RELMQ_ECONFIG, RELMQ__NO_PARTITION, a->name);
	if (a->partition && err->native == AMQP_ACCESS_REFUSED)
		return REFUSE(err->code, "403 ACCESS_REFUSED for partition %s: " RELMQ__PERMISSIONS_REMEDY, a->name);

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
    relmq__conn *c, const relmq__dlx_queue *q, size_t first, size_t end, pass which, relmq__error *err)
{
	part a;
	for (size_t i = first; i < end && relmq__ladder_part_at(q, relmq__conn_version(c), i, &a); i++)
		if (declare_one(c, &a, which, err) != RELMQ_OK)
			return explain(c, q, &a, err);
	return RELMQ_OK;
}

relmq_code relmq__ladder_declare_partitions(
    relmq__conn *c, const relmq__dlx_queue *q, unsigned count, relmq__error *err)
{
	relmq__dlx_queue any = *q;
	any.partitions = RELMQ__PARTITIONS_MAX;
	return declare_parts(c, &any, FIRST_PARTITION, FIRST_PARTITION + count, ALL, err);
}

bool relmq__ladder_parks_itself(relmq__conn *c, const relmq__dlx_queue *q)
{
	part a;
	relmq__error ignored;
	relmq__queue_info info;
	(void) relmq__ladder_part_at(q, relmq__conn_version(c), WORK, &a);

	if (relmq__queue_inspect(c, q->queue, &info, &ignored) != RELMQ_OK)
		return false;
	return compare(c, &a, 1U << a.count, &ignored) == RELMQ_OK;
}

bool relmq__ladder_is_unlimited(relmq__conn *c, const char *queue)
{
	part a;
	relmq__error ignored;
	const relmq__dlx_queue q = { .queue = (char *) queue };
	(void) relmq__ladder_part_at(&q, RELMQ__LIMITED_SINCE, PARKING, &a);
	return compare(c, &a, 1U << a.count, &ignored) == RELMQ_OK;
}

/* --- a ladder ---------------------------------------------------------------------------------- */

static relmq_code declare_all(relmq__conn *c, const relmq__dlx_queue *q, pass which, relmq__error *err)
{
	return declare_parts(c, q, PARKING, q->work_queue == RELMQ__QUEUE_FOREIGN ? WORK : SIZE_MAX, which, err);
}

relmq_code relmq__ladder_compare(relmq__conn *c, const relmq__dlx_queue *q, relmq__error *err)
{
	return declare_all(c, q, EXISTING, err);
}

relmq_code relmq__ladder_compare_parking(relmq__conn *c, const relmq__dlx_queue *q, relmq__error *err)
{
	return declare_parts(c, q, PARKING, PARKING + 1, EXISTING, err);
}

relmq_code relmq__ladder_compare_work(relmq__conn *c, const relmq__dlx_queue *q, relmq__error *err)
{
	return declare_parts(c, q, WORK, WORK + 1, EXISTING, err);
}

relmq_code relmq__ladder_declare(relmq__conn *c, const relmq__dlx_queue *q, relmq__error *err)
{
	return declare_all(c, q, ALL, err);
}

relmq_code relmq__ladder_bind(
    relmq__conn *c, const relmq__consumer_queue *entry, const relmq__dlx_queue *q, relmq__error *err)
{
	relmq__queue_info info;
	if (q->work_queue == RELMQ__QUEUE_FOREIGN) {
		if (relmq__queue_inspect(c, q->queue, &info, err) != RELMQ_OK)
			return err->native == AMQP_NOT_FOUND ? RELMQ_OK : err->code;
	}
	return relmq__queue_bind_all(c, entry, err);
}

/* --- existence -------------------------------------------------------------------------------- */

relmq_code relmq__ladder_find(relmq__conn *c, const char *queue, relmq__queue_info *info, relmq__error *err)
{
	relmq_code code = relmq__queue_inspect(c, queue, info, err);
	if (code != RELMQ_OK && err->native == AMQP_NOT_FOUND)
		return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, AMQP_NOT_FOUND,
		    "queue %s does not exist in vhost %s: run `relmq setup`", queue, c->settings->vhost);
	return code;
}

static relmq_code find_work(relmq__conn *c, const relmq__dlx_queue *q, relmq__queue_info *info, relmq__error *err)
{
	relmq_code code = relmq__ladder_find(c, q->queue, info, err);
	if (code != RELMQ_OK && err->native == AMQP_NOT_FOUND && q->work_queue == RELMQ__QUEUE_FOREIGN)
		return relmq__fail_from(err, RELMQ_EBROKER, RELMQ_F_RETRY, RELMQ_FROM_AMQP, AMQP_NOT_FOUND,
		    "foreign queue %s does not exist in vhost %s: start the program that declares it", q->queue,
		    c->settings->vhost);
	return code;
}

relmq_code relmq__ladder_check(relmq__conn *c, const relmq__dlx_queue *q, relmq__error *err)
{
	char name[RELMQ__QUEUE_NAME_SIZE];
	relmq__queue_info info;
	relmq_code code = find_work(c, q, &info, err);

	relmq__ladder_parked_name(name, q->queue);
	return code == RELMQ_OK ? relmq__ladder_find(c, name, &info, err) : code;
}
