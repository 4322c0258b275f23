/* admin/show/page/parked.c - the pages "/parked" and "/message". An action is for one queue, so a list of several
 * queues has no boxes to tick. */
#include <string.h>

#include "admin/show/page/acting.h"
#include "admin/show/page/body.h"

static const char *reason_or_none(const char *reason)
{
	return reason[0] != '\0' ? reason : "(no reason given)";
}

static void write_address(relmq__buf *out, const char *queue, uint64_t group, const char *search)
{
	RELMQ__HTML(out, "parked?");
	relmq__html_parameter(out, "queue", queue);
	relmq__html_parameter(out, "group", group != 0 ? relmq__label_number(group).text : NULL);
	relmq__html_parameter(out, "search", search);
}

static void write_link(relmq__buf *out, const char *queue, uint64_t group, const char *search, const char *text)
{
	RELMQ__HTML(out, "<a href='");
	write_address(out, queue, group, search);
	RELMQ__HTML(out, "'>%s</a>", text);
}

/* The queue that was asked for, or the only one that has matches. */
static const char *only_queue(const relmq__browse *b)
{
	if (b->queue != NULL || b->group_count == 0 || b->ungrouped > 0)
		return b->queue;
	for (size_t i = 1; i < b->group_count; i++)
		if (strcmp(b->groups[i].queue, b->groups[0].queue) != 0)
			return NULL;
	return b->groups[0].queue;
}

static void write_buttons(relmq__buf *out, relmq__action a, const char *replay, const char *drop)
{
	a.kind = RELMQ__ACT_REPLAY;
	relmq__page_button(out, &a, replay);
	a.kind = RELMQ__ACT_DROP;
	relmq__page_button(out, &a, drop);
}

static void write_search(relmq__buf *out, const relmq__browse *b, const char *queue)
{
	RELMQ__HTML(out, "<h1>Parked messages</h1><p class='quiet'>");
	if (queue != NULL)
		RELMQ__HTML(out, "Queue %s%s", queue, b->queue != NULL ? " · " : "");
	if (b->queue != NULL)
		write_link(out, NULL, 0, b->search, "All queues");

	RELMQ__HTML(
	    out, "%s</p><form action='parked' class='search' role='search'>", queue == NULL ? "All queues" : "");
	if (b->queue != NULL)
		RELMQ__HTML(out, "<input type='hidden' name='queue' value='%s'>", b->queue);
	RELMQ__HTML(out,
	    "<input type='search' name='search' value='%s' aria-label='Search' placeholder='Id, key, reason or body'"
	    " autocapitalize='none' spellcheck='false'><button>Search</button></form>\n",
	    b->search);

	if (b->search != NULL)
		RELMQ__HTML(out,
		    "<p class='quiet' id='filter'>Messages whose id, key, type, reason or body contains “%s”</p>\n",
		    b->search);
	if (b->note[0] == '\0')
		return;

	RELMQ__HTML(out, "<p class='card warn' id='note'>");
	relmq__html_prose(out, b->note);
	RELMQ__HTML(out, "</p>\n");
}

static void write_groups(relmq__buf *out, const relmq__browse *b, const char *queue)
{
	RELMQ__HTML(out, "<section id='reasons'><div class='head'><h2>Reasons</h2>");
	if (b->group != 0)
		write_link(out, b->queue, 0, b->search, "All reasons");
	RELMQ__HTML(out, "</div><ul class='card rows reasons'>\n");

	for (const relmq__parked_group *g = b->groups; g < b->groups + b->group_count; g++) {
		if (b->group != 0 && g->group != b->group)
			continue;

		RELMQ__HTML(out, "<li><b>%s</b><p><span>", relmq__label_count((int64_t) g->count).text);
		write_link(out, g->queue, g->group, b->search, reason_or_none(g->reason));
		RELMQ__HTML(out, "</span>");
		if (queue == NULL) {
			RELMQ__HTML(out, "<small>Queue ");
			write_link(out, g->queue, 0, b->search, g->queue);
			RELMQ__HTML(out, "</small>");
		}

		RELMQ__HTML(out, "</p><div class='buttons'>");
		write_buttons(out, (relmq__action){ .queue = g->queue, .group = g->group, .search = b->search },
		    "Replay…", "Drop…");
		RELMQ__HTML(out, "</div></li>\n");
	}

	if (b->ungrouped > 0 && b->group == 0)
		RELMQ__HTML(out, "<li><b>%s</b><p class='quiet'>have other reasons</p></li>\n",
		    relmq__label_count((int64_t) b->ungrouped).text);
	RELMQ__HTML(out, "</ul></section>\n");
}

