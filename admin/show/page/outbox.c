/* admin/show/page/outbox.c - the page "/outbox": the rows that failed or were abandoned, lowest id first. For one
 * destination also its pending rows, which hold up their keys while it is paused. */
#include <stdlib.h>

#include "admin/lookup/where.h"
#include "admin/messages/outbox/outbox.h"
#include "admin/show/page/acting.h"
#include "admin/show/page/body.h"
#include "outbox/status.h"

const char relmq__page_outbox_columns[] =
    "o.id, o.msg_id, o.status, o.retry_count, GREATEST(0, TIMESTAMPDIFF(SECOND, o.created_at, NOW(6))), o.business_key,"
    " o.exchange, o.routing_key, o.last_error, OCTET_LENGTH(o.payload), LEFT(o.payload, 4096), " RELMQ__HOLDER("TRUE");
enum { ID, MSG_ID, STATUS, ATTEMPTS, AGE, KEY, EXCHANGE, ROUTING_KEY, ERROR, SIZE, PAYLOAD, HOLDER };

static void write_destination(relmq__buf *out, const char *exchange, const char *routing_key)
{
	if (exchange[0] != '\0')
		RELMQ__HTML(out, "exchange %s, routing key %s", exchange, routing_key);
	else
		RELMQ__HTML(out, "queue %s", routing_key);
}

static void write_address(relmq__buf *out, const char *exchange, const char *routing_key)
{
	RELMQ__HTML(out, "outbox?");
	relmq__html_parameter(out, "exchange", exchange);
	relmq__html_parameter(out, "routing_key", routing_key);
}

void relmq__page_outbox_begin(const relmq__page_outbox *p)
{
	relmq__page_begin(p->out, "Outbox");
	RELMQ__HTML(p->out, "<h1>Outbox</h1><p class='quiet'>%s and abandoned rows",
	    p->exchange != NULL ? "Pending, failed" : "Failed");
	if (p->exchange != NULL) {
		RELMQ__HTML(p->out, " for the ");
		write_destination(p->out, p->exchange, p->routing_key);
		RELMQ__HTML(p->out, " · <a href='outbox'>All destinations</a>");
	}
	RELMQ__HTML(p->out, "</p>\n");
}

/* Offers only actions that would find a row. Of a list that goes on, that is not known. */
static void begin_list(const relmq__page_outbox *p, bool more)
{
	const bool retries = more || (p->states & (1U << RELMQ__FAILED | 1U << RELMQ__ABANDONED)) != 0;
	const bool skips = more || (p->states & (1U << RELMQ__FAILED | 1U << RELMQ__PENDING)) != 0;
	relmq__action all = { RELMQ__ACT_RETRY, .exchange = p->exchange, .routing_key = p->routing_key };

	RELMQ__HTML(p->out, "<div class='buttons' id='all'>");
	if (retries)
		relmq__page_button(p->out, &all, "Retry all…");
	all.kind = RELMQ__ACT_REDIRECT;
	if (p->exchange != NULL)
		relmq__page_button(p->out, &all, "Redirect all…");
	all.kind = RELMQ__ACT_SKIP;
	if (p->exchange != NULL && skips)
		relmq__page_button(p->out, &all, "Skip all…");

	RELMQ__HTML(p->out, "</div><form action='preview'><ul class='card rows choice' id='rows'>\n");
}

static void write_row(relmq__buf *out, MYSQL_ROW row, const unsigned long *lengths, bool ordered)
{
	RELMQ__HTML(out, "<li>");
	relmq__page_checkbox(out, row[ID], row[MSG_ID]);

	RELMQ__HTML(out, "<div><div class='head'>");
	relmq__page_trace_link(out, row[MSG_ID], lengths[MSG_ID]);

	RELMQ__HTML(
	    out, "<small><span class='tone warn'>%s</span> · row %s · ", relmq__outbox_state_of(row[STATUS]), row[ID]);
	if (lengths[KEY] > 0)
		RELMQ__HTML(out, "key %.*s · ", (int) lengths[KEY], row[KEY]);
	if (ordered && row[HOLDER] != NULL)
		RELMQ__HTML(out, "waits for row %s · ", row[HOLDER]);

	RELMQ__HTML(out,
	    "%s refusal%s · %s old</small></div><p class='failure'>%s</p><p class='quiet'>To the <a href='",
	    row[ATTEMPTS], strtoll(row[ATTEMPTS], NULL, 10) == 1 ? "" : "s",
	    relmq__label_span(row[AGE] != NULL ? strtoll(row[AGE], NULL, 10) * 1000 : -1).text, row[ERROR]);
	write_address(out, row[EXCHANGE], row[ROUTING_KEY]);
	RELMQ__HTML(out, "'>");
	write_destination(out, row[EXCHANGE], row[ROUTING_KEY]);

	RELMQ__HTML(out, "</a></p><details><summary>Payload</summary>");
	relmq__page_body(out, row[PAYLOAD], lengths[PAYLOAD], strtoull(row[SIZE], NULL, 10));
	RELMQ__HTML(out, "</details></div></li>\n");
}

bool relmq__page_outbox_row(void *page, MYSQL_ROW row, const unsigned long *lengths)
{
	relmq__page_outbox *p = page;
	p->seen++;
	p->states |= 1U << strtoul(row[STATUS], NULL, 10) % RELMQ__OUTBOX_STATES;
	if (p->seen <= p->offset)
		return true;
	if (p->seen - p->offset > RELMQ__PAGE_ROWS)
		return false;

	write_row(&p->rows, row, lengths, p->ordered);
	return true;
}

void relmq__page_outbox_end(const relmq__page_outbox *p)
{
	[[gnu::cleanup(relmq__buf_free)]] relmq__buf rows = p->rows;
	const uint64_t count = p->seen > p->offset ? p->seen - p->offset : 0;
	const bool more = count > RELMQ__PAGE_ROWS;

	if (count > 0) {
		begin_list(p, more);
		relmq__buf_add(p->out, rows.data, rows.len);
		RELMQ__HTML(p->out,
		    "</ul><div class='buttons chosen'><small>Ticked:</small>"
		    "<button name='do' value='retry'>Retry…</button><button name='do' value='redirect'>Redirect…</button>"
		    "<button name='do' value='skip' class='stop'>Skip…</button></div></form>\n");
	} else {
		RELMQ__HTML(p->out, "<p class='card quiet' id='none'>No row was found.</p>\n");
	}

	p->out->failed = p->out->failed || rows.failed;

	relmq__buf address = { 0 };
	write_address(&address, p->exchange, p->routing_key);
	relmq__page_prev_next(p->out, &address, p->offset, more ? RELMQ__PAGE_ROWS : count, more);

	relmq__page_end(p->out);
}
