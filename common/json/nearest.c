/* json/nearest.c - walks the paths of a document, to find the path that is most like a missing one. */
#include <stdint.h>
#include <stdio.h>
#include <string.h>

#include "base/nearest.h"
#include "json/path.h"
#include "json/text.h"

enum { VISITS_MAX = 10000 };

typedef struct search {
	char wanted[RELMQ__JSON_PATH_SIZE], wanted_name[RELMQ__JSON_PATH_SIZE];
	size_t wanted_index; /* the one element of each array that the search visits */
	char path[RELMQ__JSON_PATH_SIZE];
	char *best;
	size_t best_score, visits;
} search;

/* Appends a step to `path`. False: the path is too long, or the name has a quote, which a path cannot express. */
static bool add_step(char path[RELMQ__JSON_PATH_SIZE], const relmq__json_step *step)
{
	relmq__json_step read[RELMQ__JSON_STEPS_MAX];
	size_t at = strlen(path), room = RELMQ__JSON_PATH_SIZE - at, count = 0;
	if (step->name == NULL)
		return (size_t) snprintf(path + at, room, "[%zu]", step->index) < room;

	if (step->len + strlen(".\"\"") >= room || memchr(step->name, '"', step->len) != NULL)
		return false;

	size_t len = (size_t) snprintf(path + at, room, ".%.*s", (int) step->len, step->name);
	if (relmq__json_steps(path + at, len, read, &count) != len || count != 1 || read[0].len != step->len)
		(void) snprintf(path + at, room, ".\"%.*s\"", (int) step->len, step->name);
	return true;
}

/* Keeps s->path if it is the best so far. A similar name at another depth beats another name at the wanted place. */
static void offer(search *s, const char *name)
{
	relmq__nearest near = { .word = s->wanted_name };
	relmq__nearest_offer(&near, name);
	size_t by_name = near.best != NULL ? near.distance : RELMQ__JSON_PATH_SIZE;
	size_t score = by_name * RELMQ__JSON_PATH_SIZE + relmq__distance(s->wanted, s->path);

	if (score >= s->best_score)
		return;
	s->best_score = score;
	memcpy(s->best, s->path, sizeof(s->path));
}

static void visit(search *s, json_t *parent, const relmq__json_step *step, const char *name);

static void visit_children(search *s, json_t *value, const char *name)
{
	size_t size = json_array_size(value);
	if (size > 0)
		visit(s, value, &(relmq__json_step){ .index = s->wanted_index < size ? s->wanted_index : size - 1 },
		    name);

	for (void *it = json_object_iter(value); it != NULL; it = json_object_iter_next(value, it)) {
		const char *key = json_object_iter_key(it);
		visit(s, value, &(relmq__json_step){ key, strlen(key), 0 }, key);
	}
}

/* The recursion is bounded, because add_step() refuses a path that is too long. */
static void visit(search *s, json_t *parent, const relmq__json_step *step, const char *name)
{
	size_t len = strlen(s->path);
	bool may_visit = s->visits < VISITS_MAX;
	s->visits++;

	if (may_visit && add_step(s->path, step)) {
		offer(s, name);
		visit_children(
		    s, step->name != NULL ? json_object_get(parent, name) : json_array_get(parent, step->index), name);
	}
	s->path[len] = '\0';
}

bool relmq__json_nearest(
    const char *text, size_t len, const relmq__json_step *steps, size_t count, char out[RELMQ__JSON_PATH_SIZE])
{
	search s = { .best = out, .best_score = SIZE_MAX };
	out[0] = '\0';

	for (const relmq__json_step *step = steps; step < steps + count; step++) {
		if (!add_step(s.wanted, step))
			return false;
		if (step->name != NULL)
			(void) snprintf(s.wanted_name, sizeof(s.wanted_name), "%.*s", (int) step->len, step->name);
		else
			s.wanted_index = step->index;
	}

	json_t *root = json_loadb(text, len, JSON_ALLOW_NUL | JSON_DECODE_INT_AS_REAL, NULL);
	visit_children(&s, root, "");
	json_decref(root);
	return out[0] != '\0';
}
