/* admin/show/page/services.c - a row for each other service, and the arrows from each service to those that get its
 * messages. All services, this one too, are drawn from their summaries. */
#include <string.h>

#include "admin/show/page/parts.h"
#include "records/routes/routes.h"

#define TEXT   relmq__answer_text
#define NUMBER relmq__answer_number
#define ITEM   relmq__answer_item

enum { NAMES_SHOWN = 4 };

typedef struct node {
	const char *name;
	const json_t *summary;
} node;

typedef struct arrow {
	const char *names[NAMES_SHOWN]; /* of its queues, or of its destinations if no service is known to get them */
	size_t count;
	int64_t unsent, waiting, parked;
} arrow;

static bool is_same_database(const json_t *a, const json_t *b)
{
	return TEXT(a, "place")[0] != '\0' && strcmp(TEXT(a, "place"), TEXT(b, "place")) == 0;
}

/* --- the rows -------------------------------------------------------------------------------- */

static void write_state(relmq__buf *out, const json_t *summary)
{
	const json_t *problem;
	const int64_t count = NUMBER(summary, "problem_count");
	bool stands_still = false;

	for (size_t i = 0; (problem = ITEM(summary, "problems", i)) != NULL; i++)
		stands_still = stands_still || relmq__answer_is(problem, "stands_still");

	const relmq__headline counted = relmq__page_headline(count, stands_still, NUMBER(summary, "failing_count"));
	if (counted.text[0] != '\0')
		RELMQ__HTML(out, "<small class='tone %s'>%s</small>", stands_still ? "stop" : "warn", counted.text);
	else if (summary != NULL)
		RELMQ__HTML(
		    out, "<small>no %sproblems</small>", relmq__answer_is(summary, "all_known") ? "" : "known ");
	else
		RELMQ__HTML(out, "<small class='tone warn'>not known</small>");
}

static void write_problems(relmq__buf *out, const relmq__service_answer *a)
{
	const json_t *problem;

	for (size_t i = 0; (problem = ITEM(a->json, "problems", i)) != NULL; i++) {
		relmq__buf sentence = { 0 };
		relmq__proposal_omit(&sentence, TEXT(problem, "sentence"), NULL);
		RELMQ__HTML(out, "<p class='failure whole'><b class='tone %s'>%s</b> %s</p>",
		    relmq__answer_is(problem, "stands_still") ? "stop" : "warn", TEXT(problem, "name"),
		    sentence.failed ? "" : relmq__buf_text(&sentence));
		relmq__buf_free(&sentence);
	}

	if (ITEM(a->json, "problems", 0) == NULL)
		return;

	RELMQ__HTML(out, "<p class='quiet'>For the commands, run this on a machine of %s, with its configuration:</p>",
	    a->service->name);
	relmq__page_command(out, "relmq status --problems");
}

static void write_row(relmq__buf *out, const relmq__view *view, const relmq__service_answer *a)
{
	const relmq__snapshot *s = view->snapshot;

	RELMQ__HTML(out, "<li><div class='head'><h3><a href='%s/'>%s</a></h3>", a->service->url, a->service->name);
	write_state(out, a->json);
	RELMQ__HTML(out, "</div>");

	if (a->json == NULL)
		RELMQ__HTML(out, "<p class='failure'>The service %s</p>", a->why);
	else if (s->settings->audit && !relmq__summary_shares_broker(a->json, s->settings))
		RELMQ__HTML(out, "<p class='quiet'>Not audited: the two services share no virtual host.</p>");
	write_problems(out, a);

	for (const relmq__seen_queue *q = s->remote.items; q < s->remote.items + s->remote.count; q++)
		if (strcmp(q->audit.service, a->service->name) == 0)
			RELMQ__HTML(out, "<p class='quiet'>Sent to %s: %s</p>", q->name, relmq__audit_say(s, q).text);

	RELMQ__HTML(out, "</li>\n");
}

/* --- the arrows ------------------------------------------------------------------------------ */

/* The exchange's type is not known here. A binding without a key is that of a fanout exchange. */
static bool binds(const json_t *binding, const json_t *send)
{
	const char *pattern = TEXT(binding, "routing_key");
	return strcmp(TEXT(binding, "exchange"), TEXT(send, "exchange")) == 0 &&
	    (pattern[0] == '\0' ||
	        relmq__topic_matches(amqp_cstring_bytes(pattern), amqp_cstring_bytes(TEXT(send, "routing_key"))));
}

/* Marks the queues of `to` that a destination reaches. False: there is none. */
static bool mark_queues(const json_t *send, const json_t *to, bool reached[RELMQ__ANSWER_QUEUES])
{
	const json_t *b;
	bool any = false;

	int at = TEXT(send, "exchange")[0] == '\0' ? relmq__summary_queue(to, TEXT(send, "routing_key")) : -1;
	if (at >= 0)
		any = reached[at] = true;

	for (size_t i = 0; (b = ITEM(to, "bindings", i)) != NULL; i++) {
		if (!binds(b, send))
			continue;
		at = relmq__summary_queue(to, TEXT(b, "queue"));
		if (at >= 0)
			any = reached[at] = true;
	}
	return any;
}

