/* admin/page/layout.c - the frame and the small elements that the pages share. */
#include "admin/page/parts.h"
#include "base/utf8.h"

enum { LINK_BYTES = 48 }; /* a UUID and a suffix fit */

bool relmq__page_acts;

void relmq__page_begin(relmq__buf *out, const char *title)
{
	RELMQ__HTML(out,
	    "<!doctype html>\n<html lang='en'><head><meta charset='utf-8'>\n"
	    "<meta name='viewport' content='width=device-width, initial-scale=1'>\n"
	    "<meta name='color-scheme' content='light dark'><meta name='format-detection' content='telephone=no'>\n"
	    "<title>%s · relmq</title>\n"
	    "<link rel='icon' href='data:,'><link rel='stylesheet' href='style.css'></head><body>\n"
	    "<nav><a href='./'>relmq</a>\n",
	    title);
	if (relmq__page_acts)
		RELMQ__HTML(out,
		    "<a href='parked'>Parked</a> <a href='outbox'>Outbox</a> <a href='sagas'>Sagas</a>"
		    " <a href='actions'>Actions</a>");
	else
		RELMQ__HTML(out,
		    "<a href='./#queues'>Queues</a> <a href='./#relays'>Relays</a> <a href='./#parked'>Parked</a>");
	RELMQ__HTML(out, " <a href='trace'>Trace</a></nav><main>\n");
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

void relmq__page_trace_form(relmq__buf *out, const relmq__page_search *search)
{
	RELMQ__HTML(out,
	    "<form action='trace' class='search' id='trace' role='search'><input name='id' value='%.*s' required"
	    " aria-label='Message id, a prefix ending in /, or a business key'"
	    " placeholder='Message id, prefix/ or business key'"
	    " autocapitalize='none' autocorrect='off' spellcheck='false'>"
	    "<button>Trace id</button><button name='is_key' value='1'>Trace key</button></form>\n",
	    (int) search->len, search->text);
}

void relmq__page_sentence(relmq__buf *out, const char *error)
{
	RELMQ__HTML(out, "<p class='card warn sentence' id='error' role='alert'>%s</p>\n", error);
}

void relmq__page_error(relmq__buf *out, const char *error)
{
	relmq__page_begin(out, "Not possible");
	RELMQ__HTML(out, "<h1>Not possible</h1>\n");
	relmq__page_sentence(out, error);
	RELMQ__HTML(out, "<p>The <a href='actions'>record of actions</a> shows what has been done.</p>\n");
	relmq__page_end(out);
}

void relmq__page_checkbox(relmq__buf *out, const char *item, const char *name)
{
	RELMQ__HTML(
	    out, "<label><input type='checkbox' name='item' value='%s' aria-label='Choose %s'></label>", item, name);
}

void relmq__page_turn(relmq__buf *out, relmq__buf *address, uint64_t offset, uint64_t shown, bool more)
{
	const relmq__label before = relmq__label_number(offset > RELMQ__PAGE_ROWS ? offset - RELMQ__PAGE_ROWS : 0);
	if (offset > 0 || more) {
		RELMQ__HTML(out, "<p class='turn'>");
		if (offset > 0) {
			RELMQ__HTML(out, "<a rel='prev' href='");
			relmq__buf_add(out, address->data, address->len);
			relmq__html_parameter(out, "offset", before.text);
			RELMQ__HTML(out, "'>Previous</a>");
		}
		if (shown > 0)
			RELMQ__HTML(out, "<small>%s to %s</small>", relmq__label_count((int64_t) offset + 1).text,
			    relmq__label_count((int64_t) (offset + shown)).text);
		if (more) {
			RELMQ__HTML(out, "<a rel='next' href='");
			relmq__buf_add(out, address->data, address->len);
			relmq__html_parameter(out, "offset", relmq__label_number(offset + shown).text);
			RELMQ__HTML(out, "'>Next</a>");
		}
		RELMQ__HTML(out, "</p>\n");
	}
	out->failed = out->failed || address->failed;
	relmq__buf_free(address);
}
