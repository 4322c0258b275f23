/* admin/show/page/layout.c - the frame and the small elements that the pages share. */
#include <string.h>

#include "admin/show/page/parts.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/utf8.h"

enum { LINK_BYTES = 48 /* of an id in a link: a UUID and a suffix */, REFRESH_S = 2, SLOW_REFRESH_S = 30 };

bool relmq__page_acts;

static void write_frame(relmq__buf *out, const char *title)
{
	RELMQ__HTML(out,
	    "<!doctype html>\n<html lang='en'><head><meta charset='utf-8'>\n"
	    "<meta name='viewport' content='width=device-width, initial-scale=1'>\n"
	    "<meta name='color-scheme' content='light dark'><meta name='format-detection' content='telephone=no'>\n"
	    "<title>%s · relmq</title>\n"
	    "<link rel='icon' href='data:,'><link rel='stylesheet' href='style.css'></head><body>\n"
	    "<nav><a href='./'>relmq</a>\n<a href='waiting'>Waiting</a> ",
	    title);

	if (relmq__page_acts)
		RELMQ__HTML(out,
		    "<a href='parked'>Parked</a> <a href='outbox'>Outbox</a> <a href='sagas'>Sagas</a>"
		    " <a href='actions'>Actions</a>");
	else
		RELMQ__HTML(out, "<a href='./#queues'>Queues</a> <a href='./#relays'>Relays</a>");
	RELMQ__HTML(out, " <a href='trace'>Trace</a></nav>");
}

void relmq__page_begin(relmq__buf *out, const char *title)
{
	write_frame(out, title);
	RELMQ__HTML(out, "<main>\n");
}

/* While a slow server holds an inspection up, the page has the figures of the one before, and must say so. */
static void write_notice(relmq__buf *out, const relmq__view *view)
{
	enum { LATE_MS = 10000 };
	const int64_t age_ms = relmq__now_ms() - view->snapshot->began_ms - view->took_us / 1000;

	if (age_ms > view->settings->serve.cache_ms + RELMQ_FAIL_NUMBER("page.late_ms", LATE_MS))
		RELMQ__HTML(out,
		    "<p id='notice' role='status' class='stale'>The database or the broker is slow to answer, so this"
		    " page is out of date</p>");
	else
		RELMQ__HTML(out, "<p id='notice' role='status'></p>");
}

/* The page refreshes no faster than serve.cache, before which nothing changes. A long range refreshes more slowly,
 * because it costs a query for each request. */
void relmq__page_begin_live(relmq__buf *out, const char *title, const relmq__view *view, const relmq__period *p)
{
	const int least_s = p->range->step > 1 ? SLOW_REFRESH_S : REFRESH_S;
	const int cache_s = (int) (view->settings->serve.cache_ms / 1000);
	write_frame(out, title);
	write_notice(out, view);
	RELMQ__HTML(out, "<script src='live.js' defer></script><main data-seconds='%d'>\n",
	    cache_s > least_s ? cache_s : least_s);
}

void relmq__page_inspected(relmq__buf *out, const relmq__view *view)
{
	RELMQ__HTML(out,
	    "<p class='head quiet'><span>Database %s%s</span>"
	    " <span><time>%s UTC</time> · <a href=''>Reload</a></span></p>\n",
	    view->settings->mysql.database, relmq__without_broker(view->snapshot) ? ", no broker" : "",
	    relmq__label_time(view->snapshot->clock_us).text);
}

void relmq__page_ago(relmq__buf *out, int64_t at_us, int64_t clock_us)
{
	RELMQ__HTML(out, "<time title='%s UTC'>%s ago</time>", relmq__label_time(at_us).text,
	    relmq__label_span(clock_us > at_us ? (clock_us - at_us) / 1'000'000 * 1000 : 0).text);
}

