/* admin/trace/timeline/services.c - joins the traces of other services to that of this database. One service may know
 * a message by its value of once_per, and another only by its id. So all are asked for the value, and then for the ids
 * that only others have found. A service asks no other. An answer is data: none of its commands is shown. */
#include <stdlib.h>
#include <string.h>

#include "admin/audit/services/answer.h"
#include "admin/trace/timeline/search.h"
#include "admin/trace/timeline/trace.h"
#include "program/proposal.h"

/* --- one answer ------------------------------------------------------------------------------ */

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

/* Undoes relmq__trace_printable(). Empty: so is the text, or it is too long for a name. */
static relmq__trace_id bytes_of(const char *c)
{
	relmq__trace_id name = {};

	while (*c != '\0' && name.len < sizeof(name.bytes)) {
		bool is_hex = strncmp(c, "\\x", 2) == 0 && strspn(c + 2, "0123456789abcdef") >= 2;
		long byte = is_hex ? strtol((const char[]){ c[2], c[3], '\0' }, NULL, 16) : ' ';
		bool is_escape = byte < ' ' || byte > '~';
		name.bytes[name.len++] = (char) (is_escape ? byte : *c);
		c += is_escape ? 4 : 1;
	}

	return *c == '\0' ? name : (relmq__trace_id){};
}

static const char *word_of(
    relmq__trace *t, const char *text, const char *(*quote)(relmq__trace *t, const char *bytes, size_t len))
{
	const relmq__trace_id name = bytes_of(text);
	return name.len > 0 ? quote(t, name.bytes, name.len) : "";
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

/* Services that share a database know the same events and places, and a service's second answer may repeat some. */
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
		if (p.msg_id[0] == '\0' || strcmp(o->msg_id, p.msg_id) != 0 || strcmp(o->saga, p.saga) != 0)
			continue;

		bool is_earlier_answer =
		    o->service != NULL && o->service != service && strcmp(o->service, service) == 0;
		if (strcmp(o->consumer, p.consumer) == 0 && (is_earlier_answer || strcmp(o->state, p.state) == 0))
			return;
		is_new_message = false;
	}

	t->message_count += is_new_message;
	t->saga_count += p.saga[0] != '\0';
	propose(t, &p, relmq__answer_text(item, "command"));
	relmq__trace_add_state(t, &p);
}

static const char *name_of(relmq__trace *t, const relmq__service_answer *a)
{
	return relmq__trace_printable(t, a->service->name, strlen(a->service->name));
}

/* An item of a list that the answer's shape does not bound; NULL after the last. */
static const json_t *item_of(const relmq__service_answer *a, const char *list, size_t i)
{
	return i < RELMQ__ANSWER_LINES ? relmq__answer_item(a->json, list, i) : NULL;
}

/* False: the trace has them all already. */
static bool add_gaps(relmq__trace *t, const relmq__service_answer *a, const char *service)
{
	const json_t *item;
	bool has_new = false;

	for (size_t i = 0; json_is_string(item = item_of(a, "not_searched", i)); i++)
		if (relmq__trace_add_gap(
		        t, relmq__trace_format(t, "%.300s at %s", sentence_of(t, json_string_value(item)), service)))
			has_new = true;
	return has_new;
}

/* The notes of a second answer mostly repeat those of the first. */
static void add_answer(relmq__trace *t, const relmq__service_answer *a, bool is_second)
{
	const json_t *item;
	const char *service = name_of(t, a);

	if (a->json == NULL && relmq__trace_add_gap(t, relmq__trace_format(t, "service %s", service)))
		relmq__trace_add_note(t, "not known: service %s %s", service, sentence_of(t, a->why));

	if (relmq__answer_is(a->json, "more")) {
		t->more = true;
		(void) relmq__trace_add_gap(t, relmq__trace_format(t, "further messages at %s", service));
	}

	for (size_t i = 0; (item = item_of(a, "events", i)) != NULL; i++)
		add_event(t, item, service);
	for (size_t i = 0; (item = item_of(a, "now", i)) != NULL; i++)
		add_place(t, item, service);

	if (add_gaps(t, a, service) || !is_second)
		for (size_t i = 0; json_is_string(item = item_of(a, "notes", i)); i++)
			relmq__trace_add_note(t, "service %s: %s", service, sentence_of(t, json_string_value(item)));
}

