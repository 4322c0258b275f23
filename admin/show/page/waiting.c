/* admin/show/page/waiting.c - the page "/waiting": for each queue its open calls and waiting messages. With
 * serve.actions, a queue's list is a form, because an action is for one queue. */
#include <string.h>

#include "admin/show/page/acting.h"
#include "program/proposal.h"
#include "program/uncounted.h"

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
	RELMQ__HTML(p->out,
	    "<input type='search' name='search' value='%s' aria-label='Search' placeholder='Id, key or reason'"
	    " autocapitalize='none' spellcheck='false'><button>Search</button></form>\n",
	    p->search);
}

static void begin_list(const relmq__page_waiting *p)
{
	relmq__action all = { RELMQ__ACT_RETRY_NOW, .queue = p->queue.queue, .search = p->search };

	RELMQ__HTML(p->out, "<section><div class='head'><h2>%s</h2><div class='buttons'>", all.queue);
	if (relmq__page_acts) {
		relmq__page_button(p->out, &all, "Retry all…");
		all.kind = RELMQ__ACT_PARK;
		relmq__page_button(p->out, &all, "Park all…");
	}

	RELMQ__HTML(p->out, "</div></div><form action='preview'><ul class='card rows choice'>\n");
}

static void write_facts(const relmq__page_waiting *p, const relmq__waiter *w)
{
	const relmq__label span = relmq__label_span(llabs(w->in_ms) / 1000 * 1000);
	const bool runs = w->state == RELMQ__DEFERRED_RUNNING;

	RELMQ__HTML(p->out, "<small><span class='tone %s'>%s</span>",
	    runs || w->state == RELMQ__DEFERRED_WAITING ? "" : "warn", relmq__deferred_state_names[w->state]);

	if (w->key_len > 0) {
		RELMQ__HTML(p->out, " · key <a href='waiting?");
		relmq__html_parameter(p->out, "queue", p->queue.queue);
		relmq__html_parameter(p->out, "search", w->key);
		RELMQ__HTML(p->out, "'>%.*s</a>", (int) w->key_len, w->key);
	}
	if (w->attempts > 0)
		RELMQ__HTML(
		    p->out, " · %s attempt%s", relmq__label_count(w->attempts).text, w->attempts == 1 ? "" : "s");
	if (!runs && w->state != RELMQ__DEFERRED_RETRYING)
		RELMQ__HTML(p->out, " · waits for %s%s", relmq__waiter_awaits(&p->queue, w), w->holder);

	if (w->at_us != 0) {
		const char *due = w->in_ms > 0 ? "due in" : "due for";
		RELMQ__HTML(p->out, " · %s %s", runs ? "call open for" : due, span.text);
	}

	RELMQ__HTML(p->out, "</small>");
}

void relmq__page_waiter(void *page, const relmq__waiter *w)
{
	relmq__page_waiting *p = page;
	relmq__uncounted_note(&p->uncounted, w);
	p->count++;
	if (p->count == 1)
		begin_list(p);
	if (p->count > RELMQ__PAGE_ROWS)
		return;

	RELMQ__HTML(p->out, "<li>");
	if (relmq__page_acts && w->name.handle != 0)
		relmq__page_checkbox(p->out, relmq__label_number(w->name.handle).text, w->id);
	RELMQ__HTML(p->out, "<div><div class='head'>");
	relmq__page_trace_link(p->out, w->id, w->id_len);
	write_facts(p, w);
	RELMQ__HTML(p->out, "</div><p class='failure'>%s</p></div></li>\n", w->reason);
}

void relmq__page_waiting_queue_end(relmq__page_waiting *p)
{
	if (p->count == 0)
		return;

	RELMQ__HTML(p->out, "</ul>");
	if (p->uncounted.any) {
		relmq__uncounted_text advice = relmq__uncounted_say(p->queue.queue, p->uncounted.until_us);
		relmq__proposal_copy(advice.text, sizeof(advice.text), advice.text);
		RELMQ__HTML(p->out, "<p class='quiet'>Note: %s.</p>", advice.text);
	}

	if (p->count > RELMQ__PAGE_ROWS) {
		RELMQ__HTML(p->out, "<p class='quiet'>There are more: search, or use this command.</p>");
		relmq__page_propose(p->out, "relmq waiting list --limit 1000000 --queue", p->queue.queue);
	}

	if (relmq__page_acts)
		RELMQ__HTML(p->out,
		    "<input type='hidden' name='queue' value='%s'><div class='buttons chosen'><small>Ticked:</small>"
		    "<button name='do' value='retry-now'>Retry…</button>"
		    "<button name='do' value='park' class='stop'>Park…</button></div>",
		    p->queue.queue);
	RELMQ__HTML(p->out, "</form></section>\n");

	p->any = true;
	p->count = 0;
	p->uncounted = (relmq__uncounted){ 0 };
}

void relmq__page_waiting_end(const relmq__page_waiting *p)
{
	if (!p->any)
		RELMQ__HTML(p->out, "<p class='card quiet' id='none'>%s</p>\n",
		    p->search != NULL ? "No message was found." : "No message waits, and no call is open.");
	relmq__page_end(p->out);
}
