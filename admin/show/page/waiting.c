/* admin/show/page/waiting.c - the page "/waiting": for each queue its open calls and waiting messages. With
 * serve.actions, a queue's list is a form, because an action is for one queue. */
#include <string.h>

#include "admin/show/page/acting.h"
#include "program/proposal.h"
#include "program/uncounted.h"
#include "records/actions/selection.h"

static relmq__action action_on_all(const relmq__page_waiting *p, relmq__action_kind kind)
{
	return (relmq__action){ kind, .queue = p->queue.queue, .search = p->search, .msg_id = p->id, .key = p->key };
}

static void write_field(relmq__buf *out, const char *name, const char *label, const char *value)
{
	RELMQ__HTML(out,
	    "<input type='search' name='%s' value='%s' aria-label='%s' placeholder='%s' autocapitalize='none'"
	    " spellcheck='false'>",
	    name, value, label, label);
}

void relmq__page_waiting_begin(relmq__page_waiting *p, const char *queue)
{
	relmq__page_begin(p->out, "Waiting messages");
	RELMQ__HTML(p->out,
	    "<h1>Waiting messages</h1><p class='quiet'>Open calls are listed too."
	    " Messages that are ready in RabbitMQ are not.");
	if (queue != NULL)
		RELMQ__HTML(p->out, " <a href='waiting'>All queues</a>");

	RELMQ__HTML(p->out, "</p><form action='waiting' class='search' role='search'>");
	if (queue != NULL)
		RELMQ__HTML(p->out, "<input type='hidden' name='queue' value='%s'>", queue);
	write_field(p->out, "key", "Key, exactly", p->key);
	write_field(p->out, "reason", "Part of the reason", p->search);
	RELMQ__HTML(p->out, "<button>Search</button></form>\n");

	relmq__buf filter = {};
	const relmq__action all = action_on_all(p, RELMQ__ACT_PARK);
	relmq__selection_describe(&filter, &all);
	if (filter.len > 0)
		RELMQ__HTML(p->out, "<p class='quiet' id='filter'>Only messages%s</p>\n", filter.data);
	p->out->failed = p->out->failed || filter.failed;
	relmq__buf_free(&filter);
}

/* Links to one message or one key of the queue. A filter cannot hold a NUL, and would select another value. */
static void write_link(relmq__page_waiting *p, const char *page, const char *parameter, const char *value, size_t len)
{
	if (strlen(value) < len) {
		RELMQ__HTML(&p->rows, "%.*s", (int) len, value);
		return;
	}

	RELMQ__HTML(&p->rows, "<a href='%s?", page);
	relmq__html_parameter(&p->rows, "queue", p->queue.queue);
	relmq__html_parameter(&p->rows, parameter, value);
	RELMQ__HTML(&p->rows, "'>%s</a>", value);
}

/* Links the message before `w` to where it can be repaired. Unless it holds its key, it is about to leave this page. */
static void write_holder(relmq__page_waiting *p, const relmq__waiter *w)
{
	const size_t len = strlen(w->holder);
	if (w->is_behind_parked && relmq__page_acts)
		write_link(p, "message", "id", w->holder, len);
	else if (!w->is_behind_parked && w->state == RELMQ__DEFERRED_HELD)
		write_link(p, "waiting", "id", w->holder, len);
	else
		relmq__page_trace_link(&p->rows, w->holder, len);
}

static void write_facts(relmq__page_waiting *p, const relmq__waiter *w)
{
	const relmq__label span = relmq__label_span(llabs(w->in_ms) / 1000 * 1000);
	const bool runs = w->state == RELMQ__DEFERRED_RUNNING;

	RELMQ__HTML(&p->rows, "<small><span class='tone %s'>%s</span>",
	    runs || w->state == RELMQ__DEFERRED_WAITING ? "" : "warn", relmq__deferred_state_names[w->state]);

	if (w->key_len > 0) {
		RELMQ__HTML(&p->rows, " · key ");
		write_link(p, "waiting", "key", w->key, w->key_len);
	}
	if (w->attempts > 0)
		RELMQ__HTML(
		    &p->rows, " · %s attempt%s", relmq__label_count(w->attempts).text, w->attempts == 1 ? "" : "s");
	if (!runs && w->state != RELMQ__DEFERRED_RETRYING)
		RELMQ__HTML(&p->rows, " · waits for %s", relmq__waiter_awaits(&p->queue, w));
	if (!runs && w->holder[0] != '\0')
		write_holder(p, w);

	if (w->at_us != 0) {
		const char *due = w->in_ms > 0 ? "due in" : "due for";
		RELMQ__HTML(&p->rows, " · %s %s", runs ? "call open for" : due, span.text);
	}

	RELMQ__HTML(&p->rows, "</small>");
}

