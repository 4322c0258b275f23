/* program/mistyped.c - compares the names on the command line with those of the configuration. */
#include "program/mistyped.h"

#include <string.h>

#include "base/nearest.h"

/* The i-th known name of `kind`, or NULL after the last. Every queue has a ladder, so dlx.queues lists them all. */
static const char *known(const relmq__settings *s, const relmq__program *p, relmq__offer kind, size_t i)
{
	if (kind == RELMQ__OFFER_QUEUE && i < s->dlx.queue_count)
		return s->dlx.queues[i].queue;
	if (kind == RELMQ__OFFER_SAGA && i < s->saga_count)
		return s->sagas[i].name;
	if (kind == RELMQ__OFFER_CHECK && i < s->check_count)
		return s->checks[i].name;
	return kind == RELMQ__OFFER_PROBLEM ? p->manual->problem(i).name : NULL;
}

static relmq__mistyped judge(const relmq__settings *s, const relmq__program *p, relmq__offer kind, const char *word)
{
	static const char *const kinds[] = { [RELMQ__OFFER_QUEUE] = "queue",
		[RELMQ__OFFER_SAGA] = "saga",
		[RELMQ__OFFER_CHECK] = "check",
		[RELMQ__OFFER_PROBLEM] = "problem" };

	relmq__nearest near = { .word = word };
	const char *name;
	for (size_t i = 0; (name = known(s, p, kind, i)) != NULL; i++) {
		if (strcmp(name, word) == 0)
			return (relmq__mistyped){ 0 };
		relmq__nearest_offer(&near, name);
	}
	return near.best != NULL ? (relmq__mistyped){ word, near.best, kinds[kind] } : (relmq__mistyped){ 0 };
}

static relmq__offer kind_of_operands(const relmq__args *a)
{
	for (size_t i = 0; i < a->option_count; i++)
		if (strcmp(a->options[i].name, "--exchange") == 0 && a->options[i].text[0] != '\0')
			return RELMQ__OFFER_NOTHING; /* a routing key takes the queue's place */
	return a->last->offer;
}

/* Only the first operand can be a queue: a payload may follow it. */
relmq__mistyped relmq__mistyped_find(const relmq__settings *s, const relmq__args *a)
{
	relmq__mistyped found = { 0 };
	for (size_t i = 0; found.word == NULL && i < a->option_count; i++)
		for (const relmq__option *const *o = a->valid; found.word == NULL && *o != NULL; o++)
			if (strcmp((*o)->name, a->options[i].name) == 0)
				found = judge(s, a->program, (*o)->offer, a->options[i].text);

	relmq__offer kind = kind_of_operands(a);
	for (size_t i = 0; found.word == NULL && i < a->operand_count && (i == 0 || kind != RELMQ__OFFER_QUEUE); i++)
		found = judge(s, a->program, kind, a->operands[i]);
	return found;
}
