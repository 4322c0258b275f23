/* dlx/commands/copies.c - a sorted array of digests, each with a count. */
#include "dlx/commands/copies.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"

enum { NAME_SIZE = 16 }; /* bytes of the digest: enough to rule out a collision */

typedef struct relmq__copy {
	unsigned char name[NAME_SIZE];
	uint64_t left;
} copy;

static bool read_name(const relmq__msg *m, copy *out)
{
	unsigned char digest[RELMQ__DIGEST_SIZE];
	amqp_bytes_t key = relmq__msg_header_bytes(m, "x-relmq-key");
	const relmq__part parts[] = { { m->props.message_id.bytes, m->props.message_id.len },
		{ m->props.type.bytes, m->props.type.len }, { key.bytes, key.len }, { m->body.bytes, m->body.len } };

	bool ok = relmq__digest(digest, parts, sizeof(parts) / sizeof(parts[0]));
	memcpy(out->name, digest, NAME_SIZE);
	out->left = 1;
	return ok;
}

bool relmq__copies_add(relmq__copies *c, const relmq__msg *msg)
{
	if (!relmq__array_make_room(&c->all, c->count, &c->room, sizeof(*c->all)))
		return false;
	c->sorted = false;
	if (!read_name(msg, &c->all[c->count]))
		return false;
	c->count++;
	return true;
}

static int by_name(const void *a, const void *b)
{
	return memcmp(((const copy *) a)->name, ((const copy *) b)->name, NAME_SIZE);
}

/* Sorts the digests, and merges equal ones into one entry with their count. */
static void sort(relmq__copies *c)
{
	size_t kept = 0;
	if (c->sorted || c->count == 0)
		return;

	qsort(c->all, c->count, sizeof(*c->all), by_name);
	for (size_t i = 1; i < c->count; i++) {
		if (by_name(&c->all[i], &c->all[kept]) == 0)
			c->all[kept].left += c->all[i].left;
		else
			c->all[++kept] = c->all[i];
	}

	c->count = kept + 1;
	c->sorted = true;
}

bool relmq__copies_take(relmq__copies *c, const relmq__msg *msg, bool *taken)
{
	copy wanted;
	*taken = false;
	sort(c);
	if (c->count == 0)
		return true;

	if (!read_name(msg, &wanted))
		return false;

	copy *found = bsearch(&wanted, c->all, c->count, sizeof(*c->all), by_name);
	*taken = found != NULL && found->left > 0;
	if (*taken)
		found->left--;
	return true;
}

void relmq__copies_free(relmq__copies *c)
{
	free(c->all);
	memset(c, 0, sizeof(*c));
}
