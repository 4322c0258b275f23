/* mq/confirm.c - a ring of slots, indexed by delivery tag. */
#include "mq/confirm.h"

#include <assert.h>
#include <stdlib.h>
#include <string.h>

#include "base/minmax.h"

bool relmq__confirms_init(relmq__confirms *c, size_t capacity)
{
	/* Four times the capacity: publishing goes on behind a tag whose confirm is late. */
	size_t size = 16;
	while (size < capacity * 4)
		size *= 2;

	memset(c, 0, sizeof(*c));
	c->slots = calloc(size, sizeof(*c->slots));
	c->mask = size - 1;
	c->base = c->next = 1;
	return c->slots != NULL;
}

void relmq__confirms_free(relmq__confirms *c)
{
	free(c->slots);
	memset(c, 0, sizeof(*c));
}

bool relmq__confirms_full(const relmq__confirms *c)
{
	return c->next - c->base > c->mask;
}

uint64_t relmq__confirms_add(relmq__confirms *c, void *item)
{
	assert(item != NULL && !relmq__confirms_full(c));
	c->slots[c->next & c->mask] = item;
	c->count++;
	return c->next++;
}

static void settle_one(relmq__confirms *c, uint64_t tag, bool ack, relmq__settle_fn fn, void *arg)
{
	void *item = c->slots[tag & c->mask];
	if (item == NULL)
		return;
	c->slots[tag & c->mask] = NULL;
	c->count--;
	fn(arg, item, ack);
}

void relmq__confirms_settle(relmq__confirms *c, uint64_t tag, bool multiple, bool ack, relmq__settle_fn fn, void *arg)
{
	if (tag == 0 && multiple)
		tag = c->next - 1; /* in AMQP this means all tags */
	if (tag >= c->next || (!multiple && tag < c->base))
		return; /* an unused tag: a broken peer must not corrupt the window */

	if (multiple) {
		for (uint64_t t = c->base; t <= tag; t++)
			settle_one(c, t, ack, fn, arg);
	} else {
		settle_one(c, tag, ack, fn, arg);
	}

	while (c->base < c->next && c->slots[c->base & c->mask] == NULL)
		c->base++;
}

void *relmq__confirms_next(const relmq__confirms *c, uint64_t *tag)
{
	for (uint64_t t = relmq__max(*tag, c->base); t < c->next; t++) {
		if (c->slots[t & c->mask] != NULL) {
			*tag = t + 1;
			return c->slots[t & c->mask];
		}
	}
	return NULL;
}

void relmq__confirms_reset(relmq__confirms *c)
{
	memset(c->slots, 0, (c->mask + 1) * sizeof(*c->slots));
	c->base = c->next = 1;
	c->count = 0;
}
