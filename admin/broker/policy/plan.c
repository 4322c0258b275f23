/* admin/broker/policy/plan.c - prints what the scripts in rabbit-policies/ need to know of a configuration, so that
 * they work out none of its defaults. rabbit-policies/README.md describes the members. */
#include "admin/broker/policy/policy.h"
#include "needs/broker.h"
#include "program/program.h"
#include "settings/settings.h"
#include "json/text.h"
#include "json/write.h"

enum { PLAN_FORMAT = 1 };

static void add_duration(relmq__buf *out, const char *name, int64_t ms)
{
	if (ms > 0)
		relmq__json_int(out, name, ms);
	else
		relmq__json_null(out, name);
}

static void add_ladder(relmq__buf *out, const relmq__settings *s, const relmq__dlx_queue *q)
{
	const relmq__consumer_queue *consumed = relmq__settings_consumed(s, q->queue);
	bool holds_keys = relmq__policy_holds_keys(s, q->queue), is_shared = q->consumers == RELMQ__CONSUMERS_ALL;
	bool has_order = s->publisher.ordering != RELMQ__ORDER_NONE || holds_keys || q->partitions > 1;

	relmq__json_object(out, NULL);
	relmq__json_string(out, "queue", q->queue);
	relmq__json_bool(out, "order", has_order && !is_shared);
	relmq__json_bool(out, "all", is_shared);
	relmq__json_bool(out, "foreign", q->work_queue == RELMQ__QUEUE_FOREIGN);
	relmq__json_int(out, "partitions", q->partitions > 1 ? q->partitions : 1);
	add_duration(out, "handler_ms", relmq__policy_handler_ms(s));
	relmq__json_bool(out, "patient", holds_keys);
	add_duration(out, "unacked_ms", relmq__policy_unacked_ms(s, q));

	relmq__json_array(out, "bound");
	for (size_t i = 0; consumed != NULL && i < consumed->binding_count; i++)
		relmq__json_string(out, NULL, consumed->bindings[i].exchange);
	relmq__json_end_array(out);
	relmq__json_end_object(out);
}

static void add_permissions(relmq__buf *out, const relmq__settings *s, relmq__needer program)
{
	relmq__json_object(out, relmq__needer_name(program));
	for (relmq__permission p = 0; p < RELMQ__PERMISSIONS; p++) {
		[[gnu::cleanup(relmq__buf_free)]] relmq__buf pattern = { 0 };
		relmq__broker_needs_pattern(s, program, p, &pattern);
		if (pattern.failed)
			out->failed = true;
		else
			relmq__json_string(out, relmq__permission_name(p), pattern.data);
	}
	relmq__json_end_object(out);
}

int relmq__policy_print_plan(const relmq__settings *s)
{
	[[gnu::cleanup(relmq__buf_free)]] relmq__buf out = { 0 };

	relmq__json_object(&out, NULL);
	relmq__json_int(&out, "relmq_plan", PLAN_FORMAT);
	relmq__json_string(&out, "service", s->mysql.database);
	relmq__json_string(&out, "vhost", s->rabbitmq.vhost);

	relmq__json_array(&out, "ladders");
	for (size_t i = 0; i < s->dlx.queue_count; i++)
		add_ladder(&out, s, &s->dlx.queues[i]);
	relmq__json_end_array(&out);

	relmq__json_array(&out, "exchanges");
	for (size_t i = 0; i < s->publisher.exchange_count; i++)
		relmq__json_string(&out, NULL, s->publisher.exchanges[i]);
	relmq__json_end_array(&out);

	relmq__json_object(&out, "permissions");
	for (relmq__needer program = RELMQ__FOR_RELAY; program <= RELMQ__FOR_ADMIN; program *= 2)
		add_permissions(&out, s, program);
	relmq__json_end_object(&out);
	relmq__json_end_object(&out);

	if (out.failed)
		return relmq__program_fail("setup: out of memory");
	relmq__json_print(stdout, out.data, out.len);
	return RELMQ__EXIT_OK;
}
