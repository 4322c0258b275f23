/* admin/page/layout.c - the frame and the small elements that both pages share. */
#include "admin/page/parts.h"
#include "base/utf8.h"

enum { LINK_BYTES = 48 }; /* a UUID and a suffix fit */

void relmq__page_begin(relmq__buf *out, const char *title)
{
	RELMQ__HTML(out,
	    "<!doctype html>\n<html lang='en'><head><meta charset='utf-8'>\n"
	    "<meta name='viewport' content='width=device-width, initial-scale=1'>\n"
	    "<meta name='color-scheme' content='light dark'><meta name='format-detection' content='telephone=no'>\n"
	    "<title>%s · relmq</title>\n"
	    "<link rel='icon' href='data:,'><link rel='stylesheet' href='style.css'></head><body>\n"
	    "<nav><a href='./'>relmq</a> <a href='./#queues'>Queues</a> <a href='./#relays'>Relays</a>\n"
	    "<a href='./#parked'>Parked</a> <a href='#trace'>Trace</a></nav><main>\n",
	    title);
}

void relmq__page_end(relmq__buf *out)
{
	RELMQ__HTML(out, "</main></body></html>\n");
}

void relmq__page_command(relmq__buf *out, const char *command)
{
	if (command != NULL && command[0] != '\0')
		RELMQ__HTML(out, "<code class='command' translate='no'>%s</code>\n", command);
}

void relmq__page_not_known(relmq__buf *out, const char *why)
{
	RELMQ__HTML(out, "<p class='quiet'>Not known%s%s</p>\n", why[0] != '\0' ? ": " : ".", why);
}

void relmq__page_trace_link(relmq__buf *out, const char *msg_id, size_t len)
{
	RELMQ__HTML(out, "<a href='trace?id=");
	relmq__html_url_value(out, msg_id, len);
	/* The end of an id is kept, because ids that belong together share their beginning. */
	size_t skip = len > LINK_BYTES ? relmq__utf8_cut(msg_id, len, len - LINK_BYTES) : 0;
	RELMQ__HTML(out, "'>%s%.*s</a>", skip > 0 ? "…" : "", (int) (len - skip), msg_id + skip);
}

static void write_form(relmq__buf *out, const char *name, const char *label, const char *value, size_t len)
{
	RELMQ__HTML(out,
	    "<form action='trace'><label class='quiet' for='by-%s'>%s</label>"
	    "<input id='by-%s' name='%s' value='%.*s' required autocapitalize='none' autocorrect='off'"
	    " spellcheck='false'><button>Trace</button></form>\n",
	    name, label, name, name, (int) len, value);
}

void relmq__page_trace_forms(relmq__buf *out, const relmq__page_search *search)
{
	RELMQ__HTML(out, "<section id='trace'><h2>Trace a message</h2><div class='forms'>\n");
	write_form(out, "id", "Message id, or a prefix ending in /", search->text, search->by_key ? 0 : search->len);
	write_form(out, "key", "Business key", search->text, search->by_key ? search->len : 0);
	RELMQ__HTML(out, "</div></section>\n");
}
