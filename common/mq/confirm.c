/* mq/confirm.c - a ring of slots, indexed by delivery tag. */
#include "mq/confirm.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

bool relmq__confirms_init(relmq__confirms *w, size_t capacity)
{
	/* Four times the capacity: publishing goes on behind a tag whose confirm is late. */
	size_t size = 16;
	while (size < capacity * 4)
		size *= 2;
	memset(w, 0, sizeof(*w));
	w->slots = calloc(size, sizeof(*w->slots));
	w->mask = size - 1;
	w->base = w->next = 1;
	return w->slots != NULL;
}

void relmq__confirms_free(relmq__confirms *w)
{
	free(w->slots);
	memset(w, 0, sizeof(*w));
}

bool relmq__confirms_full(const relmq__confirms *w)
{
	return w->next - w->base > w->mask;
}

uint64_t relmq__confirms_add(relmq__confirms *w, void *item)
{
	assert(item != NULL && !relmq__confirms_full(w));
	w->slots[w->next & w->mask] = item;
	w->count++;
	return w->next++;
}

static void settle_one(relmq__confirms *w, uint64_t tag, bool ack, relmq__settle_fn fn, void *arg)
{
	void *item = w->slots[tag & w->mask];
	if (item == NULL)
		return;
	w->slots[tag & w->mask] = NULL;
	w->count--;
	fn(arg, item, ack);
}

void relmq__confirms_settle(relmq__confirms *w, uint64_t tag, bool multiple, bool ack, relmq__settle_fn fn, void *arg)
{
	if (tag == 0 && multiple)
		tag = w->next - 1; /* in AMQP this means all tags */
	if (tag >= w->next || (!multiple && tag < w->base))
		return; /* an unused tag: a broken peer must not corrupt the window */
	if (multiple) {
		for (uint64_t t = w->base; t <= tag; t++)
			settle_one(w, t, ack, fn, arg);
	} else {
		settle_one(w, tag, ack, fn, arg);
	}
	while (w->base < w->next && w->slots[w->base & w->mask] == NULL)
		w->base++;
}

void *relmq__confirms_next(const relmq__confirms *w, uint64_t *tag)
{
	for (uint64_t t = *tag > w->base ? *tag : w->base; t < w->next; t++) {
		if (w->slots[t & w->mask] != NULL) {
			*tag = t + 1;
			return w->slots[t & w->mask];
		}
	}
	return NULL;
}

void relmq__confirms_reset(relmq__confirms *w)
{
	memset(w->slots, 0, (w->mask + 1) * sizeof(*w->slots));
	w->base = w->next = 1;
	w->count = 0;
}
