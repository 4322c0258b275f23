/* dlx/commands/summary.c - keeps the groups in a search tree, and prints them by size. */
#include "dlx/commands/summary.h"

#include <search.h>
#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/failpoint.h"
#include "base/hash.h"
#include "dlx/commands/select.h"
#include "program/table.h"
#include "records/message/pattern.h"
#include "json/write.h"

enum { GROUPS_MAX = 100000 };

/* In the order of the choices of --by. */
enum { REASON, TYPE, QUEUE, KEY };
static const struct {
	const char *name, *title;
} traits[] = { { "reason", "REASON" }, { "type", "TYPE" }, { "queue", "QUEUE" }, { "key", "KEY" } };

struct relmq__group {
	uint64_t hash; /* of the text; for a reason, of its pattern */
	uint64_t count;
	int64_t oldest_s, newest_s; /* -1: no message has a known age */
	bool varies;                /* a later message has another text than the first */
	size_t len;
	char text[]; /* of the group's first message, with a NUL behind it */
};

/* --- groups ------------------------------------------------------------------------------------- */

static int compare_hashes(const void *a, const void *b)
{
	const relmq__group *x = a, *y = b;
	return (x->hash > y->hash) - (x->hash < y->hash);
}

static relmq__part trait_of(const relmq__parked *m, unsigned by)
{
	switch (by) {
	case REASON:
		return (relmq__part){ m->reason, strlen(m->reason) };
	case TYPE:
		return (relmq__part){ m->type, m->type_len };
	case QUEUE:
		return (relmq__part){ m->queue, strlen(m->queue) };
	default:
		return (relmq__part){ m->key, m->key_len };
	}
}

static relmq__group *add_group(relmq__summary *s, uint64_t hash, relmq__part text)
{
	bool has_room = relmq__array_make_room(&s->groups, s->count, &s->room, sizeof(relmq__group *));
	relmq__group *g = has_room ? calloc(1, sizeof(*g) + text.len + 1) : NULL;
	if (g == NULL)
		return NULL;

	g->hash = hash;
	g->oldest_s = g->newest_s = -1;
	g->len = text.len;
	memcpy(g->text, text.bytes, text.len);

	if (tsearch(g, &s->index, compare_hashes) == NULL) {
		free(g);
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
	const relmq__part text = trait_of(m, s->by);
	const uint64_t hash = s->by == REASON ? relmq__pattern_of(m->reason).group : relmq__hash(text.bytes, text.len);

	relmq__group **found = tfind(&(relmq__group){ .hash = hash }, &s->index, compare_hashes);
	if (found == NULL && s->count == (size_t) RELMQ_FAIL_NUMBER("dlx.groups_max", GROUPS_MAX)) {
		s->others++;
		return true;
	}

	relmq__group *g = found != NULL ? *found : add_group(s, hash, text);
	if (g == NULL)
		return false;

	g->count++;
	g->varies = g->varies || (s->by == REASON && strcmp(g->text, m->reason) != 0);
	count_age(g, m->age_s);
	return true;
}

void relmq__summary_free(relmq__summary *s)
{
	for (size_t i = 0; i < s->count; i++) {
		(void) tdelete(s->groups[i], &s->index, compare_hashes);
		free(s->groups[i]);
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
	return strcmp(x->text, y->text);
}

typedef struct group_id { /* as --group takes it */
	char text[RELMQ__GROUP_DIGITS + 1];
} group_id;

static group_id id_of(const relmq__group *g)
{
	group_id id;
	(void) snprintf(id.text, sizeof(id.text), "%0*llx", RELMQ__GROUP_DIGITS, (unsigned long long) g->hash);
	return id;
}

static bool print_json(const relmq__summary *s, const relmq__group *g, FILE *out)
{
	relmq__buf line = { 0 };

	relmq__json_object(&line, NULL);
	relmq__json_idn(&line, traits[s->by].name, g->text, g->len);
	if (s->by == REASON) {
		relmq__json_id(&line, "pattern", relmq__pattern_of(g->text).text);
		relmq__json_id(&line, "group", id_of(g).text);
	}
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
	relmq__table_text(t, id_of(g).text);
	if (g->varies)
		relmq__table_text(t, relmq__pattern_of(g->text).text);
	else
		relmq__table_bytes(t, g->text, g->len);
}

bool relmq__summary_print(relmq__summary *s, FILE *out, bool json)
{
	const relmq__table_column columns[] = { { "COUNT", 8, .right = true }, { "OLDEST", 6, .whole = true },
		{ "NEWEST", 6, .whole = true }, { "GROUP", RELMQ__GROUP_DIGITS, .hidden = s->by != REASON },
		{ traits[s->by].title, .whole = true }, { 0 } };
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
