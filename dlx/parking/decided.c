/* dlx/parking/decided.c - a sorted array of hashes of the messages' contents. */
#include "dlx/parking/decided.h"

#include <stdlib.h>
#include <string.h>

#include "base/array.h"
#include "base/hash.h"

typedef struct relmq__decided_entry {
	uint64_t name, tag;
	bool in_doubt, passed;
} entry;

bool relmq__decided_init(relmq__decided *k)
{
	*k = (relmq__decided){ 0 };
	return relmq__idset_init(&k->leaving, 0);
}

void relmq__decided_free(relmq__decided *k)
{
	relmq__idset_free(&k->leaving);
	free(k->all);
}

uint64_t relmq__decided_hash(const relmq__msg *msg, const relmq__parked *what)
{
	const uint64_t parts[] = { relmq__hash(msg->props.message_id.bytes, msg->props.message_id.len),
		relmq__hash(what->key, strlen(what->key)), relmq__hash(what->type, strlen(what->type)),
		relmq__hash(what->reason, strlen(what->reason)), relmq__hash(msg->body.bytes, msg->body.len) };
	return relmq__hash(parts, sizeof(parts));
}

/* The first entry of an earlier session that has this hash and is not yet `passed`, or NULL. Among equal hashes, the
 * passed entries come first. */
static entry *next_of(const relmq__decided *k, uint64_t name)
{
	size_t low = 0, high = k->earlier;
	while (low < high) {
		size_t middle = low + (high - low) / 2;
		const entry *e = &k->all[middle];
		if (e->name < name || (e->name == name && e->passed))
			low = middle + 1;
		else
			high = middle;
	}
	return low < k->earlier && k->all[low].name == name ? &k->all[low] : NULL;
}

bool relmq__decided_pass(relmq__decided *k, const relmq__msg *msg, const relmq__parked *what, uint64_t tag)
{
	uint64_t name = relmq__decided_hash(msg, what);
	entry *e = next_of(k, name);
	if (e == NULL) {
		if (relmq__array_make_room(&k->all, k->count, &k->room, sizeof(*k->all)))
			k->all[k->count++] = (entry){ .name = name, .tag = tag };
		return false;
	}

	e->passed = true;
	k->doubts += e->in_doubt;
	return true;
}

void relmq__decided_leaves(relmq__decided *k, uint64_t tag)
{
	(void) relmq__idset_add(&k->leaving, tag); /* if this fails, a later equal message is skipped as not seen */
}

static int by_name(const void *a, const void *b)
{
	const entry *x = a, *y = b;
	return x->name != y->name ? (x->name > y->name) - (x->name < y->name) : x->in_doubt - y->in_doubt;
}

void relmq__decided_end(relmq__decided *k, bool acks_arrived)
{
	size_t kept = 0;
	for (size_t i = 0; i < k->count; i++) {
		bool acked = i >= k->earlier && relmq__idset_has(&k->leaving, k->all[i].tag);
		if (!acked || !acks_arrived)
			k->all[kept++] = (entry){ .name = k->all[i].name, .in_doubt = k->all[i].in_doubt || acked };
	}

	k->earlier = k->count = kept;
	k->doubts = 0;
	relmq__idset_clear(&k->leaving);

	if (kept > 0)
		qsort(k->all, kept, sizeof(*k->all), by_name);
}

void relmq__decided_end_doubts(relmq__decided *k)
{
	size_t kept = 0;
	for (size_t i = 0; i < k->count; i++)
		if (!k->all[i].in_doubt)
			k->all[kept++] = k->all[i];
	k->earlier = k->count = kept;
}
