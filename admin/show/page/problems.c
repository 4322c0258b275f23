/* admin/show/page/problems.c - the cards of the problems, and the list of what is not known. */
#include <string.h>

#include "admin/health/inspect/reasons.h"
#include "admin/show/page/acting.h"
#include "settings/handler_kinds.h"

enum { UNFOLDED = 3 /* problems of one name that show without a click */ };

static bool has_waiting_rows(const relmq__seen_queue *queue)
{
	int64_t count = 0;
	for (int state = 0; state < RELMQ__DEFERRED_STATES; state++)
		count += queue->deferred.of[state].count;
	return count > 0 || !queue->deferred.part.known;
}

/* A shorter call has ended before a person can follow a link. Only an http or exec handler has open calls. */
static bool has_long_call(const relmq__seen_queue *queue)
{
	enum { LONG_CALL_MS = 1000 };
	const bool calls = queue->consumer == NULL || relmq__handler_kind_is_external(queue->consumer->handler.kind);
	return calls && queue->report != NULL && queue->report->live > 0 &&
	    queue->report->sum.longest_ms >= LONG_CALL_MS;
}

bool relmq__page_has_waiting(const relmq__seen_queue *queue)
{
	return has_waiting_rows(queue) || has_long_call(queue);
}

/* Adds the destination that `subject` names to the link: only the outbox page of one destination offers to redirect all
 * of its rows. */
static void write_destination(relmq__buf *out, const relmq__seen_rows *rows, const char *subject)
{
	for (const relmq__seen_destination *d = rows->items; d < rows->items + rows->count; d++) {
		const size_t len = strlen(d->exchange.text);
		if (strncmp(subject, d->exchange.text, len) != 0 || (len > 0 && subject[len] != '/') ||
		    strcmp(subject + len + (len > 0), d->routing_key.text) != 0)
			continue;

		relmq__html_parameter(out, "exchange", d->exchange.text);
		relmq__html_parameter(out, "routing_key", d->routing_key.text);
		return;
	}
}

/* Writes a button to the page on which the problem is fixed. False: there is no such page, and the problem needs its
 * shell command. */
static bool write_remedy(relmq__buf *out, const relmq__finding *problem, const relmq__snapshot *s)
{
	const struct {
		const char *name, *page, *label, *parameter;
		const relmq__seen_rows *rows;
	} remedies[] = {
		{ "parked", "parked", "Replay or drop", .parameter = "queue" },
		{ "keys-held", "waiting", "Retry or park", .parameter = "queue" },
		{ "queue-paused", "waiting", "Retry or park", .parameter = "queue" },
		{ "retrying", "waiting", "Retry or park", .parameter = "queue" },
		{ "rows-failed", "outbox", "Repair the rows", .rows = &s->failed },
		{ "rows-abandoned", "outbox", "Repair the rows", .rows = &s->abandoned },
		{ "destination-paused", "outbox", "Repair the rows", .rows = &s->holders },
		{ "saga-stuck", "sagas", "Repair the sagas", .parameter = "saga" },
		{ "database-went-back", "loss", "Acknowledge", .parameter = "queue" },
		{ "queue-lost", "loss", "Acknowledge", .parameter = "queue" },
		{ "messages-missing", "loss", "Acknowledge", .parameter = "audit" },
		{ "setting-unsafe", "loss", "Acknowledge", .parameter = "setting" },
	};

	if (relmq__page_acts && strcmp(problem->name, "action-cut-short") == 0) {
		relmq__page_what_is_left(out, &s->cut_short.oldest);
		return true;
	}

	for (size_t i = 0; relmq__page_acts && i < sizeof(remedies) / sizeof(remedies[0]); i++) {
		if (strcmp(problem->name, remedies[i].name) != 0)
			continue;

		/* Such a problem outlasts its waiting messages, which may all be parked by now. */
		const relmq__seen_queue *queue = relmq__figures_queue(s, problem->subject);
		if (strcmp(remedies[i].page, "waiting") == 0 && queue != NULL && !has_waiting_rows(queue)) {
			if (relmq__reasons_parked(queue) == 0)
				return false;
			RELMQ__HTML(out, "<div class='buttons'><a class='button' href='parked?");
			relmq__html_parameter(out, "queue", queue->name);
			RELMQ__HTML(out, "'>Replay or drop</a></div>");
			return true;
		}

		RELMQ__HTML(out, "<div class='buttons'><a class='button' href='%s?", remedies[i].page);
		if (remedies[i].rows != NULL)
			write_destination(out, remedies[i].rows, problem->subject);
		else
			relmq__html_parameter(out, remedies[i].parameter, problem->subject);
		RELMQ__HTML(out, "'>%s</a></div>", remedies[i].label);
		return true;
	}
	return false;
}