static void write_facts(relmq__buf *out, const relmq__parked_entry *e)
{
	if (e->key[0] != '\0')
		RELMQ__HTML(out, "key %s · ", e->key);
	if (e->type[0] != '\0')
		RELMQ__HTML(out, "type %s · ", e->type);
	if (e->attempts > 0)
		RELMQ__HTML(out, "%s attempt%s · ", relmq__label_count(e->attempts).text, e->attempts == 1 ? "" : "s");
	if (e->age_s >= 0)
		RELMQ__HTML(out, "%s old · ", relmq__label_span(e->age_s * 1000).text);
	RELMQ__HTML(out, "%s bytes", relmq__label_count((int64_t) e->size).text);
}

static void write_entry(relmq__buf *out, const relmq__parked_entry *e, const char *queue)
{
	const char *id = e->id[0] != '\0' ? e->id : "(no id)";

	RELMQ__HTML(out, "<li>");
	if (queue != NULL)
		relmq__page_checkbox(out, relmq__label_number(e->handle).text, id);

	RELMQ__HTML(out, "<div><div class='head'><a href='message?item=%s", relmq__label_number(e->handle).text);
	relmq__html_parameter(out, "queue", e->queue);
	RELMQ__HTML(out, "'>%s</a><small>%s%s", id, queue == NULL ? e->queue : "", queue == NULL ? " · " : "");
	write_facts(out, e);
	RELMQ__HTML(out, "</small></div><p class='failure'>%s</p></div></li>\n", reason_or_none(e->reason));
}

static void write_entries(relmq__buf *out, const relmq__browse *b, const char *queue)
{
	RELMQ__HTML(out, "<section id='messages'><div class='head'><h2>%s message%s</h2><div class='buttons'>",
	    relmq__label_count((int64_t) b->count).text, b->count == 1 ? "" : "s");
	if (queue != NULL)
		write_buttons(out, (relmq__action){ .queue = queue, .group = b->group, .search = b->search },
		    "Replay all…", "Drop all…");

	RELMQ__HTML(out, "</div></div><form action='preview'><ul class='card rows choice'>\n");
	for (size_t i = 0; i < b->entry_count; i++)
		write_entry(out, &b->entries[i], queue);
	RELMQ__HTML(out, "</ul>");

	if (queue != NULL)
		RELMQ__HTML(out,
		    "<input type='hidden' name='queue' value='%s'><div class='buttons chosen'><small>Ticked:</small>"
		    "<button name='do' value='replay'>Replay…</button>"
		    "<button name='do' value='drop' class='stop'>Drop…</button></div>",
		    queue);
	RELMQ__HTML(out, "</form></section>\n");
}

void relmq__page_browse(relmq__buf *out, const relmq__browse *b)
{
	const char *queue = only_queue(b);

	relmq__page_begin(out, "Parked messages");
	write_search(out, b, queue);

	if (b->count > 0)
		write_groups(out, b, queue);
	if (b->entry_count > 0)
		write_entries(out, b, queue);
	else
		RELMQ__HTML(out, "<p class='card quiet' id='none'>%s</p>\n",
		    b->search != NULL || b->group != 0 || b->offset > 0 || b->note[0] != '\0'
		        ? "No message was found."
		        : "No message is parked.");

	relmq__buf address = { 0 };
	write_address(&address, b->queue, b->group, b->search);
	relmq__page_prev_next(out, &address, b->offset, b->entry_count, b->offset + b->entry_count < b->count);

	relmq__page_end(out);
}

