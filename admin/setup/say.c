/* admin/setup/say.c - the lines that `relmq setup` prints in the same way with and without a broker. */
#include <string.h>

#include "admin/problems/no_route.h"
#include "admin/setup/broker.h"
#include "base/log.h"
#include "program/program.h"
#include "program/proposal.h"

void relmq__setup_say(const relmq__setup *setup, bool change, const char *what, const char *name, const char *how)
{
	char raw[1024], text[2048];
	(void) snprintf(raw, sizeof(raw), "%s %s: %s", what, name, how);
	relmq__proposal_copy(raw, sizeof(raw), raw);
	relmq__log_escape(raw, text, sizeof(text));
	(void) printf("%s%s\n", change && setup->dry_run ? "would change: " : "", text);
	(void) fflush(stdout);
}

void relmq__setup_say_classic(const relmq__setup *setup, const relmq__dlx_queue *q, const json_t *listed)
{
	char text[512];
	const json_t *single = json_object_get(json_object_get(listed, "arguments"), "x-single-active-consumer");

	(void) snprintf(text, sizeof(text),
	    "%s a classic queue, it keeps its own policy and arguments, and lacks a quorum queue's replication, delivery "
	    "limit and safe dead-lettering; relmq retries and parks, but not what the broker expires or drops%s%s",
	    listed != NULL ? "as" : "if it is",
	    json_is_false(json_object_get(listed, "durable"))
	        ? "; it is not durable, so a restart of the broker loses its messages"
	        : "",
	    json_is_true(single) || q->consumers == RELMQ__CONSUMERS_ALL
	        ? ""
	        : "; without x-single-active-consumer, several consumers lose the order of a key");
	relmq__setup_say(setup, false, "note: queue", q->queue, text);
}

void relmq__setup_say_binding(const relmq__setup *setup, const relmq__queue_binding *b, const char *how)
{
	char name[RELMQ__BINDING_TEXT_SIZE], why[sizeof(b->holder) + 140];
	(void) snprintf(why, sizeof(why),
	    "postponed, because the consumer %s lacks it; the queue gets these events when all its "
	    "consumers run with this file",
	    b->holder);

	bool waits = b->configured && b->holder[0] != '\0' && !setup->binds_now;
	relmq__setup_say(setup, true, "binding", relmq__binding_text(b, name), waits ? why : how);

	if (b->configured && b->has_other_reader && !waits && !setup->binds_now)
		(void) relmq__program_fail(
		    "setup: warning: binding %s: a running consumer lacks it in its file, and "
		    "gets these events at once; with \"defaults\": \"0.6\" they wait for its restart",
		    name);

	const relmq__queue_binding *first = setup->bindings.all;
	while (first < b && strcmp(first->exchange, b->exchange) != 0)
		first++;
	if (first == b && b->configured) /* the exchange's first binding: teams publish more events than they bind */
		relmq__no_route_warn(stdout, setup->settings, &setup->bindings, b->exchange, "#");
}