/* Whether the problem is about messages that the page "/waiting" lists. Without a broker, it lists the backlog too. */
static bool is_about_waiting(const relmq__finding *problem, const relmq__snapshot *s)
{
	static const char *const always[] = { "keys-held", "queue-paused", "retrying", "statement-fails",
		"message-stuck" };
	static const char *const without_broker[] = { "no-consumer", "queue-growing", "standstill", "latency" };

	for (size_t i = 0; i < sizeof(always) / sizeof(always[0]); i++)
		if (strcmp(problem->name, always[i]) == 0)
			return true;
	for (size_t i = 0; i < sizeof(without_broker) / sizeof(without_broker[0]); i++)
		if (strcmp(problem->name, without_broker[i]) == 0)
			return relmq__without_broker(s);
	return false;
}

/* Links to the problem's messages. These pages only show, so they are there without serve.actions too. */
static void write_messages(relmq__buf *out, const relmq__finding *problem, const relmq__snapshot *s)
{
	const relmq__seen_queue *queue = relmq__figures_queue(s, problem->subject);
	const bool are_parked = queue != NULL && strcmp(problem->name, "parked") == 0;
	const bool are_waiting = queue != NULL && is_about_waiting(problem, s) && relmq__page_has_waiting(queue);
	if (!are_parked && !are_waiting && problem->msg_id == NULL)
		return;

	RELMQ__HTML(out, "<p class='messages'>");
	if (are_parked) {
		RELMQ__HTML(out, "<a href='queue?");
		relmq__html_parameter(out, "name", problem->subject);
		RELMQ__HTML(out, "#parked'>Parked messages by reason</a>");
	} else if (are_waiting) {
		RELMQ__HTML(out, "<a href='waiting?");
		relmq__html_parameter(out, "queue", problem->subject);
		RELMQ__HTML(out, "'>Waiting messages</a>");
	}

	if (problem->msg_id != NULL) {
		RELMQ__HTML(out, "%sTrace: ", are_parked || are_waiting ? " · " : "");
		relmq__page_trace_link(out, problem->msg_id, problem->msg_id_len);
	}
	RELMQ__HTML(out, "</p>");
}

/* The problems of one name, and what they have in common. */
typedef struct card {
	const relmq__finding *first, *end;
	const char *queue; /* the queue whose page shows the card; NULL: the overview */
	int count;
	bool stands_still, one_command;
	int64_t since_us; /* the earliest start of these problems; 0: not known */
} card;

/* A queue's page has its own problems, and those that stop the messages of all queues. */
static bool is_shown(const card *c, const relmq__finding *f)
{
	return relmq__finding_is_problem(f) &&
	    (c->queue == NULL || relmq__finding_is_of_queue(f, c->queue) ||
	        (f->stands_still && !relmq__finding_is_of_queue(f, NULL)));
}

/* Gathers the findings of one rule into a card. They lie next to each other, beginning at `from`. */
static card card_at(const relmq__finding *from, const relmq__finding *end, const char *queue)
{
	card c = { .end = from, .queue = queue, .one_command = true };
	for (; c.end < end && strcmp(c.end->name, from->name) == 0; c.end++) {
		const relmq__finding *f = c.end;
		if (!is_shown(&c, f))
			continue;

		if (c.count == 0)
			c.first = f;
		c.count++;
		c.stands_still = c.stands_still || f->stands_still;
		c.one_command = c.one_command && strcmp(f->command, c.first->command) == 0;
		if (f->since_us > 0 && (c.since_us == 0 || f->since_us < c.since_us))
			c.since_us = f->since_us;
	}
	return c;
}

