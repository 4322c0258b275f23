/* admin/trace/timeline/history.c - finds a business key's rows in message_inbox and message_step. Both tables have the
 * key's hash, but no index on it. So this reads each consumer's rows from the newest on, in pages along the index on
 * their times, up to a bound. The consumer with the fewest rows read is next, so a busy queue cannot hide a quiet
 * one. */
#include <stdlib.h>
#include <string.h>

#include "admin/trace/timeline/search.h"
#include "base/cell.h"
#include "base/clock.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "base/minmax.h"
#include "db/times.h"
#include "records/message/step_row.h"

enum {
	FINDS_MAX = RELMQ__TRACE_MESSAGES_MAX + 1, /* one more than is shown, so that the trace knows when it is cut */
	PAGE_ROWS = 2000,
	BOUND_ROWS = 200000, /* of both tables and all consumers together */
	BOUND_MS = 2000,     /* for rows that the server must read from its disk; a service has 5 s for its answer */
	FURTHER = 10         /* the proposed command looks back so many times as far */
};

typedef struct table {
	const char *from, *time, *value;
} table;

static const table inbox = { "message_inbox FORCE INDEX (processed_at)", "processed_at", "msg_id" };
static const table steps = { "message_step FORCE INDEX (created_at)", "created_at", "entity" };

typedef struct find_list { /* distinct values, newest first */
	struct find {
		relmq__trace_id value;
		int64_t at_us;
	} all[FINDS_MAX];
	size_t count;
} find_list;

typedef struct range { /* one consumer's rows in one table */
	const table *table;
	const relmq__trace_name *consumer;
	const char *matches; /* the SQL condition for the rows that are sought */
	find_list *finds;
	int64_t reached_us; /* all rows after this time were read; INT64_MAX: no page was read yet */
	int64_t rows_read;
	int64_t tied_rows; /* the rows of the last page, if all of them have the same time; otherwise 0 */
	bool is_exhausted;
} range;

typedef struct scan {
	relmq__trace_search *search;
	range ranges[2 * RELMQ__TRACE_CONSUMERS_MAX];
	size_t range_count;
	int64_t wanted_us; /* rows from this time on are read despite the bounds; INT64_MAX: none */
	int64_t rows_left, deadline_ms;
	find_list ids, entities; /* from message_inbox, and from message_step */
} scan;

/* --- what was found -------------------------------------------------------------------------- */

/* Keeps the newest values. A value comes again for each of its consumers and steps, and where two pages overlap. */
static void add_find(find_list *f, const char *bytes, size_t len, int64_t at_us)
{
	if (len > RELMQ__TRACE_ID_MAX)
		return;
	for (size_t i = 0; i < f->count; i++)
		if (f->all[i].value.len == len && memcmp(f->all[i].value.bytes, bytes, len) == 0)
			return;

	size_t at = f->count;
	while (at > 0 && f->all[at - 1].at_us < at_us)
		at--;
	if (at == FINDS_MAX)
		return;

	if (f->count < FINDS_MAX)
		f->count++;
	memmove(&f->all[at + 1], &f->all[at], (f->count - 1 - at) * sizeof(f->all[0]));

	f->all[at] = (struct find){ .value.len = len, .at_us = at_us };
	memcpy(f->all[at].value.bytes, bytes, len);
}

/* False if the range has no more rows, or only rows that are older than all that the trace can show. */
static bool is_open(const range *r)
{
	const find_list *f = r->finds;
	bool is_crowded_out = f->count == FINDS_MAX && r->reached_us <= f->all[f->count - 1].at_us;
	return !r->is_exhausted && !is_crowded_out;
}

/* --- one page -------------------------------------------------------------------------------- */

/* The FROM and WHERE for the unread rows of a range. They include the rows with the time that was reached, because the
 * last page may have ended among these. */
static const char *unread_rows(relmq__trace *t, const range *r)
{
	const char *rows = relmq__trace_format(
	    t, "FROM %s WHERE consumer = %s AND %s", r->table->from, r->consumer->literal, r->table->time);

	if (r->reached_us == INT64_MAX)
		return relmq__trace_format(t, "%s IS NOT NULL", rows);
	return relmq__trace_format(t, "%s <= " RELMQ__MOMENT, rows, (long long) r->reached_us);
}

/* Reads the first `count` rows that match. The last page has counted them, so this statement ends within that page. */
static void read_finds(const scan *s, const range *r, const char *unread, int64_t count)
{
	MYSQL_RES *res = relmq__trace_ask(s->search,
	    relmq__trace_format(s->search->trace,
	        "SELECT %s, " RELMQ__EPOCH_US("%s") " %s AND %s ORDER BY %s DESC LIMIT %lld", r->table->value,
	        r->table->time, unread, r->matches, r->table->time, (long long) count));

	for (MYSQL_ROW row; res != NULL && (row = mysql_fetch_row(res)) != NULL;)
		add_find(r->finds, row[0], mysql_fetch_lengths(res)[0], relmq__field_number(row[1]));
	mysql_free_result(res);
}

