/* admin/install/setup/say.c - the lines that `relmq setup` prints in the same way with and without a broker. */
#include <string.h>

#include "admin/health/inspect/no_route.h"
#include "admin/install/setup/broker.h"
#include "base/fit.h"
#include "base/log.h"
#include "program/program.h"
#include "program/proposal.h"

void relmq__setup_say(const relmq__setup *setup, bool change, const char *what, const char *name, const char *how)
{
	char raw[2048], text[4096];
	(void) relmq__fit_text(raw, sizeof(raw), "%s %s: %s", what, name, how);
	relmq__proposal_copy(raw, sizeof(raw), raw);
	relmq__log_escape(raw, text, sizeof(text));
	(void) printf("%s%s\n", change && setup->dry_run ? "would change: " : "", text);
	(void) fflush(stdout);
}

void relmq__setup_say_foreign(const relmq__setup *setup, const relmq__dlx_queue *q, const json_t *listed)
{
	relmq__buf lacks = { 0 };

	relmq__foreign_lacks(q, listed, &lacks);
	relmq__queue_control control = relmq__policy_control(q, listed);
	if (control == RELMQ__OWNER_POLICY && !setup->force)
		relmq__buf_adds(&lacks, "; --force sets relmq's policy, which hides any of a lower priority");
	if (control == RELMQ__OWNER_OVERFLOW && !setup->force)
		relmq__buf_adds(&lacks, "; --force sets relmq's policy, under which a full queue refuses new messages");

	if (lacks.len > 0)
		relmq__setup_say(setup, false, "note: queue", q->queue, lacks.data);
	relmq__buf_free(&lacks);
}

static void say_flaw(void *arg, relmq__flaw kind, const char *text)
{
	relmq__setup_verifier *v = arg;
	bool is_warning = kind == RELMQ__FLAW_WARNING;

	(void) relmq__program_fail("setup: %s%s %s: %s", is_warning ? "warning: " : "", v->what, v->name, text);
	if (!is_warning && kind != RELMQ__FLAW_DOUBT)
		v->setup->faults++;
}

void relmq__setup_verifier_init(relmq__setup_verifier *v, relmq__setup *setup, const char *what, const char *name)
{
	*v = (relmq__setup_verifier){ .setup = setup, .what = what, .name = name };
	v->verifier = (relmq__verifier){ setup->settings, &setup->cluster, setup->dry_run, say_flaw, v };
}

void relmq__setup_say_binding(const relmq__setup *setup, const relmq__queue_binding *b, const char *how)
{
	char name[RELMQ__BINDING_TEXT_SIZE], why[sizeof(b->holder) + 140];
	(void) relmq__fit_text(why, sizeof(why),
	    "postponed, because the consumer %s lacks it; the queue gets these events when all its "
	    "consumers run with this file",
	    b->holder);

	bool waits = b->configured && b->holder[0] != '\0' && !setup->binds_now;
	relmq__setup_say(setup, true, "binding", relmq__binding_text(b, name), waits ? why : how);

	const relmq__queue_binding *first = setup->bindings.all;
	while (first < b && strcmp(first->exchange, b->exchange) != 0)
		first++;
	if (first == b && b->configured) /* the exchange's first binding: teams publish more events than they bind */
		relmq__no_route_warn(stdout, setup->settings, &setup->bindings, b->exchange, "#");
}
