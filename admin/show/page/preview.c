/* admin/show/page/preview.c - the page "/preview", the same for all actions: what will be touched, and the question
 * why. A page either asks what to do, or confirms what it shows. It never does both, or a confirmation would ignore
 * what was typed beside it. */
#include <stdio.h>
#include <string.h>

#include "admin/show/page/acting.h"
#include "admin/show/page/body.h"
#include "admin/show/page/plan.h"

enum { DEFAULT_RATE = 100 };

static const struct {
	const char *verb, *noun, *list, *meaning;
	bool gives_up;
} kinds[RELMQ__ACT_KINDS] = {
	[RELMQ__ACT_REPLAY] = { "Replay", "message", "parked",
	    "Each message goes back to its work queue, where the handler gets it again.", false },
	[RELMQ__ACT_EDIT] = { "Edit and replay", "message", "parked",
	    "The message goes back to its work queue with the new body. Its id stays, and the record keeps both bodies.",
	    false },
	[RELMQ__ACT_DROP] = { "Drop", "message", "parked",
	    "Each message is deleted and never takes effect. If it holds its key, the later ones go on. The record keeps "
	    "its body.",
	    true },
	[RELMQ__ACT_RETRY_NOW] = { "Retry", "message", "waiting",
	    "Each message gets its next attempt now. If that fails, it counts like any other.", false },
	[RELMQ__ACT_PARK] = { "Park", "message", "waiting",
	    "Each message is parked, and the later ones of its key go on, unless the queue has on_park. You can then "
	    "replay or drop it.",
	    true },
	[RELMQ__ACT_RETRY] = { "Retry", "row", "outbox", "A relay sends each row again at once.", false },
	[RELMQ__ACT_REDIRECT] = { "Redirect", "row", "outbox", "A relay sends each row to the new destination.",
	    false },
	[RELMQ__ACT_SKIP] = { "Skip", "row", "outbox",
	    "Each row is abandoned, so that the later rows of its key are sent without it.", true },
	[RELMQ__ACT_SAGA_RETRY] = { "Retry the undo of", "saga", "sagas",
	    "The current undo is sent again, with a new time-out.", false },
	[RELMQ__ACT_SAGA_SKIP] = { "Skip the undo of", "saga", "sagas",
	    "The participant confirms the current undo without running it, and the saga goes on to the next.", true },
	[RELMQ__ACT_SAGA_UNDO] = { "Undo", "saga", "sagas",
	    "The saga stops, and undoes all its steps, the last one first.", true },
	[RELMQ__ACT_PAUSE] = { "Pause", "queue", "queue",
	    "All consumers finish what runs, and start nothing until the queue is resumed. Messages keep their "
	    "order and their attempts. Sagas wait too if their coordinator has this database. "
	    "The time-outs of other sagas go on, unless the saga's own queue is paused.",
	    false },
	[RELMQ__ACT_RESUME] = { "Resume", "queue", "queue", "The consumers go on within seconds.", false },
};

static const char forced_skip[] = "The saga goes on at once, without the participant. A command or an undo that has "
                                  "already reached its queue may still run.";

relmq__label relmq__page_action_title(relmq__action_kind kind, uint64_t count)
{
	relmq__label title;
	if (relmq__action_is_on_queue(kind)) {
		(void) snprintf(title.text, sizeof(title.text), "%s consumers", kinds[kind].verb);
		return title;
	}

	(void) snprintf(title.text, sizeof(title.text), "%s %.13s%s%s%s", kinds[kind].verb,
	    count > 0 ? relmq__label_count((int64_t) count).text : "", count > 0 ? " " : "", kinds[kind].noun,
	    count == 1 ? "" : "s");
	return title;
}

static void write_plan(relmq__buf *out, const relmq__action *a)
{
	relmq__buf plan = { 0 };
	relmq__plan_write(&plan, a);
	RELMQ__HTML(out, "%s", plan.data);
	out->failed = out->failed || plan.failed;
	relmq__buf_free(&plan);
}

void relmq__page_button(relmq__buf *out, const relmq__action *a, const char *label)
{
	RELMQ__HTML(out, "<a class='button%s' href='preview?", kinds[a->kind].gives_up ? " stop" : "");
	write_plan(out, a);
	RELMQ__HTML(out, "'>%s</a>", label);
}

