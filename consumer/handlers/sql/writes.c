/* consumer/handlers/sql/writes.c - finds the targets of INSERT, REPLACE, UPDATE and DELETE. The write may stand inside
 * a compound statement, as behind a THEN. */
#include <strings.h>

#include "consumer/handlers/sql/reach.h"

#define TABLE_SEPARATORS ", JOIN STRAIGHT_JOIN"

typedef relmq__sql_span span;

typedef struct search {
	const relmq__sql_tokens *s;
	relmq__sql_write_fn found;
	void *arg;
} search;

static int skip_modifiers(const relmq__sql_tokens *s, int i)
{
	while (relmq__sql_among(s, i, "LOW_PRIORITY HIGH_PRIORITY DELAYED QUICK IGNORE INTO"))
		i++;
	return i;
}

static relmq__sql_token without_quotes(relmq__sql_token t)
{
	return t.kind == RELMQ__SQL_QUOTED ? (relmq__sql_token){ t.kind, t.at + 1, t.len - 2 } : t;
}

static bool is_same_name(const relmq__sql_tokens *s, int one, int other)
{
	relmq__sql_token a = without_quotes(relmq__sql_at(s, one).token),
	                 b = without_quotes(relmq__sql_at(s, other).token);
	return a.len == b.len && strncasecmp(a.at, b.at, a.len) == 0;
}

/* Whether token `i` is the table's name or its alias. */
static bool means_table(const relmq__sql_tokens *s, int i, span table)
{
	return is_same_name(s, i, table.last) || is_same_name(s, i, relmq__sql_alias(s, table.last));
}

/* Whether the list behind the SET at `set` may assign a column of the table. One without a qualifier may be any
 * table's. */
static bool is_assigned(const relmq__sql_tokens *s, int set, span table)
{
	int end = relmq__sql_seek(s, set + 1, 1, "WHERE ORDER LIMIT");

	for (int item = set; item < end; item = relmq__sql_seek(s, item + 1, 1, ",")) {
		span column = relmq__sql_name(s, item + 1);
		if (column.first == column.last || means_table(s, column.last - 2, table))
			return true;
	}
	return false;
}

static void find_updated(const search *w, int verb)
{
	const relmq__sql_tokens *s = w->s;
	int set = relmq__sql_seek(s, verb + 1, 1, "SET");

	for (int i = skip_modifiers(s, verb + 1); i < set; i = relmq__sql_seek(s, i, 1, TABLE_SEPARATORS) + 1)
		if (is_assigned(s, set, relmq__sql_name(s, i)))
			w->found(w->arg, s, relmq__sql_name(s, i), RELMQ__SQL_UPDATES);
}

/* The forms are DELETE FROM table, DELETE targets FROM tables, and DELETE FROM targets USING tables. */
static void find_deleted(const search *w, int verb)
{
	const relmq__sql_tokens *s = w->s;
	int first = skip_modifiers(s, verb + 1), end = relmq__sql_seek(s, first, 1, "WHERE ORDER LIMIT RETURNING");
	int before_tables = relmq__sql_seek(s, first + 1, 1, relmq__sql_among(s, first, "FROM") ? "USING" : "FROM");

	if (before_tables >= end) {
		w->found(w->arg, s, relmq__sql_name(s, first + 1), RELMQ__SQL_DELETES);
		return;
	}

	for (int i = before_tables + 1; i < end; i = relmq__sql_seek(s, i, 1, TABLE_SEPARATORS) + 1)
		for (int target = first; target < before_tables; target++)
			if (means_table(s, target, relmq__sql_name(s, i)))
				w->found(w->arg, s, relmq__sql_name(s, i), RELMQ__SQL_DELETES);
}

static void find_inserted(const search *w, int verb)
{
	const relmq__sql_tokens *s = w->s;
	unsigned events = RELMQ__SQL_INSERTS;

	if (relmq__sql_among(s, verb, "REPLACE"))
		events |= RELMQ__SQL_DELETES;
	if (relmq__sql_among(s, relmq__sql_seek(s, verb, 1, "DUPLICATE"), "DUPLICATE"))
		events |= RELMQ__SQL_UPDATES;
	if (relmq__sql_among(s, verb + 1, "IGNORE") || relmq__sql_among(s, verb + 2, "IGNORE"))
		events |= RELMQ__SQL_SKIPS;
	w->found(w->arg, s, relmq__sql_name(s, skip_modifiers(s, verb + 1)), events);
}

void relmq__sql_writes_find(const relmq__sql_tokens *s, relmq__sql_write_fn found, void *arg)
{
	const search w = { s, found, arg };

	for (int i = 1; i <= s->count; i++) {
		if (relmq__sql_among(s, i, "INSERT REPLACE") &&
		    !relmq__sql_among(s, i + 1, "(")) /* not the functions */
			find_inserted(&w, i);
		else if (relmq__sql_among(s, i, "UPDATE") && !relmq__sql_among(s, i - 1, "KEY FOR ON"))
			find_updated(&w, i);
		else if (relmq__sql_among(s, i, "DELETE") && !relmq__sql_among(s, i - 1, "ON"))
			find_deleted(&w, i);
	}
}

/* The servers put a view's joins in brackets. */
void relmq__sql_writes_of_view(const relmq__sql_tokens *s, unsigned events, relmq__sql_write_fn found, void *arg)
{
	int from = relmq__sql_seek(s, 1, 1, "FROM"), end = relmq__sql_seek(s, from, 1, "WHERE");

	for (int i = from; i < end; i++) {
		if (!relmq__sql_among(s, i, "FROM JOIN STRAIGHT_JOIN"))
			continue;
		while (relmq__sql_among(s, i + 1, "("))
			i++;
		found(arg, s, relmq__sql_name(s, i + 1), events);
	}
}
