/* admin/trace/timeline/verdict.c - sums a trace up in one line, the worst first. It goes by the states' words, because
 * other services send only those. */
#include <string.h>

#include "admin/trace/timeline/timeline.h"

enum { NAMED_MAX = 3 }; /* places for each state, and gaps */

/* What a state means for the whole, the worst first. */
typedef enum weight { FAILED, DROPPED, WAITING, NOT_KNOWN, UNDONE, LEFT_OUT, DONE, REPLACED, WEIGHTS } weight;

typedef struct meaning {
	const char *state, *phrase;
	weight weight;
} meaning;

static meaning meaning_of(const char *state)
{
	static const meaning all[] = {
		{ "parked", "parked", FAILED },
		{ "abandoned", "abandoned", FAILED },
		{ "lost", "lost", FAILED },
		{ "missing", "missing", FAILED },
		{ "stuck", "stuck", FAILED },
		{ "dropped", "dropped", DROPPED },
		{ "pending", "unsent", WAITING },
		{ "behind", "held up", WAITING },
		{ "holding", "retrying", WAITING },
		{ "service", "waiting for a service", WAITING },
		{ "sent", "sent", NOT_KNOWN },
		{ "undone", "undone", UNDONE },
		{ "answered", "given up", LEFT_OUT },
		{ "preempted", "left out", LEFT_OUT },
		{ "done", "done", DONE },
		{ "duplicate", "dropped as a duplicate", DONE },
		{ "replaced", "replaced by a repair", REPLACED },
	};

	for (size_t i = 0; i < sizeof(all) / sizeof(all[0]); i++)
		if (strcmp(all[i].state, state) == 0)
			return all[i];
	return (meaning){ state, state, WAITING };
}

/* --- the places ------------------------------------------------------------------------------ */

static const char *place_of(relmq__trace *t, const relmq__trace_state *p)
{
	const char *place = p->consumer;
	if (p->saga[0] != '\0')
		place = relmq__trace_format(t, "saga %s", p->saga);
	else if (place[0] == '\0')
		place = p->queue != NULL && p->queue[0] != '\0' ? p->queue : "the outbox";

	return p->service != NULL ? relmq__trace_format(t, "%s at %s", place, p->service) : place;
}

static void add_names(relmq__buf *out, const char *const *names, size_t count)
{
	for (size_t i = 0; i < count && i < NAMED_MAX; i++)
		relmq__buf_addf(out, "%s%s", i > 0 ? ", " : "", names[i]);
	if (count > NAMED_MAX)
		relmq__buf_adds(out, " and others");
}

static bool has_phrase(const relmq__trace_state *p, const char *phrase)
{
	return strcmp(meaning_of(p->state).phrase, phrase) == 0;
}

/* Appends, for example, "2 parked in ledger, mail". */
static void add_group(relmq__buf *out, relmq__trace *t, const char *phrase)
{
	const char *places[NAMED_MAX + 1];
	size_t count = 0, place_count = 0;

	for (const relmq__trace_state *p = t->states; p < t->states + t->state_count; p++) {
		if (!has_phrase(p, phrase))
			continue;

		count++;
		const char *place = place_of(t, p);
		size_t i = 0;
		while (i < place_count && strcmp(places[i], place) != 0)
			i++;
		if (i == place_count && i <= NAMED_MAX)
			places[place_count++] = place;
	}

	if (count > 1)
		relmq__buf_addf(out, "%zu ", count);
	relmq__buf_addf(out, "%s %s ", phrase, strcmp(phrase, "sent") == 0 ? "from" : "in");
	add_names(out, places, place_count);
}

static void add_groups(relmq__buf *out, relmq__trace *t)
{
	const char *separator = ": ";

	for (weight w = FAILED; w < WEIGHTS; w++) {
		for (const relmq__trace_state *p = t->states; p < t->states + t->state_count; p++) {
			const meaning m = meaning_of(p->state);
			const relmq__trace_state *first = t->states;
			while (m.weight == w && !has_phrase(first, m.phrase))
				first++;
			if (m.weight != w || first != p)
				continue;

			relmq__buf_adds(out, separator);
			add_group(out, t, m.phrase);
			separator = "; ";
		}
	}
}

/* --- the outcome ----------------------------------------------------------------------------- */

typedef struct finding {
	relmq__trace_outcome outcome;
	const char *words;
} finding;

static finding weigh(const relmq__trace *t)
{
	bool has[WEIGHTS] = {};
	for (size_t i = 0; i < t->state_count; i++)
		has[meaning_of(t->states[i].state).weight] = true;

	/* A saga that is undone has left its later steps out on purpose. */
	if (has[FAILED] || has[DROPPED] || (has[LEFT_OUT] && !has[WAITING] && !has[UNDONE]))
		return (finding){ RELMQ__TRACED_FAILED, has[DONE] ? "has failed in part" : "has failed" };
	if (has[WAITING])
		return (finding){ RELMQ__TRACED_WAITING, "is not finished" };
	if (has[NOT_KNOWN] || !(has[UNDONE] || has[DONE]))
		return (
		    finding){ RELMQ__TRACED_NOT_KNOWN, has[DONE] ? "is known only in part" : "has no known outcome" };
	if (has[UNDONE])
		return (finding){ RELMQ__TRACED_UNDONE, "was undone" };
	return (finding){ RELMQ__TRACED_DONE, t->gap_count > 0 ? "is done wherever it was found" : "is done" };
}

void relmq__trace_judge(relmq__trace *t, const char *subject)
{
	relmq__buf out = {};
	const bool has_places = t->message_count + t->saga_count > 0;
	finding f = { RELMQ__TRACED_NOT_FOUND, "was not found" };

	if (has_places)
		f = weigh(t);
	else if (t->step_count > 0)
		f = (finding){ RELMQ__TRACED_NOT_KNOWN, "has recorded steps, but no message of it was found" };

	relmq__buf_addf(&out, "%s %s", subject, f.words);
	if (has_places)
		add_groups(&out, t);
	if (t->gap_count > 0) {
		relmq__buf_adds(&out, ". Not searched: ");
		add_names(&out, t->gaps, t->gap_count);
	}
	relmq__buf_adds(&out, ".");

	t->outcome = f.outcome;
	t->verdict = relmq__trace_take(t, &out);
}
