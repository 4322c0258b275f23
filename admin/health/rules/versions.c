/* admin/health/rules/versions.c - the rule that the schema is not behind this program or a running one. */
#include <stdio.h>

#include <relmq/version.h>

#include "admin/health/rules/rule.h"
#include "schema/migrate.h"

void relmq__find_schema_behind(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	const relmq__seen_process own = { .version = RELMQ_VERSION, .additions = relmq__additions.count },
	                          *newest = &own;
	const long long applied = s->differences.additions;
	char missing[80];

	if (!relmq__evaluation_knows(e, &s->tables) || !relmq__evaluation_knows(e, &s->schema))
		return;
	if (applied < 0) {
		relmq__evaluation_unread(
		    e, "relmq_schema_addition cannot be read: grant this account SELECT on that table");
		return;
	}

	for (size_t i = 0; i < s->processes.count; i++)
		if (s->processes.items[i].additions > newest->additions)
			newest = &s->processes.items[i];
	if (applied >= newest->additions) {
		(void) relmq__evaluation_knows(e, &s->processes.part);
		return;
	}

	if (s->differences.count > 0) /* `relmq migrate` would also create a lost table anew, without its rows */
		relmq__evaluation_advise(e, RELMQ__NO_COMMAND);

	if (applied + 1 == newest->additions)
		(void) snprintf(missing, sizeof(missing), "addition %lld", applied + 1);
	else
		(void) snprintf(
		    missing, sizeof(missing), "additions %lld to %lld", applied + 1, (long long) newest->additions);

	if (newest == &own)
		relmq__evaluation_yes(
		    e, 0, "it lacks %s, so relays and consumers of relmq %s do not start", missing, own.version);
	else
		relmq__evaluation_yes(e, 0,
		    "it lacks %s, which relmq %s needs (%s, process %lld on %s); migrate with that version", missing,
		    newest->version, newest->role, (long long) newest->pid, newest->host);
}