static void write_subject(relmq__buf *out, const card *c, const relmq__snapshot *s)
{
	const relmq__seen_queue *q = relmq__figures_queue(s, c->first->subject);
	if (c->queue == NULL && q != NULL && relmq__finding_is_of_queue(c->first, q->name))
		relmq__page_queue_link(out, q->name);
	else
		RELMQ__HTML(out, "%s", c->first->subject);
}

static void write_head(relmq__buf *out, const card *c, const relmq__snapshot *s)
{
	const int64_t clock_us = s->clock_us;

	RELMQ__HTML(out, "<div class='head'><h3><span class='tone'>%s</span> ", c->first->name);
	if (c->count == 1)
		write_subject(out, c, s);
	else
		RELMQ__HTML(out, "%d times", c->count);

	RELMQ__HTML(out, "</h3><small>");
	if (c->stands_still)
		RELMQ__HTML(out, "stops messages%s", c->since_us > 0 ? " · " : "");
	if (c->since_us > 0) {
		int64_t seconds = clock_us > c->since_us ? (clock_us - c->since_us) / 1'000'000 : 0;
		RELMQ__HTML(out, "<span title='%s UTC'>began %s ago</span>", relmq__label_time(c->since_us).text,
		    relmq__label_span(seconds * 1000).text);
	}
	RELMQ__HTML(out, "</small></div>");
}

static void begin_fold(relmq__buf *out, const card *c, const relmq__finding *from)
{
	RELMQ__HTML(out, "<details><summary>%d more: %s", c->count - UNFOLDED, from->subject);
	for (const relmq__finding *f = from + 1; f < c->end; f++)
		if (is_shown(c, f))
			RELMQ__HTML(out, ", %s", f->subject);
	RELMQ__HTML(out, "</summary>");
}

static void write_card(relmq__buf *out, const card *c, const relmq__snapshot *s)
{
	int written = 0;

	RELMQ__HTML(out, "<article class='card problem %s'>", c->stands_still ? "stop" : "warn");
	write_head(out, c, s);

	for (const relmq__finding *f = c->first; f < c->end; f++) {
		if (!is_shown(c, f))
			continue;
		if (written == UNFOLDED)
			begin_fold(out, c, f);
		written++;

		RELMQ__HTML(out, "<div class='one'><p>");
		relmq__html_prose(out, f->sentence);
		RELMQ__HTML(out, "</p>");
		write_messages(out, f, s);
		if (!write_remedy(out, f, s) && (!c->one_command || c->count == 1))
			relmq__page_command(out, f->command);
		RELMQ__HTML(out, "</div>");
	}

	if (written > UNFOLDED)
		RELMQ__HTML(out, "</details>");
	if (c->one_command && c->count > 1)
		relmq__page_command(out, c->first->command);
	RELMQ__HTML(out, "</article>\n");
}

static void write_problems(relmq__buf *out, const relmq__view *view, const char *queue, bool stands_still)
{
	const relmq__finding *end = view->findings->items + view->findings->count;
	for (card c = { .end = view->findings->items }; c.end < end;) {
		c = card_at(c.end, end, queue);
		if (c.count > 0 && c.stands_still == stands_still)
			write_card(out, &c, view->snapshot);
	}
}

