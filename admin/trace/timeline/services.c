/* admin/trace/timeline/services.c - joins the traces of other services to that of this database. One service may know
 * a message by its value of once_per, and another only by its id. So each is asked again while others have found ids
 * that it has not searched for. A service asks no other. An answer is data: none of its commands is shown. */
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
		if (p.msg_id[0] == '\0' || strcmp(o->msg_id, p.msg_id) != 0 || strcmp(o->saga, p.saga) != 0)
			continue;

		bool is_same_queue =
		    o->queue == NULL || o->queue[0] == '\0' || p.queue[0] == '\0' || strcmp(o->queue, p.queue) == 0;
		if (is_same_queue && strcmp(o->consumer, p.consumer) == 0 && strcmp(o->state, p.state) == 0)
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

static void add_answer(relmq__trace *t, const relmq__service_answer *a)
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
	for (size_t i = 0; json_is_string(item = item_of(a, "notes", i)); i++)
		relmq__trace_add_note(t, "service %s: %s", service, sentence_of(t, json_string_value(item)));
	for (size_t i = 0; json_is_string(item = item_of(a, "not_searched", i)); i++)
		(void) relmq__trace_add_gap(
		    t, relmq__trace_format(t, "%.300s at %s", sentence_of(t, json_string_value(item)), service));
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
		        relmq__trace_format(t, "%s", relmq__answer_text(item, "from")), .service = a->service->name });
}

static bool lacks_path(const relmq__trace *t, const relmq__service_answer *a)
{
	for (const relmq__trace_path *p = t->paths; p < t->paths + t->path_count; p++) {
		bool is_known = !p->is_new;
		for (const relmq__trace_path *its = t->paths; !is_known && its < t->paths + t->path_count; its++)
			is_known = its->service == a->service->name && strcmp(its->from, p->from) == 0;
		if (!is_known)
			return true;
	}
	return false;
}

/* A service is not told the paths of others, because whoever may ask it could then probe its payloads. */
static void add_gap_of_paths(relmq__trace *t, const relmq__service_answer *a)
{
	const char *service = name_of(t, a), *place = relmq__trace_format(t, "a part of service %s", service);

	if (a->json != NULL && !has_paths(a) && relmq__trace_add_gap(t, place))
		relmq__trace_add_note(t, "service %s has an earlier release, which searches less: upgrade it", service);
	else if (relmq__answer_is(a->json, "has_kept") && lacks_path(t, a) && relmq__trace_add_gap(t, place))
		relmq__trace_add_note(t,
		    "service %s has unsent, waiting, parked or dropped messages, and does not know the values that other"
		    " services read from them: run the trace there too",
		    service);
}

/* --- the ids that others have found ---------------------------------------------------------- */

enum { LEADS_MAX = 2 * RELMQ__TRACE_MESSAGES_MAX, ROUNDS_MAX = 4 };

typedef struct leads {      /* the ids that anybody has found, as printable text; none follows from an earlier one */
	relmq__trace texts; /* only owns them */
	const char *ids[LEADS_MAX];
	size_t count;
	bool is_full;
} leads;

static bool follows_from(const char *id, const char *cause)
{
	size_t len = strlen(cause);
	return len > 0 && strncmp(id, cause, len) == 0 && (id[len] == '\0' || id[len] == '/' || cause[len - 1] == '/');
}

static void add_lead(leads *l, const char *id)
{
	for (size_t i = 0; i < l->count; i++)
		if (follows_from(id, l->ids[i]))
			return;

	if (l->count == LEADS_MAX)
		l->is_full = true;
	else if (id[0] != '\0')
		l->ids[l->count++] = relmq__trace_format(&l->texts, "%s", id);
}

/* The id of a place that the service has found; NULL after the last. */
static const char *found_id(const relmq__service_answer *a, size_t i)
{
	const json_t *item = item_of(a, "now", i);
	if (item == NULL)
		return NULL;
	return strcmp(relmq__answer_text(item, "state"), "unknown") != 0 ? relmq__answer_text(item, "msg_id") : "";
}

/* The leads from `first` on, as relmq__trace_question.ids has them. */
static const char *list_of(leads *l, size_t first)
{
	relmq__buf list = {};
	for (size_t i = first; i < l->count; i++) {
		const relmq__trace_id id = bytes_of(l->ids[i]);
		relmq__buf_add_hex(&list, id.bytes, id.len);
		relmq__buf_adds(&list, ".");
	}
	return relmq__trace_take(&l->texts, &list);
}

/* Whoever has found an id has searched for all that follows from it. The first `told` leads were in the question. */
static bool service_lacks_leads(const relmq__service_answer *a, const leads *l, size_t told)
{
	for (size_t i = told; i < l->count && has_paths(a); i++) {
		const char *found;
		size_t k = 0;
		while ((found = found_id(a, k)) != NULL && !follows_from(l->ids[i], found))
			k++;
		if (found == NULL)
			return true;
	}
	return false;
}