static void write_range(relmq__buf *out, const relmq__range *range, const char *queue, bool chosen)
{
	RELMQ__HTML(out, "<a aria-current='%s' href='%s?", chosen ? "page" : "false", queue != NULL ? "queue" : "./");
	relmq__html_parameter(out, "name", queue);
	relmq__html_parameter(out, "range", range->name);
	RELMQ__HTML(out, "%s'>%s</a>", queue != NULL ? "" : "#relays", range->words);
}

void relmq__page_ranges(
    relmq__buf *out, const relmq__view *view, const char *heading, const char *queue, const relmq__period *p)
{
	const relmq__range *shown = p->series != NULL ? p->range : relmq__range_of_view;

	RELMQ__HTML(out, "<div class='head'><h2>%s</h2><p class='tabs ranges'>", heading);
	for (const relmq__range *r = relmq__ranges; r->name != NULL && view->series_count > 0; r++)
		if (r == shown || r <= relmq__range_of_view ||
		    r->minutes * INT64_C(60000) <= view->settings->serve.retention_ms)
			write_range(out, r, queue, r == shown);
	RELMQ__HTML(out, "</p></div>");

	if (view->series_count == 0)
		RELMQ__HTML(out,
		    "<p class='quiet'>No charts: the table <code>relmq_minute</code> has not been read. A dash means"
		    " not known.</p>");
	else if (p->error != NULL)
		RELMQ__HTML(out, "<p class='quiet'>The last %s cannot be shown: %s</p>", p->range->words, p->error);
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

void relmq__page_propose(relmq__buf *out, const char *lead, const char *value)
{
	relmq__buf command = { 0 }, whole = { 0 };
	const char *last = strrchr(lead, ' ');

	relmq__buf_adds(&command, lead);
	if (value != NULL && last[1] == '-')
		relmq__buf_addf(&command, " %s", relmq__shell_quoted(value).text);
	else if (value != NULL)
		relmq__shell_operand(&command, value, strlen(value));

	relmq__proposal_command(&whole, command.failed ? "" : command.data);
	relmq__page_command(out, relmq__buf_text(&whole));

	relmq__buf_free(&command);
	relmq__buf_free(&whole);
}

void relmq__page_prose(relmq__buf *out, const char *classes, const char *text)
{
	RELMQ__HTML(out, "<p class='%s'>", classes);
	relmq__html_prose(out, text);
	RELMQ__HTML(out, "</p>\n");
}

void relmq__page_not_known(relmq__buf *out, const char *why)
{
	RELMQ__HTML(out, "<p class='quiet'>Not known%s", why[0] != '\0' ? ": " : ".");
	relmq__html_prose(out, why);
	RELMQ__HTML(out, "</p>\n");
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
	    "<form action='trace' class='search' id='trace' role='search'><input name='q' value='%.*s' required"
	    " aria-label='Message id, business key, or value of once_per'"
	    " placeholder='Message id, key or order number'"
	    " autocomplete='off' autocapitalize='none' autocorrect='off' spellcheck='false'>"
	    "<button>Trace</button></form>\n",
	    (int) search->len, search->text);
}

void relmq__page_sentence(relmq__buf *out, const char *error)
{
	RELMQ__HTML(out, "<p class='card warn sentence' id='error' role='alert'>");
	relmq__html_prose(out, error);
	RELMQ__HTML(out, "</p>\n");
}

void relmq__page_error(relmq__buf *out, const char *error)
{
	relmq__page_begin(out, "Not possible");
	RELMQ__HTML(out, "<h1>Not possible</h1>\n");
	relmq__page_sentence(out, error);
	if (relmq__page_acts)
		RELMQ__HTML(out, "<p>The <a href='actions'>record of actions</a> shows what has been done.</p>\n");
	relmq__page_end(out);
}

void relmq__page_checkbox(relmq__buf *out, const char *item, const char *name)
{
	RELMQ__HTML(
	    out, "<label><input type='checkbox' name='item' value='%s' aria-label='Choose %s'></label>", item, name);
}

void relmq__page_prev_next(relmq__buf *out, relmq__buf *address, uint64_t offset, uint64_t shown, bool more)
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