void relmq__page_waiter(void *page, const relmq__waiter *w)
{
	relmq__page_waiting *p = page;
	relmq__uncounted_note(&p->uncounted, w);
	p->count++;
	p->can_retry = p->can_retry || relmq__waiter_refusal(w, RELMQ__ACT_RETRY_NOW) == NULL;
	p->can_park = p->can_park || relmq__waiter_refusal(w, RELMQ__ACT_PARK) == NULL;
	if (p->count > RELMQ__PAGE_ROWS)
		return;

	RELMQ__HTML(&p->rows, "<li>");
	if (relmq__page_acts && w->name.handle != 0)
		relmq__page_checkbox(&p->rows, relmq__label_number(w->name.handle).text, w->id);
	RELMQ__HTML(&p->rows, "<div><div class='head'>");
	relmq__page_trace_link(&p->rows, w->id, w->id_len);
	write_facts(p, w);
	RELMQ__HTML(&p->rows, "</div><p class='failure'>%s</p></div></li>\n", w->reason);
}

/* Offers only actions that would find a message. Of a list that is cut, that is not known. */
static void write_list(const relmq__page_waiting *p)
{
	const bool is_cut = p->count > RELMQ__PAGE_ROWS;
	const bool retries = relmq__page_acts && (p->can_retry || is_cut);
	const bool parks = relmq__page_acts && (p->can_park || is_cut);
	const relmq__action retry = action_on_all(p, RELMQ__ACT_RETRY_NOW), park = action_on_all(p, RELMQ__ACT_PARK);

	RELMQ__HTML(p->out, "<section><div class='head'><h2>%s</h2><div class='buttons'>", p->queue.queue);
	if (retries)
		relmq__page_button(p->out, &retry, "Retry all…");
	if (parks)
		relmq__page_button(p->out, &park, "Park all…");

	RELMQ__HTML(p->out, "</div></div><form action='preview'><ul class='card rows choice'>\n");
	relmq__buf_add(p->out, p->rows.data, p->rows.len);
	RELMQ__HTML(p->out, "</ul>");

	if (p->uncounted.any) {
		relmq__uncounted_text advice = relmq__uncounted_say(p->queue.queue, p->uncounted.until_us);
		relmq__proposal_copy(advice.text, sizeof(advice.text), advice.text);
		RELMQ__HTML(p->out, "<p class='quiet'>Note: %s.</p>", advice.text);
	}

	if (is_cut) {
		RELMQ__HTML(p->out, "<p class='quiet'>There are more: search, or use this command.</p>");
		relmq__page_propose(p->out, "relmq waiting list --limit 1000000 --queue", p->queue.queue);
	}

	if (retries || parks) {
		RELMQ__HTML(p->out,
		    "<input type='hidden' name='queue' value='%s'><div class='buttons chosen'><small>Ticked:</small>",
		    p->queue.queue);
		if (retries)
			RELMQ__HTML(p->out, "<button name='do' value='retry-now'>Retry…</button>");
		RELMQ__HTML(p->out, "<button name='do' value='park' class='stop'>Park…</button></div>");
	}
	RELMQ__HTML(p->out, "</form></section>\n");
}

void relmq__page_waiting_queue_end(relmq__page_waiting *p)
{
	p->out->failed = p->out->failed || p->rows.failed;
	if (p->count > 0 && !p->out->failed)
		write_list(p);

	const relmq__unjudged_text unjudged = relmq__unjudged_say(&p->unjudged);
	if (unjudged.text[0] != '\0')
		RELMQ__HTML(p->out, "<p class='card warn unjudged'>Queue %s: %s.</p>\n", p->queue.queue, unjudged.text);

	p->any = p->any || p->count > 0;
	p->count = 0;
	p->can_retry = p->can_park = false;
	p->uncounted = (relmq__uncounted){};
	relmq__buf_free(&p->rows);
}

void relmq__page_waiting_end(const relmq__page_waiting *p)
{
	if (!p->any && p->id != NULL) {
		RELMQ__HTML(
		    p->out, "<p class='card quiet' id='none'>The message does not wait. Its trace says where it is: ");
		relmq__page_trace_link(p->out, p->id, strlen(p->id));
		RELMQ__HTML(p->out, "</p>\n");
	} else if (!p->any) {
		RELMQ__HTML(p->out, "<p class='card quiet' id='none'>%s</p>\n",
		    p->key != NULL || p->search != NULL
		        ? "No message was found."
		        : "No message waits, and no call is open. Any that were just shown have moved on.");
	}

	relmq__page_end(p->out);
}