void relmq__page_choose_copy(relmq__buf *out, const relmq__same_id *copies)
{
	relmq__page_begin(out, "Parked message");
	RELMQ__HTML(out, "<h1 class='search'><small>Parked message</small><br>%s</h1>", copies->id);
	RELMQ__HTML(out, "<p>%s parked %s. Choose the one that you mean.</p>\n",
	    relmq__label_count((int64_t) copies->count).text,
	    copies->count == 1 ? "copy was found" : "copies were found");
	if (copies->note[0] != '\0')
		relmq__page_prose(out, "card warn", copies->note);

	RELMQ__HTML(out, "<ul class='card rows' id='copies'>\n");
	for (size_t i = 0; i < copies->count && i < RELMQ__BROWSE_ENTRIES; i++) {
		const relmq__parked_copy *c = &copies->first[i];
		RELMQ__HTML(out, "<li><div class='head'><a href='message?item=%s", relmq__label_number(c->handle).text);
		relmq__html_parameter(out, "queue", c->queue);
		RELMQ__HTML(out, "'>Queue %s</a><small>%s · %s bytes</small></div><p class='failure'>%s</p></li>\n",
		    c->queue, (c->handle & RELMQ__NO_ROW) == 0 ? "in the table message_parked" : "in the parking queue",
		    relmq__label_count((int64_t) c->size).text, reason_or_none(c->reason));
	}

	if (copies->count > RELMQ__BROWSE_ENTRIES)
		RELMQ__HTML(out, "<li class='quiet'>and %s more, which a search under Parked finds</li>\n",
		    relmq__label_count((int64_t) (copies->count - RELMQ__BROWSE_ENTRIES)).text);
	RELMQ__HTML(out, "</ul>\n");
	relmq__page_end(out);
}

static void write_json(relmq__buf *out, const char *id, const char *title, const relmq__buf *json)
{
	if (json->len <= strlen("{}"))
		return;
	RELMQ__HTML(out, "<section id='%s'><h2>%s</h2><div class='card'>", id, title);
	relmq__page_body(out, json->data, json->len, json->len);
	RELMQ__HTML(out, "</div></section>\n");
}

void relmq__page_message(relmq__buf *out, const relmq__opened *m, const struct relmq__trace *trace, const char *why)
{
	const relmq__parked_entry *e = &m->entry;
	const relmq__action edit = { RELMQ__ACT_EDIT, .queue = e->queue, .items = &e->handle, .item_count = 1 };
	const bool editable = relmq__body_is_editable(&m->body, e->size);

	relmq__page_begin(out, "Parked message");
	RELMQ__HTML(out, "<h1 class='search'><small>Parked message</small><br>%s</h1><p class='quiet'>Queue ",
	    e->id[0] != '\0' ? e->id : "(no id)");
	write_link(out, e->queue, 0, NULL, e->queue);
	RELMQ__HTML(out, " · ");
	write_facts(out, e);
	RELMQ__HTML(out, "%s</p><article class='card warn' id='reason'><p>%s</p><div class='buttons'>",
	    e->in_table ? " · in the table message_parked" : "", reason_or_none(e->reason));

	relmq__action act = edit;
	act.kind = RELMQ__ACT_REPLAY;
	relmq__page_button(out, &act, "Replay…");
	if (editable)
		relmq__page_button(out, &edit, "Edit and replay…");
	act.kind = RELMQ__ACT_DROP;
	relmq__page_button(out, &act, "Drop…");

	RELMQ__HTML(out, "</div></article>\n<section id='body'><h2>Body</h2><div class='card'>");
	relmq__page_body(out, m->body.data, m->body.len, e->size);
	if (!editable)
		relmq__page_prose(out, "quiet", "Not editable here, because " RELMQ__BODY_NOT_EDITABLE);
	RELMQ__HTML(out, "</div></section>\n");

	if (trace != NULL)
		relmq__page_timeline(out, &(relmq__page_search){ e->id, strlen(e->id), false }, trace);
	else if (e->id[0] != '\0')
		RELMQ__HTML(out, "<h2>Timeline</h2><p class='quiet'>Not known: %s</p>\n", why);

	write_json(out, "headers", "Headers", &m->headers);
	write_json(out, "properties", "Properties", &m->properties);
	relmq__page_end(out);
}