/* --- the paths of the services --------------------------------------------------------------- */

static bool has_paths(const relmq__service_answer *a)
{
	return json_is_array(json_object_get(a->json, "paths"));
}

static void add_paths(relmq__trace *t, const relmq__service_answer *a)
{
	const json_t *item;
	for (size_t i = 0; (item = item_of(a, "paths", i)) != NULL; i++)
		relmq__trace_add_path(t,
		    (relmq__trace_path){ relmq__trace_format(t, "%s", relmq__answer_text(item, "queue")),
		        relmq__trace_format(t, "%s", relmq__answer_text(item, "from")), a->service->name });
}

static bool knows_path(const relmq__trace *t, const relmq__service_answer *a, const char *from)
{
	for (const relmq__trace_path *p = t->paths; p < t->paths + t->path_count; p++)
		if (p->service == a->service->name && strcmp(p->from, from) == 0)
			return true;
	return from[0] == '\0';
}

/* A service is not told the paths of others, because whoever may ask it could then probe its payloads. */
static void add_gaps_of_paths(relmq__trace *t, const relmq__service_answer *a)
{
	const char *service = name_of(t, a);
	size_t known = 0;

	if (a->json != NULL && !has_paths(a) &&
	    relmq__trace_add_gap(t, relmq__trace_format(t, "a part of service %s", service)))
		relmq__trace_add_note(t, "service %s has an earlier release, which searches less: upgrade it", service);

	while (
	    relmq__answer_is(a->json, "has_unsent") && known < t->path_count && knows_path(t, a, t->paths[known].from))
		known++;
	if (relmq__answer_is(a->json, "has_unsent") && known < t->path_count &&
	    relmq__trace_add_gap(t, relmq__trace_format(t, "a part of message_outbox at %s", service)))
		relmq__trace_add_note(t,
		    "service %s has unsent messages, and does not know the values that other services read from them:"
		    " run the trace there too",
		    service);
}

/* --- the ids that others have found ---------------------------------------------------------- */

/* Appends the id as relmq__trace_question.ids has it, unless it is there. `ids` begins with a dot. */
static void add_id(relmq__buf *ids, const char *shown)
{
	const relmq__trace_id id = bytes_of(shown);
	[[gnu::cleanup(relmq__buf_free)]] relmq__buf item = {};

	relmq__buf_adds(&item, ".");
	relmq__buf_add_hex(&item, id.bytes, id.len);
	relmq__buf_adds(&item, ".");

	ids->failed = ids->failed || item.failed;
	if (id.len > 0 && !ids->failed && strstr(ids->data, item.data) == NULL)
		relmq__buf_adds(ids, item.data + 1);
}

/* "": there is none. */
static const char *ids_in_answers(relmq__trace *t, const relmq__service_answer *answers, size_t count)
{
	const json_t *item;
	relmq__buf ids = {};

	relmq__buf_adds(&ids, ".");
	for (const relmq__service_answer *a = answers; a < answers + count; a++)
		for (size_t i = 0; (item = item_of(a, "now", i)) != NULL; i++)
			if (strcmp(relmq__answer_text(item, "state"), "unknown") != 0)
				add_id(&ids, relmq__answer_text(item, "msg_id"));

	const char *all = relmq__trace_take(t, &ids);
	return all[0] != '\0' ? all + 1 : all;
}

static bool follows_from(const char *id, const char *cause)
{
	size_t len = strlen(cause);
	return len > 0 && strncmp(id, cause, len) == 0 && (id[len] == '\0' || id[len] == '/' || cause[len - 1] == '/');
}

/* Whether the service has searched for the id, because it is the question, or it has found the id or its cause. */
static bool has_searched(const relmq__service_answer *a, const char *asked_id, const char *id)
{
	const json_t *item;
	for (size_t i = 0; (item = item_of(a, "now", i)) != NULL; i++)
		if (strcmp(relmq__answer_text(item, "state"), "unknown") != 0 &&
		    follows_from(id, relmq__answer_text(item, "msg_id")))
			return true;
	return id[0] == '\0' || follows_from(id, asked_id);
}

