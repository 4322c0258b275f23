/* admin/health/alerts/history.c - puts the tickets and the gaps between watched spans on one timeline. */
#include <stdlib.h>
#include <string.h>

#include "admin/health/alerts/alerts.h"
#include "admin/health/alerts/store.h"
#include "base/cell.h"
#include "base/clock.h"
#include "base/error.h"
#include "base/minmax.h"
#include "program/table.h"
#include "json/write.h"

enum { TICKETS_SHOWN = 1000, SHORTEST_GAP_MS = 1000 };

typedef struct entry {
	int64_t from, until;         /* until 0: has not ended */
	const relmq__ticket *ticket; /* NULL: a gap in which no instance watched */
} entry;

typedef struct history {
	int64_t from, now;
	relmq__tickets tickets;
	bool truncated, watched;
	entry *entries; /* sorted by their start */
	size_t count;
} history;

static void add_gaps(history *h, MYSQL_RES *spans)
{
	int64_t covered = h->from;

	for (MYSQL_ROW row; (row = mysql_fetch_row(spans)) != NULL;) {
		int64_t start = relmq__min(strtoll(row[0], NULL, 10), h->now), end = strtoll(row[1], NULL, 10);
		if (end <= covered)
			continue;
		if (start - covered >= SHORTEST_GAP_MS)
			h->entries[h->count++] = (entry){ covered, start, NULL };
		covered = end;
		h->watched = true;
	}

	if (covered < h->now)
		h->entries[h->count++] = (entry){ covered, 0, NULL };
}

static int by_time(const void *one, const void *other)
{
	const entry *a = one, *b = other;
	if (a->from != b->from)
		return a->from < b->from ? -1 : 1;
	return strcmp(a->ticket != NULL ? a->ticket->id : "", b->ticket != NULL ? b->ticket->id : "");
}

static relmq_code list_entries(history *h, MYSQL_RES *spans, relmq__error *err)
{
	h->truncated = h->tickets.count > TICKETS_SHOWN;
	h->tickets.count -= h->truncated;
	h->entries = calloc(h->tickets.count + (size_t) mysql_num_rows(spans) + 1, sizeof(entry));
	if (h->entries == NULL)
		return relmq__fail_nomem(err);

	add_gaps(h, spans);
	for (size_t i = 0; i < h->tickets.count; i++) {
		const relmq__ticket *t = &h->tickets.items[i];
		h->entries[h->count++] = (entry){ t->since, relmq__ticket_until(t), t };
	}

	qsort(h->entries, h->count, sizeof(entry), by_time);
	return RELMQ_OK;
}

static bool alert_waits(const relmq__ticket *t)
{
	return relmq__ticket_alert_pending(t, RELMQ__TO_COMMAND) || relmq__ticket_alert_pending(t, RELMQ__TO_URL);
}

static void print_after(FILE *out, const char *lead, const char *text)
{
	if (text[0] != '\0')
		relmq__cell_put(out, lead, text, "");
}

static void print_entry(const entry *e, int64_t now, relmq__table *table)
{
	const relmq__ticket *t = e->ticket;
	FILE *out = table->out;
	char at[RELMQ__TICKET_TIME_SIZE];
	const char *still = t != NULL ? "still open" : "now";

	relmq__table_text(table, relmq__ticket_time(e->from, at));
	relmq__table_text(table, e->until != 0 ? relmq__ticket_time(e->until, at) : still);
	relmq__table_age(table, ((e->until != 0 ? e->until : now) - e->from) / 1000);

	print_after(out, "", t != NULL ? t->name : "(not watched: no relmq serve ran)");
	if (t != NULL) {
		print_after(out, " ", t->subject);
		print_after(out, " ", alert_waits(t) ? "(alert not accepted yet)" : "");
		print_after(out, "\n    ", t->sentence);
		print_after(out, "\n    run: ", t->closed == 0 ? t->command : "");
	}
	(void) fputc('\n', out);
}

static void print_text(const history *h, FILE *out)
{
	static const relmq__table_column columns[] = { { "FROM", .width = 19 }, { "UNTIL", .width = 19 },
		{ "LASTED", 6, .right = true }, { "PROBLEM", .open = true }, { 0 } };
	relmq__table table = { out, .columns = columns };
	char from[RELMQ__TICKET_TIME_SIZE];
	size_t count = h->tickets.count, open = 0;

	for (size_t i = 0; i < count; i++)
		open += h->tickets.items[i].closed == 0;

	(void) fprintf(out, "Since %s UTC: ", relmq__ticket_time(h->from, from));
	if (count > 0)
		(void) fprintf(out, "%zu problem%s, %zu still open.%s\n", count, count == 1 ? "" : "s", open,
		    h->truncated ? " Older ones are left out; see the table relmq_problem." : "");
	else if (!h->watched)
		(void) fputs("not known, because only relmq serve records problems; run: relmq serve\n", out);
	else
		(void) fputs(
		    h->count > 0 ? "no problems while relmq serve watched.\n" : "no problems, watched all the time.\n",
		    out);

	if (h->count > 0)
		(void) fputc('\n', out);
	for (size_t i = 0; i < h->count; i++)
		print_entry(&h->entries[i], h->now, &table);
}

static void add_span(relmq__buf *json, int64_t from, int64_t until)
{
	relmq__json_time(json, "since", from * 1000, 0);
	relmq__json_time(json, "until", until * 1000, 0);
}

static void add_list(const history *h, bool tickets, relmq__buf *json)
{
	relmq__json_array(json, tickets ? "problems" : "not_watched");
	for (const entry *e = h->entries; e < h->entries + h->count; e++) {
		if ((e->ticket != NULL) != tickets)
			continue;

		relmq__json_object(json, NULL);
		if (e->ticket != NULL) {
			relmq__ticket_json(e->ticket, json);
			relmq__json_bool(json, "alert_waits", alert_waits(e->ticket));
		} else {
			add_span(json, e->from, e->until);
		}
		relmq__json_end_object(json);
	}
	relmq__json_end_array(json);
}

static relmq_code print_json(const history *h, FILE *out, relmq__error *err)
{
	relmq__buf json = { 0 };

	relmq__json_object(&json, NULL);
	add_span(&json, h->from, h->now);
	add_list(h, true, &json);
	add_list(h, false, &json);
	relmq__json_bool(&json, "truncated", h->truncated);
	relmq__json_end_object(&json);

	return relmq__json_put(&json, out) ? RELMQ_OK : relmq__fail_nomem(err);
}

relmq_code relmq__history_print(relmq__db *db, int64_t span_ms, bool json, FILE *out, relmq__error *err)
{
	history h = { 0 };
	MYSQL_RES *spans = NULL;

	relmq_code rc = relmq__tickets_clock(db, &h.now, err);
	h.from = span_ms < h.now ? h.now - span_ms : 1;
	if (rc == RELMQ_OK)
		rc = relmq__tickets_past(db, h.from, TICKETS_SHOWN + 1, &h.tickets, err);
	if (rc == RELMQ_OK)
		rc = relmq__watched_past(db, h.from, h.now, &spans, err);
	if (rc == RELMQ_OK)
		rc = list_entries(&h, spans, err);
	if (rc == RELMQ_OK && json)
		rc = print_json(&h, out, err);
	else if (rc == RELMQ_OK)
		print_text(&h, out);

	mysql_free_result(spans);
	relmq__tickets_free(&h.tickets);
	free(h.entries);
	return rc;
}
