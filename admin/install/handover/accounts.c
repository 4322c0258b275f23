/* admin/install/handover/accounts.c - names a service's accounts. */
#include <stdio.h>

#include "admin/install/handover/handover.h"
#include "program/program.h"
#include "program/proposal.h"

relmq__accounts relmq__accounts_of(const relmq__settings *s, const relmq__args *a, const char *user)
{
	const char *service = relmq__args_text(a, "--service");
	relmq__accounts all = { .service = service != NULL ? service : s->mysql.database };

	unsigned programs = RELMQ__FOR_ALL;
	if (s->dlx.queue_count == 0) /* has those of consumer.queues too */
		programs &= ~(unsigned) RELMQ__FOR_CONSUMER;

	if (!relmq__args_has(a, "--each-program")) {
		relmq__account *only = &all.items[all.count++];
		(void) snprintf(only->name, sizeof(only->name), "%s", user != NULL ? user : all.service);
		all.is_missing_in_file = user == NULL;
		only->programs = programs;
		return all;
	}

	for (unsigned program = RELMQ__FOR_RELAY; program <= RELMQ__FOR_ADMIN; program *= 2) {
		if ((programs & program) == 0)
			continue;
		relmq__account *own = &all.items[all.count++];
		(void) snprintf(own->name, sizeof(own->name), "%s-%s", all.service, relmq__needer_name(program));
		own->programs = program;
	}
	return all;
}

void relmq__accounts_tell_of_name(const relmq__accounts *accounts, const char *key)
{
	if (accounts->is_missing_in_file)
		(void) relmq__program_fail("setup: the configuration names no account: set %s to %s", key,
		    relmq__shell_quoted(accounts->service).text);
}
