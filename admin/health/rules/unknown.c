/* admin/health/rules/unknown.c - the rules about what relmq cannot find out: a service does not answer, or a fact
 * cannot be read for a long time. Either would hide a loss or a standstill. */
#include <string.h>

#include "admin/health/rules/rule.h"
#include "program/proposal.h"

/* The cause may quote the service's answer. */
static void say_down(relmq__evaluation *e, const char *why)
{
	relmq__buf text = { 0 };
	relmq__proposal_omit(&text, why, RELMQ__ASK_THAT_SERVICE);
	relmq__evaluation_yes(e, 0, "it %s", text.failed ? "fails" : relmq__buf_text(&text));
	relmq__buf_free(&text);
}

void relmq__find_service_down(relmq__evaluation *e)
{
	const relmq__seen_service *service = e->service;
	if (service->answers == RELMQ__SERVICE_FAILS)
		say_down(e, service->why);
	else if (service->answers == RELMQ__SERVICE_NO_SECRET)
		relmq__evaluation_unread(e, "a service is not asked: set its secret_file, or serve.secret_file");
	else if (service->answers == RELMQ__SERVICE_UNASKED)
		relmq__evaluation_not_known(e, "the service was not asked, or has not answered yet");
}

/* With RabbitMQ only the management API lists bindings, and management_url is optional. */
static bool is_optional(const relmq__snapshot *s, const relmq__finding *f)
{
	return strcmp(f->name, "binding-missing") == 0 && !relmq__without_broker(s) &&
	    s->settings->rabbitmq.management_url[0] == '\0';
}

/* Must be the last rule, because it reads the answers of all others. */
void relmq__find_cannot_check(relmq__evaluation *e)
{
	const relmq__snapshot *s = e->snapshot;
	const relmq__finding *first = NULL;
	size_t count = 0;
	if (!relmq__evaluation_knows(e, &s->tables))
		return;

	for (const relmq__finding *f = e->out->items; f < e->out->items + e->out->count; f++) {
		if (!f->is_unread || f->hidden_by != NULL || is_optional(s, f))
			continue;
		if (count == 0)
			first = f;
		count++;
	}
	e->out->has_unread = first != NULL;

	if (first == NULL || s->unread_since_us == 0 ||
	    s->clock_us - s->unread_since_us < e->limits->message_stuck_ms * 1000)
		return;

	char more[48] = "";
	if (count > 1)
		(void) snprintf(more, sizeof(more), ", and %zu more", count - 1);
	e->has_lasted = true;
	relmq__evaluation_yes(e, s->unread_since_us, "%s%s%s%s; " RELMQ__OWN, first->name,
	    first->subject[0] != '\0' ? " " : "", first->subject, more, first->sentence);
}