static bool own_lacks_leads(const relmq__trace *t, const leads *l, size_t told)
{
	for (size_t i = told; i < l->count; i++) {
		size_t k = 0;
		while (k < t->state_count && !follows_from(l->ids[i], t->states[k].msg_id))
			k++;
		if (k == t->state_count)
			return true;
	}
	return false;
}

/* --- the rounds ------------------------------------------------------------------------------ */

typedef struct inquiry {
	const relmq__settings *settings;
	const relmq__trace_question *question;
	const relmq__trace_sessions *sessions;
	leads leads;
	size_t in_value; /* 1 if the first lead is the question's value, otherwise 0 */
	relmq__service_answer answers[RELMQ__SERVICES_MAX]; /* the latest of each service */
	size_t told[RELMQ__SERVICES_MAX], own_told;         /* how many leads each was asked for */
} inquiry;

/* Asks the services that have not been asked, or have answered and lack leads. False: there is none. */
static bool ask_services(inquiry *in, bool is_first)
{
	relmq__service_answer fresh[RELMQ__SERVICES_MAX];
	relmq__buf form = {};
	size_t count = 0;

	for (size_t i = 0; i < in->settings->service_count; i++)
		if (is_first || service_lacks_leads(&in->answers[i], &in->leads, in->told[i]))
			fresh[count++] = (relmq__service_answer){ .service = &in->settings->services[i] };
	if (count == 0)
		return false;

	relmq__services_field(&form, in->question->as_id ? "id" : "key", in->question->value);
	relmq__services_field(&form, "ids", list_of(&in->leads, in->in_value));
	relmq__services_ask(fresh, count, RELMQ__ASK_TRACE, &form);
	relmq__buf_free(&form);

	const size_t told = in->leads.count;
	for (const relmq__service_answer *a = fresh; a < fresh + count; a++) {
		const ptrdiff_t i = a->service - in->settings->services;
		json_decref(in->answers[i].json);
		in->answers[i] = *a;
		in->told[i] = told;

		const char *id;
		for (size_t k = 0; (id = found_id(a, k)) != NULL; k++)
			add_lead(&in->leads, id);
	}
	return true;
}

/* Replaces `t` by what this service knows of the question and the leads. */
static relmq_code search_own(inquiry *in, relmq__trace *t, relmq__error *err)
{
	relmq__trace_question own = *in->question;
	relmq__db db;

	relmq__trace_free(t);
	for (size_t i = 0; i < in->settings->service_count; i++)
		add_paths(t, &in->answers[i]);
	own.ids = list_of(&in->leads, in->in_value);
	in->own_told = in->leads.count;

	relmq_code code = in->sessions->open(in->sessions->arg, &db, err);
	if (code != RELMQ_OK)
		return code;
	code = relmq__trace_add_own(t, &db, in->settings, &own, true, err);
	in->sessions->close(in->sessions->arg, &db);

	for (size_t i = 0; i < t->state_count; i++)
		add_lead(&in->leads, t->states[i].msg_id);
	return code;
}

static relmq_code run_rounds(inquiry *in, relmq__trace *t, relmq__error *err)
{
	(void) ask_services(in, true);
	relmq_code code = search_own(in, t, err);
	bool is_settled = false;

	for (int round = 1; round < ROUNDS_MAX && code == RELMQ_OK && !is_settled; round++) {
		is_settled = !ask_services(in, false);
		if (own_lacks_leads(t, &in->leads, in->own_told)) {
			code = search_own(in, t, err);
			is_settled = false;
		}
	}

	for (size_t i = 0; i < in->settings->service_count; i++)
		if ((in->leads.is_full || service_lacks_leads(&in->answers[i], &in->leads, in->told[i])) &&
		    relmq__trace_add_gap(t, "further ids at the services"))
			relmq__trace_add_note(
			    t, "not every service was asked for every id that others have found: trace one id");
	return code;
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

relmq_code relmq__trace_everywhere(relmq__trace *t, const relmq__settings *s, const relmq__trace_question *q,
    const relmq__trace_sessions *sessions, relmq__error *err)
{
	inquiry in = { s, q, .sessions = sessions };

	*t = (relmq__trace){};
	relmq_code code = relmq__trace_check(q, err);
	if (code != RELMQ_OK)
		return code;

	if (q->as_id)
		add_lead(&in.leads, relmq__trace_printable(&in.leads.texts, q->value, strlen(q->value)));
	in.in_value = in.leads.count;
	code = run_rounds(&in, t, err);

	for (size_t i = 0; i < s->service_count; i++) {
		add_answer(t, &in.answers[i]);
		add_gap_of_paths(t, &in.answers[i]);
		json_decref(in.answers[i].json);
	}

	t->failed = t->failed || in.leads.texts.failed;
	relmq__trace_free(&in.leads.texts);
	drop_outdated(t);
	return code == RELMQ_OK ? relmq__trace_conclude(t, s, q, err) : code;
}
