/* dlx/commands/summary.c - keeps the groups in a search tree, and prints them by size. */
#include "dlx/commands/summary.h"

#include <search.h>
#include <stddef.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/failpoint.h"
#include "base/utf8.h"
#include "program/table.h"
#include "records/message/reason.h"
#include "json/write.h"

enum { TEXT_MAX = RELMQ__FOLDED_MAX, GROUPS_MAX = 100000, WIDTH = 120 };

/* In the order of the choices of --by. */
static const struct trait {
	const char *name, *title;
	size_t at; /* of the text in relmq__parked */
} traits[] = {
	{ "reason", "REASON", offsetof(relmq__parked, reason) },
	{ "type", "TYPE", offsetof(relmq__parked, type) },
	{ "queue", "QUEUE", offsetof(relmq__parked, queue) },
	{ "key", "KEY", offsetof(relmq__parked, key) },
};
enum { REASON };

struct relmq__group {
	uint64_t count;
	int64_t oldest_s, newest_s; /* -1: no message has a known age */
	char *same;                 /* the text by which messages are grouped; a reason is folded first */
	char *text;                 /* the text of the group's first message */
};

/* --- groups ------------------------------------------------------------------------------------- */

static int compare_names(const void *a, const void *b)
{
	return strcmp(((const relmq__group *) a)->same, ((const relmq__group *) b)->same);
}

static void free_group(relmq__group *g)
{
	if (g == NULL)
		return;
	free(g->same);
	free(g->text);
	free(g);
}

static relmq__group *new_group(const char *same, const char *text)
{
	relmq__group *g = calloc(1, sizeof(*g));
	if (g == NULL)
		return NULL;

	g->oldest_s = g->newest_s = -1;
	g->same = strdup(same);
	g->text = strndup(text, relmq__utf8_cut(text, strlen(text), TEXT_MAX));
	if (g->same != NULL && g->text != NULL)
		return g;

	free_group(g);
	return NULL;
}

static relmq__group *add_group(relmq__summary *s, const char *same, const char *text)
{
	bool has_room = relmq__array_make_room(&s->groups, s->count, &s->room, sizeof(relmq__group *));
	relmq__group *g = has_room ? new_group(same, text) : NULL;
	if (g == NULL || tsearch(g, &s->index, compare_names) == NULL) {
		free_group(g);
		return NULL;
	}
	return s->groups[s->count++] = g;
}

static void count_age(relmq__group *g, int64_t age_s)
{
	if (age_s > g->oldest_s)
		g->oldest_s = age_s;
	if (age_s >= 0 && (g->newest_s < 0 || age_s < g->newest_s))
		g->newest_s = age_s;
}

bool relmq__summary_add(relmq__summary *s, const relmq__parked *m)
{
	char same[TEXT_MAX + 1];
	const char *text = *(const char *const *) ((const char *) m + traits[s->by].at);

	if (s->by == REASON)
		relmq__reason_fold(text, same);
	else
		(void) snprintf(same, sizeof(same), "%s", text);

	relmq__group **found = tfind(&(relmq__group){ .same = same }, &s->index, compare_names);
	if (found == NULL && s->count == (size_t) RELMQ_FAIL_NUMBER("dlx.groups_max", GROUPS_MAX)) {
		s->others++;
		return true;
	}

	relmq__group *g = found != NULL ? *found : add_group(s, same, text);
	if (g == NULL)
		return false;

	g->count++;
	count_age(g, m->age_s);
	return true;
}

void relmq__summary_free(relmq__summary *s)
{
	for (size_t i = 0; i < s->count; i++) {
		(void) tdelete(s->groups[i], &s->index, compare_names);
		free_group(s->groups[i]);
	}
	free(s->groups);
	memset(s, 0, sizeof(*s));
}

/* --- the lines ---------------------------------------------------------------------------------- */

static int compare_counts(const void *a, const void *b)
{
	const relmq__group *x = *(relmq__group *const *) a, *y = *(relmq__group *const *) b;
	if (x->count != y->count)
		return x->count < y->count ? 1 : -1;
	return strcmp(x->same, y->same);
}

static bool print_json(const relmq__summary *s, const relmq__group *g, FILE *out)
{
	relmq__buf line = { 0 };

	relmq__json_object(&line, NULL);
	relmq__json_id(&line, traits[s->by].name, g->text);
	relmq__json_uint(&line, "count", g->count);
	relmq__json_count(&line, "oldest_s", g->oldest_s);
	relmq__json_count(&line, "newest_s", g->newest_s);
	relmq__json_end_object(&line);
	return relmq__json_put(&line, out);
}

static void print_row(relmq__table *t, const relmq__group *g)
{
	relmq__table_number(t, (int64_t) g->count);
	relmq__table_age(t, g->oldest_s);
	relmq__table_age(t, g->newest_s);
	relmq__table_text(t, g->text);
}

bool relmq__summary_print(relmq__summary *s, FILE *out, bool json)
{
	const relmq__table_column columns[] = { { "COUNT", 8, .right = true }, { "OLDEST", 6, .whole = true },
		{ "NEWEST", 6, .whole = true }, { traits[s->by].title, .width = WIDTH }, { 0 } };
	relmq__table t = { out, .columns = columns };
	bool ok = true;
	if (s->count > 0)
		qsort(s->groups, s->count, sizeof(relmq__group *), compare_counts);

	for (size_t i = 0; i < s->count && ok; i++)
		if (json)
			ok = print_json(s, s->groups[i], out);
		else
			print_row(&t, s->groups[i]);
	return ok;
}