/* Enter in a field presses the form's first button, which is the one with `label`. */
static void end_form(relmq__buf *out, const relmq__page_draft *d, const char *style, const char *label)
{
	const relmq__action *a = d->action;

	RELMQ__HTML(out, "<div class='buttons'><button class='%s'>%s</button>", style, label);
	if (a->kind == RELMQ__ACT_EDIT && d->preview != NULL)
		RELMQ__HTML(out, "<button formaction='preview' formnovalidate>Edit further</button>");

	RELMQ__HTML(out, "<a href='%s?", kinds[a->kind].list);
	relmq__html_parameter(out, relmq__action_is_on_queue(a->kind) ? "name" : "queue", a->queue);
	RELMQ__HTML(out, "'>Cancel</a></div></form>\n");
}

/* --- what an edit and a redirection ask first ------------------------------------------------ */

static void write_editor(relmq__buf *out, const relmq__page_draft *d)
{
	/* Browsers drop the first newline of a textarea, so one is added. */
	RELMQ__HTML(out,
	    "<label for='text'>Body of %s</label><textarea id='text' name='text' rows='18' spellcheck='false'"
	    " autocapitalize='none' autocorrect='off'>\n",
	    d->message->entry.id);

	/* The browser sends this text back, so a character that is not printable must stay itself, and not become \xNN. */
	for (const char *at = d->typed->data; at != NULL && at < d->typed->data + d->typed->len; at++) {
		if (*at != '\0' && strchr("<>&\"'", *at) != NULL)
			relmq__buf_addf(out, "&#%d;", *at);
		else
			relmq__buf_add(out, at, 1);
	}
	RELMQ__HTML(out, "</textarea>");

	if (d->error != NULL || d->action->forced)
		RELMQ__HTML(out,
		    "<label><input type='checkbox' name='forced'%s> Force: do not check the new body</label>",
		    d->action->forced ? " checked" : "");
}

static void write_destination(relmq__buf *out, const relmq__action *a)
{
	RELMQ__HTML(out,
	    "<label for='to-key'>New routing key or queue <small>Empty: each row keeps its own</small></label>"
	    "<input id='to-key' name='to_routing_key' value='%s' maxlength='255' autocapitalize='none'>"
	    "<label for='to-exchange'>New exchange <small>Empty: straight to that queue</small></label>"
	    "<input id='to-exchange' name='to_exchange' value='%s' maxlength='255' autocapitalize='none'>",
	    a->to_routing_key, a->to_exchange != NULL ? a->to_exchange : a->exchange);
}

static void write_question(relmq__buf *out, const relmq__page_draft *d)
{
	const bool edits = d->action->kind == RELMQ__ACT_EDIT;
	relmq__action bare = *d->action;
	bare.body = bare.to_exchange = bare.to_routing_key = NULL;
	bare.forced = false;

	RELMQ__HTML(
	    out, "<form class='card fields' id='question' action='preview' method='%s'>", edits ? "post" : "get");
	RELMQ__HTML(out, "<input type='hidden' name='plan' value='");
	write_plan(out, &bare);
	RELMQ__HTML(out, "'>");
	if (d->why != NULL)
		RELMQ__HTML(out, "<input type='hidden' name='why' value='%s'>", d->why);

	if (edits)
		write_editor(out, d);
	else
		write_destination(out, d->action);
	end_form(out, d, "main", edits ? "Show the difference" : "Show the rows");
}

/* --- the preview ----------------------------------------------------------------------------- */

/* Says where the messages differ from those that the person may have ticked. */
static void write_scope(relmq__buf *out, const relmq__action *a, uint64_t count)
{
	if (a->item_count > count)
		RELMQ__HTML(out,
		    "<p class='card warn' id='scope'>Left out: %s of the %s that you ticked. They have moved on, or this"
		    " action is not possible for them.</p>\n",
		    relmq__label_count((int64_t) (a->item_count - count)).text,
		    relmq__label_count((int64_t) a->item_count).text);
	else if (a->item_count == 0 && a->kind <= RELMQ__ACT_SKIP)
		RELMQ__HTML(out, "<p class='quiet' id='scope'>Ticked boxes do not count here.</p>\n");
}