static void write_failing(relmq__buf *out, const relmq__view *view, const char *queue)
{
	relmq__failing failing;
	for (size_t at = 0; relmq__failing_next(view->snapshot, view->findings, &at, &failing);) {
		if (queue != NULL && strcmp(queue, failing.queue) != 0)
			continue;

		RELMQ__HTML(out,
		    "<article class='card problem warn'><div class='head'><h3><span class='tone'>failing</span> %s</h3>"
		    "<small>no ticket yet</small></div><div class='one'><p>Queue %s is ",
		    failing.queue, failing.queue);
		relmq__html_prose(out, relmq__failing_say(&failing).text);
		RELMQ__HTML(out, "</p>");

		const relmq__seen_queue *seen = relmq__figures_queue(view->snapshot, failing.queue);
		if (seen != NULL && relmq__page_has_waiting(seen)) {
			RELMQ__HTML(out, "<p class='messages'><a href='waiting?");
			relmq__html_parameter(out, "queue", failing.queue);
			RELMQ__HTML(out, "'>Waiting messages</a></p>");
		}
		RELMQ__HTML(out, "</div></article>\n");
	}
}

relmq__headline relmq__page_headline(int64_t problems, bool stands_still, int64_t failing)
{
	relmq__headline h = { "" };

	if (problems > 0)
		(void) snprintf(h.text, sizeof(h.text), "%lld problem%s%s", (long long) problems,
		    problems == 1 ? "" : "s", stands_still ? ", messages stand still" : "");

	size_t n = strlen(h.text);
	if (failing > 0)
		(void) snprintf(h.text + n, sizeof(h.text) - n, "%s%lld %s failing", n > 0 ? ", " : "",
		    (long long) failing, failing == 1 ? "queue is" : "queues are");
	return h;
}

void relmq__page_problems(relmq__buf *out, const relmq__view *view, const char *queue)
{
	RELMQ__HTML(out, "<section id='problems'>\n");
	const size_t begun = out->len;
	write_problems(out, view, queue, true);
	write_problems(out, view, queue, false);

	if (out->len > begun && relmq__proposal_note()[0] != '\0')
		RELMQ__HTML(out, "<p class='quiet'>Note: %s.</p>", relmq__proposal_note());

	write_failing(out, view, queue);
	RELMQ__HTML(out, "</section>\n");
}

static const char *cause_of(const relmq__finding *finding)
{
	return finding->hidden_by != NULL ? finding->hidden_by : finding->sentence;
}

static bool not_known_for(const relmq__finding *finding, const char *cause)
{
	return finding->answer == RELMQ__NOT_KNOWN && strcmp(cause_of(finding), cause) == 0;
}

static bool first_of_its_cause(const relmq__findings *findings, size_t index)
{
	for (size_t i = index; i-- > 0;)
		if (not_known_for(&findings->items[i], cause_of(&findings->items[index])))
			return false;
	return true;
}

/* One outage leaves many rules without an answer for every queue. The page names the cause once, and each rule once. */
static void write_cause(relmq__buf *out, const relmq__findings *findings, size_t index)
{
	const relmq__finding *first = &findings->items[index], *last = first;

	RELMQ__HTML(out, "<li><p>%s", first->hidden_by != NULL ? "because of " : "");
	relmq__html_prose(out, cause_of(first));
	RELMQ__HTML(out, "</p><p class='quiet'>%s", first->name);

	for (size_t i = index + 1; i < findings->count; i++) {
		const relmq__finding *finding = &findings->items[i];
		if (!not_known_for(finding, cause_of(first)))
			continue;
		if (strcmp(finding->name, last->name) != 0)
			RELMQ__HTML(out, ", %s", finding->name);
		last = finding;
	}

	if (last == first && first->subject[0] != '\0')
		RELMQ__HTML(out, " (%s)", first->subject);

	RELMQ__HTML(out, "</p>");
	if (last == first)
		relmq__page_command(out, first->command);
	RELMQ__HTML(out, "</li>\n");
}

void relmq__page_unanswered(relmq__buf *out, const relmq__findings *findings)
{
	bool begun = false;
	for (size_t i = 0; i < findings->count; i++) {
		if (findings->items[i].answer != RELMQ__NOT_KNOWN || !first_of_its_cause(findings, i))
			continue;
		if (!begun)
			RELMQ__HTML(out, "<section id='not-known'><h2>Not known</h2><ul class='card rows'>\n");
		begun = true;
		write_cause(out, findings, i);
	}
	if (begun)
		RELMQ__HTML(out, "</ul></section>\n");
}
