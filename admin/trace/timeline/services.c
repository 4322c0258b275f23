/* admin/trace/timeline/services.c - joins the traces of other services to that of this database. A derived message has
 * its parent's id as a prefix, so one question to each service finds them all. A service answers only from its own
 * tables, so no question leads to another. An answer is data: none of its commands is shown. */
#include <stdlib.h>
#include <string.h>

#include "admin/audit/services/answer.h"
#include "admin/trace/timeline/trace.h"
#include "program/proposal.h"

enum { NAME_MAX_BYTES = 255 };

static const char *text_of(relmq__trace *t, const json_t *object, const char *name)
{
	const char *text = relmq__answer_text(object, name);
	return relmq__trace_printable(t, text, strlen(text));
}

static const char *sentence_of(relmq__trace *t, const char *text)
{
	relmq__buf out = { 0 };
	relmq__proposal_omit(
	    &out, relmq__trace_printable(t, text, strlen(text)), "for what to do, run relmq trace at that service");
	return relmq__trace_take(t, &out);
}

/* Undoes relmq__trace_printable(), and quotes the name. "": it is empty, or too long for a name. */
static const char *word_of(
    relmq__trace *t, const char *c, const char *(*quote)(relmq__trace *t, const char *bytes, size_t len))
{
	char name[NAME_MAX_BYTES];
	size_t len = 0;

	while (*c != '\0' && len < sizeof(name)) {
		bool is_hex = strncmp(c, "\\x", 2) == 0 && strspn(c + 2, "0123456789abcdef") >= 2;
		long byte = is_hex ? strtol((const char[]){ c[2], c[3], '\0' }, NULL, 16) : ' ';
		bool is_escape = byte < ' ' || byte > '~';
		name[len++] = (char) (is_escape ? byte : *c);
		c += is_escape ? 4 : 1;
	}

	return len > 0 && *c == '\0' ? quote(t, name, len) : "";
}

/* The command for a place at which the service sees something to do. Where the state does not say what, or the queue is
 * not known, a trace at that service proposes the repair. */
static const char *command_for(relmq__trace *t, const relmq__trace_state *p)
{
	const char *id = word_of(t, p->msg_id, relmq__trace_operand);
	const char *queue = word_of(t, p->queue, relmq__trace_word), *saga = word_of(t, p->saga, relmq__trace_word);
	const char *first = p->duplicate_of != NULL ? word_of(t, p->duplicate_of, relmq__trace_operand) : "";

	if (first[0] != '\0')
		return relmq__trace_format(t, "relmq trace%s", first);
	if (id[0] == '\0')
		return RELMQ__TRACE_ASK_STATUS;
	if (saga[0] != '\0')
		return relmq__trace_format(t, "relmq saga show --saga %s%s", saga, id);
	if (queue[0] != '\0' && strcmp(p->state, "parked") == 0)
		return relmq__trace_format(t, "relmq parked replay --queue %s%s", queue, id);
	if (queue[0] != '\0' && (strcmp(p->state, "retrying") == 0 || strcmp(p->state, "holding") == 0))
		return relmq__trace_format(t, "relmq waiting retry --queue %s%s", queue, id);
	return relmq__trace_format(t, "relmq trace%s", id);
}

static void propose(relmq__trace *t, relmq__trace_state *p, const char *theirs)
{
	if (theirs[0] == '\0')
		return;
	p->command = relmq__trace_asks_status(theirs) ? RELMQ__TRACE_ASK_STATUS : command_for(t, p);
	p->text = relmq__trace_format(
	    t, "%s; run the command on a machine of service %s, with its configuration", p->text, p->service);
}

/* Services that share a database know the same events and places. */
static void add_event(relmq__trace *t, const json_t *item, const char *service)
{
	const relmq__trace_event e = { relmq__answer_number(item, "at_us"), text_of(t, item, "msg_id"),
		text_of(t, item, "consumer"), text_of(t, item, "event"),
		sentence_of(t, relmq__answer_text(item, "text")), .saga = text_of(t, item, "saga"),
		.service = service };

	for (const relmq__trace_event *o = t->events; o < t->events + t->event_count; o++)
		if (o->at_us == e.at_us && strcmp(o->msg_id, e.msg_id) == 0 && strcmp(o->name, e.name) == 0 &&
		    strcmp(o->consumer, e.consumer) == 0 && o->service != service)
			return;

	if (strcmp(e.name, RELMQ__TRACE_STEP) == 0 || strcmp(e.name, RELMQ__TRACE_STEP_BEGUN) == 0)
		t->step_count++;
	relmq__trace_add_event(t, &e);
}