/* Asks the services that have answered for the ids of the trace that they have not searched for. */
static void ask_for_ids(
    relmq__trace *t, const relmq__trace_question *q, const relmq__service_answer *first, size_t count)
{
	relmq__service_answer second[RELMQ__SERVICES_MAX];
	const char *asked_id = q->as_id ? relmq__trace_printable(t, q->value, strlen(q->value)) : "";
	relmq__buf ids = {}, form = {};
	size_t asked = 0;

	relmq__buf_adds(&ids, ".");
	for (const relmq__service_answer *a = first; a < first + count; a++) {
		bool lacks_some = false;
		for (const relmq__trace_state *p = t->states; has_paths(a) && p < t->states + t->state_count; p++) {
			if (has_searched(a, asked_id, p->msg_id))
				continue;
			add_id(&ids, p->msg_id);
			lacks_some = true;
		}
		if (lacks_some)
			second[asked++] = (relmq__service_answer){ .service = a->service };
	}

	const char *all = relmq__trace_take(t, &ids);
	if (strlen(all) <= 1)
		return;

	relmq__services_field(&form, "ids", all + 1);
	relmq__services_ask(second, asked, RELMQ__ASK_TRACE, &form);
	relmq__buf_free(&form);

	for (size_t i = 0; i < asked; i++) {
		add_answer(t, &second[i], true);
		json_decref(second[i].json);
	}
}

/* --- the whole ------------------------------------------------------------------------------- */

/* "sent" says only that one database knows no more. */
static void drop_outdated(relmq__trace *t)
{
	size_t kept = 0;

	for (size_t i = 0; i < t->state_count; i++) {
		const relmq__trace_state p = t->states[i];
		bool is_outdated = false;
		for (size_t k = 0; strcmp(p.state, "sent") == 0 && k < t->state_count && !is_outdated; k++)
			is_outdated = t->states[k].consumer[0] != '\0' && strcmp(t->states[k].msg_id, p.msg_id) == 0;
		if (!is_outdated)
			t->states[kept++] = p;
	}
	t->state_count = kept;
}

static relmq_code add_own(relmq__trace *t, const relmq__settings *s, const relmq__trace_question *q,
    const relmq__trace_sessions *sessions, relmq__error *err)
{
	relmq__db db;
	relmq_code code = sessions->open(sessions->arg, &db, err);
	if (code != RELMQ_OK)
		return code;

	code = relmq__trace_add_own(t, &db, s, q, true, err);
	sessions->close(sessions->arg, &db);
	return code;
}

relmq_code relmq__trace_everywhere(relmq__trace *t, const relmq__settings *s, const relmq__trace_question *q,
    const relmq__trace_sessions *sessions, relmq__error *err)
{
	relmq__service_answer answers[RELMQ__SERVICES_MAX];
	relmq__trace_question own = *q;
	relmq__buf form = {};

	*t = (relmq__trace){};
	relmq_code code = relmq__trace_check(q, err);
	if (code != RELMQ_OK)
		return code;

	relmq__services_field(&form, q->as_id ? "id" : "key", q->value);
	if (s->service_count > 0)
		relmq__services_ask_all(answers, s, RELMQ__ASK_TRACE, &form);
	relmq__buf_free(&form);

	for (size_t i = 0; i < s->service_count; i++)
		add_paths(t, &answers[i]);
	own.ids = ids_in_answers(t, answers, s->service_count);
	code = add_own(t, s, &own, sessions, err);

	for (size_t i = 0; i < s->service_count && code == RELMQ_OK; i++) {
		add_answer(t, &answers[i], false);
		add_gaps_of_paths(t, &answers[i]);
	}
	if (code == RELMQ_OK)
		ask_for_ids(t, q, answers, s->service_count);
	for (size_t i = 0; i < s->service_count; i++)
		json_decref(answers[i].json);

	drop_outdated(t);
	return code == RELMQ_OK ? relmq__trace_conclude(t, s, q, err) : code;
}