static void read_page(scan *s, range *r, int64_t limit)
{
	enum { ROWS, MATCHES, OLDEST, NEWEST };
	relmq__trace *t = s->search->trace;
	const char *unread = unread_rows(t, r);

	MYSQL_RES *res = relmq__trace_ask(s->search,
	    relmq__trace_format(t,
	        "SELECT COUNT(*), SUM(matches), %s, %s FROM"
	        " (SELECT %s AS at, %s AS matches %s ORDER BY %s DESC LIMIT %lld) page",
	        RELMQ__EPOCH_US("MIN(at)"), RELMQ__EPOCH_US("MAX(at)"), r->table->time, r->matches, unread,
	        r->table->time, (long long) limit));

	MYSQL_ROW row = res != NULL ? mysql_fetch_row(res) : NULL;
	int64_t page[NEWEST + 1] = { 0 };
	for (int i = 0; row != NULL && i <= NEWEST; i++)
		page[i] = relmq__field_number(row[i]);
	mysql_free_result(res);

	if (page[MATCHES] > 0)
		read_finds(s, r, unread, page[MATCHES]);

	r->is_exhausted = page[ROWS] < limit;
	r->reached_us = page[OLDEST];
	r->tied_rows = page[OLDEST] == page[NEWEST] ? page[ROWS] : 0;
	r->rows_read += page[ROWS];
	s->rows_left -= page[ROWS];
}

/* --- the order of the pages ------------------------------------------------------------------ */

static bool is_wanted(const scan *s, const range *r)
{
	return s->wanted_us != INT64_MAX && r->reached_us >= s->wanted_us;
}

/* The range to read next; NULL: the search is over. */
static range *next_range(scan *s)
{
	bool is_within_bounds = s->rows_left > 0 && relmq__now_ms() < s->deadline_ms;
	range *next = NULL;

	for (range *r = s->ranges; r < s->ranges + s->range_count; r++) {
		if (!is_open(r) || !(is_within_bounds || is_wanted(s, r)))
			continue;
		if (next == NULL || r->rows_read < next->rows_read)
			next = r;
	}
	return next;
}

static void read_pages(scan *s)
{
	if (s->range_count == 0)
		return;

	/* With many consumers the pages are smaller, so that each consumer gets one. */
	int64_t usual = relmq__min(PAGE_ROWS, s->rows_left / (int64_t) s->range_count + 1);

	for (range *r; s->search->code == RELMQ_OK && (r = next_range(s)) != NULL;) {
		/* The rows of one INSERT share their time. If they fill a page, only a larger page gets past them. */
		int64_t limit = r->tied_rows > 0 ? 2 * r->tied_rows : usual;
		if (!is_wanted(s, r))
			limit = relmq__min(limit, s->rows_left + 1);
		read_page(s, r, limit);
	}
}

/* --- the note -------------------------------------------------------------------------------- */

/* An age for --since that goes well beyond `age_s`, in whole minutes, hours or days. */
static int64_t further_ms(int64_t age_s)
{
	enum { MINUTE = 60, HOUR = 3600, DAY = 86400 };
	int64_t wanted_s = FURTHER * age_s;

	int64_t unit_s = MINUTE;
	if (wanted_s >= DAY)
		unit_s = DAY;
	else if (wanted_s >= HOUR)
		unit_s = HOUR;

	return (wanted_s / unit_s + 1) * unit_s * 1000;
}

/* If any range has unread rows, says up to which time all ranges were read. */
static void note_bound(const scan *s)
{
	relmq__trace *t = s->search->trace;
	const relmq__trace_question *q = s->search->question;
	int64_t reached_us = 0;

	for (const range *r = s->ranges; r < s->ranges + s->range_count; r++)
		if (is_open(r) && r->reached_us > reached_us)
			reached_us = r->reached_us;
	if (reached_us == 0 || !relmq__trace_add_gap(t, "older finished messages"))
		return;

	reached_us = relmq__min(reached_us, s->search->now_us);
	int64_t age_s = (s->search->now_us - reached_us) / 1'000'000;

	char at[RELMQ__TRACE_TIME_SIZE], further[RELMQ__DURATION_SIZE];
	relmq__trace_time(reached_us, at);
	relmq__duration_text(further_ms(age_s), further);

	const char *value = q->as_id
	    ? relmq__trace_operand(t, q->value, strlen(q->value))
	    : relmq__trace_format(t, " --key %s", relmq__trace_word(t, q->value, strlen(q->value)));
	relmq__trace_add_note(t,
	    "finished messages and steps were searched back to %s UTC, %s ago, and older ones may be missing%s;"
	    " to look further, run `relmq trace --since %s%s`",
	    at, relmq__age_of(age_s).text, q->as_id ? " unless this is their id" : "", further, value);
}