static void add_name(arrow *a, const char *name)
{
	for (size_t i = 0; i < a->count && i < NAMES_SHOWN; i++)
		if (strcmp(a->names[i], name) == 0)
			return;
	if (a->count < NAMES_SHOWN)
		a->names[a->count] = name;
	a->count++;
}

static arrow find_arrow(const json_t *from, const json_t *to, bool taken[RELMQ__ANSWER_SENDS])
{
	const json_t *item;
	arrow a = { 0 };
	bool reached[RELMQ__ANSWER_QUEUES] = { false };
	if (strcmp(TEXT(from, "vhost"), TEXT(to, "vhost")) != 0 || (TEXT(to, "vhost")[0] == '\0' && from != to))
		return a;

	for (size_t i = 0; (item = ITEM(from, "sends", i)) != NULL; i++) {
		if (!mark_queues(item, to, reached))
			continue;
		taken[i] = true;
		a.unsent = relmq__figures_add(a.unsent, NUMBER(item, "unsent"));
	}

	for (size_t i = 0; (item = ITEM(to, "queues", i)) != NULL; i++) {
		if (!reached[i])
			continue;
		add_name(&a, TEXT(item, "queue"));
		a.waiting = relmq__figures_add(a.waiting, NUMBER(item, "waiting"));
		a.parked = relmq__figures_add(a.parked, NUMBER(item, "parked"));
	}
	return a;
}

/* `to` NULL: no service that has answered gets these messages. */
static void write_arrow(relmq__buf *out, const arrow *a, const json_t *from, const char *to)
{
	if (a->count == 0)
		return;

	RELMQ__HTML(out, "<li><div class='arrow%s'><small>", a->parked > 0 ? " warn" : "");
	for (size_t i = 0; i < a->count && i < NAMES_SHOWN; i++)
		RELMQ__HTML(out, "%s%s", i > 0 ? ", " : "", a->names[i]);
	RELMQ__HTML(out, "%s</small><p>", a->count > NAMES_SHOWN ? " and more" : "");

	const bool more = relmq__answer_is(from, "more_unsent");
	if (a->unsent != 0 || more)
		RELMQ__HTML(out, "<b>%s%s</b> in the outbox · ", relmq__label_count(a->unsent).text, more ? "+" : "");
	if (a->waiting > 0)
		RELMQ__HTML(out, "<b>%s</b> waiting", relmq__label_count(a->waiting).text);
	else
		RELMQ__HTML(out, "<span class='zero'>%s</span>", a->waiting == 0 ? "0 waiting" : "queue not known");
	if (a->parked > 0)
		RELMQ__HTML(out, " · <b class='tone'>%s parked</b>", relmq__label_count(a->parked).text);
	RELMQ__HTML(
	    out, "</p></div><b class='box%s'>%s</b></li>\n", to != NULL ? "" : " other", to != NULL ? to : "others");
}

static void write_sender(relmq__buf *out, const node *from, const node *all, size_t count)
{
	const json_t *send;
	bool taken[RELMQ__ANSWER_SENDS] = { false };
	arrow rest = { .waiting = -1 };

	RELMQ__HTML(out, "<div class='sender'><b class='box'>%s</b><ul>\n", from->name);
	for (const node *to = all; to < all + count; to++) {
		const arrow a = find_arrow(from->summary, to->summary, taken);
		write_arrow(out, &a, from->summary, to->name);
	}

	for (size_t i = 0; (send = ITEM(from->summary, "sends", i)) != NULL; i++) {
		if (taken[i])
			continue;
		add_name(&rest, TEXT(send, TEXT(send, "exchange")[0] != '\0' ? "exchange" : "routing_key"));
		rest.unsent = relmq__figures_add(rest.unsent, NUMBER(send, "unsent"));
	}

	write_arrow(out, &rest, from->summary, NULL);
	RELMQ__HTML(out, "</ul></div>\n");
}

/* A database is drawn once, under the last name that `services` gives it. */
static void write_arrows(relmq__buf *out, const relmq__view *view)
{
	node all[RELMQ__SERVICES_MAX + 1] = { { view->settings->mysql.database, view->summary } };
	size_t count = 1;

	for (const relmq__service_answer *a = view->services; a < view->services + view->settings->service_count; a++) {
		size_t at = 0;
		while (at < count && !is_same_database(a->json, all[at].summary))
			at++;
		if (at < count)
			all[at].name = a->service->name;
		else if (a->json != NULL)
			all[count++] = (node){ a->service->name, a->json };
	}

	RELMQ__HTML(out, "<section id='flows'><h2>Who sends to whom</h2><div class='card'>\n");
	for (size_t i = 0; i < count; i++)
		if (ITEM(all[i].summary, "sends", 0) != NULL)
			write_sender(out, &all[i], all, count);
	RELMQ__HTML(out,
	    "<p class='quiet'>Drawn from the unsent and the newest rows of each outbox, so a sender needs"
	    " <code>publisher.keep_sent</code>. A queue's counts include all its senders.</p></div></section>\n");
}

void relmq__page_services(relmq__buf *out, const relmq__view *view)
{
	if (view->services == NULL)
		return;
	RELMQ__HTML(out, "<section id='services'><h2>Services</h2><ul class='card rows'>\n");
	for (size_t i = 0; i < view->settings->service_count; i++)
		write_row(out, view, &view->services[i]);
	RELMQ__HTML(out, "</ul></section>\n");
	write_arrows(out, view);
}
