/* admin/health/rules/setup.c - the rules that find what `relmq setup` would refuse. admin/broker/verify has the
 * demands.
 *
 * A fact that was not read counts towards cannot-check once, through the older rule that needs it too. */
#include "admin/broker/verify/verify.h"
#include "admin/health/rules/rule.h"
#include "base/shipped.h"

static bool has_api(const relmq__snapshot *s)
{
	return s->settings->rabbitmq.management_url[0] != '\0';
}

static void say_unchecked(relmq__evaluation *e)
{
	relmq__buf text = { 0 };
	relmq__buf_adds(&text, "not checked: set rabbitmq.management_url, or run ");
	relmq__proposal_script(&text, relmq__shipped("rabbit-policies/verify.sh").path);

	e->failed = e->failed || text.failed;
	relmq__evaluation_not_known(e, relmq__buf_text(&text));
	relmq__buf_free(&text);
}

void relmq__find_policy_missing(relmq__evaluation *e)
{
	const relmq__policy_check *check = &e->queue->policies;

	if (check->state == RELMQ__POLICY_MISSING)
		relmq__evaluation_yes(e, 0, RELMQ__OWN, check->text);
	else if (!has_api(e->snapshot))
		say_unchecked(e);
	else if (check->state == RELMQ__POLICY_NOT_KNOWN)
		relmq__evaluation_unread(e, check->text);
}

void relmq__find_queue_differs(relmq__evaluation *e)
{
	const relmq__policy_check *check = &e->queue->policies;

	if (check->other_flaw[0] != '\0')
		relmq__evaluation_yes(e, 0, RELMQ__OWN, check->other_flaw);
	else if (e->queue->refused_declaration[0] != '\0')
		relmq__evaluation_yes(e, 0, RELMQ__OWN, e->queue->refused_declaration);
	else if (!has_api(e->snapshot))
		say_unchecked(e);
	else if (check->state == RELMQ__POLICY_NOT_KNOWN)
		relmq__evaluation_not_known(e, check->text);
	else if (!check->is_verified)
		relmq__evaluation_not_known(e, "not all queues of the ladder were verified");
}

void relmq__find_exchange_differs(relmq__evaluation *e)
{
	const relmq__seen_bindings *bindings = &e->queue->bindings;

	if (bindings->flaw[0] != '\0') {
		relmq__evaluation_yes(e, 0, RELMQ__OWN, bindings->flaw);
	} else if (bindings->expected && !bindings->part.known) {
		relmq__evaluation_not_known(e, bindings->part.why);
	}
}

static void say_flaw(void *evaluation, relmq__flaw kind, const char *text)
{
	(void) kind;
	relmq__evaluation_yes(evaluation, 0, RELMQ__OWN, text);
}

void relmq__find_broker_unfit(relmq__evaluation *e)
{
	const relmq__cluster cluster = { .version = e->snapshot->broker_version };
	const relmq__verifier verifier = { e->snapshot->settings, &cluster, .found = say_flaw, .arg = e };

	if (relmq__evaluation_knows(e, &e->snapshot->broker))
		relmq__verify_broker(&verifier);
}

void relmq__find_database_unfit(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;

	if (s->durability.unfit[0] != '\0')
		relmq__evaluation_yes(e, 0, RELMQ__OWN, s->durability.unfit);
	else if (!s->durability.part.known)
		relmq__evaluation_not_known(e, s->durability.part.why);
}