/* --- the search ------------------------------------------------------------------------------ */

/* A service's own claims have no key. */
static void add_ranges(
    scan *s, const table *from, const relmq__trace_names *names, const char *matches, find_list *finds)
{
	for (const relmq__trace_name *n = names->all; n < names->all + names->count; n++)
		if (strstr(n->shown, RELMQ__INBOX_HANDLER) == NULL)
			s->ranges[s->range_count++] = (range){ from, n, matches, finds, .reached_us = INT64_MAX };
}

/* Widens the condition to the messages that once_per has dropped for one of the search's ids. */
static const char *or_dropped_for(const relmq__trace_search *search, const char *condition)
{
	relmq__trace *t = search->trace;
	const char *holders = "NULL";
	if (search->id_count == 0)
		return condition;

	for (const relmq__trace_id *id = search->ids; id < search->ids + search->id_count; id++)
		holders = relmq__trace_format(t, "%s,%s", holders, relmq__trace_literal(t, id->bytes, id->len));
	return relmq__trace_format(t, "(%s OR duplicate_of IN (%s))", condition, holders);
}

/* NULL: out of memory. */
static scan *new_scan(relmq__trace_search *search)
{
	const int64_t since_ms = search->question->since_ms;
	scan *s = calloc(1, sizeof(*s));
	if (s == NULL) {
		search->trace->failed = true;
		return NULL;
	}

	s->search = search;
	s->rows_left = RELMQ_FAIL_NUMBER("trace.bound_rows", BOUND_ROWS);
	s->deadline_ms = relmq__now_ms() + RELMQ_FAIL_PATIENT(BOUND_MS);
	s->wanted_us = INT64_MAX;
	if (since_ms > 0)
		s->wanted_us = search->now_us - relmq__min(since_ms, search->now_us / 1000) * 1000;
	return s;
}

static void end_scan(scan *s)
{
	/* A full list has kept only the newest entities. */
	if (s->entities.count == FINDS_MAX)
		s->search->has_more_steps = true;

	note_bound(s);
	free(s);
}

void relmq__trace_find_in_history(relmq__trace_search *search, const char *key)
{
	scan *s = new_scan(search);
	if (s == NULL)
		return;

	unsigned long long hash = relmq__business_key_hash(key, strlen(key));
	const char *has_key = relmq__trace_format(search->trace, "business_key_hash = %llu", hash);
	add_ranges(s, &inbox, &search->consumers, or_dropped_for(search, has_key), &s->ids);
	add_ranges(s, &steps, &search->step_consumers, has_key, &s->entities);
	read_pages(s);

	for (size_t i = 0; i < s->ids.count; i++)
		relmq__trace_add_id(search, s->ids.all[i].value.bytes, s->ids.all[i].value.len);
	for (size_t i = 0; i < s->entities.count; i++)
		relmq__trace_steps_with_key(search, &s->entities.all[i].value, key);
	end_scan(s);
}

/* A slash within a part follows a backslash. The REPLACEs take such pairs away, on both sides. */
static const char *has_part(relmq__trace *t, const char *part)
{
	relmq__buf escaped = {};
	relmq__entity_add_part(&escaped, part, strlen(part));
	const char *text = relmq__trace_take(t, &escaped);

#define BETWEEN_SLASHES(sql) "CONCAT(X'2F', REPLACE(REPLACE(" sql ", X'5C5C', X'5C30'), X'5C2F', X'5C31'), X'2F')"
	return relmq__trace_format(t, "LOCATE(" BETWEEN_SLASHES("%s") ", " BETWEEN_SLASHES("entity") ") > 0",
	    relmq__trace_literal(t, text, strlen(text)));
}

static bool has_several_parts(const relmq__trace_search *search, const relmq__trace_name *consumer)
{
	const relmq__consumer_settings *c = &search->settings->consumer;
	for (const relmq__consumer_queue *q = c->queues; q < c->queues + c->queue_count; q++)
		if (strcmp(q->name, consumer->shown) == 0 && q->once_per != NULL && strchr(q->once_per, '\n') != NULL)
			return true;
	return false;
}

void relmq__trace_find_part_in_history(relmq__trace_search *search, const char *part)
{
	const relmq__trace_names *names = &search->step_consumers;
	scan *s = new_scan(search);
	if (s == NULL)
		return;

	const char *matches = has_part(search->trace, part);
	for (const relmq__trace_name *n = names->all; n < names->all + names->count; n++)
		if (has_several_parts(search, n))
			s->ranges[s->range_count++] =
			    (range){ &steps, n, matches, &s->entities, .reached_us = INT64_MAX };
	read_pages(s);

	for (size_t i = 0; i < s->entities.count; i++)
		relmq__trace_steps_of_entity(search, &s->entities.all[i].value);
	end_scan(s);
}