static void write_touched(relmq__buf *out, const relmq__page_draft *d)
{
	const relmq__preview *p = d->preview;
	const relmq__action *a = d->action;

	relmq__buf filter = {};
	relmq__selection_describe(&filter, a);
	if (filter.len > 0)
		RELMQ__HTML(out, "<p id='filter'>All %ss%s:</p>\n", kinds[a->kind].noun, filter.data);
	out->failed = out->failed || filter.failed;
	relmq__buf_free(&filter);

	if (p->warning[0] != '\0') {
		RELMQ__HTML(out, "<p class='card warn' id='warning'>");
		relmq__html_prose(out, p->warning);
		RELMQ__HTML(out, "</p>\n");
	}

	write_scope(out, a, p->count);
	RELMQ__HTML(out, "<ul class='card rows touched' id='touched'>\n");
	for (size_t i = 0; i < p->line_count; i++)
		RELMQ__HTML(out, "<li><b>%s</b><span>%s</span></li>\n", p->lines[i].msg_id, p->lines[i].text);
	if (p->count > p->line_count)
		RELMQ__HTML(out, "<li class='quiet'>and %s more</li>\n",
		    relmq__label_count((int64_t) (p->count - p->line_count)).text);
	RELMQ__HTML(out, "</ul>\n");

	if (a->kind == RELMQ__ACT_REDIRECT)
		RELMQ__HTML(out, "<p class='card' id='destination'>New destination: %s%s%s%s%s</p>\n",
		    a->to_exchange[0] != '\0' ? "exchange " : "", a->to_exchange,
		    a->to_exchange[0] != '\0' ? ", routing key " : "queue ", a->to_routing_key,
		    a->to_routing_key == NULL ? "as each row names it" : "");

	if (a->kind == RELMQ__ACT_EDIT) {
		RELMQ__HTML(out, "<div class='card' id='difference'>");
		relmq__page_difference(out, d->message->body.data, d->message->body.len, a->body, a->body_len);
		RELMQ__HTML(out, "</div>\n");
		if (a->forced)
			RELMQ__HTML(out, "<p class='card warn' id='forced'>Forced: the new body is not checked.</p>\n");
	}
}

static void write_confirmation(relmq__buf *out, const relmq__page_draft *d, const char *title)
{
	const relmq__action_kind kind = d->action->kind;

	RELMQ__HTML(out,
	    "<form class='card fields' id='confirm' action='act' method='post'>"
	    "<input type='hidden' name='plan' value='%s'><input type='hidden' name='token' value='%s'>"
	    "<label for='why'>Why? <small>The record keeps this%s%s</small></label>"
	    "<input id='why' name='why' value='%s' required maxlength='250' pattern='.*\\S.*'>",
	    d->plan, d->token, d->user[0] != '\0' ? " under the name " : "", d->user, d->why);

	if (kind == RELMQ__ACT_REPLAY && d->preview->count > 1)
		RELMQ__HTML(out,
		    "<label for='rate'>Messages a second, at most</label>"
		    "<input id='rate' name='rate' type='number' value='%d' min='1' max='%d' required>",
		    DEFAULT_RATE, RELMQ__PAGE_RATE_MAX);

	end_form(out, d, kinds[kind].gives_up ? "main stop" : "main", title);
}

void relmq__page_preview(relmq__buf *out, const relmq__page_draft *d)
{
	const relmq__action *a = d->action;
	const relmq__label title =
	    relmq__page_action_title(a->kind, d->preview != NULL ? d->preview->count : a->item_count);
	const bool by_force = a->kind == RELMQ__ACT_SAGA_SKIP && a->forced;

	relmq__page_begin(out, title.text);
	RELMQ__HTML(out, "<h1>%s%s%s%s%s</h1><p>%s</p>\n", title.text, a->queue != NULL ? " of " : "", a->queue,
	    by_force ? " by force" : "", d->preview != NULL ? "?" : "",
	    by_force ? forced_skip : kinds[a->kind].meaning);

	if (d->error != NULL)
		relmq__page_sentence(out, d->error);

	if (d->preview == NULL) {
		write_question(out, d);
	} else {
		write_touched(out, d);
		write_confirmation(out, d, title.text);
	}

	relmq__page_end(out);
}
