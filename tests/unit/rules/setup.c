/* rules/setup.c - the cases of the rules that find what `relmq setup` would refuse. */
#include "unit/rules/cases.h"

RULE(policy_missing, "orders")
{
	GIVEN(q->policies.state = RELMQ__POLICY_MISSING, TEXT(q->policies.text, "orders.parked has no policy"));
	YES("orders.parked has no policy", .command = "relmq setup", .flow = MOVES);
	NO_IF(q->policies.state = RELMQ__POLICY_APPLIED);
	NO_IF(without_broker());
	HIDDEN_IF("queue-missing", uncounted(&q->parking, RELMQ__QUEUE_MISSING));
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());
	NOT_KNOWN_IF("set rabbitmq.management_url", q->policies.state = RELMQ__POLICY_NOT_KNOWN,
	    the.settings.rabbitmq.management_url = "");
}

RULE(queue_differs, "orders")
{
	GIVEN(TEXT(q->policies.other_flaw, "it has 1 of 3 members"));
	YES("1 of 3 members", .command = "relmq setup --dry-run", .flow = MOVES);
	NO_IF(q->policies.other_flaw[0] = '\0');
	NO_IF(without_broker());
	HIDDEN_IF("queue-missing", uncounted(&q->parking, RELMQ__QUEUE_MISSING));
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());

	GIVEN(the.settings.rabbitmq.management_url = "", q->policies = (relmq__policy_check){ 0 });
	NOT_KNOWN_IF("set rabbitmq.management_url", 0);
	YES_IF((TEXT(q->refused_declaration, "inequivalent arg")), "inequivalent arg");

	GIVEN(q->policies.state = RELMQ__POLICY_MISSING);
	NO_IF(0);
	NOT_KNOWN_IF("not all queues", q->policies.is_verified = false);
}

RULE(exchange_differs, "orders")
{
	GIVEN(q->bindings.expected = true);
	NO_IF(0);
	YES_IF((TEXT(q->bindings.flaw, "knows no patterns")), "knows no patterns", .command = "relmq setup --dry-run");
	NO_IF(without_broker(), TEXT(q->bindings.flaw, "knows no patterns"));
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());
}

RULE(broker_unfit, "")
{
	GIVEN(s->broker_version = 40302);
	YES("4.3.0 to 4.3.2 can lose", .command = "rabbitmqctl cluster_status", .flow = MOVES);
	YES_IF((s->broker_version = 40300), "4.3.3 or later");
	NO_IF(s->broker_version = 40303);
	NO_IF(s->broker_version = 40209);
	NO_IF(without_broker());
	NOT_KNOWN_IF(BROKER_IS_DOWN, broker_down());
}

RULE(database_unfit, "")
{
	GIVEN(TEXT(s->durability.unfit, "has binlog_format = STATEMENT"));
	YES("binlog_format = STATEMENT", .command = MYSQL_RUNS("SELECT VERSION(), @@GLOBAL.binlog_format"));
	NO_IF(s->durability.unfit[0] = '\0');
	NOT_KNOWN_IF(IS_READ_ONLY, s->durability.unfit[0] = '\0', read_only());
}