static void add_place(relmq__trace *t, const json_t *item, const char *service)
{
	relmq__trace_state p = { text_of(t, item, "msg_id"), text_of(t, item, "consumer"), text_of(t, item, "state"),
		sentence_of(t, relmq__answer_text(item, "text")), "", .saga = text_of(t, item, "saga"),
		.service = service, .queue = text_of(t, item, "queue") };
	bool is_new_message = p.saga[0] == '\0';

	if (strcmp(p.state, "unknown") == 0)
		return;
	if (strcmp(p.state, "duplicate") == 0)
		p.duplicate_of = text_of(t, item, "duplicate_of");

	for (const relmq__trace_state *o = t->states; o < t->states + t->state_count; o++) {
		if (strcmp(o->msg_id, p.msg_id) != 0 || strcmp(o->saga, p.saga) != 0 ||
		    strcmp(o->state, "unknown") == 0)
			continue;
		if (strcmp(o->consumer, p.consumer) == 0 && strcmp(o->state, p.state) == 0)
			return;
		is_new_message = false;
	}

	t->message_count += is_new_message;
	t->saga_count += p.saga[0] != '\0';
	propose(t, &p, relmq__answer_text(item, "command"));
	relmq__trace_add_state(t, &p);
}

static void add_answer(relmq__trace *t, const relmq__service_answer *a)
{
	const json_t *item;
	const char *service = relmq__trace_printable(t, a->service->name, strlen(a->service->name));

	if (a->json == NULL)
		relmq__trace_add_note(t, "not known: service %s %s", service, sentence_of(t, a->why));
	t->more = t->more || relmq__answer_is(a->json, "more");

	for (size_t i = 0; (item = relmq__answer_item(a->json, "events", i)) != NULL; i++)
		add_event(t, item, service);
	for (size_t i = 0; (item = relmq__answer_item(a->json, "now", i)) != NULL; i++)
		add_place(t, item, service);
	for (size_t i = 0; json_is_string(item = relmq__answer_item(a->json, "notes", i)); i++)
		relmq__trace_add_note(t, "service %s: %s", service, sentence_of(t, json_string_value(item)));
}

/* "unknown" and "sent" say only that one database knows no more. */
static bool is_outdated(const relmq__trace *t, const relmq__trace_state *p)
{
	for (size_t i = 0; strcmp(p->state, "sent") == 0 && i < t->state_count; i++)
		if (t->states[i].consumer[0] != '\0' && strcmp(t->states[i].msg_id, p->msg_id) == 0)
			return true;
	return strcmp(p->state, "unknown") == 0 && t->message_count + t->saga_count > 0;
}

void relmq__trace_ask_services(relmq__trace *t, const relmq__settings *s, const char *what, bool by_key)
{
	relmq__service_answer answers[RELMQ__SERVICES_MAX];
	relmq__buf form = { 0 };

	if (s->service_count == 0)
		return;

	relmq__services_field(&form, by_key ? "key" : "id", what);
	relmq__services_ask_all(answers, s, RELMQ__ASK_TRACE, &form);
	relmq__buf_free(&form);

	for (size_t i = 0; i < s->service_count; i++) {
		add_answer(t, &answers[i]);
		json_decref(answers[i].json);
	}

	size_t kept = 0;
	bool in_broker = false;
	for (size_t i = 0; i < t->state_count; i++) {
		const relmq__trace_state p = t->states[i];
		if (is_outdated(t, &p))
			continue;
		in_broker = in_broker || relmq__trace_asks_status(p.command);
		t->states[kept++] = p;
	}

	t->state_count = kept;
	t->in_broker = t->in_broker && in_broker;
}
